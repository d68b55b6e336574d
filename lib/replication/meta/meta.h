/* meta: the cluster's metadata: an event-sourced state machine on stream 1, and its immutable image.
 *
 * The image is a value: made on the metadata's shard when commands commit, never changed afterwards, shared by all
 * threads, freed with its last reference. Each request takes one reference and uses that version throughout (T7).
 * What changes without a commit, who leads a partition and since when (R13), stands in a cnk_meta_leader that all
 * versions of a partition share; its fields are atomics, written by the partition's shard.
 *
 * Formats stand in records.c. */
#ifndef CNK_META_META_H
#define CNK_META_META_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/io.h>

#include "platform/auth/auth.h"
#include "platform/base/metric.h"
#include "platform/base/uuid.h"
#include "platform/base/warnings.h"
#include "replication/meta/group_settings.h"
#include "replication/replica/replica.h"

/* Named limits (T8). */
#define CNK_TOPIC_NAME_MAX 249         /* bytes; Kafka's */
#define CNK_TOPIC_PARTITIONS_MAX 10000 /* of one topic */
#define CNK_META_PARTITIONS_MAX 200000 /* of all topics */
#define CNK_META_REPLICAS_MAX 15       /* of one partition */
#define CNK_META_COMMAND_BYTES_MAX (8u << 20)
#define CNK_META_CONFIG_VALUE_MAX 32767 /* bytes */
#define CNK_META_PRODUCER_BLOCK 1000    /* producer ids in a durable block */
#define CNK_META_BROKERS_MAX 1024       /* that have options of their own */
#define CNK_META_NODES_MAX 128          /* of a cluster */
#define CNK_META_STREAM UINT64_C(1)     /* the metadata's own stream; partitions' start at 2 */

/* ---- topic configuration ---------------------------------------------------------------------------------------- */

typedef enum cnk_config_type { /* Kafka's numbers (DescribeConfigs 3) */
                               CNK_CONFIG_BOOLEAN = 1,
                               CNK_CONFIG_STRING = 2,
                               CNK_CONFIG_INT = 3,
                               CNK_CONFIG_SHORT = 4,
                               CNK_CONFIG_LONG = 5,
                               CNK_CONFIG_DOUBLE = 6,
                               CNK_CONFIG_LIST = 7,
                               CNK_CONFIG_CLASS = 8,
                               CNK_CONFIG_PASSWORD = 9
} cnk_config_type;

#define CNK_TOPIC_CODEC_PRODUCER 0xffu

typedef enum cnk_topic_link { /* link_topic.h */
                              CNK_TOPIC_UNLINKED,
                              CNK_TOPIC_FOLLOWING,
                              CNK_TOPIC_PROMOTED,
                              CNK_TOPIC_FORWARDED
} cnk_topic_link;

/* The topic options as the data path uses them; every topic of an image has them resolved. */
typedef struct cnk_topic_settings {
    uint32_t max_message_bytes, max_decompressed_bytes;
    int64_t timestamp_before_max_ms, timestamp_after_max_ms;
    bool append_time; /* message.timestamp.type=LogAppendTime */
    bool compact;     /* cleanup.policy contains compact */
    bool delete_;     /* cleanup.policy contains delete */
    uint8_t codec;    /* compression.type: CNK_TOPIC_CODEC_PRODUCER, else the codec's number */
    int codec_level;  /* for that codec */
    int32_t min_insync_replicas;
    int64_t retention_ms, retention_bytes; /* negative: for ever, without limit */
    bool retention_asked;                  /* somebody has set it, for the topic or the broker */
    bool closed;                           /* link_topic.h */
    bool keeps_jobs;                       /* retention_group.h */
    bool has_default_age;                  /* nobody has chosen retention_ms, so it waits for the topic's workers */
    bool own_ms, own_bytes;                /* the topic itself has retention.ms, retention.bytes */
    bool frees_space;   /* the broker's retention is 0: the oldest records go while a disk is short of space */
    bool retention_old; /* it was set while nothing expired, as far as is known: time to take it back is given */
    bool validates;     /* keys or values have a bit of validation.h in the next member */
    uint8_t validation[2];
    bool searchable;
    bool orders_by_score;                              /* search.order */
    bool dead_letters;                                 /* errors.deadletterqueue.group.enable */
    bool view;                                         /* view_topic.h */
    bool schedules;                                    /* schedule_topic.h */
    uint8_t link;                                      /* a cnk_topic_link */
    bool stored;                                       /* old records go to the object store */
    int64_t local_retention_ms, local_retention_bytes; /* of what is here as well; negative: as long as there is room */
    double dirty_ratio;                                /* min.cleanable.dirty.ratio */
    int64_t delete_retention_ms, lag_min_ms, lag_max_ms; /* of compaction */
    bool has_tombstone_deadline;                         /* somebody has set delete_retention_ms or lag_max_ms */
    int64_t segment_ms, segment_bytes;                   /* then new records are open to compaction */
    int64_t undo_ms; /* how long it can be restored after a deletion; 0: not at all */
} cnk_topic_settings;

/* Returns whether retention may delete a new record with this timestamp at once. A negative one stands for now. */
static inline bool cnk_meta_is_expired(const cnk_topic_settings *s, int64_t timestamp_ms, int64_t now_ms) {
    const int64_t age_ms = now_ms - (timestamp_ms < 0 ? now_ms : timestamp_ms);
    return age_ms > CNK_FRESH_RECORD_MS && s->retention_ms >= 0 && age_ms > s->retention_ms && s->delete_ &&
           !s->append_time && !s->keeps_jobs && s->link != CNK_TOPIC_FORWARDED;
}

/* One row of the table of topic options (topic_config.c), or of brokers' options. */
typedef struct cnk_topic_option {
    const char *name;
    cnk_config_type type;
    const char *default_value;  /* as text; lists comma-separated; NULL: none (brokers' options only) */
    const char *broker_name;    /* the broker option that gives the default (a synonym), or NULL */
    double low, high;           /* numbers: the allowed range */
    const char *const *choices; /* strings and lists: allowed words, NULL-terminated; NULL: any */
    const char *doc;
} cnk_topic_option;

/* Marks a topic that PUT /{index} has made, and has the mappings that it was given. It is not in the table, so nobody else can set it. */
#define CNK_TOPIC_MAPPINGS "search.mappings"
extern const cnk_topic_option cnk_topic_mappings;

size_t cnk_topic_option_count(void);
const cnk_topic_option *cnk_topic_option_at(size_t i); /* sorted by name */
const cnk_topic_option *cnk_topic_option_find(const char *name, size_t len);
/* An option that Kafka 4 has dropped, or one of Confluent's or Chronik Stream's: accepted, and neither stored nor shown. */
bool cnk_topic_option_is_foreign(const char *name);
/* What replaces such an option, as a sentence for the log; NULL: nothing does. */
const char *cnk_topic_option_replacement(const char *name);
/* 0, or EINVALIDCONFIG with a sentence in err. */
int cnk_topic_option_check(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err);

/* ---- options of brokers that change while they run (broker_config.c) ----------------------------------------------- */

#define CNK_META_ALL_BROKERS (-1) /* instead of a node's id: the default of all of them */
#define CNK_META_FOUNDED (-2)     /* likewise: the directory's own defaults, which yield to all else */
#define CNK_META_LISTENER_PREFIX "listener.name."

typedef struct cnk_broker_option {
    cnk_topic_option row; /* broker_name NULL */
} cnk_broker_option;

bool cnk_broker_option_at(size_t i, cnk_broker_option *ret_option); /* false: there are no more */
/* False: it cannot change at run time. For the option of one listener, the row has the name without the listener. */
bool cnk_broker_option_find(const char *name, size_t len, cnk_broker_option *ret_option);
/* May it have the value, on the node or on all? 0, or EINVALIDREQUEST with Kafka's sentence in err. */
int cnk_broker_option_check(const char *name, const char *value, size_t len, int32_t node, chronik_error *err);

/* ---- the image -------------------------------------------------------------------------------------------------- */

typedef struct cnk_leader {
    int32_t id, epoch; /* -1: none yet, or the replica is lost; unknown */
} cnk_leader;

/* Soft state of a partition (R13), and what has passed through it, shared by all images that hold it. Written by the
 * partition's shard. */
typedef struct cnk_meta_leader {
    _Atomic uint64_t now; /* a cnk_leader in one piece, so that nobody sees the old leader with the new epoch */
    atomic_int_least64_t
        held_since_ms; /* readers of committed records wait for a transaction; wall clock; -1: they do not */
    cnk_counter messages_in, bytes_in, bytes_out; /* appended by producers, answered to consumers, since the start */
    _Atomic uint16_t out_of_sync;                 /* a bit for each of the partition's replicas: shard/isr.c */
    atomic_bool damage_stays;                     /* readers need not wait for a repair: shard/damage.c */
    _Atomic int32_t query;               /* see cnk_leader_query_of; the id's complement, so that 0 stands for none */
    atomic_int_least64_t high_watermark; /* of this node's replica, at its last commit */
} cnk_meta_leader;

/* The node whose query replica is in sync, as the leader has said; -1: none. */
static inline int32_t cnk_leader_query_of(const cnk_meta_leader *l) {
    return ~atomic_load_explicit(&l->query, memory_order_relaxed);
}
static inline void cnk_leader_query_set(cnk_meta_leader *l, int32_t node) {
    atomic_store_explicit(&l->query, ~node, memory_order_relaxed);
}

static inline cnk_leader cnk_leader_of(const cnk_meta_leader *l) {
    const uint64_t now = atomic_load_explicit(&l->now, memory_order_acquire);
    return (cnk_leader){(int32_t)(uint32_t)(now >> 32), (int32_t)(uint32_t)now};
}
static inline void cnk_leader_set(cnk_meta_leader *l, cnk_leader now) {
    atomic_store_explicit(&l->now, (uint64_t)(uint32_t)now.id << 32 | (uint32_t)now.epoch, memory_order_release);
}

typedef struct cnk_meta_leaders { /* of a topic; where partitions were added, of those, with the earlier ones' behind */
    atomic_uint refs;
    int32_t led;                   /* the topic's partitions up to it have been seen to lead; the metadata's shard's */
    bool told;                     /* that all of them are; the metadata's shard's */
    uint8_t hopeless;              /* rounds in which the next one had no majority; the metadata's shard's */
    struct cnk_meta_leaders *base; /* a reference; NULL: none */
    cnk_meta_leader at[];
} cnk_meta_leaders;

void cnk_meta_leaders_ref(cnk_meta_leaders *leaders);   /* any thread */
void cnk_meta_leaders_unref(cnk_meta_leaders *leaders); /* any thread; NULL-safe */

/* What earlier releases would misread is written only once its feature is in force. features.c has the names. */
typedef enum cnk_feature {
    CNK_FEATURE_TRIM,                /* entries that move the start of a log */
    CNK_FEATURE_TRANSACTIONS,        /* transactional batches, and markers */
    CNK_FEATURE_TRANSACTION_VERSION, /* Kafka's: its level plus 1, since 0 is a level too; not set: the newest */
    CNK_FEATURE_CLUSTER,             /* several nodes */
    CNK_FEATURE_MEMBERS,             /* partitions and the metadata may get other nodes */
    CNK_FEATURE_SECURITY,            /* 1: users that log in; 2: ACLs; 3: quotas; 4: delegation tokens */
    CNK_FEATURE_SEGMENTS,            /* records in an object store */
    CNK_FEATURE_MACHINES,            /* topics of replicated state machines */
    CNK_FEATURE_VIEWS,               /* topics of materialized views */
    CNK_FEATURE_GROUP_CONFIGS,       /* options of groups */
    CNK_FEATURE_CONSUMER_GROUPS,     /* records of consumer groups (KIP-848) */
    CNK_FEATURE_SHARE_GROUPS,        /* of share groups (KIP-932); level 2: retention.group */
    CNK_FEATURE_STREAMS_GROUPS,      /* of streams groups (KIP-1071) */
    CNK_FEATURE_GROUP_VERSION,       /* this and the next two are Kafka's, like TRANSACTION_VERSION */
    CNK_FEATURE_SHARE_VERSION,
    CNK_FEATURE_STREAMS_VERSION,
    CNK_FEATURE_IDEMPOTENCY_KEYS, /* in the rows and the state of a log */
    CNK_FEATURE_UNDO,             /* deleted topics that can be restored */
    CNK_FEATURE_LINKS,            /* marks of topics, and LINK entries */
    CNK_FEATURE_SCHEDULE,         /* scheduling topics */
    CNK_FEATURE_COUNT
} cnk_feature;

/* The level of the feature `cluster` says which release all nodes of a cluster have at least. This is the newest. */
#define CNK_META_CLUSTER_LEVEL 10
/* May the feature come into force beside `levels`, those of an image? In a cluster, only if every node knows it. */
bool cnk_meta_feature_allowed(const uint16_t *levels, cnk_feature feature, uint16_t level);

typedef enum cnk_partition_state { CNK_PARTITION_CREATING = 0, CNK_PARTITION_ONLINE = 1 } cnk_partition_state; /* R4 */

typedef struct cnk_meta_partition {
    uint64_t stream;
    cnk_partition_state state;
    uint8_t replica_count;
    int32_t replicas[CNK_META_REPLICAS_MAX]; /* node ids; the first is preferred */
    cnk_meta_leader *leader;                 /* never NULL */
    uint64_t maker;                          /* the tenant for whose limit it counts; 0: none */
} cnk_meta_partition;

typedef struct cnk_meta_list { /* of nodes */
    uint8_t count;
    int32_t node[CNK_META_REPLICAS_MAX];
} cnk_meta_list;
bool cnk_meta_list_has(const cnk_meta_list *list, int32_t node);
/* Returns the nodes that are to have the partition. During a move these are its targets. */
cnk_meta_list cnk_meta_replicas_of(const cnk_meta_partition *partition);

typedef struct cnk_node_set { /* may hold all nodes of a cluster; cnk_voters holds the members of one group */
    uint8_t count;
    cnk_voter voter[CNK_META_NODES_MAX];
} cnk_node_set;
bool cnk_node_set_has(const cnk_node_set *set, int32_t node);

typedef struct cnk_meta_founder_list { /* as long as it has to be, since each topic has one */
    uint8_t count;
    cnk_voter voter[];
} cnk_meta_founder_list;

typedef struct cnk_meta_move { /* of a partition whose replicas have been changed */
    int32_t partition;
    cnk_meta_list previous; /* where it comes from; none: it has moved */
    bool back;              /* its move was ended: it is on its way back */
    bool pinned;            /* a client has chosen its nodes, so it does not move for size or racks */
    int64_t balanced_ms;    /* when it last moved for these; wall clock; 0: never */
    cnk_meta_list founders;
    cnk_meta_list
        stayed; /* those of them who have belonged to it ever since: who was away at the founding may still found it */
} cnk_meta_move;

typedef struct cnk_meta_config {
    char *name, *value;
} cnk_meta_config; /* set on the topic itself, or for a broker */

typedef struct cnk_meta_growth { /* the last addition of partitions, which has moved a topic's keys */
    bool known;                  /* false: the stored metadata lacks it */
    int32_t from;                /* the partitions before it; 0: the topic has never grown */
    int64_t at_ms;               /* Unix time */
    int64_t earlier_ms;          /* of the growth before it; 0: none is known */
} cnk_meta_growth;

typedef struct cnk_meta_topic {
    atomic_uint refs;
    cnk_uuid id;
    const char *name; /* NUL-terminated */
    uint16_t name_len;
    bool internal;
    bool online;  /* visible to clients, with its first partition_count partitions, unless it is deleted */
    bool expires; /* made, or its retention set, since records expire; else they do only where somebody has set it */
    uint32_t epoch_floor;    /* leader epochs of its partitions are above it (R7) */
    int32_t partition_count; /* that clients see, once the topic is online */
    int32_t partition_total; /* with those that are being added, which come last */
    cnk_meta_partition *partitions;
    cnk_meta_leaders *leaders;
    const cnk_meta_founder_list *founders; /* of its partitions, each once; NULL: a single node's */
    bool grows;     /* it was made without founders: it gets more replicas once there are the nodes for them */
    bool refounded; /* a founder had another directory when partitions were added: it founded these alone */
    size_t move_count;
    cnk_meta_move *moves;
    size_t config_count;
    cnk_meta_config *configs;          /* sorted by name */
    struct cnk_meta_deletion *deleted; /* NULL: it is not deleted; deleted.h */
    int64_t restored_ms; /* Unix time of its last restore, which is greater with each one; 0: there was none */
    uint32_t name_floor; /* clients may have seen such epochs of other topics that had its name while it was deleted */
    uint32_t
        restore_floor; /* the name_floor of the last topic that a restore has given its name; 0: none, or unknown */
    cnk_meta_growth growth;
    struct cnk_holds *holds;     /* rules.h; NULL: none */
    cnk_topic_settings settings; /* resolved: topic, then broker default, then Kafka's */
    size_t move_capacity;
} cnk_meta_topic;

typedef struct cnk_meta_broker { /* options set while brokers run; immutable */
    atomic_uint refs;
    int32_t node; /* or CNK_META_ALL_BROKERS */
    size_t config_count;
    cnk_meta_config *configs; /* sorted by name */
} cnk_meta_broker;

#define CNK_META_LISTENERS_MAX 8 /* of a node */

typedef struct cnk_meta_listener {
    char name[64], host[256];
    uint16_t port;
    uint8_t protocol; /* bits: 1 TLS, 2 logins */
} cnk_meta_listener;

typedef struct cnk_meta_link {
    char host[256];
    uint16_t wal, raft;
} cnk_meta_link;

typedef struct cnk_meta_node { /* of a cluster */
    cnk_voter who;
    cnk_uuid former; /* the directory that the last replacement gave up; zero: none */
    cnk_uuid key;    /* the fingerprint of its key for TLS between nodes; zero below CNK_META_KEYS_LEVEL */
    uint16_t port;
    char host[256]; /* where Kafka's clients reach it */
    char rack[64];  /* "": none */
    uint8_t flags;
    uint8_t role; /* a cnk_node_role: roles.h */
    bool drained; /* it has no partitions because of its role, and gets none */
    cnk_meta_link
        link; /* where the other nodes reach it since it was let in, or has moved; host "": as cluster.peers says */
    /* The node registers the rest itself. */
    cnk_meta_link own; /* its entry in its own cluster.peers; host "": it has not registered */
    uint8_t listener_count;
    cnk_meta_listener listeners[CNK_META_LISTENERS_MAX]; /* the first is the main one, at `host` and `port` */
} cnk_meta_node;
enum {
    CNK_NODE_FILLS = 1,   /* it gets its share of the partitions */
    CNK_NODE_LEAVES = 2,  /* others get them, then it is no node of the cluster any more */
    CNK_NODE_MAY_STAY = 4 /* beside LEAVES: the removal can still be cancelled */
};

typedef struct cnk_meta_nodes { /* immutable */
    atomic_uint refs;
    size_t count;
    cnk_meta_node at[]; /* sorted by id */
} cnk_meta_nodes;

typedef struct cnk_meta_user { /* one credential; a user may have one for each mechanism */
    uint8_t name_len;
    char name[CNK_USER_BYTES_MAX];
    cnk_credential credential; /* iterations 0, in a record alone: the user has none any more */
    uint64_t created;          /* see cnk_meta_user_created; it is not stored */
} cnk_meta_user;

typedef struct cnk_meta_users { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count, capacity;
    cnk_meta_user at[]; /* sorted by name, then by mechanism */
} cnk_meta_users;

typedef enum cnk_quota_kind {                        /* numbers of a record */
                              CNK_QUOTA_PRODUCE,     /* bytes a second */
                              CNK_QUOTA_FETCH,       /* likewise */
                              CNK_QUOTA_TIME,        /* percent of a thread */
                              CNK_QUOTA_MUTATIONS,   /* partitions made or deleted in a second */
                              CNK_QUOTA_CONNECTIONS, /* new ones in a second; an address's only quota */
                              CNK_QUOTA_KINDS
} cnk_quota_kind;

enum { CNK_QUOTA_USER = 1, CNK_QUOTA_CLIENT = 2, CNK_QUOTA_ADDRESS = 4 }; /* whom a quota is about: bits */
#define CNK_QUOTA_MAX 9223372036854775808.0 /* 2^63, Java's Long.MAX_VALUE as a double: it stands for no limit */
#define CNK_QUOTA_STORED_MAX (CNK_QUOTA_MAX - 1024) /* the next double below it; higher quotas are stored as this */

typedef struct cnk_meta_quota {
    uint8_t parts;  /* CNK_QUOTA_… */
    uint8_t len[2]; /* of the names of user (or address) and client; 0: all who have no quota of their own */
    char name[2][CNK_USER_BYTES_MAX]; /* without a NUL */
    double value[CNK_QUOTA_KINDS];    /* 0: none */
} cnk_meta_quota;

/* What name[i] is the name of; 0: it has none. */
static inline unsigned cnk_meta_quota_part(const cnk_meta_quota *q, unsigned i) {
    return q->parts & (i ? CNK_QUOTA_CLIENT : CNK_QUOTA_USER | CNK_QUOTA_ADDRESS);
}

typedef struct cnk_meta_quotas { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count, capacity;
    cnk_meta_quota at[];
} cnk_meta_quotas;

typedef struct cnk_meta_remain { /* a deleted topic of which the object store may still have something */
    cnk_uuid id;
    int64_t deleted_ms; /* Unix time */
    char name[CNK_TOPIC_NAME_MAX + 1];
} cnk_meta_remain;

typedef struct cnk_meta_remains { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count;
    cnk_meta_remain at[];
} cnk_meta_remains;

/* ---- rights (acls.c) ----------------------------------------------------------------------------------------------- */

/* What somebody may do, and with what: Kafka's numbers, on disk too. ANY is for filters. */
typedef enum cnk_right {
    CNK_RIGHT_NONE = 0,
    CNK_RIGHT_ANY = 1,
    CNK_RIGHT_ALL = 2, /* of ACLs: each of them */
    CNK_RIGHT_READ = 3,
    CNK_RIGHT_WRITE = 4,
    CNK_RIGHT_CREATE = 5,
    CNK_RIGHT_DELETE = 6,
    CNK_RIGHT_ALTER = 7,
    CNK_RIGHT_DESCRIBE = 8,
    CNK_RIGHT_CLUSTER_ACTION = 9,
    CNK_RIGHT_DESCRIBE_CONFIGS = 10,
    CNK_RIGHT_ALTER_CONFIGS = 11,
    CNK_RIGHT_IDEMPOTENT_WRITE = 12,
    CNK_RIGHT_CREATE_TOKENS = 13,
    CNK_RIGHT_DESCRIBE_TOKENS = 14,
    CNK_RIGHT_COUNT = 16
} cnk_right;

typedef enum cnk_resource {
    CNK_RESOURCE_ANY = 1,
    CNK_RESOURCE_TOPIC = 2,
    CNK_RESOURCE_GROUP = 3,
    CNK_RESOURCE_CLUSTER = 4, /* there is one, by the name CNK_CLUSTER_NAME */
    CNK_RESOURCE_TXN_ID = 5,
    CNK_RESOURCE_TOKEN = 6,
    CNK_RESOURCE_USER = 7,
    CNK_RESOURCE_COUNT
} cnk_resource;
#define CNK_CLUSTER_NAME "kafka-cluster"

enum { CNK_PATTERN_ANY = 1, CNK_PATTERN_MATCH = 2, CNK_PATTERN_LITERAL = 3, CNK_PATTERN_PREFIXED = 4 };
enum { CNK_PERMISSION_ANY = 1, CNK_PERMISSION_DENY = 2, CNK_PERMISSION_ALLOW = 3 };

/* Who may do what, or may not. As a filter a text with p NULL fits all. */
typedef struct cnk_acl {
    uint8_t resource, pattern, right, permission;
    cnk_text name;      /* of the resource, or what it begins with; "*": all, where literal */
    cnk_text principal; /* "User:name", or "User:*" */
    cnk_text host;      /* an address, a range of them ("10.0.0.0/8"), or "*" */
} cnk_acl;

typedef struct cnk_meta_acl { /* immutable */
    atomic_uint refs;
    cnk_acl acl;
    char texts[];
} cnk_meta_acl;

#define CNK_ACLS_BYTES_MAX (4u << 20) /* of all their records */

typedef struct cnk_meta_acls { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count, capacity, bytes;
    cnk_meta_acl *at[]; /* sorted by resource, pattern, name, principal, and the rest */
} cnk_meta_acls;

typedef enum cnk_verdict {
    CNK_VERDICT_NONE, /* the resource has no ACL at all */
    CNK_VERDICT_DENIED,
    CNK_VERDICT_ALLOWED
} cnk_verdict;

#define CNK_ACL_HOST_UNKNOWN "unknown" /* of a client; the denials of all hosts fit it */
/* May `who->principal`, at `who->host`, do `who->right` to the resource of that type and name? acls NULL: there are none. */
cnk_verdict cnk_meta_acls_ask(const cnk_meta_acls *acls, const cnk_acl *who);
/* To any resource of the type, whatever its name. */
bool cnk_meta_acls_ask_any(const cnk_meta_acls *acls, const cnk_acl *who);
/* Returns whether a denying ACL answers the question of cnk_meta_acls_ask. */
bool cnk_meta_acls_deny(const cnk_meta_acls *acls, const cnk_acl *who);
/* Returns whether an ACL with the resource's whole name allows it. A prefix or a star does not count. */
bool cnk_meta_acls_name(const cnk_meta_acls *acls, const cnk_acl *who);
/* Sorts ACLs that belong to no image, so that they can be asked. */
void cnk_meta_acls_sort(cnk_meta_acls *acls);
/* Takes a reference, and returns the ACLs. NULL-safe. */
cnk_meta_acls *cnk_meta_acls_ref(cnk_meta_acls *acls);
/* Gives a reference back. NULL-safe. */
void cnk_meta_acls_unref(cnk_meta_acls *acls);
/* The next ACL that the filter fits, from *it on, which is 0 at first. NULL: there is no more. */
const cnk_acl *cnk_meta_acls_next(const cnk_meta_acls *acls, const cnk_acl *filter, size_t *it);
bool cnk_acl_host_is_good(cnk_text host);
const char *cnk_right_name(cnk_right right);                               /* "READ"; "?": there is no such one */
const char *cnk_resource_name(cnk_resource resource);                      /* "topic" */
size_t cnk_meta_acl_bytes(const cnk_acl *acl);                             /* of its record */
void cnk_meta_acl_write(const cnk_acl *acl, bool gone, cnk_writer *out);   /* the body of its record */
int cnk_meta_acl_read(cnk_reader *body, cnk_acl *ret_acl, bool *ret_gone); /* borrows the texts; ECORRUPT */

/* An unclean recovery leaves out so many, since the lost nodes may have used them. All are far below the leaps of backup/backup.h. */
#define CNK_META_STREAM_LEAP (UINT64_C(1) << 24)
#define CNK_META_PRODUCER_LEAP (INT64_C(1) << 32)
/* An empty partition's old end is unknown, so each recovery begins it 2^40 offsets later. */
#define CNK_META_EMPTY_OFFSET_BITS 40
#define CNK_META_DISMISSED_MAX CNK_META_NODES_MAX

typedef struct cnk_meta_dismissed { /* dismissed.c */
    uint32_t recoveries;
    uint64_t id; /* of the last recovery */
    uint8_t count;
    struct {
        cnk_voter who;
        uint64_t first_stream;
    } at[CNK_META_DISMISSED_MAX];
} cnk_meta_dismissed;

typedef struct cnk_meta_image {
    atomic_uint refs;
    uint64_t version; /* the index of the last entry applied */
    cnk_uuid cluster_id;
    cnk_uuid salt;     /* of the console's cookies, since the upgrade to CNK_META_KEYS_LEVEL; zero: none */
    cnk_uuid store_id; /* of the object store that has the segments; zero: none is recorded */
    bool store_tiers;  /* tiering has been on; it is recorded before the id */
    size_t topic_count;
    cnk_meta_topic *
        *by_name;           /* topic_count, sorted bytewise; with those that are being created, without deleted ones */
    size_t held_count;      /* topics that have partitions on the nodes: topic_count + deleted_count */
    cnk_meta_topic **by_id; /* held_count, sorted */
    cnk_meta_topic **by_stream; /* held_count, sorted by the stream of partition 0 */
    size_t closed_count;        /* of the held topics that only administrators may read */
    size_t deleted_count;
    cnk_meta_topic **by_deletion;   /* deleted_count: the topics that can be restored, the oldest deletion first */
    size_t deleted_partition_count; /* of these */
    int64_t backup_keep_ms;         /* object.store.backup.keep.ms of the cluster */
    size_t broker_count;
    cnk_meta_broker **brokers; /* sorted by node; only those for whom something is set */
    cnk_meta_nodes *nodes;     /* NULL: it is a single node */
    cnk_meta_users *users;     /* NULL: there has never been one */
    cnk_meta_remains *remains; /* likewise */
    cnk_meta_acls *acls;       /* likewise */
    cnk_meta_quotas *quotas;   /* NULL: nobody has one */
    int64_t next_producer_id;  /* the first id that no block holds */
    uint64_t next_stream;
    uint32_t epoch_floor;                 /* above the epochs of deleted topics; it numbers the recoveries */
    size_t partition_count;               /* of all topics, also deleted ones and those that are being created */
    uint32_t feature_level;               /* 1; what is newer has a feature of its own */
    uint16_t features[CNK_FEATURE_COUNT]; /* levels in force; 0: it is not */
    cnk_meta_dismissed dismissed;
    struct cnk_meta_groups *groups; /* group_config.h; NULL: no group has ever had options */
    cnk_group_settings group_defaults;
    struct cnk_meta_tokens *tokens;               /* tokens.h; NULL: there has never been one */
    struct cnk_meta_subscriptions *subscriptions; /* subscriptions.h; likewise */
    struct cnk_meta_logouts *logouts;             /* logouts.h; likewise */
    struct cnk_meta_rules *rules;                 /* rules.h; NULL: no leader has recorded any */
    struct {                                      /* the CHANGE record of the command that is being applied */
        int64_t at_ms;
        unsigned confirmed;
    } change;
} cnk_meta_image;

bool cnk_meta_is_dismissed(const cnk_meta_image *image, const cnk_voter *who);
/* True if a recovery has left the id out. Such a stream belongs to a topic whose metadata is lost. */
bool cnk_meta_stream_left_out(const cnk_meta_image *image, uint64_t stream);

/* The level of one of Kafka's features. */
static inline int cnk_meta_kafka_level(const cnk_meta_image *image, cnk_feature feature, int newest) {
    return image->features[feature] > 0 ? image->features[feature] - 1 : newest;
}

cnk_meta_image *cnk_meta_image_ref(cnk_meta_image *image); /* any thread; returns it */
void cnk_meta_image_unref(cnk_meta_image *image);          /* any thread; NULL-safe */

/* Topics that clients may see: NULL where there is none, or it is being created, or deleted. Borrowed from the image. */
const cnk_meta_topic *cnk_meta_topic_by_name(const cnk_meta_image *image, const char *name, size_t len);
const cnk_meta_topic *cnk_meta_topic_by_id(const cnk_meta_image *image, const cnk_uuid *id);
/* The value set on the topic itself; NULL: not set. */
const char *cnk_meta_topic_config(const cnk_meta_topic *topic, const char *name);

/* NULL: no node of the cluster has the id. Borrowed from the image. */
const cnk_meta_node *cnk_meta_node_find(const cnk_meta_image *image, int32_t id);
/* Those who have the partition's first entry in common. False: the topic is a single node's. */
bool cnk_meta_founders(const cnk_meta_topic *topic, int32_t partition, cnk_voters *ret_founders);
/* Is the node one of them, and has it only to write that entry to have the log's beginning? */
bool cnk_meta_may_found(const cnk_meta_topic *topic, int32_t partition, const cnk_voter *node);
/* NULL: the partition's replicas are those that it was made with. */
const cnk_meta_move *cnk_meta_move_of(const cnk_meta_topic *topic, int32_t partition);

/* What is set for the node, or for all of them. NULL: nothing. Borrowed from the image. */
const cnk_meta_broker *cnk_meta_broker_find(const cnk_meta_image *image, int32_t node);
const char *cnk_meta_broker_config(const cnk_meta_image *image, int32_t node, const char *name);

/* Users (users.c). PLAIN takes a credential of either mechanism. NULL: there is no such one. */
const cnk_credential *cnk_meta_user_find(const cnk_meta_image *image, cnk_text name, cnk_mechanism mechanism);
/* Returns a number that tells the user from deleted ones of that name, while the node runs. 0: there is no such user. */
uint64_t cnk_meta_user_created(const cnk_meta_image *image, cnk_text name);
void cnk_meta_user_write(const cnk_meta_user *user, cnk_writer *out); /* the body of its record, and back: ECORRUPT */
int cnk_meta_user_read(cnk_reader *body, cnk_meta_user *ret_user);

/* Returns Kafka's name of a quota, such as producer_byte_rate. */
const char *cnk_meta_quota_key(cnk_quota_kind kind);
/* Quotas (quotas.c). Names that are too long have none. */
bool cnk_meta_quota_name(cnk_meta_quota *quota, unsigned part, cnk_text name);
const cnk_meta_quota *cnk_meta_quota_find(const cnk_meta_quotas *quotas, const cnk_meta_quota *who); /* NULL: none */
/* The one that counts for the client of the user; 0: none does. *ret_shares: whoever has the same user, client, or both, shares it. */
double cnk_meta_quota_of(const cnk_meta_quotas *quotas, cnk_quota_kind kind, cnk_text user, cnk_text client,
                         unsigned *ret_shares);
double cnk_meta_quota_of_address(const cnk_meta_quotas *quotas, cnk_text address); /* its own, else the default; or 0 */
/* The body of its record; `changes` NULL: all values. And back: ECORRUPT. */
void cnk_meta_quota_write(const cnk_meta_quota *quota, const bool *changes, cnk_writer *out);
int cnk_meta_quota_read(cnk_reader *body, cnk_meta_quota *ret_quota, bool ret_changes[CNK_QUOTA_KINDS]);

/* It is online, and nothing is being added to it. */
static inline bool cnk_meta_topic_whole(const cnk_meta_topic *topic) {
    return topic->online && topic->partition_count == topic->partition_total;
}

/* Also topics that are being created. By id and by stream, also deleted ones. */
const cnk_meta_topic *cnk_meta_topic_any(const cnk_meta_image *image, const char *name, size_t len);
const cnk_meta_topic *cnk_meta_topic_any_by_id(const cnk_meta_image *image, const cnk_uuid *id);
const cnk_meta_topic *cnk_meta_topic_any_by_stream(const cnk_meta_image *image, uint64_t stream,
                                                   int32_t *ret_partition);

/* 0, or EINVALIDTOPIC with Kafka's sentence in err. */
int cnk_topic_name_check(const char *name, size_t len, chronik_error *err);

/* ---- the machine ------------------------------------------------------------------------------------------------ */

/* The metadata's state machine, on the shard of stream 1. It holds the committed image and, beside it, the head: the
 * image as it will be once everything proposed is committed. Commands are built and checked against the head, and
 * applied to it before they are proposed, so that their commit cannot fail. */
typedef struct cnk_meta cnk_meta;

typedef struct cnk_meta_options {
    /* The broker option that stands for a topic option's default; NULL: not set by the user. Borrowed for ever. */
    const char *(*broker_value)(void *arg, const char *broker_name);
    /* Commands have been committed; `image` is the new one, borrowed. Not called at recovery. */
    void (*published)(void *arg, cnk_meta_image *image);
    void *arg;
    int32_t node_id;                   /* whose options topics go by */
    bool stores;                       /* there is an object store, with tiering */
    bool tiering_unset;                /* that tiering is only the default: meta/tiering.h */
    int64_t (*wall_ms)(void *arg);     /* NULL: limits get no holds (rules.h) */
    int64_t grace_ms, change_grace_ms; /* see cnk_rules_grace_ms */
} cnk_meta_options;

int cnk_meta_new(const cnk_meta_options *options, cnk_meta **ret_meta);
void cnk_meta_free(cnk_meta *meta); /* NULL-safe */

/* The machine's part of the events of stream 1's replica (`arg` is the cnk_meta); `role` is passed on to the owner by
 * the owner's own table: copy this one and fill the rest. */
int cnk_meta_apply(void *meta, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
int cnk_meta_snapshot(void *meta, cnk_writer *out);
int cnk_meta_restore(void *meta, const uint8_t *state, size_t len, uint64_t applied_index);
int cnk_meta_received(void *meta, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
/* Makes the image for a commit up to the index. Call it before the commit's commands are applied. Returns 0 or ENOMEM. */
int cnk_meta_committing(cnk_meta *meta, uint64_t commit_index);
void cnk_meta_truncated(cnk_meta *meta, uint64_t last_index_kept);
/* Commands are taken from now on, or refused with ENOTCONTROLLER. At first they are taken. */
void cnk_meta_lead(cnk_meta *meta, bool leads);

/* After EUNSUPPORTED: what a later version has written, for people. */
const char *cnk_meta_newer(const cnk_meta *meta);

cnk_meta_image *cnk_meta_image_now(const cnk_meta *meta);  /* committed; borrowed */
cnk_meta_image *cnk_meta_image_head(const cnk_meta *meta); /* with what is proposed; borrowed */

/* A command: one or more changes that become true together. */
typedef struct cnk_meta_command {
    cnk_writer bytes;
} cnk_meta_command;

typedef struct cnk_meta_topic_spec {
    const char *name;
    size_t name_len;
    cnk_uuid id;
    bool internal;
    int32_t partition_count;
    const int32_t *replicas; /* partition_count rows of replica_counts[i] nodes each, one after the other */
    const uint8_t *replica_counts;
    const cnk_meta_config *configs; /* sorted by name, checked */
    size_t config_count;
} cnk_meta_topic_spec;

void cnk_meta_command_init(cnk_meta_command *command);
void cnk_meta_command_free(cnk_meta_command *command);
void cnk_meta_command_cluster(cnk_meta_command *command, const cnk_uuid *cluster_id);
void cnk_meta_command_store(cnk_meta_command *command, const cnk_uuid *store_id, bool tiers);
/* Streams are numbered by the command itself, from the head's next_stream on, in the order of the topics. */
void cnk_meta_command_topic(cnk_meta_command *command, const cnk_meta_image *head, uint64_t *next_stream,
                            const cnk_meta_topic_spec *spec);
/* Adds `count` partitions to a topic that is online; replicas as in a cnk_meta_topic_spec, streams as above. */
void cnk_meta_command_partitions(cnk_meta_command *command, const cnk_meta_image *head, uint64_t *next_stream,
                                 const cnk_uuid *topic_id, int32_t count, const int32_t *replicas,
                                 const uint8_t *replica_counts);
/* What a command from elsewhere says of the node, if that is all that it says. */
bool cnk_meta_command_is_node(const cnk_meta_command *command, int32_t node, cnk_meta_node *ret_node);
/* An unclean recovery: dismisses the directories, lets the counters leap, and upgrades the cluster. */
void cnk_meta_command_dismiss(cnk_meta_command *command, const cnk_meta_image *head, uint64_t id,
                              const cnk_node_set *lost, uint32_t epoch_floor);
/* Raises the epoch floor for a recovery (log/leap.c). It must come first in its command, since it repeats the head's counters. */
void cnk_meta_command_epoch_floor(cnk_meta_command *command, const cnk_meta_image *head, uint32_t epoch_floor);
void cnk_meta_command_node_gone(cnk_meta_command *command, int32_t node);
/* The partition is to be on these nodes. The move goes on from cnk_meta_move_begin. */
void cnk_meta_command_target(cnk_meta_command *command, const cnk_uuid *topic_id, const cnk_meta_list *replicas,
                             const cnk_meta_move *move);
/* Pins the partitions of `spec`, which the command has just made; `first` is the number of the first. */
void cnk_meta_command_pin(cnk_meta_command *command, const cnk_meta_image *head, const cnk_meta_topic_spec *spec,
                          int32_t first);
cnk_meta_move cnk_meta_move_begin(const cnk_meta_topic *topic, int32_t partition);
void cnk_meta_move_left(cnk_meta_move *move,
                        const cnk_meta_list *replicas); /* whoever is not among them has not stayed */
/* A node of the cluster, in place of what was known of it. */
void cnk_meta_command_node(cnk_meta_command *command, const cnk_meta_node *node);
/* The topic's own configurations from now on, all of them; sorted by name, checked. retention_set: somebody has just changed its
 * retention, so that its records expire whoever made it. */
void cnk_meta_command_configs(cnk_meta_command *command, const cnk_uuid *topic_id, const cnk_meta_config *configs,
                              size_t config_count, bool retention_set);
/* A user's credential as cnk_meta_user_write has written it. */
void cnk_meta_command_user(cnk_meta_command *command, cnk_text body);
/* An ACL as cnk_meta_acl_write has written it. */
void cnk_meta_command_acl(cnk_meta_command *command, cnk_text body);
void cnk_meta_command_quota(cnk_meta_command *command, cnk_text body);
/* Who has made these partitions, behind the record that makes them. Maker 0 writes nothing. */
void cnk_meta_command_maker(cnk_meta_command *command, const cnk_uuid *topic_id, int32_t first, int32_t count,
                            uint64_t maker);

/* The options that are set for the node from now on, all of them, or for all nodes; sorted by name, checked. */
void cnk_meta_command_broker_configs(cnk_meta_command *command, int32_t node, const cnk_meta_config *configs,
                                     size_t config_count);
void cnk_meta_command_feature(cnk_meta_command *command, cnk_feature feature, uint16_t level);
/* The topic, or the partitions added to it: visible from now on. */
void cnk_meta_command_online(cnk_meta_command *command, const cnk_uuid *topic_id);
/* Dates the ONLINE before it, which shows the partitions that were added to the topic. */
void cnk_meta_command_growth(cnk_meta_command *command, const cnk_meta_topic *topic, int64_t now_ms);
/* Nothing is left of the topic in the object store. */
void cnk_meta_command_remains_gone(cnk_meta_command *command, const cnk_meta_remain *remain);
/* Removes the topic for good, whether it is visible or deleted already. */
void cnk_meta_command_delete(cnk_meta_command *command, const cnk_uuid *topic_id, uint32_t epoch_floor, int64_t now_ms);
void cnk_meta_command_producer_block(cnk_meta_command *command, int64_t next_producer_id);

/* Applies the command to the head and proposes it: 0 and the index whose commit makes it true; ENOMEM, ETOOLARGE,
 * ECORRUPT (the command does not fit the head), ENOTCONTROLLER (the replica refuses), what the replica says. With an
 * error nothing has changed. Frees nothing. */
int cnk_meta_propose(cnk_meta *meta, cnk_replica *replica, const cnk_meta_command *command, uint64_t *ret_index);

/* Does a topic with the name exist, or one whose name differs in '.' and '_' only (Kafka refuses both)? NULL: none. */
const cnk_meta_topic *cnk_meta_topic_collision(const cnk_meta_image *image, const char *name, size_t len);

/* The value in force for a topic's option: the first that there is of the topic's own, what is set for this node and for
 * all of them, what the node was started with, the default. */
const char *cnk_meta_option_value(const cnk_meta_image *image, const cnk_meta_options *options,
                                  const cnk_meta_config *configs, size_t config_count, const cnk_topic_option *option);
/* Do the options that a topic has, each of them good, go together? 0, or EINVALIDCONFIG with Kafka's sentence in err. */
int cnk_topic_options_agree(const cnk_meta_image *image, const cnk_meta_options *options,
                            const cnk_meta_config *configs, size_t config_count, chronik_error *err);
/* The same of a broker's options, were these set for the node, or for all. EINVALIDREQUEST. */
int cnk_broker_options_agree(const cnk_meta_image *image, const cnk_meta_options *options, int32_t node,
                             const cnk_meta_config *configs, size_t config_count, chronik_error *err);
/* Sets the topic's `settings` from its own options and the broker's. */
void cnk_meta_topic_resolve(cnk_meta_topic *topic, const cnk_meta_image *image, const cnk_meta_options *options);
/* The value in force for a broker's option; NULL: nobody has set it. */
const char *cnk_meta_broker_value(const cnk_meta_image *image, const cnk_meta_options *options, const char *name);

#endif
