/* The certificates that a node shows, to clients and to other nodes. They are files that somebody renews: a node reads them again every
 * tls.reload.ms, and shows the new ones to whoever comes then.
 *
 *     timer ─► a job reads the files ─► other texts than before? ─► makes contexts of them ─► new connections take these
 *                                                                └─► which fails: the old ones stay, and the log says why
 *
 * Each keystore is renewed by itself, so one bad file holds back no other listener.
 * Connections between nodes outlast a renewal, so a bad one would show only at the next restart. So the node tries each on itself.
 * A context lives until its last connection has ended. `tls` changes under `mutex`; cnk_net_tls_has needs no lock. */
#include "platform/net/certificates.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <chronik/node.h>

#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/conf/listener_options.h"
#include "platform/io/system.h"
#include "platform/net/keystore.h"
#include "platform/net/tls_trial.h"
#include "platform/problem/list.h"
#include "platform/tls/expiry.h"

enum { EXPIRES_SOON_DAYS = 30, DAY_MS = 86400000, LOG_LINE_BYTES = 1024 };

struct cnk_net_tls {
    atomic_uint refs;
    const cnk_tls_provider *provider;
    cnk_tls_context *context;
};

typedef struct renewal {    /* of one use */
    uint64_t used, refused; /* hashes of keystores; a refused one is logged when it is found a second time */
} renewal;

typedef struct expiries { /* of one use; the node's own certificate has no name */
    cnk_tls_expiry own, chain, trusted;
} expiries;

struct cnk_net_certificates {
    cnk_net_certificates_options options;
    pthread_mutex_t mutex;
    _Atomic(cnk_net_tls *) tls[CNK_NET_TLS_USES]; /* NULL: not wanted */
    _Atomic uint64_t generation;
    const chronik_loop *loop;
    chronik_timer *timer;
    chronik_job job;
    bool busy, stops; /* the loop's */
    renewal renewals[CNK_NET_TLS_USES];
    expiries ends[CNK_NET_TLS_USES]; /* of the certificates in use; under `mutex` */
    struct {                         /* of the certificate for other nodes; the job's */
        char host[CNK_TLS_HOST_BYTES];
        uint64_t passed, failed; /* the last generations with these results; 0: none */
    } trial;
};

CHRONIK_PRINTF(3, 4) static void log_line(const cnk_net_certificates *certs, int level, const char *format, ...) {
    char line[LOG_LINE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    certs->options.log(certs->options.arg, level, line);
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

uint64_t cnk_net_certificates_generation(const cnk_net_certificates *certs) { return atomic_load(&certs->generation); }

int cnk_net_tls_open(const cnk_tls_provider *provider, const cnk_tls_options *options, chronik_error *err,
                     cnk_net_tls **ret_tls) {
    int64_t left_s = 0;
    cnk_net_tls *t = cnk_calloc(1, sizeof *t);
    if (!t) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    t->provider = provider;
    const int rc = provider->open(options, err, &t->context, &left_s);
    if (rc)
        cnk_free(t);
    else
        *ret_tls = cnk_net_tls_hold(t);
    return rc;
}

cnk_net_tls *cnk_net_tls_hold(cnk_net_tls *t) {
    atomic_fetch_add(&t->refs, 1);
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
enum { AUTO, OPENSSL, MBEDTLS }; /* tls.provider */

int cnk_net_tls_provider_choose(const cnk_conf *c, chronik_error *err, const cnk_tls_provider **ret_provider) {
    const int64_t wanted = cnk_conf_int(c, CNK_CONF_TLS_PROVIDER);
    const cnk_tls_provider *openssl = wanted == MBEDTLS ? NULL : cnk_tls_openssl();
    if (!openssl && wanted == OPENSSL)
        return cnk_error(
            err, CHRONIK_EUNSUPPORTED, 0,
            "tls.provider is openssl, and libssl.so.3 cannot be opened; install it, or leave the option out");

    *ret_provider = openssl ? openssl : &cnk_tls_mbedtls;
    return 0;
}

cnk_tls_versions cnk_net_tls_versions(const cnk_conf *c) {
    const unsigned versions = cnk_conf_tls_versions(c);
    if (versions == CNK_CONF_TLS_1_2) return CNK_TLS_ONLY_1_2;
    return versions == CNK_CONF_TLS_1_3 ? CNK_TLS_ONLY_1_3 : CNK_TLS_BOTH;
}

/* Released static programs serve certificates that OpenSSL refuses, such as RSA below 2048 bits. These must keep working. */
static int open_context(const cnk_conf *c, const cnk_tls_options *o, cnk_net_tls *t, chronik_error *err,
                        int64_t *ret_left_s) {
    const int rc = t->provider->open(o, err, &t->context, ret_left_s);
    if (rc != CHRONIK_EINVAL || !cnk_tls_openssl_is_linked || cnk_conf_int(c, CNK_CONF_TLS_PROVIDER) != AUTO) return rc;
    t->provider = &cnk_tls_mbedtls;
    return t->provider->open(o, NULL, &t->context, ret_left_s) == 0 ? 0 : rc;
}

static int make(cnk_net_certificates *certs, cnk_net_tls_use use, const cnk_net_keystore *k, chronik_error *err,
                cnk_net_tls **ret, int64_t *ret_left_s) {
    const cnk_conf *c = certs->options.of_use[use];
    const int key = k->part[CNK_NET_KEY] ? CNK_NET_KEY : CNK_NET_CHAIN;
    const cnk_tls_clients clients = use == CNK_NET_TLS_DIALS   ? CNK_TLS_CLIENTS_NONE
                                    : use == CNK_NET_TLS_NODES ? CNK_TLS_CLIENTS_REQUIRED
                                                               : (cnk_tls_clients)cnk_conf_client_auth(c);
    const cnk_tls_options o = {.certificates = k->part[CNK_NET_CHAIN],
                               .key = k->part[key],
                               .password = cnk_conf_text(c, CNK_CONF_SSL_KEY_PASSWORD),
                               .authorities = k->part[CNK_NET_AUTHORITIES],
                               .clients = clients,
                               .versions = cnk_net_tls_versions(c),
                               .dials = use == CNK_NET_TLS_DIALS,
                               .is_busy = use == CNK_NET_TLS_DIALS || use == CNK_NET_TLS_NODES,
                               .entropy = certs->options.io->entropy,
                               .entropy_self = certs->options.io->entropy_self};
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_net_tls *made = cnk_calloc(1, sizeof *made);
    if (!made) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    atomic_init(&made->refs, 1);
    int rc = cnk_net_tls_provider_choose(c, err, &made->provider);
    if (!rc && clients != CNK_TLS_CLIENTS_NONE && !o.authorities)
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "client certificates cannot be verified without a CA; set ssl.truststore.location to the PEM "
                       "file of their authorities");
    else if (!rc && (rc = open_context(c, &o, made, &why, ret_left_s)) != 0)
        cnk_error(err, rc, 0, "%s: %s", rc == CHRONIK_EUNSUPPORTED ? "TLS" : cnk_net_keystore_name(c, key), why.text);
    if (rc)
        cnk_free(made);
    else
        *ret = made;
    return rc;
}

/* ---- renewal ----------------------------------------------------------------------------------------------------- */

static int install(cnk_net_certificates *certs, int use, cnk_net_keystore *k, chronik_error *err) {
    cnk_net_tls *made = NULL;
    int64_t left_s = 0;
    expiries ends = {0};
    int rc = cnk_net_keystore_decode(k, certs->options.of_use[use], err);
    if (!rc && cnk_tls_expiry_find(k->part[CNK_NET_CHAIN], k->part[CNK_NET_AUTHORITIES], cnk_wall_ms(), &ends.chain,
                                   &ends.trusted))
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc) rc = make(certs, (cnk_net_tls_use)use, k, err, &made, &left_s);
    if (rc) return rc;

    ends.own.end_ms = cnk_wall_ms() + left_s * 1000;
    pthread_mutex_lock(&certs->mutex);
    certs->ends[use] = ends;
    cnk_net_tls *old = atomic_exchange(&certs->tls[use], made);
    pthread_mutex_unlock(&certs->mutex);
    atomic_fetch_add(&certs->generation, 1);
    cnk_net_tls_drop(old);
    certs->renewals[use] = (renewal){.used = k->hash};
    return 0;
}

/* Whether two uses have the same keystore and truststore. They are read once then, and the log speaks of them once. */
static bool share_files(const cnk_net_certificates *certs, int a, int b) {
    const cnk_conf *const *of = certs->options.of_use;
    return of[a] && of[b] && cnk_net_keystore_same(of[a], of[b]);
}

static bool is_first_with_files(const cnk_net_certificates *certs, int use) {
    for (int before = 0; before < use; before++)
        if (share_files(certs, before, use)) return false;
    return certs->options.of_use[use] != NULL;
}

static const char *path_of(const cnk_net_certificates *certs, int use) {
    return cnk_net_keystore_name(certs->options.of_use[use], CNK_NET_CHAIN);
}

static void survey_end(cnk_problems *problems, const char *path, const cnk_tls_expiry *e) {
    const int64_t left_ms = e->end_ms - cnk_wall_ms();
    char what[sizeof e->name + 16] = "certificate", subject[LOG_LINE_BYTES];
    if (left_ms / DAY_MS >= EXPIRES_SOON_DAYS) return;

    if (e->name[0]) snprintf(what, sizeof what, "CA '%s'", e->name);
    snprintf(subject, sizeof subject, "%s%s%s", path, e->name[0] ? ": " : "", e->name);

    if (left_ms < 0)
        cnk_problem_raise(problems, CNK_PROBLEM_CERT_EXPIRED, subject, "the %s in %s has expired: %s", what, path,
                          e->name[0] ? "its certificates are refused" : "clients will refuse it");
    else
        cnk_problem_raise(problems, CNK_PROBLEM_CERT_EXPIRING, subject, "the %s in %s expires in %d days", what, path,
                          (int)(left_ms / DAY_MS));
}

void cnk_net_certificates_survey(cnk_net_certificates *certs) {
    for (int use = 0; certs && use < CNK_NET_TLS_USES; use++) {
        const cnk_conf *c = certs->options.of_use[use];
        if (c == NULL) continue;

        pthread_mutex_lock(&certs->mutex);
        const expiries ends = certs->ends[use];
        pthread_mutex_unlock(&certs->mutex);

        if (is_first_with_files(certs, use)) {
            survey_end(certs->options.problems, path_of(certs, use), &ends.own);
            survey_end(certs->options.problems, path_of(certs, use), &ends.chain);
        }

        const bool verifies =
            use == CNK_NET_TLS_DIALS || (cnk_tls_clients)cnk_conf_client_auth(c) != CNK_TLS_CLIENTS_NONE;
        if (verifies) survey_end(certs->options.problems, cnk_net_keystore_name(c, CNK_NET_AUTHORITIES), &ends.trusted);
    }
}

/* Reads the files of `first`, and renews the contexts that were made from other contents. *hash: of the contents; 0: unreadable. */
static int load(cnk_net_certificates *certs, int first, chronik_error *err, uint64_t *hash) {
    cnk_net_keystore k = {0};
    int rc = cnk_net_keystore_read(&k, certs->options.io, certs->options.of_use[first], err);
    for (int use = CNK_NET_TLS_USES - 1; !rc && use >= first; use--)
        if (share_files(certs, first, use) && certs->renewals[use].used != k.hash) rc = install(certs, use, &k, err);
    *hash = k.hash;
    cnk_net_keystore_free(&k);
    return rc;
}

/* While a new certificate is written, it may not fit its key, or be cut off: that is told once it has stayed so. */
static void refuse(cnk_net_certificates *certs, int use, uint64_t hash, const chronik_error *why) {
    renewal *r = &certs->renewals[use];
    if (r->refused == hash)
        cnk_problem_raise(certs->options.problems, CNK_PROBLEM_CERT_UNUSABLE, path_of(certs, use),
                          "the certificates have changed, and cannot be used; the old ones stay: %s", why->text);
    r->refused = hash;
}

/* Returns EPROTO if this node refuses its own certificate. */
static int try_as_peer(cnk_net_certificates *certs, chronik_error *err) {
    const uint64_t generation = cnk_net_certificates_generation(certs);
    if (!cnk_net_tls_has(certs, CNK_NET_TLS_DIALS) || !certs->trial.host[0] || certs->trial.passed == generation)
        return 0;

    cnk_net_tls *client = cnk_net_tls_take(certs, CNK_NET_TLS_DIALS),
                *server = cnk_net_tls_take(certs, CNK_NET_TLS_NODES);
    const int rc = cnk_net_tls_try(client, server, certs->trial.host, err);
    cnk_net_tls_drop(client);
    cnk_net_tls_drop(server);

    if (rc == 0) certs->trial.passed = generation;
    if (rc == CHRONIK_EPROTO) certs->trial.failed = generation;
    return rc;
}

/* The new files stay in use, since they may withdraw a CA. A node whose truststore has only the others' certificates never passes,
 * so a failure counts only after a success. Each look tries again, since the certificate may become valid. */
static bool check_as_peer(cnk_net_certificates *certs) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (certs->trial.passed == 0 && certs->trial.failed == cnk_net_certificates_generation(certs)) return true;
    if (try_as_peer(certs, &why) != CHRONIK_EPROTO || certs->trial.passed == 0) return true;

    cnk_problem_raise(
        certs->options.problems, CNK_PROBLEM_CERT_UNUSABLE, path_of(certs, CNK_NET_TLS_NODES),
        "restart no node: the others would refuse the new certificate (%s). It must be valid now, name %s, "
        "allow server and client authentication, and come from a trusted CA",
        why.text, certs->trial.host);
    return false;
}

static int64_t look(chronik_job *job) {
    cnk_net_certificates *certs = CNK_CONTAINER(job, cnk_net_certificates, job);
    bool are_usable = true;
    for (int use = 0; use < CNK_NET_TLS_USES; use++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        const uint64_t before = certs->renewals[use].used;
        uint64_t hash;
        if (!is_first_with_files(certs, use)) continue;
        const int rc = load(certs, use, &why, &hash);
        are_usable &= rc == 0;
        if (rc)
            refuse(certs, use, hash, &why);
        else if (hash != before)
            log_line(certs, CHRONIK_LOG_INFO, "the certificates have changed: new connections get the new ones");
    }

    are_usable = are_usable && check_as_peer(certs);
    for (int use = 0; are_usable && use < CNK_NET_TLS_USES; use++) /* uses with other CAs may share a path */
        if (certs->options.of_use[use])
            cnk_problem_clear(certs->options.problems, CNK_PROBLEM_CERT_UNUSABLE, path_of(certs, use));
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

/* The background lane has one thread, so a removed authority would wait for its longest job. */
static void on_time(void *arg) {
    cnk_net_certificates *certs = arg;
    if (certs->stops || certs->busy) return;
    certs->busy = true;
    certs->job = (chronik_job){.loop = certs->loop, .step = look, .done = looked};
    certs->options.io->jobs_ops->submit(certs->options.io->jobs, CHRONIK_LANE_READ, &certs->job);
}

/* ---- opening and closing ------------------------------------------------------------------------------------------ */

static void tell_slow_provider(const cnk_net_certificates *certs) {
    for (int use = 0; use < CNK_NET_TLS_USES; use++) {
        const cnk_net_tls *t = atomic_load(&certs->tls[use]);
        if (!t || t->provider != &cnk_tls_mbedtls) continue;
        log_line(certs, CHRONIK_LOG_INFO,
                 "TLS uses mbedtls, which takes several times the CPU of OpenSSL. For OpenSSL, install libssl.so.3, "
                 "leave tls.provider out, and use no weak certificate, such as RSA below 2048 bits");
        return;
    }
}

int cnk_net_certificates_open(const cnk_net_certificates_options *options, chronik_error *err,
                              cnk_net_certificates **ret_certificates) {
    uint64_t hash;
    cnk_net_certificates *certs = cnk_calloc(1, sizeof *certs);
    if (!certs) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    certs->options = *options;
    pthread_mutex_init(&certs->mutex, NULL);
    int rc = 0;
    for (int use = 0; !rc && use < CNK_NET_TLS_USES; use++)
        if (is_first_with_files(certs, use)) rc = load(certs, use, err, &hash);
    if (!rc) cnk_net_certificates_survey(certs);
    if (!rc) tell_slow_provider(certs);
    if (rc)
        cnk_net_certificates_close(certs);
    else
        *ret_certificates = certs;
    return rc;
}

int cnk_net_certificates_watch(cnk_net_certificates *certs, const chronik_io *io, const chronik_loop *loop,
                               const char *host) {
    if (!certs) return 0;
    snprintf(certs->trial.host, sizeof certs->trial.host, "%s", host);
    (void)try_as_peer(certs, NULL); /* renewals are compared with this result */

    certs->options.io = io;
    certs->loop = loop;
    const int rc = loop->ops->timer_new(loop->self, on_time, certs, &certs->timer);
    if (!rc) later(certs);
    return rc;
}

bool cnk_net_certificates_settle(cnk_net_certificates *certs) {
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
