/* See spans.h. A produce or a fetch gets a span under each parent that its records name. Where they name none, the request gets one span of its
 * own, which describes its first partition with an error, or else its first with data. */
#include "broker/kafka/spans.h"

#include <stdio.h>

typedef struct subject {    /* of a span */
    const cnk_route *route; /* NULL: no partition */
    int64_t offset;         /* negative: none */
    uint32_t bytes;
    int error;
} subject;

/* Returns the topic's name; "" where it is unknown, or hidden from the client. */
static const char *put_partition(cnk_span *span, const cnk_kafka_request *r, const subject *s) {
    const cnk_view view = cnk_shard_view_of(r->conn->kafka->shard, &r->context);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, s->route->topic, &s->route->topic_id);
    char number[16];
    const int len = snprintf(number, sizeof number, "%d", (int)s->route->partition);
    cnk_span_text(span, "messaging.destination.name",
                  topic ? (cnk_text){topic->name, topic->name_len} : s->route->topic);
    cnk_span_text(span, "messaging.destination.partition.id", (cnk_text){number, (size_t)len});
    if (!s->error && s->offset >= 0) cnk_span_number(span, "messaging.kafka.offset", s->offset);
    cnk_span_number(span, "chronik.partition.bytes", s->bytes);
    return topic ? topic->name : "";
}

static void make_span(const cnk_kafka_request *r, const cnk_trace_parent *parent, subject s) {
    const chronik_loop *loop = r->conn->kafka->loop;
    char name[CNK_TRACE_TEXT_BYTES + 1];
    cnk_span span;
    if (!cnk_span_begin(&span, cnk_kafka_tracer(r), parent)) return;
    const char *api = r->api->request->root->name, *topic = s.route ? put_partition(&span, r, &s) : "";
    const size_t api_len = strlen(api) - strlen("Request");
    snprintf(name, sizeof name, "%.*s%s%s", (int)api_len, api, topic[0] ? " " : "", topic);
    cnk_span_text(&span, "messaging.system", (cnk_text){"kafka", 5});
    cnk_span_text(&span, "messaging.operation.name", (cnk_text){api, api_len});
    cnk_span_text(&span, "messaging.client.id", r->context.client_id);
    cnk_span_text(&span, "client.address", (cnk_text){r->conn->peer.host, strlen(r->conn->peer.host)});
    cnk_span_text(&span, "enduser.id", r->context.principal);
    cnk_span_end(&span, name, loop->ops->wall_ms(loop->self), loop->ops->now_ns(loop->self) - r->context.begun_ns,
                 s.error ? chronik_strerror(s.error) : NULL);
}

const cnk_trace_parents *cnk_kafka_produce_parents(cnk_kafka_request *r, const cnk_kafka_produce_request *in) {
    cnk_trace_parents found = {0};
    for (uint32_t i = 0; i < in->part_count; i++) {
        const cnk_produce_part *p = &in->parts[i];
        const struct iovec data = {(void *)(uintptr_t)p->data, p->len};
        if (p->data) cnk_trace_parents_find(&found, cnk_kafka_tracer(r), i, &data, 1, 0);
    }
    cnk_trace_parents *kept = found.any ? cnk_arena_alloc(&r->arena, sizeof *kept) : NULL;
    if (kept) *kept = found;
    return kept;
}

/* A batch that is accepted numbers its records from 0. */
static subject produced(const cnk_produce_part *p, int64_t delta) {
    return (subject){&p->route, p->error || p->base_offset < 0 ? -1 : p->base_offset + delta, p->len, p->error};
}

void cnk_kafka_produce_spans(const cnk_kafka_request *r, const cnk_kafka_produce_request *in,
                             const cnk_trace_parents *parents) {
    for (size_t i = 0; parents && i < parents->count; i++)
        make_span(r, &parents->at[i].parent, produced(&in->parts[parents->at[i].part], parents->at[i].offset));
    if (parents || in->part_count == 0) return;
    uint32_t failed = 0;
    while (failed < in->part_count && !in->parts[failed].error) failed++;
    make_span(r, NULL, produced(&in->parts[failed < in->part_count ? failed : 0], 0));
}

static subject fetched(const cnk_fetch_part *p, int64_t offset) {
    return (subject){&p->route, offset, p->bytes, p->error};
}

void cnk_kafka_fetch_spans(const cnk_kafka_request *r, const cnk_fetch *fetch) {
    cnk_trace_parents found = {0};
    const cnk_fetch_part *shown = NULL;
    if (r->conn->closed) return; /* nobody gets the records */
    for (uint32_t i = 0; i < fetch->part_count; i++) {
        const cnk_fetch_part *p = &fetch->parts[i];
        if (p->error ? !shown || !shown->error : !shown && p->bytes > 0) shown = p;
        if (!p->error && p->bytes > 0)
            cnk_trace_parents_find(&found, cnk_kafka_tracer(r), i, p->slices, p->slice_count, p->offset);
    }
    for (size_t i = 0; i < found.count; i++)
        make_span(r, &found.at[i].parent, fetched(&fetch->parts[found.at[i].part], found.at[i].offset));
    if (shown && !found.any) make_span(r, NULL, fetched(shown, shown->offset));
}

void cnk_kafka_request_span(const cnk_kafka_request *r) {
    switch (r->api->key) {
    case CNK_KAFKA_API_PRODUCE:
    case CNK_KAFKA_API_FETCH:
    case CNK_KAFKA_API_HEARTBEAT:
    case CNK_KAFKA_API_API_VERSIONS:
    case CNK_KAFKA_API_SASL_HANDSHAKE:
    case CNK_KAFKA_API_SASL_AUTHENTICATE: return;
    default: make_span(r, NULL, (subject){0});
    }
}
