/* The measured delays of the nodes, and what they mean for a group. For the shard's thread.
 *
 * A group is as slow as its fastest majority. So one slow node of three changes no timeout, and loses the lead. If most are slow, no other
 * leader would do better, and the timeouts grow (timeouts.c). */
#ifndef CNK_REPLICA_DELAYS_H
#define CNK_REPLICA_DELAYS_H

#include "replication/replica/replica.h"

#define CNK_DELAYS_MAX 128u /* nodes */
#define CNK_DELAY_RATIO 3u  /* a disk counts as slower than another if it takes so many times as long */

typedef struct cnk_delay {
    uint32_t fsync_ms; /* of its last fsync, or of the one under way if that is longer; 0: a quick one */
    uint32_t pause_ms; /* of its recurring pauses */
} cnk_delay;

typedef struct cnk_delays {
    struct cnk_node_delay {
        int32_t node;
        bool is_down;
        cnk_delay delay;
    } at[CNK_DELAYS_MAX]; /* the nodes that are slow or down */
    size_t count;
    bool any_slow;
} cnk_delays;

/* Returns how much longer an election or a commit takes with this delay. */
uint64_t cnk_delay_round_trip_ms(cnk_delay delay);

/* Forgets the delays of all nodes. */
void cnk_replica_delays_clear(cnk_replica_shard *shard);
/* Notes a node's delay, once after each clear. */
void cnk_replica_delays_add(cnk_replica_shard *shard, int32_t node, bool is_down, cnk_delay delay);

/* Returns a node's delay, as it was noted. */
cnk_delay cnk_replica_node_delay(const cnk_replica_shard *shard, int32_t node);
/* Returns the longest fsync of the other nodes that are up. */
uint32_t cnk_replica_others_fsync_ms(const cnk_replica_shard *shard);
/* Returns the delay of the group's fastest majority. Voters that are down are no part of it. */
cnk_delay cnk_replica_majority_delay(const cnk_replica *replica);

#endif
