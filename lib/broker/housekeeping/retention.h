/* Deletes records by age and by log size.  The leader decides, and a committed entry moves the log's start on every
 * replica (S27). For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_RETENTION_H
#define CNK_HOUSEKEEPING_RETENTION_H

#include "broker/shard/shard.h"

/* Schedules the first round. */
void cnk_housekeeping_retention_start(cnk_shard *shard);
/* Notes that a topic's options may have changed, and schedules a round at once. With `only_warns` that deletes nothing. */
void cnk_housekeeping_retention_changed(cnk_shard *shard, const cnk_meta_topic *topic, bool only_warns);
/* Brings the next round forward if a new topic's records expire before it. */
void cnk_housekeeping_retention_added(cnk_shard *shard, const cnk_meta_topic *topic);
/* Resets the partition's state of retention, when this node becomes its leader. */
void cnk_housekeeping_retention_led(cnk_partition *p);
/* Schedules a round at once, or after the one under way. */
void cnk_housekeeping_retention_soon(cnk_shard *shard);
/* Schedules a whole round at once, before a short run stops. */
void cnk_housekeeping_retention_catch_up(cnk_shard *shard);
/* Returns whether a round is due or under way; `with_retries`: or has an entry left to propose. */
bool cnk_housekeeping_retention_is_behind(const cnk_shard *shard, bool with_retries);
/* Drops the oldest records of a forwarded partition soon, if its backlog is full and its link says so. */
void cnk_housekeeping_retention_check_backlog(cnk_partition *p);
/* Lets all shards trim to the exact entry: now and then, and at once if the disk has no spare space. On shard 0. */
void cnk_housekeeping_retention_survey(cnk_shard *first);
/* Returns a bit for each cnk_limit whose wait spared records at the last look. */
unsigned cnk_housekeeping_retention_waits(const cnk_partition *p);
/* Returns the group that kept expired records at the last look, as in unfinished.h, or NULL. */
const char *cnk_housekeeping_retention_blocker(const cnk_partition *p);
/* Forgets that group. */
void cnk_housekeeping_retention_unblock(cnk_partition *p);

#endif
