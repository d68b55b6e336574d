/* Forwards calls to the coordinators of transactions. For the caller's shard's thread. */
#ifndef CNK_REQUEST_FORWARD_TXNS_H
#define CNK_REQUEST_FORWARD_TXNS_H

#include "broker/request/forward.h"
#include "broker/request/op_txns.h"

extern const cnk_forward_row cnk_request_txn_row;

/* Starts the call, whose trip has found its partition. Returns CNK_PENDING, ENOMEM or ESHUTDOWN. */
int cnk_request_forward_txn(cnk_shard *shard, cnk_txn_call *op);

#endif
