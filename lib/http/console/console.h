/* Serves the console, the node's web page, and holds the state that its answers share. console.c has the files
 * and the life of a request; topics.c, groups.c and node.c write the answers. Shard 0's thread. */
#ifndef CNK_CONSOLE_CONSOLE_H
#define CNK_CONSOLE_CONSOLE_H

#include "broker/service/lag_survey.h"
#include "node/dispatch/missing.h"
#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/json.h"
#include "platform/http/server.h"

typedef struct cnk_console_file { /* of lib/http/console/web, by the build */
    const char *name;
    const unsigned char *bytes;
    size_t len;
} cnk_console_file;
extern const cnk_console_file cnk_console_files[];
extern const size_t cnk_console_file_count;

enum {
    PAGE_ROWS = 100,             /* unless `size` says otherwise */
    PAGE_ROWS_MAX = 1000,        /* in an answer */
    PAGE_PARTITIONS_MAX = 100000 /* looked at for one answer */
};

typedef struct cnk_console {   /* zeroed at first; shard 0's */
    struct console_page *page; /* NULL: nobody has looked yet */
} cnk_console;

typedef struct page_ask page_ask;
struct page_ask {
    cnk_runtime *rt;
    cnk_http_conn *waiter; /* NULL: gone */
    cnk_runtime_caller caller;
    cnk_arena arena;
    cnk_text group, filter, topic; /* p NULL: none */
    int32_t partition;             /* -1: all */
    size_t size;
    cnk_writer body;
    int status;
    api_missing missing;
    void (*done)(page_ask *ask); /* answers, soon, and frees all of it */
    chronik_post post;
    cnk_list_offsets offsets;
    void *state;              /* of the answer's file; in the arena */
    struct lag_groups *looks; /* lag.c's */
    struct console_sampler *sampler;
    struct console_history *history; /* it gets the figures, and no body is written; NULL: a client asks */
    bool wants_bytes, wants_members;
    bool wants_all; /* topics: also the internal ones, and `size` does not count */
};

/* Returns the broker's shard 0, on which all answers are made. */
static inline cnk_shard *cnk_console_shard(const page_ask *ask) { return ask->rt->shards[0].broker; }

/* Returns whether the answer is still needed: its client waits or, for a history, the node is ready. */
static inline bool cnk_console_is_wanted(const page_ask *ask) {
    return ask->history ? atomic_load(&ask->rt->state) == CNK_RUNTIME_READY : ask->waiter != NULL;
}

typedef struct page_offset {
    cnk_group_lag base;
    size_t group;  /* its group's index, if there are several */
    size_t member; /* the number of its reader, from 1; 0: none */
    bool missing;  /* its leader did not answer */
    bool waits;    /* a message that has not just come */
    bool revoking; /* its member has to give it up */
    int64_t made;  /* messages since an earlier look */
} page_offset;

/* Returns the lag without the offsets that are deleted, or that a recovery has skipped. */
static inline int64_t cnk_console_unread(const page_offset *o) { return cnk_lag_readable(o->base.lag); }
/* Returns whether the committed offset lies behind the partition's known end. */
static inline bool cnk_console_is_beyond_end(const page_offset *o) {
    return !o->base.queue && !o->missing && o->base.end >= 0 && o->base.commit > o->base.end;
}
/* Returns whether the partition has neither a commit nor a reader. Then auto.offset.reset decides whether the messages
 * will be read. So sums keep them apart. */
static inline bool cnk_console_is_uncommitted(const page_offset *o) {
    return !o->base.queue && o->base.commit < 0 && !o->member;
}

typedef struct page_lag {
    cnk_lag lag;
    int64_t uncommitted, uncommitted_messages; /* partitions with messages that `lag` lacks */
} page_lag;

/* Adds a partition's lag to the sum, or to its uncommitted part. */
static inline void cnk_console_lag_add(page_lag *sum, const page_offset *o) {
    if (cnk_console_is_uncommitted(o)) {
        sum->uncommitted_messages += cnk_console_unread(o);
        sum->uncommitted += cnk_console_unread(o) > 0;
    } else {
        sum->lag = cnk_lag_sum(sum->lag, o->base.lag);
    }
}

/* Closes the sampler of the history. Call it after the stop, while the loop exists. */
void cnk_console_close(cnk_console *console);
/* Frees the console's compressed files and its other state. */
void cnk_console_free(cnk_console *console);

#endif
