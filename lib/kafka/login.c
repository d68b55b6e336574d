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

static int64_t valid_ms(const cnk_kafka_conn *c, const cnk_sasl *s) {
    const int64_t ms = c->door->login_valid_ms[s->mechanism];
    return ms < VALID_MS_MAX ? ms : VALID_MS_MAX;
}

/* NULL: there is no such user. */
static const cnk_credential *credential_of(const cnk_kafka_request *r, const cnk_sasl *s) {
    const cnk_text name = {s->user, s->user_len};
    const cnk_users *only = s->mechanism == CNK_PLAIN ? r->conn->door->plain_users : NULL;
    if (only) return cnk_users_find(only, name, CNK_PLAIN);
    const cnk_credential *found = cnk_users_find(r->conn->kafka->options.users, name, s->mechanism);
    return found ? found : cnk_meta_user_find(cnk_kafka_request_view(r).image, name, s->mechanism);
}

/* The unknown get a credential, too, that nothing fits. ENOMEM. */
static int credential_find(const cnk_kafka_request *r, cnk_sasl *s) {
    const cnk_kafka_options *o = &r->conn->kafka->options;
    const cnk_text name = {s->user, s->user_len};
    const cnk_credential *found = credential_of(r, s);
    s->known = found && fits_connection(r->conn, s);
    if (found) s->credential = *found;
    return found ? 0 : cnk_credential_unknown(&s->credential, s->mechanism, o->login_secret, name);
}

/* From now on the connection is this user's. */
static int open_up(cnk_kafka_conn *c, const cnk_sasl *s) {
    const cnk_kafka *k = c->kafka;
    const int rc = c->principal.p ? 0 : cnk_kafka_conn_known(c, (cnk_text){s->user, s->user_len});
    if (rc) return rc;
    if (valid_ms(c, s) > 0) c->login_end_ns = k->loop->ops->now_ns(k->loop->self) + (uint64_t)valid_ms(c, s) * 1000000u;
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
    if (s->state == CNK_SASL_DONE) out.session_lifetime_ms = valid_ms(r->conn, s);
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
    cnk_shard_audit_login(&r->context, s->state == CNK_SASL_DONE, (cnk_text){s->user, s->user_len},
                          (cnk_text){mechanism, strlen(mechanism)});
}

static void on_over(chronik_job *job) {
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

/* ---- hashing ----------------------------------------------------------------------------------------------------- */

static void submit(cnk_kafka_login *login, int64_t (*step)(chronik_job *), void (*done)(chronik_job *)) {
    const cnk_kafka *k = login->request->conn->kafka;
    login->job = (chronik_job){.loop = k->loop, .step = step, .done = done};
    k->options.io->jobs_ops->submit(k->options.io->jobs, CHRONIK_LANE_COMPUTE, &login->job);
}

static int64_t hash(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    login->code = cnk_sasl_answer(&login->sasl);
    return CHRONIK_JOB_DONE;
}

/* Who fails waits for his answer, so that guessing takes time. */
static int64_t delay(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    if (login->delayed) return CHRONIK_JOB_DONE;
    login->delayed = true;
    return (int64_t)login->request->conn->kafka->options.login_delay_ms * 1000000;
}

static void take_turns(cnk_kafka *k);

/* A client may wait as long as it likes between its messages: the password may have changed since the first. */
static void on_hashed(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    cnk_kafka *k = login->request->conn->kafka;
    cnk_sasl *s = &login->sasl;
    const cnk_credential *now = s->state == CNK_SASL_DONE ? credential_of(login->request, s) : NULL;
    if (s->state == CNK_SASL_DONE &&
        (!now || !cnk_same_secret(now->stored_key, s->credential.stored_key, cnk_mechanism_bytes(now->mechanism)))) {
        s->state = CNK_SASL_FAILED;
        s->answer_len = 0;
    }
    k->hashing -= s->mechanism == CNK_PLAIN;
    take_turns(k);
    if (s->state == CNK_SASL_FAILED)
        submit(login, delay, on_over);
    else
        on_over(job);
}

static void take_turns(cnk_kafka *k) {
    while (k->hashing < CNK_KAFKA_HASHING_MAX && !cnk_list_empty(&k->logins)) {
        cnk_kafka_login *login = CNK_CONTAINER(cnk_list_pop_front(&k->logins), cnk_kafka_login, node);
        k->login_round = login->round;
        k->hashing++;
        submit(login, hash, on_hashed);
    }
}

/* In the round after its address's last login, behind the others of that round. */
static void queue_up(cnk_kafka *k, cnk_kafka_login *login) {
    cnk_list *next = &k->logins;
    login->round = k->login_round + 1;
    CNK_LIST_EACH (l, &k->logins) {
        const cnk_kafka_login *other = CNK_CONTAINER(l, cnk_kafka_login, node);
        if (strcmp(other->request->conn->peer.host, login->request->conn->peer.host) == 0)
            login->round = other->round + 1;
    }
    while (next->prev != &k->logins && CNK_CONTAINER(next->prev, cnk_kafka_login, node)->round > login->round)
        next = next->prev;
    cnk_list_push_back(next, &login->node);
}

static void cancel(cnk_kafka_request *r) {
    if (!cnk_list_linked(&r->conn->login->node)) return; /* its job ends soon */
    cnk_list_remove(&r->conn->login->node);
    cnk_kafka_request_finish(r, CHRONIK_ECANCELED);
}

int cnk_kafka_login_token(cnk_kafka_request *r, cnk_kafka_bytes token) {
    cnk_kafka *k = r->conn->kafka;
    cnk_kafka_login *login = r->conn->login;
    const cnk_text text = cnk_kafka_text_of_bytes(token);
    const bool first = cnk_sasl_receive(&login->sasl, (const uint8_t *)text.p, text.len);
    cnk_wipe((void *)(uintptr_t)text.p, text.len); /* it may be a password, and the buffer stays */
    if (first) {
        const int code = credential_find(r, &login->sasl);
        if (code) return code;
    }
    login->request = r;
    r->cancel = cancel;
    if (login->sasl.mechanism == CNK_PLAIN)
        queue_up(k, login);
    else
        submit(login, hash, on_hashed);
    take_turns(k);
    return CNK_PENDING;
}
