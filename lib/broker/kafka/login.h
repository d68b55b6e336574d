/* Logging in on a connection (SaslHandshake, SaslAuthenticate).
 *
 *     locked ─SaslHandshake─► login ─SaslAuthenticate, n times─► open
 *                               └── anything wrong ─► its answer, after a delay ─► closed
 *
 * A locked connection takes ApiVersions and these two, in small frames, one at a time; anything else closes it. After SaslHandshake 0
 * the tokens come and go without a header, each behind its length alone: receive.c puts one before them.
 *
 * PLAIN's hash takes milliseconds, and so may the check of a token. A shard runs CNK_KAFKA_HASHING_MAX at a time, so a flood of logins does not hold up the other jobs of their
 * lane. The others wait, addresses take turns, and a login whose connection closes leaves the queue.
 *
 * Where logins expire (KIP-368), SaslHandshake 1 locks an open connection again, for the same user and mechanism. It waits for the requests
 * before it, like any other. Once the login has expired, every other request closes the connection.
 *
 * A login is withdrawn with its user, its delegation token, or the key of its JWT. Then the next request closes the connection, and so does
 * the end of a waiting fetch. A changed password withdraws nothing, as in Kafka. */
#ifndef CNK_KAFKA_LOGIN_H
#define CNK_KAFKA_LOGIN_H

#include "platform/auth/auth.h"
#include "platform/auth/delegation.h"
#include "broker/kafka/internal.h"
#include "broker/oauth/bearer.h"
#include "broker/oauth/oauth.h"
#include "replication/meta/tokens.h"

#define CNK_KAFKA_TOKEN_HEAD                                                                                           \
    14u /* the header that a bare token gets: key, version, correlation, no client id, length */

#define CNK_KAFKA_HASHING_MAX 2u

typedef enum cnk_login_step {
    CNK_LOGIN_ANSWER, /* as sasl.state says */
    CNK_LOGIN_WAIT,   /* judge again after a pause */
    CNK_LOGIN_CHECK,  /* check again */
    CNK_LOGIN_CLOSE   /* the node cannot decide. Clients try again after a close, but not after a refusal */
} cnk_login_step;

/* The steps that differ between passwords, OAuth's tokens and delegation tokens. */
typedef struct cnk_login_kind {
    int (*check)(cnk_kafka_login *login); /* in a job. 0 or ENOMEM */
    cnk_login_step (*judge)(cnk_kafka_login *login);
} cnk_login_kind;

struct cnk_kafka_login {
    cnk_list node;  /* in kafka->logins */
    uint64_t round; /* there: each address has one login in each */
    cnk_sasl sasl;
    chronik_job job; /* hashes; then again, to wait, where that has failed */
    cnk_kafka_request *request;
    int code; /* of the check */
    const cnk_login_kind *kind;
    bool has_turn, canceled, told;
    int64_t pause_ms;    /* that the job has yet to wait */
    const char *refused; /* a constant that says why a token is refused; else NULL */
    int64_t expiry_ms;   /* of an accepted token, Unix time */
    struct {             /* login_bearer.c */
        char *bytes;
        size_t len;
        cnk_bearer message;
        cnk_oauth_check check;
    } bearer;
    struct { /* login_delegated.c */
        cnk_uuid id;
        uint8_t fingerprint[CNK_DELEGATION_FINGERPRINT_BYTES];
        uint64_t since, until_ns; /* of the wait for current metadata */
    } delegated;
};

/* Whether a locked connection may ask for it. */
static inline bool cnk_kafka_login_takes(int16_t api_key) {
    return api_key == CNK_KAFKA_API_API_VERSIONS || api_key == CNK_KAFKA_API_SASL_HANDSHAKE ||
           api_key == CNK_KAFKA_API_SASL_AUTHENTICATE;
}

/* Begins a login; false: out of memory. */
bool cnk_kafka_login_begin(cnk_kafka_conn *c, cnk_mechanism mechanism, bool bare);
/* Takes a token; the answer follows when its hashes are made. What a handler returns. */
int cnk_kafka_login_token(cnk_kafka_request *r, cnk_kafka_bytes token);

/* Returns whether sasl.users names the user, on this node or on another. */
bool cnk_kafka_user_is_configured(const cnk_kafka *k, cnk_text name);
/* Returns where the user's password is kept. A stored one comes first. */
cnk_password_source cnk_kafka_password_source(const cnk_kafka *k, cnk_text name);

/* login_withdrawn.c: whether the connection's login is withdrawn. Notes the reason in c->withdrawn. */
bool cnk_kafka_login_check_withdrawn(cnk_kafka_conn *c);

/* login_bearer.c: takes a message of OAUTHBEARER. ENOMEM. */
int cnk_kafka_bearer_receive(cnk_kafka_login *login, cnk_text message);
/* Whether the issuer has withdrawn the key of the connection's JWT. */
bool cnk_kafka_bearer_ended(cnk_kafka_conn *c);
/* login_delegated.c: SCRAM's first message has named a delegation token. ENOMEM. */
int cnk_kafka_delegated_begin(cnk_kafka_login *login);
/* Whether the delegation token of the connection's login has expired or is deleted. */
bool cnk_kafka_delegated_ended(const cnk_kafka_conn *c);

/* Whether the connection has a login that may expire or be withdrawn. */
static inline bool cnk_kafka_login_may_end(const cnk_kafka_conn *c) { return c->login_end_ns || c->stored_user; }

static inline int64_t cnk_kafka_wall_ms(const cnk_kafka *k) { return k->loop->ops->wall_ms(k->loop->self); }

static inline void cnk_kafka_login_free(cnk_kafka_conn *c) {
    if (!c->login) return;
    cnk_sasl_wipe(&c->login->sasl);
    cnk_wipe(c->login->bearer.bytes, c->login->bearer.len);
    cnk_free(c->login->bearer.bytes);
    cnk_free(c->login);
    c->login = NULL;
}

#endif
