/* Sends spans to an OpenTelemetry collector (OTLP over HTTP), one request at a time. A second exporter does the same with the metrics that
 * clients push.
 *
 *     timer ─► a job takes the tracer's queue, and posts it ─► timer
 *
 * A batch that may succeed later is tried TRIES_MAX times, with growing pauses, or the collector's Retry-After; the queue fills meanwhile. A stop sends what is left, and gives up
 * after STOP_MS.
 *
 * Owner: shard 0's thread; `batch`, `count`, `status`, `answer` and `why` are the job's while it is busy. */
#include "node/telemetry/span_export.h"

#include <stdio.h>
#include <strings.h>

#include "broker/kafka/instances.h"
#include "node/runtime/state.h"
#include "node/telemetry/telemetry.h"
#include "node/transport/transport.h"
#include "platform/base/ascii.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/trace/trace.h"
#include "storage/store/post.h"

enum { HEADERS_MAX = 32, URL_BYTES = 4096, TRIES_MAX = 5, STOP_MS = 2000, PAUSE_MS_MIN = 10, TIMEOUT_MS_MAX = 600000 };
enum { RETRY_S_MAX = 300 };

typedef struct signal_kind {
    const char *name;                        /* in the URL and in the log */
    cnk_conf_id endpoint, headers, protocol; /* its own options, or the general ones */
} signal_kind;

static const signal_kind traces = {"traces", CNK_CONF_OTEL_TRACES_ENDPOINT, CNK_CONF_OTEL_TRACES_HEADERS,
                                   CNK_CONF_OTEL_TRACES_PROTOCOL};
static const signal_kind metrics = {"metrics", CNK_CONF_OTEL_ENDPOINT, CNK_CONF_OTEL_HEADERS, CNK_CONF_OTEL_PROTOCOL};

typedef struct telemetry_tracing {
    const signal_kind *kind;
    cnk_telemetry *telemetry;
    const chronik_loop *loop;
    cnk_poster poster;
    char url[URL_BYTES];
    const char *headers[HEADERS_MAX + 2]; /* after the content type, and before NULL */
    cnk_arena arena;                      /* their texts */
    chronik_timer *timer;
    chronik_job job;
    cnk_writer batch;
    size_t count; /* of its spans or pushes */
    int status;
    cnk_post_answer answer;
    chronik_error why;
    unsigned tries;
    uint64_t sent, dropped;
    uint64_t stop_ns; /* when to give up; 0: the node does not stop */
    bool busy, failing, flushed;
    atomic_bool given_up;
} telemetry_tracing;

/* ---- sending ------------------------------------------------------------------------------------------------------- */

static uint64_t in_ms(const telemetry_tracing *t, uint64_t ms) {
    return t->loop->ops->now_ns(t->loop->self) + ms * 1000000u;
}

static void pause_sending(telemetry_tracing *t) {
    const uint64_t ms = (uint64_t)cnk_conf_int(t->telemetry->rt->conf, CNK_CONF_OTEL_DELAY);
    const uint64_t pause_ms = cnk_backoff(ms < PAUSE_MS_MIN ? PAUSE_MS_MIN : ms, t->tries, UINT64_MAX);
    const int64_t asked_s = t->answer.retry_s < RETRY_S_MAX ? t->answer.retry_s : RETRY_S_MAX;
    const uint64_t asked_ms = t->tries > 0 && asked_s > 0 ? (uint64_t)asked_s * 1000 : 0;
    t->loop->ops->timer_set(t->loop->self, t->timer, in_ms(t, asked_ms > pause_ms ? asked_ms : pause_ms));
}

static int64_t post(chronik_job *job) {
    telemetry_tracing *t = CNK_CONTAINER(job, telemetry_tracing, job);
    if (t->count == 0) {
        cnk_writer_free(&t->batch);
        cnk_writer_growing(&t->batch, 0);
        t->count = t->kind == &traces ? cnk_tracer_take(t->telemetry->rt->tracer, &t->batch)
                                      : cnk_instances_take(t->telemetry->transport->instances, &t->batch);
    }
    if (t->count > 0)
        t->status =
            cnk_poster_send(&t->poster, (cnk_text){(const char *)t->batch.data, t->batch.len}, &t->why, &t->answer);
    return CHRONIK_JOB_DONE;
}

static void tell(telemetry_tracing *t, bool failing) {
    if (failing == t->failing) return;
    t->failing = failing;
    if (!failing)
        cnk_runtime_log(t->telemetry->rt, CHRONIK_LOG_INFO, "the collector takes %s again", t->kind->name);
    else if (t->status < 0)
        cnk_runtime_log(t->telemetry->rt, CHRONIK_LOG_WARN, "%s do not reach the collector: %s", t->kind->name,
                        t->why.text);
    else
        cnk_runtime_log(t->telemetry->rt, CHRONIK_LOG_WARN, "the collector refuses %s with HTTP status %d",
                        t->kind->name, t->status);
}

/* ExportTraceServiceResponse.partial_success.rejected_spans: field 1 of field 1. */
static size_t rejected_spans(const telemetry_tracing *t) {
    cnk_reader in = cnk_reader_of(t->answer.head, sizeof t->answer.head);
    if (cnk_read_u8(&in) != 0x0a || cnk_read_uvarint(&in) == 0 || cnk_read_u8(&in) != 0x08) return 0;
    const size_t rejected = cnk_read_uvarint(&in);
    return rejected < t->count ? rejected : t->count;
}

/* OTLP names the answers after which a client tries again. */
static void take_result(telemetry_tracing *t) {
    const bool taken = t->status / 100 == 2;
    const bool passing = t->status < 0 || t->status == 429 || (t->status >= 502 && t->status <= 504);
    tell(t, !taken);
    if (passing && !t->stop_ns && ++t->tries < TRIES_MAX) return;
    const size_t dropped = !taken ? t->count : t->kind == &traces ? rejected_spans(t) : 0;
    t->dropped += dropped;
    t->sent += t->count - dropped;
    t->count = t->tries = 0;
}

static void on_posted(chronik_job *job) {
    telemetry_tracing *t = CNK_CONTAINER(job, telemetry_tracing, job);
    t->busy = false;
    if (t->count > 0) take_result(t);
    if (t->timer) pause_sending(t);
}

static void send_batch(void *arg) {
    telemetry_tracing *t = arg;
    t->busy = true;
    t->job = (chronik_job){.loop = t->loop, .step = post, .done = on_posted};
    t->telemetry->rt->io->jobs_ops->submit(t->telemetry->rt->io->jobs, CHRONIK_LANE_REMOTE, &t->job);
}

static void timer_end(telemetry_tracing *t) {
    if (t->timer) t->loop->ops->timer_free(t->loop->self, t->timer);
    t->timer = NULL;
}

static bool try_settle(telemetry_tracing *t) {
    if (!t) return true;
    timer_end(t);
    if (!t->stop_ns) t->stop_ns = in_ms(t, STOP_MS);
    if (in_ms(t, 0) >= t->stop_ns) atomic_store(&t->given_up, true);
    if (t->busy || t->flushed || atomic_load(&t->given_up)) return !t->busy;
    t->flushed = t->count == 0; /* else an older batch goes first */
    send_batch(t);
    return false;
}

bool cnk_telemetry_tracing_settled(cnk_telemetry *telemetry) {
    const bool settled = try_settle(telemetry->tracing);
    return try_settle(telemetry->pushes) && settled;
}

void cnk_telemetry_pushes_count(const cnk_telemetry *telemetry, uint64_t *ret_sent, uint64_t *ret_dropped) {
    *ret_sent = telemetry->pushes ? telemetry->pushes->sent : 0;
    *ret_dropped = telemetry->pushes ? telemetry->pushes->dropped : 0;
}

void cnk_telemetry_tracing_count(const cnk_telemetry *telemetry, uint64_t *ret_sent, uint64_t *ret_dropped) {
    const telemetry_tracing *t = telemetry->tracing;
    *ret_sent = t ? t->sent : 0;
    *ret_dropped = t ? t->dropped + cnk_tracer_dropped(telemetry->rt->tracer) : 0;
}

/* ---- opening and closing ------------------------------------------------------------------------------------------- */

static const char *either(const cnk_conf *c, cnk_conf_id stronger, cnk_conf_id weaker) {
    return cnk_conf_text(c, cnk_conf_text(c, stronger)[0] ? stronger : weaker);
}

static int read_url(telemetry_tracing *t, const cnk_conf *c, chronik_error *err) {
    const char *url = either(c, t->kind->endpoint, CNK_CONF_OTEL_ENDPOINT);
    if (strncasecmp(either(c, t->kind->protocol, CNK_CONF_OTEL_PROTOCOL), "http/", 5) != 0)
        return cnk_error(
            err, CHRONIK_EUNSUPPORTED, 0,
            "set otel.exporter.otlp.protocol to http/protobuf, and use the collector's HTTP port, usually 4318");
    if (strncasecmp(url, "http://", 7) != 0 && strncasecmp(url, "https://", 8) != 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "otel.exporter.otlp.endpoint must begin with http:// or https://");
    if (t->kind == &traces && cnk_conf_text(c, traces.endpoint)[0])
        snprintf(t->url, sizeof t->url, "%s", url);
    else
        snprintf(t->url, sizeof t->url, "%s%sv1/%s", url, url[strlen(url) - 1] == '/' ? "" : "/", t->kind->name);
    return 0;
}

static int read_headers(telemetry_tracing *t, const cnk_conf *c, chronik_error *err) {
    const char *list = either(c, t->kind->headers, CNK_CONF_OTEL_HEADERS);
    cnk_trace_pair pair;
    int rc;
    t->headers[0] = "Content-Type: application/x-protobuf";
    for (size_t n = 1; (rc = cnk_trace_pair_next(&list, &pair)) == 1 && n <= HEADERS_MAX; n++) {
        const size_t size = strlen(pair.name) + strlen(pair.value) + sizeof ": ";
        char *line = cnk_arena_alloc(&t->arena, size);
        if (!line) return CHRONIK_ENOMEM;
        snprintf(line, size, "%s: %s", pair.name, pair.value);
        t->headers[n] = line;
    }
    if (rc == 0) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "otel.exporter.otlp.headers must be up to %d pairs name=value, with commas between them",
                     HEADERS_MAX);
}

static int open_poster(telemetry_tracing *t, chronik_error *err) {
    const cnk_conf *c = t->telemetry->rt->conf;
    const chronik_net_ops *net = t->telemetry->rt->io->net_ops;
    const int64_t ms = cnk_conf_int(c, CNK_CONF_OTEL_TIMEOUT);
    if (cnk_conf_int(c, CNK_CONF_JOBS) != 0 || !net || net->size <= offsetof(chronik_net_ops, connect) || !net->connect)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "it needs jobs=threads, and an io that can connect");
    t->poster = (cnk_poster){.url = t->url,
                             .headers = t->headers,
                             .ca_file = cnk_conf_text(c, CNK_CONF_OTEL_CERTIFICATE),
                             .timeout_ms = (uint32_t)(ms > 0 && ms < TIMEOUT_MS_MAX ? ms : TIMEOUT_MS_MAX),
                             .given_up = &t->given_up};
    const int rc = cnk_poster_open(&t->poster);
    if (rc != CHRONIK_EUNSUPPORTED) return rc;
    return cnk_error(err, rc, 0, "it needs libcurl (Debian: libcurl4), which a static chronikd cannot open");
}

static int open_tracer(cnk_telemetry *telemetry, chronik_error *err) {
    const cnk_conf *c = telemetry->rt->conf;
    char instance[16];
    cnk_tracer_options o = {.service = cnk_conf_text(c, CNK_CONF_OTEL_SERVICE),
                            .attributes = cnk_conf_text(c, CNK_CONF_OTEL_ATTRIBUTES),
                            .instance = instance};
    snprintf(instance, sizeof instance, "%d", (int)telemetry->rt->identity.node_id);
    telemetry->rt->io->entropy(telemetry->rt->io->entropy_self, o.seed, sizeof o.seed);
    int rc = cnk_sampler_read(cnk_conf_text(c, CNK_CONF_OTEL_SAMPLER), cnk_conf_text(c, CNK_CONF_OTEL_RATIO), err,
                              &o.sampler);
    if (rc) return rc;
    rc = cnk_tracer_new(&o, &telemetry->rt->tracer);
    if (rc != CHRONIK_EINVAL) return rc;
    return cnk_error(err, rc, 0, "otel.resource.attributes must be pairs name=value, with commas between them");
}

static int start(cnk_telemetry *telemetry, const signal_kind *kind, chronik_error *err, telemetry_tracing **exporter) {
    telemetry_tracing *t = *exporter = cnk_calloc(1, sizeof *t);
    if (!t) return CHRONIK_ENOMEM;
    t->kind = kind;
    t->telemetry = telemetry;
    t->loop = telemetry->rt->shards[0].loop;
    t->why = (chronik_error)CHRONIK_ERROR_INIT;
    cnk_arena_init(&t->arena, 1024, 0);
    cnk_writer_growing(&t->batch, 0);
    int rc = read_url(t, telemetry->rt->conf, err);
    if (!rc) rc = read_headers(t, telemetry->rt->conf, err);
    if (!rc && kind == &traces) rc = open_tracer(telemetry, err);
    if (!rc) rc = open_poster(t, err);
    if (!rc) rc = t->loop->ops->timer_new(t->loop->self, send_batch, t, &t->timer);
    if (!rc) pause_sending(t);
    return rc;
}

static void end(telemetry_tracing **exporter) {
    telemetry_tracing *t = *exporter;
    if (!t) return;
    timer_end(t);
    cnk_poster_close(&t->poster);
    cnk_writer_free(&t->batch);
    cnk_arena_free(&t->arena);
    cnk_free(t);
    *exporter = NULL;
}

static void close_traces(cnk_telemetry *telemetry) {
    end(&telemetry->tracing);
    cnk_tracer_free(telemetry->rt->tracer);
    telemetry->rt->tracer = NULL;
}

static void open_traces(cnk_telemetry *telemetry) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = start(telemetry, &traces, &why, &telemetry->tracing);
    if (rc == 0) {
        cnk_runtime_log(telemetry->rt, CHRONIK_LOG_INFO, "tracing is on, with the sampler %s",
                        cnk_conf_text(telemetry->rt->conf, CNK_CONF_OTEL_SAMPLER));
        return;
    }
    cnk_runtime_log(telemetry->rt, CHRONIK_LOG_WARN, "tracing is off: %s",
                    why.text[0] ? why.text : chronik_strerror(rc));
    close_traces(telemetry);
}

static void open_pushes(cnk_telemetry *telemetry) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = start(telemetry, &metrics, &why, &telemetry->pushes);
    if (rc == 0) {
        cnk_instances_export(telemetry->transport->instances);
        return;
    }
    cnk_runtime_log(telemetry->rt, CHRONIK_LOG_INFO, "clients' metrics go to no collector: %s",
                    why.text[0] ? why.text : chronik_strerror(rc));
    end(&telemetry->pushes);
}

void cnk_telemetry_tracing_open(cnk_telemetry *telemetry) {
    const cnk_conf *c = telemetry->rt->conf;
    if (strcasecmp(cnk_conf_text(c, CNK_CONF_OTEL_DISABLED), "true") == 0) return;
    if (either(c, traces.endpoint, CNK_CONF_OTEL_ENDPOINT)[0] &&
        strstr(cnk_conf_text(c, CNK_CONF_OTEL_EXPORTER), "otlp"))
        open_traces(telemetry);
    if (cnk_conf_text(c, metrics.endpoint)[0]) open_pushes(telemetry);
}

void cnk_telemetry_tracing_close(cnk_telemetry *telemetry) {
    close_traces(telemetry);
    end(&telemetry->pushes);
}
