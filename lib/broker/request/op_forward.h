/* Forwarding as the broker's callers see it. They set `anywhere` in the context, and perhaps `deadline_ns`. In a
 * cluster, the operation then reaches each partition's leader or coordinator, and is tried again until the deadline.
 *
 * A part that could not be served has one of these errors. Its `route.leader.id`, or the `node` of a call to a
 * coordinator, is the node that was asked last; -1: none.
 *  - ETIMEDOUT: the node did not answer. The operation may have run.
 *  - ELEADERUNAVAILABLE, ECOORDINATORUNAVAILABLE: no node took the operation. */
#ifndef CNK_REQUEST_OP_FORWARD_H
#define CNK_REQUEST_OP_FORWARD_H

#include "broker/shard/context.h"

enum { CNK_FORWARD_WHY_BYTES = 200 };

/* Describes any error of such an operation, with the node and the remedy. Returns ret_why. Any thread. */
const char *cnk_broker_forward_why(int error, int32_t node, char ret_why[CNK_FORWARD_WHY_BYTES]);

#endif
