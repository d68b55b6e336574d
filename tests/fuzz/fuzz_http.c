/* The HTTP server, from a socket's bytes to its response. Byte 0 is the size of the pieces in which the socket moves bytes. Byte 1 chooses whether
 * the hooks pause, answer later, or never answer. The rest is the client's.
 *
 * The hooks see one request at most, within the limits, with the body that the client sent. A response is whole. The connection is closed once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/put.h"
#include "http/server.h"
#include "http/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PAUSES = 1, LATER = 2, NEVER = 4 };
#define BODY "{}\n"

static struct client {
    const uint8_t *in;
    size_t size, at, piece;
    unsigned mode, watched;
    void (*ready)(void *arg, unsigned events);
    void *ready_arg;
    cnk_writer out;
    cnk_http_conn *paused, *waiting;
    bool wants_head; /* the method is HEAD */
    int heads, requests, closings, socket_closings, status;
} c;

/* ---- the socket and its loop --------------------------------------------------------------------------------------- */

static size_t least(size_t a, size_t b) { return a < b ? a : b; }

static ssize_t receive(void *self, int fd, const struct iovec *iov, int count) {
    const size_t n = least(least(c.piece, iov->iov_len), c.size - c.at);
    (void)self, (void)fd, (void)count;
    CNK_ASSERT(iov->iov_len > 0);
    memcpy(iov->iov_base, c.in + c.at, n);
    c.at += n;
    return (ssize_t)n;
}

static ssize_t deliver(void *self, int fd, const struct iovec *iov, int count) {
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    const size_t n = least(c.piece, iov->iov_len);
    (void)self, (void)fd, (void)count;
    if (c.out.len == 0 && iov->iov_len == strlen(go_on) && memcmp(iov->iov_base, go_on, iov->iov_len) == 0)
        return (ssize_t)iov->iov_len;
    cnk_write_bytes(&c.out, iov->iov_base, n);
    return (ssize_t)n;
}

static void end(void *self, int fd) { (void)self, (void)fd, c.socket_closings++; }
static uint64_t now_ns(void *self) { return (void)self, 1; }
static int64_t wall_ms(void *self) { return (void)self, 0; }
static void timer_set(void *self, chronik_timer *timer, uint64_t ns) { (void)self, (void)timer, (void)ns; }
static void timer_free(void *self, chronik_timer *timer) { (void)self, (void)timer; }
static void watch_free(void *self, chronik_watch *watch) { (void)self, (void)watch; }
static void watch_set(void *self, chronik_watch *watch, unsigned events) {
    (void)self, (void)watch, c.watched = events;
}
static void refused(void *arg, const char *why) { (void)arg, (void)why; }

static int timer_new(void *self, void (*fire)(void *arg), void *arg, chronik_timer **ret_timer) {
    (void)fire, (void)arg;
    *ret_timer = self;
    return 0;
}

static int watch_new(void *self, int fd, void (*ready)(void *arg, unsigned events), void *arg,
                     chronik_watch **ret_watch) {
    (void)fd;
    c.ready = ready;
    c.ready_arg = arg;
    *ret_watch = self;
    return 0;
}

/* ---- hooks --------------------------------------------------------------------------------------------------------- */

static bool on_head(void *arg, cnk_http_request *r, bool over_tls) {
    (void)arg;
    CNK_ASSERT(c.heads++ == 0 && !over_tls);
    if (c.mode & PAUSES) c.paused = r->waiter;
    return !c.paused;
}

static void check_request(const cnk_http_request *r) {
    char decoded[2048];
    const char *length = "0", *other;
    const size_t head_len = strlen(r->head);
    size_t at = 0;
    CNK_ASSERT(r->method[0] && !strpbrk(r->path, " ?\r\n") && strlen(r->path) + strlen(r->query) < sizeof decoded);
    CNK_ASSERT(cnk_http_header(r->head, "Transfer-Encoding", &other) == SIZE_MAX);
    (void)cnk_http_header(r->head, "Content-Length", &length);
    CNK_ASSERT(r->content.len == strtoull(length, NULL, 10));
    while (c.in[at] == '\r' || c.in[at] == '\n') at++;
    CNK_ASSERT(at + head_len + r->content.len <= c.size && memcmp(r->head, c.in + at, head_len) == 0);
    CNK_ASSERT(r->content.len == 0 || memcmp(r->content.p, c.in + at + head_len, r->content.len) == 0);
    snprintf(decoded, sizeof decoded, "%s", r->query);
    CNK_ASSERT(cnk_http_decode(decoded) <= strlen(r->query));
}

static int on_request(void *arg, cnk_http_request *r) {
    (void)arg;
    CNK_ASSERT(c.requests++ == 0 && c.heads == 1 && !c.paused);
    check_request(r);
    c.wants_head = strcmp(r->method, "HEAD") == 0;
    r->text = cnk_http_wants_text(r->head);
    if (!(c.mode & LATER)) {
        cnk_put(r->body, BODY);
        return 200;
    }
    c.waiting = r->waiter;
    cnk_http_wait(r->waiter, 1);
    return CNK_HTTP_LATER;
}

static void on_closed(void *arg, const cnk_http_closed *closed) {
    (void)arg;
    CNK_ASSERT(c.closings++ == 0 && closed->waiting == (c.waiting != NULL));
    c.status = closed->status;
}

/* ---- one connection ------------------------------------------------------------------------------------------------ */

static void step(void) {
    cnk_http_conn *paused = c.paused, *waiting = c.waiting;
    if (paused) {
        c.paused = NULL;
        cnk_http_resume(paused);
    } else if (waiting && !(c.mode & NEVER)) {
        c.waiting = NULL;
        cnk_http_answer(waiting, 200, BODY);
    } else {
        CNK_ASSERT(c.watched != 0);
        c.ready(c.ready_arg, c.watched);
    }
}

static void check_response(void) {
    CNK_ASSERT((c.status == 0) == (c.out.len == 0));
    if (c.status == 0) return;
    cnk_write_bytes(&c.out, "", 1);
    const char *text = (const char *)c.out.data, *body = strstr(text, "\r\n\r\n");
    CNK_ASSERT(body && strncmp(text, "HTTP/1.1 ", 9) == 0 && strtol(text + 9, NULL, 10) == c.status);
    CNK_ASSERT(c.requests ? c.status == 200 && strcmp(body + 4, c.wants_head ? "" : BODY) == 0 : c.status >= 400);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const chronik_net_ops net_ops = {.size = sizeof net_ops, .recv = receive, .send = deliver, .close = end};
    static const chronik_loop_ops loop_ops = {sizeof loop_ops, now_ns,    wall_ms,    timer_new, timer_set, timer_free,
                                              watch_new,       watch_set, watch_free, NULL,      NULL};
    static const chronik_io io = {.size = sizeof io, .net_ops = &net_ops};
    static const chronik_loop loop = {&loop_ops, &c};
    static const cnk_http_hooks hooks = {.head = on_head, .request = on_request, .closed = on_closed};
    cnk_net_tls_group net = {.io = &io, .loop = &loop, .refused = refused};
    cnk_http_server server;
    if (size < 2) return 0;
    c = (struct client){.in = data + 2, .size = size - 2, .piece = data[0] ? data[0] : SIZE_MAX, .mode = data[1]};
    cnk_writer_growing(&c.out, 0);
    cnk_http_init(&server, &net, &hooks, NULL);
    cnk_http_accept(&server, 0, &(chronik_address){.host = "127.0.0.1"});
    while (server.conn_count > 0) step();
    CNK_ASSERT(c.closings == 1 && c.socket_closings == 1);
    check_response();
    cnk_writer_free(&c.out);
    return 0;
}
