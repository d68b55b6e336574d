/* Requests to other nodes. broker/core/remote.c answers them. Those about a stream are for its shard's thread, claims for any
 * shard's, and the rest for shard 0's. */
#ifndef CNK_SHARD_RPC_CLIENT_H
#define CNK_SHARD_RPC_CLIENT_H

#include "broker/shard/peers.h"

/* The kinds of questions between nodes. A released number keeps its meaning. */
enum {
    CNK_ASK_ADMIN = 1,    /* an administrative operation: of the metadata's leader, like the next five */
    CNK_ASK_PRODUCER_IDS, /* a block of them */
    CNK_ASK_FEATURES,     /* u32 bits: bring them into force */
    CNK_ASK_CONFIRM,      /* up to which index is the metadata committed? */
    CNK_ASK_NODE,         /* a NODE record: that is where I am reached */
    CNK_ASK_CLAIM,        /* of a coordinator of transactions */
    CNK_ASK_MARKER,       /* of a partition's leader, like the next three */
    CNK_ASK_JOIN,         /* is this node a member? If it is to be one, it becomes one */
    CNK_ASK_STATE,        /* of the replica, for a copy */
    CNK_ASK_ENTRIES,      /* that the state stands on */
    CNK_ASK_MOVED,        /* of the metadata's leader: a partition is where it is to be */
    CNK_ASK_CHANGE,       /* of the metadata's leader: a node is to come, to leave, or to get another disk */
    CNK_ASK_UNUSED,       /* nodes exchange these numbers, so this one stays free */
    CNK_ASK_SHARED,       /* of a partition's leader: up to which entry do all members have it? */
    CNK_ASK_DISMISS,      /* of a partition's leader: as JOIN, and take this node out, since its replica is damaged */
    CNK_ASK_RENEW,        /* of a member: replace your replica by a copy, since what it lacks is nowhere */
    CNK_ASK_SEARCH,       /* of a leader: search these partitions; query/rpc.c has the formats */
    CNK_ASK_CUT,          /* of a member whose disk is full: delete what lies before these offsets */
    CNK_ASK_UNCLEAN,      /* of a survivor: a step of an unclean recovery (controller/unclean.h) */
    CNK_ASK_COMPACT,      /* of any node: u8 1 compacts its replicas, 0 only asks. Answer: u8 1 while that runs */
    CNK_ASK_WAITING,      /* of the metadata's leader: these nodes wait to be let in (controller/waiting.c) */
    CNK_ASK_OFFER,        /* of the metadata's leader: replicas to move (controller/auto_balance.c) */
    CNK_ASK_SIZES,        /* of any node: how large are your replicas? (shard/sizes.c) */
    CNK_ASK_ERASE,        /* of any node: begin an erasure, or report on it (erase/report.c) */
    CNK_ASK_LINKS,        /* of any node: report on links, or carry out a command (link/report.c) */
    CNK_ASK_FINDINGS,     /* of any node: its problems (admin_routes/findings.h) */
    CNK_ASK_LEADERS,      /* of any node: which partitions does this third node lead? (controller/leader_relay.c) */
    CNK_ASK_TEST,         /* of any node: its part of a control for tests (controls/relay.c) */
    CNK_ASK_KEYS,         /* of a node with older metadata: these are the nodes' keys (controller/keys.c) */
    CNK_ASK_CONNECTIONS,  /* of any node: its clients (admin_routes/connection_report.h) */
};

/* Asks the metadata's leader for a block of producer ids. This and the next three return false if this node has to do
 * the work itself. After true, call->done follows, perhaps from inside. */
bool cnk_shard_rpc_producer_ids(cnk_broker *broker, struct cnk_cluster_call *call);
/* Asks the metadata's leader to bring the wanted features into force. */
bool cnk_shard_rpc_features(cnk_broker *broker, uint64_t wanted, struct cnk_cluster_call *call);
/* Asks a transaction's coordinator whether it includes a partition. With a stream other than 0, the coordinator refuses
 * the claim until its metadata has that partition. */
bool cnk_shard_rpc_verify(cnk_shard *shard, const cnk_txn_request *what, uint64_t stream,
                          struct cnk_cluster_call *call);
/* Asks a partition's leader to write a marker. */
bool cnk_shard_rpc_marker(cnk_shard *shard, uint64_t stream, const cnk_marker *marker, int32_t leader,
                          struct cnk_cluster_call *call);

/* Asks the partition's leader JOIN or DISMISS. `joins`: this node has no replica, and wants one. `call` NULL: nobody waits for the answer. */
int cnk_shard_rpc_member(cnk_nodes *nodes, const cnk_partition *partition, uint16_t kind, bool joins,
                         cnk_cluster_call *call);
/* Asks a node for the state of its replica, for a copy. Returns as cnk_cluster_ask_about does. */
int cnk_shard_rpc_state(cnk_nodes *nodes, int32_t node, uint64_t stream, cnk_cluster_call *call);
/* Advises the node to replace its replica, whose last entry is `has`, by a copy. It may be lost. */
void cnk_shard_rpc_renew(const cnk_nodes *nodes, int32_t node, uint64_t stream, uint64_t has);
/* Sends a question to the node's shard 0, and ignores the answer. It may be lost. */
void cnk_shard_rpc_notify(const cnk_nodes *nodes, int32_t node, uint16_t kind, const cnk_writer *what);
/* Sends a question to the stream's shard on that node, and ignores the answer. It may be lost. */
void cnk_shard_rpc_notify_about(const cnk_nodes *nodes, int32_t node, uint64_t stream, uint16_t kind,
                                const cnk_writer *what);

#endif
