/* See own_machine.h. An address is this machine's if a socket can be bound to it. Behind NAT none is, so nothing is refused there. */
#include "node/transport/own_machine.h"

#include <errno.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/bind.h"
#include "platform/conf/pattern.h"

typedef enum place { UNKNOWN, HERE, ELSEWHERE } place;

static place place_of(const chronik_io *io, const char *host) {
    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_address local;
    int fd;

    if (cnk_conf_is_loopback(host, strlen(host))) return HERE;
    if (io->net_ops->listen(io->net, host, 0, &why, &fd, &local) != 0)
        return why.sys_errno == EADDRNOTAVAIL ? ELSEWHERE : UNKNOWN;

    io->net_ops->close(io->net, fd);
    return HERE;
}

int cnk_transport_own_machine_check(const cnk_transport *transport, chronik_error *err) {
    const cnk_runtime *rt = transport->rt;
    const cnk_conf_peer *own = transport->peers, *end = own + rt->peer_count;

    /* node.id is compared with the directory itself. The names of a pattern may still have the addresses of former pods. */
    if (rt->identity.founding.stage != CNK_FOUND_BEGUN || cnk_conf_has_pattern(rt->conf) ||
        cnk_conf_source_of(rt->conf, CNK_CONF_NODE_ID) != CNK_CONF_FROM_DEFAULT)
        return 0;

    while (own < end && own->id != rt->identity.node_id) own++;
    if (own == end || place_of(rt->io, own->host) != ELSEWHERE) return 0;

    for (const cnk_conf_peer *other = transport->peers; other < end; other++)
        if (other->raft == own->raft && place_of(rt->io, other->host) == HERE)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s belongs to node %d, but cluster.peers has node %d on this machine (%s). Mount the "
                             "directory of node %d, or correct cluster.peers",
                             cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), (int)own->id, (int)other->id, other->host,
                             (int)other->id);
    return 0;
}
