/* The row of calls to the coordinators of share-partitions. */
#ifndef CNK_REQUEST_SHARE_STATE_H
#define CNK_REQUEST_SHARE_STATE_H

#include "request/forward.h"

extern const cnk_forward_row cnk_request_share_state_row;

#endif
