/* Records in the metadata the options by which the nodes delete data. For shard 0's thread. */
#ifndef CNK_SHARD_RULES_H
#define CNK_SHARD_RULES_H

#include "broker/shard/shard.h"

/* Proposes the rules if this node leads the metadata, and they have changed. Returns true if another try is needed. */
bool cnk_shard_rules_record(cnk_broker *broker);
/* Logs each remembered option that this start has left out, and each named one that a change at run time overrides. */
void cnk_shard_rules_log_start(cnk_shard *shard);

#endif
