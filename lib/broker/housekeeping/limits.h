/* The limits by which a topic's records may go: the most careful ones of all nodes. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_LIMITS_H
#define CNK_HOUSEKEEPING_LIMITS_H

#include "broker/shard/shard.h"

/* Returns the topic's settings, changed so that they keep all that another node's options would keep. */
cnk_topic_settings cnk_housekeeping_limits_agreed(cnk_shard *shard, const cnk_meta_topic *topic);
/* Makes them keep, too, what may be kept by a node that has not told its options, or by the last start's options. */
void cnk_housekeeping_limits_spare_untold(cnk_shard *shard, const cnk_meta_topic *topic, cnk_topic_settings *settings);
/* Returns whether the disk of this node, or of another that is up, is short of room. */
bool cnk_housekeeping_limits_room_is_short(cnk_shard *shard);
/* Returns whether the grace period of an upgrade or of a restore from a backup is still to be recorded. */
bool cnk_housekeeping_limits_are_unrecorded(cnk_shard *shard);
/* Lists a note while a node has not told its options. On shard 0. */
void cnk_housekeeping_limits_survey(cnk_shard *first);

#endif
