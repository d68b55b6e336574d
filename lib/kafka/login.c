/* See login.h. */
#include "kafka/login.h"

#include <string.h>

/* Kafka's words, the same whatever was wrong. */
#define FAILED "Authentication failed: Invalid username or password"
#define VALID_MS_MAX (INT64_C(100) * 365 * 86400000) /* a century: clients count it in nanoseconds */

bool cnk_kafka_login_begin(cnk_kafka_conn *c, cnk_mechanism mechanism, bool bare) {
    const chronik_io *io = c->kafka->options.io;
    uint8_t random[CNK_SASL_NONCE_BYTES];
    CNK_ASSERT(!c->login);
    c->login = cnk_calloc(1, sizeof *c->login);
    if (!c->login) return false;
    io->entropy(io->entropy_self, random, sizeof random);
    cnk_sasl_begin(&c->login->sasl, mechanism, random);
    c->locked = true;
    c->bare = bare;
    return true;
}

/* ---- who it is --------------------------------------------------------------------------------------------------- */

/* A connection keeps the user and the mechanism of its first login. */
static bool fits_connection(const cnk_kafka_conn *c, const cnk_sasl *s) {
    const size_t type = sizeof "User:" - 1;
    if (!c->principal.p) return true;
    const cnk_text user = {c->principal.p + type, c->principal.len - type};
    return s->mechanism == c->mechanism && cnk_text_equal(user, (cnk_text){s->user, s->user_len});
}

static int64_t valid_ms(const cnk_kafka *k) {
    return k->options.login_valid_ms < VALID_MS_MAX ? k->options.login_valid_ms : VALID_MS_MAX;
}

/* The unknown get a credential, too, that nothing fits. ENOMEM. */
static int credential_find(const cnk_kafka_request *r, cnk_sasl *s) {
    const cnk_kafka_options *o = &r->conn->kafka->options;
    const cnk_text name = {s->user, s->user_len};
    const cnk_credential *found = cnk_users_find(o->users, name, s->mechanism);
    if (!found) found = cnk_meta_user_find(cnk_kafka_request_view(r).image, name, s->mechanism);
    s->known = found && fits_connection(r->conn, s);
    if (found) s->credential = *found;
    return found ? 0 : cnk_credential_unknown(&s->credential, s->mechanism, o->login_secret, name);
}

/* From now on the connection is this user's. */
static int open_up(cnk_kafka_conn *c, const cnk_sasl *s) {
    const cnk_kafka *k = c->kafka;
    const int rc = c->principal.p ? 0 : cnk_kafka_conn_known(c, (cnk_text){s->user, s->user_len});
    if (rc) return rc;
    if (valid_ms(k) > 0) c->login_end_ns = k->loop->ops->now_ns(k->loop->self) + (uint64_t)valid_ms(k) * 1000000u;
    c->mechanism = (uint8_t)s->mechanism;
    c->locked = c->bare = false;
    c->frame_bytes_max = c->kafka->options.frame_bytes_max;
    return 0;
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static int answer_bare(cnk_kafka_request *r, const cnk_sasl *s) {
    if (s->state == CNK_SASL_FAILED) return CHRONIK_EPROTO; /* there are no words for it: the end says it */
    r->pieces = cnk_kafka_request_alloc(r, 1, sizeof *r->pieces);
    if (!r->pieces) return CHRONIK_ENOMEM;
    r->piece_max = 1;
    r->out.len = 0;
    cnk_write_be32(&r->out, 0);
    cnk_write_bytes(&r->out, s->answer, s->answer_len);
    return cnk_kafka_answer_end(r);
}

static int answer(cnk_kafka_request *r, const cnk_sasl *s) {
    cnk_sasl_authenticate_response out;
    cnk_kafka_defaults(cnk_sasl_authenticate_response_message.root, &out);
    out.auth_bytes = cnk_kafka_bytes_from((cnk_text){s->answer, s->answer_len});
    if (s->state == CNK_SASL_DONE) out.session_lifetime_ms = valid_ms(r->conn->kafka);
    if (s->state == CNK_SASL_FAILED) {
        out.error_code = CNK_KAFKA_SASL_AUTHENTICATION_FAILED;
        out.error_message = CNK_KAFKA_STRING(FAILED);
    }
    return cnk_kafka_answer(r, &out);
}

/* The audit log. */
static void tell(cnk_kafka_request *r, const cnk_sasl *s) {
    const char *mechanism = cnk_mechanism_name(s->mechanism);
    r->context.asker = r->conn->asker;
    cnk_logged_in(&r->context, s->state == CNK_SASL_DONE, (cnk_text){s->user, s->user_len},
                  (cnk_text){mechanism, strlen(mechanism)});
}

static void on_hashed(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    cnk_kafka_request *r = login->request;
    cnk_kafka_conn *c = r->conn;
    const cnk_sasl *s = &login->sasl;
    const bool bare = c->bare;
    int code = login->code;
    if (!code && s->state == CNK_SASL_DONE) code = open_up(c, s);
    if (!code && s->state != CNK_SASL_SENT) tell(r, s);
    if (!code) code = bare ? answer_bare(r, s) : answer(r, s);
    if (s->state == CNK_SASL_DONE) cnk_kafka_login_free(c);
    /* The login that has failed stays, for conn.c's owner to tell whose it was. */
    if (c->login && s->state == CNK_SASL_FAILED) cnk_kafka_conn_fail(c, CNK_KAFKA_PROTOCOL);
    cnk_kafka_request_finish(r, code);
}

/* On the lane `compute`. Who fails waits for his answer, so that guessing takes time. */
static int64_t hash(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    if (login->delayed) return CHRONIK_JOB_DONE;
    login->code = cnk_sasl_answer(&login->sasl);
    if (login->sasl.state != CNK_SASL_FAILED) return CHRONIK_JOB_DONE;
    login->delayed = true;
    return (int64_t)login->request->conn->kafka->options.login_delay_ms * 1000000;
}

int cnk_kafka_login_token(cnk_kafka_request *r, cnk_kafka_bytes token) {
    const cnk_kafka *k = r->conn->kafka;
    cnk_kafka_login *login = r->conn->login;
    const cnk_text text = cnk_kafka_text_of_bytes(token);
    const bool first = cnk_sasl_receive(&login->sasl, (const uint8_t *)text.p, text.len);
    cnk_wipe((void *)(uintptr_t)text.p, text.len); /* it may be a password, and the buffer stays */
    if (first) {
        const int code = credential_find(r, &login->sasl);
        if (code) return code;
    }
    login->request = r;
    login->job = (chronik_job){.loop = k->loop, .step = hash, .done = on_hashed};
    k->options.io->jobs_ops->submit(k->options.io->jobs, CHRONIK_LANE_COMPUTE, &login->job);
    return CNK_PENDING;
}
