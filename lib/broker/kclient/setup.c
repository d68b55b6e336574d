/* The steps before a connection takes the caller's requests:
 *
 *     dial ─► TLS ─► ApiVersions ─► SaslHandshake ─► (a job ─► SaslAuthenticate)… ─► Metadata, for the cluster's id
 *
 * A renewal repeats the two steps of SASL. Names, files, tokens and hashes are the work of jobs; all else runs on the client's thread. */
#include "broker/kclient/connection.h"
#include "platform/base/assert.h"
#include "platform/base/put.h"

enum {
    DIALS_MAX = 4,  /* to one node at a time, since each takes a thread */
    DIAL_MS = 5000, /* closing the client waits for it */
    RENEWAL_PERCENT = 80
};

static void ask(cnk_kclient_conn *c, const cnk_kafka_message *message, int min, int max, const void *value) {
    cnk_kclient_request *r = cnk_kclient_request_new(message, min, max);
    if (!r) {
        cnk_kclient_conn_fail(c, cnk_kclient_failure_other(CHRONIK_ENOMEM, NULL));
        return;
    }
    r->of_setup = true;
    cnk_list_push_front(&c->waiting, &r->link);
    (void)cnk_kclient_conn_encode(c, r, value);
}

static void begin(cnk_kclient_conn *c, cnk_kclient_state state) {
    c->state = state;
    c->setup_deadline_ns = cnk_kclient_now(c->client) + c->client->options.setup_timeout_ms * CNK_KCLIENT_MS;
}

static void become_open(cnk_kclient_conn *c) {
    c->state = CNK_KCLIENT_OPEN;
    c->setup_deadline_ns = UINT64_MAX;
    c->node->failures = 0;
    if (c->number) return;
    c->number = ++c->client->last_number;
    c->opened_ns = cnk_kclient_now(c->client);
}

static void identify_cluster(cnk_kclient_conn *c) {
    cnk_metadata_request request;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &request);
    request.allow_auto_topic_creation = false;
    if (c->number || c->client->options.interactive)
        become_open(c);
    else
        ask(c, &cnk_metadata_request_message, 0, 0, &request);
}

static void submit(cnk_kclient_conn *c, unsigned lane, int64_t (*step)(chronik_job *), void (*done)(chronik_job *)) {
    const chronik_io *io = c->client->options.io;
    CNK_ASSERT(!c->working);
    c->working = true;
    c->job = (chronik_job){.loop = c->client->options.loop, .step = step, .done = done};
    io->jobs_ops->submit(io->jobs, lane, &c->job);
}

/* Ends a job, and returns whether the setup goes on. */
static bool finish_job(cnk_kclient_conn *c) {
    c->working = false;
    cnk_kclient_conn_wake(c);
    if (c->state != CNK_KCLIENT_DEAD && c->job_failure.status) cnk_kclient_conn_fail(c, c->job_failure);
    return c->state != CNK_KCLIENT_DEAD;
}

/* ---- the socket --------------------------------------------------------------------------------------------------- */

static void break_later(cnk_kclient_conn *c, cnk_kclient_failure failure) {
    c->broken = true;
    c->failure = failure;
    cnk_kclient_conn_wake(c);
}

static void on_socket(void *arg, unsigned events) {
    cnk_kclient_conn *c = arg;
    if (events & CHRONIK_WATCH_FAILED) break_later(c, cnk_kclient_failure_other(CHRONIK_ENOMEM, NULL));
    if (events & CHRONIK_WATCH_READ) c->readable = true;
    cnk_kclient_conn_wake(c);
}

static void on_tls_refused(void *arg, const char *why) { break_later(arg, cnk_kclient_failure_of_tls(why)); }
static void on_tls_freed(void *arg) { cnk_kclient_conn_wake(arg); }

static int open_socket(cnk_kclient_conn *c) {
    const cnk_kclient_options *o = &c->client->options;
    if (!c->context) return cnk_net_socket_open(&c->socket, o->io, o->loop, c->fd, on_socket, c);
    cnk_net_tls_stream *stream = NULL;
    c->tls =
        (cnk_net_tls_group){.io = o->io, .loop = o->loop, .refused = on_tls_refused, .freed = on_tls_freed, .arg = c};
    int rc = cnk_net_tls_stream_dial(&c->tls, c->fd, c->context, c->address.host, &stream);
    if (rc) return rc;
    rc = cnk_net_socket_open(&c->socket, cnk_net_tls_stream_io(stream), cnk_net_tls_stream_loop(stream), c->fd,
                             on_socket, c);
    if (rc) cnk_net_tls_stream_drop(stream);
    return rc;
}

static int64_t dial(chronik_job *job) {
    cnk_kclient_conn *c = CNK_CONTAINER(job, cnk_kclient_conn, job);
    const cnk_kclient_options *o = &c->client->options;
    chronik_error err = CHRONIK_ERROR_INIT;
    c->fd = -1;
    if (c->client->closing) return CHRONIK_JOB_DONE;
    if (o->config->tls && cnk_kclient_context_take(o->config, &err, &c->context)) {
        c->job_failure = cnk_kclient_failure_other(CHRONIK_ECLUSTERAUTH, err.text);
        return CHRONIK_JOB_DONE;
    }
    const int timeout_ms = o->setup_timeout_ms < DIAL_MS ? (int)o->setup_timeout_ms : DIAL_MS;
    const int rc = o->io->net_ops->connect(o->io->net, c->address.host, c->address.port, timeout_ms, &err, &c->fd);
    if (!rc) return CHRONIK_JOB_DONE;
    const char *reason = strstr(err.text, ": "); /* it follows the address */
    c->job_failure =
        cnk_kclient_failure_of(CNK_KCLIENT_UNREACHABLE, cnk_text_of(reason ? reason + 2 : chronik_strerror(rc)));
    return CHRONIK_JOB_DONE;
}

/* Every broker answers version 0 of ApiVersions, which a new connection's table of versions has. */
static void dialed(chronik_job *job) {
    cnk_kclient_conn *c = CNK_CONTAINER(job, cnk_kclient_conn, job);
    const chronik_io *io = c->client->options.io;
    if (c->node->dials-- == DIALS_MAX)
        CNK_LIST_EACH (it, &c->client->connections) {
            cnk_kclient_conn *other = CNK_CONTAINER(it, cnk_kclient_conn, link);
            if (other->node == c->node && other->state == CNK_KCLIENT_PAUSED) cnk_kclient_conn_wake(other);
        }
    if (finish_job(c) && open_socket(c)) cnk_kclient_conn_fail(c, cnk_kclient_failure_other(CHRONIK_ENOMEM, NULL));
    if (c->state == CNK_KCLIENT_DEAD) {
        if (c->fd >= 0) io->net_ops->close(io->net, c->fd);
        return;
    }
    c->has_socket = true;
    begin(c, CNK_KCLIENT_SETUP);
    ask(c, &cnk_api_versions_request_message, 0, CNK_KCLIENT_VERSION_0, &(cnk_api_versions_request){.node_id = -1});
}

void cnk_kclient_setup_dial(cnk_kclient_conn *c) {
    if (c->node->dials == DIALS_MAX || cnk_kclient_now(c->client) < c->node->retry_ns) return;
    c->node->dials++;
    c->state = CNK_KCLIENT_DIALING;
    cnk_kclient_conn_aim(c);
    submit(c, CHRONIK_LANE_REMOTE, dial, dialed);
}

/* ---- the login ---------------------------------------------------------------------------------------------------- */

static void refused(cnk_kclient_conn *c, cnk_kclient_cause cause, int16_t error, cnk_text detail) {
    cnk_kclient_failure failure =
        cnk_kclient_failure_of(cause, detail.len ? detail : cnk_text_of(cnk_kafka_error_name(error)));
    failure.error = error;
    cnk_kclient_conn_fail(c, failure);
}

static void log_in(cnk_kclient_conn *c) {
    const cnk_kclient_config *config = c->client->options.config;
    const cnk_sasl_handshake_request request = {cnk_kafka_string_of(cnk_mechanism_name(config->mechanism))};
    cnk_kclient_sasl_begin(&c->sasl, config, &c->client->closing);
    ask(c, &cnk_sasl_handshake_request_message, 1, 0, &request);
}

void cnk_kclient_setup_renew(cnk_kclient_conn *c) {
    begin(c, CNK_KCLIENT_RENEWING);
    log_in(c);
}

static int64_t sasl_step(chronik_job *job) {
    cnk_kclient_conn *c = CNK_CONTAINER(job, cnk_kclient_conn, job);
    if (!c->client->closing) c->job_failure = cnk_kclient_sasl_step(&c->sasl);
    return CHRONIK_JOB_DONE;
}

static void sasl_stepped(chronik_job *job) {
    cnk_kclient_conn *c = CNK_CONTAINER(job, cnk_kclient_conn, job);
    const cnk_sasl_authenticate_request request = {{c->sasl.out.data, (int32_t)c->sasl.out.len}};
    if (!finish_job(c)) return;
    if (c->sasl.out.len > 0) {
        ask(c, &cnk_sasl_authenticate_request_message, 0, 1, &request);
        return;
    }
    cnk_kclient_sasl_free(&c->sasl);
    identify_cluster(c);
}

static void step_login(cnk_kclient_conn *c) {
    const bool waits = c->sasl.config->mechanism == CNK_OAUTHBEARER || (c->sasl.config->rereads && c->sasl.steps == 0);
    submit(c, waits ? CHRONIK_LANE_REMOTE : CHRONIK_LANE_COMPUTE, sasl_step, sasl_stepped);
}

static void on_handshake(cnk_kclient_conn *c, const cnk_sasl_handshake_response *r) {
    char offered[CNK_KCLIENT_DETAIL_BYTES];
    cnk_writer w;
    cnk_writer_fixed(&w, offered, sizeof offered);
    for (int32_t i = 0; i < r->mechanisms.count; i++) {
        if (i > 0) cnk_put(&w, ", ");
        cnk_write_bytes(&w, r->mechanisms.items[i].data, (size_t)r->mechanisms.items[i].len);
    }
    if (r->error_code == CNK_KAFKA_UNSUPPORTED_SASL_MECHANISM)
        refused(c, CNK_KCLIENT_NO_MECHANISM, r->error_code, (cnk_text){offered, w.len});
    else if (r->error_code)
        refused(c, CNK_KCLIENT_NO_LOGIN, r->error_code, cnk_text_of(NULL));
    else
        step_login(c);
}

static void on_authenticate(cnk_kclient_conn *c, const cnk_sasl_authenticate_response *r) {
    if (r->error_code) {
        cnk_kclient_token_refused(c->sasl.config);
        refused(c, CNK_KCLIENT_LOGIN_REFUSED, r->error_code, cnk_kafka_text_of(r->error_message));
        return;
    }
    const int64_t lifetime_ms = r->session_lifetime_ms < UINT32_MAX ? r->session_lifetime_ms : UINT32_MAX;
    c->renewal_ns = lifetime_ms <= 0
                        ? UINT64_MAX
                        : cnk_kclient_now(c->client) + (uint64_t)lifetime_ms * CNK_KCLIENT_MS / 100 * RENEWAL_PERCENT;
    cnk_write_bytes(&c->sasl.in, r->auth_bytes.data, (size_t)r->auth_bytes.len);
    step_login(c);
}

static void on_versions(cnk_kclient_conn *c, const cnk_api_versions_response *r) {
    for (int key = 0; key < CNK_KCLIENT_APIS; key++) c->versions[key].max = -1;
    for (int32_t i = 0; i < r->api_keys.count; i++) {
        const cnk_api_versions_response_api_version *v = &r->api_keys.items[i];
        if (v->api_key < 0 || v->api_key >= CNK_KCLIENT_APIS) continue;
        c->versions[v->api_key].min = v->min_version;
        c->versions[v->api_key].max = v->max_version;
    }
    if (r->error_code)
        refused(c, CNK_KCLIENT_NO_VERSION, r->error_code, cnk_text_of("ApiVersions"));
    else if (c->client->options.config->login)
        log_in(c);
    else
        identify_cluster(c);
}

void cnk_kclient_setup_continue(cnk_kclient_conn *c, const cnk_kclient_request *r) {
    switch (r->message->api_key) {
    case CNK_KAFKA_API_API_VERSIONS: on_versions(c, r->response->value); break;
    case CNK_KAFKA_API_SASL_HANDSHAKE: on_handshake(c, r->response->value); break;
    case CNK_KAFKA_API_SASL_AUTHENTICATE: on_authenticate(c, r->response->value); break;
    default: become_open(c);
    }
}
