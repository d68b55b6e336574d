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
#include "platform/base/rope.h"
#include "platform/base/tally.h"
#include "replication/replica/manifest.h"

/* Named limits (T8). */
#define CNK_TIMESTAMP_JOBS_MAX 16 /* timestamp lookups that read at a time, for each shard; the rest waits in order */
#define CNK_CONVERSIONS_MAX 4     /* conversions at a time, for each shard; the rest waits in order */
#define CNK_FETCH_SMALL_BYTES 65536u /* up to it an answer from memory is small: … */
#define CNK_FETCH_SMALL_PART 8u /* … an eighth of the bytes that answers may pin or hold is given in small ones only */
#define CNK_FETCH_CONVERTED_BYTES (UINT64_C(8) << 20) /* of message sets in one answer, but for its first batch */
#define CNK_ADMIN_MAX 1000                            /* administrative operations under way, for each shard */
#define CNK_PRODUCE_TIMEOUT_MIN_MS 500 /* below it a timeout would only report the disk's ordinary pace */
#define CNK_PRODUCE_OPENED_HERE_MAX (UINT64_C(1) << 20)    /* on the shard's thread; a job opens what is larger */
#define CNK_PRODUCE_DECOMPRESSED_MAX (UINT64_C(256) << 20) /* bound on opening one batch */
#define CNK_OLD_DECOMPRESSED_MAX (CNK_PRODUCE_DECOMPRESSED_MAX / 2) /* where it is held in two forms: message sets */
#define CNK_RETRY_MS 100                                            /* between attempts at what must not be given up */
#define CNK_DEADLINES_RESERVED 32
#define CNK_NOTICE_TEXT 1000
#define CNK_DAMAGED_PLACES_MAX 1000       /* told, once each; more are only counted */
#define CNK_COLD_SMALL_BYTES (128u << 10) /* reads that take no turn: they do not keep a disk for long */
#define CNK_COLD_KEEP_MS 2000             /* what has been read waits so long for readers that are behind it */
#define CNK_COLD_STREAMS_MAX 1024         /* partitions whose cold readers are known, for each shard */
#define CNK_COLD_READERS_MAX 64           /* places where they go on, in each partition */
#define CNK_MEMORY_IDLE_MS 5000 /* after it, without cold reads and conversions, their memory goes back to the system */

typedef struct cnk_publisher cnk_publisher;     /* shard 0's; publish.c */
typedef struct cnk_coordinator cnk_coordinator; /* request/coordinators.c */

/* Committed offsets without records, which a fetch has passed. */
typedef struct cnk_known_gap {
    int64_t first, end;
    int32_t leader_epoch;
} cnk_known_gap;

/* A partition's lifecycle. core/partition.c has the drawing, and alone changes it. */
typedef enum cnk_life {
    CNK_LIFE_OFFLINE,  /* it has no replica: that is lost, or damaged */
    CNK_LIFE_CREATING, /* its replica is still to be made, or copied */
    CNK_LIFE_STARTING, /* it has a replica, whose start has not succeeded yet */
    CNK_LIFE_RUNNING,
    CNK_LIFE_RENEWING, /* its replica runs, and a copy is to replace it */
    CNK_LIFE_DROPPING  /* it is purged or has left this node, and its stream could not be dropped yet */
} cnk_life;

/* A partition on the shard that owns its stream. Each nested struct is its part's alone (tests/lint/check_layers). */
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
    uint64_t copy_bytes;       /* of the snapshot that it waits for; 0: small, or not known */
    struct cnk_up_message *up; /* tells shard 0 that it leads; NULL: told */
    int64_t counted_to;        /* the offset to which stored messages have been counted */
    int64_t gap_at_end;        /* an end offset that is known to have no record before it; or 0 (gap_at_end.c) */
    cnk_life life;
    bool was_lost;          /* its only replica was missing when the node halted (controller/halt.c) */
    bool deleted;           /* the topic can be restored: the replica goes on, and serves no client */
    bool schedules;         /* the topic has schedule.target */
    bool has_commands;      /* of a state machine */
    bool damaged;           /* in a cluster: its replica is to be replaced */
    bool unwanted;          /* the metadata gives it to other nodes; controller/reassignment.c's */
    uint64_t backup_due;    /* on the leader: the try of a backup that a former member waits for; 0: none */
    cnk_list moved_node;    /* in shard->moved, if the high watermark has moved since readers were woken */
    struct {                /* on the leader, of the query replica */
        uint64_t committed; /* a round ago; 0: another node led then */
        uint64_t overtaken; /* the member whose copy compaction has not waited for; 0: none */
        uint8_t late_rounds;
    } query;
    struct {
        cnk_list fifo;         /* parts that wait for room in the WAL (T4) */
        cnk_list waiting;      /* parts that wait for a commit, by index */
        cnk_list cut;          /* parts whose entries were cut off here, and may be committed all the same */
        cnk_list blocked_node; /* in shard->produce.blocked while fifo is not empty */
    } produce;
    struct {
        cnk_list open;
    } claims;
    struct {
        cnk_list waiting; /* markers that wait for a commit, by index */
        uint64_t refused; /* 1 + the id of the producer whose refused marker was logged last */
    } markers;
    struct {
        int64_t first; /* where the transaction began that readers wait for; -1: they wait for none */
    } held;
    int32_t renew_from; /* while it is RENEWING: the node that has asked for the copy; -1: the copy has begun */
    struct {
        uint64_t shared; /* the leader has said that all members have the entries up to here */
        uint32_t round;  /* when it was asked last */
    } refill;
    struct {
        cnk_list waiting; /* wants that wait for data */
        cnk_known_gap gap;
    } fetch;
    struct {
        uint64_t index; /* the last entry that was acknowledged before this disk had it */
    } early_ack;
    struct {
        uint64_t read_ns; /* the last fetch of this replica as a follower */
        uint64_t named;
        uint32_t named_term; /* in this term readers were sent to the nodes in `named`: a bit for each id modulo 64 */
        bool serving;        /* readers of this rack may be waiting */
    } rack_reads;
    struct {
        uint64_t until_ns;
        int32_t node; /* its replica is damaged */
    } shunned;
    struct {
        cnk_list node; /* in a list of the shard's rounds */
    } rounds;
    struct {
        cnk_list armed; /* of those who have read all */
    } watch;
    struct {
        cnk_list waiting; /* parts whose entry is not committed yet, by index */
    } delete_records;
    struct {
        cnk_list node;   /* in shard->expiry.partitions */
        uint32_t round;  /* the last that has looked at it */
        int64_t bound;   /* the log's end at that look */
        uint64_t index;  /* of the entry proposed last in this term: an earlier one may have been cut off */
        int64_t led_end; /* the log's end when this node became the leader */
        int64_t mark;    /* the log's end at `mark_ns`, for the limits on producers */
        uint64_t mark_ns;
    } expiry;
    int32_t key_partitions; /* the most that the topic is known to have, also from writes with a key */
    struct {
        int64_t due_ms;  /* not looked at for its age before */
        uint64_t index;  /* likewise, of the entry that moves the log's start */
        bool changed;    /* its options have, or it could not be cut yet: looked at before the next round */
        bool only_warns; /* that look deletes nothing */
        uint8_t warned;  /* a bit for each cnk_limit that waits, and whose records the log has counted */
        char *blocker;   /* owned; see cnk_housekeeping_retention_blocker */
    } retention;
    struct {
        int64_t empty_ms; /* it was empty when the holds up to this time began */
    } grace;
    struct { /* in a cluster: does this node still lead? */
        cnk_replica_confirm question;
        uint32_t asked, confirmed; /* questions so far; those up to it have been answered with yes */
        bool busy, asking;
        cnk_list offsets; /* parts of ListOffsets that wait for it */
    } confirm;
    struct {
        int64_t from_ms;   /* not before */
        uint32_t done_for; /* the last call for all partitions that this one has had its turn for */
        int64_t asked_end; /* the log's end at the newest such call */
        int64_t round_ms;  /* when its last round began */
        uint32_t file_seq; /* the WAL's file with its oldest record there, at the last look */
        int64_t since_ms;  /* when that record came */
        uint8_t warned;    /* as for retention */
        bool has_failed;   /* in its last round */
        bool is_erasing;   /* an erasure has asked for the round that removes its last tombstone */
    } compaction;
    struct {
        bool busy;         /* a task of it is under way */
        uint32_t failures; /* since one worked */
        uint64_t from_ns;  /* not before */
        uint64_t page_ns;  /* no page is made or unfolded before */
        int64_t week;      /* of the last sweep for orphans; 0: not known yet */
        bool uploads_next; /* uploads take turns with the other tasks */
        struct {
            uint64_t first_index, bytes;
            int64_t end;
        } in_vain; /* the last upload that found no record to take */
        cnk_list again_node;
    } archive;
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
} cnk_partition;

/* Returns whether the partition has a replica that it is going to keep. `p` may be NULL. */
static inline bool cnk_partition_has_replica(const cnk_partition *p) {
    return p && p->life >= CNK_LIFE_STARTING && p->life <= CNK_LIFE_RENEWING;
}

/* When a share group's lack of memory was logged last; delivery/trouble.c. */
enum { CNK_QUEUE_NOTICES = 64 };
typedef struct cnk_queue_notice {
    uint64_t key; /* 0: never */
    int64_t at_ms;
} cnk_queue_notice;

/* Something on shard 0 that waits: for an index to be committed, or for every shard to hold a version. */
typedef struct cnk_wait {
    cnk_list node;
    uint64_t at;
    void (*run)(struct cnk_wait *wait, int code);
} cnk_wait;

/* Services first (shard.c), then what each part has. */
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
    struct {
        cnk_list waiting; /* turns: of batches of partitions that this shard owns, of its fetches */
        size_t running;
    } conversions;
    cnk_rope_pool *read_pool; /* memory of cold reads */
    cnk_deadline gap_at_end_look;
    struct {
        cnk_uuid topic_id;
        int64_t second;
    } told_expired; /* the last report of records that arrive expired */
    struct {
        cnk_deadline trim; /* set while there may be some to give back */
        chronik_job job;
        uint64_t traffic; /* bytes produced and fetched when it was last looked */
        bool trimming;    /* the job is under way */
    } memory;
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
        cnk_list open, taken, done;        /* those whose `taken` and `done` are due */
        cnk_list blocked;                  /* partitions */
        struct cnk_produce_queues *queues; /* NULL: no operation has had `anywhere` */
        struct cnk_codec_contexts *codecs; /* NULL: no compressed batch has come */
    } produce;
    struct {
        cnk_list open;    /* those that have not been given back */
        cnk_list woken;   /* subfetches of this shard's own fetches */
        cnk_list waiting; /* for room for what they read from files */
        size_t pinned_bytes;
        cnk_shares pinned_shares, cold_shares; /* of large answers; of what is read from files */
        struct {
            cnk_list open, queue; /* queue: they wait for memory */
            cnk_deadline check;   /* of the queue */
            uint64_t bytes;       /* reserved */
        } forwarded;
    } fetch;
    struct {
        uint64_t oldest_rows, oldest_ns; /* the port's rows at the oldest such answer that is not synced */
        uint64_t rows, ns;               /* likewise, at the newest */
        cnk_list held;                   /* cnk_barrier, by rows */
        cnk_deadline lapse;
    } early_ack;
    struct {
        cnk_list due; /* watchers of this shard, with watches that have fired */
    } watch;
    struct {
        cnk_list extents, streams;
        cnk_map stream_of;
        size_t large;                  /* reads under way */
        cnk_list waiting;              /* large ones */
        uint64_t bytes, pinned, ahead; /* all; of these, pinned; of these and others, given to nobody yet */
        cnk_deadline expire;
    } cold;
    struct {
        cnk_list waiting; /* parts that wait for a job, on the owner */
        size_t running;
    } lookups;
    struct {
        cnk_list cutting; /* parts whose cut is not durable yet, on the owner */
    } delete_records;
    struct {
        cnk_list partitions; /* all; those at the front have not been looked at in this round */
        uint32_t round;
        bool going;
        cnk_deadline deadline;
    } expiry;
    struct cnk_link_turns *link;
    struct cnk_retention *retention;
    struct cnk_compactor *compactor;
    struct {
        bool room_is_short; /* as measured for the time until room_until_ns */
        uint64_t room_until_ns;
    } limits;
    struct {
        int64_t ended_ms; /* the log has said that low disk space ends the holds up to this time */
    } grace;
    struct cnk_clock *clock;
    struct cnk_expiry_log *expiry_log;
    uint64_t compacting; /* the stream under compaction; 0: none */
    struct cnk_archive *archive;
    cnk_shard_pauses pauses;
    struct {
        int64_t next, end; /* of the block */
        int64_t spare_end; /* of the block that follows it; 0: there is none */
        cnk_list waiting;
        bool asked;
        chronik_post post;
        cnk_wait wait; /* shard 0's, while the next block is being committed */
        int code;
        int64_t from;
    } producer_ids;
    struct {
        cnk_list later; /* markers that could not be written yet, on the owner */
    } markers;
    struct {
        size_t count;
        cnk_list open;
    } admin;
    struct {
        cnk_list begun; /* of partitions of this shard */
        cnk_list calls; /* open ones of this shard */
    } coordinators;
    struct {
        cnk_list calls;  /* that this shard has started */
        cnk_list pauses; /* they wait for a leader */
        chronik_post wake;
        bool waking;
    } forward;
    struct {
        cnk_list queues;
        cnk_list blocks, cached; /* records that queues have read; those kept for the next fetch, oldest first */
        uint64_t cached_bytes;
        cnk_shares shares, group_shares; /* of the queues' memory: by tenant, and by a hash of the group */
        cnk_queue_notice notices[CNK_QUEUE_NOTICES];
        cnk_counter stats[CNK_QUEUE_STATS];
    } delivery;
    struct {
        cnk_list schedulers;
        bool lacks_one; /* for want of memory */
    } schedule;

    struct {
        cnk_counter produce_parts, produce_bytes, produce_records, fetch_parts, fetch_bytes, fetch_cold_bytes;
        cnk_counter partitions, connections, producers, waiting_parts, waiting_fetches, pinned_bytes, cold_bytes;
        cnk_counter stored_records, fetch_ahead_bytes, fetch_follower_bytes, early_acks;
        cnk_counter pinned_refused, cold_refused, parts_refused, producers_evicted;
        cnk_counter keys, keys_evicted, key_duplicates;
        cnk_counter damaged_places, expired_bytes, expired[CNK_LIMITS], dirty_permille;
        cnk_counter forward_calls, forward_retries, forward_failures, forward_served;
        cnk_counter scheduled, scheduled_copies;
        cnk_latency produce_latency, fetch_latency, schedule_lateness;
    } stats;
};

struct cnk_admin;
struct cnk_nodes;

/* The calls from the broker's lower modules to its higher ones. broker/core/broker.c fills them in; none is NULL. */
typedef struct cnk_shard_hooks {
    /* On the partition's shard. */
    const cnk_replica_events *partition_events;              /* for every partition's replica */
    void (*partition_leave)(cnk_partition *p);               /* this node is no member: frees the partition */
    void (*partition_made)(cnk_partition *p);                /* the controller has given it a replica */
    void (*partition_renew)(cnk_partition *p, int32_t from); /* a copy from that node is to replace its replica */
    void (*leadership_answered)(cnk_partition *p); /* the question of cnk_shard_route_raise_doubt has its answer */
    /* Checks a client's batch for a scheduling topic: schedule/scheduler.h. */
    int (*schedule_admit)(cnk_partition *p, const cnk_batch *batch, const char **ret_why);
    int64_t (*majority_ms)(cnk_shard *shard); /* the wall clock, or the majority's if it is ahead of that */
    int64_t (*schedule_ms)(cnk_shard *shard, int64_t *ret_doubted_ms); /* the time of schedules: housekeeping/clock.h */
    /* On each shard: the metadata has changed. Takes the reference. */
    void (*image_apply)(cnk_shard *shard, cnk_meta_image *image);
    int (*create_internal_topic)(cnk_shard *shard, const char *name, cnk_wait *wait); /* admin/internal_topic.h */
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
void cnk_shard_hold(cnk_shard *shard); /* any thread: a stop waits for the release */
void cnk_shard_release(cnk_shard *shard);
void cnk_shard_retry_later(cnk_shard *shard); /* what failed for want of memory or room, after CNK_RETRY_MS */
void cnk_shard_flush(cnk_shard *shard);       /* once, after the events at hand: calls every `done` that is due */
uint64_t cnk_shard_now_ns(const cnk_shard *shard);
int64_t cnk_shard_wall_ms(const cnk_shard *shard);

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

typedef struct cnk_turn { /* a conversion's job, that is submitted in its turn */
    chronik_job job;
    cnk_list node; /* in shard->conversions_waiting, until then */
} cnk_turn;
void cnk_turn_take(cnk_shard *shard, cnk_turn *turn);
void cnk_turn_end(cnk_shard *shard);               /* from the job's `done` */
bool cnk_shard_bootstraps(const cnk_partition *p); /* this node may begin its log, if it has none */

/* True: a new stream is made here, as on the other nodes. False: it has to be a copy of theirs. */
bool cnk_shard_may_bootstrap(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number);

/* Leader epochs and producer ids that a node before the last recovery may have given out lie below. */
uint32_t cnk_shard_epoch_floor(const cnk_broker *broker);
/* Returns the epoch floor that gives the cluster's next recovery its number (log/leap.c). For shard 0's thread. */
uint32_t cnk_shard_recovery_term(const cnk_broker *broker, const cnk_meta_image *head);
int64_t cnk_shard_producer_floor(const cnk_broker *broker);

#endif
