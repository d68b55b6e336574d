/* What the files of the page for people share. page.c has its files, its paths and the life of what is asked; page_topics.c, page_groups.c and
 * page_node.c the answers. */
#ifndef CNK_NODE_PAGE_H
#define CNK_NODE_PAGE_H

#include "base/json.h"
#include "node/internal.h"

typedef struct cnk_page_file { /* of lib/console/web, by the build */
    const char *name;
    const unsigned char *bytes;
    size_t len;
} cnk_page_file;
extern const cnk_page_file cnk_page_files[];
extern const size_t cnk_page_file_count;

enum {
    PAGE_ROWS = 100,             /* unless `size` says otherwise */
    PAGE_ROWS_MAX = 1000,        /* in an answer */
    PAGE_PARTITIONS_MAX = 100000 /* looked at for one answer */
};

typedef struct page_ask page_ask;
struct page_ask {
    cnk_list link; /* node_page.asks */
    chronik_node *node;
    struct http_conn *waiter; /* NULL: gone */
    node_caller caller;
    cnk_arena arena;
    cnk_text group, filter, topic; /* p NULL: none */
    int32_t partition;             /* -1: all */
    size_t size;
    cnk_writer body;
    int status;
    void (*done)(page_ask *ask); /* answers, soon, and frees all of it */
    chronik_post post;
    cnk_list_offsets offsets;
    void *state;              /* of the answer's file; in the arena */
    struct lag_groups *looks; /* page_lag.c's */
};

static inline cnk_shard *cnk_page_shard(const page_ask *ask) { return ask->node->shards[0].broker; }

/* Each answers with ask->done, perhaps from inside. */
void cnk_page_topics(page_ask *ask);
void cnk_page_groups(page_ask *ask); /* all of them */
void cnk_page_group(page_ask *ask);
int cnk_page_node(node_http_request *r); /* the status */

/* ---- page_group.c: offsets that groups have committed ---------------------------------------------------------------- */

typedef struct page_offset {
    size_t group; /* which, of several */
    cnk_text topic;
    int32_t partition;
    int64_t offset, at_ms;      /* committed; -1: nothing is */
    int64_t start, end, stable; /* of the partition; end -1: not known */
    size_t member;              /* who reads it, from 1; 0: nobody */
    bool waits;                 /* a message that has not just come */
    int64_t made;               /* messages since an earlier look */
} page_offset;

typedef struct page_offsets {
    page_offset *at;
    size_t count, capacity;
} page_offsets;

/* Those of the topic and the partition that are asked for; ENOMEM. Texts are copied. */
int cnk_page_offsets_take(page_ask *ask, page_offsets *to, const cnk_group_request *from, size_t group);
/* Fills in the partitions' starts and ends, then calls `then`, perhaps from inside. */
void cnk_page_offsets_ends(page_ask *ask, page_offsets *offsets, void (*then)(page_ask *ask));
static inline int64_t cnk_page_next(const page_offset *o) { return o->offset < o->start ? o->start : o->offset; }
static inline int64_t cnk_page_lag(const page_offset *o) {
    return o->end > cnk_page_next(o) ? o->end - cnk_page_next(o) : 0;
}
/* Prepares a question that groups are asked anywhere: CNK_GROUP_LIST of a partition, or another for one group. */
void cnk_page_group_ask(page_ask *ask, cnk_group_call *op, int kind, cnk_text group, int32_t partition);

#endif
