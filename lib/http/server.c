/* HTTP/1.x for probes, scrapers, administrators and searches: one request for each connection, answered on shard 0's loop, host's or own, from
 * what any thread may read. routes.c has the paths below /admin, search.c those of searches, page.c the page for people; access.c says who may ask.
 *
 *     /health   200: a new start would mend nothing; 503 once the node is fenced, which one does mend.
 *               {"status":"ok"}; "full" while the disk is; "fenced". Behind it "damaged":N where N places were found since the
 *               start that cannot be read: the status stays, for probes that look for it.
 *     /ready    200 while the node serves producers and consumers; 503 before and after that, while producers are refused
 *               because the disk is full ("full"), and once the node is fenced
 *     /metrics  what metrics.c tells, in Prometheus' text format 0.0.4
 *
 * A node of a cluster answers these three while it waits to get ready, and no other path. Its ACLs may be old then, so /metrics names no topic.
 *
 * Where a listener for Kafka's clients has TLS, this port takes it too, beside plain HTTP: the first byte tells which.
 *
 * A request's target may be absolute, and empty lines may come before it (RFC 9112, 3.2.2 and 2.2).
 *
 * Limits: HTTP_CONNS_MAX connections at a time, a target below HTTP_TARGET_MAX bytes, a request head of HTTP_HEAD_MAX bytes
 * with HTTP_CONTENT_MAX behind it, HTTP_TIMEOUT_MS for each, answers of HTTP_BODY_MAX. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "rest/admin_recover.h"
#include "transport/conn.h"
#include "trace/trace.h"

enum { HTTP_CONNS_MAX = 64, HTTP_HEAD_MAX = 8192, HTTP_TIMEOUT_MS = 10000, HTTP_BODY_MAX = 16 << 20 };
enum { HTTP_CONTENT_MAX = 1 << 20, HTTP_TARGET_MAX = 2048, TLS_FIRST_BYTE = 22 };

typedef struct http_conn {
    cnk_list link;
    chronik_node *node;
    node_socket socket;
    node_secure *secure; /* NULL: without TLS */
    node_login login;
    const char *route; /* for its span, as are the next two; NULL: it gets none */
    uint64_t begun_ns;
    int status; /* 0: not answered */
    chronik_address peer;
    bool waiting; /* for an answer that comes later */
    bool watches; /* and looks whether the client closes */
    bool has_head;
    bool without_body; /* HEAD */
    chronik_timer *timer;
    size_t len;
    char head[HTTP_HEAD_MAX];
    char *content;
    size_t content_len, content_size; /* received; all of it */
    cnk_writer answer, rest;          /* rest: a large body, as it was made */
    size_t sent;                      /* of both */
} http_conn;

/* ---- what is told -------------------------------------------------------------------------------------------------- */

static int put_health(chronik_node *node, cnk_writer *body) {
    cnk_wal_stats wal;
    char text[96], damaged[40] = "";
    const uint64_t places = cnk_node_damage_count(node);
    cnk_wal_stats_get(node->wal, &wal);
    if (places) snprintf(damaged, sizeof damaged, ",\"damaged\":%" PRIu64, places);
    snprintf(text, sizeof text, "{\"status\":\"%s\"%s}\n", wal.fenced ? "fenced" : wal.full ? "full" : "ok", damaged);
    cnk_put(body, text);
    return wal.fenced ? 503 : 200;
}

static int put_ready(chronik_node *node, cnk_writer *body) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(node->wal, &wal);
    const int state = atomic_load(&node->state);
    const char *status = state > NODE_READY                              ? "not ready"
                         : wal.fenced                                    ? "fenced"
                         : state == NODE_READY && cnk_node_is_full(node) ? "full"
                         : cnk_broker_controller(node->broker) < 0       ? "without a majority"
                         : state < NODE_READY                            ? "not ready"
                                                                         : "ready";
    cnk_put(body, "{\"status\":\"");
    cnk_put(body, status);
    cnk_put(body, "\"}\n");
    return strcmp(status, "ready") == 0 ? 200 : 503;
}

/* Metrics name all topics, so a user needs a right on the cluster. */
static int put_metrics(node_http_request *r) {
    if (!cnk_conf_bool(r->node->conf, CNK_CONF_METRICS_OPEN)) {
        const char *why;
        const int status = cnk_node_admit(r, NODE_AREA_METRICS, &why);
        if (status != 200) return cnk_node_http_refuse(r, status, why);
        if (!cnk_node_may(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_CLUSTER, CNK_CLUSTER_NAME)) return 403;
    }
    r->type = "text/plain; version=0.0.4; charset=utf-8";
    cnk_node_metrics_put(r->node, r->body);
    return 200;
}

static int probe(node_http_request *r) {
    if (strcmp(r->path, "/metrics") == 0) return put_metrics(r);
    if (strcmp(r->path, "/health") == 0) return put_health(r->node, r->body);
    if (strcmp(r->path, "/ready") == 0) return put_ready(r->node, r->body);
    return NODE_HTTP_ELSEWHERE;
}

static int status_for(node_http_request *r) {
    const bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
    if (r->waiter->login.busy) return cnk_node_http_refuse(r, 503, "too many logins at once; try again");
    int status = reads ? probe(r) : NODE_HTTP_ELSEWHERE;
    if (status != NODE_HTTP_ELSEWHERE) return status;
    if (!cnk_node_was_ready(r->node) && strcmp(r->path, CNK_NODE_RECOVER_PATH) != 0)
        return cnk_node_http_refuse(
            r, 503,
            "the node is not ready: it has started, and needs a majority of the cluster's nodes to catch up. "
            "If these are lost for good, see 'chronikd cluster recover'");
    if (strncmp(r->path, "/admin/", 7) == 0) return r->node->paths->admin(r);
    status = cnk_node_page(r);
    if (status == NODE_HTTP_ELSEWHERE) status = r->node->paths->change(r);
    if (status == NODE_HTTP_ELSEWHERE) status = cnk_node_search(r);
    if (status != NODE_HTTP_ELSEWHERE) return status;
    if (!reads) return 405;
    if (strcmp(r->path, "/openapi.json") == 0) return r->node->paths->openapi(r);
    cnk_put(r->body, "{\"error\":\"there is /health, /ready, /metrics, /_search, /TOPIC/_search, /openapi.json, and / "
                     "for browsers\"}\n");
    return 404;
}

static const char *reason(int status) {
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 409: return "Conflict";
    case 411: return "Length Required";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 431: return "Request Header Fields Too Large";
    case 504: return "Gateway Timeout";
    default: return "Service Unavailable";
    }
}

/* Whether the request line, which may lack its end, has a target that read_line would cut. */
static bool has_long_target(const char *line) {
    const char *target = line + strcspn(line, " \r\n");
    return strcspn(target + strspn(target, " \t\r\n\v\f"), " \r\n") >= HTTP_TARGET_MAX;
}

/* The request line's method, path and query, without scheme and host. */
static bool read_line(const char *line, char method[8], char path[HTTP_TARGET_MAX], char query[HTTP_TARGET_MAX]) {
    char target[HTTP_TARGET_MAX];
    if (sscanf(line, "%7[A-Z] %2047[^ \r\n]", method, target) != 2) return false;
    const char *from = strncasecmp(target, "http://", 7) == 0    ? target + 7
                       : strncasecmp(target, "https://", 8) == 0 ? target + 8
                                                                 : NULL;
    from = from ? from + strcspn(from, "/?") : target;
    const size_t len = strcspn(from, "?");
    snprintf(path, HTTP_TARGET_MAX, "%.*s", (int)len, from);
    snprintf(query, HTTP_TARGET_MAX, "%s", from[len] ? from + len + 1 : "");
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
static void put_head(http_conn *c, int status, const char *type, const char *headers, size_t body_len) {
    char head[400], date[40];
    c->status = status;
    put_date(c->node->shards[0].loop, date);
    snprintf(head, sizeof head,
             "HTTP/1.1 %d %s\r\nDate: %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nCache-Control: no-store\r\n"
             "X-Content-Type-Options: nosniff\r\n%s",
             status, reason(status), date, type, body_len, status == 405 && !headers ? "Allow: GET, HEAD\r\n" : "");
    cnk_put(&c->answer, head);
    if (headers) cnk_put(&c->answer, headers);
    cnk_put(&c->answer, "Connection: close\r\n\r\n");
}

static void put_answer(http_conn *c, int status, const char *type, const char *headers, const cnk_writer *body) {
    put_head(c, status, type, headers, body->len);
    if (!c->without_body) cnk_write_bytes(&c->answer, body->data, body->len);
    if (body->error) c->answer.error = body->error;
}

/* Some clients log in only when asked to. The page always sends X-API-Key, so that the browser opens no dialog over its form. */
static const char *challenge(const http_conn *c) {
    const char *key;
    if (!cnk_node_has_users(c->node) || cnk_node_http_header(c->head, "X-API-Key", &key) != SIZE_MAX) return NULL;
    return "WWW-Authenticate: Basic realm=\"Chronik\", charset=\"UTF-8\"\r\n";
}

/* Fills c->answer from the request in c->head, unless it comes later. refused: with this status; else 0. */
static void answer(http_conn *c, int refused) {
    char method[8] = "", path[HTTP_TARGET_MAX] = "", query[HTTP_TARGET_MAX] = "";
    cnk_writer body;
    cnk_writer_growing(&body, HTTP_BODY_MAX);
    node_http_request r = {.node = c->node,
                           .method = method,
                           .path = path,
                           .query = query,
                           .head = c->head,
                           .content = {c->content, c->content_len},
                           .peer = &c->peer,
                           .principal = c->login.principal[0] ? c->login.principal : NULL,
                           .login_refused = c->login.refused,
                           .body = &body,
                           .waiter = c,
                           .answer = cnk_node_http_answer};
    c->waiting = true;
    int status = refused;
    if (!status && !read_line(c->head, method, path, query)) status = 400;
    if ((!status || status == 431) && has_long_target(c->head))
        status =
            cnk_node_http_refuse(&r, 414, "the address has more than 2047 bytes; send a long search as a POST's body");
    if (!status) status = status_for(&r);
    const char *type = r.type ? r.type : r.text ? "text/plain; charset=utf-8" : "application/json";
    c->route = r.route;
    c->without_body = strcmp(method, "HEAD") == 0;
    if (status != NODE_HTTP_LATER) {
        put_answer(c, status, type, status == 401 ? challenge(c) : r.headers, &body);
        c->waiting = false;
    }
    cnk_writer_free(&body);
}

/* ---- connections --------------------------------------------------------------------------------------------------- */

static void make_span(const http_conn *c) {
    const chronik_loop *loop = c->node->shards[0].loop;
    const cnk_text method = {c->head, strspn(c->head, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")};
    cnk_text header = {NULL, 0};
    cnk_trace_parent parent;
    cnk_span span;
    char name[64];
    header.len = cnk_node_http_header(c->head, "traceparent", &header.p);
    const bool joins = header.p && cnk_trace_parent_read(header, &parent);
    if (!cnk_span_begin(&span, c->node->tracer, joins ? &parent : NULL)) return;
    snprintf(name, sizeof name, "%.*s %s", (int)method.len, method.p, c->route);
    cnk_span_text(&span, "http.request.method", method);
    cnk_span_text(&span, "http.route", (cnk_text){c->route, strlen(c->route)});
    cnk_span_text(&span, "client.address", (cnk_text){c->peer.host, strlen(c->peer.host)});
    cnk_span_text(&span, "enduser.id", (cnk_text){c->login.principal, strlen(c->login.principal)});
    if (c->status) cnk_span_number(&span, "http.response.status_code", c->status);
    const char *error = c->status == 0 ? "closed before the answer" : c->status >= 500 ? reason(c->status) : NULL;
    cnk_span_end(&span, name, loop->ops->wall_ms(loop->self), loop->ops->now_ns(loop->self) - c->begun_ns, error);
}

static void close_conn(http_conn *c) {
    chronik_node *node = c->node;
    if (node->tracer && c->route) make_span(c);
    cnk_node_login_cancel(&c->login);
    if (c->waiting) node->paths->gone(node, c);
    if (c->watches) cnk_node_search_gone(node, c);
    if (c->watches) cnk_node_page_gone(node, c);
    const chronik_loop *loop = node->shards[0].loop;
    if (c->timer) loop->ops->timer_free(loop->self, c->timer);
    cnk_socket_close(&c->socket);
    cnk_writer_free(&c->answer);
    cnk_writer_free(&c->rest);
    cnk_wipe(c->head, c->len); /* both may have a password */
    if (c->content) cnk_wipe(c->content, c->content_len);
    cnk_free(c->content);
    cnk_list_remove(&c->link);
    node->http_count--;
    cnk_free(c);
}

static void on_timeout(void *arg) { close_conn(arg); }

static void send_answer(http_conn *c) {
    while (c->sent < c->answer.len + c->rest.len) {
        const bool first = c->sent < c->answer.len;
        const cnk_writer *from = first ? &c->answer : &c->rest;
        const size_t at = first ? c->sent : c->sent - c->answer.len;
        struct iovec iov = {from->data + at, from->len - at};
        ssize_t n = cnk_socket_send(&c->socket, &iov, 1);
        if (n == 0) {
            cnk_socket_watch(&c->socket, CHRONIK_WATCH_WRITE);
            return;
        }
        if (n < 0) break;
        c->sent += (size_t)n;
    }
    if (c->secure && cnk_node_secure_unsent(c->secure))
        cnk_socket_watch(&c->socket, CHRONIK_WATCH_WRITE);
    else
        close_conn(c);
}

void cnk_node_http_answer_with(http_conn *c, int status, const char *type, cnk_writer *body) {
    c->waiting = c->watches = false;
    put_head(c, status, type, NULL, body->len);
    if (!c->without_body) {
        c->rest = *body;
        cnk_writer_growing(body, 0);
    }
    if (c->answer.error || c->rest.error)
        close_conn(c); /* rather than half an answer */
    else
        cnk_socket_watch(&c->socket, CHRONIK_WATCH_WRITE);
}

void cnk_node_http_answer(http_conn *c, int status, const char *text) {
    cnk_writer body;
    cnk_writer_growing(&body, HTTP_BODY_MAX);
    cnk_put(&body, text);
    cnk_node_http_answer_with(c, status, "application/json", &body);
    cnk_writer_free(&body);
}

void cnk_node_http_wait(http_conn *c, int64_t ms) {
    const chronik_loop *loop = c->node->shards[0].loop;
    const uint64_t until = loop->ops->now_ns(loop->self) + UINT64_C(1000000) * (uint64_t)(ms + HTTP_TIMEOUT_MS);
    loop->ops->timer_set(loop->self, c->timer, until);
    c->watches = true;
}

/* The head is there, up to its empty line: makes room for what comes with it. 0, or the status to refuse it with. */
static int begin_content(http_conn *c, size_t head_len) {
    const char *text = NULL, *other = NULL;
    const size_t behind = c->len - head_len;
    char *rest = c->head + head_len, first = *rest;
    *rest = '\0'; /* what follows has no headers */
    const size_t len = cnk_node_http_header(c->head, "Content-Length", &text);
    const size_t expects = cnk_node_http_header(c->head, "Expect", &other);
    if (cnk_node_http_header(c->head, "Transfer-Encoding", &other) != SIZE_MAX) return 411;
    if (len == SIZE_MAX) return 0;
    if (len == 0 || strspn(text, "0123456789") != len ||
        cnk_node_http_header(strchr(text, '\n'), "Content-Length", &other) != SIZE_MAX)
        return 400;
    if (len > 7 || (c->content_size = (size_t)atol(text)) > HTTP_CONTENT_MAX) return 413;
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
        (void)cnk_socket_send(&c->socket, &iov, 1); /* who does not get it goes on by itself */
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
static bool begin_tls(http_conn *c, size_t len) {
    node_shard *shard = &c->node->shards[0];
    const node_socket plain = c->socket;
    const node_arrival a = {.shard = shard, .io = plain.io, .loop = plain.loop, .fd = plain.fd, .peer = c->peer};
    if (cnk_node_secure_as(&a, NODE_TLS_CLIENTS, NULL, (cnk_text){c->head, len}, &c->secure)) return false;
    plain.loop->ops->watch_free(plain.loop->self, plain.watch);
    if (cnk_socket_open(&c->socket, cnk_node_secure_io(c->secure), cnk_node_secure_loop(c->secure), a.fd, on_ready, c))
        return false; /* a secure socket can be closed without a watch */
    cnk_socket_watch(&c->socket, CHRONIK_WATCH_READ);
    return true;
}

/* Receives more of the request. False: not all of it is there yet, or the connection is closed. */
static bool receive_request(http_conn *c, int *ret_refused) {
    char *to = c->has_head ? c->content + c->content_len : c->head + c->len;
    const size_t room = c->has_head ? c->content_size - c->content_len : sizeof c->head - 1 - c->len;
    const ssize_t n = cnk_socket_receive(&c->socket, to, room);
    if (n < 0) close_conn(c);
    if (n <= 0) return false;
    if (c->has_head) {
        c->content_len += (size_t)n;
        return c->content_len == c->content_size;
    }
    if (c->len == 0 && !c->secure && c->head[0] == TLS_FIRST_BYTE) {
        if (!cnk_node_tls_has(c->node, NODE_TLS_CLIENTS)) {
            cnk_node_conn_tell(
                &c->node->shards[0],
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
static void look_for_end(http_conn *c) {
    char more[256];
    if (cnk_socket_receive(&c->socket, more, sizeof more) < 0) close_conn(c);
}

static void respond(http_conn *c, int refused) {
    answer(c, refused);
    if (c->waiting)
        cnk_socket_watch(&c->socket, c->watches ? CHRONIK_WATCH_READ : 0);
    else if (c->answer.error)
        close_conn(c);
    else
        send_answer(c);
}

static void on_login(node_login *login) { respond(CNK_CONTAINER(login, http_conn, login), 0); }

static void on_ready(void *arg, unsigned events) {
    http_conn *c = arg;
    int refused = 0;
    if (events & CHRONIK_WATCH_FAILED) {
        close_conn(c);
        return;
    }
    if (c->answer.len) {
        send_answer(c);
        return;
    }
    if (c->waiting || c->login.check) {
        look_for_end(c);
        return;
    }
    if (!receive_request(c, &refused)) return;
    const node_http_request r = {.node = c->node, .head = c->head, .peer = &c->peer};
    c->login.done = on_login;
    if (!refused) cnk_node_login_begin(&c->login, &r, c->secure != NULL);
    if (c->login.check)
        cnk_socket_watch(&c->socket, 0);
    else
        respond(c, refused);
}

/* The oldest that has not sent a whole request, so that peers that say nothing end nobody's search; else the oldest. */
static http_conn *least_missed(const chronik_node *node) {
    CNK_LIST_EACH (l, &node->https) {
        http_conn *c = CNK_CONTAINER(l, http_conn, link);
        if (!c->waiting && !c->login.check && c->answer.len == 0) return c;
    }
    return CNK_CONTAINER(node->https.next, http_conn, link);
}

void cnk_node_http_accept(chronik_node *node, int fd, const chronik_address *peer) {
    const chronik_loop *loop = node->shards[0].loop;
    if (node->http_count == HTTP_CONNS_MAX) close_conn(least_missed(node)); /* so that probes get through */
    http_conn *c = cnk_calloc(1, sizeof *c);
    if (!c || cnk_socket_open(&c->socket, node->io, loop, fd, on_ready, c)) {
        node->io->net_ops->close(node->io->net, fd);
        cnk_free(c);
        return;
    }
    c->node = node;
    c->peer = *peer;
    cnk_writer_growing(&c->answer, HTTP_BODY_MAX + HTTP_HEAD_MAX);
    cnk_list_push_back(&node->https, &c->link);
    node->http_count++;
    if (loop->ops->timer_new(loop->self, on_timeout, c, &c->timer)) {
        close_conn(c);
        return;
    }
    c->begun_ns = loop->ops->now_ns(loop->self);
    loop->ops->timer_set(loop->self, c->timer, c->begun_ns + UINT64_C(1000000) * HTTP_TIMEOUT_MS);
    cnk_socket_watch(&c->socket, CHRONIK_WATCH_READ);
}

void cnk_node_http_close(chronik_node *node) {
    CNK_LIST_EACH (l, &node->https) close_conn(CNK_CONTAINER(l, http_conn, link));
}
