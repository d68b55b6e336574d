/* See oauth.h. One fetch runs at a time. The timer starts it, or a token that the keys at hand do not verify.
 *
 * A file is read every second and compared by its content, so it counts however it was replaced. */
#include "broker/oauth/oauth.h"

#include <pthread.h>
#include <stdio.h>

#include <chronik/node.h>

#include "broker/oauth/source.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"

enum { KEYS_SERVE_MS = 24 * 3600 * 1000, WAIT_MS_MAX = 5000, RETRY_MS_MIN = 100, FILE_MS = 1000 };

typedef struct key_set {
    cnk_jwks *keys;
    uint64_t hash; /* of their text */
    int64_t fetched_ms;
} key_set;

struct cnk_oauth {
    cnk_oauth_options options;
    cnk_jwt_rules rules;
    const chronik_loop *loop;
    chronik_timer *timer;
    int64_t retry_ms;
    bool told;                   /* the log has spoken of the first keys */
    _Atomic uint64_t generation; /* stats.generation, for readers without the mutex */

    /* the job's, while it is busy */
    cnk_key_source source;
    chronik_job job;
    key_set fetched;
    int code;
    chronik_error why;

    pthread_mutex_t mutex; /* guards the rest */
    key_set current;
    cnk_oauth_stats stats;
    uint64_t fetches;  /* begun */
    uint64_t pause_ns; /* until then no token causes a fetch */
    bool running, busy, failing;
};

static uint64_t in_ms(const chronik_loop *loop, int64_t ms) {
    return loop->ops->now_ns(loop->self) + (uint64_t)ms * 1000000u;
}

static cnk_jwks *serving(const cnk_oauth *o, int64_t now_ms) {
    return now_ms - o->current.fetched_ms < KEYS_SERVE_MS ? o->current.keys : NULL;
}

static void tell(const cnk_oauth *o, int level, const char *news, const char *detail) {
    char text[800];
    snprintf(text, sizeof text, "keys for tokens from %.200s: %s%s", o->source.url, news, detail);
    o->options.log(o->options.arg, level, text);
}

/* ---- fetching ------------------------------------------------------------------------------------------------------ */

static int parse(const cnk_writer *json, chronik_error *err, key_set *set) {
    set->hash = cnk_hash_bytes(json->data, json->len);
    return cnk_jwks_new((cnk_text){(const char *)json->data, json->len}, err, &set->keys);
}

/* Only the end of a fetch changes `current`, so the job reads it without the mutex. */
static int parse_if_new(cnk_oauth *o, const cnk_writer *json) {
    o->fetched.hash = cnk_hash_bytes(json->data, json->len);
    if (!o->current.keys || o->fetched.hash != o->current.hash) return parse(json, &o->why, &o->fetched);
    o->fetched.keys = cnk_jwks_ref(o->current.keys);
    return 0;
}

static int64_t fetch(chronik_job *job) {
    cnk_oauth *o = CNK_CONTAINER(job, cnk_oauth, job);
    cnk_writer json;
    cnk_writer_growing(&json, 0);
    o->why = (chronik_error)CHRONIK_ERROR_INIT;
    o->code = cnk_key_source_fetch(&o->source, &o->why, &json);
    if (!o->code) o->code = parse_if_new(o, &json);
    if (o->code && !o->why.text[0]) cnk_error(&o->why, o->code, 0, "%s", chronik_strerror(o->code));
    if (!o->code && !o->source.file &&
        cnk_key_source_save(&o->source, (cnk_text){(const char *)json.data, json.len}, o->fetched.fetched_ms, &o->why))
        tell(o, CHRONIK_LOG_WARN, "they serve, but cannot be kept for the next start: ", o->why.text);
    cnk_writer_free(&json);
    return CHRONIK_JOB_DONE;
}

/* These two return the pause until the next fetch. */
static int64_t take_keys(cnk_oauth *o) {
    const int64_t refresh_ms = cnk_conf_int(o->options.conf, CNK_CONF_OAUTH_REFRESH);
    const bool changed = !serving(o, o->fetched.fetched_ms) || o->fetched.hash != o->current.hash;
    cnk_jwks_unref(o->current.keys);
    o->current = o->fetched;
    o->fetched.keys = NULL;
    atomic_store(&o->generation, o->stats.generation += changed);
    const char *left_out = cnk_jwks_left_out(o->current.keys);
    if ((changed || !o->told) && cnk_jwks_count(o->current.keys) == 0)
        tell(o, CHRONIK_LOG_WARN, "no token is accepted: there is no signing key of RSA with 2048 bits, or of ECDSA",
             left_out);
    else if (changed || o->failing || (!o->told && left_out[0]))
        tell(o, CHRONIK_LOG_INFO, "fetched", left_out);
    o->told = true;
    return refresh_ms < KEYS_SERVE_MS / 2 ? refresh_ms : KEYS_SERVE_MS / 2;
}

static int64_t take_failure(cnk_oauth *o) {
    const int64_t longest_ms = cnk_conf_int(o->options.conf, CNK_CONF_OAUTH_BACKOFF);
    if (!o->failing && o->running)
        tell(o, CHRONIK_LOG_WARN,
             serving(o, o->fetched.fetched_ms) ? "the last ones serve for up to 24 hours; no new ones come: "
                                               : "no token is accepted until they come: ",
             o->why.text);
    o->stats.fetches_failed++;
    o->retry_ms = o->failing ? (int64_t)cnk_backoff((uint64_t)o->retry_ms, 1, (uint64_t)longest_ms) : 0;
    if (o->retry_ms < RETRY_MS_MIN) o->retry_ms = RETRY_MS_MIN;
    return o->retry_ms;
}

static void on_fetched(chronik_job *job) {
    cnk_oauth *o = CNK_CONTAINER(job, cnk_oauth, job);
    pthread_mutex_lock(&o->mutex);
    int64_t pause_ms = o->code ? take_failure(o) : take_keys(o);
    if (o->source.file && pause_ms > FILE_MS) pause_ms = FILE_MS;
    o->failing = o->code != 0;
    o->busy = false;
    pthread_mutex_unlock(&o->mutex);
    if (o->timer) o->loop->ops->timer_set(o->loop->self, o->timer, in_ms(o->loop, pause_ms));
}

/* Under the mutex. Returns the fetch's number; 0: none may begin. */
static uint64_t fetch_begin(cnk_oauth *o, const chronik_loop *own_loop) {
    const chronik_io *io = o->options.io;
    if (o->busy || !o->running) return 0;
    o->busy = true;
    o->fetched.fetched_ms = own_loop->ops->wall_ms(own_loop->self);
    o->job = (chronik_job){.loop = o->loop, .step = fetch, .done = on_fetched};
    io->jobs_ops->submit(io->jobs, o->source.file ? CHRONIK_LANE_READ : CHRONIK_LANE_REMOTE, &o->job);
    return ++o->fetches;
}

static void on_timer(void *arg) {
    cnk_oauth *o = arg;
    pthread_mutex_lock(&o->mutex);
    fetch_begin(o, o->loop);
    pthread_mutex_unlock(&o->mutex);
}

/* ---- checking ------------------------------------------------------------------------------------------------------ */

void cnk_oauth_verify(cnk_oauth *o, cnk_oauth_check *c) {
    pthread_mutex_lock(&o->mutex);
    cnk_jwks *keys = cnk_jwks_ref(serving(o, c->now_ms));
    c->generation = o->stats.generation;
    pthread_mutex_unlock(&o->mutex);
    c->code = cnk_jwt_check(c->token, &o->rules, keys, c->now_ms, &c->result);
    c->subject = c->result.user + strlen(o->rules.prefix);
    cnk_jwks_unref(keys);
}

/* The provider may have new keys. An unknown key proves nothing while the provider does not answer. */
static cnk_oauth_verdict judge_unverified(cnk_oauth *o, cnk_oauth_check *c, const chronik_loop *loop) {
    const uint64_t now_ns = in_ms(loop, 0);
    if (!c->until_ns) c->until_ns = in_ms(loop, WAIT_MS_MAX);
    c->now_ms = loop->ops->wall_ms(loop->self);
    if (c->generation != o->stats.generation) return now_ns < c->until_ns ? CNK_OAUTH_VERIFY : CNK_OAUTH_UNDECIDED;
    if (!c->fetch && now_ns >= o->pause_ns) {
        c->fetch = fetch_begin(o, loop);
        if (c->fetch && !o->source.file)
            o->pause_ns = in_ms(loop, cnk_conf_int(o->options.conf, CNK_CONF_OAUTH_BACKOFF));
    }
    const bool awaits = o->busy && (!c->fetch || c->fetch == o->fetches);
    if (awaits && now_ns < c->until_ns) return CNK_OAUTH_WAIT;
    const bool blind = awaits || o->failing || !o->running || cnk_jwks_count(serving(o, c->now_ms)) == 0;
    return blind && c->code == CHRONIK_ENOTFOUND ? CNK_OAUTH_UNDECIDED : CNK_OAUTH_REFUSED;
}

cnk_oauth_verdict cnk_oauth_judge(cnk_oauth *o, cnk_oauth_check *c, const chronik_loop *own_loop) {
    pthread_mutex_lock(&o->mutex);
    const cnk_oauth_verdict verdict = c->code == 0                ? CNK_OAUTH_ACCEPTED
                                      : c->code == CHRONIK_EINVAL ? CNK_OAUTH_REFUSED
                                      : c->code == CHRONIK_ENOMEM ? CNK_OAUTH_UNDECIDED
                                                                  : judge_unverified(o, c, own_loop);
    o->stats.accepted += verdict == CNK_OAUTH_ACCEPTED;
    o->stats.refused += verdict == CNK_OAUTH_REFUSED;
    o->stats.undecided += verdict == CNK_OAUTH_UNDECIDED;
    pthread_mutex_unlock(&o->mutex);
    if (verdict == CNK_OAUTH_UNDECIDED)
        c->result.refused =
            c->code == CHRONIK_ENOMEM ? "out of memory" : "the node cannot get the token's key; try again";
    return verdict;
}

/* Keys that have only grown old are not withdrawn, so an outage of the provider ends no session. */
bool cnk_oauth_is_withdrawn(cnk_oauth *o, uint64_t key, uint64_t *generation) {
    if (atomic_load(&o->generation) == *generation) return false;
    pthread_mutex_lock(&o->mutex);
    const bool stays = cnk_jwks_has(o->current.keys, key);
    if (stays) *generation = o->stats.generation;
    pthread_mutex_unlock(&o->mutex);
    return !stays;
}

cnk_oauth_stats cnk_oauth_stats_get(cnk_oauth *o, int64_t now_ms) {
    pthread_mutex_lock(&o->mutex);
    cnk_oauth_stats stats = o->stats;
    stats.keys = cnk_jwks_count(serving(o, now_ms));
    pthread_mutex_unlock(&o->mutex);
    return stats;
}

/* ---- opening and closing -------------------------------------------------------------------------------------------- */

static int require(const cnk_conf *conf, cnk_conf_id expected, cnk_conf_id waiver, chronik_error *err) {
    if (cnk_conf_text(conf, expected)[0] || cnk_conf_bool(conf, waiver)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "tokens that are meant for others would log in: set %s, or else %s=true",
                     cnk_conf_option_at(expected)->name, cnk_conf_option_at(waiver)->name);
}

static int read_file(cnk_oauth *o, chronik_error *err) {
    fetch(&o->job);
    o->current = o->fetched;
    o->fetched.keys = NULL;
    return o->code ? cnk_error(err, o->code, 0, "sasl.oauthbearer.jwks.endpoint.url: %s", o->why.text) : 0;
}

static void read_copy(cnk_oauth *o) {
    cnk_writer json;
    cnk_writer_growing(&json, 0);
    o->current.fetched_ms = cnk_key_source_load(&o->source, &json);
    if (o->current.fetched_ms) (void)parse(&json, NULL, &o->current);
    cnk_writer_free(&json);
}

int cnk_oauth_open(const cnk_oauth_options *options, chronik_error *err, cnk_oauth **ret_oauth) {
    const cnk_conf *c = options->conf;
    cnk_oauth *o = cnk_calloc(1, sizeof *o);
    if (!o) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    pthread_mutex_init(&o->mutex, NULL);
    o->options = *options;
    o->rules = (cnk_jwt_rules){.issuer = cnk_conf_text(c, CNK_CONF_OAUTH_ISSUER),
                               .audiences = cnk_conf_text(c, CNK_CONF_OAUTH_AUDIENCE),
                               .subject_claim = cnk_conf_text(c, CNK_CONF_OAUTH_SUBJECT),
                               .prefix = cnk_conf_text(c, CNK_CONF_OAUTH_PREFIX),
                               .skew_ms = 1000 * cnk_conf_int(c, CNK_CONF_OAUTH_SKEW)};
    int rc = require(c, CNK_CONF_OAUTH_ISSUER, CNK_CONF_OAUTH_ANY_ISSUER, err);
    if (!rc) rc = require(c, CNK_CONF_OAUTH_AUDIENCE, CNK_CONF_OAUTH_ANY_AUDIENCE, err);
    if (!rc) rc = cnk_key_source_open(&o->source, options->io, c, options->number, err);
    if (!rc && o->source.file) rc = read_file(o, err);
    if (!rc && !o->source.file) read_copy(o);
    if (rc)
        cnk_oauth_close(o);
    else
        *ret_oauth = o;
    return rc;
}

void cnk_oauth_close(cnk_oauth *o) {
    if (!o) return;
    cnk_key_source_close(&o->source);
    cnk_jwks_unref(o->current.keys);
    cnk_jwks_unref(o->fetched.keys);
    pthread_mutex_destroy(&o->mutex);
    cnk_free(o);
}

bool cnk_oauth_serves(const cnk_oauth *o, const cnk_conf *conf) {
    for (cnk_conf_id id = CNK_CONF_OAUTH_KEYS; id <= CNK_CONF_OAUTH_AUTHORITIES; id++)
        if (strcmp(cnk_conf_text(conf, id), cnk_conf_text(o->options.conf, id)) != 0) return false;
    return true;
}

int cnk_oauth_watch(cnk_oauth *o, const chronik_loop *loop) {
    const int rc = loop->ops->timer_new(loop->self, on_timer, o, &o->timer);
    if (rc) return rc;
    pthread_mutex_lock(&o->mutex);
    o->loop = loop;
    o->running = true;
    pthread_mutex_unlock(&o->mutex);
    loop->ops->timer_set(loop->self, o->timer, in_ms(loop, 0));
    return 0;
}

bool cnk_oauth_settle(cnk_oauth *o) {
    cnk_oauth_unwatch(o);
    atomic_store(&o->source.given_up, true);
    pthread_mutex_lock(&o->mutex);
    o->running = false;
    const bool busy = o->busy;
    pthread_mutex_unlock(&o->mutex);
    return !busy;
}

void cnk_oauth_unwatch(cnk_oauth *o) {
    if (o->timer) o->loop->ops->timer_free(o->loop->self, o->timer);
    o->timer = NULL;
}
