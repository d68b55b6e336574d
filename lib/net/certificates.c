/* The certificates that a node shows, to clients and to other nodes. They are files that somebody renews: a node reads them again every
 * tls.reload.ms, and shows the new ones to whoever comes then.
 *
 *     timer ─► a job reads the files ─► other texts than before? ─► makes contexts of them ─► new connections take these
 *                                                                └─► which fails: the old ones stay, and the log says why
 *
 * A context lives until its last connection has ended. `tls` changes under `mutex`; cnk_net_tls_has needs no lock. */
#include "net/certificates.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <chronik/node.h>

#include "auth/auth.h"
#include "base/error.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/siphash.h"
#include "io/system.h"

enum { PEM_BYTES_MAX = 1 << 20, EXPIRES_SOON_DAYS = 30, DAY_MS = 86400000, LOG_LINE_BYTES = 1024 };

struct cnk_net_tls {
    atomic_uint refs;
    const cnk_tls_provider *provider;
    cnk_tls_context *context;
};

typedef struct texts {
    char *certificates, *key, *authorities;
} texts;

struct cnk_net_certificates {
    cnk_net_certificates_options options;
    pthread_mutex_t mutex;
    _Atomic(cnk_net_tls *) tls[CNK_NET_TLS_USES]; /* NULL: not wanted */
    const chronik_loop *loop;
    chronik_timer *timer;
    chronik_job job;
    bool busy, stops;       /* the loop's */
    uint64_t used, refused; /* hashes of texts: refused ones are told of when they are found a second time */
    bool refused_told;
    int64_t ends_ms, told_days; /* when the certificate does; what was told of it last */
};

CHRONIK_PRINTF(3, 4) static void log_line(const cnk_net_certificates *certs, int level, const char *format, ...) {
    char line[LOG_LINE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    certs->options.log(certs->options.arg, level, line);
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* A file as text; NULL where the option is not set. */
static int read_pem(const cnk_net_certificates *certs, cnk_conf_id id, chronik_error *err, char **ret_text) {
    const chronik_io *io = certs->options.io;
    const char *path = cnk_conf_text(certs->options.conf, id);
    chronik_file *file = NULL;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!path[0]) return 0;
    if (cnk_conf_is_pasted(certs->options.conf, id))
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

static int texts_read(const cnk_net_certificates *certs, chronik_error *err, texts *t) {
    int rc = read_pem(certs, CNK_CONF_SSL_KEYSTORE, err, &t->certificates);
    if (!rc) rc = read_pem(certs, CNK_CONF_TLS_KEY, err, &t->key);
    return rc ? rc : read_pem(certs, CNK_CONF_SSL_TRUSTSTORE, err, &t->authorities);
}

static uint64_t texts_hash(const texts *t) {
    const char *const all[] = {t->certificates, t->key, t->authorities};
    uint64_t seed[2] = {0};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i]) seed[0] = cnk_siphash_of(seed, all[i], strlen(all[i])).part[0] + i;
    return seed[0];
}

/* ---- contexts ---------------------------------------------------------------------------------------------------- */

bool cnk_net_tls_has(const cnk_net_certificates *certs, cnk_net_tls_use use) {
    return certs && atomic_load(&certs->tls[use]) != NULL;
}

cnk_net_tls *cnk_net_tls_take(cnk_net_certificates *certs, cnk_net_tls_use use) {
    pthread_mutex_lock(&certs->mutex);
    cnk_net_tls *t = atomic_load(&certs->tls[use]);
    if (t) atomic_fetch_add(&t->refs, 1);
    pthread_mutex_unlock(&certs->mutex);
    return t;
}

void cnk_net_tls_drop(cnk_net_tls *t) {
    if (!t || atomic_fetch_sub(&t->refs, 1) != 1) return;
    t->provider->close(t->context);
    cnk_free(t);
}

const cnk_tls_provider *cnk_net_tls_provider(const cnk_net_tls *t) { return t->provider; }
cnk_tls_context *cnk_net_tls_context(const cnk_net_tls *t) { return t->context; }

/* OpenSSL where it is there, since it is faster. */
static const cnk_tls_provider *choose_provider(const cnk_conf *c) {
    enum { AUTO, OPENSSL, MBEDTLS };
    const int64_t wanted = cnk_conf_int(c, CNK_CONF_TLS_PROVIDER);
    const cnk_tls_provider *openssl = wanted == MBEDTLS ? NULL : cnk_tls_openssl();
    return openssl || wanted == OPENSSL ? openssl : &cnk_tls_mbedtls;
}

static int make(cnk_net_certificates *certs, cnk_net_tls_use use, const texts *t, chronik_error *err, cnk_net_tls **ret,
                int64_t *ret_left_s) {
    const cnk_conf *c = certs->options.conf;
    const cnk_tls_clients clients = use == CNK_NET_TLS_DIALS ? CNK_TLS_CLIENTS_NONE
                                    : use == CNK_NET_TLS_NODES || cnk_conf_bool(c, CNK_CONF_TLS_REQUIRE)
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
                               .dials = use == CNK_NET_TLS_DIALS,
                               .entropy = certs->options.io->entropy,
                               .entropy_self = certs->options.io->entropy_self};
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_net_tls *made = cnk_calloc(1, sizeof *made);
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
                       "client certificates cannot be verified without a CA; set ssl.truststore.location to the PEM "
                       "file of their authorities");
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
static int make_all(cnk_net_certificates *certs, const bool wanted[CNK_NET_TLS_USES], const texts *t,
                    chronik_error *err, int64_t *ret_left_s) {
    cnk_net_tls *made[CNK_NET_TLS_USES] = {0};
    int rc = 0;
    for (int use = 0; use < CNK_NET_TLS_USES && !rc; use++)
        if (wanted[use]) rc = make(certs, (cnk_net_tls_use)use, t, err, &made[use], ret_left_s);
    if (!rc) {
        pthread_mutex_lock(&certs->mutex);
        for (int use = 0; use < CNK_NET_TLS_USES; use++) made[use] = atomic_exchange(&certs->tls[use], made[use]);
        pthread_mutex_unlock(&certs->mutex);
    }
    for (int use = 0; use < CNK_NET_TLS_USES; use++)
        cnk_net_tls_drop(made[use]); /* those from before, or those that are of no use */
    return rc;
}

/* Once a day from a month before its end. */
static void tell_expiry(cnk_net_certificates *certs, int64_t now_ms) {
    const char *path = cnk_conf_text(certs->options.conf, CNK_CONF_SSL_KEYSTORE);
    const int64_t days = certs->ends_ms < now_ms ? -1 : (certs->ends_ms - now_ms) / DAY_MS;
    if (days >= EXPIRES_SOON_DAYS || days == certs->told_days) return;
    certs->told_days = days;
    if (days < 0)
        log_line(certs, CHRONIK_LOG_WARN, "the certificate in %s has expired: clients will refuse it", path);
    else
        log_line(certs, CHRONIK_LOG_WARN, "the certificate in %s expires in %d days", path, (int)days);
}

static void took(cnk_net_certificates *certs, uint64_t hash, int64_t left_s) {
    const int64_t now_ms = cnk_wall_ms();
    certs->used = hash;
    certs->ends_ms = now_ms + left_s * 1000;
    certs->told_days = EXPIRES_SOON_DAYS;
    tell_expiry(certs, now_ms);
}

/* ---- renewal ----------------------------------------------------------------------------------------------------- */

/* While a new certificate is written, it may not fit its key, or be cut off: that is told once it has stayed so. */
static void refuse(cnk_net_certificates *certs, uint64_t hash, const chronik_error *why) {
    const bool same = certs->refused == hash;
    if (same && !certs->refused_told)
        log_line(certs, CHRONIK_LOG_WARN, "the certificates have changed, and cannot be used; the old ones stay: %s",
                 why->text);
    certs->refused_told = same;
    certs->refused = hash;
}

static int64_t look(chronik_job *job) {
    cnk_net_certificates *certs = CNK_CONTAINER(job, cnk_net_certificates, job);
    chronik_error why = CHRONIK_ERROR_INIT;
    bool wanted[CNK_NET_TLS_USES];
    int64_t left_s = 0;
    texts t = {0};
    for (int use = 0; use < CNK_NET_TLS_USES; use++) wanted[use] = cnk_net_tls_has(certs, (cnk_net_tls_use)use);
    int rc = texts_read(certs, &why, &t);
    const uint64_t hash = rc ? 0 : texts_hash(&t);
    if (!rc && hash == certs->used) {
        tell_expiry(certs, cnk_wall_ms());
    } else if (rc || make_all(certs, wanted, &t, &why, &left_s)) {
        refuse(certs, hash, &why);
    } else {
        log_line(certs, CHRONIK_LOG_INFO, "the certificates have changed: new connections get the new ones");
        took(certs, hash, left_s);
    }
    texts_free(&t);
    return CHRONIK_JOB_DONE;
}

static void later(cnk_net_certificates *certs) {
    const chronik_loop *loop = certs->loop;
    const uint64_t ms = (uint64_t)cnk_conf_int(certs->options.conf, CNK_CONF_TLS_RELOAD);
    if (ms > 0 && !certs->stops)
        loop->ops->timer_set(loop->self, certs->timer, loop->ops->now_ns(loop->self) + ms * 1000000u);
}

static void looked(chronik_job *job) {
    cnk_net_certificates *certs = CNK_CONTAINER(job, cnk_net_certificates, job);
    certs->busy = false;
    later(certs);
}

static void on_time(void *arg) {
    cnk_net_certificates *certs = arg;
    if (certs->stops || certs->busy) return;
    certs->busy = true;
    certs->job = (chronik_job){.loop = certs->loop, .step = look, .done = looked};
    certs->options.io->jobs_ops->submit(certs->options.io->jobs, CHRONIK_LANE_BACKGROUND, &certs->job);
}

/* ---- opening and closing ------------------------------------------------------------------------------------------ */

int cnk_net_certificates_open(const cnk_net_certificates_options *options, const bool wanted[CNK_NET_TLS_USES],
                              chronik_error *err, cnk_net_certificates **ret_certificates) {
    int64_t left_s = 0;
    texts t = {0};
    cnk_net_certificates *certs = cnk_calloc(1, sizeof *certs);
    if (!certs) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    certs->options = *options;
    pthread_mutex_init(&certs->mutex, NULL);
    int rc = texts_read(certs, err, &t);
    if (!rc) rc = make_all(certs, wanted, &t, err, &left_s);
    if (!rc) took(certs, texts_hash(&t), left_s);
    texts_free(&t);
    if (rc)
        cnk_net_certificates_close(certs);
    else
        *ret_certificates = certs;
    return rc;
}

int cnk_net_certificates_watch(cnk_net_certificates *certs, const chronik_io *io, const chronik_loop *loop) {
    if (!certs) return 0;
    certs->options.io = io;
    certs->loop = loop;
    const int rc = loop->ops->timer_new(loop->self, on_time, certs, &certs->timer);
    if (!rc) later(certs);
    return rc;
}

bool cnk_net_certificates_settled(cnk_net_certificates *certs) {
    if (certs) certs->stops = true;
    return !certs || !certs->busy;
}

void cnk_net_certificates_unwatch(cnk_net_certificates *certs) {
    if (certs && certs->timer) certs->loop->ops->timer_free(certs->loop->self, certs->timer);
    if (certs) certs->timer = NULL;
}

void cnk_net_certificates_close(cnk_net_certificates *certs) {
    if (!certs) return;
    for (int use = 0; use < CNK_NET_TLS_USES; use++) cnk_net_tls_drop(atomic_load(&certs->tls[use]));
    pthread_mutex_destroy(&certs->mutex);
    cnk_free(certs);
}
