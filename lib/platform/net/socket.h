/* A non-blocking socket on a loop. The loop's thread owns it. */
#ifndef CNK_NET_SOCKET_H
#define CNK_NET_SOCKET_H

#include <sys/uio.h>

#include <chronik/io.h>

typedef struct cnk_net_socket {
    int fd;
    unsigned watched; /* CHRONIK_WATCH_…: what it waits for */
    chronik_watch *watch;
    const chronik_io *io;
    const chronik_loop *loop;
} cnk_net_socket;

/* Takes the descriptor, and watches for nothing yet. ENOMEM: the descriptor stays the caller's. */
int cnk_net_socket_open(cnk_net_socket *socket, const chronik_io *io, const chronik_loop *loop, int fd,
                        void (*ready)(void *arg, unsigned events), void *arg);
/* Frees the watch and closes the descriptor. */
void cnk_net_socket_close(cnk_net_socket *socket);

/* Returns the number of bytes received, 0 if none are waiting, ECLOSED if the peer has closed, or the error of a broken
 * connection. */
static inline ssize_t cnk_net_socket_receive(const cnk_net_socket *s, void *to, size_t size) {
    const struct iovec iov = {to, size};
    const ssize_t n = s->io->net_ops->recv(s->io->net, s->fd, &iov, 1);
    return n == CHRONIK_EAGAIN ? 0 : n == 0 ? CHRONIK_ECLOSED : n;
}

/* Returns the number of bytes sent, 0 if the socket is full, or the error of a broken connection. */
static inline ssize_t cnk_net_socket_send(const cnk_net_socket *s, const struct iovec *iov, int count) {
    const ssize_t n = s->io->net_ops->send(s->io->net, s->fd, iov, count);
    return n == CHRONIK_EAGAIN ? 0 : n;
}

/* Sets the events that the socket waits for. It calls the loop only if they change. */
static inline void cnk_net_socket_watch(cnk_net_socket *s, unsigned events) {
    if (events == s->watched) return;
    s->watched = events;
    s->loop->ops->watch_set(s->loop->self, s->watch, events);
}

#endif
