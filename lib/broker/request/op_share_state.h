/* Calls to the coordinators of share-partitions. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_SHARE_STATE_H
#define CNK_REQUEST_OP_SHARE_STATE_H

#include "broker/coord/share_state_request.h"
#include "broker/request/op_coordinators.h"

/* One call, which the broker asks in its own name. It reaches the coordinator on any shard or node. */
typedef struct cnk_share_state_call cnk_share_state_call;
struct cnk_share_state_call {
    /* asked */
    cnk_share_state_request call; /* has the answer too. Its done, arg and arena are the broker's */
    void (*done)(cnk_share_state_call *op);
    void *arg;
    /* the broker's */
    struct cnk_forward *forward; /* NULL: the call is not at another node */
    cnk_coordinator_trip trip;
};

/* Sends the call to its coordinator, and returns CNK_DONE, CNK_PENDING or ESHUTDOWN. After an error that the request
 * does not name, the outcome is unknown: ask again after a pause. */
int cnk_broker_share_state(cnk_shard *shard, cnk_share_state_call *op);
/* Cancels the call, on this node or another; `done` still follows. */
void cnk_broker_share_state_cancel(cnk_share_state_call *op);
/* Gives the answer's memory back. Once, after CNK_DONE or `done`. */
void cnk_broker_share_state_end(cnk_share_state_call *op);

#endif
