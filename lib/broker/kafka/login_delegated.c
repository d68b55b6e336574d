/* A SCRAM login with a delegation token (KIP-48). login.c runs its steps.
 *
 * The password follows from the id, so the proof is checked without the metadata. Only a client with a right proof can make this node ask
 * the metadata's leader for a token that is new, or newly renewed. */
#include "broker/kafka/login.h"

#define WAIT_NS_MAX UINT64_C(5000000000)

static int check(cnk_kafka_login *login) {
    const cnk_text secret = login->request->conn->kafka->options.delegation.secret;
    uint8_t hmac[CNK_DELEGATION_HMAC_BYTES];
    cnk_sasl *s = &login->sasl;
    if (s->state != CNK_SASL_SENT || !s->known) return cnk_sasl_answer(s);
    int rc = cnk_delegation_hmac(secret, (cnk_text){s->user, s->user_len}, hmac);
    if (!rc) rc = cnk_delegation_fingerprint((cnk_text){(const char *)hmac, sizeof hmac}, login->delegated.fingerprint);
    if (!rc) rc = cnk_delegation_credential(&s->credential, hmac);
    cnk_wipe(hmac, sizeof hmac);
    return rc ? rc : cnk_sasl_answer(s);
}

/* NULL: it is unknown, or has expired. */
static const cnk_meta_token *find_valid(const cnk_kafka *k, const cnk_uuid *id) {
    const cnk_meta_token *token = cnk_meta_token_find(cnk_shard_view_of(k->shard, NULL).image, id);
    return token && token->expiry_ms > cnk_kafka_wall_ms(k) ? token : NULL;
}

/* The metadata's leader deletes such a token only after it has heard all nodes: wiring/tokens.c. */
static bool has_lost_user(const cnk_kafka *k, const cnk_meta_token *token) {
    for (size_t place = 0; place < CNK_TOKEN_RENEWERS; place++)
        if (token->sources[place] != CNK_PASSWORD_NONE &&
            cnk_kafka_password_source(k, cnk_meta_token_user(token, place)) == CNK_PASSWORD_NONE)
            return true;
    return false;
}

static cnk_login_step refuse(cnk_kafka_login *login, const char *why) {
    login->refused = why;
    login->sasl.state = CNK_SASL_FAILED;
    return CNK_LOGIN_ANSWER;
}

static cnk_login_step judge_missing(cnk_kafka_login *login) {
    const cnk_kafka *k = login->request->conn->kafka;
    const uint64_t now_ns = k->loop->ops->now_ns(k->loop->self);
    if (cnk_broker_tokens_current(k->shard, &login->delegated.since))
        return refuse(login, "the delegation token has expired");
    if (!login->delegated.until_ns) login->delegated.until_ns = now_ns + WAIT_NS_MAX;
    if (now_ns < login->delegated.until_ns) return CNK_LOGIN_WAIT;
    login->refused = "the delegation token is unknown here, and the metadata's leader does not answer";
    return CNK_LOGIN_CLOSE;
}

static cnk_login_step judge(cnk_kafka_login *login) {
    const cnk_kafka *k = login->request->conn->kafka;
    cnk_sasl *s = &login->sasl;
    if (s->state == CNK_SASL_SENT) return CNK_LOGIN_ANSWER;
    if (k->options.delegation.secret.len == 0) return refuse(login, "this node has no delegation.token.secret.key");
    const cnk_meta_token *token = find_valid(k, &login->delegated.id);
    if (token && memcmp(token->fingerprint, login->delegated.fingerprint, sizeof token->fingerprint) != 0)
        return refuse(login, "the token was made with another delegation.token.secret.key than this node's");
    if (s->state == CNK_SASL_FAILED) return refuse(login, "the delegation token's password is wrong");
    if (!token) return judge_missing(login);
    if (has_lost_user(k, token)) return refuse(login, "the delegation token's user has been deleted");
    const cnk_text owner = cnk_meta_token_user(token, CNK_TOKEN_OWNER);
    memcpy(s->user, owner.p, owner.len);
    s->user_len = owner.len;
    login->expiry_ms = token->expiry_ms;
    return CNK_LOGIN_ANSWER;
}

int cnk_kafka_delegated_begin(cnk_kafka_login *login) {
    static const cnk_login_kind kind = {check, judge};
    const cnk_kafka_options *o = &login->request->conn->kafka->options;
    cnk_sasl *s = &login->sasl;
    login->kind = &kind;
    s->known = o->delegation.secret.len > 0 && cnk_uuid_parse(s->user, &login->delegated.id) == 0;
    return cnk_credential_unknown(&s->credential, s->mechanism, o->login_secret, (cnk_text){s->user, s->user_len});
}

bool cnk_kafka_delegated_ended(const cnk_kafka_conn *c) { return !find_valid(c->kafka, &c->token_id); }
