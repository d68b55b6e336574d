/* Spans in OTLP's protobuf encoding (opentelemetry/proto/trace/v1). The messages, with the numbers of their fields:
 *
 *     ExportTraceServiceRequest   1 ResourceSpans
 *     ResourceSpans               1 Resource (1 KeyValue…), 2 ScopeSpans (1 scope (1 name, 2 version), 2 Span…)
 *     Span                        see the enum below
 *     Status                      2 message, 3 code
 *     KeyValue                    1 key, 2 AnyValue (1 string, or 3 integer)
 *
 * A span is encoded on its maker's stack. Only appending it to the queue takes the mutex. */
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/siphash.h"
#include "platform/trace/protobuf.h"
#include "platform/trace/trace.h"

enum {
    SPAN_TRACE = 1,
    SPAN_ID = 2,
    SPAN_PARENT = 4,
    SPAN_NAME = 5,
    SPAN_KIND = 6,
    SPAN_START = 7,
    SPAN_END = 8,
    SPAN_ATTRIBUTE = 9,
    SPAN_STATUS = 15
};
enum { KIND_SERVER = 2, STATUS_ERROR = 2 };

struct cnk_tracer {
    cnk_sampler sampler;
    uint64_t seed[2];
    cnk_writer resource;
    _Atomic uint64_t ids, dropped;
    pthread_mutex_t mutex; /* guards the rest */
    cnk_writer queue;
    size_t count;
};

/* ---- the tracer ---------------------------------------------------------------------------------------------------- */

static int put_resource(cnk_writer *w, const cnk_tracer_options *o) {
    const char *list = o->attributes, *service = o->service[0] ? o->service : "chronik", *instance = o->instance;
    cnk_trace_pair pair;
    int rc;
    while ((rc = cnk_trace_pair_next(&list, &pair)) == 1) {
        const bool is_service = strcmp(pair.name, "service.name") == 0;
        if (is_service && o->service[0]) continue;
        if (is_service) service = NULL;
        if (strcmp(pair.name, "service.instance.id") == 0) instance = NULL;
        cnk_proto_attribute(w, 1, pair.name, cnk_text_of(pair.value), 0);
    }
    if (service) cnk_proto_attribute(w, 1, "service.name", cnk_text_of(service), 0);
    if (instance) cnk_proto_attribute(w, 1, "service.instance.id", cnk_text_of(instance), 0);
    return rc ? rc : w->error;
}

int cnk_tracer_new(const cnk_tracer_options *o, cnk_tracer **ret_tracer) {
    cnk_tracer *t = cnk_calloc(1, sizeof *t);
    if (!t) return CHRONIK_ENOMEM;
    t->sampler = o->sampler;
    memcpy(t->seed, o->seed, sizeof t->seed);
    pthread_mutex_init(&t->mutex, NULL);
    cnk_writer_growing(&t->resource, 0);
    cnk_writer_growing(&t->queue, 0);
    const int rc = put_resource(&t->resource, o);
    if (rc)
        cnk_tracer_free(t);
    else
        *ret_tracer = t;
    return rc;
}

void cnk_tracer_free(cnk_tracer *t) {
    if (!t) return;
    cnk_writer_free(&t->resource);
    cnk_writer_free(&t->queue);
    pthread_mutex_destroy(&t->mutex);
    cnk_free(t);
}

/* The last seven bytes of a trace's id are random, so all nodes decide alike. */
static bool is_in_ratio(const cnk_tracer *t, const uint8_t trace[16]) {
    return ((uint64_t)cnk_load_be32(trace + 9) * 1000000000u >> 32) < t->sampler.billionths;
}

bool cnk_tracer_samples(const cnk_tracer *t, const cnk_trace_parent *parent) {
    return t->sampler.follows_parent ? parent->sampled : is_in_ratio(t, parent->trace);
}

size_t cnk_tracer_take(cnk_tracer *t, cnk_writer *to) {
    pthread_mutex_lock(&t->mutex);
    cnk_writer spans = t->queue;
    const size_t count = t->count, request = to->len;
    cnk_writer_growing(&t->queue, 0);
    t->count = 0;
    pthread_mutex_unlock(&t->mutex);
    cnk_proto_bytes(to, 1, t->resource.data, t->resource.len);
    const size_t scope = to->len;
    cnk_proto_string(to, 1, cnk_text_of("chronik"));
    cnk_proto_string(to, 2, cnk_text_of(CNK_VERSION));
    cnk_proto_wrap(to, 1, scope);
    cnk_write_bytes(to, spans.data, spans.len);
    cnk_proto_wrap(to, 2, scope);
    cnk_proto_wrap(to, 1, request);
    cnk_writer_free(&spans);
    if (to->error) atomic_fetch_add(&t->dropped, count);
    return to->error ? 0 : count;
}

uint64_t cnk_tracer_dropped(const cnk_tracer *t) { return atomic_load(&t->dropped); }

/* ---- spans --------------------------------------------------------------------------------------------------------- */

static void draw_id(cnk_tracer *t, uint8_t ret_id[16]) {
    const uint64_t number = atomic_fetch_add_explicit(&t->ids, 1, memory_order_relaxed);
    memcpy(ret_id, cnk_siphash_of(t->seed, &number, sizeof number).part, 16);
}

bool cnk_span_begin(cnk_span *s, cnk_tracer *t, const cnk_trace_parent *parent) {
    uint8_t id[16];
    if (!parent) draw_id(t, id);
    if (parent ? !cnk_tracer_samples(t, parent) : !is_in_ratio(t, id)) return false;
    s->tracer = t;
    cnk_writer_fixed(&s->out, s->bytes, sizeof s->bytes);
    cnk_proto_bytes(&s->out, SPAN_TRACE, parent ? parent->trace : id, sizeof id);
    draw_id(t, id);
    cnk_proto_bytes(&s->out, SPAN_ID, id, sizeof parent->span);
    if (parent) cnk_proto_bytes(&s->out, SPAN_PARENT, parent->span, sizeof parent->span);
    cnk_proto_head(&s->out, SPAN_KIND, VARINT, KIND_SERVER);
    return true;
}

void cnk_span_text(cnk_span *s, const char *key, cnk_text value) {
    if (value.len > 0) cnk_proto_attribute(&s->out, SPAN_ATTRIBUTE, key, value, 0);
}

void cnk_span_number(cnk_span *s, const char *key, int64_t value) {
    cnk_proto_attribute(&s->out, SPAN_ATTRIBUTE, key, (cnk_text){NULL, 0}, value);
}

static bool enqueue(cnk_tracer *t, const cnk_writer *span) {
    pthread_mutex_lock(&t->mutex);
    const size_t before = t->queue.len;
    if (before + span->len <= CNK_TRACE_QUEUE_BYTES) cnk_write_bytes(&t->queue, span->data, span->len);
    const bool kept = t->queue.len > before;
    t->count += kept;
    pthread_mutex_unlock(&t->mutex);
    return kept;
}

void cnk_span_end(cnk_span *s, const char *name, int64_t end_ms, uint64_t duration_ns, const char *error) {
    cnk_writer *w = &s->out;
    const uint64_t end_ns = (uint64_t)end_ms * 1000000u + 500000u; /* the middle of that millisecond */
    cnk_proto_string(w, SPAN_NAME, cnk_text_of(name));
    cnk_proto_head(w, SPAN_START, FIXED64, end_ns - duration_ns);
    cnk_proto_head(w, SPAN_END, FIXED64, end_ns);
    if (error) {
        const size_t status = w->len;
        cnk_proto_string(w, 2, cnk_text_of(error));
        cnk_proto_head(w, 3, VARINT, STATUS_ERROR);
        cnk_proto_wrap(w, SPAN_STATUS, status);
    }
    cnk_proto_wrap(w, 2, 0);
    if (w->error || !enqueue(s->tracer, w)) atomic_fetch_add(&s->tracer->dropped, 1);
}
