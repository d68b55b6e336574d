/* The controller's state, and a node's life in its cluster. A single node has no controller, and the calls that take
 * the broker change nothing there. Each shard has one, for its own thread. README.md says what only shard 0's does. */
#ifndef CNK_CONTROLLER_CONTROLLER_H
#define CNK_CONTROLLER_CONTROLLER_H

#include "broker/controller/op_nodes.h"
#include "broker/controller/room.h"
#include "broker/controller/rounds.h"
#include "broker/request/producer_ids.h"
#include "broker/shard/peers.h"
#include "replication/cluster/keyring.h"
#include "replication/cluster/roster.h"
#include "platform/io/file_kinds.h"

#define CNK_NODES_BALANCE_TICKS 100u /* between rounds in which preferred leaders take over */
#define CNK_NODES_BALANCE_MAX 20     /* partitions in one round, plus one in CNK_NODES_BALANCE_PART of all here */
#define CNK_NODES_BALANCE_PART 50
#define CNK_NODES_MEMBERS_TICKS 20u /* between rounds in which partitions get other members */
#define CNK_NODES_AWAY_MS 86400000u /* for so long compaction leaves alone what a node that is away will need */
#define CNK_NODES_CHECKS_MAX 16u    /* replicas that a leader checks at a time, for the repair of others */
#define CNK_NODES_EARLY_MAX 100000u
#define CNK_NODES_STAND_MS 5u /* until an election in a new partition; then twice that, and so on */

typedef enum cnk_halt_state { CNK_HALT_NONE, CNK_HALT_HALTED, CNK_HALT_ACCEPTED, CNK_HALT_ENDED } cnk_halt_state;

typedef struct cnk_mark_write { /* doubts.c; it belongs to its job until `done` */
    chronik_job job;
    cnk_file_id mark;
    bool wanted, *marked;
    int code;
    chronik_error why;
} cnk_mark_write;

typedef struct cnk_controllers_shared { /* by all shards; any thread */
    atomic_size_t copies;               /* the memory shares of those that this node receives */
    _Atomic uint64_t copies_free_ns;    /* the copies that it has sent are paid for by then */
    _Atomic int64_t copies_rate;        /* the throttle at which that time was computed */
    atomic_bool older;                  /* another node knows that this one has lost synced data */
    _Atomic cnk_halt_state halt;        /* halt.c */
} cnk_controllers_shared;

typedef struct cnk_auto_balance { /* auto_balance.c */
    uint64_t due_ns;
    uint64_t spread_version; /* of the metadata: no replica here shared its rack then */
    bool sheds;              /* the disk has been too full, and others are still much emptier */
    bool armed;              /* the last look was the first of two */
} cnk_auto_balance;

typedef struct cnk_upgrade { /* upgrade.c */
    uint64_t due_ns;
    bool asks;                           /* the leader, for the raise */
    char refusal[CNK_NODE_REASON_BYTES]; /* its last one; "": none */
} cnk_upgrade;

typedef struct cnk_keys {                   /* keys.c */
    cnk_keyring told;                       /* by another node, */
    uint64_t told_version;                  /* whose metadata had this version */
    uint64_t since_version;                 /* of the metadata: the own keyring has not changed since; 0: unknown */
    uint64_t due_ns[CNK_CLUSTER_NODES_MAX]; /* when a node may be told again, by its id modulo that size */
} cnk_keys;

typedef struct cnk_controller {
    cnk_nodes nodes;                                                /* the part that lower modules see */
    void (*acknowledged)(struct cnk_nodes *nodes, uint64_t stream); /* a member has more of it. May be NULL */
    cnk_map parked;                                                 /* controller.c's, by stream */
    cnk_map early;                                                  /* leaders of streams that it does not know yet */
    bool registered;                                                /* the metadata says where this node is reached */
    bool registering;
    cnk_cluster_call register_call;
    uint16_t level_noted; /* of the feature `cluster`, in the data directory */
    cnk_upgrade upgrade;
    cnk_keys keys;
    cnk_list refills;
    size_t refill_count;
    uint64_t told_behind_ns;
    cnk_deadline stand, balance, members;
    cnk_list copies;
    cnk_map retired; /* snapshot_receive.c: by stream, the cnk_wal_stream of a replica that a copy is replacing */
    uint64_t stale;  /* the stream whose replica was asked about last */
    size_t stale_at; /* the place in the shard's partitions, while none is suspect */
    cnk_rounds rounds;
    cnk_auto_balance auto_balance;
    cnk_room room;
    uint64_t cancelled_ns;  /* when this node has last cancelled a removal; 0: never */
    uint64_t whole_version; /* the last metadata in which all topics were online */
    uint32_t away_round;    /* the last that found a partition led here, and not by its preferred leader */
    cnk_cluster_call stale_call;
    bool asks_stale;
    uint64_t stand_ms;
    struct {
        cnk_deadline due;
        uint64_t durable;                   /* rows, at the last look */
        uint64_t refused;                   /* data, for want of room, until then */
        bool starved;                       /* packs cannot be written, and the log has used up its budget */
        uint32_t stalled, unwritable, turn; /* looks */
        chronik_job job;                    /* measures the free space */
        int64_t free_bytes;                 /* its result; -1: it has failed */
        uint64_t total_bytes, reclaim_bytes;
        uint32_t looks;
        bool measuring;
        struct {                  /* of the node, on shard 0 */
            uint64_t count;       /* at the last look */
            uint32_t usual, open; /* looks that one takes, and that the one under way has taken */
            uint32_t recent[8];   /* looks that the last ones took, the newest first */
            uint32_t idle;        /* looks since the last one */
        } fsyncs;
    } disk;
    struct { /* admission.c */
        cnk_voter candidate;
        uint32_t rounds;      /* in which it has asked, since anything spoke against it */
        uint64_t heard_ns;    /* its last question, as of the last round */
        uint64_t since_ns;    /* its first round */
        uint64_t round_ns[2]; /* the last round, and the one before */
        uint64_t relayed_ns;  /* waiting.c's last round */
        cnk_replica_confirm confirm;
        bool busy;
    } admission;
    struct { /* observers.c */
        cnk_deadline due;
        struct cnk_feed *feed; /* NULL: this node feeds none */
        uint32_t leaderless_rounds;
    } observers;
    struct { /* readiness.c */
        bool reached;
        uint32_t leaderless_rounds;
    } caught_up;
    uint32_t late_rounds; /* readiness.c: in which this node was starting, while another could lead */
    struct {              /* forced_reconfig.c */
        uint64_t member;  /* a partner that seems to be dismissed; 0: none does */
        uint64_t since;   /* the state of cnk_shard_metadata_current */
    } pairs;
    struct {
        struct cnk_unclean *driven; /* the recovery that this node drives, or NULL */
        uint64_t claim;             /* the only recovery that may change anything here */
    } unclean;
    uint32_t full_looks; /* since another node has been full: disk_full.c */
    struct cnk_check {   /* snapshot_send.c: a replica that is led here is read from end to end */
        uint64_t stream; /* 0: the place is free */
        uint64_t next, last;
        uint32_t term, round; /* round: when it was asked for last */
        bool reading;
    } checks[CNK_NODES_CHECKS_MAX];
    struct {                 /* halt.c */
        uint64_t wait_ns;    /* the start waits for the other nodes until then; 0: it has not begun to */
        uint64_t leapt_rows; /* of the shard's port, behind the last leap */
        atomic_bool settled; /* nothing is left to do on this shard. Shard 0 reads it */
        bool swept;          /* all partitions of the confirmed metadata have been looked at */
        bool told;
        cnk_producer_fence fence; /* only shard 0's is used */
    } halt;
    struct {                /* doubts.c */
        bool older;         /* since this start or an earlier one, and it has not caught up yet */
        bool marked_older;  /* the data directory says so */
        bool marked_halted; /* the data directory says that partitions are halted */
        bool told;          /* that a mark cannot be written */
        bool writing;
        cnk_mark_write write;
    } doubts;
    bool older;                    /* this shard has heard of shared.older */
    bool hands_over;               /* before a stop */
    atomic_bool handed_over;       /* shard 0 reads it */
    struct cnk_bulletin *bulletin; /* NULL on shard 0 */
    cnk_controllers_shared shared; /* only shard 0's counts */
    struct {                       /* reassignment.c: news of moves, for the metadata's next entry */
        cnk_map by_stream;
        cnk_deadline due;
    } news;
    cnk_map copies_by_stream; /* snapshot_receive.c: those of `copies` that have a partition */
    size_t extra_copies;      /* that may run at a time, since the last ones were quick */
} cnk_controller;

/* Returns the state that the controllers of all shards share. Any thread. */
static inline cnk_controllers_shared *cnk_controller_shared(const cnk_nodes *n) {
    return &n->broker->nodes->controller->shared;
}

/* Makes a controller for each shard of a cluster's node. Returns 0, ENOMEM, or EUNSUPPORTED for several loops of a
 * host. */
int cnk_controller_new(cnk_broker *broker, chronik_error *err);
/* Starts the controller's work with the nodes that the metadata names. Call it once the metadata is recovered. */
void cnk_controller_begin(cnk_broker *broker);
/* Starts the controller of a running single node that becomes a cluster. That node has all committed entries, so it
 * counts as caught up. */
void cnk_controller_grown(cnk_broker *broker);
/* Ends the shard's calls to other nodes, and its waits for confirmations. */
void cnk_controller_stop(cnk_shard *shard);
/* Frees the controllers of all shards. */
void cnk_controller_free(cnk_broker *broker);
/* Recovers and keeps a stream that the metadata does not know, or not yet. A damaged one is reported as offline.
 * Returns 0 or ENOMEM. */
int cnk_controller_park(cnk_broker *broker, cnk_wal_stream *stream);
/* Returns whether the stream is parked. */
bool cnk_controller_parked(const cnk_broker *broker, uint64_t stream);

/* Gives a partition the parked replica of its stream; NULL: damaged. ENOTFOUND: there is none; ENOMEM. */
int cnk_controller_unpark(cnk_partition *partition);
/* Halts the partition if this node has lost synced data and has its only replica (halt.c). Call it before the replica
 * starts. */
void cnk_controller_halt_if_due(cnk_partition *partition);
/* Tries to confirm the metadata, and to register this node's address. Returns true if another try is needed. */
bool cnk_controller_retry(cnk_broker *broker);
/* Adapts the shard's controller to a new image of the metadata. */
void cnk_controller_metadata_changed(struct cnk_nodes *nodes);
/* Confirms the metadata once the read index is committed. */
void cnk_controller_confirm(struct cnk_nodes *nodes);

/* Makes the shard's replicas unsure, once, if shared.older is set. */
void cnk_controller_doubt(cnk_nodes *nodes);
/* Applies the roster that a bulletin has brought to a further shard. */
void cnk_controller_roster(cnk_nodes *nodes, const cnk_roster *roster);

/* Proposes a node's new address, on the metadata's leader. The rest of its record stays. Returns ENOTFOUND if the
 * metadata lacks that node or directory. */
int cnk_controller_enroll(cnk_nodes *nodes, const cnk_meta_node *says, uint64_t *ret_index);

#endif
