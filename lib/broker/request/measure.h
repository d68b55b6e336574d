/* The lookup of measure.c, which its forwarded calls need too. For the caller's shard. */
#ifndef CNK_REQUEST_MEASURE_H
#define CNK_REQUEST_MEASURE_H

#include "broker/request/op_measure.h"
#include "broker/shard/shard.h"

/* Like cnk_shard_route_find, but an id may be that of a deleted topic. */
int cnk_request_measure_find(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                             const cnk_meta_topic **ret_topic);

#endif
