/* The other nodes of a cluster, as the broker's parts see them. Each shard has a cnk_nodes, for its own thread and its
 * own streams. Only shard 0's deals with the metadata's replica. A single node has none. */
#ifndef CNK_SHARD_PEERS_H
#define CNK_SHARD_PEERS_H

#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "replication/cluster/cluster.h"

/* The longest time for which the answer to a change of the metadata waits for a lagging node. */
#define CNK_NODES_LAG_MS 500u

/* What a node does about entries of the metadata that fsck has left empty. controller/metadata_repair.c has the drawing. */
typedef enum cnk_metadata_gaps { CNK_GAPS_NONE, CNK_GAPS_WAITING, CNK_GAPS_VOTING } cnk_metadata_gaps;

/* How far the metadata has come on shard 0. Each fact holds on another shard once its image has the version beside it. */
typedef struct cnk_meta_progress {
    uint64_t confirmed_version;          /* 0: not confirmed */
    uint64_t answered, answered_version; /* the last question of read_index.c whose index is applied */
    uint64_t committed, committed_version;
} cnk_meta_progress;

/* A shard's state, as it reports it to shard 0. */
typedef struct cnk_shard_report {
    cnk_members_stats stats; /* only those of cnk_shard_peers_count */
    uint32_t stalled;        /* looks without a sync: controller/disk_health.c */
    bool ready;              /* it is confirmed, and has its links */
    bool caught_up;          /* all its replicas have been in sync since the start */
    bool needed;             /* one of its partitions has no majority in sync without this node */
} cnk_shard_report;

typedef struct cnk_nodes {
    cnk_broker *broker;
    cnk_shard *shard;
    cnk_meta_progress progress;
    struct cnk_quorum *quorum;         /* the metadata's, from the last bulletin; NULL on shard 0 */
    int32_t metadata_leader;           /* from the last bulletin */
    cnk_shard_report report;           /* the last one. Shard 0's thread owns this member on every shard */
    struct cnk_controller *controller; /* controller/controller.h; the struct that contains this one */
    cnk_cluster *cluster;
    struct {
        int32_t id;
        cnk_uuid directory;  /* zero: not known yet */
        uint64_t version;    /* of the metadata that it goes by */
        uint64_t behind_ns;  /* since when it lags, by the run clock; 0: it does not */
        uint64_t down_ns;    /* since when it is down, likewise; 0: it is up */
        uint32_t rounds;     /* of balancing, that it has been up */
        cnk_meta_link moved; /* its new address, from its greeting; host "": it has not moved */
    } known[CNK_CLUSTER_NODES_MAX];
    size_t known_count;
    /* The recovered metadata may be old. No stream is dropped and no client served until this node has all committed
     * entries. */
    bool confirmed;
    uint64_t tell_wait_ns;      /* until then: when it next says what it waits for */
    struct {                    /* read_index.c */
        _Atomic uint64_t asked; /* questions, numbered from 1. Other shards read it */
        uint64_t answered;
        uint64_t index;      /* of the last answer */
        uint32_t asked_term; /* the leader's term at the last question */
        uint32_t term;       /* the leader's term at the last answered question */
        bool busy;
        cnk_cluster_call call;
        cnk_replica_confirm confirm;
    } current;
    uint64_t refilled;         /* bytes */
    uint64_t halted;           /* partitions of this shard: controller/halt.c */
    _Atomic bool lacks_data;   /* shard 0's: the halt has begun, and has not ended. Other shards read it */
    _Atomic bool accepts_loss; /* likewise: the operator has agreed, so the halt ends by itself */
    uint32_t round;            /* of controller/reassignment.c */
    struct {
        cnk_map by_stream;
        cnk_list all;
    } behind; /* isr.c */
    struct {
        cnk_map by_stream;
        cnk_list all; /* cnk_damage */
        cnk_deadline due;
        uint64_t tier_found, repaired;
    } damage;
    struct { /* of the metadata's replica */
        cnk_deadline due;
        cnk_cluster_call call;
        cnk_wal_stream *retired; /* the old replica's, until it is dropped */
        int32_t from;            /* the leader that has asked for it; -1: none has */
        uint32_t turn;           /* of the nodes to ask */
        bool asks;               /* `call` is under way */
        int told;                /* the failure that was logged last */
        bool damaged, copied;    /* copied: and not started yet */
        cnk_metadata_gaps gaps;
        uint64_t gaps_ns;     /* since when it has waited for a leader in that state, by the run clock */
        bool has_seen_leader; /* since then */
    } renewal;
} cnk_nodes;

/* Returns the shard that owns this view of the nodes. */
static inline cnk_shard *cnk_nodes_shard(const cnk_nodes *n) { return n->shard; }
/* Returns whether that is shard 0. */
static inline bool cnk_nodes_is_first(const cnk_nodes *n) { return n->shard->index == 0; }
/* Returns the cnk_nodes of the shard that owns the stream, or NULL on a single node. */
static inline cnk_nodes *cnk_nodes_of(const cnk_broker *broker, uint64_t stream) {
    return cnk_shard_owner(broker, stream)->nodes;
}
/* Returns whether this shard owns the stream. */
static inline bool cnk_nodes_owns(const cnk_nodes *n, uint64_t stream) { return cnk_nodes_of(n->broker, stream) == n; }
/* Returns the newest image, with the changes that are only proposed. Shard 0's thread. */
static inline const cnk_meta_image *cnk_nodes_head(const cnk_nodes *n) {
    return cnk_meta_image_head(cnk_publisher_meta(n->broker->publisher));
}

/* Returns whether the partition has one voter, and cnk_cluster_withhold forbids acknowledgements. A sole voter needs no
 * message for a commit, so its producers have to wait. */
static inline bool cnk_shard_peers_withholds(const cnk_partition *p) {
    return p->shard->nodes && cnk_replica_config_of(p->replica)->new_.count == 1 &&
           cnk_cluster_withhold(p->shard->nodes->cluster);
}

/* Returns whether the partition is halted, because its only replica has lost synced data (controller/halt.c). */
static inline bool cnk_shard_peers_halted(const cnk_partition *p) {
    return p->shard->nodes && p->shard->nodes->halted > 0 && p->replica && cnk_replica_is_halted(p->replica);
}

/* Queues a replica's Raft message for another node. It does nothing on a single node. */
void cnk_shard_peers_send(cnk_shard *shard, cnk_replica *replica, const chronik_raft_message *message);
/* Tells the other nodes and shards that this node leads the stream since the epoch. */
void cnk_shard_peers_lead(cnk_shard *shard, uint64_t stream, int32_t epoch);
/* Resumes the connections from other nodes that wait for room in the WAL. */
void cnk_shard_peers_writable(cnk_shard *shard);
/* Tells the shard's controller, if there is one, that the metadata has changed. */
void cnk_shard_peers_image(cnk_shard *shard);
/* Returns whether the shard's metadata has caught up with the cluster's since the start. It always has on a single
 * node. */
bool cnk_shard_peers_confirmed(const cnk_shard *shard);
/* Asks shard 0 to exchange bulletins and reports with the other shards, since there is news. */
void cnk_shard_peers_changed(const cnk_nodes *nodes);
/* Returns whether all shards are confirmed, and their links are settled. Shard 0's thread, as the next one. */
bool cnk_shard_peers_ready(const cnk_broker *broker);
/* Returns the metadata's version that all nodes have, at most `version`. Nodes that are down, or have lagged for
 * CNK_NODES_LAG_MS, do not count. */
uint64_t cnk_shard_peers_version(const cnk_broker *broker, uint64_t version);

/* Returns the nodes that the image has; before it has any, those that the cluster began with. None: it is a single
 * node. */
cnk_node_set cnk_shard_peers_of(const cnk_broker *broker, const cnk_meta_image *image);
/* Returns those of them that may be given partitions. */
cnk_node_set cnk_shard_peers_storing(const cnk_broker *broker, const cnk_meta_image *image);
/* Gives the nodes that do not vote on the metadata, and how far each has it, as its last beat said. */
void cnk_shard_peers_observers(const cnk_nodes *nodes, cnk_node_set *ret_set, uint64_t ret_index[CNK_META_NODES_MAX]);
/* Returns the topic of a stream, also a deleted one, and gives its partition. Returns NULL if the image lacks it. */
const cnk_meta_topic *cnk_shard_peers_topic(const cnk_meta_image *image, uint64_t stream, int32_t *ret_partition);
/* Returns the id by which Raft knows the node, or 0 if there is no such node. */
uint64_t cnk_shard_peers_member(const cnk_nodes *nodes, int32_t node);
/* Returns whether the node is up, and its disk is well. */
bool cnk_shard_peers_well(const cnk_nodes *nodes, int32_t node);
/* Returns whether the node is well, and has the cluster's object store. If no node that is up has it, none is worse
 * than another. */
bool cnk_shard_peers_is_fit(const cnk_nodes *nodes, int32_t node);
/* Returns whether the node is fit, and accepts clients. Only then is it given partitions to lead, readers or searches. */
bool cnk_shard_peers_may_lead(const cnk_nodes *nodes, int32_t node);
/* Returns whether the node is starting, and so must not be handed this group. It may lead the metadata, which its start
 * needs. */
bool cnk_shard_peers_is_too_early(const cnk_nodes *nodes, const cnk_replica *replica, int32_t node);
/* Returns whether the node is one of the voters, with its present directory. */
bool cnk_shard_peers_among(const cnk_nodes *nodes, const cnk_voters *voters, int32_t node);
/* Fills in this shard's counts of damaged, repaired, unsure and halted replicas, and of refilled bytes. */
void cnk_shard_peers_count(const cnk_nodes *nodes, cnk_members_stats *ret_stats);
/* Sets a deadline so many of Raft's ticks from now. A failure to set it is not reported. */
void cnk_shard_peers_after(const cnk_nodes *nodes, cnk_deadline *deadline, uint32_t ticks);

/* Returns how long the node has been down, by the run clock. 0: it is up, or unknown. */
uint64_t cnk_shard_peers_down_ns(const cnk_nodes *nodes, int32_t node);

/* Hands the lead to a node that is well and has all that is committed; `turn` chooses among several. False: none can have it. */
bool cnk_shard_peers_step_back(const cnk_nodes *nodes, cnk_replica *replica, uint32_t turn);

#endif
