/* An instance, shared by the runtime's source files. Owner: the shard's thread. */
#ifndef CNK_COORD_RUNTIME_H
#define CNK_COORD_RUNTIME_H

#include "broker/coord/machine.h"

typedef enum coord_state { IDLE = 0, LOADING, ACTIVE } coord_state;

struct cnk_coord {
    cnk_coord_shard *shard;
    cnk_replica *replica;
    cnk_coord_host host;
    const cnk_coord_machine *ops;
    void *machine; /* NULL: IDLE, or no memory for it yet */
    coord_state state;
    uint64_t last_index; /* of the newest batch that was appended */
    cnk_list waiting, confirming, held, stuck, blocked;
    cnk_list orders, stuck_orders; /* by index: they run when that is committed */
    cnk_writer stuck_batch;        /* len > 0: it waits for room */
    bool stuck_clean;
    uint64_t stuck_since_ns, stalled_ns;
    uint64_t image_since; /* for host.image_current */
    bool image_current;
    int64_t load_at, load_end;
    bool reading, stale; /* stale: what is being read is not wanted any more */
    cnk_coord_timer retry;
    uint8_t *snapshot; /* the latest, as bytes; NULL: none */
    size_t snapshot_len;
    uint64_t fresh;       /* records applied since it was made, or loaded */
    bool saving;          /* new calls wait until what was appended is committed, and the snapshot is made */
    uint64_t passed_over; /* records that could not be read */
};

/* snapshot.c */
void cnk_coord_snapshot_want(cnk_coord *c); /* one is made as soon as all that was appended is committed */
void cnk_coord_snapshot_take(cnk_coord *c);
int cnk_coord_snapshot_load(cnk_coord *c); /* into a new machine: 0, ENOMEM */

/* runtime.c */
void cnk_coord_unblock(cnk_coord *c); /* calls that had to wait, if they need not any more */

#endif
