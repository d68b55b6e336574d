/* Logging in on a connection (SaslHandshake, SaslAuthenticate).
 *
 *     locked ─SaslHandshake─► login ─SaslAuthenticate, n times─► open
 *                               └── anything wrong ─► its answer, after a delay ─► closed
 *
 * A locked connection takes ApiVersions and these two, in small frames, one at a time; anything else closes it. After SaslHandshake 0
 * the tokens come and go without a header, each behind its length alone: receive.c puts one before them.
 *
 * PLAIN's hash takes milliseconds. A shard runs CNK_KAFKA_HASHING_MAX at a time, so a flood of logins does not hold up the other jobs of their
 * lane. The others wait, addresses take turns, and a login whose connection closes leaves the queue.
 *
 * Where logins expire (KIP-368), SaslHandshake 1 locks an open connection again, for the same user and mechanism. It waits for the requests
 * before it, like any other. Once the login has expired, every other request closes the connection. */
#ifndef CNK_KAFKA_LOGIN_H
#define CNK_KAFKA_LOGIN_H

#include "auth/auth.h"
#include "kafka/internal.h"

#define CNK_KAFKA_TOKEN_HEAD                                                                                           \
    14u /* the header that a bare token gets: key, version, correlation, no client id, length */

#define CNK_KAFKA_HASHING_MAX 2u

struct cnk_kafka_login {
    cnk_list node;  /* in kafka->logins */
    uint64_t round; /* there: each address has one login in each */
    cnk_sasl sasl;
    chronik_job job; /* hashes; then again, to wait, where that has failed */
    cnk_kafka_request *request;
    int code; /* of cnk_sasl_answer */
    bool delayed;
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

static inline void cnk_kafka_login_free(cnk_kafka_conn *c) {
    if (c->login) cnk_sasl_wipe(&c->login->sasl);
    cnk_free(c->login);
    c->login = NULL;
}

#endif
