/* Calls for consumer groups, as far as forwarding needs to know them. For the shard's thread. */
#ifndef CNK_REQUEST_GROUPS_H
#define CNK_REQUEST_GROUPS_H

#include "broker/request/op_groups.h"

/* Whether the call commits offsets of a topic that the caller's image still has, and that this shard knows to be gone. */
bool cnk_request_group_outdated(const cnk_shard *shard, const cnk_group_call *op);

#endif
