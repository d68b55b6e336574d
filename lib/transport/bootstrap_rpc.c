/* See talk.h. */
#include "transport/bootstrap_rpc.h"

#include "base/mem.h"
#include "transport/conn.h"

static bool send_whole(const chronik_node *node, const node_talk *t, const uint8_t *bytes, size_t len) {
    const struct iovec iov = {(void *)(uintptr_t)bytes, len};
    return len == 0 || node->io->net_ops->send(node->io->net, t->fd, &iov, 1) == (ssize_t)len;
}

static bool flush(const chronik_node *node, node_talk *t) {
    const bool sent = t->wire.out.error == 0 && send_whole(node, t, t->wire.out.data, t->wire.out.len);
    t->wire.out.len = 0;
    return sent;
}

static int go_secure(chronik_node *node, node_talk *t, node_tls_use use, const char *host) {
    cnk_writer_growing(&t->wire.out, 0);
    t->shown = cnk_node_tls_take(node, use);
    t->tls = cnk_node_tls_provider(t->shown);
    const int rc = t->tls->session_new(cnk_node_tls_context(t->shown), &t->wire, &t->session);
    return rc || !host ? rc : t->tls->expect(t->session, host);
}

static int shake(const chronik_node *node, node_talk *t, chronik_error *err) {
    const int rc = t->tls->handshake(t->session, err);
    if (!flush(node, t)) return CHRONIK_ECLOSED;
    if (rc) return rc;
    t->open = true;
    return t->say_len == 0 || cnk_talk_say(node, t, t->say, t->say_len) ? 0 : CHRONIK_ECLOSED;
}

node_talk *cnk_talk_new(chronik_node *node, int fd, const char *host) {
    node_talk *t = cnk_calloc(1, sizeof *t);
    if (!t) {
        node->io->net_ops->close(node->io->net, fd);
        return NULL;
    }
    t->fd = fd;
    t->dialled = host != NULL;
    if (!host || !cnk_node_tls_has(node, NODE_TLS_DIALS)) return t;
    int rc = go_secure(node, t, NODE_TLS_DIALS, host);
    if (!rc) rc = shake(node, t, NULL);
    if (rc == CHRONIK_EAGAIN) return t;
    cnk_talk_free(node, t);
    return NULL;
}

void cnk_talk_free(const chronik_node *node, node_talk *t) {
    if (!t) return;
    if (t->session) t->tls->session_free(t->session);
    cnk_node_tls_drop(t->shown);
    cnk_writer_free(&t->wire.out);
    node->io->net_ops->close(node->io->net, t->fd);
    cnk_wipe(t, sizeof *t); /* it may have heard a secret */
    cnk_free(t);
}

bool cnk_talk_say(const chronik_node *node, node_talk *t, const uint8_t *bytes, size_t len) {
    if (!t->session) return send_whole(node, t, bytes, len);
    if (t->open) return t->tls->write(t->session, bytes, len) == (ssize_t)len && flush(node, t);
    if (len > sizeof t->say) return false;
    memcpy(t->say, bytes, len);
    t->say_len = len;
    return true;
}

static ssize_t receive(const chronik_node *node, const node_talk *t, void *to, size_t size) {
    const struct iovec iov = {to, size};
    const ssize_t n = node->io->net_ops->recv(node->io->net, t->fd, &iov, 1);
    return n == 0 ? CHRONIK_ECLOSED : n;
}

static ssize_t hear_secure(chronik_node *node, node_talk *t, chronik_error *err) {
    const int rc = t->open ? 0 : shake(node, t, err);
    if (rc) return rc;
    const ssize_t n = t->tls->read(t->session, t->bytes + t->len, sizeof t->bytes - t->len);
    if (n > 0) t->len += (size_t)n;
    return n;
}

ssize_t cnk_talk_hear(chronik_node *node, node_talk *t, chronik_error *err) {
    ssize_t n;
    if (t->session) {
        n = t->wire.in_len > 0 ? 1 : receive(node, t, t->in, sizeof t->in);
        if (n <= 0) return n;
        if (t->wire.in_len == 0) t->wire.in = t->in, t->wire.in_len = (size_t)n;
        return hear_secure(node, t, err);
    }
    n = receive(node, t, t->bytes + t->len, sizeof t->bytes - t->len);
    if (n <= 0) return n;
    if (t->dialled || t->len > 0 || !cnk_node_secure_begins(t->bytes, (size_t)n)) {
        t->len += (size_t)n;
        return n;
    }
    memcpy(t->in, t->bytes, (size_t)n);
    t->wire.in = t->in;
    t->wire.in_len = (size_t)n;
    const int rc = cnk_node_tls_has(node, NODE_TLS_NODES) ? go_secure(node, t, NODE_TLS_NODES, NULL) : CHRONIK_EPROTO;
    return rc ? rc : hear_secure(node, t, err);
}
