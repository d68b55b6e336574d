/* GetTelemetrySubscriptions and PushTelemetry (KIP-714).
 *
 * Each request is matched against the subscriptions anew. The subscription id is a hash of the result, so all nodes agree on it. A client that
 * is to push nothing takes no place in instances.c. A job unpacks and checks a push; the client never waits for the collector. */
#include <stdio.h>

#include "broker/kafka/instances.h"
#include "broker/kafka/internal.h"
#include "platform/base/json_writer.h"
#include "platform/codec/codec.h"
#include "platform/trace/pushed.h"
#include "platform/trace/trace.h"
#include "replication/meta/subscriptions.h"

typedef struct client {
    cnk_instance_request instance;
    cnk_text properties[CNK_SELECTORS];
    char id[CNK_UUID_TEXT_SIZE], port[8];
    const char *lists[CNK_SUBSCRIPTIONS_MAX]; /* of the metrics that it is to push; valid until the handler returns */
    size_t list_count;
} client;

typedef struct push {
    chronik_job job;
    cnk_kafka_request *request;
    cnk_instances *instances;
    cnk_push_telemetry_request in;
    client client;
    cnk_pushed_label labels[CNK_SELECTORS + 3];
    char broker[12];
    int64_t time_ms;
    int code;
} push;

static void client_describe(const cnk_kafka_request *r, const cnk_uuid *id, client *c) {
    const cnk_kafka_conn *conn = r->conn;
    const cnk_text name = r->context.client_id.p ? r->context.client_id : cnk_text_of("");
    c->instance.key = (cnk_instance_key){*id, conn->tenant};
    c->instance.now_ns = conn->kafka->loop->ops->now_ns(conn->kafka->loop->self);
    cnk_uuid_format(id, c->id);
    snprintf(c->port, sizeof c->port, "%u", (unsigned)conn->peer.port);
    c->properties[CNK_SELECTOR_INSTANCE] = cnk_text_of(c->id);
    c->properties[CNK_SELECTOR_CLIENT_ID] =
        (cnk_text){name.p, name.len < CNK_TRACE_TEXT_BYTES ? name.len : CNK_TRACE_TEXT_BYTES};
    c->properties[CNK_SELECTOR_SOFTWARE] = cnk_text_of(conn->software[0] ? conn->software : "unknown");
    c->properties[CNK_SELECTOR_VERSION] = cnk_text_of(conn->software[0] ? conn->software_version : "unknown");
    c->properties[CNK_SELECTOR_ADDRESS] = cnk_text_of(conn->peer.host);
    c->properties[CNK_SELECTOR_PORT] = cnk_text_of(c->port);
}

/* The client gets the metrics of all subscriptions that match it, at the shortest of their intervals. */
static void client_match(const cnk_meta_image *image, client *c) {
    static const uint64_t key[2] = {0, 0};
    uint64_t hash = 0;
    int32_t ms = 0;
    for (size_t i = 0; i < cnk_meta_subscription_count(image) && i < CNK_SUBSCRIPTIONS_MAX; i++) {
        const cnk_meta_subscription *s = image->subscriptions->at[i];
        if (!cnk_meta_subscription_matches(s, c->properties)) continue;
        if (ms == 0 || s->interval_ms < ms) ms = s->interval_ms;
        if (s->metrics[0]) c->lists[c->list_count++] = s->metrics;
        hash += cnk_siphash_of(key, s->metrics, strlen(s->metrics)).part[0];
    }
    c->instance.interval_ms = ms > 0 ? ms : CNK_SUBSCRIPTION_INTERVAL_MS;
    c->instance.subscription_id = (int32_t)((hash + (uint64_t)c->instance.interval_ms) & INT32_MAX);
}

static int16_t admit(const cnk_kafka_request *r, const client *c, cnk_instance_event event) {
    const int code =
        c->list_count > 0 ? cnk_instances_admit(r->conn->kafka->options.instances, &c->instance, event) : 0;
    if (code == CHRONIK_ECLOSED) return CNK_KAFKA_INVALID_REQUEST;
    return code ? CNK_KAFKA_THROTTLING_QUOTA_EXCEEDED : CNK_KAFKA_NONE;
}

/* ---- subscribing --------------------------------------------------------------------------------------------------- */

/* Each prefix once; * stands alone. The caller frees the items. */
static int list_metrics(const client *c, cnk_get_telemetry_subscriptions_response *out) {
    cnk_map seen = {0};
    size_t capacity = 0, count = 0;
    void *items = NULL;
    cnk_text word;
    int code = 0;
    for (size_t i = 0; i < c->list_count; i++)
        for (const char *list = c->lists[i]; !code && cnk_subscription_list_next(&list, &word);) {
            if (cnk_map_get_bytes(&seen, word.p, word.len) || cnk_map_get_bytes(&seen, "*", 1)) continue;
            if (cnk_text_is(word, "*")) count = 0;
            code = cnk_map_put_bytes(&seen, word.p, word.len, out);
            if (!code) code = cnk_array_reserve(&items, &capacity, count + 1, sizeof(cnk_kafka_string));
            if (!code) ((cnk_kafka_string *)items)[count++] = cnk_kafka_string_from(word);
        }
    cnk_map_free(&seen);
    out->requested_metrics.items = items;
    out->requested_metrics.count = (int32_t)count;
    return code;
}

static int subscribe(cnk_kafka_request *r, cnk_uuid id, cnk_get_telemetry_subscriptions_response *out) {
    static const int8_t codecs[] = {CNK_CODEC_ZSTD, CNK_CODEC_LZ4, CNK_CODEC_GZIP, CNK_CODEC_SNAPPY};
    const cnk_kafka_options *o = &r->conn->kafka->options;
    client c = {0};
    if (cnk_uuid_is_zero(&id)) {
        uint8_t random[sizeof id];
        o->io->entropy(o->io->entropy_self, random, sizeof random);
        cnk_uuid_make(random, &id);
    }
    client_describe(r, &id, &c);
    client_match(cnk_kafka_request_view(r).image, &c);
    out->error_code = admit(r, &c, CNK_INSTANCE_SUBSCRIBES);
    if (out->error_code) return 0;
    out->client_instance_id = id;
    out->subscription_id = c.instance.subscription_id;
    out->accepted_compression_types.items = (int8_t *)(uintptr_t)codecs;
    out->accepted_compression_types.count = sizeof codecs;
    out->push_interval_ms = c.instance.interval_ms;
    out->telemetry_max_bytes = cnk_instances_push_bytes_max(o->instances);
    out->delta_temporality = true;
    return list_metrics(&c, out);
}

int cnk_kafka_handle_get_telemetry_subscriptions(cnk_kafka_request *r) {
    cnk_get_telemetry_subscriptions_request in;
    cnk_get_telemetry_subscriptions_response out = {.error_code = CNK_KAFKA_INVALID_REQUEST};
    int code = cnk_kafka_request_decode(r, &in);
    if (!code && r->conn->kafka->options.instances) code = subscribe(r, in.client_instance_id, &out);
    if (!code) code = cnk_kafka_answer(r, &out);
    cnk_free(out.requested_metrics.items);
    return code ? code : CNK_DONE;
}

/* ---- pushing ------------------------------------------------------------------------------------------------------- */

static cnk_text written(const cnk_writer *w) {
    return w->error ? (cnk_text){NULL, 0} : (cnk_text){(const char *)w->data, w->len};
}

static int keep(const push *p, cnk_text otlp) {
    cnk_writer about, metrics;
    cnk_writer_growing(&about, 0);
    cnk_writer_growing(&metrics, CNK_PUSH_BYTES_MAX);
    for (const cnk_pushed_label *l = &p->labels[CNK_SELECTOR_CLIENT_ID]; l->name; l++)
        cnk_json_text(&about, l->name, l->value);
    cnk_json_int(&about, "pushed_ms", p->time_ms);
    cnk_pushed_json(otlp, &metrics);
    const int code = about.error;
    if (!code)
        cnk_instances_keep(p->instances, &p->client.instance.key,
                           &(cnk_instance_push){otlp, written(&about), written(&metrics)});
    cnk_writer_free(&metrics);
    cnk_writer_free(&about);
    return code;
}

static int64_t unpack(chronik_job *job) {
    push *p = CNK_CONTAINER(job, push, job);
    const cnk_text packed = cnk_kafka_text_of_bytes(p->in.metrics);
    cnk_writer data, otlp;
    cnk_writer_growing(&data, 0);
    cnk_writer_growing(&otlp, CNK_PUSH_BYTES_MAX);
    p->code = cnk_codec_decompress((unsigned)p->in.compression_type, packed.p, packed.len,
                                   (uint64_t)cnk_instances_push_bytes_max(p->instances), &data);
    if (!p->code && data.len > 0) p->code = cnk_pushed_copy(written(&data), p->labels, &otlp);
    if (!p->code && otlp.len > 0) p->code = keep(p, written(&otlp));
    cnk_writer_free(&otlp);
    cnk_writer_free(&data);
    return CHRONIK_JOB_DONE;
}

/* Clients push no more after INVALID_RECORD, so a lack of memory must not look like it. */
static int16_t error_of(int code) {
    switch (code) {
    case 0: return CNK_KAFKA_NONE;
    case CHRONIK_EBOMB:
    case CHRONIK_ETOOLARGE: return CNK_KAFKA_TELEMETRY_TOO_LARGE;
    case CHRONIK_ENOMEM: return CNK_KAFKA_THROTTLING_QUOTA_EXCEEDED;
    default: return CNK_KAFKA_INVALID_RECORD;
    }
}

static void on_unpacked(chronik_job *job) {
    push *p = CNK_CONTAINER(job, push, job);
    cnk_kafka_request_finish(
        p->request, cnk_kafka_answer(p->request, &(cnk_push_telemetry_response){.error_code = error_of(p->code)}));
}

static void cancel(cnk_kafka_request *r) { (void)r; /* its job ends soon */ }

static int submit(cnk_kafka_request *r, push *p) {
    const cnk_kafka *k = r->conn->kafka;
    snprintf(p->broker, sizeof p->broker, "%d", (int)cnk_kafka_node_id(r));
    for (int i = 0; i < CNK_SELECTORS; i++)
        p->labels[i] = (cnk_pushed_label){cnk_selector_names[i], p->client.properties[i]};
    p->labels[CNK_SELECTORS] = (cnk_pushed_label){"principal", cnk_kafka_conn_principal(r->conn)};
    p->labels[CNK_SELECTORS + 1] = (cnk_pushed_label){"broker_id", cnk_text_of(p->broker)};
    p->time_ms = k->loop->ops->wall_ms(k->loop->self);
    p->request = r;
    p->job = (chronik_job){.loop = k->loop, .step = unpack, .done = on_unpacked};
    r->cancel = cancel;
    k->options.io->jobs_ops->submit(k->options.io->jobs, CHRONIK_LANE_COMPUTE, &p->job);
    return CNK_PENDING;
}

static int16_t check_push(const cnk_kafka_request *r, push *p) {
    if (!p->instances || cnk_uuid_is_zero(&p->in.client_instance_id)) return CNK_KAFKA_INVALID_REQUEST;
    client_describe(r, &p->in.client_instance_id, &p->client);
    client_match(cnk_kafka_request_view(r).image, &p->client);
    const bool current = p->in.subscription_id == p->client.instance.subscription_id;
    if (!current || !cnk_codec_name((unsigned)p->in.compression_type)) {
        admit(r, &p->client, CNK_INSTANCE_MUST_SUBSCRIBE);
        return current ? CNK_KAFKA_UNSUPPORTED_COMPRESSION_TYPE : CNK_KAFKA_UNKNOWN_SUBSCRIPTION_ID;
    }
    const int16_t error = admit(r, &p->client, p->in.terminating ? CNK_INSTANCE_TERMINATES : CNK_INSTANCE_PUSHES);
    if (!error && p->in.metrics.len > cnk_instances_push_bytes_max(p->instances)) return CNK_KAFKA_TELEMETRY_TOO_LARGE;
    return error;
}

int cnk_kafka_handle_push_telemetry(cnk_kafka_request *r) {
    push *p = cnk_kafka_request_alloc(r, 1, sizeof *p);
    int code = p ? cnk_kafka_request_decode(r, &p->in) : CHRONIK_ENOMEM;
    if (code) return code;
    p->instances = r->conn->kafka->options.instances;
    const int16_t error = check_push(r, p);
    if (!error && p->client.list_count > 0 && p->in.metrics.len > 0) return submit(r, p);
    code = cnk_kafka_answer(r, &(cnk_push_telemetry_response){.error_code = error});
    return code ? code : CNK_DONE;
}
