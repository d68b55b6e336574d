/* The other nodes as the broker's callers see them: their state, the controller, in-sync replicas. Functions that take
 * the broker are for shard 0's thread, and those that take a shard are for that shard's. */
#ifndef CNK_SHARD_OP_PEERS_H
#define CNK_SHARD_OP_PEERS_H

#include "broker/shard/context.h"

struct cnk_asked;
struct cnk_cluster_call;
struct cnk_meta_node;

/* Returns whether the node is up. This node always is. */
bool cnk_broker_node_up(const cnk_broker *broker, int32_t node);
/* Returns the node's newest record in this node's metadata, committed or not, or NULL. */
const struct cnk_meta_node *cnk_broker_node_newest(const cnk_broker *broker, int32_t node);
/* Returns the node that leads the metadata, or -1 if none is known and up. A single node returns its own id. */
int32_t cnk_broker_controller(const cnk_broker *broker);
/* Returns shard 0's cnk_cluster, or NULL on a single node. */
struct cnk_cluster *cnk_broker_cluster(const cnk_broker *broker);
/* Sends a search's question to another node of the cluster, like cnk_cluster_ask. If `call` is NULL, nobody waits for
 * the answer. */
int cnk_broker_ask_search(cnk_broker *broker, int32_t node, const cnk_writer *question, struct cnk_cluster_call *call);
/* Asks another node about its compaction, and starts that if `start`. `call` gets one byte: 1 while it runs. */
int cnk_broker_ask_compaction(cnk_broker *broker, int32_t node, bool start, struct cnk_cluster_call *call);
/* Asks another node for its problems. */
int cnk_broker_ask_findings(cnk_broker *broker, int32_t node, struct cnk_cluster_call *call);
/* Asks another node for its clients' connections. EUNSUPPORTED answers it on a node of 0.1.6. */
int cnk_broker_ask_connections(cnk_broker *broker, int32_t node, const cnk_writer *query,
                               struct cnk_cluster_call *call);
/* Returns whether another node's question is that of cnk_broker_ask_connections. */
bool cnk_broker_is_connections_question(const struct cnk_asked *asked);
/* Sends a question to the hook `serve` of another node's controls for tests. EUNSUPPORTED answers it where they are off. */
int cnk_broker_ask_test(cnk_broker *broker, int32_t node, const cnk_writer *question, struct cnk_cluster_call *call);
/* Returns whether another node's question is that of cnk_broker_ask_findings. */
bool cnk_broker_is_findings_question(const struct cnk_asked *asked);

/* Shard 0's thread. What is missing: replicas on other nodes, of partitions that this one leads, whose node is down, or that are out of sync. */
typedef struct cnk_members_stats {
    uint64_t nodes, up, led, missing;
    uint64_t voters, voters_up;         /* of the metadata */
    uint64_t leaving;                   /* nodes that are being removed */
    uint64_t upgrade_due;               /* 1 or 0, as cnk_broker_upgrade_due */
    uint64_t query_missing;             /* query replicas of the partitions led here that cannot search */
    uint64_t damaged, repaired, unsure; /* replicas here */
    uint64_t halted;                    /* partitions: controller/halt.c */
    uint64_t refilled;                  /* bytes that others got from packs */
    uint64_t scrubbed;                  /* bytes that were read only to find damage */
    uint64_t elections;                 /* won here, by partitions of several replicas */
} cnk_members_stats;
/* Counts the cluster's nodes and this node's replicas. It walks all partitions. */
void cnk_broker_members_get(const cnk_broker *broker, cnk_members_stats *ret_stats);
/* Returns whether the node votes on the metadata. */
bool cnk_broker_node_votes(const cnk_broker *broker, int32_t node);
/* Returns whether a replica is in sync: its node is up, and the partition's leader has not said that it lags. */
bool cnk_broker_in_sync(const cnk_broker *broker, const cnk_meta_partition *partition, int32_t node);
/* Returns the node's state as a static string: up, down or storeless, or by its disk hung, full or fenced. */
const char *cnk_broker_node_state(const cnk_broker *broker, int32_t node);
/* Returns whether the cluster's level is below the newest that this release knows. */
bool cnk_broker_upgrade_due(const cnk_broker *broker);
/* Returns a node that is down, or lacks this release's cluster level; -1: there is none. */
int32_t cnk_broker_upgrade_lacks(const cnk_broker *broker, const cnk_meta_image *image);

/* Returns whether a stop should wait: the metadata or a partition has no majority in sync without this node, but will
 * when others have caught up. */
bool cnk_broker_is_needed(const cnk_broker *broker);

/* Answers like cnk_broker_node_up, on any shard. */
bool cnk_shard_node_up(const cnk_shard *shard, int32_t node);
/* Returns whether the node may serve clients: it is up, or a third node hears it. */
bool cnk_shard_node_serves(const cnk_shard *shard, int32_t node);
/* Answers like cnk_shard_node_serves, on shard 0. */
bool cnk_broker_node_serves(const cnk_broker *broker, int32_t node);
/* Returns whether the node is another one than this, is up, and accepts no clients yet. */
bool cnk_broker_peer_is_starting(const cnk_broker *broker, int32_t node);
/* Returns whether clients are told of the node. They drop their connections to a node that is not listed, so a short
 * break between nodes does not count. */
bool cnk_shard_node_listed(const cnk_shard *shard, int32_t node);
/* Returns whether the node's process is known to be gone. */
bool cnk_shard_node_ended(const cnk_shard *shard, int32_t node);
/* Returns whether the node, which may be this one, stops in order or has stopped so. */
bool cnk_shard_node_stops(const cnk_shard *shard, int32_t node);
/* Answers like cnk_broker_controller. A shard other than 0 goes by its last bulletin. */
int32_t cnk_shard_controller(const cnk_shard *shard);
/* Answers like cnk_broker_in_sync, on any shard. */
bool cnk_shard_in_sync(const cnk_shard *shard, const cnk_meta_partition *partition, int32_t node);
/* Returns the shard's cnk_cluster, or NULL on a single node. */
struct cnk_cluster *cnk_shard_cluster(const cnk_shard *shard);

#define CNK_HALTED_WHY                                                                                                 \
    "The node with this partition's only replica has lost synced data. Start it on the right data directory, or give " \
    "up the lost records for ever: see 'chronikd cluster status'"
/* For a reader that cannot tell these apart. */
#define CNK_STORAGE_WHY                                                                                                \
    "its disk or the object store is unavailable, or it has halted after a loss of data; 'chronik-ctl check' says "    \
    "which"
/* Returns true if the error of an operation comes from a halt, on this node or another. The caller's shard. */
bool cnk_shard_route_is_halted(const cnk_shard *home, const cnk_route *route, int error);
/* Returns true if disks that refuse all writes leave the partition no majority. The caller's shard. */
bool cnk_shard_route_is_unwritable(const cnk_shard *home, const cnk_route *route);

/* Returns whether this node takes query replicas (query_replica.h). */
bool cnk_shard_is_query_node(const cnk_shard *shard);
/* Returns whether this node is to have the partition's query replica. */
bool cnk_shard_query_holds(const cnk_shard *shard, const cnk_meta_topic *topic, int32_t partition);
/* Returns the partition's query node, if it is well and in sync. -1: the leader has to search. */
int32_t cnk_shard_query_searcher(const cnk_shard *shard, const cnk_meta_topic *topic, int32_t partition);

#endif
