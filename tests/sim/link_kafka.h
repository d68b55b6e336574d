/* A model of Apache Kafka, the other side in sim_link: three brokers with logs, a cleaner, coordinators and groups.
 * It shares only the coding of messages and batches with Chronik, so it can show behaviour that Chronik lacks. */
#ifndef SIM_LINK_KAFKA_H
#define SIM_LINK_KAFKA_H

#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "sim/cluster_world.h"

enum {
    KAFKA_BROKERS = 3,
    KAFKA_PORT = 9000, /* plus the broker's id, which counts from 1 */
    KAFKA_TOPICS_MAX = 6,
    KAFKA_PARTITIONS_MAX = 3,
    KAFKA_SESSIONS_MAX = 24,
    KAFKA_WINDOW = 5, /* batches that a log remembers of a producer */
    KAFKA_DAY_MS = 86400000
};

#define LIST_OF(type)                                                                                                  \
    struct {                                                                                                           \
        type *items;                                                                                                   \
        int32_t count;                                                                                                 \
    }
#define FOR_EACH(item, list)                                                                                           \
    for (__typeof__(*(list).items) *item = (list).items; (list).count > 0 && item < (list).items + (list).count; item++)
/* Appends a zeroed item to a list on the heap, and returns it. */
#define PUSH(list)                                                                                                     \
    ((list).items = link_list_grow((list).items, (list).count, sizeof *(list).items), &(list).items[(list).count++])
void *link_list_grow(void *items, int32_t count, size_t size);

typedef enum kafka_fate { KAFKA_COMMITTED, KAFKA_OPEN, KAFKA_ABORTED } kafka_fate;

typedef struct kafka_batch {
    cnk_batch head;    /* as the cleaner has left it */
    cnk_batch written; /* as it was appended, for the checks */
    kafka_fate fate;
    bool removed;       /* by the cleaner */
    bool damaged;       /* a bit is flipped whenever it is served */
    int64_t txn_first;  /* the first offset of its transaction; -1: it has none */
    int64_t horizon_ms; /* its tombstones or its marker may go from then on; 0: not set */
} kafka_batch;

typedef struct kafka_producer {
    int64_t id, txn_first;
    int16_t epoch;
    int32_t window[KAFKA_WINDOW], count; /* the indexes of its last batches, the newest first */
} kafka_producer;

typedef struct kafka_epoch {
    int32_t epoch;
    int64_t start;
} kafka_epoch;

typedef struct kafka_log {
    struct kafka_topic *topic;
    int32_t number, leader, epoch;
    int32_t old_leader;    /* until `unsettled_ms`, some brokers still name it, */
    int64_t old_watermark; /* and the new leader has this high watermark */
    int64_t unsettled_ms, start, end;
    bool starved;                 /* fetches get none of its records, as when other partitions fill the response */
    LIST_OF(kafka_batch) batches; /* with those before the start */
    LIST_OF(kafka_producer) producers;
    LIST_OF(kafka_epoch) epochs;
} kafka_log;

typedef struct kafka_topic {
    char name[32];
    cnk_uuid id;
    bool deleted, compacted;
    int32_t partitions, batch_bytes_max, delete_retention_ms;
    kafka_log logs[KAFKA_PARTITIONS_MAX];
} kafka_topic;

typedef struct kafka_txn {
    char name[128];
    int64_t producer, deadline_ms;
    int16_t epoch;
    int32_t timeout_ms, log_count;
    enum { KAFKA_TXN_EMPTY, KAFKA_TXN_ONGOING, KAFKA_TXN_ENDING, KAFKA_TXN_ENDED } state;
    bool commits;
    kafka_log *logs[KAFKA_TOPICS_MAX * KAFKA_PARTITIONS_MAX];
} kafka_txn;

typedef struct kafka_group { /* it reads partition 0 of the first topic */
    const char *name;
    int64_t offset;
    bool has_members, unstable;
} kafka_group;

typedef struct kafka_session_part {
    char topic[32];
    cnk_uuid topic_id;
    cnk_fetch_request_fetch_partition asked;
    int64_t high_watermark, start; /* as last told */
} kafka_session_part;

typedef struct kafka_session { /* KIP-227 */
    int32_t id, broker, next_epoch, count;
    kafka_session_part parts[KAFKA_TOPICS_MAX * KAFKA_PARTITIONS_MAX];
} kafka_session;

extern struct kafka_model {
    int64_t now_ms, next_producer;
    char cluster_id[24];
    bool old;   /* Kafka 2.8: older versions, and leaders do not verify transactions */
    bool rough; /* leaders move, and requests fail for passing reasons */
    void (*forge)(int api, cnk_writer *out, size_t body_at); /* may replace a response's body; NULL: none is */
    int32_t coordinator;
    int32_t writes;                             /* requests that could have changed it */
    kafka_session sessions[KAFKA_SESSIONS_MAX]; /* a new one evicts the oldest */
    int32_t last_session;
    kafka_topic topics[KAFKA_TOPICS_MAX];
    int32_t topic_count;
    LIST_OF(kafka_txn) txns;
    LIST_OF(kafka_group) groups;
    LIST_OF(cnk_acl) acls;
    cnk_arena bytes; /* of all batches */
} kafka;

static inline int64_t batch_end(const cnk_batch *b) { return b->base_offset + b->last_offset_delta + 1; }
static inline bool kafka_fails(uint32_t one_in) { return kafka.rough && chance(the_sim, 1, one_in); }

/* ---- link_kafka_log.c ---- */

void kafka_begin(void);
void kafka_free(void);
/* Moves leaders, and lets the coordinator work. */
void kafka_step(void);
kafka_topic *kafka_topic_new(cnk_text name, int32_t partitions, bool compacted);
/* Finds a topic by its id or, if that is NULL or zero, by its name. Returns NULL if there is none. */
kafka_topic *kafka_topic_find(cnk_kafka_string name, const cnk_uuid *id);
/* Returns the producer's state, or NULL. */
kafka_producer *kafka_producer_find(const kafka_log *log, int64_t id);
/* Appends a copy of a batch or a marker, unchecked. Returns its offset. */
int64_t kafka_append(kafka_log *log, const void *bytes, size_t len);
void kafka_mark(kafka_log *log, int64_t producer, int16_t epoch, bool commit);
int64_t kafka_high_watermark(const kafka_log *log);
int64_t kafka_last_stable(const kafka_log *log);
void kafka_elect(kafka_log *log);
/* Drops the last batches and all producers, as a broker does that has not synced them. */
void kafka_lose_tail(kafka_log *log, int32_t batches);
void kafka_clean(kafka_log *log);

/* ---- link_kafka_wire.c ---- */

typedef struct kafka_call {
    int32_t broker;
    int version;
    int64_t waited_ms;
    bool waits; /* set by a handler that has no response yet */
    void *request, *response;
    const cnk_kafka_struct *shape; /* of the response */
    cnk_arena arena;
} kafka_call;

/* Appends an item with its defaults to a list of the response, and returns it. `name` is the list's in the schema. */
#define ADD(call, list, name)                                                                                          \
    ((list).items = kafka_items(call, (list).items, (list).count, name, sizeof *(list).items),                         \
     &(list).items[(list).count++])
void *kafka_items(kafka_call *call, void *items, int32_t count, const char *name, size_t size);
static inline cnk_kafka_string kafka_string(const char *s) { return (cnk_kafka_string){s, (int32_t)strlen(s)}; }
static inline bool kafka_is(cnk_kafka_string s, const char *text) {
    return s.len == (int32_t)strlen(text) && (s.len == 0 || memcmp(s.data, text, (size_t)s.len) == 0);
}
/* Finds a partition that the call's broker leads in this epoch, or in any for -1. Returns Kafka's error code. */
int16_t kafka_route(const kafka_call *call, cnk_kafka_string name, const cnk_uuid *id, int32_t partition, int32_t epoch,
                    kafka_log **ret_log);
/* Serves a request without its length, and appends the response's frame. Returns false if the request waits for records. */
bool kafka_serve(int32_t broker, const uint8_t *request, size_t len, int64_t waited_ms, cnk_writer *out);

/* ---- link_kafka_read.c ---- */

void kafka_fetch(kafka_call *call);
void kafka_list_offsets(kafka_call *call);
void kafka_offset_for_leader_epoch(kafka_call *call);
void kafka_list_groups(kafka_call *call);
void kafka_offset_fetch(kafka_call *call);
void kafka_describe_acls(kafka_call *call);

/* ---- link_kafka_write.c ---- */

void kafka_produce(kafka_call *call);
void kafka_init_producer_id(kafka_call *call);
void kafka_add_partitions_to_txn(kafka_call *call);
void kafka_end_txn(kafka_call *call);
/* Aborts transactions that have timed out, and writes some markers. */
void kafka_txns_step(void);
/* Lets so many days pass: transactions time out, the cleaner runs, and all producers and transactional ids expire. */
void kafka_pass_days(int days);

#endif
