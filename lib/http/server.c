/* HTTP/1.x: reads a request, asks the hooks, sends the response, and closes.
 *
 * With certificates for clients, the port takes TLS beside plain HTTP: the first byte tells which.
 *
 * A request's target may be absolute, and empty lines may come before it (RFC 9112, 3.2.2 and 2.2).
 *
 * Limits: HTTP_CONNS_MAX connections at a time, a target below CNK_HTTP_TARGET_MAX bytes, a request head of HTTP_HEAD_MAX bytes
 * with CNK_HTTP_CONTENT_MAX behind it, HTTP_TIMEOUT_MS for each, answers of HTTP_BODY_MAX. */
#include "http/server.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "auth/auth.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "base/put.h"
#include "http/text.h"
#include "net/certificates.h"
#include "net/socket.h"
#include "net/tls_stream.h"

enum { HTTP_CONNS_MAX = 64, HTTP_HEAD_MAX = 24 << 10, HTTP_TIMEOUT_MS = 10000, HTTP_BODY_MAX = 16 << 20 };
enum { TLS_FIRST_BYTE = 22 };

struct cnk_http_conn {
    cnk_list link;
    cnk_http_server *server;
    cnk_http_local *local; /* in the place of the socket; NULL: there is one */
    cnk_net_socket socket;
    cnk_net_tls_stream *secure; /* NULL: without TLS */
    uint64_t begun_ns;
    int status; /* 0: not answered */
    chronik_address peer;
    bool waiting; /* for an answer that comes later */
    bool watches; /* and looks whether the client closes */
    bool paused;  /* until cnk_http_resume */
    bool has_head;
    bool without_body; /* HEAD */
    chronik_timer *timer;
    size_t len;
    char head[HTTP_HEAD_MAX];
    char *content;
    size_t content_len, content_size; /* received; all of it */
    cnk_writer answer, rest;          /* rest: a large body, as it was made */
    size_t sent;                      /* of both */
    max_align_t state[];              /* the hooks' */
};

/* ---- what is told -------------------------------------------------------------------------------------------------- */

const char *cnk_http_reason(int status) {
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 411: return "Length Required";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 422: return "Unprocessable Content";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 504: return "Gateway Timeout";
    case 507: return "Insufficient Storage";
    default: return "Service Unavailable";
    }
}

/* Whether the request line, which may lack its end, has a target that read_line would cut. */
static bool has_long_target(const char *line) {
    const char *target = line + strcspn(line, " \r\n");
    return strcspn(target + strspn(target, " \t\r\n\v\f"), " \r\n") >= CNK_HTTP_TARGET_MAX;
}

/* The request line's method, path and query, without scheme and host. */
static bool read_line(const char *line, char method[CNK_HTTP_METHOD_MAX], char path[CNK_HTTP_TARGET_MAX],
                      char query[CNK_HTTP_TARGET_MAX]) {
    char target[CNK_HTTP_TARGET_MAX];
    if (sscanf(line, "%7[A-Z] %2047[^ \r\n]", method, target) != 2) return false;
    const char *from = strncasecmp(target, "http://", 7) == 0    ? target + 7
                       : strncasecmp(target, "https://", 8) == 0 ? target + 8
                                                                 : NULL;
    from = from ? from + strcspn(from, "/?") : target;
    const size_t len = strcspn(from, "?");
    snprintf(path, CNK_HTTP_TARGET_MAX, "%.*s", (int)len, from);
    snprintf(query, CNK_HTTP_TARGET_MAX, "%s", from[len] ? from + len + 1 : "");
    return true;
}

/* RFC 9110, 5.6.7; strftime would ask the host's locale. */
static void put_date(const chronik_loop *loop, char text[40]) {
    static const char days[][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const time_t now = (time_t)(loop->ops->wall_ms(loop->self) / 1000);
    struct tm t = {0};
    gmtime_r(&now, &t);
    snprintf(text, 40, "%s, %02d %s %04d %02d:%02d:%02d GMT", days[t.tm_wday], t.tm_mday, months[t.tm_mon],
             (t.tm_year + 1900) % 10000, t.tm_hour, t.tm_min, t.tm_sec);
}

/* headers: more lines, or NULL. */
static void put_head(cnk_http_conn *c, int status, const char *type, const char *headers, size_t body_len) {
    char head[400], date[40];
    c->status = status;
    put_date(c->server->net->loop, date);
    snprintf(head, sizeof head,
             "HTTP/1.1 %d %s\r\nDate: %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nCache-Control: no-store\r\n"
             "X-Content-Type-Options: nosniff\r\n%s",
             status, cnk_http_reason(status), date, type, body_len,
             status == 405 && !headers ? "Allow: GET, HEAD\r\n" : "");
    cnk_put(&c->answer, head);
    if (headers) cnk_put(&c->answer, headers);
    cnk_put(&c->answer, "Connection: close\r\n\r\n");
}

static void put_answer(cnk_http_conn *c, int status, const char *type, const char *headers, const cnk_writer *body) {
    put_head(c, status, type, headers, body->len);
    if (!c->without_body) cnk_write_bytes(&c->answer, body->data, body->len);
    if (body->error) c->answer.error = body->error;
}

/* Fills c->answer from the request in c->head, unless it comes later. refused: with this status; else 0. */
static void answer(cnk_http_conn *c, int refused) {
    char method[CNK_HTTP_METHOD_MAX] = "", path[CNK_HTTP_TARGET_MAX] = "", query[CNK_HTTP_TARGET_MAX] = "";
    cnk_writer body;
    cnk_writer_growing(&body, HTTP_BODY_MAX);
    cnk_http_request r = {.method = method,
                          .path = path,
                          .query = query,
                          .head = c->head,
                          .content = c->local ? c->local->content : (cnk_text){c->content, c->content_len},
                          .peer = &c->peer,
                          .body = &body,
                          .waiter = c};
    c->waiting = true;
    int status = refused;
    if (!status && !read_line(c->head, method, path, query)) status = 400;
    if ((!status || status == 431) && has_long_target(c->head))
        status = cnk_http_refuse(&r, 414, "the URL has more than 2047 bytes; send a long search as a POST's body");
    if (!status) status = c->server->hooks->request(c->server->arg, &r);
    const char *type = r.type ? r.type : r.text ? "text/plain; charset=utf-8" : "application/json";
    c->without_body = strcmp(method, "HEAD") == 0;
    if (status != CNK_HTTP_LATER && c->local) {
        cnk_http_answer_with(c, status, type, &body);
    } else if (status != CNK_HTTP_LATER) {
        put_answer(c, status, type, r.headers, &body);
        c->waiting = false;
    }
    cnk_writer_free(&body);
}

/* ---- connections --------------------------------------------------------------------------------------------------- */

static void detach(cnk_http_conn *c) {
    cnk_http_server *server = c->server;
    if (server->hooks->closed)
        server->hooks->closed(server->arg, &(cnk_http_closed){.conn = c,
                                                              .head = c->head,
                                                              .peer = &c->peer,
                                                              .begun_ns = c->begun_ns,
                                                              .status = c->status,
                                                              .waiting = c->waiting});
    const chronik_loop *loop = server->net->loop;
    if (c->timer) loop->ops->timer_free(loop->self, c->timer);
    cnk_list_remove(&c->link);
}

static void close_conn(cnk_http_conn *c) {
    detach(c);
    cnk_net_socket_close(&c->socket);
    cnk_writer_free(&c->answer);
    cnk_writer_free(&c->rest);
    cnk_wipe(c->head, c->len); /* both may have a password */
    if (c->content) cnk_wipe(c->content, c->content_len);
    cnk_free(c->content);
    c->server->conn_count--;
    cnk_free(c);
}

static void on_timeout(void *arg) { close_conn(arg); }

static void send_answer(cnk_http_conn *c) {
    while (c->sent < c->answer.len + c->rest.len) {
        const bool first = c->sent < c->answer.len;
        const cnk_writer *from = first ? &c->answer : &c->rest;
        const size_t at = first ? c->sent : c->sent - c->answer.len;
        struct iovec iov = {from->data + at, from->len - at};
        ssize_t n = cnk_net_socket_send(&c->socket, &iov, 1);
        if (n == 0) {
            cnk_net_socket_watch(&c->socket, CHRONIK_WATCH_WRITE);
            return;
        }
        if (n < 0) break;
        c->sent += (size_t)n;
    }
    if (c->secure && cnk_net_tls_stream_unsent(c->secure))
        cnk_net_socket_watch(&c->socket, CHRONIK_WATCH_WRITE);
    else
        close_conn(c);
}

void cnk_http_answer_with(cnk_http_conn *c, int status, const char *type, cnk_writer *body) {
    cnk_http_answer_headed(c, status, type, NULL, body);
}

void cnk_http_answer_headed(cnk_http_conn *c, int status, const char *type, const char *headers, cnk_writer *body) {
    c->waiting = c->watches = false;
    if (c->local) { /* the timer ends it, because the handler may still use it */
        const chronik_loop *loop = c->server->net->loop;
        c->status = status;
        c->rest = *body;
        cnk_writer_growing(body, 0);
        loop->ops->timer_set(loop->self, c->timer, loop->ops->now_ns(loop->self));
        return;
    }
    put_head(c, status, type, headers, body->len);
    if (!c->without_body) {
        c->rest = *body;
        cnk_writer_growing(body, 0);
    }
    if (c->answer.error || c->rest.error)
        close_conn(c); /* rather than half an answer */
    else
        cnk_net_socket_watch(&c->socket, CHRONIK_WATCH_WRITE);
}

void cnk_http_answer(cnk_http_conn *c, int status, const char *text) {
    cnk_writer body;
    cnk_writer_growing(&body, HTTP_BODY_MAX);
    cnk_put(&body, text);
    cnk_http_answer_with(c, status, "application/json", &body);
    cnk_writer_free(&body);
}

void cnk_http_wait(cnk_http_conn *c, int64_t ms) {
    if (c->local && c->status) return;
    const chronik_loop *loop = c->server->net->loop;
    const uint64_t until = loop->ops->now_ns(loop->self) + UINT64_C(1000000) * (uint64_t)(ms + HTTP_TIMEOUT_MS);
    loop->ops->timer_set(loop->self, c->timer, until);
    c->watches = true;
}

/* The head is there, up to its empty line: makes room for what comes with it. 0, or the status to refuse it with. */
static int begin_content(cnk_http_conn *c, size_t head_len) {
    const char *text = NULL, *other = NULL;
    const size_t behind = c->len - head_len;
    char *rest = c->head + head_len, first = *rest;
    *rest = '\0'; /* what follows has no headers */
    const size_t len = cnk_http_header(c->head, "Content-Length", &text);
    const size_t expects = cnk_http_header(c->head, "Expect", &other);
    if (cnk_http_header(c->head, "Transfer-Encoding", &other) != SIZE_MAX) return 411;
    if (len == SIZE_MAX) return 0;
    if (len == 0 || strspn(text, "0123456789") != len ||
        cnk_http_header(strchr(text, '\n'), "Content-Length", &other) != SIZE_MAX)
        return 400;
    if (len > 7 || (c->content_size = (size_t)atol(text)) > CNK_HTTP_CONTENT_MAX) return 413;
    if (c->content_size == 0) return 0;
    c->content = cnk_malloc(c->content_size);
    if (!c->content) return 503;
    c->content_len = behind < c->content_size ? behind : c->content_size;
    if (c->content_len > 0) {
        c->content[0] = first;
        memcpy(c->content + 1, rest + 1, c->content_len - 1);
    }
    if (expects != SIZE_MAX && c->content_len == 0) {
        static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
        struct iovec iov = {(char *)go_on, sizeof go_on - 1};
        (void)cnk_net_socket_send(&c->socket, &iov, 1); /* who does not get it goes on by itself */
    }
    return 0;
}

/* How long the head is, with its empty line; 0: it is not all there. */
static size_t head_end(const char *head) {
    const char *a = strstr(head, "\r\n\r\n"), *b = strstr(head, "\n\n");
    return a && (!b || a < b) ? (size_t)(a + 4 - head) : b ? (size_t)(b + 2 - head) : 0;
}

static void on_ready(void *arg, unsigned events);

/* The `len` bytes in c->head begin a handshake: from now on the socket's bytes go through TLS. False: they cannot. */
static bool begin_tls(cnk_http_conn *c, size_t len) {
    const cnk_net_socket plain = c->socket;
    if (cnk_net_tls_stream_new(c->server->net, plain.fd, CNK_NET_TLS_CLIENTS, c->peer.host, (cnk_text){c->head, len},
                               &c->secure))
        return false;
    plain.loop->ops->watch_free(plain.loop->self, plain.watch);
    if (cnk_net_socket_open(&c->socket, cnk_net_tls_stream_io(c->secure), cnk_net_tls_stream_loop(c->secure), plain.fd,
                            on_ready, c))
        return false; /* a secure socket can be closed without a watch */
    cnk_net_socket_watch(&c->socket, CHRONIK_WATCH_READ);
    return true;
}

/* Receives more of the request. False: not all of it is there yet, or the connection is closed. */
static bool receive_request(cnk_http_conn *c, int *ret_refused) {
    char *to = c->has_head ? c->content + c->content_len : c->head + c->len;
    const size_t room = c->has_head ? c->content_size - c->content_len : sizeof c->head - 1 - c->len;
    const ssize_t n = cnk_net_socket_receive(&c->socket, to, room);
    if (n < 0) close_conn(c);
    if (n <= 0) return false;
    if (c->has_head) {
        c->content_len += (size_t)n;
        return c->content_len == c->content_size;
    }
    if (c->len == 0 && !c->secure && c->head[0] == TLS_FIRST_BYTE) {
        if (!cnk_net_tls_has(c->server->net->certificates, CNK_NET_TLS_CLIENTS)) {
            c->server->net->refused(
                c->server->net->arg,
                "a client speaks TLS to the HTTP port, but no listener has TLS: use http://, or set tls.cert");
            *ret_refused = 400;
            return true;
        }
        if (!begin_tls(c, (size_t)n)) close_conn(c);
        return false;
    }
    c->len += (size_t)n;
    c->head[c->len] = '\0';
    const size_t empty = strspn(c->head, "\r\n"); /* lines before the request */
    if (empty) memmove(c->head, c->head + empty, (c->len -= empty) + 1);
    const size_t end = head_end(c->head);
    if (end == 0 && c->len < sizeof c->head - 1) return false;
    c->has_head = end > 0;
    *ret_refused = end > 0 ? begin_content(c, end) : 431;
    return *ret_refused || c->content_len == c->content_size;
}

/* Whoever waits for an answer has nothing more to say, unless he goes. */
static void look_for_end(cnk_http_conn *c) {
    char more[256];
    if (cnk_net_socket_receive(&c->socket, more, sizeof more) < 0) close_conn(c);
}

static void respond(cnk_http_conn *c, int refused) {
    answer(c, refused);
    if (c->waiting)
        cnk_net_socket_watch(&c->socket, c->watches ? CHRONIK_WATCH_READ : 0);
    else if (c->answer.error)
        close_conn(c);
    else
        send_answer(c);
}

void cnk_http_resume(cnk_http_conn *c) {
    c->paused = false;
    respond(c, 0);
}

void *cnk_http_state(cnk_http_conn *c) { return c->state; }

static void on_ready(void *arg, unsigned events) {
    cnk_http_conn *c = arg;
    int refused = 0;
    if (events & CHRONIK_WATCH_FAILED) {
        close_conn(c);
        return;
    }
    if (c->answer.len) {
        send_answer(c);
        return;
    }
    if (c->waiting || c->paused) {
        look_for_end(c);
        return;
    }
    if (!receive_request(c, &refused)) return;
    cnk_http_request r = {.head = c->head, .peer = &c->peer, .waiter = c};
    c->paused = !refused && c->server->hooks->head && !c->server->hooks->head(c->server->arg, &r, c->secure != NULL);
    if (c->paused)
        cnk_net_socket_watch(&c->socket, 0);
    else
        respond(c, refused);
}

/* The oldest that has not sent a whole request, so that peers that say nothing end nobody's search; else the oldest. */
static cnk_http_conn *least_missed(const cnk_http_server *server) {
    CNK_LIST_EACH (l, &server->conns) {
        cnk_http_conn *c = CNK_CONTAINER(l, cnk_http_conn, link);
        if (!c->waiting && !c->paused && c->answer.len == 0) return c;
    }
    return CNK_CONTAINER(server->conns.next, cnk_http_conn, link);
}

void cnk_http_init(cnk_http_server *server, cnk_net_tls_group *net, const cnk_http_hooks *hooks, void *arg) {
    *server = (cnk_http_server){.net = net, .hooks = hooks, .arg = arg};
    cnk_list_init(&server->conns);
    cnk_list_init(&server->locals);
}

void cnk_http_accept(cnk_http_server *server, int fd, const chronik_address *peer) {
    const chronik_loop *loop = server->net->loop;
    if (server->conn_count == HTTP_CONNS_MAX) close_conn(least_missed(server)); /* so that probes get through */
    cnk_http_conn *c = cnk_calloc(1, sizeof *c + server->hooks->state_bytes);
    if (!c || cnk_net_socket_open(&c->socket, server->net->io, loop, fd, on_ready, c)) {
        server->net->io->net_ops->close(server->net->io->net, fd);
        cnk_free(c);
        return;
    }
    c->server = server;
    c->peer = *peer;
    cnk_writer_growing(&c->answer, HTTP_BODY_MAX + HTTP_HEAD_MAX);
    cnk_list_push_back(&server->conns, &c->link);
    server->conn_count++;
    if (loop->ops->timer_new(loop->self, on_timeout, c, &c->timer)) {
        close_conn(c);
        return;
    }
    c->begun_ns = loop->ops->now_ns(loop->self);
    loop->ops->timer_set(loop->self, c->timer, c->begun_ns + UINT64_C(1000000) * HTTP_TIMEOUT_MS);
    cnk_net_socket_watch(&c->socket, CHRONIK_WATCH_READ);
}

/* ---- requests without a socket ---------------------------------------------------------------------------------------- */

static void close_local(cnk_http_conn *c, int unanswered) {
    detach(c);
    if (c->without_body) c->rest.len = 0;
    c->server->local_count--;
    c->local->done(c->local, c->status ? c->status : unanswered, &c->rest);
    cnk_writer_free(&c->rest);
    cnk_free(c);
}

static void on_local_timer(void *arg) { close_local(arg, CHRONIK_ETIMEDOUT); }

int cnk_http_run(cnk_http_server *server, cnk_http_local *local) {
    const chronik_loop *loop = server->net->loop;
    cnk_http_conn *c = cnk_calloc(1, sizeof *c + server->hooks->state_bytes);
    if (!c || loop->ops->timer_new(loop->self, on_local_timer, c, &c->timer)) {
        cnk_free(c);
        return CHRONIK_ENOMEM;
    }
    c->server = server;
    c->local = local;
    c->peer = (chronik_address){.host = "local"};
    c->begun_ns = loop->ops->now_ns(loop->self);
    snprintf(c->head, sizeof c->head, "%s %s HTTP/1.1\r\n\r\n", local->method, local->target);
    cnk_list_push_back(&server->locals, &c->link);
    server->local_count++;
    cnk_http_wait(c, 0);
    answer(c, 0);
    return 0;
}

cnk_http_local *cnk_http_local_of(const cnk_http_conn *c) { return c->local; }

void cnk_http_close(cnk_http_server *server) {
    CNK_LIST_EACH (l, &server->locals) close_local(CNK_CONTAINER(l, cnk_http_conn, link), CHRONIK_ESHUTDOWN);
    CNK_LIST_EACH (l, &server->conns) close_conn(CNK_CONTAINER(l, cnk_http_conn, link));
}
