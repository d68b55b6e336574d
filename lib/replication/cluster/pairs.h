/* Links from shard to shard. README.md has the rules.
 *
 * Two shards of different nodes are a pair if their ranges overlap (replica/ranges.h). A pair has the same three links as two
 * nodes, and carries all messages about its streams. Two shards 0 use the links of their nodes.
 *
 *     a shard dials ─► shard 0 of the other node accepts, and checks the proof ─► cnk_pair_adopt, on the shard that is meant
 *
 * Everything is for the thread of the cluster's loop. */
#ifndef CNK_CLUSTER_PAIRS_H
#define CNK_CLUSTER_PAIRS_H

#include "replication/cluster/cluster.h"

#define CNK_PAIR_BEAT_TICKS 10u /* of CNK_CLUSTER_BEAT_MS */
#define CNK_PAIR_SILENT_TICKS 30u

typedef struct cnk_pair_target {
    int32_t node;
    uint8_t shard;
    cnk_peer_link_class class_;
} cnk_pair_target;

/* Asks for a connection, at once and then at each tick, until cnk_pair_dialled. It may not call the cluster. */
typedef void cnk_pair_dialler(void *arg, cnk_pair_target target);
/* Sets the function that dials this shard's pairs. */
void cnk_pair_dialler_set(cnk_cluster *cluster, cnk_pair_dialler *dial, void *arg);
/* Makes a pair's link like cnk_peer_link_dialled. ENOTFOUND: the link is not wanted any more. */
int cnk_pair_dialled(cnk_cluster *cluster, cnk_pair_target target, void (*wake)(void *arg), void *arg,
                     cnk_peer_link **ret_link);

/* Returns the shard to which an accepted link has to move; -1: it stays. Until then it sends and reads nothing. */
int cnk_pair_destination(const cnk_peer_link *link);
/* Takes over a link that has moved, on the thread of its new shard. The link is over if it does not fit this shard's
 * roster. */
void cnk_pair_adopt(cnk_cluster *cluster, cnk_peer_link *link);

/* Returns the shard that owns the stream on another node, or 0 if that node is unknown. */
unsigned cnk_pair_shard_of(cnk_cluster *cluster, int32_t node, uint64_t stream);
/* Returns the most links that all other nodes open to this one. */
size_t cnk_pairs_links_max(const cnk_cluster *cluster);
/* Returns whether each pair to a node that is up is linked, or has had its time. */
bool cnk_pairs_settled(cnk_cluster *cluster);
/* Makes the shard's stop wait for a job of the dialler, or ends that wait. */
void cnk_pairs_hold(const cnk_cluster *cluster, bool hold);

#endif
