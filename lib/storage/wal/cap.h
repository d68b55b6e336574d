/* Learns the bandwidth cap of a disk from the stalls of commits. Rates are bytes a second, and include the log's own.
 * It belongs to the holder of the pace's mutex, and begins zeroed. */
#ifndef CNK_WAL_CAP_H
#define CNK_WAL_CAP_H

#include <stdbool.h>
#include <stdint.h>

enum { CNK_WAL_STALL_NS_MIN = 5000000 };

typedef struct cnk_wal_cap {
    uint64_t limit;                       /* for all I/O; 0: none */
    uint64_t rate;                        /* at which commits have stalled */
    uint64_t usual_ns;                    /* of a commit */
    uint64_t moved_bytes, window_bytes;   /* by background work and readers: so far, and when the window began */
    uint64_t probe_at_ns, doubt_until_ns; /* the limit is held until then; stalls are ignored until then */
    bool is_confirmed;
    struct cnk_wal_stalls { /* that follow each other closely; all from the end of the first one */
        uint64_t first_ns, last_ns, stalled_ns, moved_bytes;
    } stalls;
} cnk_wal_cap;

/* Counts a commit of at least CNK_WAL_STALL_NS_MIN that has just ended. Returns true if it has shown a cap. */
bool cnk_wal_cap_note_commit(cnk_wal_cap *c, uint64_t commit_ns, uint64_t log_rate, uint64_t now_ns);
/* Counts a window of the pace, with the average time of its commits. */
void cnk_wal_cap_note_window(cnk_wal_cap *c, uint64_t window_ns, uint64_t commit_ns, uint64_t log_rate,
                             uint64_t now_ns);
/* Returns true while stalls are being measured. */
bool cnk_wal_cap_is_measuring(const cnk_wal_cap *c, uint64_t now_ns);
/* Returns true if the disk has shown a cap, or its commits take as long as those of a network's disk. */
bool cnk_wal_cap_is_likely(const cnk_wal_cap *c);

#endif
