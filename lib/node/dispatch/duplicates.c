/* See duplicates.h. For each outcome, the shard reads the stored batch, and a job compares it.
 *
 * A false CNK_API_DIFFERENT would make a client store its records twice. So a difference that a changed schema can explain
 * counts as CNK_API_NOT_COMPARED, and so does a record that is deleted.
 *
 * The read needs no READ: each user has separate keys, so the records are the caller's own. */
#include "node/dispatch/duplicates.h"

#include "broker/core/broker.h"
#include "platform/base/assert.h"
#include "platform/base/due.h"

enum { FRAME_BYTES = 5 }; /* a zero and a schema's id */

typedef struct cnk_api_comparison {
    cnk_api_outcome *due;
    int64_t stamp_ms;
    uint64_t deadline_ns;
    cnk_service_step *next;
    cnk_service_scan scan;
} cnk_api_comparison;

static void read_due(cnk_api_call *call);

/* ---- one record ----------------------------------------------------------------------------------------------------- */

static cnk_api_likeness worse(cnk_api_likeness a, cnk_api_likeness b) { return a > b ? a : b; }

static cnk_text bytes_of(const void *p, int64_t len) { return (cnk_text){p, p ? (size_t)len : 0}; }

static bool are_equal(cnk_text a, cnk_text b) { return a.p && b.p ? cnk_text_equal(a, b) : a.p == b.p; }

static size_t frame_bytes(cnk_text t) { return t.len >= FRAME_BYTES && t.p[0] == 0 ? FRAME_BYTES : 0; }

static cnk_text frame_of(cnk_text t) { return (cnk_text){t.p, frame_bytes(t)}; }

static cnk_text payload_of(cnk_text t) { return (cnk_text){t.p + frame_bytes(t), t.len - frame_bytes(t)}; }

static cnk_api_likeness match_bytes(cnk_api_encoding encoding, cnk_text sent, cnk_text stored) {
    if (are_equal(sent, stored)) return CNK_API_SAME;
    if (!sent.p || !stored.p) return CNK_API_DIFFERENT;

    bool is_explained = encoding == CNK_API_BY_BARE_SCHEMA;
    if (encoding == CNK_API_BY_TOPIC_SCHEMA) is_explained = !are_equal(frame_of(sent), frame_of(stored));
    if (encoding == CNK_API_BY_OWN_SCHEMA) is_explained = are_equal(payload_of(sent), payload_of(stored));
    return is_explained ? CNK_API_NOT_COMPARED : CNK_API_DIFFERENT;
}

static bool is_delay(const cnk_record_header *h) {
    return cnk_text_is(bytes_of(h->key, h->key_len), CNK_DUE_DELAY_HEADER);
}

/* A retry with a delay has another timestamp, so the delays are compared. A record of 0.1.6 does not tell its delay. */
static cnk_api_likeness match_delay(const cnk_record_spec *sent, const cnk_record *stored) {
    cnk_text asked = {0}, old = {0};
    for (size_t i = 0; i < sent->header_count; i++)
        if (is_delay(&sent->headers[i])) asked = bytes_of(sent->headers[i].value, sent->headers[i].value_len);

    cnk_reader headers = cnk_record_headers(stored);
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;)
        if (is_delay(&h)) old = bytes_of(h.value, h.value_len);

    if (are_equal(asked, old)) return CNK_API_SAME;
    return old.p ? CNK_API_DIFFERENT : CNK_API_NOT_COMPARED;
}

static bool is_skipped(const cnk_api_append *a, const cnk_record_header *h) {
    if (is_delay(h)) return true;

    for (size_t i = 0; i < a->copied_header_count; i++)
        if (are_equal(a->copied_headers[i], bytes_of(h->key, h->key_len))) return true;
    return false;
}

static bool next_stored_header(const cnk_api_append *a, cnk_reader *headers, cnk_record_header *ret_header) {
    while (cnk_record_header_next(headers, ret_header) == 1)
        if (!is_skipped(a, ret_header)) return true;
    return false;
}

static bool have_equal_headers(const cnk_api_append *a, const cnk_record_spec *sent, const cnk_record *stored) {
    cnk_reader headers = cnk_record_headers(stored);
    cnk_record_header old;
    for (size_t i = 0; i < sent->header_count; i++) {
        const cnk_record_header *h = &sent->headers[i];
        if (is_skipped(a, h)) continue;

        if (!next_stored_header(a, &headers, &old)) return false;
        if (!are_equal(bytes_of(h->key, h->key_len), bytes_of(old.key, old.key_len))) return false;
        if (!are_equal(bytes_of(h->value, h->value_len), bytes_of(old.value, old.value_len))) return false;
    }
    return !next_stored_header(a, &headers, &old);
}

static cnk_api_likeness match_record(const cnk_api_append *a, const cnk_record_spec *sent, const cnk_record *stored) {
    const cnk_api_comparison *c = a->comparison;
    const bool has_own_time =
        sent->timestamp >= 0 && sent->timestamp != c->stamp_ms && !cnk_batch_append_time(&c->scan.batches.batch);
    if (has_own_time && sent->timestamp != stored->timestamp) return CNK_API_DIFFERENT;
    if (!have_equal_headers(a, sent, stored)) return CNK_API_DIFFERENT;

    const cnk_text key = {sent->key, sent->key_len}, value = {sent->value, sent->value_len};
    const cnk_api_likeness bytes =
        worse(match_bytes(a->key_encoding, key, bytes_of(stored->key, stored->key_len)),
              match_bytes(a->value_encoding, value, bytes_of(stored->value, stored->value_len)));
    return worse(bytes, match_delay(sent, stored));
}

/* ---- the batches ---------------------------------------------------------------------------------------------------- */

/* The job. Compaction may have removed some of the batch's records. */
static int compare_batch(cnk_service_task *task) {
    const cnk_api_call *call = cnk_api_call_of(task);
    const cnk_api_append *a = call->append;
    cnk_log_batch_reader *batches = &a->comparison->scan.batches;
    cnk_api_outcome *o = a->comparison->due;
    cnk_api_likeness match = CNK_API_SAME;
    cnk_record stored = {.offset = -1};
    int64_t offset = o->offset;
    uint32_t compared = 0;

    for (uint32_t i = o->first; i != CNK_API_NO_RECORD; i = a->records[i].next, offset++) {
        if (stored.offset < offset && cnk_log_batch_reader_next(batches, &stored) != 1) break;
        if (stored.offset != offset) continue;
        match = worse(match, match_record(a, &a->records[i].spec, &stored));
        compared++;
    }

    CNK_ASSERT(compared <= o->count);
    o->match = compared == o->count ? match : worse(match, CNK_API_NOT_COMPARED);
    return 0;
}

static void on_compared(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    cnk_api_comparison *c = call->append->comparison;
    cnk_service_scan_end(&c->scan);
    c->due = task->error == CHRONIK_ECANCELED ? NULL : c->due->next_duplicate;
    read_due(call);
}

static void on_read(cnk_service_task *task) {
    const cnk_api_call *call = cnk_api_call_of(task);
    if (task->error)
        on_compared(task);
    else
        cnk_service_compute(task, call->rt->io, compare_batch, on_compared);
}

static uint64_t now_ns(const cnk_api_call *call) {
    const chronik_loop *loop = cnk_shard_loop(call->task.shard);
    return loop->ops->now_ns(loop->self);
}

static void end(cnk_api_call *call, cnk_service_step *next) {
    cnk_service_task_begin(&call->task, NULL, next);
    cnk_service_task_end(&call->task, 0, NULL);
}

static void read_due(cnk_api_call *call) {
    cnk_api_comparison *c = call->append->comparison;
    const uint64_t now = now_ns(call);
    while (c->due && c->due->first == CNK_API_NO_RECORD) c->due = c->due->next_duplicate;
    if (!c->due || now >= c->deadline_ns) {
        end(call, c->next);
        return;
    }

    c->scan = (cnk_service_scan){.context.anywhere = CNK_ANYWHERE_BROKER,
                                 .route = {.topic = cnk_text_of(call->append->topic), .partition = c->due->partition},
                                 .offset = c->due->offset,
                                 .bytes = 1, /* one batch */
                                 .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                 .deadline_ns = c->deadline_ns,
                                 .uncommitted = true,
                                 .uncounted = true};
    cnk_service_task_limit(&call->task, (int64_t)((c->deadline_ns - now) / 1000000) + 1);
    cnk_service_read(&call->task, &c->scan, on_read);
}

void cnk_api_duplicates_compare(cnk_api_call *call, cnk_api_outcome *list, int64_t stamp_ms, int32_t patience_ms,
                                cnk_service_step *next) {
    cnk_api_append *a = call->append;
    for (cnk_api_outcome *o = list; o; o = o->next_duplicate) {
        CNK_ASSERT(o->duplicate && o->offset >= 0);
        o->match = CNK_API_NOT_COMPARED;
    }

    if (!a->comparison) a->comparison = cnk_api_array(call, 1, sizeof *a->comparison);
    if (!a->comparison) {
        end(call, next);
        return;
    }

    *a->comparison = (cnk_api_comparison){
        .due = list, .stamp_ms = stamp_ms, .deadline_ns = now_ns(call) + (uint64_t)patience_ms * 1000000, .next = next};
    read_due(call);
}
