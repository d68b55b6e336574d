/* See node_key.h. The file has the certificate and then the key, as PEM. It is written once, atomically and durably, before
 * any other node hears of the key. */
#include "platform/net/node_key.h"

#include <pthread.h>
#include <string.h>

#include <mbedtls/platform_util.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/small_file.h"
#include "platform/tls/self_signed.h"

struct cnk_node_key {
    const cnk_conf *conf;
    void (*entropy)(void *self, void *buf, size_t len);
    void *entropy_self;
    cnk_uuid fingerprint;
    char pem[CNK_TLS_SELF_SIGNED_BYTES];
    pthread_mutex_t mutex; /* guards `tls` */
    cnk_net_tls *tls[2];   /* by `dials`; NULL: not made yet */
};

static const char *dir_of(const cnk_node_key *key) { return cnk_conf_text(key->conf, CNK_CONF_DATA_DIR); }

static int refuse_file(const char *dir, chronik_error *err) {
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "%.80s/%s is damaged. Restore it, or delete it: the node then draws a new key, and keeps its data",
                     dir, cnk_file_name(CNK_FILE_NODE_KEY));
}

int cnk_node_key_check(const chronik_io *io, const char *dir, chronik_error *err) {
    char pem[CNK_TLS_SELF_SIGNED_BYTES] = "";
    chronik_error why = CHRONIK_ERROR_INIT;
    const int64_t len = cnk_small_file_read(cnk_small_file_of(io, dir, CNK_FILE_NODE_KEY), pem, sizeof pem - 1, &why);
    if (len < 0) return len == CHRONIK_ENOTFOUND ? 0 : cnk_error_because(err, (int)len, &why);

    const cnk_tls_options options = {
        .certificates = pem, .key = pem, .password = "", .entropy = io->entropy, .entropy_self = io->entropy_self};
    cnk_net_tls *tls = NULL;
    const int rc = cnk_net_tls_open(&cnk_tls_mbedtls, &options, err, &tls);
    cnk_net_tls_drop(tls);
    mbedtls_platform_zeroize(pem, sizeof pem);

    return rc == CHRONIK_EINVAL ? refuse_file(dir, err) : rc;
}

static int read_or_draw(cnk_node_key *key, const chronik_io *io, chronik_error *err) {
    const cnk_small_file file = cnk_small_file_of(io, dir_of(key), CNK_FILE_NODE_KEY);
    chronik_error why = CHRONIK_ERROR_INIT;

    const int64_t len = cnk_small_file_read(file, key->pem, sizeof key->pem - 1, &why);
    if (len >= 0) return 0;
    if (len != CHRONIK_ENOTFOUND) return cnk_error_because(err, (int)len, &why);

    if (cnk_tls_self_signed_draw(io, key->pem)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    return cnk_small_file_write(file, key->pem, strlen(key->pem), err);
}

int cnk_node_key_open(const chronik_io *io, const cnk_conf *conf, chronik_error *err, cnk_node_key **ret_key) {
    cnk_node_key *key = cnk_calloc(1, sizeof *key);
    if (!key) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    key->conf = conf;
    key->entropy = io->entropy;
    key->entropy_self = io->entropy_self;
    pthread_mutex_init(&key->mutex, NULL);

    int rc = read_or_draw(key, io, err);
    if (!rc && cnk_tls_self_signed_read(key->pem, &key->fingerprint)) rc = refuse_file(dir_of(key), err);

    if (rc)
        cnk_node_key_close(key);
    else
        *ret_key = key;
    return rc;
}

void cnk_node_key_close(cnk_node_key *key) {
    if (!key) return;

    cnk_net_tls_drop(key->tls[false]);
    cnk_net_tls_drop(key->tls[true]);
    pthread_mutex_destroy(&key->mutex);
    mbedtls_platform_zeroize(key->pem, sizeof key->pem);
    cnk_free(key);
}

cnk_uuid cnk_node_key_fingerprint(const cnk_node_key *key) { return key->fingerprint; }

static int make_context(cnk_node_key *key, bool dials, chronik_error *err) {
    const cnk_tls_provider *provider;
    int rc = cnk_net_tls_provider_choose(key->conf, err, &provider);
    if (rc) return rc;

    const cnk_tls_options options = {.certificates = key->pem,
                                     .key = key->pem,
                                     .password = "",
                                     .clients = dials ? CNK_TLS_CLIENTS_NONE : CNK_TLS_CLIENTS_REQUIRED,
                                     .versions = cnk_net_tls_versions(key->conf),
                                     .dials = dials,
                                     .foreign = dials, /* so that the server name is sent */
                                     .any_certificate = true,
                                     .is_busy = true,
                                     .entropy = key->entropy,
                                     .entropy_self = key->entropy_self};
    rc = cnk_net_tls_open(provider, &options, err, &key->tls[dials]);
    return rc == CHRONIK_EINVAL ? refuse_file(dir_of(key), err) : rc;
}

int cnk_node_key_take(cnk_node_key *key, bool dials, chronik_error *err, cnk_net_tls **ret_tls) {
    pthread_mutex_lock(&key->mutex);
    const int rc = key->tls[dials] ? 0 : make_context(key, dials, err);
    if (!rc) *ret_tls = cnk_net_tls_hold(key->tls[dials]);
    pthread_mutex_unlock(&key->mutex);
    return rc;
}

/* Both providers put the server name into the first 300 bytes. A wrong choice only fails the handshake. */
bool cnk_node_key_is_asked(cnk_text first) {
    return memmem(first.p, first.len, CNK_NODE_KEY_HOST, strlen(CNK_NODE_KEY_HOST)) != NULL;
}
