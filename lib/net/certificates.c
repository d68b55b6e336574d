/* The certificates that a node shows, to clients and to other nodes. They are files that somebody renews: a node reads them again every
 * tls.reload.ms, and shows the new ones to whoever comes then.
 *
 *     timer ─► a job reads the files ─► other texts than before? ─► makes contexts of them ─► new connections take these
 *                                                                └─► which fails: the old ones stay, and the log says why
 *
 * A context lives until its last connection has ended. `tls` changes under the node's mutex; who only asks whether there is one needs no lock. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/siphash.h"
#include "node/internal.h"

enum { PEM_BYTES_MAX = 1 << 20, EXPIRES_SOON_DAYS = 30, DAY_MS = 86400000 };

struct node_tls {
    atomic_uint refs;
    const cnk_tls_provider *provider;
    cnk_tls_context *context;
};

typedef struct texts {
    char *certificates, *key, *authorities;
} texts;

struct node_renewal {
    chronik_node *node;
    chronik_timer *timer;
    chronik_job job;
    bool busy, stops;       /* shard 0's */
    uint64_t used, refused; /* hashes of texts: refused ones are told of when they are found a second time */
    bool refused_told;
    int64_t ends_ms, told_days; /* when the certificate does; what was told of it last */
};

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* A file as text; NULL where the option is not set. */
static int read_pem(const chronik_node *node, cnk_conf_id id, chronik_error *err, char **ret_text) {
    const chronik_io *io = node->io;
    const char *path = cnk_conf_text(node->conf, id);
    chronik_file *file = NULL;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!path[0]) return 0;
    if (cnk_conf_is_pasted(node->conf, id))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s holds a key or a certificate; put it into a file, and give the file's name",
                         cnk_conf_option_at(id)->name);
    char *text = cnk_malloc(PEM_BYTES_MAX + 1);
    if (!text) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    int64_t n = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, &why, &file);
    if (n == 0) n = io->disk_ops->read(io->disk, file, text, PEM_BYTES_MAX, 0, &why);
    if (file) io->disk_ops->close(io->disk, file);
    if (n < 0) {
        cnk_free(text);
        return cnk_error(err, (int)n, 0, "%s: %s", cnk_conf_option_at(id)->name, why.text);
    }
    text[n] = '\0';
    *ret_text = text;
    return 0;
}

static void forget(char *text) {
    if (text) cnk_wipe(text, strlen(text));
    cnk_free(text);
}

static void texts_free(texts *t) {
    forget(t->certificates);
    forget(t->key);
    cnk_free(t->authorities);
}

static int texts_read(const chronik_node *node, chronik_error *err, texts *t) {
    int rc = read_pem(node, CNK_CONF_SSL_KEYSTORE, err, &t->certificates);
    if (!rc) rc = read_pem(node, CNK_CONF_TLS_KEY, err, &t->key);
    return rc ? rc : read_pem(node, CNK_CONF_SSL_TRUSTSTORE, err, &t->authorities);
}

static uint64_t texts_hash(const texts *t) {
    const char *const all[] = {t->certificates, t->key, t->authorities};
    uint64_t seed[2] = {0};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i]) seed[0] = cnk_siphash_of(seed, all[i], strlen(all[i])).part[0] + i;
    return seed[0];
}

/* ---- contexts ---------------------------------------------------------------------------------------------------- */

bool cnk_node_tls_has(const chronik_node *node, node_tls_use use) { return atomic_load(&node->tls[use]) != NULL; }

node_tls *cnk_node_tls_take(chronik_node *node, node_tls_use use) {
    pthread_mutex_lock(&node->mutex);
    node_tls *t = atomic_load(&node->tls[use]);
    if (t) atomic_fetch_add(&t->refs, 1);
    pthread_mutex_unlock(&node->mutex);
    return t;
}

void cnk_node_tls_drop(node_tls *t) {
    if (!t || atomic_fetch_sub(&t->refs, 1) != 1) return;
    t->provider->close(t->context);
    cnk_free(t);
}

const cnk_tls_provider *cnk_node_tls_provider(const node_tls *t) { return t->provider; }
cnk_tls_context *cnk_node_tls_context(const node_tls *t) { return t->context; }

/* OpenSSL where it is there, since it is faster. */
static const cnk_tls_provider *choose_provider(const cnk_conf *c) {
    enum { AUTO, OPENSSL, MBEDTLS };
    const int64_t wanted = cnk_conf_int(c, CNK_CONF_TLS_PROVIDER);
    const cnk_tls_provider *openssl = wanted == MBEDTLS ? NULL : cnk_tls_openssl();
    return openssl || wanted == OPENSSL ? openssl : &cnk_tls_mbedtls;
}

static int make(chronik_node *node, node_tls_use use, const texts *t, chronik_error *err, node_tls **ret,
                int64_t *ret_left_s) {
    const cnk_conf *c = node->conf;
    const cnk_tls_clients clients = use == NODE_TLS_DIALS ? CNK_TLS_CLIENTS_NONE
                                    : use == NODE_TLS_NODES || cnk_conf_bool(c, CNK_CONF_TLS_REQUIRE)
                                        ? CNK_TLS_CLIENTS_REQUIRED
                                        : (cnk_tls_clients)cnk_conf_int(c, CNK_CONF_SSL_CLIENT_AUTH);
    const unsigned versions = cnk_conf_tls_versions(c);
    const cnk_tls_options o = {.certificates = t->certificates,
                               .key = t->key ? t->key : t->certificates,
                               .password = cnk_conf_text(c, CNK_CONF_SSL_KEY_PASSWORD),
                               .authorities = t->authorities,
                               .clients = clients,
                               .versions = versions == CNK_CONF_TLS_1_2   ? CNK_TLS_ONLY_1_2
                                           : versions == CNK_CONF_TLS_1_3 ? CNK_TLS_ONLY_1_3
                                                                          : CNK_TLS_BOTH,
                               .dials = use == NODE_TLS_DIALS,
                               .entropy = node->io->entropy,
                               .entropy_self = node->io->entropy_self};
    chronik_error why = CHRONIK_ERROR_INIT;
    node_tls *made = cnk_calloc(1, sizeof *made);
    if (!made) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    atomic_init(&made->refs, 1);
    made->provider = choose_provider(c);
    int rc = 0;
    if (!made->provider)
        rc =
            cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                      "tls.provider is openssl, and libssl.so.3 cannot be opened; install it, or leave the option out");
    else if (clients != CNK_TLS_CLIENTS_NONE && !t->authorities)
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "clients are to show certificates, and nobody says whose; give the PEM file with their "
                       "authorities as ssl.truststore.location");
    else if ((rc = made->provider->open(&o, &why, &made->context, ret_left_s)) != 0)
        cnk_error(err, rc, 0, "%s: %s",
                  rc == CHRONIK_EUNSUPPORTED ? "TLS"
                                             : cnk_conf_text(c, t->key ? CNK_CONF_TLS_KEY : CNK_CONF_SSL_KEYSTORE),
                  why.text);
    if (rc)
        cnk_free(made);
    else
        *ret = made;
    return rc;
}

/* All that are wanted, or none. */
static int make_all(chronik_node *node, const bool wanted[NODE_TLS_USES], const texts *t, chronik_error *err,
                    int64_t *ret_left_s) {
    node_tls *made[NODE_TLS_USES] = {0};
    int rc = 0;
    for (int use = 0; use < NODE_TLS_USES && !rc; use++)
        if (wanted[use]) rc = make(node, (node_tls_use)use, t, err, &made[use], ret_left_s);
    if (!rc) {
        pthread_mutex_lock(&node->mutex);
        for (int use = 0; use < NODE_TLS_USES; use++) made[use] = atomic_exchange(&node->tls[use], made[use]);
        pthread_mutex_unlock(&node->mutex);
    }
    for (int use = 0; use < NODE_TLS_USES; use++)
        cnk_node_tls_drop(made[use]); /* those from before, or those that are of no use */
    return rc;
}

/* Once a day from a month before its end. */
static void tell_expiry(struct node_renewal *r, int64_t now_ms) {
    const char *path = cnk_conf_text(r->node->conf, CNK_CONF_SSL_KEYSTORE);
    const int64_t days = r->ends_ms < now_ms ? -1 : (r->ends_ms - now_ms) / DAY_MS;
    if (days >= EXPIRES_SOON_DAYS || days == r->told_days) return;
    r->told_days = days;
    if (days < 0)
        cnk_node_log(r->node, CHRONIK_LOG_WARN, "the certificate in %s has expired: clients will refuse it", path);
    else
        cnk_node_log(r->node, CHRONIK_LOG_WARN, "the certificate in %s expires in %d days", path, (int)days);
}

static void took(struct node_renewal *r, uint64_t hash, int64_t left_s) {
    const int64_t now_ms = cnk_node_wall_ms();
    r->used = hash;
    r->ends_ms = now_ms + left_s * 1000;
    r->told_days = EXPIRES_SOON_DAYS;
    tell_expiry(r, now_ms);
}

/* ---- renewal ----------------------------------------------------------------------------------------------------- */

/* While a new certificate is written, it may not fit its key, or be cut off: that is told once it has stayed so. */
static void refuse(struct node_renewal *r, uint64_t hash, const chronik_error *why) {
    const bool same = r->refused == hash;
    if (same && !r->refused_told)
        cnk_node_log(r->node, CHRONIK_LOG_WARN,
                     "the certificates have changed, and cannot be used; the old ones stay: %s", why->text);
    r->refused_told = same;
    r->refused = hash;
}

static int64_t look(chronik_job *job) {
    struct node_renewal *r = CNK_CONTAINER(job, struct node_renewal, job);
    chronik_node *node = r->node;
    chronik_error why = CHRONIK_ERROR_INIT;
    bool wanted[NODE_TLS_USES];
    int64_t left_s = 0;
    texts t = {0};
    for (int use = 0; use < NODE_TLS_USES; use++) wanted[use] = cnk_node_tls_has(node, (node_tls_use)use);
    int rc = texts_read(node, &why, &t);
    const uint64_t hash = rc ? 0 : texts_hash(&t);
    if (!rc && hash == r->used) {
        tell_expiry(r, cnk_node_wall_ms());
    } else if (rc || make_all(node, wanted, &t, &why, &left_s)) {
        refuse(r, hash, &why);
    } else {
        cnk_node_log(node, CHRONIK_LOG_INFO, "the certificates have changed: new connections get the new ones");
        took(r, hash, left_s);
    }
    texts_free(&t);
    return CHRONIK_JOB_DONE;
}

static void later(struct node_renewal *r) {
    const chronik_loop *loop = r->node->shards[0].loop;
    const uint64_t ms = (uint64_t)cnk_conf_int(r->node->conf, CNK_CONF_TLS_RELOAD);
    if (ms > 0 && !r->stops) loop->ops->timer_set(loop->self, r->timer, loop->ops->now_ns(loop->self) + ms * 1000000u);
}

static void looked(chronik_job *job) {
    struct node_renewal *r = CNK_CONTAINER(job, struct node_renewal, job);
    r->busy = false;
    later(r);
}

static void on_time(void *arg) {
    struct node_renewal *r = arg;
    if (r->stops || r->busy) return;
    r->busy = true;
    r->job = (chronik_job){.loop = r->node->shards[0].loop, .step = look, .done = looked};
    r->node->io->jobs_ops->submit(r->node->io->jobs, CHRONIK_LANE_BACKGROUND, &r->job);
}

/* ---- opening and closing ------------------------------------------------------------------------------------------ */

int cnk_node_certificates_open(chronik_node *node, const bool wanted[NODE_TLS_USES], chronik_error *err) {
    int64_t left_s = 0;
    texts t = {0};
    struct node_renewal *r = cnk_calloc(1, sizeof *r);
    if (!r) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    r->node = node;
    node->renewal = r;
    int rc = texts_read(node, err, &t);
    if (!rc) rc = make_all(node, wanted, &t, err, &left_s);
    if (!rc) took(r, texts_hash(&t), left_s);
    texts_free(&t);
    return rc;
}

int cnk_node_certificates_watch(chronik_node *node) {
    struct node_renewal *r = node->renewal;
    const chronik_loop *loop = node->shards[0].loop;
    if (!r) return 0;
    const int rc = loop->ops->timer_new(loop->self, on_time, r, &r->timer);
    if (!rc) later(r);
    return rc;
}

bool cnk_node_certificates_settled(chronik_node *node) {
    if (node->renewal) node->renewal->stops = true;
    return !node->renewal || !node->renewal->busy;
}

void cnk_node_certificates_unwatch(chronik_node *node) {
    struct node_renewal *r = node->renewal;
    if (r && r->timer) node->shards[0].loop->ops->timer_free(node->shards[0].loop->self, r->timer);
    if (r) r->timer = NULL;
}

void cnk_node_certificates_close(chronik_node *node) {
    for (int use = 0; use < NODE_TLS_USES; use++) cnk_node_tls_drop(atomic_exchange(&node->tls[use], NULL));
    cnk_free(node->renewal);
    node->renewal = NULL;
}
