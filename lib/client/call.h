/* A call in the process, from its begin until its event is freed: see call.c. Each kind has its file: call_topics.c, call_produce.c,
 * call_fetch.c, call_stats.c. */
#ifndef CNK_NODE_CALL_H
#define CNK_NODE_CALL_H

#include "base/mem.h"
#include "base/sized.h"
#include "log/batch_reader.h"
#include "node/internal.h"
#include "record/given.h"

enum { CALL_TIMEOUT_MS = 30000 };

/* What an event says of a partition, and a name with its value. Texts are the call's, or constants. */
typedef struct node_row {
    const char *topic;
    int32_t partition;
    int error;
    const char *text;                    /* of the error; NULL: none of its own */
    int64_t offset, start, end, time_ms; /* -1: not known */
} node_row;
typedef struct node_value {
    const char *name, *value;
} node_value;

#define NODE_ROW(name, number)                                                                                         \
    (node_row) { .topic = (name), .partition = (number), .offset = -1, .start = -1, .end = -1, .time_ms = -1 }

typedef struct node_call {
    chronik_event event;
    chronik_post post;
    cnk_list link;
    chronik_node *node;
    node_shard *shard;
    chronik_queue *queue;
    cnk_context context;
    chronik_error error;                    /* what the event says of it */
    bool canceled, waits;                   /* waits: for others, so that a stop cancels it at once */
    bool lends;                             /* its event has data of the shard's */
    void (*cancel)(struct node_call *call); /* the operation under way; NULL: it ends soon by itself */
    void (*free)(struct node_call *call);   /* what `u` holds; NULL: nothing */
    /* A consumer's poll: whose, and of its event the partition. */
    chronik_consumer *consumer;
    struct node_slot *slot;
    uint32_t slot_epoch;
    cnk_arena arena; /* copies of what is asked, and the answer */
    /* the answer, for chronik_event_next_partition and _next_value */
    node_row one, *rows;
    node_value *values;
    size_t row_count, row_at, value_count, value_at; /* row_at: 0 before the first */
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
            bool all; /* topics */
        } describe;
        struct {
            cnk_produce op;
            cnk_produce_part part;
            cnk_writer batch; /* the records, encoded; empty where the caller lends a batch */
        } produce;
        struct {
            cnk_produce op;
            cnk_create_topics create;
            cnk_create_topic topic;
            struct keyed_record *records;
            size_t record_count;
            cnk_writer *batches;     /* one for each part */
            uint32_t turn;           /* for records without a key */
            int32_t first_partition; /* of the first record */
            bool created;
        } keyed;
        struct {
            cnk_list_offsets op;
            cnk_list_offsets_part part;
            int64_t wanted;
        } find;
        struct {
            cnk_list_offsets list; /* for offsets that are no numbers */
            cnk_list_offsets_part list_part;
            cnk_fetch op;
            cnk_fetch_part part;
            bool listing, begun;
            int64_t wanted, limit; /* the first offset that was asked for; none from there on */
            cnk_fetched got;       /* what the event has of it */
        } fetch;
        cnk_writer stats;
        struct {
            cnk_group_call op;
            cnk_list_offsets ends;
            size_t room; /* of the values */
        } group;
        cnk_group_call commit;
    } u;
    char topic[];
} node_call;

/* NULL: the event is the node's own, or no node's. */
static inline node_call *cnk_call_of(const chronik_event *event) {
    return event->type >= CHRONIK_EVENT_TOPIC && !event->row ? CNK_CONTAINER(event, node_call, event) : NULL;
}

/* Without looking at them: a consumer's event counts as taken where chronik_event_data is used. */
static inline bool cnk_event_has_data(const chronik_event *event) { return event->fetched->slice_count > 0; }

/* A call that has been counted, or an error: see node.h. topic NULL: of none. partition: calls for the same one are begun in their order. */
int cnk_call_new(chronik_node *node, int type, const char *topic, int32_t partition, chronik_queue *queue, void *opaque,
                 node_call **ret_call);
void cnk_call_free(node_call *call); /* not sent */
/* Sends it on its way to its shard; on failure it is freed. */
int cnk_call_send(node_call *call, void (*run)(chronik_post *post));
/* The rest is for the shard's thread. `run` begins with this; false: the node is stopping, and the call is answered so. */
bool cnk_call_begin(node_call *call);
/* The answer; the call is the queue's from here on. text: NULL, or a sentence. */
void cnk_call_answer(node_call *call, int error, const char *text);
const char *cnk_call_text(node_call *call, const char *text,
                          size_t len); /* a copy that lives as long; NULL: no memory */

void cnk_call_give_back(chronik_event *event); /* call_fetch.c: the data goes home */
int cnk_produce_keyed(chronik_node *node, const char *topic, const chronik_record *records, size_t record_count,
                      chronik_queue *queue, void *opaque); /* call_keyed.c */

/* What an operation's start has returned: answers, calls `done`, or nothing. */
#define CNK_CALL_STARTED(call, rc, done, op)                                                                           \
    do {                                                                                                               \
        const int started = (rc);                                                                                      \
        if (started == CNK_DONE)                                                                                       \
            done(op);                                                                                                  \
        else if (started < 0)                                                                                          \
            cnk_call_answer(call, started, NULL);                                                                      \
    } while (0)

/* An offset that is no number, as a timestamp of ListOffsets; false: it is none of them. */
static inline bool cnk_offset_asked(int64_t offset, int64_t *ret_timestamp) {
    const bool since = offset < INT64_MIN / 2;
    *ret_timestamp = since ? offset - INT64_MIN : offset; /* -1 and -2 are the same there */
    return since || offset == CHRONIK_OFFSET_END || offset == CHRONIK_OFFSET_START;
}

#endif
