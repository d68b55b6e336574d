/* What the files of this module share: requests, answers, connections. Everything is the shard thread's. */
#ifndef CNK_KAFKA_INTERNAL_H
#define CNK_KAFKA_INTERNAL_H

#include <string.h>

#include "broker/core/broker.h"
#include "broker/kafka/budget.h"
#include "broker/kafka/conn.h"
#include "broker/protocol/errors.h"
#include "broker/protocol/message.h"
#include "broker/protocol/messages.h"
#include "platform/base/assert.h"
#include "platform/base/holdings.h"
#include "platform/base/list.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"

/* Named limits (T8); those of cnk_kafka_options stand there. */
#define CNK_KAFKA_PINNED_BYTES_MAX                                                                                     \
    (4u << 20)                             /* of one connection's frames; beyond it none begins, and its peer waits */
#define CNK_KAFKA_SMALL_FRAME_BYTES 16384u /* frames up to it are not reserved from a budget */
#define CNK_KAFKA_BACKLOG_MAX 16384u       /* bytes read while nothing can begin, so that a close is noticed */
#define CNK_KAFKA_BACKLOGS_BYTES_MAX                                                                                   \
    (64u << 20)                          /* of a shard's backlogs, as far as they are larger: beyond it, close */
#define CNK_KAFKA_BULK_READ_BYTES 16384u /* read at a time between large frames: what follows a header is copied */
#define CNK_KAFKA_SPARES_MAX 16          /* buffers of large frames kept for reuse, … */
#define CNK_KAFKA_SPARE_CAPACITY_MAX (2u << 20) /* … of up to this size, while there are connections */
#define CNK_KAFKA_CROWD_LOOK_MS 2000 /* while somebody waits for memory: how often it is seen who keeps it, … */
#define CNK_KAFKA_CROWD_ANSWER_BYTES 65536u /* … and the unsent bytes from which on an answer counts */
#define CNK_KAFKA_TURN_REQUESTS 32          /* begun on one connection before others have their turn, … */
#define CNK_KAFKA_TURN_REQUESTS_MIN 4       /* … and shared with all whose turn is over, but no fewer */
#define CNK_KAFKA_POOL_MAX 128              /* requests kept for reuse */
#define CNK_KAFKA_ARENA_CHUNK 4096u
#define CNK_KAFKA_ARENA_BASE (256u << 10)       /* a request may use it, and … */
#define CNK_KAFKA_ARENA_FACTOR 16u              /* … so many bytes for each byte of its frame */
#define CNK_KAFKA_OUT_KEPT_BYTES 65536u         /* an answer's buffer is kept for reuse up to this size */
#define CNK_KAFKA_LOCKED_BYTES_MAX (512u << 10) /* of a frame before a login, as Kafka's */
#define CNK_KAFKA_ANSWER_BYTES_MAX INT32_MAX
#define CNK_KAFKA_FETCH_BYTES_MAX 57671680u /* Kafka's fetch.max.bytes of the broker */
#define CNK_KAFKA_AUTO_CREATE_MS 10000
#define CNK_KAFKA_ALTER_MS 30000         /* a change of configurations, whose request has no timeout */
#define CNK_KAFKA_SESSION_IDLE_MS 120000 /* unused for so long, a session makes room for another; Kafka's figure */
/* In one request; more closes the connection. */
#define CNK_KAFKA_DESCRIBE_RESOURCES_MAX 10000
#define CNK_KAFKA_LIST_PARTS_MAX 100000
#define CNK_KAFKA_METADATA_TOPICS_MAX 100000
#define CNK_KAFKA_COORDINATOR_KEYS_MAX 10000
#define CNK_KAFKA_GROUPS_MAX 10000
#define CNK_KAFKA_OFFSETS_MAX 100000
#define CNK_KAFKA_PROTOCOLS_MAX 1000
#define CNK_KAFKA_MEMBERS_MAX 100000

typedef struct cnk_kafka_request cnk_kafka_request;
typedef struct cnk_kafka_login cnk_kafka_login;

/* ---- the table of what is offered ------------------------------------------------------------------------------- */

typedef struct cnk_kafka_needs { /* to be allowed; apis.c */
    uint8_t resource;            /* cnk_resource; 0: nothing */
    uint8_t right;               /* to it */
    uint8_t of_topics;           /* to the topics of the request; 0: none */
} cnk_kafka_needs;

typedef struct cnk_kafka_api {
    int16_t key, version_min, version_max;
    bool in_place; /* the handler copies what it keeps of the frame, or pins it; else the frame is kept for it */
    bool changes_metadata; /* it gets only the rights that all nodes give */
    cnk_kafka_needs needs;
    int (*deny)(cnk_kafka_request *r); /* in its place, where the request as a whole is denied */
    const cnk_kafka_message *request, *response;
    /* CNK_DONE: answered. CNK_PENDING: cnk_kafka_request_finish will be called later, never from inside. Negative: the
     * connection is closed. */
    int (*handle)(cnk_kafka_request *r);
} cnk_kafka_api;

extern const cnk_kafka_api cnk_kafka_apis[];
extern const size_t cnk_kafka_api_count;
const cnk_kafka_api *cnk_kafka_api_find(int16_t key); /* NULL: not offered */

typedef struct cnk_kafka_feature {
    const char *name;
    int16_t min, max;   /* supported; if they are equal, the level is fixed and not stored */
    cnk_feature stored; /* its level: the newest, until UpdateFeatures sets another */
    bool served;        /* all APIs of the feature are: else it is not offered */
} cnk_kafka_feature;

extern const cnk_kafka_feature cnk_kafka_features[];
extern const size_t cnk_kafka_feature_count;
/* Is the feature told to a client of this ApiVersions version? Below 4, one whose minimum is 0 is not (KAFKA-17492). */
bool cnk_kafka_feature_shown(const cnk_kafka_feature *f, int version);

int cnk_kafka_handle_add_offsets_to_txn(cnk_kafka_request *r);
int cnk_kafka_handle_add_partitions_to_txn(cnk_kafka_request *r);
int cnk_kafka_handle_add_raft_voter(cnk_kafka_request *r);
int cnk_kafka_handle_alter_client_quotas(cnk_kafka_request *r);
int cnk_kafka_handle_alter_configs(cnk_kafka_request *r);
int cnk_kafka_handle_alter_partition_reassignments(cnk_kafka_request *r);
int cnk_kafka_handle_alter_replica_log_dirs(cnk_kafka_request *r);
int cnk_kafka_handle_alter_user_scram_credentials(cnk_kafka_request *r);
int cnk_kafka_handle_api_versions(cnk_kafka_request *r);
int cnk_kafka_handle_consumer_group_describe(cnk_kafka_request *r);
int cnk_kafka_handle_consumer_group_heartbeat(cnk_kafka_request *r);
int cnk_kafka_handle_create_acls(cnk_kafka_request *r);
int cnk_kafka_handle_create_delegation_token(cnk_kafka_request *r);
int cnk_kafka_handle_create_partitions(cnk_kafka_request *r);
int cnk_kafka_handle_create_topics(cnk_kafka_request *r);
int cnk_kafka_handle_delete_acls(cnk_kafka_request *r);
int cnk_kafka_handle_delete_groups(cnk_kafka_request *r);
int cnk_kafka_handle_delete_records(cnk_kafka_request *r);
int cnk_kafka_handle_delete_topics(cnk_kafka_request *r);
int cnk_kafka_handle_describe_acls(cnk_kafka_request *r);
int cnk_kafka_handle_describe_client_quotas(cnk_kafka_request *r);
int cnk_kafka_handle_describe_cluster(cnk_kafka_request *r);
int cnk_kafka_handle_describe_configs(cnk_kafka_request *r);
int cnk_kafka_handle_describe_delegation_token(cnk_kafka_request *r);
int cnk_kafka_handle_describe_groups(cnk_kafka_request *r);
int cnk_kafka_handle_describe_log_dirs(cnk_kafka_request *r);
int cnk_kafka_handle_describe_producers(cnk_kafka_request *r);
int cnk_kafka_handle_describe_quorum(cnk_kafka_request *r);
int cnk_kafka_handle_describe_topic_partitions(cnk_kafka_request *r);
int cnk_kafka_handle_describe_transactions(cnk_kafka_request *r);
int cnk_kafka_handle_describe_user_scram_credentials(cnk_kafka_request *r);
int cnk_kafka_handle_elect_leaders(cnk_kafka_request *r);
int cnk_kafka_handle_end_txn(cnk_kafka_request *r);
int cnk_kafka_handle_expire_delegation_token(cnk_kafka_request *r);
int cnk_kafka_handle_fetch(cnk_kafka_request *r);
int cnk_kafka_handle_find_coordinator(cnk_kafka_request *r);
int cnk_kafka_handle_get_telemetry_subscriptions(cnk_kafka_request *r);
int cnk_kafka_handle_heartbeat(cnk_kafka_request *r);
int cnk_kafka_handle_incremental_alter_configs(cnk_kafka_request *r);
int cnk_kafka_handle_init_producer_id(cnk_kafka_request *r);
int cnk_kafka_handle_join_group(cnk_kafka_request *r);
int cnk_kafka_handle_leave_group(cnk_kafka_request *r);
int cnk_kafka_handle_list_config_resources(cnk_kafka_request *r);
int cnk_kafka_handle_list_groups(cnk_kafka_request *r);
int cnk_kafka_handle_list_offsets(cnk_kafka_request *r);
int cnk_kafka_handle_list_partition_reassignments(cnk_kafka_request *r);
int cnk_kafka_handle_list_transactions(cnk_kafka_request *r);
int cnk_kafka_handle_metadata(cnk_kafka_request *r);
int cnk_kafka_handle_offset_commit(cnk_kafka_request *r);
int cnk_kafka_handle_share_group_heartbeat(cnk_kafka_request *r);
int cnk_kafka_handle_share_group_describe(cnk_kafka_request *r);
int cnk_kafka_handle_describe_share_group_offsets(cnk_kafka_request *r);
int cnk_kafka_handle_alter_share_group_offsets(cnk_kafka_request *r);
int cnk_kafka_handle_delete_share_group_offsets(cnk_kafka_request *r);
int cnk_kafka_handle_streams_group_heartbeat(cnk_kafka_request *r);
int cnk_kafka_handle_streams_group_describe(cnk_kafka_request *r);
int cnk_kafka_handle_streams_group_topology_description_update(cnk_kafka_request *r);
int cnk_kafka_handle_offset_delete(cnk_kafka_request *r);
int cnk_kafka_handle_offset_fetch(cnk_kafka_request *r);
int cnk_kafka_handle_offset_for_leader_epoch(cnk_kafka_request *r);
int cnk_kafka_handle_produce(cnk_kafka_request *r);
int cnk_kafka_handle_push_telemetry(cnk_kafka_request *r);
int cnk_kafka_handle_remove_raft_voter(cnk_kafka_request *r);
int cnk_kafka_handle_renew_delegation_token(cnk_kafka_request *r);
int cnk_kafka_handle_sasl_authenticate(cnk_kafka_request *r);
int cnk_kafka_handle_sasl_handshake(cnk_kafka_request *r);
int cnk_kafka_handle_share_acknowledge(cnk_kafka_request *r);
int cnk_kafka_handle_share_fetch(cnk_kafka_request *r);
int cnk_kafka_handle_sync_group(cnk_kafka_request *r);
int cnk_kafka_handle_txn_offset_commit(cnk_kafka_request *r);
int cnk_kafka_handle_unregister_broker(cnk_kafka_request *r);
int cnk_kafka_handle_unregister_controller(cnk_kafka_request *r);
int cnk_kafka_handle_update_features(cnk_kafka_request *r);
int cnk_kafka_handle_write_txn_markers(cnk_kafka_request *r);

/* ---- memory that was received ----------------------------------------------------------------------------------- */

typedef struct cnk_kafka_chunk {
    uint32_t refs;
    bool shared;  /* counts against chunks_max */
    bool frame;   /* one frame's alone */
    bool backlog; /* counts in backlog_bytes */
    bool skimmed; /* a Produce request without its records: produce_skim.h */
    cnk_kafka *kafka;
    cnk_kafka_budget *budget; /* that `reserved` goes back to; NULL: none */
    cnk_kafka_claim reserved;
    struct cnk_kafka_loan *loan; /* may be NULL */
    size_t capacity;
    uint8_t data[];
} cnk_kafka_chunk;

void cnk_kafka_chunk_unref(cnk_kafka_chunk *chunk); /* NULL-safe */

/* ---- requests and answers --------------------------------------------------------------------------------------- */

/* One piece of an answer: bytes of `out`, or memory that the operation lends until `release`. */
typedef struct cnk_kafka_piece {
    size_t from, len; /* in out.data, where iov is NULL; else len is the sum */
    const struct iovec *iov;
    size_t iov_count;
} cnk_kafka_piece;

struct cnk_kafka_request {
    cnk_list node; /* the connection's requests, in order */
    cnk_kafka_conn *conn;
    const cnk_kafka_api *api;
    int16_t version;
    int32_t correlation_id;
    bool answered;
    bool quotas;             /* there were some when it began; else it is not charged */
    bool throttled;          /* throttle.c: it has been charged */
    int32_t throttle_ms;     /* that the client is told to wait */
    uint64_t throttle_ns;    /* likewise */
    uint64_t thread_ns;      /* of the shard's thread that it has taken; only where there are quotas */
    uint64_t ended_ns;       /* where the operation has looked at the clock at its end; else 0 */
    cnk_kafka_chunk *home;   /* where the frame lies, while the handler runs */
    cnk_kafka_chunk *pinned; /* kept until the request is done, or needs it no longer */
    size_t frame_len;        /* without the length's four bytes */
    cnk_reader body;         /* the frame after its header */
    cnk_arena arena;
    cnk_context context;
    struct cnk_kafka_fault *fault; /* NULL unless a test's controls have a say in it */
    /* the answer: `out` starts with the frame's length */
    cnk_writer out;
    cnk_kafka_piece *pieces;
    size_t piece_count, piece_max, piece_from;
    uint64_t answer_bytes; /* 0: nothing is sent */
    /* the handler's */
    void *op;
    void (*cancel)(cnk_kafka_request *r);  /* while it runs: makes it finish soon, maybe from inside */
    void (*release)(cnk_kafka_request *r); /* after its answer was sent, or dropped; once; may be NULL */
};

/* Zeroed memory that lives as long as the request; NULL: out of memory, or over the request's limit. */
cnk_view cnk_kafka_request_view(const cnk_kafka_request *r); /* the metadata as it may see them; until it returns */
void *cnk_kafka_request_alloc(cnk_kafka_request *r, size_t count, size_t size);
/* A copy of the text in such memory. False: out of memory. */
bool cnk_kafka_request_text(cnk_kafka_request *r, cnk_kafka_string from, cnk_text *ret_text);
/* A text in such memory. Null: out of memory. */
cnk_kafka_string cnk_kafka_request_print(cnk_kafka_request *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
int cnk_kafka_request_decode(cnk_kafka_request *r, void *ret_message);
void cnk_kafka_request_pin(cnk_kafka_request *r);   /* the frame stays where it is until the request is done, … */
void cnk_kafka_request_unpin(cnk_kafka_request *r); /* … or needs it no longer: from the loop, not from the handler */
/* For CNK_PENDING: it is answered (0), or the connection must be closed (negative). Nothing may touch r afterwards. */
void cnk_kafka_request_finish(cnk_kafka_request *r, int code);

/* The answer, whole: 0, or an error, for which the connection is closed. */
int cnk_kafka_answer(cnk_kafka_request *r, const void *message);
/* The same, of another version than the request's. */
int cnk_kafka_answer_version(cnk_kafka_request *r, int version, const void *message);
/* The answer by hand: begin writes the header, then r->out, and pieces between, then end. */
int cnk_kafka_answer_begin(cnk_kafka_request *r, size_t slices_max);
int cnk_kafka_answer_slices(cnk_kafka_request *r, const struct iovec *iov, size_t iov_count, size_t bytes);
int cnk_kafka_answer_end(cnk_kafka_request *r);

static inline cnk_kafka_string cnk_kafka_string_from(cnk_text t) {
    return t.p ? (cnk_kafka_string){t.p, (int32_t)t.len} : CNK_KAFKA_STRING_NULL;
}

cnk_shard *cnk_kafka_request_shard(const cnk_kafka_request *r);
int32_t cnk_kafka_node_id(const cnk_kafka_request *r);
const char *cnk_kafka_rack(const cnk_kafka_request *r); /* NULL: none */
/* The address that clients of this connection are told (K10). */
void cnk_kafka_advertised(const cnk_kafka_request *r, cnk_kafka_string *ret_host, int32_t *ret_port);

/* brokers.c: the nodes that clients may be sent to. Strings are borrowed for the answer. */
typedef struct cnk_kafka_broker {
    int32_t id, port;
    cnk_kafka_string host, rack;
} cnk_kafka_broker;
/* The topics that a response has beside its brokers. */
typedef enum cnk_kafka_listing { CNK_KAFKA_NO_TOPICS, CNK_KAFKA_ALL_TOPICS, CNK_KAFKA_NAMED_TOPICS } cnk_kafka_listing;
size_t cnk_kafka_brokers(const cnk_kafka_request *r, cnk_kafka_listing listing,
                         cnk_kafka_broker *ret_brokers); /* at most CNK_META_NODES_MAX, by id */
size_t cnk_kafka_fenced_brokers(const cnk_kafka_request *r,
                                cnk_kafka_broker *ret_brokers); /* the ones that a list without topics omits */
bool cnk_kafka_broker_find(const cnk_kafka_request *r, int32_t id,
                           cnk_kafka_broker *ret_broker); /* false: unknown, or down */
/* The answer names nobody who leads. If the others may go on without this node, the connection ends behind it. */
void cnk_kafka_send_on(cnk_kafka_request *r);
int32_t cnk_kafka_controller(const cnk_kafka_request *r);
bool cnk_kafka_lacks_listener(const cnk_kafka_request *r, int32_t id); /* the node has none for this client */
cnk_leader cnk_kafka_leader(const cnk_kafka_request *r,
                            const cnk_meta_partition *partition); /* id -1: none that is up */
typedef struct cnk_kafka_replica_sets {
    int32_t *all, *in_sync;
    int32_t count, in_sync_count;
} cnk_kafka_replica_sets;
/* While the partition moves: the new ones, then the old ones that it is to leave. */
int cnk_kafka_replicas(cnk_kafka_request *r, const cnk_meta_topic *topic, int32_t partition,
                       cnk_kafka_replica_sets *ret_sets);

/* ---- rights (rights.c) ------------------------------------------------------------------------------------------ */

/* May whoever has sent the request do so? No is written down. */
bool cnk_kafka_may(const cnk_kafka_request *r, cnk_right right, cnk_resource resource, cnk_kafka_string name);
bool cnk_kafka_may_all(const cnk_kafka_request *r, cnk_right right); /* … to the cluster */
bool cnk_kafka_may_ask(const cnk_kafka_request *r);                  /* … what the request as a whole needs of it */
/* The same, where no is nothing but left out. */
static inline bool cnk_kafka_may_see(const cnk_kafka_request *r, cnk_right right, cnk_resource resource,
                                     cnk_kafka_string name) {
    return !r->context.asker ||
           cnk_shard_may_use(&r->context, right, resource, (cnk_text){name.data, (size_t)name.len});
}
/* Gives the connection of a known user an asker if the node restricts users. 0 or ENOMEM. */
int cnk_kafka_add_asker(cnk_kafka_request *r);
/* Leaves the request only the rights that all nodes give. 0 or ENOMEM. */
int cnk_kafka_narrow_rights(cnk_kafka_request *r);
/* Are there ACLs at all? */
static inline bool cnk_kafka_has_rights(const cnk_kafka_request *r) {
    return r->context.asker && r->context.asker->authorizer->enforced;
}
int cnk_kafka_handle_denied(cnk_kafka_request *r); /* handle_denied.c */
bool cnk_kafka_may_create(const cnk_kafka_request *r, cnk_kafka_string topic);
int32_t cnk_kafka_cluster_operations(const cnk_kafka_request *r); /* none, where he may not even describe it */
/* Which of these operations he may do: bits, as answers have them. */
int32_t cnk_kafka_operations(const cnk_kafka_request *r, cnk_resource resource, cnk_kafka_string name, int32_t all);
/* Why cnk_shard_view_topic has found nothing. */
int16_t cnk_kafka_missing(const cnk_view *view, cnk_text name, const cnk_uuid *id);
/* Tells the audit log of a change that admin/audit.c does not see. */
void cnk_kafka_changed(const cnk_kafka_request *r, cnk_resource resource, cnk_text name, cnk_text detail);
/* Kafka's clients write 0 for what they do not know; it closes the connection. */
static inline bool cnk_kafka_acl_is_known(const cnk_acl *a) {
    return a->resource != 0 && a->pattern != 0 && a->right != 0 && a->permission != 0;
}

/* Authorised operations, as long as everything is allowed: the bits of AclOperation for topics and for the cluster. */
#define CNK_KAFKA_TOPIC_OPERATIONS 0xdf8
#define CNK_KAFKA_CLUSTER_OPERATIONS 0x1fa0
#define CNK_KAFKA_GROUP_OPERATIONS 0xd48 /* as Kafka 4.4 */
#define CNK_KAFKA_OPERATIONS_UNASKED INT32_MIN

/* What Kafka says to whoever asks about access control lists where no authorizer is configured. */
#define CNK_KAFKA_NO_AUTHORIZER "No Authorizer is configured"

/* ---- requests to coordinators ----------------------------------------------------------------------------------- */

/* The calls of one request; the first member of the handler's state, and its r->op. */
typedef struct cnk_kafka_groups {
    cnk_kafka_request *request;
    cnk_group_call *calls;
    size_t count, open, started;
    int (*answer)(cnk_kafka_request *r);
    bool (*goes_on)(
        cnk_kafka_request *r); /* optional, before the answer. After true, the handler finishes the request */
} cnk_kafka_groups;

/* Zeroed calls with context and version. 0 or ENOMEM. */
int cnk_kafka_groups_alloc(cnk_kafka_request *r, cnk_kafka_groups *g, size_t count,
                           int (*answer)(cnk_kafka_request *r));
/* Starts those whose call.error is 0, and answers when all are over: what a handler returns. */
int cnk_kafka_groups_start(cnk_kafka_request *r, cnk_kafka_groups *g);
bool cnk_kafka_may_group(const cnk_kafka_request *r, cnk_text group); /* what the request needs */
static inline cnk_text cnk_kafka_text_of_bytes(cnk_kafka_bytes b) {
    return (cnk_text){b.len < 0 ? NULL : b.data ? (const char *)b.data : "", b.len < 0 ? 0 : (size_t)b.len};
}
static inline cnk_kafka_bytes cnk_kafka_bytes_from(cnk_text t) {
    return (cnk_kafka_bytes){(const uint8_t *)t.p, (int32_t)t.len}; /* null: empty */
}
/* As cnk_kafka_error, in codes that clients of coordinators retry. */
int16_t cnk_kafka_group_error(int code);

/* The same for transactional ids. */
typedef struct cnk_kafka_txns {
    cnk_kafka_request *request;
    cnk_txn_call *calls;
    size_t count, open;
    int (*answer)(cnk_kafka_request *r);
} cnk_kafka_txns;

int cnk_kafka_txns_alloc(cnk_kafka_request *r, cnk_kafka_txns *t, size_t count, int kind,
                         int (*answer)(cnk_kafka_request *r));
int cnk_kafka_txns_start(cnk_kafka_request *r, cnk_kafka_txns *t);
bool cnk_kafka_may_txn(const cnk_kafka_request *r, cnk_text id); /* likewise */
int16_t cnk_kafka_txn_error(int code, bool knows_fenced);        /* whether the request's version has PRODUCER_FENCED */

/* ---- by hand ---------------------------------------------------------------------------------------------------- */

/* A Produce request: topics, and their parts in one array, in the request's order. */
typedef struct cnk_kafka_produce_topic {
    cnk_kafka_string name; /* null from version 13 on */
    cnk_uuid id;
    uint32_t first, count; /* of the parts */
} cnk_kafka_produce_topic;

typedef struct cnk_kafka_produce_request {
    cnk_kafka_string transactional_id;
    int16_t acks;
    int32_t timeout_ms;
    uint32_t topic_count, part_count;
    cnk_kafka_produce_topic *topics;
    cnk_produce_part *parts; /* topic, topic_id, partition, data, len are filled */
} cnk_kafka_produce_request;

/* Records, and the transactional id, are slices of the input; names are copied. 0, EPROTO, ENOMEM. */
int cnk_kafka_produce_decode(cnk_reader *r, int version, cnk_arena *arena, cnk_kafka_produce_request *ret_request);

/* A Fetch response: the same shape. */
typedef struct cnk_kafka_fetch_topic {
    cnk_kafka_string name;
    cnk_uuid id;
    size_t first, count;
} cnk_kafka_fetch_topic;

typedef struct cnk_kafka_fetch_answer {
    int16_t error;
    int32_t session_id; /* 0: none */
    bool read_committed, lists_keys;
    bool refused; /* the request as a whole, before anything was read */
    const cnk_kafka_fetch_topic *topics;
    size_t topic_count;
    const cnk_fetch_part *parts;
    int32_t node_id; /* of the endpoint that is told where a part says who leads it */
    cnk_kafka_string host, rack;
    int32_t port;
} cnk_kafka_fetch_answer;

/* Writes the response; where record data goes, calls `slices` for the part, which adds part->bytes bytes by reference.
 * What `slices` and the writer return. */
int cnk_kafka_fetch_encode(const cnk_kafka_fetch_answer *a, int version, cnk_writer *w,
                           int (*slices)(void *arg, const cnk_fetch_part *part), void *arg);

/* ---- the shard's part, and connections -------------------------------------------------------------------------- */

typedef struct cnk_kafka_sessions { /* session.h */
    cnk_map by_id;
    cnk_list lru, ended;        /* ended: still in use */
    cnk_rng rng;                /* ids */
    cnk_counter bytes, refused; /* any thread may read; refused: clients that went on without one */
    uint32_t slots;
    cnk_holdings held_slots, held_bytes; /* of tenants */
} cnk_kafka_sessions;

struct cnk_kafka {
    cnk_shard *shard;
    const chronik_loop *loop;
    cnk_kafka_options options;
    char *advertised_host, *rack;
    cnk_kafka_budget produce, control;
    size_t loan_count;
    cnk_kafka_chunk *chunk; /* the one that is being received into; NULL: none yet */
    cnk_kafka_chunk *spares[CNK_KAFKA_SPARES_MAX];
    size_t spare_count, spare_bytes; /* the one that was used last comes last */
    size_t chunk_count, conn_count, pool_count;
    unsigned over_count; /* connections that wait for their next turn */
    size_t backlog_bytes;
    cnk_list pool; /* requests for reuse */
    cnk_kafka_sessions sessions;
    cnk_list conns;
    cnk_list bodies;      /* connections within a frame's body, the longest without progress first */
    chronik_timer *timer; /* for the first of them, and for crowd_at_ns */
    cnk_list logins;      /* login.c: those whose password waits for its turn, … */
    uint64_t login_round; /* … the round of the last that had it, … */
    unsigned hashing;     /* … and how many have it now */
    cnk_list muted;       /* connections that have had more than their quota */
    uint64_t crowd_at_ns; /* somebody waits for memory: when to see who keeps it; UINT64_MAX: nobody does */
    bool reads_wait;      /* for buffers of cold reads, since the last look */
};

typedef enum receive_to { RECEIVE_NOWHERE, RECEIVE_CHUNK, RECEIVE_FRAME, RECEIVE_BACKLOG } receive_to;

struct cnk_kafka_conn {
    cnk_list node;           /* in kafka->conns */
    cnk_list muted_node;     /* in kafka->muted */
    uint64_t muted_until_ns; /* … until then */
    uint64_t acquires_at_ns; /* its quota lets a ShareFetch lock records from then on */
    cnk_kafka *kafka;
    const struct cnk_test_hooks *test; /* NULL without the controls for tests */
    uint64_t id;
    char *listener;
    chronik_address peer, local;
    cnk_kafka_guest *guest;        /* NULL: it came through the listener */
    const cnk_kafka_door *door;    /* NULL: one that says nothing */
    const char *called;            /* by this host; NULL, or "": nobody knows */
    struct cnk_kafka_login *login; /* NULL: none is under way */
    cnk_text principal;            /* who has logged in; ours */
    uint64_t login_end_ns;         /* when that login expires; 0: never */
    uint64_t tenant;               /* shard/rights.h */
    cnk_asker *asker;              /* where rights are checked; ours */
    cnk_asker *cluster_asker;      /* once another node has been stricter; ours */
    bool locked;                   /* until then, where one has to; login.h */
    bool bare;                     /* what comes are tokens without a header */
    bool expired;                  /* a request came after login_end_ns */
    uint8_t mechanism;             /* of the login */
    bool delegated;                /* the login was with a delegation token, … */
    cnk_uuid token_id;             /* … this one */
    bool stored_user;              /* the login was with a password from the metadata */
    uint64_t login_key;            /* with a JWT: the fingerprint of its key; of a stored user: its `created` */
    uint64_t login_checked;        /* the last version of the metadata, or of the keys, that had this user or key */
    const char *withdrawn;         /* a constant that says why the login counts no more; else NULL */
    bool deletes_topics;           /* it has sent DeleteTopics */
    uint64_t withheld_name;        /* the hash of a new topic's name, which Metadata calls unknown … */
    uint64_t withheld_until_ns;    /* … until then */
    uint32_t frame_bytes_max;
    void (*wake)(void *arg);
    void *wake_arg;
    bool woken, closed, must_close, muted, pumping, pump_again;
    cnk_kafka_why why; /* it must be closed */
    bool refused;      /* … for a request that is not offered: its API and version */
    int16_t refused_key, refused_version;
    size_t refused_limit;          /* … or has more elements than this; 0: it has not */
    const char *refused_mechanism; /* … for a mechanism that is switched off; constant */
    bool abandoned;                /* closes at once: its peer does not take the answers that are due */
    bool peer_left;                /* the peer has ended the connection before the broker wanted to */
    unsigned turn_left;            /* requests that may begin in this turn */
    unsigned calls;                /* owner's calls under way: no wake from inside */
    /* receiving: a prefix, then a frame of our own; or frames in the chunk; what cannot begin yet in the backlog */
    receive_to to;
    uint8_t prefix[8];
    uint32_t prefix_len;
    struct cnk_kafka_skim *skim; /* NULL unless the frame exceeds the memory budget */
    cnk_kafka_chunk *frame;
    size_t frame_len, frame_filled; /* without the length's four bytes */
    bool frame_waiting;             /* for the budget */
    cnk_kafka_waiter waiter;
    cnk_kafka_budget *waiting_for;
    struct cnk_kafka_loan *loan; /* until the frame takes it; may be NULL */
    cnk_kafka_chunk *backlog;
    size_t backlog_start, backlog_len;
    bool bulk;                      /* the last frame was large */
    bool many;                      /* the last turn was not enough: no large reads, most of which would be copied */
    cnk_list body_node;             /* in kafka->bodies */
    uint64_t progress_ns, frame_ns; /* when the body moved last; when its frame was made */
    /* requests and answers */
    cnk_list requests;
    size_t request_count, running, running_produce;
    size_t pinned_bytes; /* of frames that requests have pinned: for Produce, those that wait for room in the WAL */
    uint64_t unsent, bytes_sent, answers_sent;
    uint64_t look_ns, look_answers, look_sent; /* the last look at the answer in front: when, which, bytes_sent then */
    size_t sent_piece, sent_iov, sent_offset;  /* within the first request */
    struct {                                   /* the partition that comes first in the next fetch without a session */
        uint32_t index, topic_hash;
        int32_t partition;
    } fetch_turn;
    struct cnk_kafka_share_session *share_sessions; /* share_session.h */
    char software[48], software_version[48];        /* as ApiVersions has named them; "": it has not */
    bool has_asked_versions;
    cnk_net_label client_id; /* of the last request */
    cnk_net_traffic traffic;
};

static inline bool cnk_kafka_is_fetch(int key) {
    return key == CNK_KAFKA_API_FETCH || key == CNK_KAFKA_API_SHARE_FETCH;
}

static inline cnk_text cnk_kafka_conn_principal(const cnk_kafka_conn *c) {
    return c->principal.p ? c->principal
           : c->guest     ? c->guest->principal
                          : (cnk_text){"User:ANONYMOUS", sizeof "User:ANONYMOUS" - 1};
}
/* Rights are this one's from now on. */
static inline void cnk_kafka_conn_asks(cnk_kafka_conn *c) {
    const cnk_text principal = cnk_kafka_conn_principal(c);
    const cnk_kafka_options *o = &c->kafka->options;
    if (c->asker)
        cnk_shard_asker_init(c->asker, o->authorizer ? o->authorizer : o->cluster_rights.own, c->kafka->shard,
                             principal, cnk_kafka_conn_source(c));
    c->tenant = cnk_tenant_of(principal, c->asker);
}

/* receive.c */
void cnk_kafka_receive_pump(cnk_kafka_conn *c); /* begins what can begin now */
void cnk_kafka_receive_drop(cnk_kafka_conn *c); /* gives everything received back */
void cnk_kafka_mute(cnk_kafka_conn *c, uint64_t ns);
void cnk_kafka_receive_timeout(void *kafka); /* the timer's */
void cnk_kafka_crowd_look(cnk_kafka *k, uint64_t now);
void cnk_kafka_spares_free(cnk_kafka *k);
/* request.c */
bool cnk_kafka_can_begin(const cnk_kafka_conn *c, int16_t api_key);
void cnk_kafka_dispatch(cnk_kafka_conn *c, cnk_kafka_chunk *home, const uint8_t *frame, size_t len);
int cnk_kafka_request_handle(cnk_kafka_request *r); /* runs its handler, and returns as that does */
void cnk_kafka_request_drop(cnk_kafka_request *r);  /* answered: releases it, back to the pool */
/* conn.c */
void cnk_kafka_conn_wake(cnk_kafka_conn *c);
/* The request has more elements than `limit`. Returns ETOOLARGE for its handler; the connection is closed, and the log says why. */
int cnk_kafka_too_many(cnk_kafka_request *r, size_t limit);
void cnk_kafka_conn_fail(cnk_kafka_conn *c, cnk_kafka_why why); /* it must be closed; the first reason counts */
void cnk_kafka_conn_free_if_done(cnk_kafka_conn *c);

/* ---- a test's faults (faults.c). All but the first need r->fault ------------------------------------------------ */

int cnk_kafka_intercept(cnk_kafka_request *r);          /* in the place of cnk_kafka_request_handle */
bool cnk_kafka_fault_waits(const cnk_kafka_request *r); /* its handler has not begun, or has ended */
bool cnk_kafka_fault_fails(const cnk_kafka_request *r); /* it gets an error */
/* Returns how long a Fetch may wait for records. */
int32_t cnk_kafka_fault_wait_ms(const cnk_kafka_request *r, int32_t asked_ms);
/* These set the errors of partitions: before an append, after it, and after a read. */
void cnk_kafka_fault_produce(const cnk_kafka_request *r, const cnk_kafka_produce_request *in);
void cnk_kafka_fault_produced(const cnk_kafka_request *r, const cnk_kafka_produce_request *in);
void cnk_kafka_fault_fetched(const cnk_kafka_request *r, const cnk_fetch *op);
/* Returns true if the response is delayed; the request is finished again later. Otherwise it may change `code`. */
bool cnk_kafka_fault_holds(cnk_kafka_request *r, int *code);

/* ---- quotas (throttle.c, quota_names.c) ------------------------------------------------------------------------------- */

/* How long the client of this request has to wait, in ms; the connection is muted for so long. Charged once. */
int32_t cnk_kafka_throttle(cnk_kafka_request *r);
void cnk_kafka_throttle_answer(cnk_kafka_request *r); /* the same, and the answer says so */
/* Whether a ShareFetch may lock records, as far as its client's quota goes. */
static inline bool cnk_kafka_throttle_may_acquire(const cnk_kafka_request *r) {
    return !r->quotas || r->context.begun_ns >= r->conn->acquires_at_ns;
}
int cnk_kafka_quota_find(cnk_kafka_string key);         /* -1: there is none */
unsigned cnk_kafka_quota_entity(cnk_kafka_string type); /* CNK_QUOTA_USER, _CLIENT or _ADDRESS; 0: there is none */
const char *cnk_kafka_quota_entity_name(unsigned part);
/* The request has made or deleted partitions, and its client has to wait so long for that. Before it is answered. */
static inline void cnk_kafka_throttle_mutations(cnk_kafka_request *r, uint64_t ns) {
    r->throttle_ns = ns;
    r->quotas |= ns > 0;
}
/* As cnk_kafka_error, for a topic of such a request. */
static inline int16_t cnk_kafka_mutation_error(int code) {
    return code == CHRONIK_EBUSY ? CNK_KAFKA_THROTTLING_QUOTA_EXCEEDED : cnk_kafka_error(code);
}

#endif
