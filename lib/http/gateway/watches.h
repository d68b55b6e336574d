/* Knows which partitions of a reader are due to be fetched, and lets its task sleep until one is (E15).
 *
 *     DUE ── at the end ──► AT_END ── the task waits ──► WATCHED ── the partition has changed ──► DUE
 *      └──── a failure ───► PAUSED ── its time has come ──► DUE
 *
 * Owner: the task's shard. */
#ifndef CNK_GATEWAY_WATCHES_H
#define CNK_GATEWAY_WATCHES_H

#include "broker/service/task.h"
#include "node/runtime/runtime.h"

/* A watch at a leader is an open call on a link, which producers need too (E5). So a node of a cluster has so many at
 * most, and fetches further partitions once a second instead. */
enum { CNK_GATEWAY_LEADER_WATCHES_MAX = 16384 };

typedef struct cnk_gateway_watches {
    /* given; the rest is zeroed */
    cnk_service_task *task;
    cnk_runtime_shard *shard;
    /* watches.c's */
    struct gateway_partition **at;
    size_t count, capacity;
} cnk_gateway_watches;

/* Returns the time by the clock of the shard's loop. */
static inline uint64_t cnk_gateway_now_ns(const cnk_shard *shard) {
    const chronik_loop *loop = cnk_shard_loop(shard);
    return loop->ops->now_ns(loop->self);
}

/* Adds a partition, which is due. Its index is the count before. Returns 0 or ENOMEM. */
int cnk_gateway_watches_add(cnk_gateway_watches *watches);
/* Returns whether the partition is due, or its pause is over. */
bool cnk_gateway_watches_is_due(const cnk_gateway_watches *watches, size_t index);
/* Returns whether no partition is known to have records left. */
bool cnk_gateway_watches_are_at_end(const cnk_gateway_watches *watches);
/* Returns whether a partition has been read up to an open transaction. */
bool cnk_gateway_watches_are_held(const cnk_gateway_watches *watches);
/* Notes that a due partition has been read to the end that `told` names. Its route has the topic's id. */
void cnk_gateway_watches_at_end(cnk_gateway_watches *watches, size_t index, const cnk_fetch_part *told);
/* Makes a due partition due again `ms` from now. */
void cnk_gateway_watches_pause(cnk_gateway_watches *watches, size_t index, uint64_t ms);

/* Lets the task sleep until a partition is due, but `ms` at most. A watch ends any other sleep of the task, too. */
void cnk_gateway_watches_wait(cnk_gateway_watches *watches, int64_t ms, cnk_service_step *next);
/* Ends all watches, and frees their memory. */
void cnk_gateway_watches_free(cnk_gateway_watches *watches);

#endif
