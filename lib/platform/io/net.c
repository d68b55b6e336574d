/* Sockets by POSIX calls. Everything is non-blocking and close-on-exec; a send never raises SIGPIPE. Any thread.
 *
 * A forked child has the same sockets until it ends or closes them. So ours are shut down before they are closed: peers see the end, and
 * the port of a listener may be taken again. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "platform/base/error.h"
#include "platform/base/port.h"
#include "platform/io/low_water.h"
#include "platform/io/posix.h"
#include "platform/io/unsent.h"

enum { BACKLOG = 1024, IOV_LIMIT = 1024, ACCEPT_TRIES = 16 };

typedef union any_address {
    struct sockaddr sa;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_storage room;
} any_address;

static bool flags_set(int fd) {
    const int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0;
}

#ifdef CNK_LINUX
static int socket_new(int family) { return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); }

static int socket_accept(int fd, struct sockaddr *peer, socklen_t *len) {
    return accept4(fd, peer, len, SOCK_NONBLOCK | SOCK_CLOEXEC);
}
#else
/* Takes a new socket, or -1. Returns it, or -1 with errno. */
static int with_flags(int fd) {
    if (fd < 0 || flags_set(fd)) return fd;
    const int e = errno;
    close(fd);
    errno = e;
    return -1;
}

static int socket_new(int family) { return with_flags(socket(family, SOCK_STREAM, 0)); }

static int socket_accept(int fd, struct sockaddr *peer, socklen_t *len) { return with_flags(accept(fd, peer, len)); }
#endif

/* A link-local address means nothing without its link. */
static void scope_add(chronik_address *to, uint32_t scope) {
    char name[IF_NAMESIZE];
    size_t len = strlen(to->host);
    if (if_indextoname(scope, name))
        snprintf(to->host + len, sizeof to->host - len, "%%%s", name);
    else
        snprintf(to->host + len, sizeof to->host - len, "%%%u", (unsigned)scope);
}

/* Numeric text; an IPv4 address that came through a dual-stack socket is shown as IPv4. */
static void address_set(chronik_address *to, const any_address *from) {
    memset(to, 0, sizeof *to);
    if (from->sa.sa_family == AF_INET) {
        inet_ntop(AF_INET, &from->v4.sin_addr, to->host, sizeof to->host);
        to->port = ntohs(from->v4.sin_port);
    } else if (from->sa.sa_family == AF_INET6) {
        if (IN6_IS_ADDR_V4MAPPED(&from->v6.sin6_addr))
            inet_ntop(AF_INET, &from->v6.sin6_addr.s6_addr[12], to->host, sizeof to->host);
        else
            inet_ntop(AF_INET6, &from->v6.sin6_addr, to->host, sizeof to->host);
        if (IN6_IS_ADDR_LINKLOCAL(&from->v6.sin6_addr) && from->v6.sin6_scope_id) scope_add(to, from->v6.sin6_scope_id);
        to->port = ntohs(from->v6.sin6_port);
    }
}

/* A listening socket at one address, or -1 with errno. */
static int listen_at(const struct sockaddr *address, socklen_t len, bool dual, any_address *ret_local) {
    int fd = cnk_descriptors_raise(socket_new(address->sa_family));
    if (fd < 0) return -1;
    int on = 1, v6only = dual ? 0 : 1;
    socklen_t local_len = sizeof *ret_local;
    bool ok = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0;
    if (ok && address->sa_family == AF_INET6)
        ok = setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &v6only, sizeof v6only) == 0;
    ok = ok && bind(fd, address, len) == 0 && listen(fd, BACKLOG) == 0 &&
         getsockname(fd, &ret_local->sa, &local_len) == 0;
    if (ok) return fd;
    int e = errno;
    close(fd);
    errno = e;
    return -1;
}

static int listen_fail(chronik_error *err, const char *host, uint16_t port) {
    int e = errno;
    const char *shown = *host ? host : "*";
    if (e == EADDRINUSE)
        return cnk_error(err, CHRONIK_EBUSY, e,
                         "%s:%u is in use by another process. Choose another port, or 0 "
                         "for any free one",
                         shown, port);
    return cnk_error(err, cnk_error_from_errno(e), e, "cannot listen on %s:%u", shown, port);
}

/* All addresses: one IPv6 socket that takes IPv4 too; IPv4 alone where the machine has no IPv6. */
static int listen_all(uint16_t port, any_address *ret_local) {
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_ANY_INIT};
    int fd = listen_at((const struct sockaddr *)&v6, sizeof v6, true, ret_local);
    if (fd >= 0 || (errno != EAFNOSUPPORT && errno != EADDRNOTAVAIL && errno != EPROTONOSUPPORT)) return fd;
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_ANY)}};
    return listen_at((const struct sockaddr *)&v4, sizeof v4, false, ret_local);
}

static int net_listen(void *self, const char *host, uint16_t port, chronik_error *err, int *ret_fd,
                      chronik_address *ret_local) {
    any_address local;
    memset(&local, 0, sizeof local);
    int fd = -1;
    if (*host == '\0' || strcmp(host, "*") == 0) {
        fd = listen_all(port, &local);
    } else {
        char service[8];
        snprintf(service, sizeof service, "%u", port);
        struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
        struct addrinfo *found = NULL;
        int rc = getaddrinfo(host, service, &hints, &found);
        const bool may_pass = rc == EAI_AGAIN || rc == EAI_SYSTEM || rc == EAI_MEMORY; /* so the option may be right */
        if (rc != 0)
            return cnk_error(err, may_pass ? CHRONIK_EIO : CHRONIK_EINVAL, 0, "cannot listen on %s: %s", host,
                             gai_strerror(rc));
        for (const struct addrinfo *a = found; a && fd < 0; a = a->ai_next)
            fd = listen_at(a->ai_addr, a->ai_addrlen, false, &local);
        int e = errno;
        freeaddrinfo(found);
        errno = e;
    }
    if (fd < 0) return listen_fail(err, host, port);
    address_set(ret_local, &local);
    *ret_fd = cnk_descriptors_note(self, fd);
    return 0;
}

/* Errors of the connection that waited, not of the listener: the next one may be well (accept(2), "Error handling"). */
static bool accept_error_passes(int e) {
    switch (e) {
    case EINTR:
    case ECONNABORTED:
    case EPROTO:
    case ENETDOWN:
    case ENOPROTOOPT:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case EOPNOTSUPP:
    case ENETUNREACH:
    case ETIMEDOUT:
#ifdef ENONET
    case ENONET:
#endif
    case EPERM: return true; /* a firewall's */
    default: return false;
    }
}

static void tune(int fd) {
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on); /* finds peers that went without a word */
#ifdef SO_NOSIGPIPE
    (void)setsockopt(fd, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on);
#endif
}

static int net_accept(void *self, int fd, int *ret_fd, chronik_address *ret_local, chronik_address *ret_peer) {
    for (int i = 0; i < ACCEPT_TRIES; i++) {
        any_address peer, local;
        memset(&peer, 0, sizeof peer);
        memset(&local, 0, sizeof local);
        socklen_t peer_len = sizeof peer, local_len = sizeof local;
        int made = cnk_descriptors_raise(socket_accept(fd, &peer.sa, &peer_len));
        if (made < 0 && accept_error_passes(errno)) continue;
        if (made < 0) /* EMFILE and the like are EIO: the caller rests for a while */
            return errno == EAGAIN || errno == EWOULDBLOCK ? CHRONIK_EAGAIN : cnk_error_from_errno(errno);
        tune(made);
        (void)getsockname(made, &local.sa, &local_len);
        address_set(ret_local, &local);
        address_set(ret_peer, &peer);
        *ret_fd = cnk_descriptors_note(self, made);
        return 0;
    }
    return CHRONIK_EAGAIN; /* the listener is still readable: the loop comes back */
}

/* 0, or the errno of it. */
static int connect_to(int fd, const struct sockaddr *address, socklen_t len, int timeout_ms) {
    struct pollfd wait = {fd, POLLOUT, 0};
    int code = 0;
    socklen_t size = sizeof code;
    if (connect(fd, address, len) == 0) return 0;
    if (errno != EINPROGRESS) return errno;
    const int n = poll(&wait, 1, timeout_ms);
    if (n <= 0) return n == 0 ? ETIMEDOUT : errno;
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &code, &size) == 0 ? code : errno;
}

static int net_connect(void *self, const char *host, uint16_t port, int timeout_ms, chronik_error *err, int *ret_fd) {
    char service[8];
    snprintf(service, sizeof service, "%u", port);
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM}, *found = NULL;
    int e = EHOSTUNREACH, rc = getaddrinfo(host, service, &hints, &found);
    if (rc != 0) return cnk_error(err, CHRONIK_EINVAL, 0, "%s: %s", host, gai_strerror(rc));
    for (const struct addrinfo *a = found; a && e != 0; a = a->ai_next) {
        int fd = cnk_descriptors_note(self, cnk_descriptors_raise(socket_new(a->ai_family)));
        if (fd < 0) {
            e = errno;
            continue;
        }
        e = connect_to(fd, a->ai_addr, a->ai_addrlen, timeout_ms);
        if (e != 0) {
            cnk_descriptors_close(self, fd);
            continue;
        }
        tune(fd);
        *ret_fd = fd;
    }
    freeaddrinfo(found);
    if (e == 0) return 0;
    rc = e == ECONNREFUSED ? CHRONIK_ECLOSED : e == ETIMEDOUT ? CHRONIK_ETIMEDOUT : CHRONIK_EIO;
    return cnk_error(err, rc, e, "cannot connect to %s:%u", host, port);
}

int cnk_socket_adopt(int fd, chronik_error *err, chronik_address *ret_local, chronik_address *ret_peer) {
    any_address peer, local;
    memset(&peer, 0, sizeof peer);
    memset(&local, 0, sizeof local);
    socklen_t peer_len = sizeof peer, local_len = sizeof local;
    int type = 0;
    socklen_t type_len = sizeof type;
    if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &type_len) || type != SOCK_STREAM)
        return cnk_error(err, CHRONIK_EINVAL, 0, "descriptor %d is no stream socket", fd);
    if (getpeername(fd, &peer.sa, &peer_len)) return cnk_error(err, CHRONIK_EINVAL, errno, "socket %d", fd);
    if (!flags_set(fd)) return cnk_error(err, CHRONIK_EIO, errno, "socket %d", fd);
    (void)getsockname(fd, &local.sa, &local_len);
    tune(fd);
    address_set(ret_local, &local);
    address_set(ret_peer, &peer);
    return 0;
}

static ssize_t moved(ssize_t n) {
    if (n >= 0) return n;
    if (errno == EAGAIN || errno == EWOULDBLOCK) return CHRONIK_EAGAIN;
    return errno == ENOMEM || errno == ENOBUFS ? CHRONIK_ENOMEM : CHRONIK_ECLOSED;
}

static ssize_t net_recv(void *self, int fd, const struct iovec *iov, int iov_count) {
    (void)self;
    ssize_t n;
    do n = readv(fd, iov, iov_count < IOV_LIMIT ? iov_count : IOV_LIMIT);
    while (n < 0 && errno == EINTR);
    return moved(n);
}

static ssize_t net_send(void *self, int fd, const struct iovec *iov, int iov_count) {
    (void)self;
    struct msghdr message;
    memset(&message, 0, sizeof message);
    message.msg_iov = (struct iovec *)(uintptr_t)iov;                               /* sendmsg does not write to it */
    message.msg_iovlen = (uint16_t)(iov_count < IOV_LIMIT ? iov_count : IOV_LIMIT); /* fits int and size_t */
    ssize_t n;
    do n = sendmsg(fd, &message, MSG_NOSIGNAL);
    while (n < 0 && errno == EINTR);
    return moved(n);
}

static void net_close(void *self, int fd) {
    if (fd >= 0) (void)shutdown(fd, SHUT_RDWR);
    cnk_descriptors_close(self, fd);
}

bool cnk_socket_set_low_water(const chronik_io *io, int fd, int bytes) {
#ifdef __linux__
    return io->net_ops == &cnk_posix_net_ops && setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes) == 0;
#else
    (void)io;
    (void)fd;
    (void)bytes;
    return false;
#endif
}

void cnk_socket_discard_unsent(const chronik_io *io, int fd) {
    const struct linger none = {.l_onoff = 1};
    if (io->net_ops == &cnk_posix_net_ops) (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof none);
}

const chronik_net_ops cnk_posix_net_ops = {
    .size = sizeof(chronik_net_ops),
    .listen = net_listen,
    .accept = net_accept,
    .recv = net_recv,
    .send = net_send,
    .close = net_close,
    .connect = net_connect,
};
