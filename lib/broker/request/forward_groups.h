/* Forwards calls to the coordinators of consumer groups. For the caller's shard's thread. */
#ifndef CNK_REQUEST_FORWARD_GROUPS_H
#define CNK_REQUEST_FORWARD_GROUPS_H

#include "broker/request/forward.h"
#include "broker/request/op_groups.h"

extern const cnk_forward_row cnk_request_group_row;

/* Starts the call, whose trip has found its partition. Returns CNK_PENDING, ENOMEM or ESHUTDOWN. */
int cnk_request_forward_group(cnk_shard *shard, cnk_group_call *op);

#endif
