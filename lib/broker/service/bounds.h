/* The offsets that a scan covers, and where it reads them (E16). In a cluster the leaders name the offsets, so a scan
 * sees every record that was acknowledged before it began. The caller's shard. */
#ifndef CNK_SERVICE_BOUNDS_H
#define CNK_SERVICE_BOUNDS_H

#include "broker/request/op_offsets.h"

enum { CNK_SERVICE_LEADER_WAIT_MS = 3000 }; /* then this node's replica stands in */

typedef struct cnk_service_bound {
    cnk_route route; /* asked */
    int error;       /* the partition cannot be read */
    int unconfirmed; /* the leader's error: the offsets are those of this node's replica, which may be behind */
    int64_t start, high_watermark;
    int64_t end;       /* the last stable offset */
    int64_t newest_ms; /* the greatest timestamp */
    int64_t behind_ms; /* 0 unless the partition follows a source: see cnk_list_offsets_part */
    int64_t local_end; /* read offsets below it with `any_replica`, and the others from the leader */
} cnk_service_bound;

typedef struct cnk_service_bounds {
    /* asked; borrowed until `done` */
    const cnk_context *context;
    cnk_service_bound *parts;
    size_t part_count;
    void (*done)(struct cnk_service_bounds *op);
    void *arg;
    bool patient; /* waits a moment for query replicas. It cannot be cancelled then */
    /* bounds.c's */
    cnk_shard *shard;
    cnk_context asking;
    cnk_list_offsets list;
    size_t step, waits;
    chronik_timer *timer;
} cnk_service_bounds;

/* Finds the bounds of all parts, and calls `done` once, perhaps from inside. Each part has its own error. */
void cnk_service_bounds_find(cnk_shard *shard, cnk_service_bounds *op);
/* Ends the current wait for other nodes. It may be called only before `done`, which still follows. */
void cnk_service_bounds_cancel(cnk_service_bounds *op);

#endif
