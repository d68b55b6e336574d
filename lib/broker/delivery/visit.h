/* A call's steps on the shard that owns some of its partitions. */
#ifndef CNK_DELIVERY_VISIT_H
#define CNK_DELIVERY_VISIT_H

#include "broker/delivery/call.h"

/* Takes c->step for the parts of the shard c->tour.at. */
void cnk_delivery_visit(cnk_delivery_call *c);

#endif
