/* A request's life, and all that its handler calls. An answer is only put into the connection's buffers here. The connection sends it
 * from the loop, so no call of a handler ends a request or runs another handler. */
#include "platform/http/exchange.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "platform/auth/auth.h"
#include "platform/base/assert.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/http/memory.h"
#include "platform/http/metrics.h"
#include "platform/http/share.h"
#include "platform/http/text.h"

enum { LARGE_ANSWER_BYTES = 64 << 10 };

static const cnk_http_refusal no_room = {503, CNK_HTTP_MEMORY,
                                         "too many answers wait to be read; try again, or raise http.memory.bytes"};
static const cnk_http_refusal no_memory = {503, CNK_HTTP_MEMORY, "out of memory; the request may have taken effect"};
static const cnk_http_refusal long_answer = {500, CNK_HTTP_TOO_LARGE, "the answer is too large; ask for less"};

/* ---- a request's life ------------------------------------------------------------------------------------------------- */

static const char *copy_text(char **to, cnk_text text) {
    char *copy = *to;
    memcpy(copy, text.p, text.len);
    copy[text.len] = '\0';
    *to += text.len + 1;
    return copy;
}

int cnk_http_exchange_begin(http_connection *c, cnk_text text, const cnk_http_head *head) {
    const size_t state_bytes = c->shard->server->hooks->state_bytes;
    http_exchange *x =
        cnk_malloc(sizeof *x + state_bytes + text.len + head->method.len + head->path.len + head->query.len + 4);
    if (!x) return CHRONIK_ENOMEM;
    memset(x, 0, sizeof *x + state_bytes);
    cnk_http_request *r = &x->request;
    char *to = (char *)x->state + state_bytes;
    r->head = copy_text(&to, text);
    r->method = copy_text(&to, head->method);
    r->path = copy_text(&to, head->path);
    r->query = copy_text(&to, head->query);
    r->peer = &x->peer;
    r->waiter = x;
    r->shard = c->shard->index;
    r->listener = c->listener;
    r->over_tls = c->secure != NULL;
    r->from_own_address = c->from_own_address;
    r->content_max = CNK_HTTP_CONTENT_MAX;
    r->body = &x->body;
    r->only_reads = cnk_text_is(head->method, "GET");
    x->shard = c->shard;
    x->connection = c;
    x->head = *head;
    x->head_len = text.len;
    x->peer = c->peer;
    x->is_read = !head->chunked && head->content_length == 0;
    x->begun_ns = cnk_http_now_ns(c->shard);
    cnk_writer_growing(&x->body, CNK_HTTP_ANSWER_MAX);
    c->exchange = x;
    if (c->shard->server->hooks->style) c->shard->server->hooks->style(c->shard->server->arg, r);
    return 0;
}

/* The head and the body may have a password. Records have none that the log would not have too. */
static void exchange_free(http_exchange *x) {
    cnk_wipe((char *)x->state + x->shard->server->hooks->state_bytes, x->head_len);
    if (x->content.data && x->request.content_max == CNK_HTTP_CONTENT_MAX) cnk_wipe(x->content.data, x->content.len);
    cnk_writer_free(&x->content);
    cnk_writer_free(&x->body);
    cnk_http_memory_charge(x->shard, &x->charged, 0);
    cnk_http_memory_yield(x);
    cnk_http_share_end(x);
    cnk_reservation_end(&x->reservation);
    cnk_free(x);
}

void cnk_http_exchange_cancel(http_exchange *x) {
    void (*cancel)(void *arg) = x->cancel;
    x->cancel = x->drained = NULL;
    x->is_cancelled = true;
    if (cancel) cancel(x->cancel_arg);
}

void cnk_http_exchange_end(http_connection *c) {
    http_exchange *x = c->exchange;
    cnk_http_server *server = c->shard->server;
    if (!x) return;
    cnk_http_exchange_cancel(x);
    if (server->hooks->ended) server->hooks->ended(server->arg, &x->request, x->status, x->begun_ns);
    c->exchange = NULL;
    x->connection = NULL;
    if (x->holds == 0) exchange_free(x);
}

void cnk_http_hold(http_exchange *x) {
    if (x->holds++ == 0) atomic_fetch_add(&x->shard->server->unfinished, 1);
}

void cnk_http_release(http_exchange *x) {
    cnk_http_server *server = x->shard->server;
    CNK_ASSERT(x->holds > 0);
    if (--x->holds > 0) return;
    if (!x->connection) exchange_free(x);
    atomic_fetch_sub(&server->unfinished, 1);
}

void *cnk_http_state(http_exchange *x) { return x->state; }
bool cnk_http_expects_continue(const http_exchange *x) { return x->head.expects_continue && !x->is_read; }
const char *cnk_http_query_of(const http_exchange *x) { return x->request.query; }
cnk_http_local *cnk_http_local_of(const http_exchange *x) { return x->connection ? x->connection->local : NULL; }

/* ---- the head of an answer -------------------------------------------------------------------------------------------- */

const char *cnk_http_reason(int status) {
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 204: return "No Content";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 406: return "Not Acceptable";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 410: return "Gone";
    case 412: return "Precondition Failed";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 415: return "Unsupported Media Type";
    case 422: return "Unprocessable Content";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    case 507: return "Insufficient Storage";
    default: return "Service Unavailable";
    }
}

/* RFC 9110, 5.6.7; strftime would ask the host's locale. */
static const char *date_of(http_shard *s) {
    static const char days[][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const time_t now = (time_t)(s->net->loop->ops->wall_ms(s->net->loop->self) / 1000);
    if (s->date[0] && s->date_s == now) return s->date;
    struct tm t = {0};
    gmtime_r(&now, &t);
    s->date_s = now;
    snprintf(s->date, sizeof s->date, "%s, %02d %s %04d %02d:%02d:%02d GMT", days[t.tm_wday], t.tm_mday,
             months[t.tm_mon], (t.tm_year + 1900) % 10000, t.tm_hour, t.tm_min, t.tm_sec);
    return s->date;
}

static void put_number(cnk_writer *to, size_t number, unsigned base) {
    char digits[24];
    size_t at = sizeof digits;
    do digits[--at] = "0123456789abcdef"[number % base];
    while ((number /= base) > 0);
    cnk_write_bytes(to, digits + at, sizeof digits - at);
}

/* The connection can serve another request only if this one has been read to its end. */
static void decide_on_close(http_connection *c) {
    http_exchange *x = c->exchange;
    if (x && !x->is_read && !x->head.chunked && x->head.content_length - x->content.len <= c->in.len - c->used) {
        c->used += (size_t)x->head.content_length - x->content.len;
        x->is_read = true;
    }
    c->lingers = !x || !x->is_read;
    c->closes |=
        c->lingers || !x->head.keeps_alive || !c->shard->server->options.keep_alive || c->spare || c->shard->draining;
    c->lingers |= c->closes && x && x->head.keeps_alive && c->used < c->in.len; /* more requests are on their way */
}

/* `length` SIZE_MAX: a stream follows. */
static void put_head(http_connection *c, int status, const char *type, const char *headers, size_t length) {
    cnk_writer *out = &c->out;
    http_exchange *x = c->exchange;
    cnk_list_remove(&c->queued);
    decide_on_close(c);
    cnk_http_metrics_count(c->shard, x ? x->request.route : NULL, status);
    cnk_put(out, "HTTP/1.1 ");
    put_number(out, (size_t)status, 10);
    cnk_put(out, " ");
    cnk_put(out, cnk_http_reason(status));
    cnk_put(out, "\r\nDate: ");
    cnk_put(out, date_of(c->shard));
    if (status != 204) {
        cnk_put(out, "\r\nContent-Type: ");
        cnk_put(out, type);
        if (length != SIZE_MAX) cnk_put(out, "\r\nContent-Length: ");
        if (length != SIZE_MAX) put_number(out, length, 10);
    }
    if (length == SIZE_MAX && x->head.takes_chunks) cnk_put(out, "\r\nTransfer-Encoding: chunked");
    cnk_put(out, "\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
                 "Cross-Origin-Resource-Policy: same-origin\r\n");
    if (status == 405 && !headers) cnk_put(out, "Allow: GET, HEAD\r\n");
    if (status == 429 && !(headers && strstr(headers, "Retry-After:"))) cnk_put(out, "Retry-After: 1\r\n");
    if (headers) cnk_put(out, headers);
    if (x) cnk_put(out, x->request.style.headers);
    if (x && x->request.warning[0]) cnk_putf(out, "Chronik-Warning: %s\r\n", x->request.warning);
    cnk_put(out, c->closes ? "Connection: close\r\n\r\n" : "\r\n");
}

/* ---- whole answers ---------------------------------------------------------------------------------------------------- */

/* Takes `body`. */
static void put_answer(http_connection *c, int status, const char *type, const char *headers, cnk_writer *body) {
    const bool breaks_off = cnk_http_may_pass(status) && c->exchange && cnk_http_ignores_status(&c->exchange->request);
    c->closes |= breaks_off; /* one byte before the announced end */
    if (!c->local) put_head(c, status, type, headers, body->len + breaks_off);
    c->lingers |= breaks_off; /* the client tries again as soon as the connection ends, so that must take a while */
    if (c->without_body || status == 204) {
        cnk_writer_free(body);
    } else if (body->growing) {
        c->content = *body;
        cnk_writer_growing(body, 0);
    } else {
        cnk_write_bytes(c->local ? &c->content : &c->out, body->data, body->len);
    }
    if (c->exchange) c->exchange->status = status;
    if (c->exchange) c->exchange->cancel = NULL;
    cnk_http_enter(c, HTTP_SENDING);
}

static const char *media_type(const cnk_http_style *style) { return style->type ? style->type : "application/json"; }

/* Returns the style for a connection without a request, by its port and by the bytes that it has sent. */
static cnk_http_style guess_style(const http_connection *c) {
    const cnk_http_server *server = c->shard->server;
    const cnk_text bytes = {c->in.len > c->used ? (const char *)c->in.data + c->used : "", c->in.len - c->used};
    const cnk_http_head head = cnk_http_head_guess(bytes);
    cnk_http_request r = {.listener = c->listener};
    const size_t size = bytes.len + head.method.len + head.path.len + 3;
    char *texts = server->hooks->style ? cnk_malloc(size) : NULL, *to = texts;
    if (!texts) return r.style;
    r.head = copy_text(&to, bytes);
    r.method = copy_text(&to, head.method);
    r.path = copy_text(&to, head.path);
    server->hooks->style(server->arg, &r);
    cnk_wipe(texts, size);
    cnk_free(texts);
    return r.style;
}

static void put_refusal(http_connection *c, const cnk_http_refusal *refusal) {
    const cnk_http_style style = c->exchange ? c->exchange->request.style : guess_style(c);
    char headers[sizeof style.headers + 32];
    cnk_writer body;
    cnk_writer_growing(&body, 0);
    cnk_http_error_put(&style, &body, refusal->status, refusal->why);
    snprintf(headers, sizeof headers, "%s%s", refusal->status == 503 ? "Retry-After: 1\r\n" : "",
             c->exchange ? "" : style.headers);
    cnk_counter_add(&c->shard->refused[refusal->cause], 1);
    put_answer(c, refusal->status, media_type(&style), headers, &body);
}

void cnk_http_exchange_refuse(http_connection *c, const cnk_http_refusal *refusal) {
    if (c->exchange) cnk_http_exchange_cancel(c->exchange);
    put_refusal(c, refusal);
}

/* The client of a change must learn what has been done, so its answer is never dropped for its size. */
static const cnk_http_refusal *why_dropped(const http_exchange *x, const cnk_writer *body) {
    if (body->error) return body->error == CHRONIK_ETOOLARGE ? &long_answer : &no_memory;
    if (body->len <= LARGE_ANSWER_BYTES || !x->request.only_reads || cnk_http_share_has_reserve(x)) return NULL;

    return cnk_http_memory_is_exhausted(x->shard->server) ? &no_room : cnk_http_share_check(x, body->len);
}

static void answer(http_connection *c, int status, const char *type, const char *headers, cnk_writer *body) {
    const cnk_http_refusal *refusal = c->local ? NULL : why_dropped(c->exchange, body);
    if (!refusal) {
        put_answer(c, status, type, headers, body);
        return;
    }
    put_refusal(c, refusal);
    cnk_writer_free(body);
}

void cnk_http_exchange_respond(http_connection *c, int status) {
    cnk_http_request *r = &c->exchange->request;
    const char *type = r->type ? r->type : r->text ? "text/plain; charset=utf-8" : media_type(&r->style);
    if (status >= 400 && r->body->len == 0 && !c->without_body) {
        type = media_type(&r->style);
        cnk_http_refuse(r, status,
                        status == 405 ? "this path takes other methods; /openapi.json has them all"
                                      : cnk_http_reason(status));
    }
    answer(c, status, type, r->headers, r->body);
}

void cnk_http_exchange_handle(http_connection *c) {
    const cnk_http_server *server = c->shard->server;
    http_exchange *x = c->exchange;
    if (!x->runs_again) cnk_http_enter(c, HTTP_HANDLING);
    x->runs_again = false;

    x->request.content = (cnk_text){(const char *)x->content.data, x->content.len};
    const int status = server->hooks->request(server->arg, &x->request);
    if (status != CNK_HTTP_LATER && c->phase == HTTP_HANDLING) cnk_http_exchange_respond(c, status);
}

static http_connection *in_phase(const http_exchange *x, http_phase phase) {
    return !x->is_cancelled && x->connection->phase == phase ? x->connection : NULL;
}

void cnk_http_answer_headed(http_exchange *x, int status, const char *type, const char *headers, cnk_writer *body) {
    http_connection *c = in_phase(x, HTTP_HANDLING);
    if (!c) {
        cnk_writer_free(body);
        return;
    }
    answer(c, status, type, headers, body);
    cnk_http_memory_count(c);
    cnk_http_wake(c);
}

void cnk_http_keep_reserved(http_exchange *x, cnk_reservation *reservation) {
    const http_connection *c = in_phase(x, HTTP_SENDING);
    if (!c || reservation->bytes == 0) return;

    cnk_reservation_move(&x->reservation, reservation);
    cnk_reservation_set(&x->reservation, c->content.len);
}

void cnk_http_answer_with(http_exchange *x, int status, const char *type, cnk_writer *body) {
    cnk_http_answer_headed(x, status, type, NULL, body);
}

void cnk_http_answer(http_exchange *x, int status, const char *json) {
    cnk_writer body;
    cnk_writer_growing(&body, CNK_HTTP_ANSWER_MAX);
    cnk_put(&body, json);
    cnk_http_answer_with(x, status, "application/json", &body);
}

/* ---- waiting ---------------------------------------------------------------------------------------------------------- */

void cnk_http_wait(http_exchange *x, int64_t ms) {
    http_connection *c = in_phase(x, HTTP_HANDLING);
    if (!c) return;
    cnk_http_due(c, cnk_http_now_ns(c->shard) + cnk_http_ns(ms + HTTP_STEP_MS));
    x->watches_end = !x->request.is_patient;
    if (c->peer_ended) cnk_http_wake(c);
}

void cnk_http_poll(http_exchange *x, int64_t ms) {
    cnk_http_wait(x, ms);
    x->polls = true;
    if (x->connection && x->shard->draining) cnk_http_wake(x->connection);
}

void cnk_http_on_cancel(http_exchange *x, void (*cancel)(void *arg), void *arg) {
    if (x->is_cancelled || x->connection->phase >= HTTP_SENDING) return;
    x->cancel = cancel;
    x->cancel_arg = arg;
}

static void forget(void *place) { *(http_exchange **)place = NULL; }

void cnk_http_keep(http_exchange *x, http_exchange **place) {
    *place = x;
    cnk_http_on_cancel(x, forget, (void *)place);
}

void cnk_http_resume(http_exchange *x) {
    x->paused = false;
    x->runs_again = x->connection->phase == HTTP_HANDLING;
    x->cancel = NULL;
    cnk_http_wake(x->connection);
}

/* ---- streams ---------------------------------------------------------------------------------------------------------- */

/* A request without a socket gets the whole stream as its body. */
void cnk_http_stream_begin(http_exchange *x, int status, const char *type, const char *headers,
                           void (*drained)(void *arg), void *arg) {
    http_connection *c = in_phase(x, HTTP_HANDLING);
    if (!c) return;
    x->status = status;
    x->drained = drained;
    x->drained_arg = arg;
    x->watches_end = true;
    if (c->local) {
        cnk_writer_growing(&c->content, CNK_HTTP_ANSWER_MAX);
        c->phase = HTTP_STREAMING; /* it keeps its deadline, since nobody can close it */
        return;
    }
    put_head(c, status, type, headers, SIZE_MAX);
    cnk_http_enter(c, HTTP_STREAMING);
    cnk_http_wake(c);
}

bool cnk_http_stream_write(http_exchange *x, const void *bytes, size_t len) {
    http_connection *c = in_phase(x, HTTP_STREAMING);
    if (!c || c->without_body) return false;
    if (len == 0) return !x->full; /* an empty chunk would end the stream */
    cnk_writer *to = c->local ? &c->content : &c->out;
    if (x->head.takes_chunks) put_number(to, len, 16);
    if (x->head.takes_chunks) cnk_put(to, "\r\n");
    cnk_write_bytes(to, bytes, len);
    if (x->head.takes_chunks) cnk_put(to, "\r\n");
    cnk_http_memory_count(c);
    cnk_http_wake(c);
    x->full |= !c->local && (to->len >= CNK_HTTP_STREAM_FULL || cnk_http_memory_is_short(c));
    return !x->full && !to->error;
}

static void stream_end(http_exchange *x, bool whole, const char *trailers) {
    http_connection *c = in_phase(x, HTTP_STREAMING);
    if (!c) return;
    if (whole && x->head.takes_chunks && !c->without_body) {
        cnk_put(&c->out, "0\r\n");
        cnk_put(&c->out, trailers);
        cnk_put(&c->out, "\r\n");
    }
    if (!whole && c->local) x->status = 0;
    c->closes |= !whole;
    x->cancel = x->drained = NULL;
    cnk_http_enter(c, HTTP_SENDING);
    cnk_http_wake(c);
}

void cnk_http_stream_end(http_exchange *x, bool whole) { stream_end(x, whole, ""); }
void cnk_http_stream_end_with(http_exchange *x, const char *trailers) { stream_end(x, true, trailers); }
bool cnk_http_takes_chunks(const http_exchange *x) { return x->head.takes_chunks; }
