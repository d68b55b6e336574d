/* A share group's orders to the coordinators of its state: INIT and DELETE. Owner: the instance's shard. */
#ifndef CNK_COORD_SHARE_ORDERS_H
#define CNK_COORD_SHARE_ORDERS_H

#include "broker/coord/parts.h"
#include "broker/coord/share_topics.h"

#define CNK_SHARE_WAITERS_MAX 16 /* resets and deletions of one group at a time */

typedef struct cnk_share_group {
    cnk_part part;
    cnk_share_topics topics; /* of its record */
    /* In memory only. */
    uint64_t prepared_version; /* all subscribed partitions of this image are in `topics`, … */
    int32_t prepared_epoch;    /* … as of this epoch */
    cnk_coord_timer timer;
    uint32_t retry_ms;
    struct cnk_share_round *round; /* NULL: no orders are under way */
    struct cnk_share_waiter {
        cnk_group_request *call; /* NULL: the place is free */
        uint64_t until_ns;
    } waiters[CNK_SHARE_WAITERS_MAX];
} cnk_share_group;

static inline cnk_share_group *cnk_share_group_of(const cnk_part *part) { return (cnk_share_group *)(uintptr_t)part; }

/* The group's next record: a copy of its topics, in which purged ones leave only their names. */
typedef struct cnk_share_draft {
    cnk_share_topics topics;
    int64_t stamp; /* for new orders */
    bool changed;
    cnk_arena arena;
    cnk_copier memory;
} cnk_share_draft;

/* It has room for `more` topics. Returns false without memory. cnk_share_draft_end follows in any case. */
bool cnk_share_draft_begin(const cnk_share_group *g, size_t more, const cnk_coord_out *out, cnk_share_draft *draft);
/* Writes the record if the draft has changed, and frees the draft. 0, ENOMEM or ETOOLARGE. */
int cnk_share_draft_end(const cnk_share_group *g, cnk_share_draft *draft, cnk_coord_out *out);

void cnk_share_orders_wake(cnk_share_group *g); /* its record has changed, or is loaded */
/* Answers the call once no order is open: an older one may be from its own first try.
 * A CNK_GROUP_DELETE removes the group then. */
void cnk_share_orders_await(cnk_share_group *g, cnk_group_request *call, cnk_coord_out *out);
void cnk_share_orders_cancel(cnk_share_group *g, const cnk_group_request *call);
void cnk_share_orders_free(cnk_share_group *g);

#endif
