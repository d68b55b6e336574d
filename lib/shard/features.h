/* Brings features of the metadata into force. */
#ifndef CNK_SHARD_FEATURES_H
#define CNK_SHARD_FEATURES_H

#include "shard/shard.h"

/* Adds the feature `members` to the command, unless it is in force. */
void cnk_shard_feature_add_members(const cnk_broker *broker, cnk_meta_command *command);

typedef struct cnk_features cnk_features;
int cnk_shard_features_new(cnk_broker *broker);
void cnk_shard_features_free(cnk_broker *broker);
bool cnk_shard_feature_ready(cnk_shard *shard, cnk_feature feature); /* false: it has been asked for; ask again later */
bool cnk_shard_feature_level_ready(cnk_shard *shard, cnk_feature feature,
                                   uint16_t level);               /* the same, for level 1 or 2 */
void cnk_shard_features_asked(cnk_shard *shard, uint64_t wanted); /* by another node's cnk_shard_rpc_features */

/* On shard 0: once a feature is in force, so that the next may simply be proposed. */
void cnk_shard_features_when_marked(cnk_broker *broker, cnk_wait *wait);

#endif
