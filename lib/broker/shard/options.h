/* The broker's options, and its calls to the node that runs it. */
#ifndef CNK_SHARD_OPTIONS_H
#define CNK_SHARD_OPTIONS_H

#include "broker/shard/context.h"
#include "replication/cluster/channel.h"
#include "replication/cluster/proof.h"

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
    bool proofs;              /* nodes that do not prove their identity are refused */
    /* Shard 0's thread: all nodes prove who they are, so others will be refused. It should be written down. */
    void (*proved)(void *arg);
    cnk_peer_claim claim; /* this node's key, and its choice of a channel */
    /* Borrowed for the broker's life. Shard 0's thread updates it, and then calls the hook. NULL: the node has no key. */
    struct cnk_keyring *keyring;
    void (*keyring_changed)(void *arg);
    cnk_meta_node self;   /* where clients reach this node; `who` is not looked at */
    uint32_t tick_ms;     /* of elections and heartbeats; 0: CNK_REPLICA_TICK_MS */
    uint16_t sleep_ticks; /* of quiet, after which a partition needs no ticks; 0: CNK_REPLICA_SLEEP_TICKS */
    const cnk_meta_node
        *addresses; /* where they reach all of them at first, as many as nodes; borrowed for the broker's life */
    const chronik_loop *const *loops; /* one for each shard; borrowed for the broker's life */
    size_t shard_count;
    bool by_range;          /* shards own streams as replica/ranges.h says. A cluster needs this for several shards */
    int32_t num_partitions; /* defaults for new topics */
    int16_t default_replication_factor;
    bool
        replication_implied; /* nobody has asked for so many: a single node's cluster makes do with one until it has grown */
    bool admits;             /* cluster.admit=auto */
    bool lowers_min_insync;   /* min.insync.replicas counts only up to a partition's replicas, as in Kafka 4 */
    int64_t voter_timeout_ms; /* an observer replaces a voter that is down for so long; 0: never */
    int64_t balance_ms;       /* between looks for replicas that should move for size or racks; 0: never */
    bool ids_by_pattern;      /* cluster.peers.pattern: a cluster of N nodes has the ids 1 to N */
    uint32_t release;         /* told to the other nodes, with the result of `space`; 0: neither is */
    int64_t scrub_ms;         /* the pause between two readings of all packs; 0: there are none */
    bool rack_reads;          /* replica.selector.class: leaders send readers to the replica in their rack */
    bool trusts_compressed;   /* produce.trust.compressed */
    bool auto_create_topics;
    bool delete_topics;                   /* delete.topic.enable */
    int64_t undo_founding_ms;             /* the default of undo.ms, if this node founds the metadata */
    int32_t partitions_per_tenant;        /* max.partitions.per.principal; 0: no limit */
    const cnk_broker_config_row *configs; /* sorted by name; borrowed for the broker's life */
    size_t config_count;
    const char *data_dir; /* as DescribeLogDirs names it, NULL: nothing is told; borrowed for the broker's life */
    uint64_t fetch_pinned_bytes_max; /* hot bytes that answers may hold, for each shard; above it reads go to files */
    uint64_t fetch_held_bytes_max;   /* the WAL's memory that those answers may keep alive, for each shard */
    uint64_t
        fetch_cold_bytes_max; /* what has been read from files: for answers, for other readers, ahead; each shard */
    uint64_t fetch_ahead_bytes_max; /* of it, what nobody has asked for yet; 0: nothing is read ahead */
    uint32_t fetch_cold_answer_max; /* of one answer, and ahead of the next; the rest is for the fetches that follow */
    uint32_t producers_per_partition_max, producers_max; /* K6; the second for each shard */
    int64_t producer_expiration_ms, producer_check_ms;   /* idle producers are forgotten; the first 0: never */
    int64_t retention_check_ms;                          /* how often old records are looked for; 0: never */
    bool graces;                /* rules are recorded, and limits that become stricter wait: housekeeping/grace.c */
    int64_t grace_ms;           /* expiry.grace.ms */
    bool embedded;              /* the host is not chronikd */
    bool retention_new;         /* the first start after a release in which nothing expired */
    int64_t retention_since_ms; /* the Unix time of that start; 0: there was none */
    bool compaction; /* topics whose cleanup.policy says so are compacted; the next two change while the broker runs */
    int64_t compaction_backoff_ms, compaction_keys_bytes;
    int32_t offsets_partitions; /* of the topic that groups live in, when it is made */
    int64_t offsets_segment_bytes;
    int32_t transactions_partitions; /* of the transactions' topic, when it is made */
    int64_t transactions_segment_bytes;
    int32_t share_partitions; /* of the topic with the state of share groups, when it is made */
    int64_t share_segment_bytes;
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
    int64_t store_check_ms;       /* between two looks for work at the store */
    int64_t store_delete_ms;      /* after it the objects of deleted records go */
    int64_t store_orphan_ms;      /* the age at which orphans go. They are sought once in seven times that */
    uint32_t store_page_segments; /* segments in a page, at most CNK_PAGE_SEGMENTS_MAX */
    /* The data directory is copied there, too. The texts are borrowed for the broker's life. */
    bool backups_only;                       /* object.store.tiering is off */
    bool tiering_unset;                      /* it is not given */
    int64_t backup_ms;                       /* how often; 0: never */
    int64_t backup_keep_ms;                  /* object.store.backup.keep.ms */
    const char *wal_dir;                     /* the log's */
    const char *identity;                    /* a file; NULL: there is none */
    uint32_t recoveries;                     /* of the directory, from such a copy */
    const struct cnk_authorizer *authorizer; /* for calls that other nodes forward; borrowed; NULL: all is allowed */
    struct cnk_problems *problems;           /* the node's list; borrowed; may be NULL */
    bool only_looks;                         /* a tool has opened the broker: look.h */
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
    /* On shard 0's thread: the feature `cluster` has this level. Marks the data directory, so that releases without it refuse it. */
    void (*upgraded)(void *hook_arg, uint16_t level);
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
        .store_orphan_ms = 86400000, .store_page_segments = 1024, .share_partitions = 50,                              \
        .share_segment_bytes = 104857600                                                                               \
    }

#endif
