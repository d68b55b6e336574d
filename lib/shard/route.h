/* Finds a request's partition and its leader. For the shard's thread. */
#ifndef CNK_SHARD_ROUTE_H
#define CNK_SHARD_ROUTE_H

#include "shard/shard.h"

/* The partition's place, by what the caller's shard knows. 0, EUNKNOWNTOPIC, EUNKNOWNTOPICID, or he may not. context NULL: in-process. */
int cnk_shard_route_find(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                         const cnk_meta_topic **ret_topic);

/* The same for a read with `any_replica`, which a query replica serves too. */
int cnk_shard_route_find_any(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                             const cnk_meta_topic **ret_topic);

/* On the caller's shard, for an operation that has waited: whether the ACLs now deny the right to the route's topic. */
bool cnk_shard_route_is_denied(const cnk_shard *home, const cnk_context *context, cnk_right right,
                               const cnk_route *route);

/* On its owner: 0, EUNKNOWNTOPIC (it is gone), ESTORAGE (it is lost, or halted). *ret_partition NULL: there is none. */
int cnk_shard_route_partition(const cnk_shard *owner, uint64_t stream, cnk_partition **ret_partition);
cnk_leader cnk_shard_route_leader(const cnk_partition *p);

/* Fetches or watches wait for its next records. */
static inline bool cnk_partition_is_awaited(const cnk_partition *p) {
    return !cnk_list_empty(&p->fetch.waiting) || !cnk_list_empty(&p->watch.armed);
}

/* Does this node lead it, in the caller's epoch (-1: in any)? 0, or ENOTLEADER, EFENCEDEPOCH, EUNKNOWNEPOCH and the leader. A
 * leader that has committed nothing in its term counts. */
int cnk_shard_route_leads(const cnk_partition *p, int32_t epoch, cnk_leader *ret_leader);
int cnk_shard_route_error(int rc); /* what callers are told: ESTORAGE where the log is full, fenced or damaged */

/* What this node says of a partition may be out of date, where another one leads by now. False: it has been confirmed since *asked, which is 0 at
 * first; true: not yet, and whoever reads or writes the partition is woken when it is. */
bool cnk_shard_route_raise_doubt(cnk_partition *p, uint32_t *asked);

#endif
