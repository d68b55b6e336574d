/* Looks at consumer groups together with nodes of an earlier release. For shard 0's thread. */
#ifndef CNK_REQUEST_GROUP_RPC_H
#define CNK_REQUEST_GROUP_RPC_H

#include "broker/request/op_groups.h"
#include "broker/shard/peers.h"

/* Asks op->node for LIST, DESCRIBE, or OFFSET_FETCH of all topics. Returns true, and `over` follows; the call cannot be
 * cancelled. False: it is of another kind, or cannot be sent. */
bool cnk_request_group_ask(cnk_shard *shard, cnk_group_call *op, void (*over)(cnk_group_call *op));

/* Serves another node's LIST, DESCRIBE or OFFSET_FETCH. An error is for the caller to answer with. */
int cnk_request_group_serve(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif
