/* The state of an erasure, and what its steps share.
 *
 * All belongs to shard 0's thread. While `busy` is set, a job, a tour or an operation has `run.logs` and the step's own struct. */
#ifndef CNK_ERASE_STATE_H
#define CNK_ERASE_STATE_H

#include "broker/erase/erase.h"
#include "broker/housekeeping/op_backup.h"
#include "broker/request/op_offsets.h"
#include "broker/shard/messages.h"
#include "storage/tier/erase.h"

enum {
    ERASE_TEXT_BYTES = 1024,
    ERASE_REMAINS_MAX = 100,         /* that a node lists; it counts the rest */
    ERASE_PATIENCE_MS = 30000,       /* for a step that makes no progress; then it lists what is left */
    ERASE_SHORT_PATIENCE_MS = 10000, /* for an absent node, and for files that somebody still reads */
    ERASE_ALL_NODES = -1             /* the node of a remain that is not one node's */
};

#define ERASE_WARNING "warning" /* the kind of an entry that leaves the erasure complete */

typedef enum erase_step { /* Nodes tell each other these numbers. */
                          ERASE_METADATA,
                          ERASE_REPLICAS,
                          ERASE_WAL,
                          ERASE_PACKS,
                          ERASE_INDEX,
                          ERASE_FILES,
                          ERASE_BACKUP,
                          ERASE_NODES,
                          ERASE_STORE,
                          ERASE_DONE
} erase_step;

typedef struct erase_log { /* a replica on this node */
    uint64_t stream, name; /* name: in the WAL; 0: it had none */
    const cnk_meta_topic *topic;
    int32_t number;
    int64_t start, end; /* as the leader had them when the erasure began; start -1: not known yet */
    int64_t dropped_to; /* the list has no segment before this offset */
    enum { LOG_BEHIND, LOG_NEEDS_BORDER, LOG_HAS_BORDER, LOG_TRIMMED } state;
    cnk_tier_border border;
    bool compacted, uncompacted, has_tombstones;
    int64_t aborted_end;               /* behind the marker of the last aborted transaction; 0: none has records */
    bool has_dead_jobs;                /* of a scheduling topic */
    bool has_spared;                   /* it waits for the removal of an overdue tombstone that compaction has spared */
    bool loses_last;                   /* that is its last record */
    int64_t tombstones_ms;             /* when compaction may remove the oldest tombstones */
    bool splits_segment, has_segments; /* as the store's listing shows */
} erase_log;

typedef struct erase_run { /* zeroed when an erasure begins */
    erase_step step;
    unsigned stage; /* within the step, from 0 */
    uint64_t left, progress_ns;
    char waits_for[ERASE_TEXT_BYTES];
    cnk_writer remains; /* each: le32 node, text kind, text detail */
    size_t remain_count, unlisted;
    cnk_writer warnings; /* in the form of remains */
    size_t warning_count;
    uint64_t metadata_since;
    cnk_meta_image *image; /* has all that was committed when it began */
    erase_log *logs;
    size_t log_count, log_capacity;
    size_t surveyed;                              /* logs, by moved_keys.c */
    cnk_map log_of;                               /* by stream */
    uint64_t wal_below, packs_below, index_below; /* files with lower numbers are from before */
    bool backed_up, all_backed_up;                /* no backup of this node is from before; nor of any node */
    int code;                                     /* of the last job */
    chronik_error error;
    struct { /* replicas.c */
        size_t unsettled, asked_to;
        cnk_list_offsets op;
        cnk_context context;
    } replicas;
    struct { /* files.c */
        size_t wal, scratch, damaged;
        uint64_t scratch_below;
        bool listed;
        cnk_tier_strays packs;
        cnk_map index;
    } files;
    struct { /* backups.c */
        uint64_t due, not_before_ns;
        bool is_made; /* this node makes backups */
        unsigned changes;
        char clean[ERASE_TEXT_BYTES], newest[ERASE_TEXT_BYTES], before[ERASE_TEXT_BYTES]; /* keys of lists */
        char foreign[CNK_UUID_TEXT_SIZE];                                                 /* the last such directory */
        size_t older, foreign_count;
    } backups;
    cnk_erase_round *round;
    struct {                   /* objects.c */
        cnk_meta_image *image; /* when the listing began */
        cnk_store_target target;
        bool claimed, listed;
        char after[ERASE_TEXT_BYTES], orphan[ERASE_TEXT_BYTES];
        cnk_writer dead; /* keys, each with its NUL */
        size_t dead_at, dead_count, held, orphans;
    } objects;
} erase_run;

struct cnk_eraser {
    cnk_broker *broker;
    cnk_erase_options of;
    atomic_bool stopped;
    chronik_timer *timer;
    uint64_t id;         /* the same on all nodes; 0: there has been no erasure since the start */
    bool begins, busy;   /* begins: `run` is of an earlier one */
    cnk_erase_keys keys; /* of `id` */
    chronik_job job;
    cnk_tour tour;
    erase_run run;
};

static inline cnk_shard *cnk_erase_shard(const cnk_eraser *e) { return &e->broker->shards[0]; }
static inline int32_t cnk_erase_node(const cnk_eraser *e) { return e->broker->options.node_id; }
static inline bool cnk_erase_stops(const cnk_eraser *e) { return atomic_load(&e->stopped); }

/* Returns the context of its requests to leaders, without a deadline. */
static inline cnk_context cnk_erase_context(void) {
    return (cnk_context){.principal = cnk_text_of("User:ANONYMOUS"),
                         .listener = cnk_text_of("ERASE"),
                         .client_id = cnk_text_of(""),
                         .anywhere = CNK_ANYWHERE_BROKER};
}

/* Begins the erasure with this id at the next tick. */
void cnk_erase_begin(cnk_eraser *e, uint64_t id, const cnk_erase_keys *keys);
void cnk_erase_tick_soon(cnk_eraser *e);

/* Notes that bytes remain. The detail says what and where, and names the remedy. */
void cnk_erase_remain(cnk_eraser *e, int32_t node, const char *kind, const char *format, ...) CHRONIK_PRINTF(4, 5);
/* Notes a side effect that leaves the erasure complete. */
void cnk_erase_warn(cnk_eraser *e, const char *detail);
void cnk_erase_remain_write(cnk_writer *w, int32_t node, const char *kind, const char *detail);
/* Shows what the step waits for. Returns the milliseconds since `left` has last changed. */
uint64_t cnk_erase_wait(cnk_eraser *e, uint64_t left, const char *format, ...) CHRONIK_PRINTF(3, 4);
const char *cnk_erase_job_failure(const cnk_eraser *e);

/* Notes the remains in `run.logs`, once the replicas are trimmed (remedies.c). */
void cnk_erase_tell_logs(cnk_eraser *e);
/* Reads the next topic whose keys may have moved, and sets `busy`. Returns true once none is left. */
bool cnk_erase_find_moved_keys(cnk_eraser *e);

/* These set `busy`. When they have ended, the step goes on at `stage`. Both return false, as a step does that is not over. */
bool cnk_erase_job(cnk_eraser *e, unsigned lane, int64_t (*step)(chronik_job *job), unsigned stage);
bool cnk_erase_tour(cnk_eraser *e, void (*visit)(cnk_tour *tour, cnk_shard *shard), unsigned stage);

/* The steps. Each is called at every tick, until it returns true. */
bool cnk_erase_metadata_step(cnk_eraser *e); /* replicas.c */
bool cnk_erase_replicas_step(cnk_eraser *e);
bool cnk_erase_wal_step(cnk_eraser *e); /* disk.c */
bool cnk_erase_packs_step(cnk_eraser *e);
bool cnk_erase_index_step(cnk_eraser *e);
bool cnk_erase_files_step(cnk_eraser *e);  /* files.c */
bool cnk_erase_backup_step(cnk_eraser *e); /* backups.c */
bool cnk_erase_nodes_step(cnk_eraser *e);  /* nodes.c */
bool cnk_erase_store_step(cnk_eraser *e);  /* objects.c */

#endif
