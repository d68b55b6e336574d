/* See keystore.h. */
#include "platform/net/keystore.h"

#include <string.h>

#include "platform/auth/auth.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/base/siphash.h"
#include "platform/tls/pem.h"

enum { FILE_BYTES_MAX = 1 << 20 };

static const struct {
    cnk_conf_id file, text, password;
} options[CNK_NET_PARTS] = {
    [CNK_NET_CHAIN] = {CNK_CONF_SSL_KEYSTORE, CNK_CONF_SSL_KEYSTORE_CHAIN, CNK_CONF_SSL_KEYSTORE_PASSWORD},
    [CNK_NET_KEY] = {CNK_CONF_TLS_KEY, CNK_CONF_SSL_KEYSTORE_KEY, CNK_CONF_SSL_KEYSTORE_PASSWORD},
    [CNK_NET_AUTHORITIES] = {CNK_CONF_SSL_TRUSTSTORE, CNK_CONF_SSL_AUTHORITIES, CNK_CONF_SSL_TRUSTSTORE_PASSWORD},
};

int cnk_net_file_read(const chronik_io *io, const char *path, chronik_error *err, char **ret_bytes, size_t *ret_len) {
    chronik_file *file = NULL;
    char *bytes = cnk_malloc(FILE_BYTES_MAX + 1);
    if (!bytes) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    int64_t n = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, err, &file);
    if (n == 0) n = io->disk_ops->read(io->disk, file, bytes, FILE_BYTES_MAX, 0, err);
    if (file) io->disk_ops->close(io->disk, file);
    if (n < 0) {
        cnk_free(bytes);
        return (int)n;
    }
    const cnk_text read = {bytes, (size_t)n};
    if (cnk_text_file_mark(read)) { /* PKCS #12 and DER begin otherwise */
        const int rc = cnk_text_file_decode(read, CNK_TEXT_REFUSED, path, err, ret_bytes, ret_len);
        cnk_wipe(bytes, read.len);
        cnk_free(bytes);
        return rc;
    }
    bytes[n] = '\0';
    *ret_bytes = bytes;
    *ret_len = (size_t)n;
    return 0;
}

/* Takes `text`, which may be NULL, and wipes the old bytes. */
static void replace(cnk_net_keystore *k, int part, char *text) {
    if (k->part[part]) cnk_wipe(k->part[part], k->len[part]);
    cnk_free(k->part[part]);
    k->part[part] = text;
    k->len[part] = text ? strlen(text) : 0;
}

static int read_part(cnk_net_keystore *k, int part, const chronik_io *io, const cnk_conf *conf, chronik_error *err) {
    const char *path = cnk_conf_text(conf, options[part].file), *text = cnk_conf_text(conf, options[part].text);
    const char *name = cnk_conf_option_at(options[part].file)->name;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (path[0] && text[0])
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s and %s are both set; leave one out", name,
                         cnk_conf_option_at(options[part].text)->name);
    if (text[0]) {
        replace(k, part, cnk_tls_pem_of_property(text));
        return k->part[part] ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    if (cnk_conf_is_pasted(conf, options[part].file))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s holds a key or a certificate; put it into a file, and give the file's name", name);
    const int rc = path[0] ? cnk_net_file_read(io, path, &why, &k->part[part], &k->len[part]) : 0;
    return rc ? cnk_error(err, rc, 0, "%s: %s", name, why.text) : 0;
}

int cnk_net_keystore_read(cnk_net_keystore *k, const chronik_io *io, const cnk_conf *conf, chronik_error *err) {
    uint64_t seed[2] = {0};
    for (int part = 0; part < CNK_NET_PARTS; part++) {
        const int rc = read_part(k, part, io, conf, err);
        if (rc) return rc;
        if (k->part[part]) seed[0] = cnk_siphash_of(seed, k->part[part], k->len[part]).part[0] + (uint64_t)part;
    }
    k->hash = seed[0];
    if (k->part[CNK_NET_CHAIN]) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "ssl.keystore.key has no certificate; give it as ssl.keystore.certificate.chain");
}

int cnk_net_keystore_decode(cnk_net_keystore *k, const cnk_conf *conf, chronik_error *err) {
    for (int part = 0; part < CNK_NET_PARTS; part++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        char *pem = NULL;
        if (!k->part[part]) continue;
        const cnk_tls_store_options o = {.password = cnk_conf_text(conf, options[part].password),
                                         .key_password = cnk_conf_text(conf, CNK_CONF_SSL_KEY_PASSWORD),
                                         .trust = part == CNK_NET_AUTHORITIES,
                                         .trusts_chains = !cnk_conf_bool(conf, CNK_CONF_SSL_TRUSTSTORE_STRICT)};
        const int rc = cnk_tls_pem_of_store((cnk_text){k->part[part], k->len[part]}, &o, &why, &pem);
        if (rc) return cnk_error(err, rc, 0, "%s: %s", cnk_net_keystore_name(conf, part), why.text);
        replace(k, part, pem);
    }
    return 0;
}

void cnk_net_keystore_free(cnk_net_keystore *k) {
    for (int part = 0; part < CNK_NET_PARTS; part++) replace(k, part, NULL);
}

static bool agree(const cnk_conf *a, const cnk_conf *b, cnk_conf_id id) {
    return strcmp(cnk_conf_text(a, id), cnk_conf_text(b, id)) == 0;
}

bool cnk_net_keystore_same(const cnk_conf *a, const cnk_conf *b) {
    for (int part = 0; part < CNK_NET_PARTS; part++)
        if (!agree(a, b, options[part].file) || !agree(a, b, options[part].text)) return false;
    return true;
}

const char *cnk_net_keystore_name(const cnk_conf *conf, int part) {
    const char *path = cnk_conf_text(conf, options[part].file);
    return path[0] ? path : cnk_conf_option_at(options[part].text)->name;
}
