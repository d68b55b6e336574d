/* Keeps thousands of groups that are awake at once from flooding the nodes with heartbeats and elections. */
#ifndef CNK_REPLICA_CONGESTION_H
#define CNK_REPLICA_CONGESTION_H

#include "replication/replica/replica.h"

typedef struct cnk_congestion {
    struct cnk_member_load *members;
    size_t count, capacity;
    uint32_t tick, passed; /* the last tick, and its distance from the one before */
    bool crowded;
} cnk_congestion;

/* For every message that leaves, and every one that arrives. */
void cnk_replica_congestion_sent(cnk_congestion *congestion, const chronik_raft_message *message);
void cnk_replica_congestion_heard(cnk_congestion *congestion, const chronik_raft_message *message);
void cnk_replica_congestion_silent(cnk_congestion *congestion, uint64_t member); /* no group waits for its answers */

/* Before the shard's groups get the tick. */
void cnk_replica_congestion_tick(cnk_replica_shard *shard, uint32_t now);
/* How many of the ticks since the last one do not count for this group. */
uint32_t cnk_replica_congestion_skips(const cnk_replica *replica);
/* A member of the group has many messages still to answer. */
bool cnk_replica_is_congested(const cnk_replica *replica);

#endif
