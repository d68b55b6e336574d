/* Calls to the coordinators of share-partitions. */
#ifndef CNK_REQUEST_SHARE_STATE_H
#define CNK_REQUEST_SHARE_STATE_H

#include "broker/request/forward.h"

extern const cnk_forward_row cnk_request_share_state_row;

/* Carries out cnk_coord_share_order. It holds the shard's stop until `done`. */
int cnk_request_share_order(cnk_shard *shard, const struct cnk_share_state_request *request,
                            void (*done)(void *arg, int code), void *arg);

#endif
