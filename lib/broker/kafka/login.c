/* See login.h. */
#include "broker/kafka/login.h"

#include <stdio.h>
#include <string.h>

#include "replication/meta/users.h"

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

bool cnk_kafka_user_is_configured(const cnk_kafka *k, cnk_text name) {
    const cnk_kafka_options *o = &k->options;
    return cnk_users_find(o->users, name, CNK_PLAIN) ||
           (o->cluster_rights.naming_node && o->cluster_rights.naming_node(k->shard, name) >= 0);
}

cnk_password_source cnk_kafka_password_source(const cnk_kafka *k, cnk_text name) {
    if (cnk_meta_user_find(cnk_shard_view_of(k->shard, NULL).image, name, CNK_PLAIN)) return CNK_PASSWORD_STORED;
    return cnk_kafka_user_is_configured(k, name) ? CNK_PASSWORD_OPTION : CNK_PASSWORD_NONE;
}

/* A connection keeps the user and the mechanism of its first login. */
static bool fits_connection(const cnk_kafka_conn *c, const cnk_sasl *s) {
    const size_t type = sizeof "User:" - 1;
    if (!c->principal.p) return true;
    const cnk_text user = {c->principal.p + type, c->principal.len - type};
    return s->mechanism == c->mechanism && cnk_text_equal(user, (cnk_text){s->user, s->user_len});
}

/* 0 means that the session has no end. So a token that is valid only by the clocks' skew gets 1 ms. */
static int64_t valid_ms(const cnk_kafka_conn *c, const cnk_sasl *s) {
    int64_t ms = c->door->login_valid_ms[s->mechanism];
    if (s->mechanism == CNK_OAUTHBEARER || s->delegated) {
        const int64_t left_ms = c->login->expiry_ms - cnk_kafka_wall_ms(c->kafka);
        if (ms == 0 || left_ms < ms) ms = left_ms;
        if (ms <= 0) ms = 1;
    }
    return ms < VALID_MS_MAX ? ms : VALID_MS_MAX;
}

/* NULL: there is no such user. */
static const cnk_credential *credential_of(const cnk_kafka_conn *c, const cnk_sasl *s) {
    const cnk_text name = {s->user, s->user_len};
    if (s->mechanism == CNK_PLAIN && c->door->plain_users) return cnk_users_find(c->door->plain_users, name, CNK_PLAIN);
    return cnk_meta_user_choose(cnk_shard_view_of(c->kafka->shard, NULL).image, c->kafka->options.users, name,
                                s->mechanism);
}

/* Whether the password is looked up in the metadata, and not in the options. */
static bool is_stored_user(const cnk_kafka_conn *c, const cnk_sasl *s) {
    if (s->mechanism == CNK_OAUTHBEARER || s->delegated) return false;
    if (s->mechanism == CNK_PLAIN && c->door->plain_users) return false;
    const cnk_credential *own = cnk_users_find(c->kafka->options.users, (cnk_text){s->user, s->user_len}, s->mechanism);
    return !own || credential_of(c, s) != own;
}

/* The unknown get a credential, too, that nothing fits. ENOMEM. */
static int credential_find(const cnk_kafka_request *r, cnk_sasl *s) {
    const cnk_kafka_options *o = &r->conn->kafka->options;
    const cnk_text name = {s->user, s->user_len};
    const cnk_credential *found = credential_of(r->conn, s);
    s->known = found && fits_connection(r->conn, s);
    if (found) s->credential = *found;
    return found ? 0 : cnk_credential_unknown(&s->credential, s->mechanism, o->login_secret, name);
}

static int check_password(cnk_kafka_login *login) { return cnk_sasl_answer(&login->sasl); }

/* A client may wait as long as it likes between its messages: the password may have changed since the first. */
static cnk_login_step judge_password(cnk_kafka_login *login) {
    cnk_sasl *s = &login->sasl;
    if (s->state != CNK_SASL_DONE) return CNK_LOGIN_ANSWER;
    const cnk_credential *now = credential_of(login->request->conn, s);
    if (!now || !cnk_same_secret(now->stored_key, s->credential.stored_key, cnk_mechanism_bytes(now->mechanism)))
        s->state = CNK_SASL_FAILED;
    return CNK_LOGIN_ANSWER;
}

/* From now on the connection is this user's. */
static int open_up(cnk_kafka_conn *c, const cnk_sasl *s) {
    const cnk_kafka *k = c->kafka;
    const int rc = c->principal.p ? 0 : cnk_kafka_conn_known(c, (cnk_text){s->user, s->user_len});
    if (rc) return rc;
    const int64_t ms = valid_ms(c, s);
    c->login_end_ns = ms > 0 ? k->loop->ops->now_ns(k->loop->self) + (uint64_t)ms * 1000000u : 0;
    c->delegated = s->delegated;
    c->token_id = c->login->delegated.id;
    c->stored_user = is_stored_user(c, s);
    c->login_key = c->login->bearer.check.result.key;
    if (c->stored_user)
        c->login_key = cnk_meta_user_created(cnk_shard_view_of(k->shard, NULL).image, cnk_user_of(c->principal));
    c->login_checked = c->login->bearer.check.generation;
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
        out.error_message = s->mechanism == CNK_OAUTHBEARER
                                ? cnk_kafka_request_print(r, "Authentication failed: %s", r->conn->login->refused)
                                : CNK_KAFKA_STRING(FAILED);
    }
    return cnk_kafka_answer(r, &out);
}

/* The audit log, once. A refused token is told at once, since its client need not send another message. */
static void tell(cnk_kafka_request *r, const cnk_sasl *s) {
    cnk_kafka_login *login = r->conn->login;
    char detail[200], id[CNK_UUID_TEXT_SIZE] = "";
    if (login->told || (s->state == CNK_SASL_SENT && !login->refused)) return;
    login->told = true;
    if (s->delegated && s->state == CNK_SASL_DONE) cnk_uuid_format(&login->delegated.id, id);
    snprintf(detail, sizeof detail, "%s%s%s", cnk_mechanism_name(s->mechanism),
             login->refused ? ": "
             : id[0]        ? " with the token "
                            : "",
             login->refused ? login->refused : id);
    r->context.asker = r->conn->asker;
    cnk_shard_audit_login(&r->context, s->state == CNK_SASL_DONE, (cnk_text){s->user, s->user_len},
                          cnk_text_of(detail));
}

static void on_over(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    cnk_kafka_request *r = login->request;
    cnk_kafka_conn *c = r->conn;
    const cnk_sasl *s = &login->sasl;
    const bool bare = c->bare;
    int code = login->code;
    if (!code && s->state == CNK_SASL_DONE) code = open_up(c, s);
    if (!code) tell(r, s);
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

static int64_t check(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    login->code = login->kind->check(login);
    return CHRONIK_JOB_DONE;
}

static int64_t pause_once(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    const int64_t ms = login->pause_ms;
    login->pause_ms = 0;
    return ms > 0 ? ms * 1000000 : CHRONIK_JOB_DONE;
}

/* A failure is answered late, so that guessing takes time. */
static void conclude(cnk_kafka_login *login, bool undecided) {
    const cnk_kafka_conn *c = login->request->conn;
    cnk_sasl *s = &login->sasl;
    if (s->state == CNK_SASL_DONE && !undecided && !fits_connection(c, s)) {
        login->refused = "a connection keeps the user and the mechanism of its first login";
        s->state = CNK_SASL_FAILED;
    }
    if (undecided) {
        login->code = CHRONIK_EAGAIN;
        s->state = CNK_SASL_FAILED;
    }
    if (s->state != CNK_SASL_FAILED) {
        on_over(&login->job);
        return;
    }
    s->answer_len = 0;
    login->pause_ms = c->kafka->options.login_delay_ms;
    submit(login, pause_once, on_over);
}

static void take_turns(cnk_kafka *k);
static void queue_up(cnk_kafka *k, cnk_kafka_login *login);

/* A login that waits has given up its turn. */
static void on_checked(chronik_job *job) {
    cnk_kafka_login *login = CNK_CONTAINER(job, cnk_kafka_login, job);
    cnk_kafka *k = login->request->conn->kafka;
    cnk_login_step step = login->code ? CNK_LOGIN_ANSWER : login->kind->judge(login);
    if (login->canceled && step != CNK_LOGIN_ANSWER) step = CNK_LOGIN_CLOSE;
    k->hashing -= login->has_turn;
    login->has_turn = false;
    if (step == CNK_LOGIN_CHECK) queue_up(k, login);
    take_turns(k);
    if (step == CNK_LOGIN_WAIT) {
        login->pause_ms = CNK_OAUTH_PAUSE_MS;
        submit(login, pause_once, on_checked);
    } else if (step != CNK_LOGIN_CHECK) {
        conclude(login, step == CNK_LOGIN_CLOSE);
    }
}

static void take_turns(cnk_kafka *k) {
    while (k->hashing < CNK_KAFKA_HASHING_MAX && !cnk_list_empty(&k->logins)) {
        cnk_kafka_login *login = CNK_CONTAINER(cnk_list_pop_front(&k->logins), cnk_kafka_login, node);
        k->login_round = login->round;
        k->hashing++;
        login->has_turn = true;
        submit(login, check, on_checked);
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
    r->conn->login->canceled = true;
    if (!cnk_list_linked(&r->conn->login->node)) return; /* its job ends soon */
    cnk_list_remove(&r->conn->login->node);
    cnk_kafka_request_finish(r, CHRONIK_ECANCELED);
}

static int receive(cnk_kafka_login *login, cnk_text message) {
    static const cnk_login_kind by_password = {check_password, judge_password};
    cnk_sasl *s = &login->sasl;
    if (s->mechanism == CNK_OAUTHBEARER) return cnk_kafka_bearer_receive(login, message);
    if (!login->kind) login->kind = &by_password;
    if (!cnk_sasl_receive(s, (const uint8_t *)message.p, message.len)) return 0;
    return s->delegated ? cnk_kafka_delegated_begin(login) : credential_find(login->request, s);
}

int cnk_kafka_login_token(cnk_kafka_request *r, cnk_kafka_bytes token) {
    cnk_kafka *k = r->conn->kafka;
    cnk_kafka_login *login = r->conn->login;
    const cnk_sasl *s = &login->sasl;
    const cnk_text text = cnk_kafka_text_of_bytes(token);
    login->request = r;
    const int code = receive(login, text);
    cnk_wipe((void *)(uintptr_t)text.p, text.len); /* it may be a password, and the buffer stays */
    if (code) return code;
    r->cancel = cancel;
    if (s->mechanism == CNK_PLAIN || s->mechanism == CNK_OAUTHBEARER || s->delegated)
        queue_up(k, login);
    else
        submit(login, check, on_checked);
    take_turns(k);
    return CNK_PENDING;
}
