/* Planned changes of a partition's leader. They wait for pins: work that the next leader would do a second time.
 * A node's stop waits for them too. A leader that is unfit does not.
 *
 * Owner: the partition's shard. */
#ifndef CNK_SHARD_HAND_OVER_H
#define CNK_SHARD_HAND_OVER_H

#include "broker/shard/shard.h"

/* Calls cnk_replica_hand_over, at once or when the last pin has gone. Returns false if it cannot now. */
bool cnk_shard_hand_over(cnk_shard *shard, cnk_replica *replica, uint64_t member);
/* Returns whether a hand-over waits or runs. Then no further work may begin. */
bool cnk_shard_hands_over(const cnk_partition *p);

/* Delays hand-overs and the node's stop. The work must end by itself, also if it fails. */
void cnk_shard_lead_pin(cnk_partition *p);
/* Ends a pin, and may begin the hand-over. Not within a replica's callback. */
void cnk_shard_lead_unpin(cnk_partition *p);
/* Ends a pin, and cancels the waiting hand-over. Its caller tries again in its next round. */
void cnk_shard_lead_abandon(cnk_partition *p);

#endif
