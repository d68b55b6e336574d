/* Finds a request's partition and its leader.  All operations on partitions come here, also to check their rights.
 * For the shard's thread. */
#ifndef CNK_SHARD_ROUTE_H
#define CNK_SHARD_ROUTE_H

#include "broker/shard/shard.h"

/* Finds a partition's stream and shard in the caller's image, and checks the right. Returns 0, EUNKNOWNTOPIC,
 * EUNKNOWNTOPICID, ENOTLEADER with route->leader, or the errors of cnk_shard_may. context NULL: in-process. */
int cnk_shard_route_find(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                         const cnk_meta_topic **ret_topic);

/* Works like cnk_shard_route_find for a read with `any_replica`, which a query replica serves too. */
int cnk_shard_route_find_any(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                             const cnk_meta_topic **ret_topic);

/* Returns whether the ACLs deny the right to the route's topic, for an operation that has waited. The caller's
 * shard. */
bool cnk_shard_route_is_denied(const cnk_shard *home, const cnk_context *context, cnk_right right,
                               const cnk_route *route);

/* Finds a stream's partition on the shard that owns it. Returns 0, EUNKNOWNTOPIC (it is gone), ESTORAGE (it is lost, or
 * halted). *ret_partition NULL: there is none. */
int cnk_shard_route_partition(const cnk_shard *owner, uint64_t stream, cnk_partition **ret_partition);
/* Returns the partition's leader and epoch as this node knows them. The id is -1 if none is known. */
cnk_leader cnk_shard_route_leader(const cnk_partition *p);

/* Returns whether fetches or watches wait for the partition's next records. */
static inline bool cnk_partition_is_awaited(const cnk_partition *p) {
    return !cnk_list_empty(&p->fetch.waiting) || !cnk_list_empty(&p->watch.armed);
}

/* Checks that this node leads the partition in the caller's epoch (-1: in any). Returns 0, or ENOTLEADER, EFENCEDEPOCH,
 * EUNKNOWNEPOCH and the leader. A leader that has committed nothing in its term counts. */
int cnk_shard_route_leads(const cnk_partition *p, int32_t epoch, cnk_leader *ret_leader);
/* Returns an error as callers are told it: ESTORAGE if the log is full, fenced or damaged. */
int cnk_shard_route_error(int rc);

/* Asks a majority whether this node still leads, since its answer about the partition may be stale. *asked is 0 at
 * first. Returns false once that is confirmed. After true, the partition's readers and writers are woken when it is. */
bool cnk_shard_route_raise_doubt(cnk_partition *p, uint32_t *asked);

#endif
