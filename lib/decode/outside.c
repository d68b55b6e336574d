/* See outside.h. One job at a time downloads a schema. Lookups wait behind it, and look at the cache again after it.
 * While the registry fails, the cache's answers stay in use, however old they are. */
#include "decode/outside.h"

#include <stdio.h>

#include "base/error.h"
#include "base/mem.h"
#include "decode/download.h"

enum {
    TIMEOUT_MS = 3000,      /* of one request */
    PAUSE_MS = 3000,        /* without requests, after one has failed */
    FRESH_MS = 60000,       /* a miss, or a subject's latest version */
    FRESH_ID_MS = 600000,   /* a registry that is set up anew gives its ids again */
    CACHE_BYTES = 64 << 20, /* beyond it the cache is emptied */
    MISSES_MAX = 256        /* of a session: other binary data may look like any id */
};

typedef struct cached {
    cnk_registry_image *image; /* NULL: `problem` says why */
    cnk_decode_problem problem;
    uint64_t until_ms;
    char path[];
} cached;

typedef struct decode_outside {
    cnk_decode *decode;
    cnk_poster poster;
    atomic_bool stopped;
    cnk_map cache; /* by path */
    uint64_t bytes, pause_until_ms;
    cnk_list waiting;
    bool busy;
    /* the job's, while `busy` */
    chronik_job job;
    char path[DECODE_PATH_BYTES];
    uint64_t fresh_ms;
    cnk_registry_image *image;
    int error;
    chronik_error err;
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
    const size_t len = strlen(o->path);
    if (o->bytes > CACHE_BYTES) cache_empty(o);
    cached *c = cnk_map_get_bytes(&o->cache, o->path, len);
    if (c) return c;
    c = cnk_calloc(1, sizeof *c + len);
    o->bytes += sizeof *c + len + 2 * sizeof(cnk_map_slot);
    if (c && cnk_map_put_bytes(&o->cache, memcpy(c->path, o->path, len), len, c) == 0) return c;
    cnk_free(c);
    return NULL;
}

static int cache_put(decode_outside *o) {
    cached *c = cache_entry(o);
    if (!c) return cnk_error(&o->err, CHRONIK_ENOMEM, 0, "out of memory");
    o->bytes += (o->image ? o->image->bytes : 0) - (c->image ? c->image->bytes : 0);
    cnk_registry_image_unref(c->image);
    c->image = cnk_registry_image_ref(o->image);
    c->problem = o->image ? CNK_DECODE_FINE : o->error == CHRONIK_ENOTFOUND ? CNK_DECODE_UNKNOWN : CNK_DECODE_INVALID;
    c->until_ms = now_ms(o) + (o->image ? o->fresh_ms : FRESH_MS);
    return 0;
}

/* ---- downloads ------------------------------------------------------------------------------------------------------ */

static int64_t download(chronik_job *job) {
    decode_outside *o = CNK_CONTAINER(job, decode_outside, job);
    o->image = NULL;
    o->error = cnk_decode_download(&o->poster, o->path, &o->err, &o->image);
    return CHRONIK_JOB_DONE;
}

static void note_failure(decode_outside *o) {
    cached *old = cnk_map_get_bytes(&o->cache, o->path, strlen(o->path));
    if (old) old->until_ms = now_ms(o) + FRESH_MS;
    o->pause_until_ms = now_ms(o) + PAUSE_MS;
    atomic_fetch_add(&o->decode->download_failures, 1);
}

static void downloaded(chronik_job *job) {
    decode_outside *o = CNK_CONTAINER(job, decode_outside, job);
    const bool answered = o->error == 0 || o->error == CHRONIK_ENOTFOUND || o->error == CHRONIK_EINVAL;
    cnk_list waiting;
    if (!answered || cache_put(o)) note_failure(o);
    cnk_registry_image_unref(o->image);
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
    memcpy(o->path, path, strlen(path) + 1);
    o->fresh_ms = l->subject ? FRESH_MS : FRESH_ID_MS;
    o->job = (chronik_job){.loop = d->loop, .step = download, .done = downloaded};
    atomic_fetch_add(d->calls_open, 1);
    atomic_fetch_add(&d->downloads, 1);
    d->io->jobs_ops->submit(d->io->jobs, CHRONIK_LANE_REMOTE, &o->job);
}

void cnk_decode_outside_ask(decode_outside *o, cnk_decode_lookup *l) {
    char path[DECODE_PATH_BYTES];
    cnk_decode_download_path(&l->name, l->subject, path);
    const cached *c = cnk_map_get_bytes(&o->cache, path, strlen(path));
    const bool paused = now_ms(o) < o->pause_until_ms, spent = !l->subject && l->session->misses >= MISSES_MAX;
    if (!paused && !spent && (!c || now_ms(o) >= c->until_ms)) {
        wait_for_download(o, l, path);
        return;
    }
    l->problem = c ? c->problem : spent ? CNK_DECODE_NOT_ASKED : CNK_DECODE_UNAVAILABLE;
    l->image = c ? cnk_registry_image_ref(c->image) : NULL;
    l->version = cnk_decode_downloaded(l->image);
    l->session->misses += !l->subject && l->problem == CNK_DECODE_UNKNOWN;
    if (l->problem == CNK_DECODE_UNAVAILABLE)
        snprintf(l->why, sizeof l->why, "schema.registry.url: %.130s", o->err.text);
    l->done(l);
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

int cnk_decode_outside_open(cnk_decode *d, const cnk_conf *conf, chronik_error *err) {
    static const char *const headers[] = {"Accept: application/vnd.schemaregistry.v1+json, application/json",
                                          "User-Agent: chronik", NULL};
    const char *url = cnk_conf_text(conf, CNK_CONF_REGISTRY_URL);
    if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) || strpbrk(url, ", ?#"))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "schema.registry.url must be one address, like https://user:password@host:8081. "
                         "Percent-encode special characters in the password");
    decode_outside *o = d->outside = cnk_calloc(1, sizeof *o);
    if (!o) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    o->decode = d;
    o->err = (chronik_error)CHRONIK_ERROR_INIT;
    cnk_list_init(&o->waiting);
    o->poster = (cnk_poster){.url = url,
                             .headers = headers,
                             .ca_file = cnk_conf_text(conf, CNK_CONF_REGISTRY_AUTHORITIES),
                             .timeout_ms = TIMEOUT_MS,
                             .given_up = &o->stopped};
    const int rc = cnk_conf_int(conf, CNK_CONF_JOBS) == 0 ? cnk_poster_open(&o->poster) : CHRONIK_EUNSUPPORTED;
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
    cnk_free(o);
}
