/* The other nodes of a cluster, as the broker's parts see them. nodes.c has the connections' side, ask.c
 * what this node asks others, remote.c what they ask.
 * Everything is for shard 0's thread, which is the only one in a cluster. */
#ifndef CNK_BROKER_NODES_H
#define CNK_BROKER_NODES_H

#include "broker/admin.h"
#include "broker/internal.h"
#include "cluster/cluster.h"

/* What one node asks another; not changed once released. */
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
    CNK_ASK_CHANGE,       /* likewise: a node is to come, to leave, or to get another disk */
    CNK_ASK_GROUP,        /* of a coordinator of groups: what it has */
    CNK_ASK_SHARED,       /* of a partition's leader: up to which entry do all members have it? */
    CNK_ASK_DISMISS,      /* of a partition's leader: as JOIN, and take this node out, since its replica is damaged */
    CNK_ASK_RENEW,        /* of a member: replace your replica by a copy, since what it lacks is nowhere */
    CNK_ASK_SEARCH,       /* of a leader: search these partitions; query/rpc.c has the formats */
    CNK_ASK_CUT,          /* of a member whose disk is full: delete what lies before these offsets */
    CNK_ASK_UNCLEAN       /* of a survivor: a step of an unclean recovery (unclean.h) */
};

/* A change of the metadata is answered so long after it at the latest, whoever lags behind. */
#define CNK_NODES_LAG_MS 500u
#define CNK_NODES_BALANCE_TICKS 100u /* between rounds in which partitions go back to whoever is to lead them */
#define CNK_NODES_BALANCE_MAX 20     /* in one round, and one in so many of all that are here: */
#define CNK_NODES_BALANCE_PART 50
#define CNK_NODES_MEMBERS_TICKS 20u /* between rounds in which partitions get other members */
#define CNK_NODES_AWAY_MS 86400000u /* for so long compaction leaves alone what a node that is away will need */
#define CNK_NODES_CHECKS_MAX 16u    /* replicas that a leader checks at a time, for the repair of others */
#define CNK_NODES_EARLY_MAX 100000u
#define CNK_NODES_STAND_MS 5u /* until an election in a new partition; then twice that, and so on */

typedef struct cnk_nodes {
    cnk_broker *broker;
    void (*acknowledged)(struct cnk_nodes *nodes, uint64_t stream); /* a member has more of it. May be NULL */
    cnk_cluster *cluster;
    cnk_map parked; /* nodes.c's, by stream */
    cnk_map early;  /* leaders of streams that it does not know yet */
    struct {
        int32_t id;
        cnk_uuid directory; /* zero: not known yet */
        uint64_t version;   /* of the metadata that it goes by */
        uint64_t behind_ns; /* since when it lags; 0: it does not */
        uint64_t down_ns;   /* since when it is; 0: it is up */
        uint32_t rounds;    /* of balancing, that it has been up */
    } known[CNK_CLUSTER_NODES_MAX];
    size_t known_count;
    /* What was recovered may be old: nothing is dropped, and nobody served, before this node knows all that is committed. */
    bool confirmed;
    uint64_t tell_wait_ns;        /* until then: when it next says what it waits for */
    struct {                      /* current.c */
        uint64_t asked, answered; /* questions, numbered from 1 */
        uint64_t index;           /* of the last answer */
        bool busy;
        cnk_cluster_call call;
        cnk_replica_confirm confirm;
    } current;
    bool registered; /* the metadata says where this node is reached */
    bool registering;
    cnk_cluster_call register_call;
    cnk_list refills;
    size_t refill_count;
    uint64_t refilled; /* bytes */
    uint64_t told_behind_ns;
    cnk_deadline stand, balance, members;
    cnk_list copies;
    size_t copy_count;
    cnk_map retired; /* copy.c: by stream, the cnk_wal_stream of a replica that a copy is replacing */
    uint64_t stale;  /* the stream whose replica was asked about last */
    cnk_cluster_call stale_call;
    bool asks_stale;
    uint64_t stand_ms;
    uint32_t round; /* of moves.c */
    struct {
        cnk_deadline due;
        uint64_t durable;       /* rows, at the last look */
        uint64_t refused;       /* data, for want of room, until then */
        bool starved;           /* packs cannot be written, and the log has used up its budget */
        uint32_t stalled, turn; /* looks */
    } disk;
    struct {             /* pairs.c */
        uint64_t member; /* a partner that seems to be dismissed; 0: none does */
        uint64_t since;  /* see cnk_nodes_current */
        uint32_t stranded_rounds;
    } pairs;
    struct {
        struct cnk_unclean *driven; /* the recovery that this node drives, or NULL */
        uint64_t claim;             /* the only recovery that may change anything here */
    } unclean;
    uint32_t full_looks; /* since another node has been full: full.c */
    struct {
        cnk_map by_stream;
        cnk_list all;
    } behind; /* in_sync.c */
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
        uint32_t patience, turn; /* patience: looks that are left for an answer; 0: nothing is asked */
        int told;                /* the failure that was logged last */
        bool damaged, copied;    /* copied: and not started yet */
    } renewal;
    struct {
        cnk_deadline due;
        chronik_job job;
        uint64_t stream, next, last; /* that is being read, and its entries that are left */
        uint64_t bytes, read_bytes;  /* in all; by the job */
        int code;
        bool failed; /* the read before */
    } scrub;
    struct {                            /* give.c: the rate of copies */
        uint64_t produced, produced_ns; /* bytes of clients, and when they were seen to grow */
        uint64_t free_ns;               /* what has been given is paid for by then */
    } given;
    struct cnk_check {   /* give.c: a replica that is led here is read from end to end */
        uint64_t stream; /* 0: the place is free */
        uint64_t next, last;
        uint32_t term, round; /* round: when it was asked for last */
        bool reading;
    } checks[CNK_NODES_CHECKS_MAX];
} cnk_nodes;

typedef struct cnk_damage { /* of a replica here, until it is replaced */
    cnk_list node;
    cnk_nodes *nodes;
    uint64_t stream;
    cnk_wal_stream *offline;   /* it could not be recovered; NULL: it is a replica, or gone */
    uint32_t round;            /* when it was found */
    uint32_t turn, turn_round; /* hand-overs, and when the last one was */
    cnk_cluster_call call;
} cnk_damage;

static inline cnk_shard *cnk_nodes_shard(const cnk_nodes *n) { return &n->broker->shards[0]; }
static inline const cnk_meta_image *cnk_nodes_head(const cnk_nodes *n) {
    return cnk_meta_image_head(cnk_publisher_meta(n->broker->publisher));
}

/* nodes.c: on the metadata's leader: the node is reached there. All else that is known of it stays. */
int cnk_nodes_enroll(cnk_nodes *nodes, const cnk_meta_node *says, uint64_t *ret_index);

/* others.c */
const cnk_meta_topic *cnk_nodes_topic(const cnk_meta_image *image, uint64_t stream, int32_t *ret_partition);
uint64_t cnk_nodes_member(const cnk_nodes *nodes, int32_t node); /* as Raft names it; 0: there is none */
bool cnk_nodes_well(const cnk_nodes *nodes, int32_t node);       /* it is up, and its disk is well */
void cnk_nodes_after(const cnk_nodes *nodes, cnk_deadline *deadline, uint32_t ticks);
/* Hands the lead to a node that is well and has all that is committed; `turn` chooses among several. False: none can have it. */
bool cnk_nodes_step_back(const cnk_nodes *nodes, cnk_replica *replica, uint32_t turn);

/* current.c */
void cnk_current_ask(cnk_nodes *nodes);       /* unless a question is under way, or nobody leads */
void cnk_current_tell_wait(cnk_nodes *nodes); /* again and again, while a node that starts is not confirmed */

/* in_sync.c */
void cnk_in_sync_look(cnk_nodes *nodes, const cnk_meta_partition *partition,
                      const cnk_replica *led); /* each round; or NULL */
void cnk_in_sync_round(cnk_nodes *nodes);
void cnk_in_sync_tell(const cnk_nodes *nodes, int32_t node, uint64_t stream, int32_t epoch); /* as cnk_cluster_lead */
void cnk_in_sync_heard(cnk_nodes *nodes, uint64_t stream, const cnk_meta_list *out_of_sync);
void cnk_in_sync_free(cnk_nodes *nodes);

/* damage.c: a leader's read from the entry on has failed with the code. True: that is damage of its replica, which is noted */
bool cnk_damage_of_entries(cnk_nodes *nodes, const cnk_replica *replica, uint64_t index, int code);
void cnk_damage_free(cnk_nodes *nodes, cnk_damage *damage);
void cnk_damages_free(cnk_nodes *nodes);

/* refill.c */
cnk_replica *cnk_nodes_replica(const cnk_nodes *nodes, uint64_t stream); /* NULL: it is not here */
int cnk_refill_shared(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
void cnk_refills_free(cnk_nodes *nodes);

/* copy.c */
int cnk_copy_renew_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
void cnk_copies_free(cnk_nodes *nodes);

/* renewal.c: the leader lacks what comes behind the entry that this node `has` */
void cnk_renewal_asked(cnk_nodes *nodes, int32_t from, uint64_t has);
static inline void cnk_renewal_after(cnk_nodes *n, uint32_t ticks) {
    if (n->renewal.due.slot == 0) cnk_nodes_after(n, &n->renewal.due, ticks);
}

/* home.c */
void cnk_home_begin(cnk_nodes *nodes);

/* ask.c: asks the partition's leader JOIN or DISMISS. `joins`: this node has no replica, and wants one */
int cnk_ask_member(cnk_nodes *nodes, const cnk_partition *partition, uint16_t kind, bool joins, cnk_cluster_call *call);
int cnk_ask_state(cnk_nodes *nodes, int32_t node, uint64_t stream, cnk_cluster_call *call);

/* moves.c, give.c: what joining nodes ask; as remote.c's own */
int cnk_moves_join(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_moves_dismiss(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_moves_moved(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_give_state(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_give_origin_read(cnk_reader *answer, uint32_t *ret_term, cnk_wal_origin *ret_origin); /* the state follows */
int64_t cnk_give_throttle(const cnk_nodes *nodes); /* bytes in a second; INT64_MAX: none is set */
int cnk_give_entries(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Has all of this replica been read lately, without a fault? If not, that begins or goes on; ask again each round. */
bool cnk_give_checked(cnk_nodes *nodes, const cnk_replica *led);

/* members.c, likewise */
int cnk_members_change(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

/* group_ask.c, likewise */
int cnk_group_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

/* balance.c: the next moves, where nodes are to fill or to leave */
void cnk_balance(cnk_nodes *nodes);
/* The nodes that are to vote on the metadata: all, except dismissed ones, and those that leave and have no partition left. */
cnk_voters cnk_balance_voters(const cnk_nodes *nodes, const cnk_meta_image *image);

/* pairs.c */
void cnk_pairs_look(cnk_nodes *nodes);

/* ask.c */
void cnk_ask_tell(const cnk_nodes *nodes, int32_t node, uint16_t kind, const cnk_writer *what); /* it may be lost */

/* full.c */
void cnk_full_look(cnk_nodes *nodes);
int cnk_full_cut_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif
