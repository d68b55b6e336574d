/* TLS between a socket and its user. To the user a secure connection is a socket on a loop: the tables below are what it
 * moves plaintext through, and what tells it when it can.
 *
 *     socket ─► in ─► session ─► receive ─► the user
 *     socket ◄─ out ◄─ session ◄─ deliver ◄─ the user
 *
 *     HANDSHAKE ◄──bytes──► a job of the lane `compute` ──► OPEN ──► BROKEN: over, or not what it should be; the user closes it
 *
 * A client's stream also breaks when its authority has left the truststore, before it moves another byte.
 *
 * While a job works on the session, nobody else touches it, nor the socket. Memory lives until job and message are over.
 * Threads: all is the shard's, but the session and the wire while a job has them. */
#include "platform/net/tls_stream.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/io/low_water.h"
#include "platform/net/certificates.h"
#include "platform/net/tls_expect.h"

enum {
    IN_BYTES = 64 << 10,         /* ciphertext received at a time */
    SEAL_BYTES = 224 << 10,      /* sealed before it is sent; with one more record it fits a buffer of 256 KiB */
    READ_BYTES = 256 << 10,      /* plaintext given in one go; the rest after the others */
    KEPT_BYTES = 32 << 10,       /* of the buffer for sending, while nothing is sent */
    PIECE_BYTES = 4096,          /* smaller pieces share a record */
    FILLS_MAX = 8,               /* in one go, too: records without plaintext would keep the thread for ever */
    UNSENT_MAX = 2 * SEAL_BYTES, /* more is alerts that the peer provokes and does not read */
    RECORD_HANDSHAKE = 22,       /* the first bytes of a TLS connection */
    RECORD_VERSION = 3
};

enum {
    GATHER_BYTES_MIN = 4 << 10,
    GATHER_BYTES_MAX = 48 << 10, /* for more, Linux would resize the socket's buffer */
    GATHER_NS = 2000000
};

struct cnk_net_tls_stream {
    chronik_io io;
    chronik_loop loop;
    cnk_net_tls_group *group;
    const chronik_io *under;
    const chronik_loop *under_loop;
    int fd;
    chronik_watch *watch;
    unsigned watched; /* on the socket */
    unsigned wanted;  /* by the user */
    void (*ready)(void *arg, unsigned events);
    void *ready_arg;
    cnk_net_tls *shown;
    cnk_net_tls_use use;
    uint64_t generation;         /* of the certificates that last trusted the other side */
    const cnk_tls_provider *tls; /* its */
    cnk_tls_session *session;
    cnk_tls_wire wire;
    size_t out_sent;    /* of wire.out */
    size_t undecrypted; /* ciphertext that the session has taken since it last gave plaintext */
    chronik_timer *gather_timer;
    bool gathers; /* the socket's low-water mark is raised */
    enum { HANDSHAKE, OPEN, BROKEN } state;
    chronik_job job;
    int result; /* the job's */
    chronik_error why;
    chronik_post again; /* there may be plaintext that no socket tells of */
    bool begins;        /* a client's handshake needs nothing received */
    bool working, posted, held;
    atomic_bool closed; /* the job reads it too */
    char peer[64];      /* for the log; "": the user names the other side itself */
    uint8_t in[IN_BYTES];
};

static void let_go(cnk_net_tls_stream *s) {
    if (!s->closed || s->working || s->posted || s->held) return;
    cnk_net_tls_group *group = s->group;
    s->tls->session_free(s->session);
    cnk_net_tls_drop(s->shown);
    cnk_writer_free(&s->wire.out);
    cnk_free(s);
    group->count--;
    group->freed(group->arg);
}

/* ---- the socket -------------------------------------------------------------------------------------------------- */

/* Sends what is sealed. Whether all of it is gone. */
static bool send_sealed(cnk_net_tls_stream *s) {
    cnk_writer *out = &s->wire.out;
    while (s->out_sent < out->len) {
        const struct iovec iov = {out->data + s->out_sent, out->len - s->out_sent};
        const ssize_t n = s->under->net_ops->send(s->under->net, s->fd, &iov, 1);
        if (n < 0 && n != CHRONIK_EAGAIN) s->state = BROKEN;
        if (n <= 0) return false;
        s->out_sent += (size_t)n;
    }
    s->out_sent = out->len = 0;
    return true;
}

/* The same where nothing follows at once: a large buffer is given back. */
static bool flush(cnk_net_tls_stream *s) {
    if (!send_sealed(s)) return false;
    if (s->wire.out.capacity > KEPT_BYTES) cnk_writer_free(&s->wire.out);
    return true;
}

/* Receives where all has been read. False: there is nothing, or nothing more will come. */
static bool fill(cnk_net_tls_stream *s) {
    const struct iovec iov = {s->in, sizeof s->in};
    if (s->wire.in_len > 0) return true;
    const ssize_t n = s->under->net_ops->recv(s->under->net, s->fd, &iov, 1);
    if (n <= 0 && n != CHRONIK_EAGAIN) s->state = BROKEN;
    if (n <= 0) return false;
    s->wire.in = s->in;
    s->wire.in_len = (size_t)n;
    return true;
}

static void watch(cnk_net_tls_stream *s) {
    const bool unsent = !s->working && s->wire.out.len > 0; /* the wire is the job's while it works */
    unsigned events = s->state == OPEN ? s->wanted : s->state == HANDSHAKE ? (unsigned)CHRONIK_WATCH_READ : 0u;
    if (unsent && s->state != BROKEN) events |= CHRONIK_WATCH_WRITE;
    if (s->working) events = 0;
    if (events == s->watched || s->closed) return;
    s->watched = events;
    s->under_loop->ops->watch_set(s->under_loop->self, s->watch, events);
}

/* The user may close the connection in there, which it may not from within its own calls: then by message. */
static void tell(cnk_net_tls_stream *s, unsigned events) {
    if (events & (s->wanted | (unsigned)CHRONIK_WATCH_FAILED)) s->ready(s->ready_arg, events);
}

static void run_again(chronik_post *post) {
    cnk_net_tls_stream *s = CNK_CONTAINER(post, cnk_net_tls_stream, again);
    s->posted = false;
    s->held = true; /* lives, though the user may close it */
    if (!s->closed) tell(s, s->state == BROKEN ? CHRONIK_WATCH_READ | CHRONIK_WATCH_WRITE : CHRONIK_WATCH_READ);
    s->held = false;
    let_go(s);
}

static void look_again(cnk_net_tls_stream *s) {
    if (s->posted) return;
    s->posted = true;
    s->again.run = run_again;
    s->under_loop->ops->defer(s->under_loop->self, &s->again);
}

/* ---- gathering --------------------------------------------------------------------------------------------------- */

static void gather_end(void *arg) {
    cnk_net_tls_stream *s = arg;
    if (!s->gathers) return;

    s->gathers = false;
    s->under_loop->ops->timer_set(s->under_loop->self, s->gather_timer, UINT64_MAX);
    if (cnk_socket_set_low_water(s->under, s->fd, 1)) return;

    s->state = BROKEN; /* a short message would never be noticed */
    look_again(s);
}

/* librdkafka sends a request as many small records, and each would wake the loop. Ciphertext is longer than its plaintext, so
 * the request's last record always reaches the mark. The timer is for a peer that waits for TCP's acknowledgement, which Linux
 * may delay until the bytes are read, and lets the user see a slow peer's progress. */
void cnk_net_tls_stream_expect(cnk_net_tls_stream *s, size_t bytes) {
    const chronik_loop *loop = s->under_loop;
    if (s->state != OPEN || bytes < s->undecrypted + GATHER_BYTES_MIN) return;
    if (!s->gather_timer && loop->ops->timer_new(loop->self, gather_end, s, &s->gather_timer) != 0) return;

    const size_t coming = bytes - s->undecrypted;
    if (!cnk_socket_set_low_water(s->under, s->fd, coming < GATHER_BYTES_MAX ? (int)coming : GATHER_BYTES_MAX)) return;

    s->gathers = true;
    loop->ops->timer_set(loop->self, s->gather_timer, loop->ops->now_ns(loop->self) + GATHER_NS);
}

/* ---- the handshake ----------------------------------------------------------------------------------------------- */

static int64_t shake(chronik_job *job) {
    cnk_net_tls_stream *s = CNK_CONTAINER(job, cnk_net_tls_stream, job);
    if (s->closed) return CHRONIK_JOB_DONE; /* else a storm would queue jobs, and their memory, without end */
    s->result = s->tls->handshake(s->session, &s->why);
    return CHRONIK_JOB_DONE;
}

static void shaken(chronik_job *job) {
    cnk_net_tls_stream *s = CNK_CONTAINER(job, cnk_net_tls_stream, job);
    s->working = false;
    if (s->closed) {
        let_go(s);
        return;
    }
    (void)flush(s); /* an alert, too */
    if (s->result == 0 && s->state == HANDSHAKE) s->state = OPEN;
    if (s->result != 0 && s->result != CHRONIK_EAGAIN) {
        s->state = BROKEN;
        char what[sizeof s->why.text + 128];
        snprintf(what, sizeof what, "the TLS handshake with %s has failed: %s", s->peer, s->why.text);
        s->group->refused(s->group->arg, s->peer[0] ? what : s->why.text);
    }
    if (s->state != HANDSHAKE) look_again(s);
    watch(s);
}

static void shake_on(cnk_net_tls_stream *s) {
    if (s->working || (!s->begins && !fill(s))) return;
    s->begins = false;
    s->working = true;
    s->job = (chronik_job){.loop = s->under_loop, .step = shake, .done = shaken};
    s->under->jobs_ops->submit(s->under->jobs, CHRONIK_LANE_COMPUTE, &s->job);
}

static void on_socket(void *arg, unsigned events) {
    cnk_net_tls_stream *s = arg;
    if (events & CHRONIK_WATCH_FAILED) {
        tell(s, events);
        return;
    }
    if (s->working) return; /* the last one before the watch was off */
    const bool sent = flush(s);
    if (s->state == HANDSHAKE && (events & CHRONIK_WATCH_READ)) shake_on(s);
    watch(s);
    if (s->state == BROKEN) events = CHRONIK_WATCH_READ | CHRONIK_WATCH_WRITE; /* which finds it out */
    if (s->state == HANDSHAKE) return;
    if (!sent && s->state == OPEN) events &= ~(unsigned)CHRONIK_WATCH_WRITE;
    if (events & s->wanted) tell(s, events & s->wanted);
}

/* Links between nodes stay. The cluster's secret guards them, and nodes get a new authority at different times. */
static void check_authority(cnk_net_tls_stream *s) {
    cnk_net_certificates *certificates = s->group->certificates;
    if (!certificates) return;
    const uint64_t generation = cnk_net_certificates_generation(certificates);
    if (generation == s->generation || s->state != OPEN) return;
    s->generation = generation;
    if (s->use == CNK_NET_TLS_NODES || s->use == CNK_NET_TLS_DIALS) return;
    const uint8_t *der;
    cnk_net_tls *now = cnk_net_tls_take(certificates, s->use);
    const bool trusted = cnk_net_tls_provider(now) == s->tls
                             ? s->tls->still_trusts(cnk_net_tls_context(now), s->session)
                             : s->tls->peer(s->session, &der) == 0;
    cnk_net_tls_drop(now);
    if (trusted) return;
    char what[sizeof s->peer + 80];
    snprintf(what, sizeof what, "the authority of the certificate of %s has left the truststore", s->peer);
    s->state = BROKEN;
    s->group->refused(s->group->arg, what);
}

/* ---- the loop and the network, as the user sees them ---------------------------------------------------------------- */

static int watch_new(void *self, int fd, void (*ready)(void *arg, unsigned events), void *arg,
                     chronik_watch **ret_watch) {
    cnk_net_tls_stream *s = self;
    const int rc = s->under_loop->ops->watch_new(s->under_loop->self, fd, on_socket, s, &s->watch);
    if (rc) return rc;
    s->ready = ready;
    s->ready_arg = arg;
    *ret_watch = self; /* the loop knows it anyway */
    if (s->state == HANDSHAKE && (s->begins || s->wire.in_len > 0)) shake_on(s);
    watch(s);
    return 0;
}

static void watch_set(void *self, chronik_watch *ignored, unsigned events) {
    cnk_net_tls_stream *s = self;
    (void)ignored;
    const unsigned more = events & ~s->wanted;
    s->wanted = events;
    if ((s->state == OPEN && (more & CHRONIK_WATCH_READ)) || (s->state == BROKEN && more)) look_again(s);
    watch(s);
}

static void watch_free(void *self, chronik_watch *ignored) {
    cnk_net_tls_stream *s = self;
    (void)ignored;
    if (s->watch) s->under_loop->ops->watch_free(s->under_loop->self, s->watch);
    s->watch = NULL;

    gather_end(s);
    if (s->gather_timer) s->under_loop->ops->timer_free(s->under_loop->self, s->gather_timer);
    s->gather_timer = NULL;
}

static ssize_t decrypt(cnk_net_tls_stream *s, void *to, size_t len) {
    const size_t before = s->wire.in_len;
    const ssize_t n = s->tls->read(s->session, to, len);
    s->undecrypted = n > 0 ? 0 : s->undecrypted + before - s->wire.in_len;
    return n;
}

static ssize_t receive(void *self, int fd, const struct iovec *iov, int iov_count) {
    cnk_net_tls_stream *s = self;
    const size_t room = iov->iov_len < READ_BYTES ? iov->iov_len : READ_BYTES;
    size_t done = 0;
    int fills = 0;
    (void)fd;
    (void)iov_count; /* cnk_net_socket_receive gives one */
    check_authority(s);
    gather_end(s);
    while (s->state == OPEN && done < room) {
        const ssize_t n = decrypt(s, (uint8_t *)iov->iov_base + done, room - done);
        if (n > 0)
            done += (size_t)n;
        else if (n != CHRONIK_EAGAIN || s->wire.out.len > UNSENT_MAX)
            s->state = BROKEN;
        else if (fills++ == FILLS_MAX || !fill(s))
            break;
        else if (s->wire.in_len < IN_BYTES)
            fills = FILLS_MAX; /* the socket is empty, and its watch tells when that changes */
    }
    if (done == room || (done > 0 && s->state == BROKEN)) look_again(s);
    return done > 0 ? (ssize_t)done : s->state == BROKEN ? CHRONIK_ECLOSED : CHRONIK_EAGAIN;
}

/* Seals up to a record: one large piece, or several small ones together. The bytes taken; negative: no. */
static ssize_t seal(cnk_net_tls_stream *s, const struct iovec *iov, int count, size_t skip) {
    uint8_t together[CNK_TLS_RECORD_BYTES];
    size_t len = 0;
    if (iov->iov_len - skip >= PIECE_BYTES)
        return s->tls->write(s->session, (const uint8_t *)iov->iov_base + skip, iov->iov_len - skip);
    for (int i = 0; i < count && len < sizeof together; i++, skip = 0) {
        const size_t left = iov[i].iov_len - skip, room = sizeof together - len, n = left < room ? left : room;
        memcpy(together + len, (const uint8_t *)iov[i].iov_base + skip, n);
        len += n;
    }
    return s->tls->write(s->session, together, len);
}

/* At once: a buffer that grows record by record is copied again and again. Without memory, sealing fails. */
static void make_room(cnk_net_tls_stream *s, const struct iovec *iov, int count) {
    size_t all = 0;
    for (int i = 0; i < count && all < SEAL_BYTES; i++) all += iov[i].iov_len;
    if (s->wire.out.len == 0) (void)cnk_writer_reserve(&s->wire.out, all < SEAL_BYTES ? all : SEAL_BYTES);
}

static ssize_t deliver(void *self, int fd, const struct iovec *iov, int count) {
    cnk_net_tls_stream *s = self;
    size_t done = 0, skip = 0;
    (void)fd;
    if (s->state == HANDSHAKE) return CHRONIK_EAGAIN;
    check_authority(s);
    if (s->state == OPEN) make_room(s, iov, count);
    while (s->state == OPEN && count > 0) {
        if (s->wire.out.len >= SEAL_BYTES && !send_sealed(s)) break;
        const ssize_t n = seal(s, iov, count, skip);
        if (n <= 0) {
            s->state = BROKEN;
            break;
        }
        done += (size_t)n;
        for (skip += (size_t)n; count > 0 && skip >= iov->iov_len; count--) skip -= iov++->iov_len;
    }
    (void)flush(s);
    watch(s);
    return s->state == BROKEN ? CHRONIK_ECLOSED : done > 0 ? (ssize_t)done : CHRONIK_EAGAIN;
}

static void end(void *self, int fd) {
    cnk_net_tls_stream *s = self;
    if (!s->working && s->state == OPEN) s->tls->end(s->session);
    if (!s->working) (void)flush(s);
    s->closed = true;
    s->under->net_ops->close(s->under->net, fd);
    let_go(s);
}

static const chronik_loop_ops loop_ops = {
    .size = sizeof loop_ops, .watch_new = watch_new, .watch_set = watch_set, .watch_free = watch_free};
static const chronik_net_ops net_ops = {.size = sizeof net_ops, .recv = receive, .send = deliver, .close = end};

/* ---- opening ----------------------------------------------------------------------------------------------------- */

/* Without a context it takes that of the use. */
static int stream_new(cnk_net_tls_group *group, int fd, cnk_net_tls_use use, cnk_net_tls *context, const char *host,
                      const char *peer, cnk_text first, cnk_net_tls_stream **ret_secure) {
    if (first.len > IN_BYTES) return CHRONIK_EPROTO;
    cnk_net_tls_stream *s = cnk_malloc(sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    memset(s, 0, offsetof(cnk_net_tls_stream, in));
    s->io = (chronik_io){.size = sizeof s->io, .net_ops = &net_ops, .net = s};
    s->loop = (chronik_loop){&loop_ops, s};
    s->group = group;
    s->under = group->io;
    s->under_loop = group->loop;
    s->fd = fd;
    s->use = use;
    s->generation = context ? 0 : cnk_net_certificates_generation(group->certificates);
    s->shown = context ? cnk_net_tls_hold(context) : cnk_net_tls_take(group->certificates, use);
    s->tls = cnk_net_tls_provider(s->shown);
    snprintf(s->peer, sizeof s->peer, "%s", peer);
    cnk_writer_growing(&s->wire.out, 0);
    int rc = s->tls->session_new(cnk_net_tls_context(s->shown), &s->wire, &s->session);
    if (!rc && host) rc = s->tls->expect(s->session, host);
    if (rc) {
        s->tls->session_free(s->session);
        cnk_net_tls_drop(s->shown);
        cnk_free(s);
        return rc;
    }
    s->begins = host != NULL;
    if (first.len > 0) memcpy(s->in, first.p, first.len);
    s->wire.in = s->in;
    s->wire.in_len = first.len;
    group->count++;
    *ret_secure = s;
    return 0;
}

int cnk_net_tls_stream_new(cnk_net_tls_group *group, int fd, cnk_net_tls_use use, const char *peer, cnk_text first,
                           cnk_net_tls_stream **ret_stream) {
    return stream_new(group, fd, use, NULL, NULL, peer, first, ret_stream);
}

int cnk_net_tls_stream_of_node(cnk_net_tls_group *group, int fd, cnk_net_tls *context, const char *host,
                               const char *peer, cnk_text first, cnk_net_tls_stream **ret_stream) {
    return stream_new(group, fd, host ? CNK_NET_TLS_DIALS : CNK_NET_TLS_NODES, context, host, peer, first, ret_stream);
}

int cnk_net_tls_stream_dial(cnk_net_tls_group *group, int fd, cnk_net_tls *context, const char *host,
                            cnk_net_tls_stream **ret_stream) {
    return stream_new(group, fd, CNK_NET_TLS_DIALS, context, host, "", cnk_text_of(NULL), ret_stream);
}

bool cnk_net_tls_stream_begins(const uint8_t *bytes, size_t len) {
    return len > 2 && bytes[0] == RECORD_HANDSHAKE && bytes[1] == RECORD_VERSION && bytes[2] > 0;
}

bool cnk_net_tls_stream_idle(const cnk_net_tls_stream *s) { return !s->working && !s->posted && !s->held; }

void cnk_net_tls_stream_leave(cnk_net_tls_stream *s) {
    s->group->count--;
    s->watched = s->wanted = 0;
}

void cnk_net_tls_stream_enter(cnk_net_tls_stream *s, cnk_net_tls_group *group) {
    s->group = group;
    s->under_loop = group->loop;
    group->count++;
}

void cnk_net_tls_stream_drop(cnk_net_tls_stream *s) {
    s->closed = true;
    let_go(s);
}

const chronik_io *cnk_net_tls_stream_io(const cnk_net_tls_stream *s) { return &s->io; }
const chronik_loop *cnk_net_tls_stream_loop(const cnk_net_tls_stream *s) { return &s->loop; }
ssize_t cnk_net_tls_stream_peer(cnk_net_tls_stream *s, const uint8_t **ret) { return s->tls->peer(s->session, ret); }
const char *cnk_net_tls_stream_host(const cnk_net_tls_stream *s) { return s->tls->host(s->session); }
bool cnk_net_tls_stream_unsent(const cnk_net_tls_stream *s) { return s->state == OPEN && s->wire.out.len > 0; }
bool cnk_net_tls_stream_open(const cnk_net_tls_stream *s) { return s->state == OPEN; }
