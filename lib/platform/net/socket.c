/* The bytes of a connection, whether Kafka's or HTTP's. What every request does is inline, in socket.h. */
#include "platform/net/socket.h"

int cnk_net_socket_open(cnk_net_socket *s, const chronik_io *io, const chronik_loop *loop, int fd,
                        void (*ready)(void *arg, unsigned events), void *arg) {
    *s = (cnk_net_socket){.fd = fd, .io = io, .loop = loop};
    return loop->ops->watch_new(loop->self, fd, ready, arg, &s->watch);
}

void cnk_net_socket_close(cnk_net_socket *s) {
    s->loop->ops->watch_free(s->loop->self, s->watch);
    s->io->net_ops->close(s->io->net, s->fd);
}
