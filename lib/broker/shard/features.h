/* Brings a feature of the metadata into force when it is first needed. Any shard asks, and shard 0 does the work. */
#ifndef CNK_SHARD_FEATURES_H
#define CNK_SHARD_FEATURES_H

#include "broker/shard/shard.h"

/* Adds the feature `members` to the command, unless it is in force. */
void cnk_shard_feature_add_members(const cnk_broker *broker, cnk_meta_command *command);

typedef struct cnk_features cnk_features;
/* Makes the broker's state for requested features. Returns 0 or ENOMEM. */
int cnk_shard_features_new(cnk_broker *broker);
/* Frees that state. */
void cnk_shard_features_free(cnk_broker *broker);
/* Returns whether the feature is in force in the shard's image. If not, it asks for it where the cluster allows that;
 * call again later. */
bool cnk_shard_feature_ready(cnk_shard *shard, cnk_feature feature);
/* Works like cnk_shard_feature_ready, for level 1 or 2 of the feature. */
bool cnk_shard_feature_level_ready(cnk_shard *shard, cnk_feature feature, uint16_t level);
/* Asks for the features that another node has sent with cnk_shard_rpc_features. */
void cnk_shard_features_asked(cnk_shard *shard, uint64_t wanted);

#endif
