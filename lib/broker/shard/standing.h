/* Whether the ACLs apply to a user on this node. A node without an authorizer borrows the rules of the members that have one, so that clients
 * cannot avoid the ACLs by their choice of a node. The thread of the given shard, or of the asker's. */
#ifndef CNK_SHARD_STANDING_H
#define CNK_SHARD_STANDING_H

#include "broker/shard/rights.h"
#include "replication/cluster/guards.h"

typedef struct cnk_standing {
    bool super; /* the user has all rights */
    bool open;  /* it may use resources without an ACL */
} cnk_standing;

/* Returns the asker's standing. On a node without an authorizer it may change at any time. */
cnk_standing cnk_shard_standing(const cnk_asker *asker);
/* Returns whether this node has no authorizer, and applies the ACLs for the sake of another member. */
bool cnk_shard_borrows_acls(const cnk_shard *shard);
/* Returns whether this node applies the ACLs, for either reason. */
bool cnk_shard_checks_acls(const cnk_shard *shard);

/* Returns the authorizer's super users, as a beat tells them. */
cnk_name_set cnk_shard_super_users(const cnk_authorizer *authorizer);
/* Returns whether the asker is a super user on the node that has told `its`. */
bool cnk_shard_is_super_at(const cnk_guards *its, const cnk_asker *asker);

#endif
