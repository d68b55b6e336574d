/* Runs cnk_broker_share at another node, for one partition (E2). For the shard's thread.
 *
 * A call runs at most once, since a repeated fetch would lock records that no worker gets. But each change of the
 * metadata may make the leader refuse calls for a moment. These have not run, so they are sent again. A mere fetch is
 * left to its caller, which can turn to another partition meanwhile. */
#ifndef CNK_DELIVERY_FORWARD_H
#define CNK_DELIVERY_FORWARD_H

#include "broker/delivery/op_share.h"
#include "broker/request/forward.h"

extern const cnk_forward_row cnk_delivery_row;

/* Forwards an operation of one part to the partition's leader. Returns CNK_PENDING, ENOMEM or ESHUTDOWN. */
int cnk_delivery_forward(cnk_shard *shard, cnk_share_op *op);
/* Frees a forwarded operation's state and the memory of its answer. */
void cnk_delivery_forward_end(cnk_share_op *op);

#endif
