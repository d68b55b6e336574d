/* What the node asks of shard 0 outside any operation. For that shard's thread. */
#ifndef CNK_BROKER_FIRST_SHARD_H
#define CNK_BROKER_FIRST_SHARD_H

#include "broker/core/broker.h"

/* Makes a stop wait for cnk_broker_first_release. Returns false, and does nothing, if the stop has begun. */
bool cnk_broker_first_hold(cnk_shard *first);
/* Ends such a hold. */
void cnk_broker_first_release(cnk_shard *first);
/* Raises the surveyed problems that only the broker's parts can see. */
void cnk_broker_first_survey(cnk_shard *first);
/* Returns the Unix time by which data may be deleted. It is behind a clock that may be wrong. */
int64_t cnk_broker_first_trusted_ms(cnk_shard *first);

#endif
