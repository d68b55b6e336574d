/* The heartbeat of consumer and share groups. Owner: the instance's shard. */
#ifndef CNK_COORD_HEARTBEAT_H
#define CNK_COORD_HEARTBEAT_H

#include "broker/coord/members.h"

int cnk_heartbeat_step(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);

/* Writes the member's record if it differs, and the next epoch if the target depends on the difference. */
int cnk_heartbeat_store(const cnk_part *part, cnk_text id, const cnk_member_info *info, cnk_coord_out *out);

/* Moves the member towards its target, and writes its record if that changes. `owned` NULL: the member has not told.
 * *ret_next is borrowed from the member, or lies in the call's arena. */
int cnk_heartbeat_reconcile(const cnk_part_member *member, cnk_group_request *call, const cnk_assignment *owned,
                            cnk_coord_out *out, cnk_member_current *ret_next);

/* A null principal may describe all topics. */
typedef struct cnk_heartbeat_user {
    cnk_text principal, host;
    bool open; /* allow.everyone.if.no.acl.found */
} cnk_heartbeat_user;

bool cnk_heartbeat_may_describe(const cnk_meta_image *image, cnk_heartbeat_user user, cnk_text topic); /* any thread */

#endif
