/* The offsets that a scan covers, and where it reads them (E16). In a cluster the leaders name the offsets, so a scan
 * sees every record that was acknowledged before it began. The caller's shard. */
#ifndef CNK_QUERY_BOUNDS_H
#define CNK_QUERY_BOUNDS_H

#include "broker/broker.h"

enum { CNK_QUERY_LEADER_WAIT_MS = 3000 }; /* then this node's replica stands in */

typedef struct cnk_query_bound {
    cnk_route route; /* asked */
    int error;       /* the partition cannot be read */
    int unconfirmed; /* the leader's error: the offsets are those of this node's replica, which may be behind */
    int64_t start, high_watermark;
    int64_t end;       /* the last stable offset */
    int64_t newest_ms; /* the greatest timestamp */
    int64_t local_end; /* read offsets below it with `any_replica`, and the others from the leader */
} cnk_query_bound;

typedef struct cnk_query_bounds {
    /* asked; borrowed until `done` */
    const cnk_context *context;
    cnk_query_bound *parts;
    size_t part_count;
    void (*done)(struct cnk_query_bounds *op);
    bool patient; /* waits a moment for query replicas. It cannot be cancelled then */
    /* bounds.c's */
    cnk_shard *shard;
    cnk_context asking;
    cnk_list_offsets list;
    size_t step, waits;
    chronik_timer *timer;
} cnk_query_bounds;

/* Calls `done` once, perhaps from inside. Errors are those of the parts. */
void cnk_query_bounds_find(cnk_shard *shard, cnk_query_bounds *op);
void cnk_query_bounds_cancel(cnk_query_bounds *op); /* before `done`: ends the wait for other nodes */

#endif
