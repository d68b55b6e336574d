/* A restore ends the nodes that made the backups, and their newer records are lost. So each of cluster.peers is asked first, on its port for
 * nodes, as an empty node would ask (cluster/found.h).
 *
 *   it answers              it lives if it has begun the store's cluster. Empty nodes that wait for their cluster do not hinder a restore
 *   it is silent            it lives: it is reading its log, or stands still
 *   it hangs up, with TLS   it lives if its Kafka port reacts at all. A node that waits accepts no clients
 *   the port is closed      it lives if its Kafka port answers: a restored node serves alone at first
 *
 * Owner: the thread that restores. */
#include "node/datadir/living.h"

#include <poll.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/cluster/found.h"
#include "replication/cluster/frame.h"

enum { CONNECT_MS = 1000, NODE_MS = 10000, KAFKA_MS = 3000, TALK_BYTES = 1024 };

/* Returns the answer's length so far, or ETIMEDOUT. 0: the other end has hung up. It reads on while the answer is a part of a frame. */
static ssize_t ask(const chronik_io *io, int fd, struct iovec question, int ms, bool framed,
                   uint8_t answer[TALK_BYTES]) {
    size_t len = 0, needed;
    cnk_frame frame;
    (void)io->net_ops->send(io->net, fd, &question, 1);
    do {
        if (poll(&(struct pollfd){fd, POLLIN, 0}, 1, ms) == 0) return CHRONIK_ETIMEDOUT;
        const ssize_t n = io->net_ops->recv(io->net, fd, &(struct iovec){answer + len, TALK_BYTES - len}, 1);
        if (n <= 0 && n != CHRONIK_EAGAIN) break;
        if (n > 0) len += (size_t)n;
    } while (len == 0 ||
             (framed && len < TALK_BYTES && cnk_frame_read(answer, len, &frame, &needed) == CHRONIK_EAGAIN));
    return (ssize_t)len;
}

/* As `ask`, for ApiVersions. Below 0 also if the port is closed. */
static ssize_t ask_as_client(const chronik_io *io, const cnk_conf_peer *peer) {
    uint8_t question[] = {0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0, 0}, answer[TALK_BYTES];
    int fd;
    const int rc = io->net_ops->connect(io->net, peer->host, peer->kafka, CONNECT_MS, NULL, &fd);
    if (rc) return rc;
    const ssize_t len = ask(io, fd, (struct iovec){question, sizeof question}, KAFKA_MS, false, answer);
    io->net_ops->close(io->net, fd);
    return len;
}

static bool lives(const cnk_recovery *r, const cnk_conf_peer *peer) {
    const chronik_io *io = r->io;
    uint8_t question[TALK_BYTES], answer[TALK_BYTES];
    cnk_found_say says = {.bits = CNK_FOUND_ALWAYS}; /* so that a node with a secret answers, too */
    cnk_writer w;
    cnk_frame frame;
    size_t needed;
    int fd;
    const int rc = io->net_ops->connect(io->net, peer->host, peer->raft, CONNECT_MS, NULL, &fd);
    if (rc) return rc == CHRONIK_ECLOSED && ask_as_client(io, peer) > 0;
    cnk_writer_fixed(&w, question, sizeof question);
    cnk_frame_begin(&w);
    cnk_found_write(&says, &w);
    cnk_frame_end(&w, CNK_FRAME_FOUND, 1, 0);
    const ssize_t len = ask(io, fd, (struct iovec){question, w.len}, NODE_MS, true, answer);
    io->net_ops->close(io->net, fd);
    if (len < 0) return true;
    if (cnk_frame_read(answer, (size_t)len, &frame, &needed) == 0 && frame.type == CNK_FRAME_FOUND &&
        cnk_found_read(&frame.head, &says) == 0)
        return says.founding.stage == CNK_FOUND_BEGUN &&
               !cnk_backup_has_other_owner(r->store.ops, r->store.self, &says.founding.cluster_id);
    return (cnk_conf_int(r->conf, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL) && ask_as_client(io, peer) >= 0;
}

int cnk_datadir_living_check(const cnk_recovery *r, chronik_error *err) {
    cnk_conf_peer *peers = cnk_calloc(CNK_CONF_PEERS_MAX, sizeof *peers);
    size_t count = 0;
    int rc = 0;
    if (!peers) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (cnk_conf_peers(r->conf, peers, CNK_CONF_PEERS_MAX, &count, NULL)) count = 0; /* no node runs with that list */
    for (size_t i = 0; !rc && i < count; i++)
        if (lives(r, &peers[i]))
            rc = cnk_error(err, CHRONIK_EBUSY, 0,
                           "node %d still runs, at %.40s:%u. A restore would end it, and lose its newer records. For a "
                           "lost disk, start this node empty, and run 'chronikd cluster replace-node' on another. See "
                           "chronik-recovery(7)",
                           (int)peers[i].id, peers[i].host, (unsigned)peers[i].kafka);
    cnk_free(peers);
    return rc;
}
