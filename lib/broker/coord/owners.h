/* Who owns a group, for the rights of restricted users (shard/rights.h). An owner is a tenant's number.
 *
 * A share group belongs to the user who has created it. In other groups each offset has an owner: the last member that has committed it,
 * or else the first user. So a group follows its consumers to another login, and a reset by an administrator changes no owner. An offset
 * has no owner while only anonymous clients, the host program or the admin key have committed it.
 *
 * Owner: the instance's shard. */
#ifndef CNK_COORD_OWNERS_H
#define CNK_COORD_OWNERS_H

#include "broker/coord/groups.h"

/* Returns whether the caller is restricted, and the group has state that is not the caller's. `g` may be NULL. */
bool cnk_owners_is_of_others(const cnk_group *g, const cnk_group_request *call);
/* Returns whether the call would delete or reset state that its restricted caller must leave alone. `g` may be NULL. */
bool cnk_owners_refuse(const cnk_group *g, const cnk_group_request *call);
/* Returns the owner that an offset gets from this commit. `g` may be NULL. */
uint64_t cnk_owners_after_commit(const cnk_group *g, const cnk_group_request *call, const cnk_coord_topic *topic,
                                 int32_t partition);

#endif
