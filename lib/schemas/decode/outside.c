/* See outside.h. One job at a time downloads a schema. Lookups wait behind it, and look at the cache again after it.
 * While the registry fails, the cache's answers stay in use, however old they are. */
#include "schemas/decode/outside.h"

#include <stdio.h>

#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "schemas/decode/download.h"

enum {
    TIMEOUT_MS = 3000,    /* of one request */
    PAUSE_MS = 3000,      /* without requests, after one has failed */
    PAUSE_MS_MAX = 60000, /* if the registry asks for more */
    RETRIES_MAX = 3,      /* of a download from a busy registry, as in Confluent's clients */
    RETRY_MS = 100,       /* doubles */
    WAITS_MS_MAX = 5000,  /* before all retries of a download */
    STOP_MS = 250,        /* how soon a waiting job notices a stop */
    ADDRESSES_MAX = 8,
    FRESH_MS = 60000,       /* a miss, or a subject's latest version */
    FRESH_ID_MS = 600000,   /* a registry that is set up anew gives its ids again */
    CACHE_BYTES = 64 << 20, /* beyond it the cache is emptied */
    MISSES_MAX = 256        /* of a session: other binary data may look like any id */
};

typedef struct cached {
    cnk_registry_image *image; /* NULL: `problem` says why */
    cnk_decode_problem problem;
    uint64_t until_ms;
    uint64_t download; /* its number */
    char path[];
} cached;

typedef struct decode_outside {
    cnk_decode *decode;
    cnk_poster poster;
    const char *headers[4];
    char *authorization;
    cnk_text addresses[ADDRESSES_MAX];
    size_t address_count;
    atomic_bool stopped;
    cnk_map cache; /* by path */
    uint64_t bytes, pause_until_ms;
    cnk_list waiting;
    bool busy, is_optional;                     /* the download under way */
    char why[sizeof((chronik_error *)0)->text]; /* of the last failure */
    /* the job's, while `busy` */
    chronik_job job;
    decode_download download;
    size_t address; /* the one that answered last */
    uint64_t fresh_ms, retries, waits_ms, wait_ms;
    int error;
} decode_outside;

static uint64_t now_ms(const decode_outside *o) {
    return o->decode->loop->ops->now_ns(o->decode->loop->self) / 1000000;
}

/* ---- the cache ------------------------------------------------------------------------------------------------------ */

static void cache_empty(decode_outside *o) {
    size_t it = 0;
    for (cached *c; (c = cnk_map_next(&o->cache, &it));) {
        cnk_registry_image_unref(c->image);
        cnk_free(c);
    }
    cnk_map_free(&o->cache);
    o->cache = (cnk_map){0};
    o->bytes = 0;
}

/* The entry of the job's path; NULL: no memory. */
static cached *cache_entry(decode_outside *o) {
    const size_t len = strlen(o->download.path);
    if (o->bytes > CACHE_BYTES) cache_empty(o);
    cached *c = cnk_map_get_bytes(&o->cache, o->download.path, len);
    if (c) return c;
    c = cnk_calloc(1, sizeof *c + len);
    o->bytes += sizeof *c + len + 2 * sizeof(cnk_map_slot);
    if (c && cnk_map_put_bytes(&o->cache, memcpy(c->path, o->download.path, len), len, c) == 0) return c;
    cnk_free(c);
    return NULL;
}

/* A refusal replaces no schema: a right may be missing for a while, and the id still means the same. */
static int cache_put(decode_outside *o) {
    cnk_registry_image *image = o->download.image;
    cached *c = cache_entry(o);
    if (!c) return cnk_error(&o->download.err, CHRONIK_ENOMEM, 0, "out of memory");
    c->download = o->decode->downloads;
    c->until_ms = now_ms(o) + (image ? o->fresh_ms : FRESH_MS);
    if (o->error == CHRONIK_ETOPICAUTH && c->image && !o->download.for_subjects) return 0;
    o->bytes += (image ? image->bytes : 0) - (c->image ? c->image->bytes : 0);
    cnk_registry_image_unref(c->image);
    c->image = cnk_registry_image_ref(image);
    c->problem = image                            ? CNK_DECODE_FINE
                 : o->error == CHRONIK_ENOTFOUND  ? CNK_DECODE_UNKNOWN
                 : o->error == CHRONIK_ETOPICAUTH ? CNK_DECODE_REFUSED
                                                  : CNK_DECODE_INVALID;
    return 0;
}

/* ---- downloads ------------------------------------------------------------------------------------------------------ */

static uint64_t retry_after_ms(const decode_outside *o) {
    const int64_t seconds = o->download.retry_s;
    return seconds <= 0 ? 0 : seconds < PAUSE_MS_MAX / 1000 ? (uint64_t)seconds * 1000 : (uint64_t)PAUSE_MS_MAX;
}

/* Returns whether none has answered, and one is only busy. */
static bool try_addresses(decode_outside *o) {
    bool is_busy = false;
    for (size_t i = 0; i < o->address_count; i++) {
        o->download.address = o->addresses[o->address];
        o->error = cnk_decode_download(&o->download);
        if (!cnk_decode_is_outage(o->error) || atomic_load(&o->stopped)) return false;
        is_busy |= o->error == CHRONIK_EAGAIN;
        o->address = (o->address + 1) % o->address_count;
    }
    return is_busy;
}

static int64_t download(chronik_job *job) {
    decode_outside *o = CNK_CONTAINER(job, decode_outside, job);
    if (o->wait_ms == 0) {
        if (!try_addresses(o) || o->is_optional || o->retries == RETRIES_MAX) return CHRONIK_JOB_DONE;
        const uint64_t own_ms = cnk_backoff(RETRY_MS, o->retries++, WAITS_MS_MAX), asked_ms = retry_after_ms(o);
        o->wait_ms = asked_ms > own_ms ? asked_ms : own_ms;
        o->waits_ms += o->wait_ms;
    }
    if (o->waits_ms > WAITS_MS_MAX || atomic_load(&o->stopped)) return CHRONIK_JOB_DONE;
    const uint64_t ms = o->wait_ms < STOP_MS ? o->wait_ms : (uint64_t)STOP_MS;
    o->wait_ms -= ms;
    return (int64_t)ms * 1000000;
}

static void note_failure(decode_outside *o) {
    cached *old = cnk_map_get_bytes(&o->cache, o->download.path, strlen(o->download.path));
    if (old) old->until_ms = now_ms(o) + FRESH_MS;
    o->pause_until_ms = now_ms(o) + (retry_after_ms(o) > PAUSE_MS ? retry_after_ms(o) : (uint64_t)PAUSE_MS);
    memcpy(o->why, o->download.err.text, sizeof o->why);
    atomic_fetch_add(&o->decode->download_failures, 1);
}

/* A proxy may pass only the routes that decoding needs. Only optional lookups see such an entry. */
static void note_optional_failure(decode_outside *o) {
    cached *c = cache_entry(o);
    if (!c) return;

    if (!c->download) c->problem = CNK_DECODE_UNAVAILABLE;
    c->until_ms = now_ms(o) + FRESH_MS;
}

static void downloaded(chronik_job *job) {
    decode_outside *o = CNK_CONTAINER(job, decode_outside, job);
    cnk_list waiting;
    if (cnk_decode_is_outage(o->error) && o->is_optional)
        note_optional_failure(o);
    else if (cnk_decode_is_outage(o->error) || cache_put(o))
        note_failure(o);
    cnk_registry_image_unref(o->download.image);
    o->busy = false;
    cnk_list_init(&waiting);
    cnk_list_move(&o->waiting, &waiting);
    for (cnk_list *l; (l = cnk_list_pop_front(&waiting));)
        cnk_decode_outside_ask(o, CNK_CONTAINER(l, cnk_decode_lookup, link));
    atomic_fetch_sub(o->decode->calls_open, 1);
}

static void wait_for_download(decode_outside *o, cnk_decode_lookup *l, const char *path) {
    cnk_decode *d = o->decode;
    cnk_list_push_back(&o->waiting, &l->link);
    if (o->busy) return;
    o->busy = true;
    o->is_optional = l->is_optional;
    memcpy(o->download.path, path, strlen(path) + 1);
    o->download.id = !l->subject && l->name.kind == CNK_DECODE_BY_ID ? (int32_t)cnk_load_be32(l->name.bytes) : 0;
    o->download.for_subjects = l->for_subjects;
    o->retries = o->waits_ms = o->wait_ms = 0;
    o->fresh_ms = l->subject || l->for_subjects ? FRESH_MS : FRESH_ID_MS;
    o->job = (chronik_job){.loop = d->loop, .step = download, .done = downloaded};
    atomic_fetch_add(d->calls_open, 1);
    atomic_fetch_add(&d->downloads, 1);
    d->io->jobs_ops->submit(d->io->jobs, CHRONIK_LANE_REMOTE, &o->job);
}

/* U13. Returns true if the lookup may go on to the schema. */
static bool check_subjects(cnk_decode_lookup *l) {
    const cnk_registry_range all = cnk_registry_versions(l->image, NULL);
    bool allowed = false;
    for (size_t i = 0; i < all.count && !allowed; i++)
        allowed = cnk_registry_may_describe(&l->session->permit, all.at[i]->subject);

    cnk_registry_image_unref(l->image);
    l->image = NULL;
    l->version = NULL;
    l->checks_subjects = l->for_subjects = false;
    if (!allowed && !l->problem) l->problem = CNK_DECODE_REFUSED;
    return allowed;
}

void cnk_decode_outside_ask(decode_outside *o, cnk_decode_lookup *l) {
    char path[DECODE_PATH_BYTES];
    cnk_decode_download_path(l, path);
    const cached *c = cnk_map_get_bytes(&o->cache, path, strlen(path));
    if (l->is_current && !l->first_download) l->first_download = o->decode->downloads + 1;
    if (c && (c->download < l->first_download || (c->problem == CNK_DECODE_UNAVAILABLE && !l->is_optional))) c = NULL;
    const bool paused = now_ms(o) < o->pause_until_ms;
    const bool spent = !l->subject && !l->session->is_for_view && l->session->misses >= MISSES_MAX;
    if (!paused && !spent && (!c || now_ms(o) >= c->until_ms)) {
        wait_for_download(o, l, path);
        return;
    }
    l->problem = c ? c->problem : spent ? CNK_DECODE_NOT_ASKED : CNK_DECODE_UNAVAILABLE;
    l->image = c ? cnk_registry_image_ref(c->image) : NULL;
    l->version = cnk_decode_downloaded(l->image);
    if (l->checks_subjects && check_subjects(l)) {
        cnk_decode_outside_ask(o, l);
        return;
    }

    l->session->misses += !l->subject && (l->problem == CNK_DECODE_UNKNOWN || l->problem == CNK_DECODE_REFUSED);
    if (l->problem == CNK_DECODE_REFUSED && l->session->is_plain) l->problem = CNK_DECODE_UNKNOWN;
    if (l->problem == CNK_DECODE_UNAVAILABLE) snprintf(l->why, sizeof l->why, "schema.registry.url: %.130s", o->why);
    l->done(l);
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

/* An @ behind a slash means that the password has a slash. Its first part would pass for the host's port. */
static bool is_address(cnk_text url) {
    const size_t scheme = strncmp(url.p, "http://", 7) == 0 ? 7 : strncmp(url.p, "https://", 8) == 0 ? 8 : 0;
    if (scheme == 0 || url.len <= scheme || strcspn(url.p, " ?#") < url.len) return false;
    const char *path = memchr(url.p + scheme, '/', url.len - scheme);
    return !path || !memchr(path, '@', (size_t)(url.p + url.len - path));
}

/* No sentence has the text, since that may have a password. */
static int read_addresses(decode_outside *o, const char *list, chronik_error *err) {
    for (const char *p = list;; p += 1 + strspn(p + 1, " ")) {
        const cnk_text url = {p, strcspn(p, ",")};
        if (!is_address(url) || o->address_count == ADDRESSES_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "schema.registry.url must be one address, like https://user:password@host:8081, or up to "
                             "%d with commas. Percent-encode special characters in the password, such as / as %%2F",
                             ADDRESSES_MAX);
        o->addresses[o->address_count++] = (cnk_text){p, url.len - (p[url.len - 1] == '/')};
        p += url.len;
        if (!*p) return 0;
    }
}

static int make_headers(decode_outside *o, const char *token, chronik_error *err) {
    static const char prefix[] = "Authorization: Bearer ";
    o->headers[0] = "Accept: application/vnd.schemaregistry.v1+json, application/json";
    o->headers[1] = "User-Agent: chronik";
    if (!token[0]) return 0;
    if (strpbrk(token, " \t\r\n"))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "schema.registry.bearer.auth.token must be one word, without 'Bearer'");
    const size_t size = sizeof prefix + strlen(token);
    o->headers[2] = o->authorization = cnk_malloc(size);
    if (!o->authorization) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    snprintf(o->authorization, size, "%s%s", prefix, token);
    return 0;
}

static const char *authorities_of(const cnk_conf *conf) {
    const char *own = cnk_conf_text(conf, CNK_CONF_REGISTRY_AUTHORITIES);
    return own[0] ? own : cnk_poster_ambient_authorities(conf);
}

static int set_up_poster(decode_outside *o, const cnk_conf *conf, chronik_error *err) {
    const char *cert = cnk_conf_text(conf, CNK_CONF_REGISTRY_CERTIFICATE),
               *key = cnk_conf_text(conf, CNK_CONF_REGISTRY_KEY);
    o->poster = (cnk_poster){.headers = o->headers,
                             .ca_file = authorities_of(conf),
                             .cert_file = cert[0] ? cert : NULL,
                             .key_file = key[0] ? key : NULL,
                             .timeout_ms = TIMEOUT_MS,
                             .given_up = &o->stopped};
    if (key[0] && !cert[0])
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "schema.registry.ssl.key.location needs schema.registry.ssl.certificate.location");
    return make_headers(o, cnk_conf_text(conf, CNK_CONF_REGISTRY_TOKEN), err);
}

int cnk_decode_outside_open(cnk_decode *d, const cnk_conf *conf, chronik_error *err) {
    decode_outside *o = d->outside = cnk_calloc(1, sizeof *o);
    if (!o) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    o->decode = d;
    o->download.poster = &o->poster;
    o->download.err = (chronik_error)CHRONIK_ERROR_INIT;
    cnk_list_init(&o->waiting);
    int rc = read_addresses(o, cnk_conf_text(conf, CNK_CONF_REGISTRY_URL), err);
    if (!rc) rc = set_up_poster(o, conf, err);
    if (rc) return rc;
    rc = cnk_conf_int(conf, CNK_CONF_JOBS) == 0 ? cnk_poster_open(&o->poster) : CHRONIK_EUNSUPPORTED;
    if (rc != CHRONIK_EUNSUPPORTED) return rc ? cnk_error(err, rc, 0, "out of memory") : 0;
    return cnk_error(err, rc, 0,
                     "schema.registry.url needs jobs=threads and libcurl, which a static chronikd cannot open");
}

void cnk_decode_outside_stop(decode_outside *o) {
    if (o) atomic_store(&o->stopped, true);
}

void cnk_decode_outside_free(decode_outside *o) {
    if (!o) return;
    if (o->poster.transfer) cnk_poster_close(&o->poster);
    cache_empty(o);
    cnk_free(o->authorization);
    cnk_free(o);
}
