/* A fetcher's Fetch requests. The link's shard. */
#ifndef CNK_LINK_FOLLOW_FETCH_H
#define CNK_LINK_FOLLOW_FETCH_H

#include "links/link/follow_queue.h"

/* Sends the fetcher's call for its queues FETCH and SESSION, or wakes the fetcher when it may. Returns 0 or ENOMEM. */
int cnk_follow_fetch_send(follow_fetcher *fetcher);
/* Hands the call's response to the followers, and keeps it if some are HELD. */
void cnk_follow_fetch_answered(follow_fetcher *fetcher);
/* Gives the last response's memory back. No follower may be HELD. */
void cnk_follow_fetch_release(follow_fetcher *fetcher);

#endif
