/* Finds out whether independent producers write, so that a commit may wait for more of them. It belongs to the writer, and begins zeroed. */
#ifndef CNK_WAL_SHARING_H
#define CNK_WAL_SHARING_H

#include <stdbool.h>
#include <stdint.h>

enum { CNK_WAL_SHARING_NS = 1500000 /* from the start of one fsync to the next commit */, CNK_WAL_SHARING_SLOTS = 256 };

typedef struct cnk_wal_sharing {
    bool is_on;
    uint64_t window_end_ns, paused_until_ns;
    struct cnk_wal_sharing_window {
        bool has_waiter;
        uint32_t commits, producers;
        uint32_t writes; /* one for each producer in each commit */
        struct cnk_wal_producer {
            int64_t id;
            uint32_t commits, last_commit; /* 0: the slot is free */
        } slots[CNK_WAL_SHARING_SLOTS];
    } window;
} cnk_wal_sharing;

/* Counts a commit. Returns true if the caller has to name its producers. */
bool cnk_wal_sharing_note_commit(cnk_wal_sharing *s, uint64_t now_ns);
/* Counts a batch of that commit. All negative ids are one producer. */
void cnk_wal_sharing_note_producer(cnk_wal_sharing *s, int64_t id);

#endif
