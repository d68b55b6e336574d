/* A call in the process, from its begin until its event is freed: see call.c. Each kind has its file: call_topics.c, call_produce.c,
 * call_fetch.c, assembly/wiring/call_stats.c. */
#ifndef CNK_CLIENT_CALL_H
#define CNK_CLIENT_CALL_H

#include "broker/core/broker.h"
#include "broker/service/task.h"
#include "node/client/client.h"
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "platform/base/mem.h"
#include "platform/base/sized.h"
#include "storage/log/batch_reader.h"
#include "storage/record/given.h"

enum { CALL_TIMEOUT_MS = 30000 };

/* A partition's row in an event, and a name with its value. Texts are the call's, or constants. */
typedef struct client_row {
    const char *topic;
    int32_t partition;
    int error;
    int32_t node;                        /* in a description: the node that did not answer; -1: none */
    const char *text;                    /* of the error; NULL: none of its own */
    int64_t offset, start, end, time_ms; /* -1: not known */
} client_row;
typedef struct client_value {
    const char *name, *value;
} client_value;
typedef struct client_hit { /* of a search */
    client_row row;
    cnk_record record;
} client_hit;

#define CLIENT_ROW(name, number)                                                                                       \
    (client_row) {                                                                                                     \
        .topic = (name), .partition = (number), .node = -1, .offset = -1, .start = -1, .end = -1, .time_ms = -1        \
    }

typedef struct client_call {
    chronik_event event;
    chronik_post post;
    cnk_list link;
    cnk_runtime *rt;
    cnk_runtime_shard *shard;
    chronik_queue *queue;
    cnk_context context;
    chronik_error error;                      /* what the event says of it */
    bool canceled, waits;                     /* waits: for others, so that a stop cancels it at once */
    bool early;                               /* it may run on a node that is not ready yet */
    bool borrows;                             /* its messages run on the caller's thread if the shard is idle */
    bool lends;                               /* its event has data of the shard's */
    void (*cancel)(struct client_call *call); /* its task or operation; NULL: it ends soon by itself */
    void (*free)(struct client_call *call);   /* what `u` holds; NULL: nothing */
    void (*outcome)(struct client_call *call, int error); /* runs before the answer; NULL: nothing */
    int room;                                             /* CHRONIK_ROOM_…, of which it uses `bytes` */
    size_t bytes;
    struct client_call_jobs { /* a worker's call */
        struct client_worker *worker;
        struct worker_lease *lease; /* of a poll's event, or of `job` */
        struct worker_job *job;     /* that is passed on */
        uint64_t ticket;
        int timeout_ms;
    } jobs;
    /* For a consumer's poll: the consumer, and the partition of its event. */
    chronik_consumer *consumer;
    struct client_slot *slot;
    uint32_t slot_epoch;
    struct {               /* consumer_events.c's */
        cnk_list link;     /* in slot->events */
        int64_t next, end; /* the program has not taken these offsets */
        int error;         /* of the last read */
        bool withdrawn;    /* its records come again in another event */
    } reading;
    struct shared_call *sent;    /* of a node with a proxy (proxy.h) */
    struct cnk_event_copy *copy; /* of such a node's poll; else NULL */
    cnk_list commit_link;        /* in consumer->commits */
    cnk_arena arena;             /* copies of what is asked, and the answer */
    struct {                     /* a producer's call */
        struct chronik_producer *of;
        void (*begin)(struct chronik_producer *producer);
        cnk_list link; /* in its queue */
    } producer;
    /* the answer, for chronik_event_next_partition and _next_value */
    client_row one, *rows;
    const client_row *hit_row; /* of the hit that was read last; NULL: none */
    client_value *values;
    size_t row_count, row_at, value_count, value_at; /* row_at: 0 before the first */
    size_t missing;                                  /* for chronik_event_missing */
    char topic_id[CNK_UUID_TEXT_SIZE];               /* for chronik_event_topic_id; "": none */
    uint32_t patience_ms;                            /* of each step of a description; 0: the default */
    cnk_service_task task;                           /* see cnk_call_task_init */
    cnk_service_step *first_step;
    /* Keep each member small, since every produce and fetch zeroes a whole call. */
    union {
        struct {
            cnk_create_topics op;
            cnk_create_topic topic;
        } create;
        struct {
            cnk_delete_topics op;
            cnk_delete_topic topic;
        } delete_;
        struct {
            cnk_alter_configs configs;
            cnk_alter_topic settings;
            cnk_create_partitions partitions;
            cnk_grow_topic growth;
            int step;
        } alter;
        struct {
            cnk_list_offsets op;
            bool all; /* all topics are described */
        } describe;
        struct {
            cnk_produce op;
            cnk_produce_part part;
            cnk_writer batch; /* the records, encoded; empty where the caller lends a batch */
        } produce;
        struct {
            cnk_produce op;
            cnk_ensure_topic create;
            struct keyed_record *records;
            size_t record_count;
            cnk_writer *batches;     /* one for each part */
            uint32_t turn;           /* for records without a key */
            int32_t first_partition; /* of the first record */
            uint64_t unique;         /* the idempotency key; 0: none */
            bool created;
            void (*appended)(struct client_call *call); /* may run when all batches are in the log, before their sync */
        } keyed;
        struct {
            cnk_list_offsets op;
            cnk_list_offsets_part part;
            int64_t wanted;
        } find;
        struct {
            cnk_list_offsets list; /* for offsets that are no numbers */
            cnk_fetch op;
            cnk_fetch_part part;
            struct iovec rest; /* the part's slice, where earlier polls have delivered the start of an answer */
            bool begun;
            int64_t wanted, limit;    /* the first offset that was asked for; none from there on */
            cnk_log_batch_reader got; /* what the event has of it */
        } fetch;
        struct {
            void *owner;
            struct client_table *table; /* of ROWS */
            const client_hit *hits;     /* those that the host has not read yet */
            size_t hit_count;
            size_t arena_bytes; /* that are charged already */
            cnk_log_batch_reader reader;
        } request;
        cnk_alter_acls acls;
        cnk_writer stats;
        struct chronik_machine *machine;
        cnk_group_list groups;
        cnk_group_call *group;         /* in the arena */
        struct {                       /* a producer's commit or abort */
            cnk_group_request offsets; /* of its consumer */
            cnk_coord_topic *read;     /* the topics from which the transaction has taken records, without offsets */
            size_t read_count;
            bool revoked;              /* the offsets lack records that the program has taken */
            int send_error;            /* of a send that has not reached the shard */
            int64_t position, next_id; /* next: of the producer, once the transaction has ended */
            int16_t next_epoch;
        } txn;
    } u;
    char topic[];
} client_call;

/* Returns the call that an event answers. NULL: the event is the node's own, or no node's. */
static inline client_call *cnk_call_of(const chronik_event *event) {
    return event->type >= CHRONIK_EVENT_TOPIC && !event->row ? CNK_CONTAINER(event, client_call, event) : NULL;
}

/* Returns the call that has this task. */
static inline client_call *cnk_call_of_task(cnk_service_task *task) { return CNK_CONTAINER(task, client_call, task); }

/* Returns what ties an event to its original in a shared directory's server, or NULL. */
static inline struct cnk_event_copy *cnk_event_copy_of(const chronik_event *event) {
    const client_call *call = event && event->type == CHRONIK_EVENT_FETCHED ? cnk_call_of(event) : NULL;
    return call ? call->copy : NULL;
}

/* Returns whether the event has fetched data. Unlike chronik_event_data, it does not make a consumer's event count as
 * taken. */
static inline bool cnk_client_event_has_data(const chronik_event *event) { return event->fetched->slice_count > 0; }

/* Makes a call and counts it, or fails with an error of chronik/node.h. `topic` may be NULL. Calls for the same
 * partition begin in their order. */
int cnk_call_new(chronik_node *node, int type, const char *topic, int32_t partition, chronik_queue *queue, void *opaque,
                 client_call **ret_call);
/* Takes room in a bound of bytes, CHRONIK_ROOM_RECORDS or _ANSWERS, before the call copies anything. It may wait. On failure the call is
 * freed. */
int cnk_call_admit(client_call *call, int room);
/* Counts bytes that an admitted call holds: records until its answer, all else until it is freed. Other calls count nothing. */
static inline void cnk_call_charge(client_call *call, size_t bytes) {
    if (call->room == CHRONIK_ROOM_CALLS) return;
    call->bytes += bytes;
    atomic_fetch_add(&call->rt->client->room.used[call->room], bytes);
}
/* Gives an unsent call a user's rights and limits. `user` is the context of a cnk_runtime_caller, and is copied; NULL:
 * the host asks. On the thread of that caller. Returns 0 or ENOMEM. */
int cnk_call_for_user(client_call *call, const cnk_context *user);
/* Frees a call that no shard or queue holds, and gives its room back. */
void cnk_call_free(client_call *call);
/* Lets the call's shard run this. The call is counted in rt->calls_open. If it borrows, the caller holds no mutex. */
void cnk_call_post(client_call *call, void (*run)(chronik_post *post));
/* Sends the call to its shard. On failure the call is freed. */
int cnk_call_send(client_call *call, void (*run)(chronik_post *post));
/* Sends the call like cnk_call_send. Its shard begins it, and runs `first` as the first step of its task. */
int cnk_call_start(client_call *call, cnk_service_step *first);
/* Sends the call like cnk_call_send, but its event only brings this error. `why` is copied, and may be NULL. */
int cnk_call_refuse(client_call *call, int error, const char *why);
/* Registers the call with its shard; `run` begins with this. Returns false if the node is stopping, and has then
 * answered the call. This function and those below are for the shard's thread. */
bool cnk_call_begin(client_call *call);
/* Gives a begun call an inner task, and returns it. A stop sets `canceled`, and cancels the task's operation. */
cnk_service_task *cnk_call_task_init(client_call *call);
/* Answers the call, which belongs to the queue from here on. `text` explains the error, and may be NULL. */
void cnk_call_answer(client_call *call, int error, const char *text);
/* Pushes the call's event as it is, and settles its room. For a call that no shard has; any thread. */
void cnk_call_deliver(client_call *call);
/* Returns a copy with a NUL that lives as long as the call, or NULL if there is no memory. */
const char *cnk_call_text(client_call *call, const char *text, size_t len);

#define CNK_NO_OFFSET_FORMAT                                                                                           \
    "%lld is no offset. Use a number from 0, CHRONIK_OFFSET_START, CHRONIK_OFFSET_END or "                             \
    "CHRONIK_OFFSET_SINCE(time_ms)"

/* Converts a symbolic offset (the start, the end or a time) to a timestamp of ListOffsets. Returns false for any other
 * offset. */
static inline bool cnk_client_offset_asked(int64_t offset, int64_t *ret_timestamp) {
    const bool since = offset < INT64_MIN / 2;
    *ret_timestamp = since ? offset - INT64_MIN : offset; /* -1 and -2 are the same there */
    return since || offset == CHRONIK_OFFSET_END || offset == CHRONIK_OFFSET_START;
}

/* Cancels the shard's waiting calls, such as fetches, or with `all` every call. */
void cnk_client_calls_cancel(cnk_runtime_shard *shard, bool all);
/* Initializes a zeroed client. */
void cnk_client_init(cnk_client *client);

#endif
