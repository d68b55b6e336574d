/* broker: Kafka's operations without its protocol: produce, fetch, list offsets, topics, configurations, producer ids,
 * and calls to coordinators.
 *
 * Shards
 *  - A cnk_shard is the broker's part of one shard.
 *  - An operation starts on its caller's shard, for example that of a connection. Messages carry the work to the shards
 *    that own the partitions. The completion comes back to the caller's shard.
 *  - Every function is for the shard's own thread, unless its comment says otherwise.
 *
 * Operations
 *  - The caller owns the operation's struct and its array of parts. It fills the `asked` fields and zeroes the rest.
 *  - The caller keeps these, and all memory that they point to, until the operation is done.
 *  - Starting an operation returns
 *      CNK_PENDING  `done` will be called once, later, never inside the starting call;
 *      CNK_DONE     everything is answered already, and `done` will not be called;
 *      negative     nothing has begun, and `done` will not be called: ENOMEM, ESHUTDOWN, EAGAIN (too many operations),
 *                   ETOOLARGE (too many parts).
 *  - `done` may start other operations.
 *  - Each part has an `error` of its own: 0 or CHRONIK_E*.
 *
 * Cancelling, for example because the connection is closed
 *  - `done` comes soon, possibly inside the cancelling call. Parts without an answer get ECANCELED.
 *  - Appended data stays appended.
 *  - A produce with acks=0 goes on, and so do lookups of offsets.
 *
 * Memory that the broker lends with an answer, such as fetched data, is valid until the operation's `_end` function. */
#ifndef CNK_BROKER_BROKER_H
#define CNK_BROKER_BROKER_H

#include "broker/context.h"
#include "broker/op_acls.h"
#include "broker/op_configs.h"
#include "broker/op_fetch.h"
#include "broker/op_groups.h"
#include "broker/op_offsets.h"
#include "broker/op_produce.h"
#include "broker/op_quotas.h"
#include "broker/op_topics.h"
#include "broker/op_txns.h"
#include "broker/op_unclean.h"
#include "broker/op_users.h"
#include "broker/rights.h"
#include "cluster/proof.h"

/* ---- life ------------------------------------------------------------------------------------------------------- */

typedef struct cnk_broker_config_row {
    const char *name, *value; /* a broker option as it stands; value NULL: null */
    const char *fallback;     /* its default, NULL: null */
    cnk_config_type type;
    bool set;       /* by the user (source STATIC_BROKER_CONFIG), else DEFAULT_CONFIG */
    bool sensitive; /* the value is never shown */
    const char *doc;
} cnk_broker_config_row;

struct cnk_asked;
struct cnk_cluster_call;

typedef struct cnk_broker_options {
    int32_t node_id;
    int32_t debug_follower; /* new partitions get their leader on another node; -1: no such node */
    cnk_uuid directory_id;  /* of the data directory (R4) */
    cnk_uuid cluster_id;    /* used where the metadata is new; must agree otherwise; zero: make one */
    /* Shard 0's thread: connections are wanted to this node, which cluster.peers may not name. Told more than once. NULL: nobody wants to know. */
    void (*met)(void *arg, const cnk_meta_node *node);
    cnk_voters nodes;         /* of the cluster, this one among them; count 0: there is no other node */
    uint64_t founding_number; /* of the cluster: cluster/found.h */
    cnk_secrets secrets;      /* by which its nodes know each other; borrowed for the broker's life */
    bool proofs;              /* nodes that do not prove who they are are refused */
    /* Shard 0's thread: all nodes prove who they are, so others will be refused. It should be written down. */
    void (*proved)(void *arg);
    cnk_meta_node self;   /* where clients reach this node; `who` is not looked at */
    uint32_t tick_ms;     /* of elections and heartbeats; 0: CNK_REPLICA_TICK_MS */
    uint16_t sleep_ticks; /* of quiet, after which a partition needs no ticks; 0: CNK_REPLICA_SLEEP_TICKS */
    const cnk_meta_node
        *addresses; /* where they reach all of them at first, as many as nodes; borrowed for the broker's life */
    const chronik_loop *const *loops; /* one for each shard; borrowed for the broker's life */
    size_t shard_count;
    int32_t num_partitions; /* defaults for new topics */
    int16_t default_replication_factor;
    bool
        replication_implied; /* nobody has asked for so many: a single node's cluster makes do with one until it has grown */
    int64_t scrub_ms;        /* in a cluster: the pause between two readings of all packs; 0: there are none */
    bool auto_create_topics;
    bool delete_topics;                   /* delete.topic.enable */
    int32_t partitions_per_tenant;        /* max.partitions.per.principal; 0: no limit */
    const cnk_broker_config_row *configs; /* for DescribeConfigs and topic defaults; borrowed for the broker's life */
    size_t config_count;
    const char *data_dir; /* as DescribeLogDirs names it, NULL: nothing is told; borrowed for the broker's life */
    uint64_t fetch_pinned_bytes_max; /* hot bytes that answers may hold, for each shard; above it reads go to files */
    uint64_t fetch_held_bytes_max;   /* likewise, of the WAL's memory that they keep with them */
    uint64_t
        fetch_cold_bytes_max; /* what has been read from files: for answers, for other readers, ahead; each shard */
    uint64_t fetch_ahead_bytes_max; /* of it, what nobody has asked for yet; 0: nothing is read ahead */
    uint32_t fetch_cold_answer_max; /* of one answer, and ahead of the next; the rest is for the fetches that follow */
    uint32_t producers_per_partition_max, producers_max; /* K6; the second for each shard */
    int64_t producer_expiration_ms, producer_check_ms;   /* idle producers are forgotten; the first 0: never */
    int64_t retention_check_ms;                          /* how often old records are looked for; 0: never */
    bool retention_new;                                  /* the first start after a release in which nothing expired */
    int64_t retention_old_from_ms; /* retention that an earlier release had ignored counts from then on; wall clock */
    int64_t features_from_ms; /* what earlier releases cannot read is written from then on, unless it is asked for */
    bool compaction; /* topics whose cleanup.policy says so are compacted; the next two change while the broker runs */
    int64_t compaction_backoff_ms, compaction_keys_bytes;
    int32_t offsets_partitions; /* of the topic that groups live in, when it is made */
    int64_t offsets_segment_bytes;
    int32_t transactions_partitions; /* of the topic that transactions live in, likewise */
    int64_t transactions_segment_bytes;
    cnk_coord_settings groups;
    uint32_t waiting_parts_max; /* produce parts that wait for room in the WAL, for each shard */
    const cnk_log_cold *cold;   /* where older data comes from; NULL: nowhere */
    cnk_tier *tier;             /* where sealed WAL files go; NULL: nowhere. Started after cnk_broker_open, drained
                                         before cnk_broker_stop */
    /* The object store, to which old records go; NULL: there is none. Borrowed for the broker's life. */
    const chronik_store_ops *store;
    void *store_self;
    uint64_t store_local_bytes;   /* the tier's local_bytes */
    uint64_t store_segment_bytes; /* of records in one object; 0: as many as there is room for here */
    int64_t store_check_ms;       /* how often somebody looks what there is to do */
    int64_t store_delete_ms;      /* after it the objects of deleted records go */
    int64_t store_orphan_ms;      /* the age at which orphans go. They are sought once in seven times that */
    uint32_t store_page_segments; /* segments in a page, at most CNK_PAGE_SEGMENTS_MAX */
    /* The data directory is copied there, too. The texts are borrowed for the broker's life. */
    int64_t backup_ms;    /* how often; 0: never */
    const char *wal_dir;  /* the log's */
    const char *identity; /* a file; NULL: there is none */
    uint32_t recoveries;  /* of the directory, from such a copy */
    /* Hooks, all optional, called with `hook_arg`. sealed: on shard 0's thread, a WAL file wants to be converted (on
     * every shard's port). dropped: on the owner's thread, a stream is gone and its packs are garbage. */
    void (*sealed)(void *hook_arg, uint32_t file_seq);
    void (*dropped)(void *hook_arg, uint64_t stream);
    /* On shard 0's thread, once: every group that can lead does; serve now. */
    void (*ready)(void *hook_arg);
    /* On shard 0's thread, and quick: it has new metadata. */
    void (*metadata)(void *hook_arg);
    /* On the thread of the shard that noticed, once for each shard: no write will ever be durable again (S11). */
    void (*fenced)(void *hook_arg, const chronik_error *why);
    /* On the shard's thread, and quick: a fetch finds no room for its cold reads; it waits, or is answered without. */
    void (*crowded)(void *hook_arg, cnk_shard *shard);
    /* On the shard's thread, and quick: data that the log had refused asks again. There is room, or the disk is full. */
    void (*writable)(void *hook_arg, cnk_shard *shard);
    /* Any shard's thread, and quick: how large the data directory's file system is, and how much of it can be used. 0, or
     * it is not known. */
    int (*space)(void *hook_arg, uint64_t *ret_total_bytes, uint64_t *ret_usable_bytes);
    /* In a job: marks the data directory, so that releases without features refuse it. 0, or why not. */
    int (*first_feature)(void *hook_arg, chronik_error *err);
    /* Any shard's thread: something to tell the operator (a lost replica, a dropped stream). */
    void (*notice)(void *hook_arg, int code, const char *text);
    /* Shard 0's thread: another node asks for a search. 0: it will get its answer (cnk_cluster_answer); else that is the answer. */
    int (*search)(void *hook_arg, const struct cnk_asked *asked, cnk_reader question);
    void *hook_arg;
} cnk_broker_options;

#define CNK_BROKER_OPTIONS_INIT                                                                                        \
    {                                                                                                                  \
        .node_id = 1, .debug_follower = -1, .num_partitions = 1, .default_replication_factor = 1,                      \
        .auto_create_topics = true, .delete_topics = true, .fetch_pinned_bytes_max = UINT64_C(64) << 20,               \
        .fetch_held_bytes_max = UINT64_C(128) << 20, .fetch_cold_bytes_max = UINT64_C(80) << 20,                       \
        .fetch_ahead_bytes_max = UINT64_C(40) << 20, .fetch_cold_answer_max = 16u << 20,                               \
        .producers_per_partition_max = 20000, .producers_max = 200000, .producer_expiration_ms = 86400000,             \
        .producer_check_ms = 600000, .retention_check_ms = 300000, .compaction = true, .compaction_backoff_ms = 15000, \
        .compaction_keys_bytes = INT64_C(128) << 20, .store_check_ms = 1000, .store_delete_ms = 3600000,               \
        .waiting_parts_max = 10000, .offsets_partitions = 50, .offsets_segment_bytes = 104857600,                      \
        .transactions_partitions = 50, .transactions_segment_bytes = 104857600, .groups = CNK_COORD_SETTINGS_INIT,     \
        .store_orphan_ms = 86400000, .store_page_segments = 1024                                                       \
    }

/* Takes a WAL that has just been opened: restores the metadata and every partition, opens a port for each shard, drops
 * streams that the metadata does not know, and starts a new term for every group in one block (R13). Blocks; on the
 * opening thread, before the loops run. ECORRUPT, EINVAL (another cluster's directory), ENOMEM, what the WAL says. */
int cnk_broker_open(const chronik_io *io, cnk_wal *wal, const cnk_broker_options *options, chronik_error *err,
                    cnk_broker **ret_broker);
/* Shard 0's thread, of a single node that is ready: it becomes the only node of a cluster. The options differ from its own in what they say
 * of nodes and replicas. EUNSUPPORTED: it has several shards; ENOMEM. */
int cnk_broker_grow(cnk_broker *broker, const cnk_broker_options *options, chronik_error *err);

/* Who waits to be let in, one after the other; start with *it = 0. Shard 0's thread. */
bool cnk_broker_waits(const cnk_broker *broker, size_t *it, int32_t *ret_node, char ret_host[256], uint16_t *ret_port);

typedef enum cnk_node_change {
    CNK_NODE_ADD,       /* whoever waits to be let in under the id */
    CNK_NODE_REMOVE,    /* others get what it has first */
    CNK_NODE_REPLACE,   /* it has lost its disk, and whoever waits at its address with an empty one takes its place */
    CNK_NODE_REBALANCE, /* no node in particular: all get their share of the partitions */
    CNK_NODE_UPGRADE    /* likewise: all run this release, so its features may be used */
} cnk_node_change;      /* nodes tell each other these numbers */

/* Shard 0's thread. 0: `done` comes, perhaps from inside, with a sentence for people. EUNSUPPORTED: there is no cluster; ENOTCONTROLLER, ECLOSED: again
 * soon; ENOMEM. */
int cnk_broker_change_node(cnk_broker *broker, cnk_node_change what, int32_t node,
                           void (*done)(void *arg, int code, const char *text), void *arg);

/* Shard 0's thread, before a stop: some partition has no majority in sync without this node, but will when others have caught up. */
bool cnk_broker_is_needed(const cnk_broker *broker);
/* Shard 0's thread, before a stop: other nodes are to lead what this one does. False: there is nothing to wait for. */
bool cnk_broker_hand_over(cnk_broker *broker);
bool cnk_broker_leads(const cnk_broker *broker); /* anything that another node could */

/* Shard 0's thread: new operations get ESHUTDOWN, waiting fetches are answered, waiting produces finish; then all ports
 * are drained and closed, and `stopped` is called on shard 0's thread: 0, or what kept the WAL from being drained. */
void cnk_broker_stop(cnk_broker *broker, void (*stopped)(void *arg, int code), void *arg);

/* After `stopped`, with every operation done (fetches: ended) and the loops at rest; or where no loop has ever run.
 * NULL-safe. The WAL is its opener's. */
void cnk_broker_free(cnk_broker *broker);

/* There is a copy of the data directory as it was then; wall clock; 0: none by this process. Any thread. */
int64_t cnk_broker_copied_ms(const cnk_broker *broker);
/* Makes one of this moment or a later one. Shard 0's thread. False: it is not copied at all. */
bool cnk_broker_copy_now(cnk_broker *broker);
const char *cnk_broker_copy_failure(const cnk_broker *broker); /* of the last try; "": none. Shard 0's thread */
size_t cnk_broker_shard_count(const cnk_broker *broker);       /* any thread */
cnk_shard *cnk_broker_shard(cnk_broker *broker, size_t i);     /* any thread */
const cnk_broker_options *cnk_broker_settings(const cnk_broker *broker); /* any thread; a copy that lives as long */
const chronik_loop *cnk_shard_loop(const cnk_shard *shard);              /* any thread */
size_t cnk_shard_index(const cnk_shard *shard);                          /* any thread */
cnk_broker *cnk_shard_broker(const cnk_shard *shard);                    /* any thread */
cnk_wal_port *cnk_shard_port(const cnk_shard *shard);
bool cnk_shard_reads_wait(const cnk_shard *shard); /* its thread: fetches wait for the buffers of cold reads */
/* Its thread: much memory has been freed, here or by somebody else in the process. After five seconds without traffic the
 * allocator gives it back to the system. */
void cnk_shard_memory_freed(cnk_shard *shard);

/* Opening and closing of connections (K12): gives the connection its identity. */
uint64_t cnk_broker_connect(cnk_shard *shard, const chronik_address *peer);
void cnk_broker_disconnect(cnk_shard *shard, uint64_t connection);

/* ---- metadata --------------------------------------------------------------------------------------------------- */

/* The newest image that this shard holds. Borrowed until the shard's next event: cnk_meta_image_ref to keep it. */
cnk_meta_image *cnk_shard_image(const cnk_shard *shard);

/* The other nodes. */
bool cnk_broker_node_up(const cnk_broker *broker, int32_t node);
/* Clients are told of it. They drop their connections to a node that is not listed, so a short break between nodes does not count. */
bool cnk_broker_node_listed(const cnk_broker *broker, int32_t node);
bool cnk_broker_node_ended(const cnk_broker *broker, int32_t node); /* its process is known to be gone */
int32_t cnk_broker_controller(const cnk_broker *broker); /* who leads the metadata; -1: nobody, as far as is known */
struct cnk_cluster *cnk_broker_cluster(const cnk_broker *broker); /* its connections; NULL: there is none */
/* Shard 0's thread, in a cluster; as cnk_cluster_ask. `call` NULL: nobody waits for the answer. */
int cnk_broker_ask_search(cnk_broker *broker, int32_t node, const cnk_writer *question, struct cnk_cluster_call *call);

/* What a request may see of it, as long as that. By its context; NULL: in-process, all of it. */
typedef struct cnk_view {
    const cnk_meta_image *image; /* for what belongs to no topic */
    const cnk_context *context;
    cnk_right right; /* that topics are looked at for, where it is not to describe them; 0: none is needed */
} cnk_view;
cnk_view cnk_view_of(const cnk_shard *shard, const cnk_context *context);
/* By name, or by id where name.p is NULL. NULL: there is none, or not for him. */
const cnk_meta_topic *cnk_view_topic(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* Why that was NULL: ETOPICAUTH, and it stays unsaid whether there is such a topic; EUNKNOWNTOPIC or EUNKNOWNTOPICID. */
int cnk_view_missing(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* All that are online, by name; *it is 0 at first. NULL: that was the last one. */
const cnk_meta_topic *cnk_view_next(const cnk_view *view, size_t *it);
size_t cnk_view_count(const cnk_view *view); /* not more than that */

/* ---- compaction --------------------------------------------------------------------------------------------------- */

/* Compacts all that there is, as soon as can be, also what has not left the write-ahead log. Any thread, while the broker runs. */
void cnk_compaction_now(cnk_shard *shard);
bool cnk_compaction_is_done(const cnk_shard *shard); /* all that was asked for before; any thread */

/* ---- looking ---------------------------------------------------------------------------------------------------- */

/* Any thread. An operation that finds no room waits, goes another way, or is refused: each counts as refused. */
typedef struct cnk_shard_budget {
    uint64_t limit, used, refused;
} cnk_shard_budget;

typedef struct cnk_shard_stats {
    uint64_t produce_parts, produce_bytes, produce_records, fetch_parts, fetch_bytes, fetch_cold_bytes;
    uint64_t fetch_ahead_bytes; /* of the cold ones: were being read, or had been, when they were asked for */
    uint64_t stored_records;    /* committed */
    uint64_t partitions, connections, producers, waiting_parts, waiting_fetches, pinned_bytes, cold_bytes;
    uint64_t producers_evicted; /* over a cap: forgotten before their time */
    uint64_t expired_bytes;     /* of records that went for their age, or for the size of the log */
    uint64_t dirty_permille;    /* of the partition that most is to be compacted of; of several shards the greatest */
    uint64_t damaged_places;    /* found by readers since the start, each counted once */
    cnk_shard_budget pinned, cold; /* bytes: hot ones that answers hold, those read from files */
    cnk_shard_budget waiting;      /* parts: that wait for room or a conversion */
    cnk_coord_stats groups;
    cnk_latency_counts produce_latency, fetch_latency; /* from an operation's start until it is done */
} cnk_shard_stats;

/* Shard 0's thread. What is missing: replicas on other nodes, of partitions that this one leads, whose node is down, or that are out of sync. */
typedef struct cnk_members_stats {
    uint64_t nodes, up, led, missing;
    uint64_t damaged, repaired, unsure; /* replicas here */
    uint64_t refilled;                  /* bytes that others got from packs */
    uint64_t scrubbed;                  /* bytes that were read only to find damage */
} cnk_members_stats;
void cnk_broker_members_get(const cnk_broker *broker, cnk_members_stats *ret_stats);
/* Its node is up, and the partition's leader has not said that it lags. */
bool cnk_broker_in_sync(const cnk_broker *broker, const cnk_meta_partition *partition, int32_t node);
const char *cnk_broker_node_state(const cnk_broker *broker,
                                  int32_t node);       /* up, down; or its disk: hung, full, fenced */
bool cnk_broker_upgrade_due(const cnk_broker *broker); /* the cluster uses only what an earlier release knows */
/* A node that is down, or runs an earlier release; -1: there is none. */
int32_t cnk_broker_upgrade_lacks(const cnk_broker *broker, const cnk_meta_image *image);

void cnk_shard_stats_get(cnk_shard *shard, cnk_shard_stats *ret_stats); /* any thread; a little stale */

#ifdef CNK_TEST_HOOKS
/* Bugs that a test can put back, to see that the simulation finds them. */
enum cnk_broker_bug {
    CNK_BROKER_BUG_NONE,
    CNK_BROKER_BUG_LOSE_WAKE,      /* a fetch forgets that data has come while other shards had not answered */
    CNK_BROKER_BUG_WATCH_BLIND,    /* a watch does not look at what has happened before it was armed */
    CNK_BROKER_BUG_RESUME,         /* a topic that is made anew has the offsets of the one before */
    CNK_BROKER_BUG_TOMBSTONE,      /* tombstones that a coordinator may still need are compacted away */
    CNK_BROKER_BUG_SURE,           /* a leader refuses offsets and sequences without asking whether it still leads */
    CNK_BROKER_BUG_HANGS_ON,       /* a node whose disk hangs keeps what it leads */
    CNK_BROKER_BUG_MARKER_DROPPED, /* a partition without a leader is taken for a deleted one */
    CNK_BROKER_BUG_CLAIM_STALE,    /* the coordinator's word counts although a marker has come since */
    CNK_BROKER_BUG_REPEAT_EARLY,   /* a repeated marker is done before the first one is committed */
    CNK_BROKER_BUG_BY_WATERMARK,   /* a reader of committed records is woken only if it is at the high watermark */
    CNK_BROKER_BUG_COLD_STALE,     /* what was read before a compaction is served after it */
    CNK_BROKER_BUG_WANTS_GAP,      /* a replica wants entries that the uploader has passed over */
    CNK_BROKER_BUG_BY_TARGET,      /* a node deletes its replica because the metadata wants it elsewhere */
    CNK_BROKER_BUG_VOTES_AT_ONCE,  /* a new member votes before it has learned anything */
    CNK_BROKER_BUG_REFOUNDS,       /* a node without its replica makes an empty one, and votes */
    CNK_BROKER_BUG_DROPS_EARLY,    /* a start drops streams that its old metadata does not know */
    CNK_BROKER_BUG_UNSEEN,         /* a segment is recorded though its upload has failed */
    CNK_BROKER_BUG_BY_NAME,        /* a deleted topic's objects are found by its name, which may be in use again */
    CNK_BROKER_BUG_TAKES_DATA,     /* a leader takes data for which a majority has no room */
    CNK_BROKER_BUG_KEEPS_DELETED,  /* a full node keeps records until it gets the entry that deletes them */
    CNK_BROKER_BUG_SPARES_NOTHING, /* tombstones go while a member is copying the records before them */
    CNK_BROKER_BUG_SENDS_TERM_0,   /* a new node has to be sent a single node's first entry, which has term 0 */
    CNK_BROKER_BUG_TWO_VOTERS,     /* each new member votes as soon as it has caught up, so one voter becomes two */
    CNK_BROKER_BUG_ENDS_UNASKED,   /* a leader names a partition's end without asking whether it still leads */
    CNK_BROKER_BUG_GOES_ALONE,     /* one of two voters goes on alone whenever it hears no leader */
    CNK_BROKER_BUG_LOST_RETURN,    /* directories that a recovery has given up are let in again */
    CNK_BROKER_BUG_ANY_WINS,       /* a recovery takes the first surviving replica, not the newest */
    CNK_BROKER_BUG_NO_GAP,         /* a recovery gives out the lost offsets again */
    CNK_BROKER_BUG_LEAVES_OPEN,    /* a recovery leaves transactions open that no coordinator knows */
    CNK_BROKER_BUG_COUNT
};
extern enum cnk_broker_bug cnk_broker_bug;
#endif

#endif
