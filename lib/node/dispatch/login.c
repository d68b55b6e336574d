/* Logins over HTTP, for the users that Kafka's clients log in as: `Authorization: Basic …` (RFC 7617), or `X-API-Key: name:password`. The page
 * sends the second form, which leaves Authorization to a proxy. A request that shows the key needs no login.
 *
 * A job hashes the password, and waits after a failure. Every request logs in anew, so a success is remembered for REMEMBER_S seconds, as an HMAC of
 * name and password. The HMAC's key includes the user's stored key: a changed password or a deleted user counts at once.
 *
 * A token (RFC 6750) comes as `Authorization: Bearer …`, or from the page's form as X-API-Key. It is remembered in the same way, but not beyond
 * its expiry or a change of the keys.
 *
 * Requests with equal credentials share one check. When too many checks are under way, further logins wait in a queue. Passwords for
 * the name of a super user have the same limits apart from all others, so they wait only for each other.
 *
 * Owner: each shard has its own checks, queue and memory of successes; a check's `sasl` is its job's meanwhile. */
#include "node/dispatch/login.h"

#include <stdio.h>
#include <strings.h>

#include "platform/auth/auth.h"
#include "broker/oauth/oauth.h"
#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/dispatch/session.h"
#include "node/runtime/caller.h"
#include "node/transport/listener_security.h"
#include "platform/base/ascii.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "replication/meta/users.h"

enum { CHECKS_MAX = 32, CHECKS_OF_ADDRESS_MAX = 16, REMEMBERED_MAX = 256, REMEMBER_S = 300, SECRET_BYTES = 32 };
enum { QUEUE_MAX = 4096, KEY_PAUSE_NS = 500000 };

#define BUSY "too many logins at once; try again"

struct api_logins {
    cnk_list checks;  /* under way, also those whose clients have gone; next NULL: the shard has had no login */
    cnk_list queue;   /* api_login.link, the oldest first */
    size_t queued[2]; /* by names_admin */
    struct login_check *key_wait; /* NULL: nobody waits for the admin key */
    uint8_t secret[SECRET_BYTES];
    struct remembered {
        uint8_t mark[CNK_HMAC_BYTES];
        uint64_t until_ns;
        char user[CNK_USER_BYTES_MAX + 1];
    } remembered[REMEMBERED_MAX];
};

typedef struct login_check {
    cnk_list link;   /* in all->checks */
    cnk_list logins; /* api_login.link: they wait for it */
    chronik_job job;
    cnk_api *rest;
    size_t shard;
    struct api_logins *all; /* the shard's */
    chronik_address peer;
    cnk_sasl sasl;
    uint8_t recoded[CNK_SASL_TOKEN_BYTES_MAX]; /* the token as UTF-8, if it came as Latin-1 */
    size_t recoded_len;
    uint8_t mark[CNK_HMAC_BYTES];
    int64_t delay_ns;
    int code;
    bool hashed, paused, names_admin;
    cnk_oauth_check bearer; /* token.p NULL: a password is checked */
    char token[];
} login_check;

static void serve_queue(struct api_logins *all);

static uint64_t now_ns(const login_check *c) { return c->job.loop->ops->now_ns(c->job.loop->self); }

static struct remembered *place_of(const login_check *c) {
    return &c->all->remembered[cnk_load_be32(c->mark) % REMEMBERED_MAX];
}

static int64_t wall_ms(const login_check *c) { return c->job.loop->ops->wall_ms(c->job.loop->self); }

static void set_user(login_check *c, const char name[CNK_USER_BYTES_MAX + 1]) {
    memcpy(c->sasl.user, name, sizeof c->sasl.user);
    c->sasl.user_len = strlen(name);
}

static void submit(login_check *c, int64_t (*step)(chronik_job *), void (*done)(chronik_job *)) {
    c->job = (chronik_job){.loop = c->job.loop, .step = step, .done = done};
    c->rest->rt->io->jobs_ops->submit(c->rest->rt->io->jobs, CHRONIK_LANE_COMPUTE, &c->job);
}

/* ---- the end of a check -------------------------------------------------------------------------------------------- */

static void put_principal(const login_check *c, char to[CNK_RUNTIME_PRINCIPAL_BYTES]) {
    snprintf(to, CNK_RUNTIME_PRINCIPAL_BYTES, "User:%.*s", (int)c->sasl.user_len, c->sasl.user);
}

static void put_result(const login_check *c, bool right, api_login *login) {
    login->busy = c->code != 0;
    login->refused = right                      ? NULL
                     : c->bearer.result.refused ? c->bearer.result.refused
                     : c->code                  ? BUSY
                                                : "the name or the password is wrong";
    if (right) put_principal(c, login->principal);
}

static void check_free(login_check *c) {
    cnk_wipe(c, sizeof *c + c->bearer.token.len);
    cnk_free(c);
}

static void audit(const login_check *c, bool right, const chronik_address *peer) {
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES] = "User:ANONYMOUS";
    char detail[128] = "Basic";
    cnk_runtime_caller caller;
    if (c->bearer.token.p)
        snprintf(detail, sizeof detail, "Bearer%s%s", right ? "" : ": ", right ? "" : c->bearer.result.refused);
    if (right) put_principal(c, principal);
    cnk_runtime_caller_init_on(&caller, c->rest->rt, c->shard, principal, peer);
    cnk_shard_audit_login(&caller.context, right, (cnk_text){c->sasl.user, c->sasl.user_len}, cnk_text_of(detail));
}

static void remember(const login_check *c) {
    const int64_t most_ms = REMEMBER_S * INT64_C(1000);
    const int64_t ms = c->bearer.token.p ? c->bearer.result.expiry_ms - wall_ms(c) : most_ms;
    struct remembered *place = place_of(c);
    if (ms <= 0) return;
    memcpy(place->mark, c->mark, sizeof c->mark);
    memcpy(place->user, c->sasl.user, sizeof place->user);
    place->until_ns = now_ns(c) + (uint64_t)(ms < most_ms ? ms : most_ms) * 1000000u;
}

/* The audit log gets one line for each address in a row. */
static void on_hashed(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    cnk_api *rest = c->rest;
    struct api_logins *all = c->all;
    const bool right = c->sasl.state == CNK_SASL_DONE;
    if (right) remember(c);
    if (!c->code) audit(c, right, &c->peer);
    for (cnk_list *l; (l = cnk_list_pop_front(&c->logins)) != NULL;) {
        api_login *login = CNK_CONTAINER(l, api_login, link);
        if (!c->code && strcmp(login->request->peer->host, c->peer.host) != 0) audit(c, right, login->request->peer);
        c->peer = *login->request->peer;
        put_result(c, right, login);
        login->done(login);
    }
    cnk_list_remove(&c->link);
    check_free(c);
    serve_queue(all);
    atomic_fetch_sub(&rest->rt->calls_open, 1); /* a stop has waited for it */
}

static int64_t hash(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    if (c->hashed) return CHRONIK_JOB_DONE;
    c->hashed = true;
    c->code = cnk_sasl_answer(&c->sasl);
    if (!c->code && c->sasl.state != CNK_SASL_DONE && c->recoded_len > 0) {
        memcpy(c->sasl.token, c->recoded, c->sasl.token_len = c->recoded_len);
        c->sasl.state = CNK_SASL_FIRST;
        c->code = cnk_sasl_answer(&c->sasl);
    }
    return c->sasl.state == CNK_SASL_DONE ? CHRONIK_JOB_DONE : c->delay_ns;
}

/* ---- tokens -------------------------------------------------------------------------------------------------------- */

static cnk_oauth *provider_of(const login_check *c) { return c->rest->transport->providers[0]; }

/* The mark depends on the keys, so new keys forget every token. ENOMEM. */
static int take_token(login_check *c, cnk_text token) {
    char key[SECRET_BYTES + 8];
    memcpy(c->token, token.p, token.len);
    c->bearer = (cnk_oauth_check){.token = {c->token, token.len}, .now_ms = wall_ms(c)};
    const cnk_oauth_stats stats = cnk_oauth_stats_get(provider_of(c), c->bearer.now_ms);
    c->sasl.known = stats.keys > 0;
    memcpy(key, c->all->secret, SECRET_BYTES);
    cnk_store_le64(key + SECRET_BYTES, stats.generation);
    const int rc = cnk_hmac((cnk_text){key, sizeof key}, token, c->mark);
    cnk_wipe(key, sizeof key);
    return rc;
}

static int64_t verify(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    cnk_oauth_verify(provider_of(c), &c->bearer);
    return CHRONIK_JOB_DONE;
}

static int64_t pause_once(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    c->paused = !c->paused;
    if (!c->paused) return CHRONIK_JOB_DONE;
    return c->sasl.state == CNK_SASL_FAILED ? c->delay_ns : CNK_OAUTH_PAUSE_MS * INT64_C(1000000);
}

static void on_verified(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    const cnk_oauth_verdict verdict = cnk_oauth_judge(provider_of(c), &c->bearer, job->loop);
    if (verdict == CNK_OAUTH_WAIT || verdict == CNK_OAUTH_VERIFY) {
        submit(c, verdict == CNK_OAUTH_WAIT ? pause_once : verify, on_verified);
        return;
    }
    set_user(c, c->bearer.result.user);
    c->sasl.state = verdict == CNK_OAUTH_ACCEPTED ? CNK_SASL_DONE : CNK_SASL_FAILED;
    if (verdict == CNK_OAUTH_UNDECIDED) c->code = CHRONIK_EAGAIN;
    if (verdict == CNK_OAUTH_REFUSED)
        submit(c, pause_once, on_hashed);
    else
        on_hashed(job);
}

/* ---- its beginning ------------------------------------------------------------------------------------------------- */

/* Finds the credential and makes the mark. Unknown users get a credential that nothing fits, so they cost the same time. ENOMEM. */
static int look_up(login_check *c) {
    const cnk_api *rest = c->rest;
    cnk_sasl *s = &c->sasl;
    const cnk_text name = {s->user, s->user_len};
    char key[SECRET_BYTES + CNK_HMAC_BYTES];
    const cnk_credential *found = cnk_meta_user_choose(cnk_shard_image(rest->rt->shards[c->shard].broker),
                                                       rest->transport->users, name, CNK_PLAIN);
    s->known = found != NULL;
    if (found) s->credential = *found;
    memcpy(key, c->all->secret, SECRET_BYTES);
    int rc = found ? 0 : cnk_credential_unknown(&s->credential, CNK_PLAIN, (cnk_text){key, SECRET_BYTES}, name);
    memcpy(key + SECRET_BYTES, s->credential.stored_key, CNK_HMAC_BYTES);
    if (!rc) rc = cnk_hmac((cnk_text){key, sizeof key}, (cnk_text){(const char *)s->token, s->token_len}, c->mark);
    cnk_wipe(key, sizeof key);
    return rc;
}

static bool is_utf8(const void *text, size_t len) {
    for (const uint8_t *p = text, *end = p + len; p < end;)
        if (cnk_utf8_next(&p, end) < 0) return false;
    return true;
}

/* Some clients send Basic's text as Latin-1, whatever the challenge says. The bytes as they are count first. ENOMEM. */
static int look_up_in_both_encodings(login_check *c) {
    static const uint8_t no_nonce[CNK_SASL_NONCE_BYTES];
    cnk_sasl *s = &c->sasl;
    const int rc = look_up(c);
    if (rc || is_utf8(s->token, s->token_len) || 2 * s->token_len > sizeof c->recoded) return rc;
    for (size_t i = 0; i < s->token_len; i++) c->recoded_len += cnk_utf8_put(s->token[i], c->recoded + c->recoded_len);
    if (s->known || is_utf8(s->user, s->user_len)) return 0;
    cnk_sasl_begin(s, CNK_PLAIN, no_nonce);
    if (cnk_sasl_receive(s, c->recoded, c->recoded_len)) return look_up(c);
    c->recoded_len = 0;
    return 0;
}

/* No address takes all places. */
static bool has_room(const struct api_logins *logins, const chronik_address *peer, bool names_admin) {
    size_t all = 0, own = 0;
    CNK_LIST_EACH (l, &logins->checks) {
        if (CNK_CONTAINER(l, login_check, link)->names_admin != names_admin) continue;
        all++;
        own += strcmp(CNK_CONTAINER(l, login_check, link)->peer.host, peer->host) == 0;
    }
    return all < CHECKS_MAX && own < CHECKS_OF_ADDRESS_MAX;
}

/* NULL: no memory. */
static struct api_logins *logins_of(const cnk_http_request *r) {
    cnk_api *rest = cnk_api_of(r);
    struct api_logins *shards = atomic_load(&rest->logins);
    if (!shards) {
        struct api_logins *made = cnk_calloc(rest->rt->shard_count, sizeof *made);
        if (!made) return NULL;
        if (atomic_compare_exchange_strong(&rest->logins, &shards, made))
            shards = made;
        else
            cnk_free(made);
    }
    struct api_logins *all = &shards[r->shard];
    if (all->checks.next) return all;
    cnk_list_init(&all->checks);
    cnk_list_init(&all->queue);
    rest->rt->io->entropy(rest->rt->io->entropy_self, all->secret, SECRET_BYTES);
    return all;
}

/* NULL: no memory. */
static login_check *check_new(const cnk_http_request *r, size_t token_len) {
    static const uint8_t no_nonce[CNK_SASL_NONCE_BYTES];
    struct api_logins *all = logins_of(r);
    login_check *c = all ? cnk_calloc(1, sizeof *c + token_len) : NULL;
    if (!c) return NULL;
    c->rest = cnk_api_of(r);
    c->job.loop = c->rest->rt->shards[r->shard].loop;
    c->shard = r->shard;
    c->all = all;
    c->peer = *r->peer;
    c->delay_ns = cnk_conf_int(c->rest->rt->conf, CNK_CONF_SASL_FAILED_DELAY) * 1000000;
    cnk_list_init(&c->logins);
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

/* p NULL: the request has none. The page sends an empty X-API-Key until somebody types into its form. */
static cnk_text find_token(const char *head) {
    const char *text = NULL;
    size_t len = cnk_http_header(head, "X-API-Key", &text);
    if (len != SIZE_MAX && len > 0)
        return memchr(text, '.', len) && !memchr(text, ':', len) ? (cnk_text){text, len} : (cnk_text){NULL, 0};
    len = cnk_http_header(head, "Authorization", &text);
    if (len == SIZE_MAX || len <= 7 || strncasecmp(text, "Bearer ", 7) != 0) return (cnk_text){NULL, 0};
    return (cnk_text){text + 7, len - 7};
}

/* NULL: the login may be tried. */
static const char *obstacle(const cnk_http_request *r, bool by_password) {
    const cnk_api *rest = cnk_api_of(r);
    if (by_password && !(cnk_conf_mechanisms(rest->rt->conf) & 1u << CNK_PLAIN))
        return "passwords are not accepted, since sasl.enabled.mechanisms has no PLAIN: send the key as X-API-Key";
    const char *why = cnk_api_why_no_credentials(r);
    if (why) return why;
    if (!r->over_tls && cnk_transport_certified_logins(rest->transport))
        return "a login needs a client certificate, as on Kafka's listeners: use https:// with the same port";
    return NULL;
}

static bool recall(login_check *c) {
    const struct remembered *last = place_of(c);
    if (!c->sasl.known || now_ns(c) >= last->until_ns || !cnk_same_secret(last->mark, c->mark, sizeof c->mark))
        return false;
    set_user(c, last->user);
    return true;
}

static login_check *find_equal(const login_check *c) {
    CNK_LIST_EACH (l, &c->all->checks) {
        login_check *other = CNK_CONTAINER(l, login_check, link);
        if (!other->bearer.token.p == !c->bearer.token.p && cnk_same_secret(other->mark, c->mark, sizeof c->mark))
            return other;
    }
    return NULL;
}

static void enqueue(api_login *login, struct api_logins *all) {
    login->busy = all->queued[login->names_admin] == QUEUE_MAX;
    login->refused = login->busy ? BUSY : NULL;
    if (login->busy) return;
    login->queued = true;
    all->queued[login->names_admin]++;
    cnk_list_push_back(&all->queue, &login->link);
}

static bool names_admin(const login_check *c) {
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES];
    if (!c->rest->rt->authorizer.enforced || c->bearer.token.p) return false;

    put_principal(c, principal);
    return cnk_shard_is_super_user(&c->rest->rt->authorizer, cnk_text_of(principal));
}

/* Without room, even a remembered login waits: otherwise guessing it would take no time. Takes the check. */
static void check_start(api_login *login, login_check *c) {
    login->names_admin = c->names_admin = names_admin(c);
    login_check *equal = c->code ? NULL : find_equal(c);
    if (equal) {
        cnk_list_push_back(&equal->logins, &login->link);
    } else if (!c->code && !has_room(c->all, &c->peer, c->names_admin)) {
        enqueue(login, c->all);
    } else if (c->code || recall(c)) {
        put_result(c, c->code == 0, login);
    } else {
        cnk_list_push_back(&c->all->checks, &c->link);
        cnk_list_push_back(&c->logins, &login->link);
        atomic_fetch_add(&c->rest->rt->calls_open, 1);
        submit(c, c->bearer.token.p ? verify : hash, c->bearer.token.p ? on_verified : on_hashed);
        return;
    }
    check_free(c);
}

/* The console's cookie wins over Authorization, which may be a proxy's. */
static bool take_cookie(api_login *login, const cnk_http_request *r) {
    const api_session session = cnk_api_session_of(r);
    if (!session.user[0] || cnk_api_shows_key(r)) return false;
    login->refused = obstacle(r, session.kind == API_SESSION_PASSWORD);
    if (!login->refused) snprintf(login->principal, sizeof login->principal, "User:%s", session.user);
    return true;
}

static void check_begin(api_login *login) {
    const cnk_http_request *r = login->request;
    bool base64;
    const cnk_text pair = find_pair(r->head, &base64);
    const cnk_text token = cnk_api_of(r)->transport->provider_count > 0 ? find_token(r->head) : (cnk_text){NULL, 0};
    if ((!pair.p && !token.p) || !cnk_api_meets_users(r) || cnk_api_shows_key(r)) return;
    login->refused = obstacle(r, !token.p);
    if (login->refused) return;
    login_check *c = check_new(r, token.len);
    login->busy = !c;
    if (!c) {
        login->refused = BUSY;
        return;
    }
    if (token.p)
        c->code = take_token(c, token);
    else if (cnk_sasl_receive_pair(&c->sasl, pair, base64))
        c->code = look_up_in_both_encodings(c);
    check_start(login, c);
}

/* A check has ended, so the oldest logins that have room begin. */
static void serve_queue(struct api_logins *all) {
    const char *full_hosts[2] = {"", ""}; /* by names_admin */
    CNK_LIST_EACH (l, &all->queue) {
        api_login *login = CNK_CONTAINER(l, api_login, link);
        const chronik_address *peer = login->request->peer;
        if (strcmp(peer->host, full_hosts[login->names_admin]) == 0 || !has_room(all, peer, login->names_admin)) {
            full_hosts[login->names_admin] = peer->host;
            continue;
        }
        cnk_api_login_cancel(login);
        check_begin(login);
        if (!cnk_list_linked(&login->link)) login->done(login);
    }
}

/* ---- waiting for the admin key ------------------------------------------------------------------------------------- */

static int64_t pause_for_key(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    c->paused = !c->paused;
    return c->paused ? KEY_PAUSE_NS : CHRONIK_JOB_DONE;
}

static void on_paused_for_key(chronik_job *job) {
    login_check *c = CNK_CONTAINER(job, login_check, job);
    cnk_api *rest = c->rest;
    if (!cnk_list_empty(&c->logins) && cnk_api_admin_key_is_awaited(rest, c->shard)) {
        submit(c, pause_for_key, on_paused_for_key);
        return;
    }
    c->all->key_wait = NULL;
    for (cnk_list *l; (l = cnk_list_pop_front(&c->logins)) != NULL;) {
        api_login *login = CNK_CONTAINER(l, api_login, link);
        login->done(login);
    }
    cnk_free(c);
    atomic_fetch_sub(&rest->rt->calls_open, 1); /* a stop has waited for it */
}

/* One job pauses for all of the shard's requests. */
static void await_key(api_login *login) {
    struct api_logins *all = logins_of(login->request);
    if (all && !all->key_wait && (all->key_wait = check_new(login->request, 0)) != NULL) {
        atomic_fetch_add(&all->key_wait->rest->rt->calls_open, 1);
        submit(all->key_wait, pause_for_key, on_paused_for_key);
    }
    if (all && all->key_wait) cnk_list_push_back(&all->key_wait->logins, &login->link);
}

bool cnk_api_login_begin(api_login *login, const cnk_http_request *r) {
    const bool key_comes = cnk_api_admin_key_refresh(r);
    login->request = r;
    if (!take_cookie(login, r)) check_begin(login);
    if (key_comes && !cnk_list_linked(&login->link) && !login->principal[0]) await_key(login);
    return cnk_list_linked(&login->link);
}

void cnk_api_login_cancel(api_login *login) {
    if (login->queued)
        atomic_load(&cnk_api_of(login->request)->logins)[login->request->shard].queued[login->names_admin]--;
    login->queued = false;
    cnk_list_remove(&login->link);
}

void cnk_api_logins_free(cnk_api *rest) {
    struct api_logins *shards = atomic_exchange(&rest->logins, NULL);
    if (shards) cnk_wipe(shards, rest->rt->shard_count * sizeof *shards);
    cnk_free(shards);
}
