/* The state that the broker's modules share, and a shard's services. README.md says how shards work together. */
#ifndef CNK_SHARD_SHARD_H
#define CNK_SHARD_SHARD_H

#include <stdatomic.h>

#include "broker/coord/txn_request.h"
#include "broker/shard/backups.h"
#include "broker/shard/op_shard.h"
#include "broker/shard/options.h"
#include "broker/shard/pauses.h"
#include "broker/shard/rights.h"
#include "platform/base/map.h"
#include "platform/base/metric.h"
#include "platform/base/tally.h"
#include "replication/replica/manifest.h"

/* Named limits (T8). */
#define CNK_RETRY_MS 100 /* between attempts at what must not be given up */
#define CNK_DEADLINES_RESERVED 32
#define CNK_NOTICE_TEXT 1000
#define CNK_DAMAGED_PLACES_MAX 1000 /* told, once each; more are only counted */

typedef struct cnk_publisher cnk_publisher;     /* shard 0's; publish.c */
typedef struct cnk_coordinator cnk_coordinator; /* request/coordinators.c */

/* A partition's lifecycle. core/partition.c has the drawing, and alone changes it. */
typedef enum cnk_life {
    CNK_LIFE_OFFLINE,  /* it has no replica: that is lost, or damaged */
    CNK_LIFE_CREATING, /* its replica is still to be made, or copied */
    CNK_LIFE_STARTING, /* it has a replica, whose start has not succeeded yet */
    CNK_LIFE_RUNNING,
    CNK_LIFE_RENEWING, /* its replica runs, and a copy is to replace it */
    CNK_LIFE_DROPPING  /* it is purged or has left this node, and its stream could not be dropped yet */
} cnk_life;

/* A partition on the shard that owns its stream. The modules' own parts follow it in the same block. */
typedef struct cnk_partition {
    cnk_shard *shard;
    uint64_t stream;
    cnk_replica *replica;      /* NULL while it is OFFLINE or CREATING, and perhaps while it is DROPPING */
    cnk_meta_leaders *leaders; /* a reference: the image that made the partition may go */
    cnk_meta_leader *leader;
    cnk_uuid topic_id;
    int32_t number;
    uint32_t epoch_floor;
    cnk_list starting_node;    /* in shard->starting while cnk_replica_start must be tried again */
    struct cnk_up_message *up; /* tells shard 0 that it leads; NULL: told */
    int64_t counted_to;        /* the offset to which stored messages have been counted */
    int64_t gap_at_end;        /* an end offset that is known to have no record before it; or 0 (gap_at_end.c) */
    cnk_life life;
    bool deleted;           /* the topic can be restored: the replica goes on, and serves no client */
    bool schedules;         /* the topic has schedule.target */
    bool has_commands;      /* of a state machine */
    bool damaged;           /* in a cluster: its replica is to be replaced (damage.c) */
    cnk_list moved_node;    /* in shard->moved, if the high watermark has moved since readers were woken */
    struct {                /* on the leader, of the query replica */
        uint64_t committed; /* a round ago; 0: another node led then */
        uint8_t late_rounds;
    } query;
    struct {
        cnk_list fifo;         /* parts that wait for room in the WAL (T4) */
        cnk_list waiting;      /* parts that wait for a commit, by index */
        cnk_list cut;          /* parts whose entries were cut off here, and may be committed all the same */
        cnk_list blocked_node; /* in the shard's blocked partitions while fifo is not empty */
    } produce;
    struct {
        cnk_list waiting; /* wants that wait for data */
    } fetch;
    struct {
        uint64_t index; /* the last entry that was acknowledged before this disk had it */
    } early_ack;
    struct {
        uint64_t until_ns;
        int32_t node; /* its replica is damaged */
    } shunned;
    struct {
        cnk_list armed; /* of those who have read all */
    } watch;
    struct { /* in a cluster: does this node still lead? */
        cnk_replica_confirm question;
        uint32_t asked, confirmed; /* questions so far; those up to it have been answered with yes */
        bool busy, asking;
    } confirm;
    struct cnk_linked *link; /* request/link_partition.c; NULL: it has no mark */
    struct {                 /* hand_over.c */
        uint32_t pins;
        bool has_heir;
        uint64_t heir; /* a member; 0: any */
    } lead;
    struct cnk_scheduler *scheduler; /* on the leader of a scheduling topic; otherwise NULL */
    cnk_map queues;                  /* a share group's id → its queue; delivery/queues.c */
    cnk_manifest *manifest;          /* NULL: nothing of it is in the object store */
    cnk_coordinator *coordinator;    /* NULL: the topic has none */
    struct cnk_request_partition *request;
    struct cnk_controller_partition *controller;
    struct cnk_housekeeping_partition *housekeeping;
} cnk_partition;

/* Returns whether the partition has a replica that it is going to keep. `p` may be NULL. */
static inline bool cnk_partition_has_replica(const cnk_partition *p) {
    return p && p->life >= CNK_LIFE_STARTING && p->life <= CNK_LIFE_RENEWING;
}

/* Something on shard 0 that waits: for an index to be committed, or for every shard to hold a version. */
typedef struct cnk_wait {
    cnk_list node;
    uint64_t at;
    void (*run)(struct cnk_wait *wait, int code);
} cnk_wait;

/* Services first (shard.c), then the partitions. Each higher module has its state behind one pointer. */
struct cnk_shard {
    cnk_broker *broker;
    size_t index;
    const chronik_loop *loop;
    cnk_replica_shard *replicas;
    cnk_coord_shard *coord_shard;
    struct cnk_nodes *nodes; /* NULL: a single node */
    struct {
        _Atomic unsigned raised; /* cnk_signal; any thread */
        chronik_post post;
    } signals;
    cnk_meta_image *image;
    bool stopping, fenced, closing; /* closing: the loops are at rest */
    bool impatient;                 /* it has said that not all voters came in time */
    uint64_t next_connection;
    chronik_timer *retry;
    bool retry_set;
    chronik_post flush;
    bool flush_waiting;
    cnk_list finished; /* operations whose `finish` is due */
    struct {
        cnk_deadline **heap; /* from slot 1 */
        size_t count, capacity;
        chronik_timer *timer;
    } deadlines;
    cnk_deadline gap_at_end_look;
    struct {
        _Atomic uint32_t holds; /* jobs and reads that it waits for */
        chronik_post post;
        bool drained; /* it waits for the holds alone */
        int code;
    } stop;

    cnk_map partitions; /* stream → cnk_partition */
    cnk_list starting, moved;
    bool image_incomplete; /* a partition is missing, for want of memory */
    struct {
        uint64_t oldest_rows, oldest_ns; /* the port's rows at the oldest such answer that is not synced */
        uint64_t rows, ns;               /* likewise, at the newest */
        cnk_list held;                   /* cnk_barrier, by rows */
        cnk_deadline lapse;
    } early_ack;
    uint64_t compacting; /* the stream under compaction, of which no copy may begin; 0: none. Housekeeping sets it */
    cnk_shard_pauses pauses;
    struct {
        cnk_counter partitions, connections, stored_records, early_acks, keys, keys_evicted, damaged_places;
    } stats;

    struct cnk_request_shard *request;
    struct cnk_link_turns *link;
    struct cnk_admin_shard *admin;
    struct cnk_delivery_shard *delivery;
    struct cnk_housekeeping_shard *housekeeping;
    struct cnk_schedule_shard *schedule;
};

struct cnk_admin;
struct cnk_nodes;

/* The calls from the broker's lower modules to its higher ones. broker/core/broker.c fills them in; none is NULL. */
typedef struct cnk_shard_hooks {
    /* On the partition's shard. */
    const cnk_replica_events *partition_events;    /* for every partition's replica */
    void (*partition_leave)(cnk_partition *p);     /* this node is no member: frees the partition */
    void (*partition_made)(cnk_partition *p);      /* the controller has given it a replica */
    bool (*partition_renew)(cnk_partition *p);     /* a copy is to replace its replica; false: not now */
    void (*leadership_answered)(cnk_partition *p); /* the question of cnk_shard_route_raise_doubt has its answer */
    /* Checks a client's batch for a scheduling topic: schedule/scheduler.h. */
    int (*schedule_admit)(cnk_partition *p, const cnk_batch *batch, const char **ret_why);
    int64_t (*majority_ms)(cnk_shard *shard); /* the wall clock, or the majority's if it is ahead of that */
    /* On each shard: the metadata has changed. Takes the reference. */
    void (*image_apply)(cnk_shard *shard, cnk_meta_image *image);
    /* On shard 0: refuses to delete topics with a backlog, or to add partitions to ordered queues. Then calls `next`. */
    void (*check_backlogs)(struct cnk_admin *admin, void (*next)(struct cnk_admin *admin));
    /* On each shard, and only in a cluster. */
    void (*signalled)(struct cnk_nodes *nodes, unsigned signals); /* shard/messages.h */
    void (*metadata_changed)(struct cnk_nodes *nodes);
    void (*serve_rpc)(struct cnk_nodes *nodes, const struct cnk_asked *asked, cnk_reader question);
    /* On shard 0, and only in a cluster. */
    void (*read_index_answered)(struct cnk_nodes *nodes);
    void (*check_groups)(struct cnk_admin *admin, const cnk_context *caller); /* core/group_owners.h */
    bool (*forward_admin)(struct cnk_admin *admin); /* to the metadata's leader; false: it is this node */
    void (*check_moves)(struct cnk_admin *admin);   /* controller/manual_moves.h */
    const struct cnk_forward_row *share_row, *schedule_row;
} cnk_shard_hooks;

struct cnk_broker {
    const chronik_io *io;
    cnk_wal *wal;
    cnk_broker_options options;
    cnk_shard *shards;
    size_t shard_count, shards_open;
    const cnk_shard_hooks *hooks;
    struct cnk_produce_guard *guard;    /* request/produce_guard.h */
    const struct cnk_link_hooks *links; /* request/link_partition.h; may be NULL */
    const struct cnk_test_hooks *test;  /* testing/hooks.h; NULL unless the controls for tests are on */
    cnk_publisher *publisher;
    struct cnk_features *features;
    struct cnk_scrub *scrub; /* NULL: the broker has no packs, or only looks */
    struct cnk_store_watch *store_watch;
    atomic_bool lacks_store;                 /* see cnk_broker_lacks_store */
    _Atomic(struct cnk_throttle *) throttle; /* throttle.c's; NULL: nobody has had a quota yet */
    _Atomic uint64_t
        store_ours_ns; /* until then the object store is this node's, as far as is known; 0: it has to be asked */
    struct cnk_backups *copier; /* NULL: the data directory is not copied */
    cnk_backup_tries backup_tries;
    struct cnk_nodes *nodes; /* shard 0's; NULL: a single node */
    void (*stopped)(void *arg, int code);
    void *stopped_arg;
    size_t shards_draining;
    bool stop_begun;
    _Atomic uint64_t lead_pins; /* of all partitions */
    _Atomic uint64_t elections; /* that partitions of several replicas have won here */
    uint64_t opened_ns, rules_recorded_ns;
    struct cnk_overdue *overdue;                      /* NULL until a stop begins such work */
    _Atomic uint64_t damaged[CNK_DAMAGED_PLACES_MAX]; /* damage.c's */
    cnk_tallies share_sessions, share_groups;         /* by tenant, of all shards */
};

bool cnk_shard_has(const cnk_shard *shard, const cnk_meta_partition *partition); /* this node has a replica of it */
int cnk_shard_services_open(cnk_shard *shard, void (*on_retry)(void *shard));    /* `close` follows in any case */
void cnk_shard_services_close(cnk_shard *shard);
void cnk_shard_retry_later(cnk_shard *shard); /* what failed for want of memory or room, after CNK_RETRY_MS */
void cnk_shard_flush(cnk_shard *shard);       /* once, after the events at hand: calls every `done` that is due */

/* runs at once where both are the same */
static inline void cnk_shard_post(cnk_shard *from, cnk_shard *to, chronik_post *post) {
    if (from == to)
        post->run(post);
    else
        to->loop->ops->post(to->loop->self, post);
}

static inline cnk_partition *cnk_shard_partition(const cnk_shard *shard, uint64_t stream) {
    return cnk_map_get(&shard->partitions, stream);
}
cnk_shard *cnk_shard_owner(const cnk_broker *broker, uint64_t stream);
void cnk_op_begin(cnk_op *op, cnk_shard *home, void (*finish)(cnk_op *op));
int cnk_op_begun(cnk_op *op);      /* the starting call is over: CNK_DONE or CNK_PENDING */
void cnk_op_part_home(cnk_op *op); /* a part has its answer */
void cnk_ops_flush(cnk_shard *shard);
int cnk_shard_deadline_set(cnk_shard *shard, cnk_deadline *deadline, uint64_t at_ns); /* 0 or ENOMEM */
/* Cannot fail. For periodic work: a shard has CNK_DEADLINES_RESERVED such deadlines at most. */
void cnk_shard_deadline_set_reserved(cnk_shard *shard, cnk_deadline *deadline, uint64_t at_ns);
void cnk_shard_deadline_clear(cnk_shard *shard, cnk_deadline *deadline);
void cnk_shard_notice(cnk_shard *shard, int code, const char *format, ...) CHRONIK_PRINTF(3, 4);
bool cnk_shard_bootstraps(const cnk_partition *p); /* this node may begin its log, if it has none */

/* True: a new stream is made here, as on the other nodes. False: it has to be a copy of theirs. */
bool cnk_shard_may_bootstrap(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number);

/* Leader epochs and producer ids that a node before the last recovery may have given out lie below. */
uint32_t cnk_shard_epoch_floor(const cnk_broker *broker);
/* Returns the epoch floor that gives the cluster's next recovery its number (log/leap.c). For shard 0's thread. */
uint32_t cnk_shard_recovery_term(const cnk_broker *broker, const cnk_meta_image *head);
int64_t cnk_shard_producer_floor(const cnk_broker *broker);

#endif
