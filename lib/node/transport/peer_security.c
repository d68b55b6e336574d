/* See peer_security.h. The file `known-nodes` has the keyring, little-endian:
 *
 *     the rows, as cluster/keyring.h writes them · u32 CRC-32C of those
 *
 * Crash rule: it is replaced atomically, and at the first contact before `identity` names the cluster. It is missing while the
 * cluster has recorded no keys. The metadata has the same keys, so a damaged file counts as missing. */
#include "node/transport/peer_security.h"

#include "node/runtime/state.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/conf/bind.h"
#include "platform/io/small_file.h"

enum { CRC_BYTES = 4, FILE_BYTES_MAX = CNK_KEYRING_BYTES_MAX + CRC_BYTES };

static cnk_small_file keyring_file(const cnk_transport *transport) {
    const cnk_runtime *rt = transport->rt;
    return cnk_small_file_of(rt->io, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), CNK_FILE_KNOWN_NODES);
}

static int keyring_load(cnk_transport *transport, chronik_error *err) {
    uint8_t bytes[FILE_BYTES_MAX];
    chronik_error why = CHRONIK_ERROR_INIT;
    transport->keyring.count = 0;

    const int64_t len = cnk_small_file_read(keyring_file(transport), bytes, sizeof bytes, &why);
    if (len == CHRONIK_ENOTFOUND) return 0;
    if (len < 0) return cnk_error_because(err, (int)len, &why);

    const size_t rows_len = len < CRC_BYTES ? 0 : (size_t)len - CRC_BYTES;
    cnk_reader rows = cnk_reader_of(bytes, rows_len);
    if (rows_len == 0 || cnk_crc32c(0, bytes, rows_len) != cnk_load_le32(bytes + rows_len) ||
        cnk_keyring_read(&rows, &transport->keyring) != 0)
        cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN, "the file %s is damaged; it is rebuilt from the metadata",
                        cnk_file_name(CNK_FILE_KNOWN_NODES));
    return 0;
}

int cnk_transport_keyring_store(const cnk_transport *transport, chronik_error *err) {
    uint8_t bytes[FILE_BYTES_MAX];
    cnk_writer w;
    if (transport->keyring.count == 0) return cnk_small_file_remove(keyring_file(transport), err);

    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_keyring_write(&transport->keyring, &w);
    cnk_write_le32(&w, cnk_crc32c(0, bytes, w.len));
    return cnk_small_file_write(keyring_file(transport), bytes, w.len, err);
}

static cnk_channel choose_channel(const cnk_transport *transport) {
    const cnk_conf *conf = transport->rt->conf;
    const int64_t protocol = cnk_conf_int(conf, CNK_CONF_INTER_BROKER);
    if (protocol != CNK_CONF_NODES_AUTO) return protocol & CNK_CONF_SSL ? CNK_CHANNEL_CERTIFICATES : CNK_CHANNEL_CLEAR;

    for (size_t i = 0; i < transport->rt->peer_count; i++)
        if (!cnk_conf_is_loopback(transport->peers[i].host, strlen(transport->peers[i].host))) return CNK_CHANNEL_KEYS;
    return cnk_conf_bool(conf, CNK_CONF_DEBUG_KEYS) ? CNK_CHANNEL_KEYS : CNK_CHANNEL_CLEAR;
}

/* A key that cannot be used stops the start, and not each connection. */
static int try_key(cnk_transport *transport, chronik_error *err) {
    char fingerprint[CNK_UUID_TEXT_SIZE];
    cnk_net_tls *tls = NULL;
    const int rc = cnk_node_key_take(transport->node_key, true, err, &tls);
    if (rc) return rc;

    cnk_uuid_format(&transport->claim.key, fingerprint);
    cnk_runtime_log(transport->rt, CHRONIK_LOG_INFO,
                    "this node's key has the fingerprint %s; TLS between nodes uses %s", fingerprint,
                    cnk_net_tls_provider(tls)->name);
    cnk_net_tls_drop(tls);
    return 0;
}

int cnk_transport_peer_security_open(cnk_transport *transport, chronik_error *err) {
    const cnk_runtime *rt = transport->rt;
    int rc = transport->node_key ? 0 : cnk_node_key_open(rt->io, rt->conf, err, &transport->node_key);
    if (!rc) rc = keyring_load(transport, err);
    if (rc) return rc;

    transport->claim =
        (cnk_peer_claim){cnk_node_key_fingerprint(transport->node_key), choose_channel(transport), false};
    return transport->claim.choice == CNK_CHANNEL_KEYS ? try_key(transport, err) : 0;
}

bool cnk_transport_key_is_lost(const cnk_transport *transport) {
    const cnk_uuid *recorded = cnk_keyring_find(&transport->keyring, &transport->rt->identity.directory_id);
    return transport->claim.choice == CNK_CHANNEL_KEYS && recorded && !cnk_uuid_equal(recorded, &transport->claim.key);
}

/* ---- connections ------------------------------------------------------------------------------------------------- */

int cnk_transport_peer_tls_take(cnk_transport *transport, cnk_channel channel, bool dials, cnk_net_tls **ret_tls) {
    if (channel == CNK_CHANNEL_KEYS) return cnk_node_key_take(transport->node_key, dials, NULL, ret_tls);

    *ret_tls = cnk_net_tls_take(transport->certificates, dials ? CNK_NET_TLS_DIALS : CNK_NET_TLS_NODES);
    return 0;
}

cnk_channel cnk_transport_peer_channel_of(const cnk_transport *transport, cnk_text first) {
    if (!cnk_net_tls_stream_begins((const uint8_t *)first.p, first.len)) return CNK_CHANNEL_CLEAR;

    const bool has_certificates = cnk_net_tls_has(transport->certificates, CNK_NET_TLS_NODES);
    return has_certificates && !cnk_node_key_is_asked(first) ? CNK_CHANNEL_CERTIFICATES : CNK_CHANNEL_KEYS;
}

const char *cnk_transport_peer_tls_host(cnk_channel channel, const char *host) {
    return channel == CNK_CHANNEL_KEYS ? CNK_NODE_KEY_HOST : host;
}
