/* AlterUserScramCredentials (KIP-554): users get credentials, and lose them. The client has salted the password; what comes of that is
 * kept. Each user is changed as a whole, or not at all.
 *
 * A user that sasl.users names on some node has the option's password, which cannot be changed or deleted here. Setting that same password
 * succeeds, since init jobs do so for the users of a compose file. It removes the user's stored passwords, and so does a refused deletion:
 * they would work without the option. Both mechanisms go, because a client stops at the first error.
 *
 * Beside a port that is open to other machines, a success carries a warning, or a new user is refused: cnk_kafka_open_port. */
#include "platform/auth/users.h"
#include "broker/kafka/login.h"
#include "platform/base/map.h"

#define NOT_THERE "Attempt to delete a user credential that does not exist"
#define CONFIGURED "The option sasl.users of a node names this user: change it there"

typedef cnk_alter_user_scram_credentials_response_alter_user_scram_credentials_result user_out;

/* A deletion, or an upsertion. */
typedef struct change {
    cnk_kafka_string name;
    int8_t mechanism;
    int32_t iterations; /* 0: it goes */
    cnk_kafka_bytes salt, salted;
} change;

typedef struct user_state {
    cnk_kafka_string name;
    cnk_credential credentials[2];
    size_t count;
    bool hidden;   /* sasl.users names it, and its stored passwords go */
    bool confirms; /* it gets the password that sasl.users gives it */
    int16_t error;
    const char *text;
    cnk_alter_user *op; /* NULL: it is refused already */
} user_state;

typedef struct users_state {
    cnk_alter_users op;
    user_state *users; /* each name once */
    size_t count;
    cnk_map by_name;
    cnk_kafka_request *request;
    cnk_alter_user_scram_credentials_request in;
    cnk_kafka_open_port open_port;
} users_state;

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static void take_error(user_state *u) {
    if (!u->op || !u->op->error) return;
    const bool none = u->op->error == CHRONIK_ENOTFOUND;
    u->error = none ? CNK_KAFKA_RESOURCE_NOT_FOUND : cnk_kafka_error(u->op->error);
    u->text = none ? NOT_THERE : NULL;
}

static int answer(cnk_kafka_request *r, users_state *s) {
    cnk_alter_user_scram_credentials_response out;
    cnk_kafka_defaults(cnk_alter_user_scram_credentials_response_message.root, &out);
    out.results.items = cnk_kafka_request_alloc(r, s->count, sizeof *out.results.items);
    if (!out.results.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->count; i++) {
        take_error(&s->users[i]);
        if (!s->users[i].error && s->users[i].hidden) {
            s->users[i].error = CNK_KAFKA_UNACCEPTABLE_CREDENTIAL;
            s->users[i].text = CONFIGURED ". Its stored password is deleted";
        }
        out.results.items[out.results.count++] =
            (user_out){s->users[i].name, s->users[i].error, cnk_kafka_string_of(s->users[i].text)};
    }
    return cnk_kafka_answer(r, &out);
}

static void altered(cnk_alter_users *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer(r, r->op));
}

static void cancel(cnk_kafka_request *r) {
    users_state *s = r->op;
    cnk_broker_alter_users_cancel(&s->op);
}

/* ---- what is wrong with a change --------------------------------------------------------------------------------- */

static void refuse(user_state *u, int16_t error, const char *text) {
    if (u->error) return;
    u->error = error;
    u->text = text;
}

/* A salted password has the length of its hash. */
static bool is_salted(const change *c) {
    return c->salt.len > 0 && c->salt.len <= CNK_SALT_BYTES_MAX &&
           c->salted.len == (int32_t)cnk_mechanism_bytes((cnk_mechanism)c->mechanism);
}

static bool is_configured(const cnk_kafka_request *r, cnk_text name) {
    return cnk_kafka_user_is_configured(r->conn->kafka, name);
}

static const cnk_credential *stored(const cnk_kafka_request *r, cnk_text name, cnk_mechanism mechanism) {
    return cnk_meta_user_find(cnk_kafka_request_view(r).image, name, mechanism);
}

static bool deletes_hidden(const cnk_kafka_request *r, const change *c) {
    const cnk_text name = cnk_kafka_text_of(c->name);
    return c->salted.len < 0 && (c->mechanism == CNK_SCRAM_SHA_256 || c->mechanism == CNK_SCRAM_SHA_512) &&
           is_configured(r, name) && stored(r, name, CNK_PLAIN);
}

static void delete_stored(const cnk_kafka_request *r, user_state *u) {
    u->count = 0;
    for (cnk_mechanism m = CNK_SCRAM_SHA_256; m <= CNK_SCRAM_SHA_512; m++)
        if (stored(r, cnk_kafka_text_of(u->name), m)) u->credentials[u->count++] = (cnk_credential){.mechanism = m};
}

/* The first thing that is wrong is told. */
static void check(const cnk_kafka_request *r, const cnk_kafka_open_port *open, user_state *u, const change *c) {
    const cnk_text name = cnk_kafka_text_of(c->name);
    const cnk_mechanism mechanism = (cnk_mechanism)c->mechanism;
    const bool goes = c->salted.len < 0;
    if (name.len == 0)
        refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
    else if (name.len > CNK_USER_BYTES_MAX)
        refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, "Username must not have more than 255 bytes");
    else if (mechanism != CNK_SCRAM_SHA_256 && mechanism != CNK_SCRAM_SHA_512)
        refuse(u, CNK_KAFKA_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    else if (u->hidden || (goes && is_configured(r, name)))
        refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, CONFIGURED);
    else if (goes && !stored(r, name, mechanism))
        refuse(u, CNK_KAFKA_RESOURCE_NOT_FOUND, NOT_THERE);
    else if (!goes && c->iterations < CNK_SCRAM_ITERATIONS_MIN)
        refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, "Too few iterations");
    else if (!goes && c->iterations > CNK_SCRAM_ITERATIONS_MAX)
        refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, "Too many iterations");
    else if (!goes && !is_salted(c))
        refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, "The salt, or the salted password, has no legal length");
    else if (!goes && open->bars_users && !stored(r, name, CNK_PLAIN))
        refuse(u, CNK_KAFKA_POLICY_VIOLATION, open->text);
    for (size_t i = 0; i < u->count; i++)
        if (u->credentials[i].mechanism == mechanism)
            refuse(u, CNK_KAFKA_DUPLICATE_RESOURCE, "A user credential cannot be altered twice in the same request");
}

static int add(cnk_kafka_request *r, users_state *s, const change *c) {
    const cnk_text name = cnk_kafka_text_of(c->name);
    user_state *u = cnk_map_get_bytes(&s->by_name, name.p, name.len);
    if (!u) {
        u = &s->users[s->count++];
        u->name = c->name;
        if (cnk_map_put_bytes(&s->by_name, name.p, name.len, u)) return CHRONIK_ENOMEM;
    }
    if (deletes_hidden(r, c)) {
        u->hidden = true;
        delete_stored(r, u);
        return 0;
    }
    check(r, &s->open_port, u, c);
    if (u->error) return 0;
    cnk_credential *to = &u->credentials[u->count++];
    to->mechanism = (cnk_mechanism)c->mechanism;
    if (c->salted.len < 0) return 0;

    if (s->open_port.text[0]) u->text = s->open_port.text;
    to->iterations = (uint32_t)c->iterations;
    to->salt_len = (uint32_t)c->salt.len;
    memcpy(to->salt, c->salt.data, to->salt_len);
    int code = cnk_credential_of_salted(to, c->salted.data);
    if (code || !is_configured(r, name)) return code;

    code = cnk_users_check_credential(r->conn->kafka->options.users, name, to);
    u->confirms = code == 0;
    if (code != CHRONIK_EACCES) return code;
    refuse(u, CNK_KAFKA_UNACCEPTABLE_CREDENTIAL, CONFIGURED);
    return 0;
}

static int add_all(cnk_kafka_request *r, users_state *s, const cnk_alter_user_scram_credentials_request *in) {
    int code = 0;
    for (int32_t i = 0; !code && i < in->deletions.count; i++)
        code = add(r, s,
                   &(change){.name = in->deletions.items[i].name,
                             .mechanism = in->deletions.items[i].mechanism,
                             .salted = {NULL, -1}});
    for (int32_t i = 0; !code && i < in->upsertions.count; i++) {
        const cnk_alter_user_scram_credentials_request_scram_credential_upsertion *u = &in->upsertions.items[i];
        code = add(r, s, &(change){u->name, u->mechanism, u->iterations, u->salt, u->salted_password});
    }
    return code;
}

/* Those that are not refused. */
static int start(cnk_kafka_request *r, users_state *s) {
    s->op.users = cnk_kafka_request_alloc(r, s->count, sizeof *s->op.users);
    if (!s->op.users) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->count; i++) {
        user_state *u = &s->users[i];
        if (u->confirms) delete_stored(r, u);
        if (u->error || u->count == 0) continue;
        u->op = &s->op.users[s->op.user_count++];
        *u->op = (cnk_alter_user){.name = cnk_kafka_text_of(u->name),
                                  .credentials = u->credentials,
                                  .credential_count = u->count,
                                  .stays = u->confirms};
    }
    s->op.context = &r->context;
    s->op.timeout_ms = CNK_KAFKA_ALTER_MS;
    s->op.done = altered;
    s->op.arg = r;
    r->op = s;
    r->cancel = cancel;
    return s->op.user_count ? cnk_broker_alter_users(cnk_kafka_request_shard(r), &s->op) : CNK_DONE;
}

static int change_all(cnk_kafka_request *r, users_state *s) {
    int code = add_all(r, s, &s->in);
    cnk_map_free(&s->by_name);
    if (code) return code;

    code = start(r, s);
    if (code == CNK_PENDING) return CNK_PENDING;

    for (size_t i = 0; code < 0 && i < s->op.user_count; i++) s->op.users[i].error = code;
    code = answer(r, s);
    return code ? code : CNK_DONE;
}

static void on_open_port(cnk_kafka_open_port *port) {
    users_state *s = CNK_CONTAINER(port, users_state, open_port);
    cnk_kafka_request *r = s->request;

    const int code = r->conn->closed ? CHRONIK_ECANCELED : port->error ? port->error : change_all(r, s);
    if (code != CNK_PENDING) cnk_kafka_request_finish(r, code == CNK_DONE ? 0 : code);
}

int cnk_kafka_handle_alter_user_scram_credentials(cnk_kafka_request *r) {
    const cnk_kafka_options *o = &r->conn->kafka->options;
    users_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code) return code;

    const size_t changes = (size_t)s->in.deletions.count + (size_t)s->in.upsertions.count;
    if (changes > CNK_USERS_MAX) return cnk_kafka_too_many(r, CNK_USERS_MAX);
    if (!(s->users = cnk_kafka_request_alloc(r, changes, sizeof *s->users))) return CHRONIK_ENOMEM;
    if (s->in.upsertions.count == 0 || !o->find_open_port) return change_all(r, s);

    s->request = r;
    s->open_port.asker = r->conn->peer;
    s->open_port.names_clients =
        cnk_shard_may_use(&r->context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME));
    s->open_port.done = on_open_port;
    code = o->find_open_port(o->open_port_arg, cnk_kafka_request_shard(r), &s->open_port);
    return code == CNK_DONE ? change_all(r, s) : code;
}
