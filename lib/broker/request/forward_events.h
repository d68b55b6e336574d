/* Tells forwarded calls of new leaders and of a stop. For the shard's thread. */
#ifndef CNK_REQUEST_FORWARD_EVENTS_H
#define CNK_REQUEST_FORWARD_EVENTS_H

#include "broker/shard/context.h"

/* Makes the paused calls look again, since some partition has a new leader. */
void cnk_request_forward_wake(cnk_shard *shard);
/* Ends the shard's own calls with ESHUTDOWN, and all pauses. */
void cnk_request_forward_stop(cnk_shard *shard);

#endif
