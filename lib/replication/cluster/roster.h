/* The roster: what shard 0 knows of the nodes. The other shards get a copy, so that cluster.h answers on each of them. */
#ifndef CNK_CLUSTER_ROSTER_H
#define CNK_CLUSTER_ROSTER_H

#include "replication/cluster/cluster.h"
#include "replication/cluster/guards.h"

typedef struct cnk_roster_row { /* these members of cnk_peer */
    cnk_voter who;
    cnk_condition condition;
    cnk_guards guards;
    cnk_peer_claim claim;
    uint64_t incarnation, synced_once, heard_ns;
    uint32_t missed;
    uint8_t shards;
    bool up, gone;
} cnk_roster_row;

typedef struct cnk_roster {
    cnk_condition own;
    bool proofs;
    size_t count;
    cnk_roster_row rows[CNK_CLUSTER_NODES_MAX];
} cnk_roster;

/* Copies shard 0's knowledge of the nodes. Shard 0's thread. */
void cnk_roster_get(const cnk_cluster *first, cnk_roster *ret_roster);
/* Applies a roster on another shard's thread. Calls the hooks `up`, `gone`, `silent` and `back`, as shard 0 has
 * done. */
void cnk_roster_apply(cnk_cluster *cluster, const cnk_roster *roster);
/* Returns whether the roster has a row for the node. */
bool cnk_roster_has(const cnk_roster *roster, int32_t node);

#endif
