/* See bootstrap_rpc.h. */
#include "node/transport/bootstrap_rpc.h"

#include "platform/auth/auth.h"
#include "node/transport/peer_security.h"
#include "node/transport/transport.h"
#include "platform/base/mem.h"
#include "platform/net/certificates.h"
#include "platform/tls/self_signed.h"

static bool send_whole(const cnk_transport *transport, const transport_rpc *t, const uint8_t *bytes, size_t len) {
    const struct iovec iov = {(void *)(uintptr_t)bytes, len};
    return len == 0 || transport->rt->io->net_ops->send(transport->rt->io->net, t->fd, &iov, 1) == (ssize_t)len;
}

static bool flush(const cnk_transport *transport, transport_rpc *t) {
    const bool sent = t->wire.out.error == 0 && send_whole(transport, t, t->wire.out.data, t->wire.out.len);
    t->wire.out.len = 0;
    return sent;
}

static int go_secure(transport_rpc *t, cnk_net_tls *tls, const char *host) {
    cnk_writer_growing(&t->wire.out, 0);
    t->shown = tls;
    t->tls = cnk_net_tls_provider(t->shown);
    const int rc = t->tls->session_new(cnk_net_tls_context(t->shown), &t->wire, &t->session);
    return rc || !host ? rc : t->tls->expect(t->session, host);
}

static int shake(const cnk_transport *transport, transport_rpc *t, chronik_error *err) {
    const int rc = t->tls->handshake(t->session, err);
    if (!flush(transport, t)) return CHRONIK_ECLOSED;
    if (rc) return rc;
    t->open = true;
    return t->say_len == 0 || cnk_transport_rpc_send(transport, t, t->say, t->say_len) ? 0 : CHRONIK_ECLOSED;
}

transport_rpc *cnk_transport_rpc_dialled(cnk_transport *transport, int fd, const char *host, cnk_channel channel) {
    cnk_net_tls *tls = NULL;
    if (channel != CNK_CHANNEL_CLEAR && cnk_transport_peer_tls_take(transport, channel, true, &tls) != 0) {
        transport->rt->io->net_ops->close(transport->rt->io->net, fd);
        return NULL;
    }

    transport_rpc *t = cnk_transport_rpc_open(transport, fd, cnk_transport_peer_tls_host(channel, host), tls);
    if (t) t->channel = channel;
    return t;
}

cnk_protection cnk_transport_rpc_protection(const transport_rpc *t) {
    cnk_protection protection = {.channel = t->channel};
    const uint8_t *der;
    const ssize_t len = t->channel == CNK_CHANNEL_KEYS ? t->tls->peer(t->session, &der) : 0;
    if (len > 0) protection.shown = cnk_tls_fingerprint(der, (size_t)len);
    return protection;
}

transport_rpc *cnk_transport_rpc_open(cnk_transport *transport, int fd, const char *host, cnk_net_tls *tls) {
    transport_rpc *t = cnk_calloc(1, sizeof *t);
    if (!t) {
        cnk_net_tls_drop(tls);
        transport->rt->io->net_ops->close(transport->rt->io->net, fd);
        return NULL;
    }
    t->fd = fd;
    t->dialled = host != NULL;
    if (!tls) return t;
    int rc = go_secure(t, tls, host);
    if (!rc) rc = shake(transport, t, NULL);
    if (rc == CHRONIK_EAGAIN) return t;
    cnk_transport_rpc_free(transport, t);
    return NULL;
}

void cnk_transport_rpc_free(const cnk_transport *transport, transport_rpc *t) {
    if (!t) return;
    if (t->session) t->tls->session_free(t->session);
    cnk_net_tls_drop(t->shown);
    cnk_writer_free(&t->wire.out);
    transport->rt->io->net_ops->close(transport->rt->io->net, t->fd);
    cnk_wipe(t, sizeof *t); /* it may have heard a secret */
    cnk_free(t);
}

bool cnk_transport_rpc_send(const cnk_transport *transport, transport_rpc *t, const uint8_t *bytes, size_t len) {
    if (!t->session) return send_whole(transport, t, bytes, len);
    if (t->open) return t->tls->write(t->session, bytes, len) == (ssize_t)len && flush(transport, t);
    if (len > sizeof t->say) return false;
    memcpy(t->say, bytes, len);
    t->say_len = len;
    return true;
}

static ssize_t receive(const cnk_transport *transport, const transport_rpc *t, void *to, size_t size) {
    const struct iovec iov = {to, size};
    const ssize_t n = transport->rt->io->net_ops->recv(transport->rt->io->net, t->fd, &iov, 1);
    return n == 0 ? CHRONIK_ECLOSED : n;
}

static ssize_t hear_secure(cnk_transport *transport, transport_rpc *t, chronik_error *err) {
    const int rc = t->open ? 0 : shake(transport, t, err);
    if (rc) return rc;
    const ssize_t n = t->tls->read(t->session, t->bytes + t->len, sizeof t->bytes - t->len);
    if (n > 0) t->len += (size_t)n;
    return n;
}

ssize_t cnk_transport_rpc_receive(cnk_transport *transport, transport_rpc *t, chronik_error *err) {
    ssize_t n;
    if (t->session) {
        n = t->wire.in_len > 0 ? 1 : receive(transport, t, t->in, sizeof t->in);
        if (n <= 0) return n;
        if (t->wire.in_len == 0) t->wire.in = t->in, t->wire.in_len = (size_t)n;
        return hear_secure(transport, t, err);
    }
    n = receive(transport, t, t->bytes + t->len, sizeof t->bytes - t->len);
    if (n <= 0) return n;
    if (!t->dialled && t->len == 0)
        t->channel = cnk_transport_peer_channel_of(transport, (cnk_text){(const char *)t->bytes, (size_t)n});
    if (t->channel == CNK_CHANNEL_CLEAR) {
        t->len += (size_t)n;
        return n;
    }
    memcpy(t->in, t->bytes, (size_t)n);
    t->wire.in = t->in;
    t->wire.in_len = (size_t)n;

    cnk_net_tls *tls;
    int rc = cnk_transport_peer_tls_take(transport, t->channel, false, &tls);
    if (!rc) rc = go_secure(t, tls, NULL);
    return rc ? rc : hear_secure(transport, t, err);
}
