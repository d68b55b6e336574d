/* A range fetches its partitions one after the other. The open fixes each end at or below the last stable offset. So
 * all offsets of the range are decided, and an empty fetch is an outage, never the end. The open also fixes the topic's id,
 * since offsets mean nothing in another topic of the same name. The handle's thread. */
#include <chronik/chronik.h>

#include <string.h>

#include "node/client/proxy.h"
#include "node/front/status.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"
#include "platform/base/uuid.h"

enum { FETCH_WAIT_MS = 10000 }; /* for records that exist, such as those in a slow store */

typedef struct range_span {
    int64_t next, end;
} range_span;

struct chronik_range {
    front_status status;
    chronik_node *node;   /* its memory is held */
    chronik_event *event; /* of `span`, or NULL */
    range_span *span;     /* that of message.partition */
    size_t spans_left;    /* including that one */
    char topic_id[CNK_UUID_TEXT_SIZE];
    chronik_message message;
    chronik_record record;
    range_span spans[]; /* the topic's name follows */
};

/* A shared directory's server before 0.1.6 tells no id. */
static bool is_of_other_topic(const chronik_range *r, const chronik_event *event) {
    const char *id = chronik_event_topic_id(event);
    return id && r->topic_id[0] && strcmp(id, r->topic_id) != 0;
}

/* ---- opening ------------------------------------------------------------------------------------------------------ */

/* A fetch at the end reads committed records only, so it finds the last stable offset. */
static int fetch_end(chronik_node *node, const char *topic, int32_t partition, chronik_error *why,
                     chronik_event **ret_event) {
    const chronik_fetch_options look = {sizeof look, 0, 1, 1};
    return chronik_fetch_sync(node, topic, partition, CHRONIK_OFFSET_END, &look, why, ret_event);
}

static void copy_topic_id(const chronik_event *event, char ret_id[CNK_UUID_TEXT_SIZE]) {
    const char *id = chronik_event_topic_id(event);
    if (id) memcpy(ret_id, id, strnlen(id, CNK_UUID_TEXT_SIZE - 1));
}

/* This is the open's first call, and fix_span's fetch its last. So all calls in between are about this topic.
 * An open that needs only that last fetch takes the id from it. */
static int find_topic_id(chronik_node *node, const char *topic, int32_t partition, chronik_error *why,
                         char ret_id[CNK_UUID_TEXT_SIZE]) {
    chronik_event *event = NULL;
    const int rc = fetch_end(node, topic, partition, why, &event);

    copy_topic_id(event, ret_id);
    chronik_event_free(event);
    return rc;
}

static int count_partitions(chronik_node *node, const char *topic, chronik_error *why, size_t *ret_count) {
    chronik_event *event = NULL;
    const int rc = chronik_topic_describe_sync(node, topic, why, &event);

    size_t count = 0;
    while (chronik_event_next_partition(event) == 1) count++;
    chronik_event_free(event);

    *ret_count = count;
    return rc;
}

static bool needs_lookup(int64_t offset) { return offset < 0 && offset != CHRONIK_OFFSET_END; }

/* Turns the start or a time into a number. */
static int find_offset(const chronik_range *r, int32_t partition, chronik_error *why, int64_t *offset) {
    if (!needs_lookup(*offset)) return 0;
    return chronik_offset_find_sync(r->node, r->message.topic, partition, *offset, why, offset);
}

static int fix_span(chronik_range *r, int32_t partition, range_span *span, chronik_error *why) {
    const char *topic = r->message.topic;
    const bool is_number = span->next >= 0;
    chronik_event *event = NULL;

    int rc = find_offset(r, partition, why, &span->next);
    if (!rc) rc = find_offset(r, partition, why, &span->end);
    if (!rc) rc = fetch_end(r->node, topic, partition, why, &event);
    if (rc) return rc;

    const int64_t stable = chronik_event_offset(event);
    const int64_t start = chronik_event_start_offset(event), end = chronik_event_end_offset(event);
    const bool is_replaced = is_of_other_topic(r, event);
    copy_topic_id(event, r->topic_id);
    chronik_event_free(event);

    if (is_replaced) return cnk_error(why, CHRONIK_EAGAIN, 0, "topic %s was replaced during the open", topic);
    if (is_number && (span->next < start || span->next > end))
        return cnk_error(why, CHRONIK_EOFFSETRANGE, 0,
                         "offset %lld is not within %lld to %lld, of partition %d of topic %s", (long long)span->next,
                         (long long)start, (long long)end, partition, topic);

    if (span->next == CHRONIK_OFFSET_END) span->next = stable;
    if (span->end == CHRONIK_OFFSET_END || span->end > stable) span->end = stable;
    return 0;
}

static chronik_range *range_new(chronik_node *node, const char *topic, int32_t first_partition, size_t count) {
    const size_t topic_size = strlen(topic) + 1;
    chronik_range *r = cnk_malloc(sizeof *r + count * sizeof *r->spans + topic_size);
    if (!r) return NULL;

    *r = (chronik_range){.status.process = cnk_process(), .node = node, .record = CHRONIK_RECORD_INIT};
    r->span = r->spans;
    r->spans_left = count;
    r->message = (chronik_message){&r->record, memcpy(r->spans + count, topic, topic_size), first_partition};
    return r;
}

int chronik_range_open(chronik_node *node, const char *topic, int32_t partition, int64_t from, int64_t to,
                       chronik_error *err, chronik_range **ret_range) {
    if (!node || !topic || !ret_range)
        return cnk_error(err, CHRONIK_EINVAL, 0, "node, topic and ret_range must not be NULL");
    if (partition < CHRONIK_ANY_PARTITION)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the partition must be a number from 0, or CHRONIK_ANY_PARTITION");

    chronik_error why = CHRONIK_ERROR_INIT;
    const int32_t first = partition == CHRONIK_ANY_PARTITION ? 0 : partition;
    const bool is_one_fetch = partition != CHRONIK_ANY_PARTITION && !needs_lookup(from) && !needs_lookup(to);
    char topic_id[CNK_UUID_TEXT_SIZE] = "";
    if (!is_one_fetch && find_topic_id(node, topic, first, &why, topic_id)) return cnk_front_refuse_open(&why, err);

    size_t count = 1;
    if (partition == CHRONIK_ANY_PARTITION && count_partitions(node, topic, &why, &count))
        return cnk_front_refuse_open(&why, err);

    chronik_range *r = range_new(cnk_proxy_here(node), topic, first, count);
    if (!r) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    memcpy(r->topic_id, topic_id, sizeof topic_id);

    for (size_t i = 0; i < count; i++) {
        r->spans[i] = (range_span){from, to};
        if (fix_span(r, first + (int32_t)i, &r->spans[i], &why) == 0) continue;

        cnk_free(r);
        return cnk_front_refuse_open(&why, err);
    }

    atomic_fetch_add(&cnk_runtime_of(r->node)->holders, CNK_RUNTIME_HOLDER);
    *ret_range = r;
    return 0;
}

void chronik_range_free(chronik_range *r) {
    if (!r || cnk_forked(r->status.process)) return;

    chronik_event_free(r->event);
    cnk_runtime_release(cnk_runtime_of(r->node), CNK_RUNTIME_HOLDER);
    cnk_free(r);
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

/* Returns as chronik_event_record does. The event may go on behind the range. */
static inline int take(chronik_range *r) {
    const int rc = chronik_event_record(r->event, &r->record);
    if (rc != 1) return rc;

    r->span->next = r->record.offset + 1;
    return r->record.offset < r->span->end;
}

/* `taken` is the last result of take. After an error, the span stays at the record that was not read. */
static int end_event(chronik_range *r, int taken, chronik_error *why) {
    const bool is_read = taken == 0 || r->span->next >= r->span->end; /* an error behind the range does not count */
    if (taken == 0 && r->span->next < r->span->end) r->span->next = chronik_event_next_offset(r->event);
    chronik_event_free(r->event);
    r->event = NULL;

    if (is_read) return 0;
    return cnk_error(why, taken, 0, "cannot read offset %lld: %s: partition %d of topic %s", (long long)r->span->next,
                     chronik_strerror(taken), r->message.partition, r->message.topic);
}

/* Also takes the first record. Only an event without one is asked for its next offset, since that walks all its batches. */
static int fetch(chronik_range *r, chronik_error *why, int *ret_taken) {
    const chronik_message *m = &r->message;
    chronik_fetch_options options = CHRONIK_FETCH_OPTIONS_INIT;
    options.max_wait_ms = FETCH_WAIT_MS;

    const int rc = chronik_fetch_sync(r->node, m->topic, m->partition, r->span->next, &options, why, &r->event);
    if (rc) return rc;

    const bool is_other = is_of_other_topic(r, r->event);
    const int64_t from = r->span->next;
    if (!is_other) *ret_taken = take(r);
    if (!is_other && (r->span->next > from || chronik_event_next_offset(r->event) > from)) return 0;

    const bool is_replaced = is_other || chronik_event_end_offset(r->event) < r->span->end;
    chronik_event_free(r->event);
    r->event = NULL;
    return cnk_error(why, is_replaced ? CHRONIK_EOFFSETRANGE : CHRONIK_ETIMEDOUT, 0,
                     "cannot read offset %lld: %s: partition %d of topic %s", (long long)r->span->next,
                     is_replaced ? "the range's topic was deleted. Open a new range to read its successor"
                                 : "timed out",
                     m->partition, m->topic);
}

/* Goes on to the next event that has a record of the range. Returns 1, 0 at the end, or an error. */
static int take_from_next_event(chronik_range *r, int taken, chronik_error *why) {
    while (taken != 1) {
        if (r->event && end_event(r, taken, why)) return why->code;

        for (; r->spans_left > 0 && r->span->next >= r->span->end; r->spans_left--) {
            r->span++;
            r->message.partition++;
        }
        if (r->spans_left == 0) return 0;

        if (fetch(r, why, &taken)) return why->code;
        r->status.pause_ms = 0;
    }
    return 1;
}

/* It stays out of line, so that a record of the current event needs no error on the stack. */
static __attribute__((noinline)) int read_on(chronik_range *r, int taken, chronik_error *err) {
    int rc = cnk_front_check(&r->status, err);
    if (rc) return rc;

    chronik_error why = CHRONIK_ERROR_INIT;
    (void)cnk_front_resume(&r->status, UINT64_MAX);
    rc = take_from_next_event(r, taken, &why);

    if (rc >= 0) return rc;
    if (cnk_front_is_transient(rc)) return cnk_front_retry(&r->status, CHRONIK_EAGAIN, &why, err);
    return cnk_front_fail(&r->status, &why, err);
}

int chronik_range_next_sync(chronik_range *r, chronik_error *err, const chronik_message **ret_message) {
    if (!r || !ret_message) return cnk_error(err, CHRONIK_EINVAL, 0, "range and ret_message must not be NULL");

    int rc = r->event && !cnk_forked(r->status.process) ? take(r) : 0;
    if (rc != 1) rc = read_on(r, rc, err);

    if (rc == 1) *ret_message = &r->message;
    return rc;
}
