/* Logins over HTTP, for the users that Kafka's clients log in as: `Authorization: Basic …` (RFC 7617), or `X-API-Key: name:password`. The page
 * sends the second form, which leaves Authorization to a proxy. A request that shows the key needs no login.
 *
 * A job hashes the password, and waits after a failure. Every request logs in anew, so a success is remembered for REMEMBER_S seconds, as an HMAC of
 * name and password. The HMAC's key includes the user's stored key: a changed password or a deleted user counts at once.
 *
 * Owner: shard 0's thread; a check's `sasl` is its job's meanwhile. */
#include "rest/login.h"

#include <stdio.h>
#include <strings.h>

#include "auth/auth.h"
#include "base/mem.h"
#include "http/server.h"
#include "http/text.h"
#include "net/certificates.h"
#include "rest/access.h"
#include "rest/rest.h"
#include "runtime/caller.h"

enum { CHECKS_MAX = 32, CHECKS_OF_ADDRESS_MAX = 16, REMEMBERED_MAX = 256, REMEMBER_S = 300, SECRET_BYTES = 32 };

struct rest_logins {
    cnk_list checks; /* under way, also those whose client has gone */
    uint8_t secret[SECRET_BYTES];
    struct remembered {
        uint8_t mark[CNK_HMAC_BYTES];
        uint64_t until_ns;
    } remembered[REMEMBERED_MAX];
};

typedef struct login_check {
    cnk_list link; /* in logins->checks */
    chronik_job job;
    cnk_rest *rest;
    rest_login *login; /* NULL: gone */
    chronik_address peer;
    cnk_sasl sasl;
    uint8_t mark[CNK_HMAC_BYTES];
    int64_t delay_ns;
    int code;
    bool hashed;
} login_check;

static uint64_t now_ns(const login_check *c) { return c->job.loop->ops->now_ns(c->job.loop->self); }

static struct remembered *place_of(const login_check *c) {
    return &c->rest->logins->remembered[cnk_load_be32(c->mark) % REMEMBERED_MAX];
}

/* ---- the end of a check -------------------------------------------------------------------------------------------- */

static void put_principal(const login_check *c, char to[CNK_RUNTIME_PRINCIPAL_BYTES]) {
    snprintf(to, CNK_RUNTIME_PRINCIPAL_BYTES, "User:%.*s", (int)c->sasl.user_len, c->sasl.user);
}

static void check_end(login_check *c, bool right) {
    if (c->login) {
        c->login->check = NULL;
        c->login->busy = c->code != 0;
        c->login->refused = right ? NULL : "the name or the password is wrong";
        if (right) put_principal(c, c->login->principal);
    }
    cnk_wipe(c, sizeof *c);
    cnk_free(c);
}

static void audit(const login_check *c, bool right) {
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES] = "User:ANONYMOUS";
    cnk_runtime_caller caller;
    if (right) put_principal(c, principal);
    cnk_runtime_caller_init(&caller, c->rest->rt, principal, &c->peer);
    cnk_shard_audit_login(&caller.context, right, (cnk_text){c->sasl.user, c->sasl.user_len}, (cnk_text){"Basic", 5});
}

static void on_hashed(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    cnk_rest *rest = c->rest;
    rest_login *login = c->login;
    const bool right = c->sasl.state == CNK_SASL_DONE;
    if (right) {
        memcpy(place_of(c)->mark, c->mark, sizeof c->mark);
        place_of(c)->until_ns = now_ns(c) + REMEMBER_S * UINT64_C(1000000000);
    }
    if (!c->code) audit(c, right);
    cnk_list_remove(&c->link);
    check_end(c, right);
    if (login) login->done(login);
    atomic_fetch_sub(&rest->rt->calls_open, 1); /* a stop has waited for it */
}

static int64_t hash(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    if (c->hashed) return CHRONIK_JOB_DONE;
    c->hashed = true;
    c->code = cnk_sasl_answer(&c->sasl);
    return c->sasl.state == CNK_SASL_DONE ? CHRONIK_JOB_DONE : c->delay_ns;
}

/* ---- its beginning ------------------------------------------------------------------------------------------------- */

/* Finds the credential and makes the mark. Unknown users get a credential that nothing fits, so they cost the same time. ENOMEM. */
static int look_up(login_check *c) {
    const cnk_rest *rest = c->rest;
    cnk_sasl *s = &c->sasl;
    const cnk_text name = {s->user, s->user_len};
    char key[SECRET_BYTES + CNK_HMAC_BYTES];
    const cnk_credential *found = cnk_users_find(rest->transport->users, name, CNK_PLAIN);
    if (!found) found = cnk_meta_user_find(cnk_shard_image(rest->rt->shards[0].broker), name, CNK_PLAIN);
    s->known = found != NULL;
    if (found) s->credential = *found;
    memcpy(key, rest->logins->secret, SECRET_BYTES);
    int rc = found ? 0 : cnk_credential_unknown(&s->credential, CNK_PLAIN, (cnk_text){key, SECRET_BYTES}, name);
    memcpy(key + SECRET_BYTES, s->credential.stored_key, CNK_HMAC_BYTES);
    if (!rc) rc = cnk_hmac((cnk_text){key, sizeof key}, (cnk_text){(const char *)s->token, s->token_len}, c->mark);
    cnk_wipe(key, sizeof key);
    return rc;
}

/* No address takes all places. */
static bool has_room(const struct rest_logins *logins, const chronik_address *peer) {
    size_t all = 0, own = 0;
    CNK_LIST_EACH (l, &logins->checks) {
        all++;
        own += strcmp(CNK_CONTAINER(l, login_check, link)->peer.host, peer->host) == 0;
    }
    return all < CHECKS_MAX && own < CHECKS_OF_ADDRESS_MAX;
}

/* NULL: no memory, or too many checks. Remembered logins are refused then too: otherwise guessing them would take no time. */
static login_check *check_new(rest_login *login, const cnk_http_request *r) {
    static const uint8_t no_nonce[CNK_SASL_NONCE_BYTES];
    cnk_rest *rest = cnk_rest_of(r);
    if (!rest->logins) {
        rest->logins = cnk_calloc(1, sizeof *rest->logins);
        if (!rest->logins) return NULL;
        cnk_list_init(&rest->logins->checks);
        rest->rt->io->entropy(rest->rt->io->entropy_self, rest->logins->secret, SECRET_BYTES);
    }
    login_check *c = has_room(rest->logins, r->peer) ? cnk_calloc(1, sizeof *c) : NULL;
    if (!c) return NULL;
    c->job = (chronik_job){.loop = rest->rt->shards[0].loop, .step = hash, .done = on_hashed};
    c->rest = rest;
    c->login = login;
    c->peer = *r->peer;
    c->delay_ns = cnk_conf_int(rest->rt->conf, CNK_CONF_SASL_FAILED_DELAY) * 1000000;
    cnk_sasl_begin(&c->sasl, CNK_PLAIN, no_nonce);
    return c;
}

/* p NULL: the request has no login. */
static cnk_text find_pair(const char *head, bool *ret_base64) {
    const char *text = NULL;
    size_t len = cnk_http_header(head, "X-API-Key", &text);
    *ret_base64 = len == SIZE_MAX || !memchr(text, ':', len);
    if (!*ret_base64) return (cnk_text){text, len};
    len = cnk_http_header(head, "Authorization", &text);
    if (len == SIZE_MAX || len <= 6 || strncasecmp(text, "Basic ", 6) != 0) return (cnk_text){NULL, 0};
    return (cnk_text){text + 6, len - 6};
}

void cnk_rest_login_begin(rest_login *login, const cnk_http_request *r, bool over_tls) {
    cnk_rest *rest = cnk_rest_of(r);
    bool base64;
    const cnk_text pair = find_pair(r->head, &base64);
    if (!pair.p || !cnk_rest_has_users(rest) || cnk_rest_shows_key(r)) return;
    if (!(cnk_conf_mechanisms(rest->rt->conf) & 1u << CNK_PLAIN)) {
        login->refused =
            "passwords are not accepted, since sasl.enabled.mechanisms has no PLAIN: send the key as X-API-Key";
        return;
    }
    if (!over_tls && cnk_net_tls_has(rest->transport->certificates, CNK_NET_TLS_CLIENTS) &&
        !cnk_rest_is_loopback(r->peer)) {
        login->refused = "a login from another machine needs TLS: use https:// with the same port";
        return;
    }
    login_check *c = login->check = check_new(login, r);
    login->busy = !c;
    if (!c) return;
    if (cnk_sasl_receive_pair(&c->sasl, pair, base64)) c->code = look_up(c);
    const struct remembered *last = place_of(c);
    if (c->code ||
        (c->sasl.known && now_ns(c) < last->until_ns && cnk_same_secret(last->mark, c->mark, sizeof c->mark))) {
        check_end(c, c->code == 0);
        return;
    }
    cnk_list_push_back(&rest->logins->checks, &c->link);
    atomic_fetch_add(&rest->rt->calls_open, 1);
    rest->rt->io->jobs_ops->submit(rest->rt->io->jobs, CHRONIK_LANE_COMPUTE, &c->job);
}

void cnk_rest_login_cancel(rest_login *login) {
    if (login->check) login->check->login = NULL;
    login->check = NULL;
}

void cnk_rest_logins_free(cnk_rest *rest) {
    if (rest->logins) cnk_wipe(rest->logins, sizeof *rest->logins);
    cnk_free(rest->logins);
    rest->logins = NULL;
}
