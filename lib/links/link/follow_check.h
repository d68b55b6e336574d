/* The questions that come before a partition's first fetch on a connection. The link's shard. */
#ifndef CNK_LINK_FOLLOW_CHECK_H
#define CNK_LINK_FOLLOW_CHECK_H

#include "links/link/follow_queue.h"

/* Sends the fetcher's call for all followers in its queue `asked`: LEADER, EPOCH or OFFSET. Returns 0 or ENOMEM. */
int cnk_follow_check_send(follow_fetcher *fetcher);
/* Moves them on by the call's response. */
void cnk_follow_check_answered(follow_fetcher *fetcher);
/* Asks any broker about all topics, since a leader that is cut off from its cluster reports no error. */
void cnk_follow_check_audit(follow_source *source);

#endif
