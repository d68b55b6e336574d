/* The inside of the broker, shared by its source files. README.md says how shards work together. */
#ifndef CNK_BROKER_INTERNAL_H
#define CNK_BROKER_INTERNAL_H

#include <stdatomic.h>

#include "base/map.h"
#include "base/metric.h"
#include "base/rope.h"
#include "broker/broker.h"
#include "broker/manifest.h"

#ifdef CNK_TEST_HOOKS
#define BROKER_BUG(b) (cnk_broker_bug == CNK_BROKER_BUG_##b)
#else
#define BROKER_BUG(b) 0
#endif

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
#define CNK_NOTICE_TEXT 1000
#define CNK_DAMAGED_PLACES_MAX 1000       /* told, once each; more are only counted */
#define CNK_COLD_SMALL_BYTES (128u << 10) /* reads that take no turn: they do not keep a disk for long */
#define CNK_COLD_KEEP_MS 2000             /* what has been read waits so long for readers that are behind it */
#define CNK_COLD_STREAMS_MAX 1024         /* partitions whose cold readers are known, for each shard */
#define CNK_COLD_READERS_MAX 64           /* places where they go on, in each partition */
#define CNK_MEMORY_IDLE_MS 5000 /* after it, without cold reads and conversions, their memory goes back to the system */

typedef struct cnk_publisher cnk_publisher;     /* shard 0's; publish.c */
typedef struct cnk_coordinator cnk_coordinator; /* coordinators.c */

/* A partition on the shard that owns its stream. Each nested struct is its part's alone (tests/lint/check_layers). */
typedef struct cnk_partition {
    cnk_shard *shard;
    uint64_t stream;
    cnk_replica *replica;      /* NULL: lost, or damaged */
    cnk_meta_leaders *leaders; /* a reference: the image that made the partition may go */
    cnk_meta_leader *leader;
    cnk_uuid topic_id;
    int32_t number;
    uint32_t epoch_floor;
    cnk_list starting_node;    /* in shard->starting while cnk_replica_start must be tried again */
    struct cnk_up_message *up; /* tells shard 0 that it leads; NULL: told */
    int64_t counted_to;        /* the offset to which stored messages have been counted */
    bool fresh;                /* the stream is still to be made */
    bool gone;                 /* the topic is deleted; the stream could not be dropped yet */
    bool damaged;              /* in a cluster: its replica is to be replaced */
    bool unwanted;             /* the metadata gives it to other nodes; moves.c's */
    bool moved;                /* the high watermark has moved since readers were woken */
    cnk_list moved_node;       /* in shard->moved */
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
        bool told;     /* that it takes too long */
    } held;
    struct { /* a copy is to replace the replica */
        bool so, retires;
        int32_t from; /* the node that has asked for it; -1: the copy has begun */
    } renew;
    struct {
        uint64_t shared; /* the leader has said that all members have the entries up to here */
        uint32_t round;  /* when it was asked last */
    } refill;
    struct {
        cnk_list waiting; /* wants that wait for data */
    } fetch;
    struct {
        cnk_list armed; /* of those who have read all */
    } watch;
    struct {
        cnk_list waiting; /* parts whose entry is not committed yet, by index */
    } delete_records;
    struct {
        cnk_list node;  /* in shard->expiry.partitions */
        uint32_t round; /* the last that has looked at it */
        int64_t bound;  /* the log's end at that look */
        uint64_t index; /* of the entry proposed last in this term: an earlier one may have been cut off */
    } expiry;
    struct {
        int64_t due_ms; /* not looked at for its age before */
        uint64_t index; /* likewise, of the entry that moves the log's start */
        bool changed;   /* its options have, or it could not be cut yet: looked at before the next round */
    } retention;
    struct { /* in a cluster: does this node still lead? */
        cnk_replica_confirm question;
        uint32_t asked, confirmed; /* questions so far; those up to it have been answered with yes */
        bool busy, asking;
        cnk_list offsets; /* parts of ListOffsets that wait for it */
    } confirm;
    struct {
        int64_t from_ms;   /* not before */
        uint32_t done_for; /* the last call for all partitions that this one has had its turn for */
        int64_t round_ms;  /* when its last round began */
        uint32_t file_seq; /* the WAL's file with its oldest record there, at the last look */
        int64_t since_ms;  /* when that record came */
    } compaction;
    struct {
        bool busy;         /* a task of it is under way */
        uint32_t failures; /* since one worked */
        uint64_t from_ns;  /* not before */
        uint64_t page_ns;  /* no page is made or unfolded before */
        int64_t week;      /* of the last sweep for orphans; 0: not known yet */
        bool uploads_next; /* uploads take turns with the other tasks */
        cnk_list again_node;
    } archive;
    cnk_manifest *manifest;       /* NULL: nothing of it is in the object store */
    cnk_coordinator *coordinator; /* NULL: the topic has none */
} cnk_partition;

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
        cnk_list open, taken, done; /* those whose `taken` and `done` are due */
        cnk_list blocked;           /* partitions */
    } produce;
    struct {
        cnk_list open;    /* those that have not been given back */
        cnk_list woken;   /* subfetches of this shard's own fetches */
        cnk_list waiting; /* for room for what they read from files */
        size_t pinned_bytes;
        cnk_shares pinned_shares, cold_shares; /* of large answers; of what is read from files */
    } fetch;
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
    struct cnk_retention *retention;
    struct cnk_compactor *compactor;
    uint64_t compacting; /* the stream under compaction; 0: none */
    struct cnk_archive *archive;
    struct {
        int64_t next, end; /* of the block */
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
        cnk_counter produce_parts, produce_bytes, produce_records, fetch_parts, fetch_bytes, fetch_cold_bytes;
        cnk_counter partitions, connections, producers, waiting_parts, waiting_fetches, pinned_bytes, cold_bytes;
        cnk_counter stored_records, fetch_ahead_bytes;
        cnk_counter pinned_refused, cold_refused, parts_refused, producers_evicted;
        cnk_counter damaged_places, expired_bytes, dirty_permille;
        cnk_latency produce_latency, fetch_latency;
    } stats;
};

/* throttle.c */
typedef struct cnk_throttle cnk_throttle;
void cnk_throttle_free(cnk_broker *broker);
#define CNK_THROTTLE_NS_MAX UINT64_C(3600000000000) /* that one request may cost */

struct cnk_admin;
struct cnk_nodes;

/* The calls from the broker's lower modules to its higher ones. broker.c fills them in; none is NULL. */
typedef struct cnk_shard_hooks {
    /* On the partition's shard. */
    const cnk_replica_events *partition_events;    /* for every partition's replica */
    void (*partition_leave)(cnk_partition *p);     /* this node is no member: frees the partition */
    void (*leadership_answered)(cnk_partition *p); /* the question of cnk_route_doubtful has its answer */
    /* On each shard: the metadata has changed. Takes the reference. */
    void (*image_apply)(cnk_shard *shard, cnk_meta_image *image);
    /* On shard 0, and only in a cluster. */
    void (*metadata_changed)(struct cnk_nodes *nodes);
    void (*read_index_answered)(struct cnk_nodes *nodes);
    bool (*forward_admin)(struct cnk_admin *admin); /* to the metadata's leader; false: it is this node */
    void (*serve_rpc)(struct cnk_nodes *nodes, const struct cnk_asked *asked, cnk_reader question);
} cnk_shard_hooks;

struct cnk_broker {
    const chronik_io *io;
    cnk_wal *wal;
    cnk_broker_options options;
    cnk_shard *shards;
    size_t shard_count, shards_open;
    const cnk_shard_hooks *hooks;
    cnk_publisher *publisher;
    struct cnk_features *features;
    _Atomic(cnk_throttle *) throttle; /* throttle.c's; NULL: nobody has had a quota yet */
    _Atomic uint64_t
        store_ours_ns; /* until then the object store is this node's, as far as is known; 0: it has to be asked */
    struct cnk_copier *copier; /* NULL: the data directory is not copied */
    struct cnk_nodes *nodes;   /* NULL: there is no other */
    void (*stopped)(void *arg, int code);
    void *stopped_arg;
    size_t shards_draining;
    bool stop_begun;
    _Atomic uint64_t damaged[CNK_DAMAGED_PLACES_MAX]; /* damage.c's */
};

/* events.c */
int cnk_shard_open(cnk_broker *broker, size_t index, chronik_error *err);
void cnk_shard_stop(cnk_shard *shard); /* any thread; the last shard's end calls broker->stopped */
void cnk_shard_close(cnk_shard *shard);

/* shard.c */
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
void cnk_shard_deadline_clear(cnk_shard *shard, cnk_deadline *deadline);
void cnk_shard_notice(cnk_shard *shard, int code, const char *format, ...) CHRONIK_PRINTF(3, 4);
typedef struct cnk_turn { /* a conversion's job, that is submitted in its turn */
    chronik_job job;
    cnk_list node; /* in shard->conversions_waiting, until then */
} cnk_turn;
void cnk_turn_take(cnk_shard *shard, cnk_turn *turn);
void cnk_turn_end(cnk_shard *shard); /* from the job's `done` */

/* damage.c: records that are stored and cannot be read. Tells of the place, once, and gives the error for whoever wanted them:
 * ECORRUPTMESSAGE, ESTORAGE (the disk fails, or a newer version has written them), ENOMEM. `shard`: the caller's. `offset`:
 * where he stands. `why`: code, and a text that names the file and the offsets that are hit, the same for all who come there. */
int cnk_shard_damaged(cnk_shard *shard, uint64_t stream, int64_t offset, const chronik_error *why);

/* partition.c */
extern const cnk_replica_events cnk_partition_events;
int cnk_partition_new(cnk_shard *shard, const cnk_meta_topic *topic, int32_t number, cnk_partition **ret_partition);
void cnk_partition_free(cnk_partition *p);
void cnk_partition_begin(
    cnk_partition *p); /* creates the stream where it is fresh, and starts its term; tries again later */
bool cnk_partitions_retry(cnk_shard *shard);       /* true: likewise */
bool cnk_partition_founds(const cnk_partition *p); /* this node may begin its log, if it has none */
void cnk_partition_leave(
    cnk_partition *p); /* this node is no member: frees it. If it is to be one again, all begins anew */
void cnk_partitions_moved(cnk_shard *shard); /* whoever reads partitions whose end has moved is told */
void cnk_shard_image_apply(cnk_shard *shard, cnk_meta_image *image); /* takes the reference */

/* route.c */
/* The partition's place, by what the caller's shard knows. 0, EUNKNOWNTOPIC, EUNKNOWNTOPICID, or he may not. context NULL: in-process. */
int cnk_route_find(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                   const cnk_meta_topic **ret_topic);
/* On its owner: 0, EUNKNOWNTOPIC (it is gone), ESTORAGE (it is lost). *ret_partition NULL: there is none. */
int cnk_route_partition(const cnk_shard *owner, uint64_t stream, cnk_partition **ret_partition);
cnk_leader cnk_route_leader(const cnk_partition *p);
/* Does this node lead it, in the caller's epoch (-1: in any)? 0, or ENOTLEADER, EFENCEDEPOCH, EUNKNOWNEPOCH and the leader. A
 * leader that has committed nothing in its term counts. */
int cnk_route_leads(const cnk_partition *p, int32_t epoch, cnk_leader *ret_leader);
int cnk_route_error(int rc); /* what callers are told: ESTORAGE where the log is full, fenced or damaged */

/* What this node says of a partition may be out of date, where another one leads by now. False: it has been confirmed since *asked, which is 0 at
 * first; true: not yet, and whoever reads or writes the partition is woken when it is. */
bool cnk_route_doubtful(cnk_partition *p, uint32_t *asked);

/* produce.c, fetch.c, watch.c, list_offsets.c: what partitions and shards tell them */
void cnk_produce_committed(cnk_partition *p, uint64_t commit_index);
void cnk_produce_truncated(cnk_partition *p, uint64_t last_index_kept);
void cnk_produce_retry(cnk_partition *p);   /* there may be room */
void cnk_produce_abandon(cnk_partition *p); /* appended batches are answered with ESTORAGE, after which clients retry */
void cnk_produce_gone(cnk_partition *p, int code);
void cnk_produce_unclaim(cnk_partition *p, int64_t producer_id);
cnk_batch_rules cnk_produce_rules(const cnk_shard *shard, const cnk_topic_settings *settings, int16_t version);
/* The part's batch has been converted (error 0), or has not. */
void cnk_produce_converted(cnk_shard *owner, cnk_produce_part *part, int error);
void cnk_produce_flush(cnk_shard *shard);
void cnk_produce_stop(cnk_shard *shard);
void cnk_fetch_moved(cnk_partition *p);
void cnk_list_offsets_retry(cnk_partition *p);
void cnk_fetch_flush(cnk_shard *shard);
void cnk_watch_moved(cnk_partition *p);
void cnk_watch_flush(cnk_shard *shard);
void cnk_produce_writable(cnk_shard *shard);
void cnk_cold_stop(cnk_shard *shard);
void cnk_cold_close(cnk_shard *shard);
void cnk_fetch_stop(cnk_shard *shard);
void cnk_fetch_keep(cnk_shard *shard); /* before any shard is closed */
void cnk_fetch_close(cnk_shard *shard);
void cnk_delete_records_durable(cnk_shard *shard); /* rows may have become durable */
void cnk_delete_records_committed(cnk_partition *p, uint64_t commit_index);
void cnk_delete_records_gone(cnk_partition *p, int code); /* nothing that waits for a commit will get it */
void cnk_delete_records_fail(cnk_shard *shard, int code);

/* convert.c */
int cnk_convert_begin(cnk_shard *owner, cnk_produce_part *part); /* 0: cnk_produce_converted comes, later */
bool cnk_convert_cancel(cnk_produce_part *part);                 /* true: it had not begun, and does not come */
void cnk_convert_free(cnk_produce_part *part);                   /* after it has come; NULL-safe */

/* publish.c: shard 0 */
int cnk_publisher_new(cnk_broker *broker, chronik_error *err);
void cnk_publisher_free(cnk_publisher *publisher);
int cnk_publisher_recover(cnk_broker *broker, cnk_wal_stream *stream, chronik_error *err); /* NULL: a new one */
int cnk_publisher_start(cnk_broker *broker, size_t partitions_starting, chronik_error *err);
/* A copy replaces the replica (renewal.c). Between the two, the publisher has one that is offline. */
int cnk_publisher_retire(cnk_publisher *publisher);  /* EBUSY: it leads; ENOMEM */
void cnk_publisher_vacate(cnk_publisher *publisher); /* there is no replica to retire */
int cnk_publisher_copy(cnk_publisher *publisher, const cnk_wal_origin *origin, const uint8_t *state, size_t len,
                       chronik_error *err);
cnk_meta *cnk_publisher_meta(const cnk_publisher *publisher);
const cnk_meta_options *cnk_publisher_meta_options(const cnk_publisher *publisher);
cnk_replica *cnk_publisher_replica(const cnk_publisher *publisher);
int32_t cnk_publisher_epoch(const cnk_publisher *publisher); /* any thread; -1: it does not lead yet */
bool cnk_publisher_retry(cnk_publisher *publisher);          /* true: there is something to try again */
void cnk_publisher_grown(cnk_publisher *publisher);          /* the metadata is to name the nodes */
void cnk_publisher_fail(cnk_publisher *publisher, int code); /* whoever waits gets the code */
typedef struct cnk_up_message {                              /* owned by its partition until sent, then by shard 0 */
    chronik_post post;
    cnk_broker *broker;
    cnk_uuid topic_id;
    bool online; /* the partition has been so before: the start waits for it */
} cnk_up_message;
void cnk_publisher_partition_up(chronik_post *post); /* on shard 0: a partition leads now; frees the message */

void cnk_publisher_led(cnk_publisher *publisher,
                       const cnk_meta_topic *topic); /* another node leads one of its partitions */
void cnk_publisher_look(cnk_publisher *publisher);   /* other nodes may have come further */
void cnk_publisher_when_committed(cnk_publisher *publisher, cnk_wait *wait, uint64_t index);
void cnk_publisher_when_everywhere(cnk_publisher *publisher, cnk_wait *wait, uint64_t version);
/* Waits until the topic is online everywhere, or gone (ENOTFOUND). */
typedef struct cnk_topic_wait {
    cnk_list node;
    cnk_uuid id;
    uint64_t from; /* the version that has the topic, being created at least */
    uint64_t at;   /* the version that has it online; 0: not seen yet */
    void (*run)(struct cnk_topic_wait *wait, int code);
} cnk_topic_wait;
void cnk_publisher_when_online(cnk_publisher *publisher, cnk_topic_wait *wait, const cnk_uuid *id, uint64_t from);

/* nodes.c, others.c: nothing happens, or it is as always, where there is one node */
int cnk_nodes_new(cnk_broker *broker, chronik_error *err);
void cnk_nodes_begin(cnk_broker *broker); /* the metadata has been recovered */
void cnk_nodes_grown(cnk_broker *broker); /* of a single node that runs: it knows all that is committed */
void cnk_nodes_stop(cnk_broker *broker);
void cnk_unclean_stop(cnk_broker *broker); /* ends the recovery that this node drives */
void cnk_nodes_free(cnk_broker *broker);
void cnk_nodes_send(cnk_broker *broker, cnk_replica *replica, const chronik_raft_message *message);
/* refill.c: the member needs what has left the log; and it has answered */
void cnk_nodes_behind(cnk_broker *broker, const cnk_replica *replica, uint64_t member);
bool cnk_refill_needs(cnk_partition *p); /* a member does, of what has left the log */
void cnk_refill_answered(cnk_broker *broker, const cnk_replica *replica, const chronik_raft_message *reply);
void cnk_nodes_lead(cnk_broker *broker, uint64_t stream, int32_t epoch); /* this node does */
void cnk_nodes_writable(cnk_broker *broker);
int cnk_nodes_park(cnk_broker *broker, cnk_wal_stream *stream); /* the metadata does not know it, or not yet. ENOMEM */
bool cnk_nodes_parked(const cnk_broker *broker, uint64_t stream);
int cnk_nodes_unpark(
    cnk_partition *partition); /* gives it the replica of its stream; NULL: damaged. ENOTFOUND: there is none; ENOMEM */
void cnk_nodes_image(cnk_broker *broker);                               /* the metadata has changed */
bool cnk_nodes_confirmed(const cnk_broker *broker);                     /* it is as new as that of the others was */
uint64_t cnk_nodes_version(const cnk_broker *broker, uint64_t version); /* that all nodes have, as far as they are up */
/* In a cluster: the image has all that was committed before the first of these calls. *since is 0 then; after false, call again. */
bool cnk_nodes_current(cnk_broker *broker, uint64_t *since);
bool cnk_nodes_retry(cnk_broker *broker); /* true: there is something to try again */

/* The nodes that the image has; before it has any, those that the cluster began with. None: it is a single node. */
cnk_voters cnk_nodes_of(const cnk_broker *broker, const cnk_meta_image *image);

/* Sends the operation to the metadata's leader. False: this node carries it out. */
bool cnk_remote_forward_admin(struct cnk_admin *admin);
/* Answers another node's request, at once or later. */
void cnk_remote_serve(struct cnk_nodes *nodes, const struct cnk_asked *asked, cnk_reader question);
void cnk_controller_metadata_changed(struct cnk_nodes *nodes);
void cnk_controller_confirm(struct cnk_nodes *nodes); /* takes the steps of the node's start that are due */
/* The others have been asked whether this node still leads it: reads and writes go on. */
void cnk_partition_leadership_answered(cnk_partition *p);
/* True: a new stream is made here, as on the other nodes. False: it has to be a copy of theirs. */
bool cnk_shard_may_bootstrap(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number);
/* What the first change of members needs in force goes into the same command. */
void cnk_moves_begin(const cnk_broker *broker, cnk_meta_command *command);
void cnk_topics_give_up(cnk_broker *broker); /* topics.c, each round: deletes topics that do not come online */
void cnk_disk_watch(cnk_broker *broker);     /* disk.c */
void cnk_repair_open(cnk_broker *broker);    /* repair.c */
void cnk_renewal_open(cnk_broker *broker);   /* renewal.c */
void cnk_renewal_begin(cnk_broker *broker, cnk_wal_stream *damaged); /* the metadata's, which was not recovered */
void cnk_scrub_open(cnk_broker *broker);
/* damage.c: the replica is to be replaced by a copy of another node's, if there is one */
void cnk_damage_found(cnk_broker *broker, uint64_t stream);
void cnk_damage_diverged(cnk_shard *shard, const cnk_replica *replica, cnk_replica_difference what,
                         const chronik_raft_message *message);
void cnk_damage_offline(cnk_broker *broker, cnk_wal_stream *stream); /* after cnk_replica_leave */
void cnk_moves_open(cnk_broker *broker); /* moves.c: partitions get the members that they are to have */

/* copy.c: a partition whose replica has to begin as a copy. EAGAIN: it is on its way, or has to wait; the replica is there with one of the next
 * calls. */
int cnk_copy_partition(cnk_partition *p);
int cnk_copy_forget(const cnk_partition *p); /* it is gone; so is a stream that it was to replace. EFENCED, ENOMEM */
/* While p->renew.so. 0: the copy is whole, and the replica must retire at once; EAGAIN: it goes on; ECANCELED: nothing has come of it. */
int cnk_copy_renew(cnk_partition *p);
bool cnk_copy_renews(const cnk_broker *broker, uint64_t stream); /* a replica has retired, and its stream is there */
int cnk_copy_succeed(const cnk_partition *p); /* drops that stream, if there is one. EAGAIN, EFENCED, ENOMEM */

/* ask.c: operations that another node has to carry out; false: this one does. Else `call` is done, perhaps from inside */
struct cnk_cluster_call;
bool cnk_ask_producer_ids(cnk_broker *broker, struct cnk_cluster_call *call);
bool cnk_ask_features(cnk_broker *broker, uint32_t wanted, struct cnk_cluster_call *call);
bool cnk_ask_claim(cnk_shard *shard, const cnk_txn_request *what, struct cnk_cluster_call *call);
bool cnk_ask_marker(cnk_shard *shard, uint64_t stream, const cnk_marker *marker, int32_t leader,
                    struct cnk_cluster_call *call);

/* place.c: where new partitions go */
typedef struct cnk_placer {
    size_t count, up;
    struct {
        int32_t id;
        bool up;
        uint8_t rack;
        uint32_t replicas, leaders; /* of partitions that it has, and leads by preference */
    } node[CNK_META_NODES_MAX];
} cnk_placer;
uint8_t cnk_place_rack(const cnk_meta_image *image,
                       int32_t node); /* the same number for the same rack; 0: it has none */
cnk_placer cnk_placer_of(const cnk_broker *broker, const cnk_meta_image *image);
void cnk_place(cnk_placer *placer, int replicas, int32_t *ret_nodes); /* at most placer->count; the first is to lead */

/* expiry.c */
void cnk_expiry_watch(cnk_shard *shard); /* there may be producers */
void cnk_expiry_led(cnk_partition *p);   /* it leads now */

/* retention.c */
typedef struct cnk_retention cnk_retention;
int cnk_retention_new(cnk_shard *shard);
void cnk_retention_free(cnk_shard *shard);
void cnk_retention_start(cnk_shard *shard);
void cnk_retention_changed(cnk_shard *shard, const cnk_meta_topic *topic); /* its options may have */
void cnk_retention_added(cnk_shard *shard, const cnk_meta_topic *topic);
void cnk_retention_led(cnk_partition *p); /* it leads now */
void cnk_retention_soon(cnk_shard *shard);

/* held.c */
void cnk_held_moved(cnk_partition *p); /* the high watermark has */
void cnk_held_check(cnk_partition *p); /* now and then */

/* compaction.c */
typedef struct cnk_compactor cnk_compactor;
int cnk_compaction_new(cnk_shard *shard);
void cnk_compaction_free(cnk_shard *shard);
void cnk_compaction_start(cnk_shard *shard);
void cnk_compaction_forget_aborted(const cnk_partition *p); /* transactions of which compaction has left no record */

/* backup.c */
typedef struct cnk_copier cnk_copier;
int cnk_copier_new(cnk_broker *broker); /* none, where nothing is copied */
void cnk_copier_free(cnk_broker *broker);
void cnk_copier_start(cnk_broker *broker);      /* again: nothing, but where there was no memory */
void cnk_copier_stop(cnk_broker *broker);       /* any thread */
bool cnk_copier_busy(const cnk_broker *broker); /* shard 0's thread: a copy is under way */
/* Leader epochs and producer ids that a node before the last recovery may have given out lie below. */
uint32_t cnk_copier_epoch_floor(const cnk_broker *broker);
int64_t cnk_copier_producer_floor(const cnk_broker *broker);

/* archive.c */
typedef struct cnk_archive cnk_archive;
int cnk_archive_new(cnk_shard *shard);
void cnk_archive_free(cnk_shard *shard);
void cnk_archive_start(cnk_shard *shard); /* again: nothing, but where there was no memory */
int cnk_archive_pass_gap(
    const cnk_partition *p); /* its replica gives up entries that no segment has and no reader wants */
int64_t cnk_archive_local_start(const cnk_partition *p); /* the first offset that this node has itself */
int64_t cnk_archive_stored_end(const cnk_partition *p);  /* behind all that the object store has; -1: it has nothing */
/* Of a partition's replica: see cnk_replica_events. */
int cnk_archive_apply(void *partition, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
int cnk_archive_received(void *partition, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
void cnk_archive_taken_back(void *partition, cnk_replica *replica, uint64_t last_index_kept);

/* features.c */
typedef struct cnk_features cnk_features;
int cnk_features_new(cnk_broker *broker);
void cnk_features_free(cnk_broker *broker);
bool cnk_feature_ready(cnk_shard *shard, cnk_feature feature); /* false: it has been asked for; ask again later */
bool cnk_feature_level_ready(cnk_shard *shard, cnk_feature feature, uint16_t level); /* the same, for level 1 or 2 */
void cnk_features_asked(cnk_shard *shard, uint32_t wanted); /* by another node's cnk_ask_features */
/* On shard 0: once a feature is in force, so that the next may simply be proposed. */
void cnk_features_when_marked(cnk_broker *broker, cnk_wait *wait);

/* coordinators.c: calls */
/* Makes the trip ready, to that partition of the topic, or with -1 to the one of the call's key. False: there is none; the call's
 * error is ENOTCOORDINATOR. */
bool cnk_coordinator_find(cnk_shard *home, const char *topic, int32_t partition, cnk_coordinator_trip *trip);
void cnk_coordinator_ask(cnk_coordinator_trip *trip); /* sends it off */
void cnk_coordinator_cancel(cnk_coordinator_trip *trip);
void cnk_coordinator_go_on(cnk_coordinator_trip *trip, int code); /* after trip->first; an error answers the call */
/* coordinators.c: a partition's coordinator, where its topic has them */
int cnk_coordinator_new(cnk_partition *p, const cnk_meta_topic *topic); /* 0 or ENOMEM */
int cnk_coordinator_begin(cnk_partition *p); /* the partition has a replica. 0 or ENOMEM; again: 0 */
void cnk_coordinator_free(cnk_partition *p);
const cnk_coord *cnk_coordinator_of(const cnk_partition *p); /* NULL: it has none, or that has not begun */
void cnk_coordinator_lead(cnk_partition *p);
void cnk_coordinator_resign(cnk_partition *p);
void cnk_coordinator_committed(cnk_partition *p, uint64_t commit_index);
/* The replica's machine, as far as checkpoints go: a coordinator's snapshot. */
int cnk_coordinator_snapshot(void *partition, cnk_writer *out);
int cnk_coordinator_restore(void *partition, const uint8_t *state, size_t len, uint64_t applied_index);
/* Tombstones from there on may be needed when the partition is loaded again. */
int64_t cnk_coordinator_tombstones_end(const cnk_partition *p);
void cnk_coordinators_stop(cnk_shard *shard); /* they answer what they hold, and serve no more */
void cnk_coordinators_writable(cnk_shard *shard);
void cnk_coordinators_topic_removed(cnk_shard *shard, const cnk_meta_topic *topic);

/* The end of a transaction, for the partition's coordinator, too. */
int cnk_coordinator_marker(cnk_partition *p, const cnk_marker *marker, cnk_replica_place *ret_place);

/* claims.c */
/* Waits behind the claim that the producer has here already; false: it has none. */
bool cnk_claim_joins(cnk_partition *p, int64_t producer_id, int16_t epoch, cnk_claimant *claimant);
int cnk_claim_begin(cnk_partition *p, const cnk_claim *what,
                    cnk_claimant *claimant);                 /* 0: `run` comes; else it does not */
void cnk_claims_void(cnk_partition *p, int64_t producer_id); /* a marker has come */
void cnk_claims_gone(cnk_partition *p, int code);

/* markers.c: see cnk_coord_host.mark */
int cnk_markers_send(cnk_shard *shard, const cnk_marker *marker, const cnk_txn_partition *partitions, size_t count,
                     void (*done)(void *arg, int code), void *arg, cnk_coord_marks **ret_marks);
void cnk_markers_forget(cnk_coord_marks *marks); /* `done` does not run; they are written all the same */
bool cnk_markers_retry(cnk_shard *shard);        /* true: some have still to wait */
void cnk_markers_committed(cnk_partition *p, uint64_t commit_index);
void cnk_markers_truncated(cnk_partition *p, uint64_t last_index_kept);
void cnk_markers_gone(cnk_partition *p, int code);
void cnk_markers_stop(cnk_shard *shard);

/* producer_ids.c: proposes a block; 0: `wait` runs when it is committed */
int cnk_producer_block(cnk_broker *broker, cnk_wait *wait, int64_t *ret_from);
int cnk_marker_propose(cnk_partition *p, const cnk_marker *marker, cnk_replica_place *place); /* markers.c: one try */
/* markers.c: of a partition that this node leads; 0: `done` comes */
int cnk_marker_write_here(cnk_shard *shard, const cnk_marker *marker, uint64_t stream,
                          void (*done)(void *arg, int code), void *arg);

/* admin.c, producer_ids.c */
void cnk_admin_stop(cnk_shard *shard);
void cnk_admin_close(cnk_shard *shard);
void cnk_producers_stop(cnk_shard *shard);

#endif
