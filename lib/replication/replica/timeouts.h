/* Lengthens election timeouts while nodes are slow, or answers take too long. */
#ifndef CNK_REPLICA_TIMEOUTS_H
#define CNK_REPLICA_TIMEOUTS_H

#include "replication/replica/replica.h"

/* A replica's part. Ticks are those of its group's clock, and 0 means none. */
typedef struct cnk_timeouts {
    uint64_t awaited_index; /* the leader waits for its commit, */
    uint32_t awaited_tick;  /* since then */
    uint32_t vote_tick;     /* when it last asked for votes */
    uint32_t lost_term;     /* the first in which it led until it timed out; 0 once a late answer has come */
    uint32_t late_tick;     /* of the last late answer */
    bool awaits_vote;
    uint8_t slowdown; /* its timeout was so many times as long at the last tick */
} cnk_timeouts;

/* Each takes every message: the one that leaves, the other that arrives. */
void cnk_timeouts_sent(cnk_replica *replica, const chronik_raft_message *message);
void cnk_timeouts_heard(cnk_replica *replica, const chronik_raft_message *message);
/* Comes right before Raft's core gets a tick, and slows its timeout by the measured delays. */
void cnk_timeouts_slow_down(cnk_replica *replica);
/* Returns the doublings that a HEARTBEAT or TIMEOUT_NOW tells. */
unsigned cnk_timeouts_doublings_told(const cnk_replica *replica, const chronik_raft_message *message);
/* Comes after Raft's core has had a tick. `led`: the replica led before it. */
void cnk_timeouts_ticked(cnk_replica *replica, bool led);
/* Comes before the shard's groups get the tick. */
void cnk_timeouts_shard_tick(cnk_replica_shard *shard, uint32_t now);
/* Returns how often the sender of a HEARTBEAT or TIMEOUT_NOW has doubled its timeout. */
unsigned cnk_timeouts_doublings_of(const chronik_raft_message *message);
/* Returns true if the replica has asked for votes within the longest timeout. */
bool cnk_timeouts_is_electing(const cnk_replica *replica);

#endif
