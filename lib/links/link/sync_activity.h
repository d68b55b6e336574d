/* Tells from the source's commits whether a group still runs there (L25). Shard 0. */
#ifndef CNK_LINK_SYNC_ACTIVITY_H
#define CNK_LINK_SYNC_ACTIVITY_H

#include "links/link/sync_round.h"

/* Compares a commit of the round's group with its last value, and sets `activity` in both. The commit's partition may be
 * NULL. Returns false if the round is given up. */
bool cnk_sync_activity_note(cnk_sync *s, cnk_text topic, int32_t number, cnk_sync_commit *c);
/* Notes that a transaction is deciding the commit of the round's group. Returns false if the round is given up. */
bool cnk_sync_activity_note_undecided(cnk_sync *s, const cnk_sync_partition *p);
/* Returns whether the topic is promoted, and has got its commits from the link. */
bool cnk_sync_activity_is_watched(const cnk_sync *s, const cnk_sync_topic *t);
/* Reports the source's commits that promoted topics lack. It is a step. */
void cnk_sync_activity_report_late(cnk_sync *s);
/* Forgets the commits that were last read before that time. */
void cnk_sync_activity_forget(cnk_sync *s, int64_t before_ms);

#endif
