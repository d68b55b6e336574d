/* See announce.h. The runtime's mutex guards transport->waiting. */
#include "node/transport/announce.h"

#include <stdio.h>
#include <string.h>

#include "node/transport/transport.h"

#define PREFIX "chronik-waits "
#define ADDRESS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:[]%@"
#define LISTED_NS UINT64_C(5000000000)

enum { API_VERSIONS = 18, HEAD_BYTES = 14, TEXT_BYTES = 320, CONNECT_MS = 300 };

static uint64_t now_ns(const cnk_transport *transport) {
    return transport->rt->io->jobs_ops->now_ns(transport->rt->io->jobs);
}

void cnk_transport_waiting_announce(const cnk_transport *transport, const cnk_conf_peer *self,
                                    const cnk_conf_peer *to) {
    const chronik_io *io = transport->rt->io;
    uint8_t frame[HEAD_BYTES + TEXT_BYTES] = {0};
    int fd;
    if (transport->listeners[0].protocol != CNK_CONF_PLAINTEXT)
        return; /* the other node would log a failed handshake */
    if (io->net_ops->connect(io->net, to->host, to->kafka, CONNECT_MS, NULL, &fd) != 0) return;
    const int len = snprintf((char *)frame + HEAD_BYTES, TEXT_BYTES,
                             strchr(self->host, ':') ? PREFIX "%d@[%s]:%u:%u:%u" : PREFIX "%d@%s:%u:%u:%u",
                             (int)self->id, self->host, self->kafka, self->wal, self->raft);
    cnk_store_be32(frame, (uint32_t)(HEAD_BYTES - 4 + len));
    cnk_store_be16(frame + 4, API_VERSIONS);
    cnk_store_be16(frame + HEAD_BYTES - 2, (uint16_t)len);
    (void)io->net_ops->send(io->net, fd, &(struct iovec){frame, HEAD_BYTES + (size_t)len}, 1);
    io->net_ops->close(io->net, fd);
}

/* The row of this id, or else the oldest. */
static size_t row_for(const cnk_transport *transport, int32_t id) {
    size_t oldest = 0;
    for (size_t i = 0; i < CNK_CONF_PEERS_MAX; i++) {
        if (transport->waiting[i].peer.id == id) return i;
        if (transport->waiting[i].until_ns < transport->waiting[oldest].until_ns) oldest = i;
    }
    return oldest;
}

void cnk_transport_waiting_greeted(void *arg, cnk_text client_id) {
    cnk_transport *transport = arg;
    char text[TEXT_BYTES] = "";
    cnk_conf_peer peer;
    size_t count = 0;
    const size_t skip = strlen(PREFIX);
    if (client_id.len <= skip || client_id.len >= sizeof text || memcmp(client_id.p, PREFIX, skip) != 0) return;
    memcpy(text, client_id.p + skip, client_id.len - skip);
    if (text[strspn(text, ADDRESS_CHARACTERS)]) return; /* the status prints it in JSON, and in a command */
    if (cnk_conf_peers_read(text, "", &peer, 1, &count, NULL) != 0 || count != 1) return;
    const uint64_t until_ns = now_ns(transport) + LISTED_NS;
    pthread_mutex_lock(&transport->rt->mutex);
    const size_t row = row_for(transport, peer.id);
    transport->waiting[row].peer = peer;
    transport->waiting[row].until_ns = until_ns;
    pthread_mutex_unlock(&transport->rt->mutex);
}

size_t cnk_transport_waiting_list(cnk_transport *transport, cnk_conf_peer ret_peers[CNK_CONF_PEERS_MAX]) {
    const uint64_t now = now_ns(transport);
    size_t count = 0;
    pthread_mutex_lock(&transport->rt->mutex);
    for (size_t i = 0; i < CNK_CONF_PEERS_MAX; i++)
        if (transport->waiting[i].until_ns > now) ret_peers[count++] = transport->waiting[i].peer;
    pthread_mutex_unlock(&transport->rt->mutex);
    return count;
}
