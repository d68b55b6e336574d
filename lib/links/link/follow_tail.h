/* Compares a copy's last batch with the source's, after an interruption. The link's shard. */
#ifndef CNK_LINK_FOLLOW_TAIL_H
#define CNK_LINK_FOLLOW_TAIL_H

#include "links/link/follow_queue.h"

/* Returns true if the follower knows its last batch. Otherwise it reads that from the log: call it again later. */
bool cnk_follow_tail_load(follower *f);
/* Gives up such a read, before the follower is freed. */
void cnk_follow_tail_stop(follower *f);
/* Moves the follower to TAIL if its last batch is still to be compared. Otherwise it fetches, or stops. */
void cnk_follow_tail_check(follower *f);
/* Sends the fetcher's call for the first followers in TAIL. Returns ENOMEM. */
int cnk_follow_tail_send(follow_fetcher *fetcher);
/* Takes the response, and moves these followers on. */
void cnk_follow_tail_answered(follow_fetcher *fetcher);

#endif
