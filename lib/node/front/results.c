/* See results.h. */
#include "node/front/results.h"

#include <stdalign.h>
#include <string.h>

#include "broker/coord/coord.h"
#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/meta.h"
#include "storage/record/given.h"

enum {
    BUNDLE_BYTES = 128 << 10,
    FRAMING_BYTES = 32, /* of a record in a batch; they also cover the alignment of its headers */
    SENDS_MAX = 1024    /* under way */
};

/* ---- sending ------------------------------------------------------------------------------------------------------ */

/* A topic with a small max.message.bytes may refuse a bundle, but take each of its records (F5). */
static void note_failure(pipe_results *results, int code, const char *text, bool is_bundle) {
    if (results->failure.code) return;

    if (code == CHRONIK_EMESSAGETOOLARGE && is_bundle) {
        results->bundle_bytes_max = results->largest_bytes / 8;
        cnk_error(&results->failure, CHRONIK_EAGAIN, 0,
                  "a batch of results is larger than max.message.bytes, so the pipe sends smaller ones");
    } else {
        cnk_error(&results->failure, code, 0, "a result was not stored: %s", text);
    }
}

/* Takes the events of finished sends, and waits until at most so many are under way. */
static void collect(pipe_results *results, size_t under_way_max) {
    CNK_DEFER_CANCEL();
    chronik_event *event = NULL;

    while (chronik_queue_poll(results->sent, results->under_way > under_way_max ? -1 : 0, &event) == 1) {
        const int code = chronik_event_error(event);
        if (code) note_failure(results, code, chronik_event_text(event), chronik_event_opaque(event) != NULL);

        chronik_event_free(event);
        results->under_way--;
    }
}

static void send_records(pipe_results *results, const char *topic, const chronik_record *records, size_t count) {
    collect(results, SENDS_MAX - 1);
    if (results->failure.code) return;

    void *is_bundle = count > 1 ? results : NULL;
    const int rc = chronik_producer_send(results->producer, topic, -1, records, count, results->sent, is_bundle);
    results->has_sent = true;

    if (rc)
        note_failure(results, rc, chronik_strerror(rc), is_bundle != NULL);
    else
        results->under_way++;
}

static void send_bundle(pipe_results *results, results_bundle *b) {
    if (b->count == 0) return;

    if (b->count > 1 && b->bytes > results->largest_bytes) results->largest_bytes = b->bytes;
    send_records(results, b->topic, b->records, b->count);

    b->count = b->bytes = b->used = 0;
}

int cnk_front_results_store(pipe_results *results, chronik_error *why) {
    for (size_t i = 0; i < results->bundle_count; i++) send_bundle(results, &results->bundles[i]);
    collect(results, 0);
    CNK_ASSERT(results->under_way == 0);

    const int rc = results->failure.code;
    if (rc) *why = results->failure;

    results->failure.code = 0;
    results->largest_bytes = 0;
    results->has_sent = false;
    return rc;
}

/* ---- gathering ---------------------------------------------------------------------------------------------------- */

/* Returns NULL without memory. */
static results_bundle *bundle_new(pipe_results *results, const char *topic) {
    const bool is_spare = results->bundle_count < BUNDLES_MAX;
    results_bundle *b = &results->bundles[is_spare ? results->bundle_count : BUNDLES_MAX - 1];
    if (!b->contents) b->contents = cnk_malloc(BUNDLE_BYTES);

    char *name = b->contents ? cnk_strdup(topic) : NULL;
    if (!name) return NULL;

    send_bundle(results, b);
    cnk_free(b->topic);
    b->topic = name;
    results->bundle_count += is_spare;
    return b;
}

static inline results_bundle *bundle_of(pipe_results *results, const char *topic) {
    for (size_t i = 0; i < results->bundle_count; i++)
        if (strcmp(results->bundles[i].topic, topic) == 0) return &results->bundles[i];
    return NULL;
}

static int check_topic(const char *topic, chronik_error *why) {
    const size_t len = strlen(topic);
    chronik_error cause = CHRONIK_ERROR_INIT;

    if (cnk_topic_name_check(topic, len, &cause)) return cnk_error_because(why, CHRONIK_EINVALIDTOPIC, &cause);
    if (!cnk_coord_topic_is_internal(topic, len)) return 0;

    return cnk_error(why, CHRONIK_EINVALIDTOPIC, 0, "only the broker writes to %s. Choose another topic", topic);
}

static int refuse_record(chronik_error *why) {
    return cnk_error(why, CHRONIK_EINVAL, 0,
                     "a record lacks CHRONIK_RECORD_INIT, or has a header_count without headers");
}

static inline size_t capped(const void *bytes, size_t len) {
    if (!bytes) return 0;
    return len < BUNDLE_BYTES ? len : BUNDLE_BYTES;
}

/* Returns the bytes of the key, the value and the headers. It may stop counting beyond those of a bundle. */
static inline size_t content_bytes(const chronik_record *r) {
    size_t bytes = capped(r->key, r->key_len) + capped(r->value, r->value_len);

    for (size_t i = 0; i < r->header_count && bytes < BUNDLE_BYTES; i++) {
        const chronik_header *h = &r->headers[i];
        bytes += sizeof *h + capped(h->name, h->name_len) + capped(h->value, h->value_len);
    }
    return bytes;
}

static inline const void *append(char **at, const void *bytes, size_t len) {
    if (!bytes) return NULL;

    const void *copy = memcpy(*at, bytes, len);
    *at += len;
    return copy;
}

/* Returns false without memory. */
static inline bool keep(results_bundle *b, const chronik_record *r, size_t bytes) {
    if (b->count == b->capacity) {
        void *records = b->records;
        if (cnk_array_reserve(&records, &b->capacity, b->count + 1, sizeof *r)) return false;
        b->records = records;
    }

    chronik_header *headers = (void *)(b->contents + b->used);
    b->used += (bytes + alignof(chronik_header) - 1) & ~(alignof(chronik_header) - 1);
    b->bytes += bytes + FRAMING_BYTES;
    CNK_ASSERT(b->used < BUNDLE_BYTES);

    char *at = (char *)(headers + r->header_count);
    chronik_record *copy = &b->records[b->count++];
    *copy = *r;
    copy->key = append(&at, r->key, r->key_len);
    copy->value = append(&at, r->value, r->value_len);
    copy->headers = headers;

    for (size_t i = 0; i < r->header_count; i++) {
        headers[i] = r->headers[i];
        headers[i].name = append(&at, headers[i].name, headers[i].name_len);
        headers[i].value = append(&at, headers[i].value, headers[i].value_len);
    }
    return true;
}

/* A record that is large, or that cannot be copied, goes alone, behind the earlier ones. */
int cnk_front_results_add(pipe_results *results, const char *topic, const chronik_record *records, size_t count,
                          chronik_error *why) {
    results_bundle *b = bundle_of(results, topic);
    if (!b && check_topic(topic, why)) return why->code;
    if (!b) b = bundle_new(results, topic);

    for (size_t i = 0; i < count; i++) {
        chronik_record converted; /* from the struct of another release */
        const bool is_current = records->size == sizeof *records && records[i].size == sizeof *records;
        if (!is_current && !cnk_record_take(records, i, &converted)) return refuse_record(why);

        const chronik_record *r = is_current ? &records[i] : &converted;
        if (r->header_count > 0 && !r->headers) return refuse_record(why);

        const size_t bytes = content_bytes(r);
        if (b && b->bytes + bytes + FRAMING_BYTES > results->bundle_bytes_max) send_bundle(results, b);
        if (b && bytes + FRAMING_BYTES <= results->bundle_bytes_max && keep(b, r, bytes)) continue;

        if (b) send_bundle(results, b);
        send_records(results, topic, r, 1);
    }
    return 0;
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

int cnk_front_results_begin(pipe_results *results, chronik_producer *producer, chronik_error *why) {
    results->producer = producer;
    results->bundle_bytes_max = BUNDLE_BYTES;
    return chronik_queue_new(why, &results->sent);
}

void cnk_front_results_end(pipe_results *results) {
    for (results_bundle *b = results->bundles; b < results->bundles + BUNDLES_MAX; b++) {
        cnk_free(b->topic);
        cnk_free(b->records);
        cnk_free(b->contents);
    }
    chronik_queue_free(results->sent);
}
