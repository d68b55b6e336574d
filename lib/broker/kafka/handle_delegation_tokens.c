/* CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken and DescribeDelegationToken (KIP-48, KIP-373).
 *
 * Only a known user may ask, and not after a login with such a token: a stolen token would never end. */
#include <stdio.h>

#include "broker/kafka/login.h"

#define USER CNK_KAFKA_STRING("User")

enum { OWNERS_MAX = 100 }; /* in one DescribeDelegationToken */

typedef struct token_secrets {
    char id[CNK_UUID_TEXT_SIZE];
    uint8_t hmac[CNK_DELEGATION_HMAC_BYTES];
    uint8_t fingerprint[CNK_DELEGATION_FINGERPRINT_BYTES];
} token_secrets;

typedef struct change {
    cnk_alter_token op;
    int16_t error;
    int (*answer)(cnk_kafka_request *r, struct change *c);
    cnk_kafka_string owner_type, owner; /* these three are of a new token */
    token_secrets secrets;
} change;

static const cnk_kafka_options *options_of(const cnk_kafka_request *r) { return &r->conn->kafka->options; }
static cnk_text caller_of(const cnk_kafka_request *r) { return cnk_user_of(cnk_kafka_conn_principal(r->conn)); }
static bool is_user(cnk_kafka_string type) { return cnk_text_is(cnk_kafka_text_of(type), "User"); }
static cnk_text hmac_of(const token_secrets *s) { return (cnk_text){(const char *)s->hmac, sizeof s->hmac}; }

static int16_t admit(const cnk_kafka_request *r) {
    const cnk_text caller = caller_of(r);
    const bool known = caller.len < cnk_kafka_conn_principal(r->conn).len && !cnk_text_is(caller, "ANONYMOUS");
    if (!known || r->conn->delegated) return CNK_KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    return options_of(r)->delegation.secret.len > 0 ? CNK_KAFKA_NONE : CNK_KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;
}

static int secrets_make(const cnk_kafka_request *r, const cnk_uuid *id, token_secrets *s) {
    cnk_uuid_format(id, s->id);
    const int code = cnk_delegation_hmac(options_of(r)->delegation.secret, cnk_text_of(s->id), s->hmac);
    return code ? code : cnk_delegation_fingerprint(hmac_of(s), s->fingerprint);
}

/* ACLs name a user with its type. */
static bool may_for(const cnk_kafka_request *r, cnk_right right, cnk_text user) {
    char name[sizeof "User:" + CNK_USER_BYTES_MAX];
    snprintf(name, sizeof name, "User:%.*s", (int)user.len, user.p);
    return (right == CNK_RIGHT_CREATE_TOKENS ? cnk_kafka_may : cnk_kafka_may_see)(r, right, CNK_RESOURCE_USER,
                                                                                  cnk_kafka_string_of(name));
}

/* The time after the asked period, or after the longest one if the client asks for none or for more. */
static int64_t after(int64_t now_ms, int64_t asked_ms, int64_t longest_ms) {
    const int64_t ms = asked_ms > 0 && asked_ms < longest_ms ? asked_ms : longest_ms;
    return ms > INT64_MAX - now_ms ? INT64_MAX : now_ms + ms;
}

/* ---- changes -------------------------------------------------------------------------------------------------------- */

static int16_t error_of(int code) {
    switch (code) {
    case CHRONIK_ENOTFOUND: return CNK_KAFKA_DELEGATION_TOKEN_NOT_FOUND;
    case CHRONIK_EACCES: return CNK_KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH;
    case CHRONIK_EFENCED: return CNK_KAFKA_DELEGATION_TOKEN_EXPIRED;
    default: return cnk_kafka_error(code);
    }
}

static void on_changed(cnk_alter_token *op) {
    cnk_kafka_request *r = op->arg;
    change *c = r->op;
    c->error = error_of(op->error);
    if (!c->error) cnk_kafka_changed(r, CNK_RESOURCE_TOKEN, cnk_text_of(c->secrets.id), cnk_kafka_text_of(c->owner));
    cnk_kafka_request_finish(r, c->answer(r, c));
}

static void cancel(cnk_kafka_request *r) { cnk_broker_alter_token_cancel(&((change *)r->op)->op); }

static int run(cnk_kafka_request *r, change *c) {
    if (!c->op.caller.p) c->op.caller = caller_of(r);
    c->op.timeout_ms = CNK_KAFKA_ALTER_MS;
    c->op.done = on_changed;
    c->op.arg = r;
    r->op = c;
    r->cancel = cancel;
    if (!c->error) {
        const int started = cnk_broker_alter_token(cnk_kafka_request_shard(r), &c->op);
        if (started == CNK_PENDING) return CNK_PENDING;
        c->error = error_of(started);
    }
    const int code = c->answer(r, c);
    return code ? code : CNK_DONE;
}

/* ---- creating ------------------------------------------------------------------------------------------------------- */

static int answer_creation(cnk_kafka_request *r, change *c) {
    cnk_create_delegation_token_response out;
    cnk_kafka_defaults(cnk_create_delegation_token_response_message.root, &out);
    out.error_code = c->error;
    out.principal_type = c->owner_type;
    out.principal_name = c->owner;
    if (r->version >= 3) {
        out.token_requester_principal_type = USER;
        out.token_requester_principal_name = cnk_kafka_string_from(caller_of(r));
    }
    out.issue_timestamp_ms = c->error ? -1 : c->op.token.issued_ms;
    out.expiry_timestamp_ms = c->error ? -1 : c->op.token.expiry_ms;
    out.max_timestamp_ms = c->error ? -1 : c->op.token.max_ms;
    if (!c->error) {
        out.token_id = cnk_kafka_string_of(c->secrets.id);
        out.hmac = cnk_kafka_bytes_from(hmac_of(&c->secrets));
    }
    return cnk_kafka_answer(r, &out);
}

static int16_t add_user(cnk_writer *users, cnk_kafka_string type, cnk_text name) {
    if (!is_user(type)) return CNK_KAFKA_INVALID_PRINCIPAL_TYPE;
    if (name.len == 0 || name.len > CNK_USER_BYTES_MAX || memchr(name.p, '\0', name.len))
        return CNK_KAFKA_INVALID_REQUEST;
    cnk_write_u8(users, (uint8_t)name.len);
    cnk_write_bytes(users, name.p, name.len);
    return CNK_KAFKA_NONE;
}

static int16_t check_users(cnk_kafka_request *r, const cnk_create_delegation_token_request *in, const change *c,
                           cnk_writer *users) {
    const cnk_text owner = cnk_kafka_text_of(c->owner);
    int16_t error = add_user(users, c->owner_type, owner);
    if (error) return error;
    if (!cnk_text_equal(owner, caller_of(r)) && !may_for(r, CNK_RIGHT_CREATE_TOKENS, owner))
        return CNK_KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    error = add_user(users, USER, caller_of(r));
    for (int32_t i = 0; !error && i < in->renewers.count; i++)
        error = add_user(users, in->renewers.items[i].principal_type,
                         cnk_kafka_text_of(in->renewers.items[i].principal_name));
    if (!error && users->error) return CNK_KAFKA_POLICY_VIOLATION;
    return error;
}

static int token_make(const cnk_kafka_request *r, int64_t lifetime_ms, change *c) {
    const cnk_kafka_options *o = options_of(r);
    cnk_meta_token *token = &c->op.token;
    uint8_t random[sizeof token->id];
    o->io->entropy(o->io->entropy_self, random, sizeof random);
    cnk_uuid_make(random, &token->id);
    token->issued_ms = cnk_kafka_wall_ms(r->conn->kafka);
    token->max_ms = after(token->issued_ms, lifetime_ms, o->delegation.lifetime_max_ms);
    token->expiry_ms = after(token->issued_ms, o->delegation.expiry_ms, token->max_ms - token->issued_ms);
    token->sources[CNK_TOKEN_OWNER] = (uint8_t)cnk_kafka_password_source(r->conn->kafka, cnk_kafka_text_of(c->owner));
    token->sources[CNK_TOKEN_REQUESTER] = (uint8_t)cnk_kafka_password_source(r->conn->kafka, caller_of(r));
    const int code = secrets_make(r, &token->id, &c->secrets);
    memcpy(token->fingerprint, c->secrets.fingerprint, sizeof token->fingerprint);
    return code;
}

int cnk_kafka_handle_create_delegation_token(cnk_kafka_request *r) {
    cnk_create_delegation_token_request in;
    cnk_writer users;
    change *c = cnk_kafka_request_alloc(r, 1, sizeof *c);
    char *names = cnk_kafka_request_alloc(r, 1, CNK_TOKEN_USER_BYTES_MAX);
    int code = c && names ? cnk_kafka_request_decode(r, &in) : CHRONIK_ENOMEM;
    if (code) return code;
    const bool names_owner = in.owner_principal_name.len > 0;
    c->owner_type = names_owner && in.owner_principal_type.len >= 0 ? in.owner_principal_type : USER;
    c->owner = names_owner ? in.owner_principal_name : cnk_kafka_string_from(caller_of(r));
    c->answer = answer_creation;
    c->error = admit(r);
    cnk_writer_fixed(&users, names, CNK_TOKEN_USER_BYTES_MAX);
    if (!c->error) c->error = check_users(r, &in, c, &users);
    if (!c->error) code = token_make(r, in.max_lifetime_ms, c);
    c->op.change = CNK_TOKEN_CREATE;
    c->op.token.users = (cnk_text){names, users.len};
    return code ? code : run(r, c);
}

/* ---- renewing and expiring ------------------------------------------------------------------------------------------ */

static const cnk_meta_token *token_of(const cnk_kafka_request *r, const change *c) {
    return c->error ? NULL : cnk_meta_token_by_fingerprint(cnk_kafka_request_view(r).image, c->op.token.fingerprint);
}

static int answer_expiry(cnk_kafka_request *r, change *c) {
    const cnk_meta_token *token = token_of(r, c);
    const int64_t ms = c->error ? -1 : token ? token->expiry_ms : cnk_kafka_wall_ms(r->conn->kafka);
    if (r->api->key == CNK_KAFKA_API_RENEW_DELEGATION_TOKEN)
        return cnk_kafka_answer(
            r, &(cnk_renew_delegation_token_response){.error_code = c->error, .expiry_timestamp_ms = ms});
    return cnk_kafka_answer(r,
                            &(cnk_expire_delegation_token_response){.error_code = c->error, .expiry_timestamp_ms = ms});
}

static bool is_super_user(const cnk_kafka_request *r) {
    const cnk_asker *asker = r->context.asker;
    return asker && asker->authorizer->enforced && asker->super;
}

/* A negative longest_ms deletes the token. */
static int set_expiry(cnk_kafka_request *r, cnk_kafka_bytes hmac, int64_t asked_ms, int64_t longest_ms) {
    change *c = cnk_kafka_request_alloc(r, 1, sizeof *c);
    if (!c || cnk_delegation_fingerprint(cnk_kafka_text_of_bytes(hmac), c->op.token.fingerprint)) return CHRONIK_ENOMEM;
    if (hmac.len == CNK_DELEGATION_FINGERPRINT_BYTES) /* of another secret: see describe */
        memcpy(c->op.token.fingerprint, hmac.data, CNK_DELEGATION_FINGERPRINT_BYTES);
    c->answer = answer_expiry;
    c->error = admit(r);
    c->owner = CNK_KAFKA_STRING_NULL;
    c->op.change = longest_ms < 0 ? CNK_TOKEN_DELETE : CNK_TOKEN_SET_EXPIRY;
    if (!c->error) c->op.token.expiry_ms = after(cnk_kafka_wall_ms(r->conn->kafka), asked_ms, longest_ms);
    const cnk_meta_token *token = token_of(r, c);
    if (token) cnk_uuid_format(&token->id, c->secrets.id); /* for the audit log */

    /* A super user of all nodes may delete the token in its owner's name. */
    if (cnk_kafka_narrow_rights(r)) return CHRONIK_ENOMEM;
    if (token && c->op.change == CNK_TOKEN_DELETE && is_super_user(r))
        c->op.caller = cnk_meta_token_user(token, CNK_TOKEN_OWNER);
    return run(r, c);
}

int cnk_kafka_handle_renew_delegation_token(cnk_kafka_request *r) {
    cnk_renew_delegation_token_request in;
    const int code = cnk_kafka_request_decode(r, &in);
    return code ? code : set_expiry(r, in.hmac, in.renew_period_ms, options_of(r)->delegation.expiry_ms);
}

int cnk_kafka_handle_expire_delegation_token(cnk_kafka_request *r) {
    cnk_expire_delegation_token_request in;
    const int code = cnk_kafka_request_decode(r, &in);
    return code ? code : set_expiry(r, in.hmac, 0, in.expiry_time_period_ms);
}

/* ---- describing ----------------------------------------------------------------------------------------------------- */

typedef cnk_describe_delegation_token_response_described_delegation_token token_out;

static bool concerns(const cnk_meta_token *token, cnk_text user) {
    return cnk_meta_token_renews(token, user) || cnk_text_equal(user, cnk_meta_token_user(token, CNK_TOKEN_REQUESTER));
}

static bool is_shown(const cnk_kafka_request *r, const cnk_describe_delegation_token_request *in,
                     const cnk_meta_token *token) {
    char id[CNK_UUID_TEXT_SIZE];
    bool asked = in->owners.count < 0;
    for (int32_t i = 0; !asked && i < in->owners.count; i++)
        asked = is_user(in->owners.items[i].principal_type) &&
                concerns(token, cnk_kafka_text_of(in->owners.items[i].principal_name));
    if (!asked || concerns(token, caller_of(r))) return asked;
    cnk_uuid_format(&token->id, id);
    return cnk_kafka_may_see(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOKEN, cnk_kafka_string_of(id)) ||
           may_for(r, CNK_RIGHT_DESCRIBE_TOKENS, cnk_meta_token_user(token, CNK_TOKEN_OWNER));
}

/* A token of another secret is shown with its fingerprint as the HMAC. That logs nobody in, but lets the owner expire the token, which
 * would work again with its secret. */
static int describe(const cnk_kafka_request *r, cnk_arena *arena, const cnk_meta_token *token, token_out *out) {
    size_t renewers = 0;
    while (cnk_meta_token_user(token, CNK_TOKEN_RENEWERS + renewers).p) renewers++;
    token_secrets *s = cnk_arena_alloc(arena, sizeof *s);
    if (!s || secrets_make(r, &token->id, s)) return CHRONIK_ENOMEM;
    const bool ours = memcmp(s->fingerprint, token->fingerprint, sizeof s->fingerprint) == 0;
    const cnk_text fingerprint = {(const char *)token->fingerprint, sizeof token->fingerprint};
    *out = (token_out){.principal_type = USER,
                       .principal_name = cnk_kafka_string_from(cnk_meta_token_user(token, CNK_TOKEN_OWNER)),
                       .issue_timestamp = token->issued_ms,
                       .expiry_timestamp = token->expiry_ms,
                       .max_timestamp = token->max_ms,
                       .token_id = cnk_kafka_string_of(s->id),
                       .hmac = cnk_kafka_bytes_from(ours ? hmac_of(s) : fingerprint)};
    if (r->version >= 3) {
        out->token_requester_principal_type = USER;
        out->token_requester_principal_name = cnk_kafka_string_from(cnk_meta_token_user(token, CNK_TOKEN_REQUESTER));
    }
    out->renewers.items = cnk_arena_alloc(arena, (renewers + 1) * sizeof *out->renewers.items);
    if (!out->renewers.items) return CHRONIK_ENOMEM;
    out->renewers.count = (int32_t)renewers;
    for (size_t i = 0; i < renewers; i++) {
        out->renewers.items[i].principal_type = USER;
        out->renewers.items[i].principal_name =
            cnk_kafka_string_from(cnk_meta_token_user(token, CNK_TOKEN_RENEWERS + i));
    }
    return 0;
}

int cnk_kafka_handle_describe_delegation_token(cnk_kafka_request *r) {
    cnk_describe_delegation_token_request in;
    cnk_describe_delegation_token_response out = {.error_code = admit(r)};
    cnk_arena arena; /* the request's own is limited by the request's size */
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    if (in.owners.count > OWNERS_MAX) return cnk_kafka_too_many(r, OWNERS_MAX);
    const cnk_meta_tokens *all = cnk_kafka_request_view(r).image->tokens;
    const size_t count = all && !out.error_code ? all->count : 0;
    cnk_arena_init(&arena, CNK_KAFKA_ARENA_CHUNK, 0);
    out.tokens.items = cnk_arena_alloc(&arena, (count + 1) * sizeof(token_out));
    if (!out.tokens.items) code = CHRONIK_ENOMEM;
    for (size_t i = 0; code == 0 && i < count; i++)
        if (is_shown(r, &in, all->at[i])) code = describe(r, &arena, all->at[i], &out.tokens.items[out.tokens.count++]);
    if (code == 0) code = cnk_kafka_answer(r, &out);
    cnk_arena_free(&arena);
    return code ? code : CNK_DONE;
}
