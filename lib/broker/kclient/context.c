/* The TLS context of a configuration. Each dial reads the files again, so a renewed certificate counts from the next connection on.
 * Files that cannot be used fail that dial. Jobs of any thread. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/kclient/properties.h"
#include "platform/base/error.h"
#include "platform/base/map.h"
#include "platform/net/keystore.h"
#include "platform/tls/pem.h"

enum { HASH_DIGITS = 8, FOLDER_BYTES_MAX = 16 << 20 };

static const struct {
    const char *name;
    cnk_kclient_property file, text, password;
} parts[CNK_NET_PARTS] = {
    [CNK_NET_CHAIN] = {"the client's certificate", CNK_KCLIENT_CHAIN_FILE, CNK_KCLIENT_CHAIN_PEM,
                       CNK_KCLIENT_STORE_PASSWORD},
    [CNK_NET_KEY] = {"the client's key", CNK_KCLIENT_KEY_FILE, CNK_KCLIENT_KEY_PEM, CNK_KCLIENT_STORE_PASSWORD},
    [CNK_NET_AUTHORITIES] = {"the truststore", CNK_KCLIENT_CA_FILE, CNK_KCLIENT_CA_PEM, CNK_KCLIENT_CA_PASSWORD},
};

static const char *value_of(const cnk_kclient_config *c, cnk_kclient_property id) {
    return c->values[id] ? c->values[id] : "";
}

typedef struct ca_folder {
    const chronik_io *io;
    const char *path;
    cnk_writer pem;
} ca_folder;

/* As in OpenSSL, only files with names such as 5ed36f99.0 are trusted, and a dangling link does no harm. */
static int add_authority(void *arg, const char *name) {
    ca_folder *folder = arg;
    char path[PATH_MAX], *pem = NULL;
    size_t len = 0;
    if (strspn(name, "0123456789abcdef") != HASH_DIGITS || name[HASH_DIGITS] != '.') return 0;
    const char *number = name + HASH_DIGITS + 1;
    if (!number[0] || number[strspn(number, "0123456789")]) return 0;

    snprintf(path, sizeof path, "%s/%s", folder->path, name);
    if (cnk_net_file_read(folder->io, path, NULL, &pem, &len) != 0) return 0;
    cnk_write_bytes(&folder->pem, pem, len);
    cnk_write_u8(&folder->pem, '\n');
    cnk_free(pem);
    return 0;
}

/* Reads a file or a folder. It gives nothing for the system's CAs. */
static int read_authorities(const cnk_kclient_config *c, chronik_error *err, char **ret_pem, size_t *ret_len) {
    ca_folder folder = {.io = c->io, .path = c->values[CNK_KCLIENT_CA_FILE]};
    if (cnk_kclient_property_is(c, CNK_KCLIENT_CA_FILE, CNK_KCLIENT_SYSTEM_CAS)) return 0;

    cnk_writer_growing(&folder.pem, FOLDER_BYTES_MAX);
    int rc = c->io->disk_ops->list(c->io->disk, folder.path, add_authority, &folder, NULL);
    cnk_write_u8(&folder.pem, 0);
    if (rc)
        rc = cnk_net_file_read(c->io, folder.path, err, ret_pem, ret_len);
    else if (folder.pem.len == 1)
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "%s has no CA under its hash; run 'openssl rehash' on it", folder.path);
    else if (folder.pem.error || !(*ret_pem = cnk_memdup(folder.pem.data, folder.pem.len)))
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    else
        *ret_len = folder.pem.len - 1;

    cnk_writer_free(&folder.pem);
    return rc;
}

static int read_part(const cnk_kclient_config *c, int part, cnk_net_keystore *k, chronik_error *err) {
    const char *path = c->values[parts[part].file], *text = c->values[parts[part].text];
    chronik_error why = CHRONIK_ERROR_INIT;
    if (path && text)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s is given as a file and as text; leave one out", parts[part].name);
    if (path && strstr(path, "-----BEGIN"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the location of %s holds PEM; give the name of a file",
                         parts[part].name);
    if (text) {
        k->part[part] = strstr(text, "\n-----END") ? cnk_strdup(text) : cnk_tls_pem_of_property(text);
        if (!k->part[part]) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
        k->len[part] = strlen(k->part[part]);
    }

    int rc = 0;
    if (path && part == CNK_NET_AUTHORITIES)
        rc = read_authorities(c, &why, &k->part[part], &k->len[part]);
    else if (path)
        rc = cnk_net_file_read(c->io, path, &why, &k->part[part], &k->len[part]);
    if (k->part[part]) k->hash = cnk_hash_u64(k->hash) + cnk_hash_bytes(k->part[part], k->len[part]);
    return rc ? cnk_error(err, rc, 0, "%s: %s", parts[part].name, why.text) : 0;
}

static int decode_part(const cnk_kclient_config *c, int part, const cnk_net_keystore *k, chronik_error *err,
                       char **ret_pem) {
    const cnk_tls_store_options o = {.password = value_of(c, parts[part].password),
                                     .key_password = value_of(c, CNK_KCLIENT_KEY_PASSWORD),
                                     .trust = part == CNK_NET_AUTHORITIES};
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = k->part[part] ? cnk_tls_pem_of_store((cnk_text){k->part[part], k->len[part]}, &o, &why, ret_pem) : 0;
    return rc ? cnk_error(err, rc, 0, "%s: %s", parts[part].name, why.text) : 0;
}

/* Only the system's own OpenSSL knows where the authorities are. Returns NULL if they are in no usual place. */
static char *read_system_authorities(const chronik_io *io) {
    const char *const paths[] = {getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt",
                                 "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"};
    char *pem = NULL;
    size_t len = 0;
    for (size_t i = 0; !pem && i < sizeof paths / sizeof *paths; i++)
        if (paths[i]) (void)cnk_net_file_read(io, paths[i], NULL, &pem, &len);
    return pem;
}

static int open_context(const cnk_kclient_config *c, char *pem[CNK_NET_PARTS], chronik_error *err, cnk_net_tls **ret) {
    const cnk_tls_provider *openssl =
        cnk_kclient_property_is(c, CNK_KCLIENT_TLS_PROVIDER, "mbedtls") ? NULL : cnk_tls_openssl();
    const char *versions = c->values[CNK_KCLIENT_TLS_VERSIONS];
    const bool v12 = !versions || strstr(versions, "TLSv1.2"), v13 = !versions || strstr(versions, "TLSv1.3");
    if (!v12 && !v13) return cnk_error(err, CHRONIK_EINVAL, 0, "ssl.enabled.protocols needs TLSv1.2 or TLSv1.3");
    if (!openssl && cnk_kclient_property_is(c, CNK_KCLIENT_TLS_PROVIDER, "openssl"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "libssl.so.3 cannot be opened; install it, or leave ssl.provider out");
    if (pem[CNK_NET_KEY] && !pem[CNK_NET_CHAIN])
        return cnk_error(err, CHRONIK_EINVAL, 0, "the client's key has no certificate; set ssl.certificate.location");
    if (!pem[CNK_NET_AUTHORITIES] && (!openssl || cnk_tls_openssl_is_linked))
        pem[CNK_NET_AUTHORITIES] = read_system_authorities(c->io);
    const cnk_tls_options o = {.certificates = pem[CNK_NET_CHAIN],
                               .key = pem[pem[CNK_NET_KEY] ? CNK_NET_KEY : CNK_NET_CHAIN],
                               .password = value_of(c, CNK_KCLIENT_KEY_PASSWORD),
                               .authorities = pem[CNK_NET_AUTHORITIES],
                               .versions = !v13   ? CNK_TLS_ONLY_1_2
                                           : !v12 ? CNK_TLS_ONLY_1_3
                                                  : CNK_TLS_BOTH,
                               .dials = true,
                               .foreign = true,
                               .any_name = cnk_kclient_property_is(c, CNK_KCLIENT_NAME_CHECK, "none"),
                               .any_certificate = cnk_kclient_property_is(c, CNK_KCLIENT_VERIFICATION, "false"),
                               .entropy = c->io->entropy,
                               .entropy_self = c->io->entropy_self};
    return cnk_net_tls_open(openssl ? openssl : &cnk_tls_mbedtls, &o, err, ret);
}

static int renew(const cnk_kclient_config *c, const cnk_net_keystore *k, chronik_error *err) {
    char *pem[CNK_NET_PARTS] = {NULL};
    cnk_net_tls *context = NULL;
    int rc = 0;
    for (int part = 0; !rc && part < CNK_NET_PARTS; part++) rc = decode_part(c, part, k, err, &pem[part]);
    if (!rc) rc = open_context(c, pem, err, &context);
    for (int part = 0; part < CNK_NET_PARTS; part++) cnk_kclient_secret_free(pem[part]);
    if (rc) return rc;
    cnk_net_tls_drop(c->credentials->context);
    c->credentials->context = context;
    c->credentials->context_hash = k->hash;
    return 0;
}

int cnk_kclient_context_take(const cnk_kclient_config *c, chronik_error *err, cnk_net_tls **ret_context) {
    cnk_kclient_credentials *shared = c->credentials;
    cnk_net_keystore k = {.hash = 0};
    int rc = 0;
    pthread_mutex_lock(&shared->context_mutex);
    for (int part = 0; !rc && part < CNK_NET_PARTS; part++) rc = read_part(c, part, &k, err);
    if (!rc && (!shared->context || shared->context_hash != k.hash)) rc = renew(c, &k, err);
    if (!rc) *ret_context = cnk_net_tls_hold(shared->context);
    pthread_mutex_unlock(&shared->context_mutex);
    cnk_net_keystore_free(&k);
    return rc;
}
