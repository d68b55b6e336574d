/* The client becomes a request that dispatch/access.c and dispatch/login.c judge, so both doors admit the same users. Only SCRAM's
 * exchange happens here.
 *
 * The question for a password never depends on whether its user exists. A request to /_sql logs in each time, so a session's
 * login is checked again before each query: a new password, a new key and an expired token end it. For that it keeps a key or
 * a token, but of a password only the stored key. Owner: shard 0's thread. */
#include "sql/pgwire/login.h"

#include <stdio.h>

#include "node/dispatch/access.h"
#include "node/dispatch/share.h"
#include "node/transport/listener_security.h"
#include "platform/base/ascii.h"
#include "platform/base/base64.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/sql_syntax/lexer.h"
#include "replication/meta/users.h"
#include "sql/executor/executor.h"

#define REQUEST_HEAD "POST /_sql HTTP/1.1\r\nHost: localhost\r\n"
#define SCRAM_NAME "SCRAM-SHA-256"

enum { ADMITTED, ASKS_PASSWORD = 3, ASKS_SASL = 10, SASL_GOES_ON, SASL_ENDS }; /* in the message Authentication */
enum { HOLDS_MS = 1000 }; /* for a client that sends many statements in one query */

static bool has_mechanism(const pgwire_connection *c, cnk_mechanism mechanism) {
    return cnk_conf_mechanisms(cnk_pgwire_runtime(c)->conf) & 1u << mechanism;
}

/* Only the newest password counts. The protocol has no SCRAM-SHA-512, so such a password works only in the clear. */
static const cnk_credential *credential_of(const pgwire_connection *c, cnk_mechanism mechanism) {
    const cnk_text name = cnk_text_of(c->login.user);
    const cnk_meta_image *image = cnk_shard_image(cnk_pgwire_runtime(c)->shards[0].broker);
    const cnk_credential *newest = cnk_meta_user_choose(image, c->port->rest->transport->users, name, CNK_PLAIN);
    return newest && (mechanism == CNK_PLAIN || newest->mechanism == mechanism) ? newest : NULL;
}

static void note_credential(pgwire_connection *c, cnk_mechanism mechanism, const cnk_credential *credential) {
    c->login.mechanism = mechanism;
    if (credential) memcpy(c->login.stored_key, credential->stored_key, sizeof c->login.stored_key);
}

static bool has_same_credential(const pgwire_connection *c) {
    const cnk_credential *now = credential_of(c, c->login.mechanism);
    return now && cnk_same_secret(now->stored_key, c->login.stored_key, sizeof c->login.stored_key);
}

static void forget_secrets(pgwire_login *l) {
    if (l->head) cnk_wipe(l->head, strlen(l->head));
    if (l->scram) cnk_sasl_wipe(l->scram);
    cnk_free(l->head);
    cnk_free(l->scram);
    l->head = NULL;
    l->scram = NULL;
    l->request.head = REQUEST_HEAD;
}

void cnk_pgwire_login_free(pgwire_connection *c) {
    cnk_api_login_cancel(&c->login.check);
    forget_secrets(&c->login);
}

static void put_authentication(pgwire_connection *c, uint32_t code, cnk_text more) {
    const size_t begun = cnk_pgwire_begin(&c->out, 'R');
    cnk_write_be32(&c->out, code);
    cnk_write_bytes(&c->out, more.p, more.len);
    cnk_pgwire_end(&c->out, begun);
}

static void end_with_error(pgwire_connection *c) {
    cnk_counter_add(&cnk_pgwire_counts(c)->refused_logins, 1);
    cnk_pgwire_end_with_error(c);
}

static void refuse(pgwire_connection *c, const char *state, const char *why) {
    cnk_pgwire_fail(&c->error, state, "%s", why);
    end_with_error(c);
}

/* ---- the verdict ---------------------------------------------------------------------------------------------------- */

/* Returns why the client gets no session, or NULL. */
static const char *why_full(const pgwire_connection *c) {
    if (c->is_spare && c->holder != CNK_HOLDER_ADMIN)
        return "this node has too many connections. Close some, or raise max.connections and the limit of open files";

    const uint64_t limit = (uint64_t)cnk_conf_int(cnk_pgwire_runtime(c)->conf, CNK_CONF_SQL_CONNECTIONS);
    const uint64_t used = cnk_pgwire_counts(c)->sessions;
    uint64_t own = 0;
    CNK_LIST_EACH (l, &c->port->sessions) own += CNK_CONTAINER(l, pgwire_connection, link)->holder == c->holder;

    const cnk_transport *transport = c->port->rest->transport;
    if (cnk_holder_exceeds(c->holder, own, transport->connections - 1, 1, transport->connections_max))
        return CNK_SHARE_USED_UP("max.connections") "; close some sessions";
    if (cnk_holder_may_take(c->holder, own, used, 1, limit)) return NULL;
    if (used < limit) return CNK_SHARE_USED_UP("sql.max.connections") "; close some sessions";
    return "this node has too many sessions. Close some, or raise sql.max.connections";
}

static void begin_session(pgwire_connection *c) {
    const cnk_runtime *rt = cnk_pgwire_runtime(c);
    transport_sql *counts = cnk_pgwire_counts(c);
    c->holder = cnk_api_holder(&c->login.request);
    const char *why = why_full(c);
    if (why) {
        refuse(c, "53300", why);
        return;
    }
    cnk_list_remove(&c->link);
    cnk_list_push_back(&c->port->sessions, &c->link);
    c->port->stranger_count--;
    counts->sessions++;
    cnk_counter_add(&counts->logins, 1);
    c->is_session = true;
    cnk_net_label_set(&c->user, cnk_text_of(cnk_api_author(&c->login.request)));
    c->process = c->port->last_process = c->port->last_process % INT32_MAX + 1;
    rt->io->entropy(rt->io->entropy_self, &c->secret, sizeof c->secret);
    put_authentication(c, ADMITTED, cnk_text_of(""));
    if (c->error.state) cnk_pgwire_put_warning(&c->out, c->error.text);
    cnk_pgwire_settings_report(&c->settings, NULL, &c->out);
    c->initial = c->on_rollback = c->told = c->settings;
    const size_t key = cnk_pgwire_begin(&c->out, 'K');
    cnk_write_be32(&c->out, c->process);
    cnk_write_be32(&c->out, c->secret);
    cnk_pgwire_end(&c->out, key);
    cnk_write_bytes(&c->out, "Z\0\0\0\5I", 6);
}

static int status_of(pgwire_connection *c) {
    pgwire_login *l = &c->login;
    const char *why;
    if (l->has_password && !has_same_credential(c)) l->check.principal[0] = '\0';
    l->request.principal = l->check.principal[0] ? l->check.principal : NULL;
    l->is_key = !l->request.principal && cnk_api_shows_key(&l->request);
    const int status = cnk_api_admit(&l->request, API_AREA_MESSAGES, &why);
    return status == 200 && (l->head || l->has_password) && !l->request.principal && !l->is_key ? 401 : status;
}

static void conclude(pgwire_connection *c) {
    pgwire_login *l = &c->login;
    const int status = status_of(c);
    if (l->has_password) forget_secrets(l);
    if (status == 200) {
        c->phase = PGWIRE_READY;
        l->holds_until_ns = c->is_session ? cnk_pgwire_now_ns(c) + HOLDS_MS * PGWIRE_MS_NS : 0;
        if (!c->is_session) begin_session(c);
    } else if (status == 503 || l->check.busy) {
        refuse(c, "57P03", l->check.busy ? l->check.refused : "the node is not ready. Try again, or ask another node");
    } else if (c->is_session) {
        refuse(c, "28000", "the login of this session no longer holds. Connect again");
    } else {
        cnk_pgwire_fail(&c->error, "28P01", "password authentication failed for user \"%s\": %s", l->user,
                        l->check.refused ? l->check.refused
                                         : "this node has no users, so the password is its admin key");
        end_with_error(c);
    }
}

/* dispatch/login.c is in the middle of its list, so the connection goes on in a later turn of the loop. */
static void on_checked(api_login *check) {
    pgwire_connection *c = CNK_CONTAINER(check, pgwire_connection, login.check);
    const chronik_loop *loop = cnk_pgwire_loop(c);
    if (c->phase == PGWIRE_CHECKING) c->phase = PGWIRE_CHECKED;
    loop->ops->timer_set(loop->self, c->timer, cnk_pgwire_now_ns(c));
}

static void check(pgwire_connection *c) {
    pgwire_login *l = &c->login;
    l->check = (api_login){.done = on_checked};
    c->phase = cnk_api_login_begin(&l->check, &l->request) ? PGWIRE_CHECKING : PGWIRE_CHECKED;
}

bool cnk_pgwire_login_go_on(pgwire_connection *c) {
    if (c->phase == PGWIRE_DELAYING && cnk_pgwire_now_ns(c) < c->login.holds_until_ns) {
        cnk_pgwire_wake_at(c, c->login.holds_until_ns);
        return false;
    }
    conclude(c);
    return true;
}

bool cnk_pgwire_login_holds(pgwire_connection *c) {
    if (cnk_pgwire_now_ns(c) < c->login.holds_until_ns) return true;
    if (c->login.head) check(c);
    if (c->phase != PGWIRE_CHECKING) conclude(c);
    return c->phase == PGWIRE_READY;
}

/* ---- passwords, keys and tokens in the clear -------------------------------------------------------------------------- */

/* A JSON Web Token begins with {" in base64. */
static bool is_token(const pgwire_connection *c, const char *password) {
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
    return c->port->rest->transport->provider_count > 0 && strncmp(password, "eyJ", 3) == 0 && strchr(password, '.') &&
           !password[strspn(password, letters)];
}

/* The head has its size from the start, so that no copy of the password stays in freed memory. */
static bool make_head(pgwire_login *l, const char *password, bool as_token) {
    const size_t len = strlen(l->user) + 1 + strlen(password), size = sizeof REQUEST_HEAD + 64 + 2 * len;
    char *pair = cnk_malloc(len + 1);
    cnk_writer head;
    l->head = pair ? cnk_calloc(1, size) : NULL;
    if (l->head) {
        snprintf(pair, len + 1, "%s:%s", l->user, password);
        cnk_writer_fixed(&head, l->head, size - 1);
        cnk_put(&head, as_token ? REQUEST_HEAD "Authorization: Bearer " : REQUEST_HEAD "Authorization: Basic ");
        if (as_token) cnk_put(&head, password);
        if (!as_token) cnk_base64_write(&head, CNK_BASE64_STANDARD, pair, len);
        cnk_put(&head, "\r\n");
        cnk_wipe(pair, len);
        l->request.head = l->head;
    }
    cnk_free(pair);
    return l->head != NULL;
}

static void take_password(pgwire_connection *c, cnk_reader from) {
    pgwire_login *l = &c->login;
    const char *password = cnk_pgwire_string_take(&from);
    const bool as_token = is_token(c, password);
    if (!as_token && strchr(l->user, ':')) {
        refuse(c, "28000", "a name with a colon can only log in with " SCRAM_NAME);
    } else if (!make_head(l, password, as_token)) {
        refuse(c, "53200", "out of memory");
    } else {
        const cnk_credential *credential = as_token ? NULL : credential_of(c, CNK_PLAIN);
        l->has_password = credential != NULL;
        note_credential(c, CNK_PLAIN, credential);
        check(c);
    }
}

/* ---- SCRAM ---------------------------------------------------------------------------------------------------------- */

static bool begin_scram(pgwire_connection *c) {
    const cnk_runtime *rt = cnk_pgwire_runtime(c);
    const cnk_text secret = {(const char *)&rt->identity.cluster_id, sizeof rt->identity.cluster_id};
    const cnk_credential *found = credential_of(c, CNK_SCRAM_SHA_256);
    uint8_t random[CNK_SASL_NONCE_BYTES];
    cnk_sasl *s = c->login.scram = cnk_malloc(sizeof *s);
    if (!s) return false;
    rt->io->entropy(rt->io->entropy_self, random, sizeof random);
    cnk_sasl_begin(s, CNK_SCRAM_SHA_256, random);
    cnk_sasl_name(s, cnk_text_of(c->login.user));
    s->known = found != NULL;
    if (found) s->credential = *found;
    note_credential(c, CNK_SCRAM_SHA_256, found);
    return found || cnk_credential_unknown(&s->credential, CNK_SCRAM_SHA_256, secret, cnk_text_of(c->login.user)) == 0;
}

static void end_scram(pgwire_connection *c, bool is_right) {
    pgwire_login *l = &c->login;
    cnk_runtime *rt = cnk_pgwire_runtime(c);
    cnk_runtime_caller caller;
    l->has_password = true;
    if (is_right) snprintf(l->check.principal, sizeof l->check.principal, "User:%s", l->user);
    cnk_runtime_caller_init(&caller, rt, is_right ? l->check.principal : "User:ANONYMOUS", &c->peer);
    cnk_shard_audit_login(&caller.context, is_right, cnk_text_of(l->user), cnk_text_of(SCRAM_NAME));
    l->check.refused =
        "the name or the password is wrong, or the user's newest password is not for " SCRAM_NAME
        ": set it with 'chronik-ctl user add'. For the admin key, log in as \"key\", and for a token as \"token\"";
    l->holds_until_ns =
        cnk_pgwire_now_ns(c) + (uint64_t)cnk_conf_int(rt->conf, CNK_CONF_SASL_FAILED_DELAY) * PGWIRE_MS_NS;
    c->phase = is_right ? PGWIRE_CHECKED : PGWIRE_DELAYING;
}

static void take_scram(pgwire_connection *c, cnk_reader from) {
    cnk_sasl *s = c->login.scram;
    cnk_text token = {(const char *)from.p, cnk_reader_left(&from)};
    if (s->state == CNK_SASL_FIRST) {
        if (strcmp(cnk_pgwire_string_take(&from), SCRAM_NAME) != 0) s->state = CNK_SASL_FAILED;
        token = cnk_pgwire_value_take(&from);
    }
    (void)cnk_sasl_receive(s, (const uint8_t *)token.p, token.len);
    if (s->delegated || cnk_sasl_answer(s) || (s->state == CNK_SASL_DONE && !has_same_credential(c)))
        s->state = CNK_SASL_FAILED;
    if (s->state != CNK_SASL_FAILED)
        put_authentication(c, s->state == CNK_SASL_SENT ? SASL_GOES_ON : SASL_ENDS,
                           (cnk_text){s->answer, s->answer_len});
    if (s->state != CNK_SASL_SENT) end_scram(c, s->state == CNK_SASL_DONE);
}

/* ---- the startup message -------------------------------------------------------------------------------------------- */

/* JDBC always names its machine's time zone. That refusal stays in `error`, and becomes a warning after the login. */
static bool take_setting(pgwire_connection *c, const char *name, const char *value) {
    if (strcmp(name, "login") == 0 && strcmp(value, "password") == 0) return c->login.wants_password = true;
    return cnk_pgwire_setting_change(&c->settings, &c->initial, name, value, &c->error) ||
           strcasecmp(name, "TimeZone") == 0;
}

/* "-c name=value --name=value", where a backslash protects a blank. A name may have - for _. */
static bool take_options(pgwire_connection *c, const char *p) {
    while (*(p += strspn(p, " "))) {
        char word[PGWIRE_NAME_BYTES + PGWIRE_SETTING_BYTES];
        size_t len = 0;
        if (strncmp(p, "-c", 2) == 0 || strncmp(p, "--", 2) == 0) p += 2 + strspn(p + 2, " ");
        for (; *p && *p != ' '; p++) {
            p += *p == '\\' && p[1];
            if (len + 1 < sizeof word) word[len++] = *p;
        }
        word[len] = '\0';
        char *equals = strchr(word, '=');
        if (!equals) return cnk_pgwire_fail(&c->error, "42601", "write each of the options as -c name=value");
        *equals = '\0';
        for (char *dash = word; (dash = strchr(dash, '-')) != NULL;) *dash = '_';
        if (!take_setting(c, word, equals + 1)) return false;
    }
    return true;
}

static bool is_extension(const char *name) { return strncmp(name, "_pq_.", 5) == 0; }

static bool take_parameter(pgwire_connection *c, const char *name, const char *value) {
    if (strcmp(name, "user") == 0)
        return snprintf(c->login.user, sizeof c->login.user, "%s", value) < (int)sizeof c->login.user ||
               cnk_pgwire_fail(&c->error, "28000", "a user's name has %d bytes at most", CNK_USER_BYTES_MAX);
    if (strcmp(name, "database") == 0) return snprintf(c->database, sizeof c->database, "%s", value) >= 0;
    if (strcmp(name, "replication") == 0 && cnk_sql_is_among(cnk_text_of(value), "false f off no n 0")) return true;
    return strcmp(name, "options") == 0 ? take_options(c, value) : is_extension(name) || take_setting(c, name, value);
}

/* Tells a client of a later minor version that this is 3.0, and which of its extensions are unknown. */
static void negotiate(pgwire_connection *c, const pgwire_message *m) {
    const size_t begun = cnk_pgwire_begin(&c->out, 'v');
    cnk_reader from = m->body;
    uint32_t count = 0;
    cnk_write_be32(&c->out, PGWIRE_VERSION_3);
    cnk_write_be32(&c->out, 0);
    for (const char *name; (name = cnk_pgwire_string_take(&from))[0]; (void)cnk_pgwire_string_take(&from)) {
        count += is_extension(name);
        if (is_extension(name)) cnk_pgwire_put_string(&c->out, name);
    }
    if (c->out.error) return;
    cnk_store_be32(c->out.data + begun + 8, count);
    cnk_pgwire_end(&c->out, begun);
    if (count == 0 && m->code == PGWIRE_VERSION_3) c->out.len = begun - 1;
}

static bool read_startup(pgwire_connection *c, const pgwire_message *m) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_reader from = m->body;
    if (m->code >> 16 != PGWIRE_VERSION_3 >> 16)
        return cnk_pgwire_fail(&c->error, "0A000", "this port speaks only version 3 of PostgreSQL's protocol");
    negotiate(c, m);
    for (const char *name; (name = cnk_pgwire_string_take(&from))[0];)
        if (!take_parameter(c, name, cnk_pgwire_string_take(&from))) return false;
    if (!c->login.user[0]) return cnk_pgwire_fail(&c->error, "28000", "the client has named no user");
    if (!c->database[0]) snprintf(c->database, sizeof c->database, "chronik");
    return cnk_executor_check(c->port->rest->executor, &err) == 0 ||
           cnk_pgwire_fail(&c->error, "0A000", "%s", err.text);
}

static void ask(pgwire_connection *c) {
    const pgwire_login *l = &c->login;
    const bool is_private = c->secure || cnk_api_is_loopback(&c->peer);
    const bool has_scram = cnk_api_has_passwords(c->port->rest) && has_mechanism(c, CNK_SCRAM_SHA_256);
    const bool is_no_user = strcmp(l->user, "key") == 0 || strcmp(l->user, "token") == 0;
    if (!is_private && cnk_net_tls_has(c->port->rest->transport->certificates, CNK_NET_TLS_CLIENTS)) {
        refuse(c, "28000", "a login from another machine needs TLS: set sslmode=verify-full");
    } else if (!c->secure && !is_no_user && cnk_transport_certified_logins(c->port->rest->transport)) {
        refuse(c, "28000", "a login needs a client certificate, as on Kafka's listeners: set sslcert and sslkey");
    } else if (is_private && (!has_scram || l->wants_password || is_no_user)) {
        put_authentication(c, ASKS_PASSWORD, cnk_text_of(""));
        c->phase = PGWIRE_PASSWORD;
    } else if (!has_scram) {
        refuse(c, "28000",
               "without TLS, a client on another machine needs a user with a password for " SCRAM_NAME
               ". Give the node such a user or a certificate, or set http.open=true on a node without users");
    } else if (begin_scram(c)) {
        put_authentication(c, ASKS_SASL, (cnk_text){SCRAM_NAME "\0", sizeof SCRAM_NAME + 1});
        c->phase = PGWIRE_SCRAM;
    } else {
        refuse(c, "53200", "out of memory");
    }
}

static void take_startup(pgwire_connection *c, const pgwire_message *m) {
    c->login.request = (cnk_http_request){.method = "POST",
                                          .path = "/_sql",
                                          .query = "",
                                          .head = REQUEST_HEAD,
                                          .peer = &c->peer,
                                          .listener = TRANSPORT_SQL_LISTENER,
                                          .over_tls = c->secure != NULL,
                                          .service = c->port->rest};
    if (!read_startup(c, m)) {
        end_with_error(c);
        return;
    }
    const int status = status_of(c);
    (status == 200 || status == 503 ? conclude : ask)(c);
}

void cnk_pgwire_login_handle(pgwire_connection *c, const pgwire_message *m) {
    if (c->phase == PGWIRE_STARTING)
        take_startup(c, m);
    else if (m->kind != 'p')
        refuse(c, "08P01", "the client must answer the question for its password");
    else
        (c->phase == PGWIRE_SCRAM ? take_scram : take_password)(c, m->body);
}
