/* The library's socket calls, on network.h. There is only non-blocking TCP over IPv4, and no name but localhost. */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>

#include "world/failures.h"
#include "world/network.h"
#include "world/scheduler.h"

enum { HANDSHAKE_NS = 200 * MICROSECOND };

int WRAP(getaddrinfo)(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **ret) {
    struct addrinfo numeric = *hints;
    numeric.ai_flags = (hints->ai_flags & AI_PASSIVE) | AI_NUMERICHOST | AI_NUMERICSERV;

    if (name && strcmp(name, "localhost") == 0 && !(hints->ai_flags & AI_NUMERICHOST)) name = "127.0.0.1";
    return getaddrinfo(name, service, &numeric, ret);
}

int WRAP(socket)(int family, int type, int protocol) {
    (void)protocol;
    if (family != AF_INET) return fail_with(EAFNOSUPPORT);

    CNK_ASSERT((type & ~SOCK_CLOEXEC) == (SOCK_STREAM | SOCK_NONBLOCK));
    return call_fails(FALLIBLE_SOCKET, EMFILE) ? -1 : world_socket();
}

int WRAP(setsockopt)(int fd, int level, int option, const int *value, socklen_t len) {
    (void)len;
    if (level == SOL_SOCKET && option == SO_RCVLOWAT) socket_set_low_water(fd, (size_t)*value);
    return 0;
}

int WRAP(bind)(int fd, const struct sockaddr_in *address, socklen_t len) {
    (void)len;
    (void)world_bind(fd, ntohs(address->sin_port));
    return 0;
}

int WRAP(listen)(int fd, int backlog) {
    (void)backlog;
    return call_fails(FALLIBLE_SOCKET, EADDRINUSE) ? -1 : world_listen(fd);
}

static int address_of(int port, struct sockaddr_in *ret_address, socklen_t *ret_len) {
    *ret_address = (struct sockaddr_in){AF_INET, htons((uint16_t)port), {htonl(INADDR_LOOPBACK)}, {0}};
    *ret_len = sizeof *ret_address;
    return 0;
}

int WRAP(getsockname)(int fd, struct sockaddr_in *ret_address, socklen_t *ret_len) {
    return address_of(socket_port(fd, false), ret_address, ret_len);
}

int WRAP(getpeername)(int fd, struct sockaddr_in *ret_address, socklen_t *ret_len) {
    return address_of(socket_port(fd, true), ret_address, ret_len);
}

int WRAP(accept4)(int listener, struct sockaddr_in *ret_address, socklen_t *ret_len, int flags) {
    (void)flags;
    const int fd = call_fails(FALLIBLE_SOCKET, EMFILE) ? -1 : world_accept(listener);
    if (fd >= 0) (void)WRAP(getpeername)(fd, ret_address, ret_len);
    return fd;
}

int WRAP(connect)(int fd, const struct sockaddr_in *address, socklen_t len) {
    (void)len;
    fiber_sleep(draw_delay(HANDSHAKE_NS));
    return call_fails(FALLIBLE_SOCKET, ENETUNREACH) ? -1 : world_connect(fd, ntohs(address->sin_port));
}

int WRAP(shutdown)(int fd, int how) {
    CNK_ASSERT(how == SHUT_RDWR);
    world_shutdown(fd);
    return 0;
}

static ssize_t transfer(int fd, const struct iovec *pieces, size_t count, bool sends) {
    ssize_t total = 0;
    fiber_preempt();
    if (call_fails(FALLIBLE_SOCKET, ECONNRESET)) return -1;

    for (const struct iovec *p = pieces; p < pieces + count; p++) {
        const ssize_t n = sends ? world_send(fd, p->iov_base, p->iov_len) : world_receive(fd, p->iov_base, p->iov_len);
        if (n < 0) return total > 0 ? total : n;

        total += n;
        if ((size_t)n < p->iov_len) break;
    }
    return total;
}

ssize_t WRAP(sendmsg)(int fd, const struct msghdr *message, int flags) {
    (void)flags;
    return transfer(fd, message->msg_iov, message->msg_iovlen, true);
}

ssize_t WRAP(readv)(int fd, const struct iovec *pieces, int count) {
    return transfer(fd, pieces, (size_t)count, false);
}
