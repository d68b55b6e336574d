/* A watch at a partition's leader (E15). op_fetch.h has its functions. */
#ifndef CNK_REQUEST_WATCH_FORWARD_H
#define CNK_REQUEST_WATCH_FORWARD_H

#include "broker/request/forward.h"

extern const cnk_forward_row cnk_request_watch_row;

#endif
