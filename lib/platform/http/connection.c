/* Each phase of a connection has a step, and `pump` runs the steps until one has to wait. README.md draws the phases.
 *
 * Requests run one at a time. With certificates for clients, the port takes TLS beside plain HTTP: the first byte tells which. */
#include "platform/http/connection.h"

#include <string.h>

#include "platform/auth/auth.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/http/body.h"
#include "platform/http/exchange.h"
#include "platform/http/memory.h"
#include "platform/net/certificates.h"

enum { TLS_FIRST_BYTE = 22, INPUT_BYTES_MAX = 32 << 10 };
enum { TURN_STEPS = 128, TURN_BYTES = 512 << 10 }; /* then other connections have their turn */
enum { SPARE_MS = 1000, LINGER_MS = 1000, GRACE_MS = 1000 };
enum { PACE_MS = 2000, PACE_BYTES = 128 << 10 }; /* the slowest transfer that may go on when memory is spent */

const cnk_http_refusal cnk_http_no_connections = {
    503, CNK_HTTP_CONNECTIONS,
    "the HTTP port has too many connections; try again, or raise http.max.connections and the limit of open files"};
const cnk_http_refusal cnk_http_cut_by_stop = {504, CNK_HTTP_STOPPING,
                                               "the node stops; the request may have taken effect"};
static const cnk_http_refusal stopping = {503, CNK_HTTP_STOPPING, "the node stops; try again, or ask another node"};
static const cnk_http_refusal no_tls = {400, CNK_HTTP_MALFORMED, "no listener has TLS: use http://, or set tls.cert"};
static const cnk_http_refusal cut_body = {400, CNK_HTTP_MALFORMED, "the connection has ended inside the body"};
static const cnk_http_refusal slow_head = {408, CNK_HTTP_SLOW_CLIENT, "the request's head has not ended within 10 s"};
static const cnk_http_refusal silent_body = {408, CNK_HTTP_SLOW_CLIENT, "no byte of the body has come for 30 s"};
static const cnk_http_refusal slow_body = {408, CNK_HTTP_SLOW_CLIENT,
                                           "memory is short, and the body comes at less than 64 KiB/s; try again"};
static const cnk_http_refusal slow_start = {503, CNK_HTTP_SLOW_HANDLER,
                                            "too many requests wait for their login or their turn; try again"};
static const cnk_http_refusal slow_handler = {504, CNK_HTTP_SLOW_HANDLER,
                                              "the request has not ended in time; it may have taken effect"};
static const cnk_http_refusal no_room = {503, CNK_HTTP_MEMORY,
                                         "other requests hold all memory; try again, or raise http.memory.bytes"};
static const cnk_http_refusal no_memory = {503, CNK_HTTP_MEMORY, "out of memory"};

typedef enum step { GO_ON, WAIT, WAIT_TO_READ, CLOSE } step;

static step refuse(http_connection *c, const cnk_http_refusal *refusal) {
    cnk_http_exchange_refuse(c, refusal);
    return GO_ON;
}

/* ---- the socket ------------------------------------------------------------------------------------------------------- */

static void on_socket(void *arg, unsigned events) {
    if (events & CHRONIK_WATCH_FAILED)
        cnk_http_connection_close(arg);
    else
        (void)cnk_http_connection_pump(arg, (events & CHRONIK_WATCH_READ) != 0);
}

int cnk_http_connection_open(http_connection *c) {
    const cnk_net_tls_group *net = c->shard->net;
    const cnk_net_socket closed = {.fd = c->socket.fd};
    const int rc =
        cnk_net_socket_open(&c->socket, c->secure ? cnk_net_tls_stream_io(c->secure) : net->io,
                            c->secure ? cnk_net_tls_stream_loop(c->secure) : net->loop, closed.fd, on_socket, c);
    if (rc) c->socket = closed;
    return rc;
}

/* Returns the number of bytes. A short read has emptied the socket, and the loop tells when that changes. */
static size_t receive(http_connection *c, uint8_t *to, size_t room) {
    const ssize_t n = cnk_net_socket_receive(&c->socket, to, room);
    const size_t len = n > 0 ? (size_t)n : 0;
    c->peer_ended = n < 0;
    c->readable = len == room;
    c->moved += len;
    if (len > 0) cnk_net_traffic_add(&c->traffic, CNK_NET_RECEIVED, len, cnk_http_now_ns(c->shard));
    return len;
}

/* Requests may have a password. */
static void input_free(http_connection *c) {
    if (c->in.data) cnk_wipe(c->in.data, c->in.len);
    cnk_writer_free(&c->in);
    c->used = 0;
}

/* Receives behind the unparsed input, into a buffer of at least `size` bytes. */
static step receive_input(http_connection *c, size_t size) {
    cnk_writer *in = &c->in;
    if (!c->readable) return WAIT_TO_READ;
    if (c->used > 0) {
        memmove(in->data, in->data + c->used, in->len - c->used);
        cnk_wipe(in->data + in->len - c->used, c->used);
        in->len -= c->used;
        c->used = 0;
    }
    if (cnk_writer_reserve(in, size > in->len ? size - in->len : 1)) return CLOSE;
    in->len += receive(c, in->data + in->len, in->capacity - in->len);
    return GO_ON;
}

static bool has_output(const http_connection *c) { return c->sent < c->out.len + c->content.len; }

/* False: the connection is broken, or the answer is not whole. */
static bool send_output(http_connection *c) {
    struct iovec iov[2];
    int count = 0;
    if (c->out.error || c->content.error) return false;
    if (c->local || !has_output(c)) return true;
    const size_t at = c->sent > c->out.len ? c->sent - c->out.len : 0, left = c->content.len - at;
    if (c->sent < c->out.len) iov[count++] = (struct iovec){c->out.data + c->sent, c->out.len - c->sent};
    if (left > 0) iov[count++] = (struct iovec){c->content.data + at, left < TURN_BYTES ? left : TURN_BYTES};
    const ssize_t n = cnk_net_socket_send(&c->socket, iov, count);
    if (n < 0) return false;
    c->sent += (size_t)n;
    c->moved += (size_t)n;
    cnk_net_traffic_add(&c->traffic, CNK_NET_SENT, (size_t)n, cnk_http_now_ns(c->shard));
    if (has_output(c)) return true;
    cnk_writer_free(&c->out);
    cnk_writer_free(&c->content);
    c->sent = 0;
    return true;
}

static bool is_sending(const http_connection *c) {
    return has_output(c) || (c->secure && cnk_net_tls_stream_unsent(c->secure));
}

/* ---- idle connections ------------------------------------------------------------------------------------------------- */

bool cnk_http_connection_is_silent(const http_connection *c) { return c->phase == HTTP_HEAD && c->in.len == c->used; }

static void publish_idle(http_shard *s) {
    const uint64_t ns =
        cnk_list_empty(&s->idle) ? UINT64_MAX : CNK_CONTAINER(s->idle.next, http_connection, place)->since_ns;
    atomic_store_explicit(&s->idle_since_ns, ns, memory_order_relaxed);
}

static void idle_begin(http_connection *c, uint64_t now_ns) {
    c->since_ns = now_ns;
    cnk_list_push_back(&c->shard->idle, &c->place);
    if (c->shard->idle.next == &c->place) publish_idle(c->shard);
}

static void idle_end(http_connection *c) {
    if (c->spare || !cnk_list_linked(&c->place)) return;
    const bool was_first = c->shard->idle.next == &c->place;
    cnk_list_remove(&c->place);
    if (was_first) publish_idle(c->shard);
}

/* ---- the head --------------------------------------------------------------------------------------------------------- */

/* The input begins a handshake: from now on the socket's bytes go through TLS. */
static step begin_tls(http_connection *c) {
    cnk_net_tls_group *net = c->shard->net;
    if (!cnk_net_tls_has(net->certificates, CNK_NET_TLS_CLIENTS)) {
        net->refused(net->arg,
                     "a client speaks TLS to the HTTP port, but no listener has TLS: use http://, or set tls.cert");
        return refuse(c, &no_tls);
    }
    if (cnk_net_tls_stream_new(net, c->socket.fd, CNK_NET_TLS_CLIENTS, c->peer.host,
                               (cnk_text){(const char *)c->in.data, c->in.len}, &c->secure))
        return CLOSE;
    net->loop->ops->watch_free(net->loop->self, c->socket.watch);
    input_free(c);
    c->shakes = true;
    c->readable = false;
    return cnk_http_connection_open(c) ? CLOSE : WAIT_TO_READ;
}

/* A probe on a new connection stays, so that it depends on one shard only. */
static http_shard *shard_for(http_connection *c, unsigned flags) {
    const cnk_http_server *server = c->shard->server;
    if (!(flags & CNK_HTTP_ANY_SHARD) || ((flags & CNK_HTTP_PROBE) && !c->served)) return &server->shards[0];
    if (!c->home) c->home = &server->shards[server->hooks->deal(server->arg)];
    return c->home;
}

static step begin_request(http_connection *c, cnk_text text) {
    const cnk_http_server *server = c->shard->server;
    cnk_http_head head;
    c->searched = 0;
    const cnk_http_refusal *refusal = cnk_http_head_parse(text, &head);
    if (refusal) return refuse(c, refusal);
    if (cnk_http_exchange_begin(c, text, &head)) return refuse(c, &no_memory);
    c->used += text.len;
    cnk_net_traffic_add(&c->traffic, CNK_NET_REQUESTS, 1, c->exchange->begun_ns);
    cnk_net_label_set(&c->agent, head.agent);
    const unsigned flags = server->hooks->classify ? server->hooks->classify(server->arg, &c->exchange->request) : 0;
    c->exchange->may_be_spare = flags & CNK_HTTP_PROBE;
    c->destination = c->spare ? c->shard : shard_for(c, flags);
    cnk_http_enter(c, c->destination == c->shard ? HTTP_ADMITTING : HTTP_MOVING);
    return GO_ON;
}

/* Empty lines may come before a request (RFC 9112, 2.2). */
static step read_head(http_connection *c) {
    if (c->shakes && cnk_net_tls_stream_open(c->secure)) {
        c->shakes = false;
        c->due_ns = 0;
    }
    while (c->used < c->in.len && (c->in.data[c->used] == '\r' || c->in.data[c->used] == '\n')) c->used++;
    if (c->used == c->in.len) return c->peer_ended ? CLOSE : receive_input(c, HTTP_SMALL_BYTES);
    const cnk_text bytes = {(const char *)c->in.data + c->used, c->in.len - c->used};
    if (c->searched == 0) { /* the request's first bytes */
        idle_end(c);
        if (!c->spare) c->due_ns = 0;
        if (!c->served && !c->secure && c->in.data[0] == TLS_FIRST_BYTE) return begin_tls(c);
    }
    c->without_body = bytes.len >= 5 && memcmp(bytes.p, "HEAD ", 5) == 0;
    const size_t len = cnk_http_head_end(bytes, c->searched);
    if (len > 0 && len < CNK_HTTP_HEAD_MAX) return begin_request(c, (cnk_text){bytes.p, len});
    c->searched = bytes.len;
    if (bytes.len + 1 >= CNK_HTTP_HEAD_MAX) return refuse(c, cnk_http_head_too_long(bytes));
    if (bytes.len >= HTTP_SMALL_BYTES && cnk_http_memory_is_exhausted(c->shard->server)) return refuse(c, &no_room);
    return c->peer_ended ? CLOSE : receive_input(c, HTTP_SMALL_BYTES);
}

/* The shard moves the connection, once nothing of the socket's is on the stack. */
static step await_move(http_connection *c) {
    cnk_http_wake(c);
    return WAIT;
}

/* Only the login tells whether a request beyond the limit is an administrator's (N10). */
static bool admit_spare(http_connection *c) {
    http_shard *s = c->shard;
    if (c->exchange->may_be_spare) return true;
    if (c->exchange->holder != CNK_HOLDER_ADMIN || s->reserved_count == HTTP_SPARES_MAX / 2) {
        s->net->refused(s->net->arg, cnk_http_no_connections.why);
        return false;
    }

    c->is_reserved = c->exchange->may_be_spare = true;
    s->reserved_count++;
    return true;
}

static step admit(http_connection *c) {
    const cnk_http_server *server = c->shard->server;
    http_exchange *x = c->exchange;
    if (x->paused) return WAIT;
    x->paused = true;
    const int status = server->hooks->head ? server->hooks->head(server->arg, &x->request) : CNK_HTTP_GO_ON;
    if (status == CNK_HTTP_LATER) return GO_ON;
    if (c->spare && !admit_spare(c)) return refuse(c, &cnk_http_no_connections);
    if (status != CNK_HTTP_GO_ON)
        cnk_http_exchange_respond(c, status);
    else if (x->head.content_length > x->request.content_max)
        cnk_http_exchange_refuse(c, cnk_http_body_too_large(x));
    else
        cnk_http_enter(c, HTTP_BODY);
    return GO_ON;
}

/* ---- the body --------------------------------------------------------------------------------------------------------- */

/* A body with a length goes straight into its buffer. */
static step receive_body(http_connection *c) {
    http_exchange *x = c->exchange;
    if (c->peer_ended) return refuse(c, &cut_body);
    if (x->head.expects_continue) {
        x->head.expects_continue = false;
        cnk_put(&c->out, "HTTP/1.1 100 Continue\r\n\r\n");
        return send_output(c) ? GO_ON : CLOSE;
    }
    if (x->head.chunked) return receive_input(c, x->content.len < INPUT_BYTES_MAX ? HTTP_SMALL_BYTES : INPUT_BYTES_MAX);
    if (!c->readable) return WAIT_TO_READ;
    const size_t room = cnk_http_body_room(c);
    if (room == 0) return GO_ON;
    x->content.len += receive(c, x->content.data + x->content.len, room < TURN_BYTES ? room : TURN_BYTES);
    x->is_read = x->content.len == x->head.content_length;
    return GO_ON;
}

static step read_body(http_connection *c) {
    if (cnk_list_linked(&c->queued)) return WAIT;
    if (c->exchange->is_read)
        cnk_http_body_finish(c);
    else if (c->used < c->in.len)
        cnk_http_body_take(c);
    else
        return receive_body(c);
    return GO_ON;
}

static step await_job(http_connection *c) {
    (void)c;
    return WAIT;
}

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

/* A client that has closed its side may have gone, or may wait for its answer: TCP does not tell which. */
static step await_last_answer(http_connection *c) {
    http_exchange *x = c->exchange;
    const uint64_t now_ns = cnk_http_now_ns(c->shard);
    if (c->phase == HTTP_STREAMING || (x->polls && !x->request.only_reads)) return CLOSE;
    if (x->grace_ns == 0) x->grace_ns = now_ns + cnk_http_ns(GRACE_MS);
    if (now_ns >= x->grace_ns) return CLOSE;
    cnk_http_due(c, x->grace_ns);
    return WAIT;
}

/* Reads on, to learn whether the client goes. A next request stays in the input. */
static step await_handler(http_connection *c) {
    if (c->exchange->runs_again) {
        cnk_http_exchange_handle(c);
        return GO_ON;
    }

    if (c->local) return WAIT;
    if (c->peer_ended) return c->exchange->watches_end ? await_last_answer(c) : WAIT;
    return c->in.len - c->used < HTTP_SMALL_BYTES ? receive_input(c, HTTP_SMALL_BYTES) : WAIT;
}

static step send_stream(http_connection *c) {
    http_exchange *x = c->exchange;
    if (c->without_body) {
        cnk_http_exchange_cancel(x);
        cnk_http_enter(c, HTTP_SENDING);
        return GO_ON;
    }
    if (!send_output(c)) return CLOSE;
    if (c->local || has_output(c)) return await_handler(c);
    c->due_ns = 0;
    if (!x->full) return await_handler(c);
    x->full = false;
    cnk_http_memory_count(c);
    if (x->drained) x->drained(x->drained_arg);
    return GO_ON;
}

static step send_answer(http_connection *c) {
    if (c->local || !send_output(c)) return CLOSE;
    if (is_sending(c)) return WAIT;
    cnk_http_exchange_end(c);
    c->served = true;
    if (!c->closes) {
        cnk_http_enter(c, HTTP_HEAD);
        return GO_ON;
    }
    if (!c->lingers) return CLOSE;

    c->since_ns = cnk_http_now_ns(c->shard);
    if (!cnk_list_linked(&c->place)) idle_begin(c, c->since_ns); /* it gives way to a new one (N9) */
    cnk_http_enter(c, HTTP_LINGERING);
    return GO_ON;
}

/* A close with unread bytes resets the connection, and the client may then lose the answer. */
static step linger(http_connection *c) {
    c->used = c->in.len;
    return c->peer_ended ? CLOSE : receive_input(c, INPUT_BYTES_MAX);
}

/* ---- turns ------------------------------------------------------------------------------------------------------------ */

/* In a stop, only a handler that runs and an answer that is being sent go on. */
static step stop(http_connection *c) {
    if (c->local) return CLOSE;
    if (c->phase == HTTP_STREAMING) {
        (void)send_output(c);
        return CLOSE;
    }
    if (cnk_http_connection_is_silent(c)) return c->readable && !c->shakes ? receive_input(c, HTTP_SMALL_BYTES) : CLOSE;
    idle_end(c);
    return refuse(c, &stopping);
}

static step take_step(http_connection *c) {
    static step (*const steps[HTTP_PHASES])(http_connection * c) = {
        [HTTP_HEAD] = read_head,        [HTTP_MOVING] = await_move,   [HTTP_ADMITTING] = admit,
        [HTTP_BODY] = read_body,        [HTTP_INFLATING] = await_job, [HTTP_HANDLING] = await_handler,
        [HTTP_STREAMING] = send_stream, [HTTP_SENDING] = send_answer, [HTTP_LINGERING] = linger};
    if (!c->shard->draining || c->phase >= HTTP_SENDING) return steps[c->phase](c);
    return c->phase == HTTP_HANDLING && !c->exchange->polls && !c->local ? await_handler(c) : stop(c);
}

static bool is_transfer(const http_connection *c) {
    return c->phase == HTTP_SENDING || (c->phase == HTTP_STREAMING && !c->local) ||
           (c->phase == HTTP_BODY && !cnk_list_linked(&c->queued));
}

/* Returns how long the phase may take, or when its pace is looked at; -1: for ever. */
static int64_t patience_ms(const http_connection *c) {
    const int64_t idle_ms = c->shard->server->options.idle_ms;
    if (c->phase == HTTP_STREAMING && !c->local && !has_output(c)) return -1;
    if (is_transfer(c)) return PACE_MS;
    if (c->phase == HTTP_LINGERING) return LINGER_MS;
    if (c->phase == HTTP_BODY && c->exchange->content.len > 0) return HTTP_SILENCE_MS;
    if (c->phase == HTTP_HEAD && c->spare) return SPARE_MS;
    if (!c->served || !cnk_http_connection_is_silent(c)) return HTTP_STEP_MS;
    return idle_ms > 0 && idle_ms < INT64_MAX / 4000000 ? idle_ms : -1;
}

static void set_deadline(http_connection *c) {
    const uint64_t now_ns = cnk_http_now_ns(c->shard);
    const int64_t ms = patience_ms(c);
    c->moved = 0;
    c->silent_ms = 0;
    cnk_http_due(c, ms < 0 ? UINT64_MAX : now_ns + cnk_http_ns(ms));
    if (cnk_http_connection_is_silent(c) && !c->shakes && !cnk_list_linked(&c->place)) idle_begin(c, now_ns);
}

/* The socket stays watched until it has bytes that must wait, so most requests change no watch. */
static void rest(http_connection *c, bool wants_to_read) {
    if (c->used == c->in.len) input_free(c);
    cnk_http_memory_count(c);
    if (c->due_ns == 0 || (c->due_ns == UINT64_MAX && has_output(c))) set_deadline(c);
    if (c->local || c->phase == HTTP_MOVING) return;
    const bool reads = wants_to_read || (!c->readable && !c->peer_ended && (c->socket.watched & CHRONIK_WATCH_READ));
    cnk_net_socket_watch(&c->socket, (reads ? (unsigned)CHRONIK_WATCH_READ : 0u) |
                                         (is_sending(c) ? (unsigned)CHRONIK_WATCH_WRITE : 0u));
}

bool cnk_http_connection_pump(http_connection *c, bool readable) {
    const size_t moved = c->moved;
    step last = c->phase < HTTP_STREAMING && !send_output(c) ? CLOSE : GO_ON;
    c->readable = readable && !c->local && !c->peer_ended;
    for (int i = 0; last == GO_ON && i < TURN_STEPS && c->moved - moved < TURN_BYTES; i++) last = take_step(c);
    if (last == CLOSE) {
        cnk_http_connection_close(c);
        return false;
    }
    if (last == GO_ON) cnk_http_wake(c);
    rest(c, last == WAIT_TO_READ);
    return true;
}

/* ---- deadlines -------------------------------------------------------------------------------------------------------- */

/* Returns why a transfer must end, or NULL. */
static const cnk_http_refusal *judge_pace(http_connection *c) {
    const bool holds_memory = c->charged > 0 || (c->exchange && c->exchange->charged > 0) ||
                              (c->exchange && c->shard->favoured == c->exchange);
    const bool is_pressed = c->shard->draining || (holds_memory && cnk_http_memory_is_short(c));
    c->silent_ms = c->moved > 0 ? 0 : c->silent_ms + PACE_MS;
    return c->silent_ms >= HTTP_SILENCE_MS ? &silent_body : is_pressed && c->moved < PACE_BYTES ? &slow_body : NULL;
}

/* Returns the refusal for a request that has not been answered in time. */
static const cnk_http_refusal *overdue(const http_connection *c) {
    if (cnk_list_linked(&c->queued)) return &no_room;
    if (c->phase == HTTP_HEAD) return &slow_head;
    return c->phase == HTTP_HANDLING ? &slow_handler : &slow_start;
}

/* A socket is tried first: it takes bytes long before the loop reports room, and the loop itself may have been late. */
void cnk_http_connection_expire(http_connection *c) {
    http_shard *s = c->shard;
    const uint64_t due_ns = c->due_ns;
    if (!cnk_http_connection_pump(c, true) || c->due_ns != due_ns) return;
    const uint64_t now_ns = cnk_http_now_ns(s);
    const bool lingers_on = c->moved > 0 && !s->draining && now_ns - c->since_ns < cnk_http_ns(HTTP_STEP_MS);
    const cnk_http_refusal *refusal = is_transfer(c) ? judge_pace(c) : overdue(c);
    if (c->phase == HTTP_LINGERING ? lingers_on : !refusal) {
        c->moved = 0;
        cnk_http_due(c, now_ns + cnk_http_ns(patience_ms(c)));
    } else if (c->spare && c->phase == HTTP_HEAD) {
        cnk_http_connection_abort(c, &cnk_http_no_connections);
    } else if (c->local || c->phase >= HTTP_STREAMING || cnk_http_connection_is_silent(c)) {
        if (is_transfer(c)) cnk_counter_add(&s->refused[CNK_HTTP_SLOW_CLIENT], 1);
        c->local_error = CHRONIK_ETIMEDOUT;
        cnk_http_connection_close(c);
    } else {
        cnk_http_exchange_refuse(c, refusal);
        (void)cnk_http_connection_pump(c, false);
    }
}

/* ---- the end ---------------------------------------------------------------------------------------------------------- */

void cnk_http_connection_abort(http_connection *c, const cnk_http_refusal *refusal) {
    c->closes = true;
    if (!c->local && c->phase < HTTP_STREAMING) cnk_http_exchange_refuse(c, refusal);
    (void)send_output(c);
    cnk_http_connection_close(c);
}

void cnk_http_connection_leave(http_connection *c) {
    http_shard *s = c->shard;
    idle_end(c);
    s->spare_count -= c->spare;
    s->reserved_count -= c->is_reserved;
    cnk_list_remove(&c->place);
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->woken);
    cnk_list_remove(&c->queued);
    if (!cnk_list_empty(&s->connections) || !s->timer) return;
    s->net->loop->ops->timer_free(s->net->loop->self, s->timer);
    s->timer = NULL;
}

static void finish_local(http_connection *c, int status) {
    const int unanswered = c->local_error ? c->local_error : c->shard->draining ? CHRONIK_ESHUTDOWN : CHRONIK_ECLOSED;
    c->shard->server->local_count--;
    c->local->done(c->local, status ? status : unanswered, &c->content);
}

/* Without a watch, the descriptor is closed through the io that would have had it. */
static void close_socket(http_connection *c) {
    const chronik_io *io = c->secure ? cnk_net_tls_stream_io(c->secure) : c->shard->net->io;
    if (c->socket.io)
        cnk_net_socket_close(&c->socket);
    else
        io->net_ops->close(io->net, c->socket.fd);
}

void cnk_http_connection_close(http_connection *c) {
    cnk_http_server *server = c->shard->server;
    const int status = c->exchange && c->phase == HTTP_SENDING ? c->exchange->status : 0;
    cnk_http_exchange_end(c);
    cnk_http_memory_charge(c->shard, &c->charged, 0);
    cnk_http_connection_leave(c);
    if (c->local)
        finish_local(c, status);
    else
        close_socket(c);
    input_free(c);
    cnk_writer_free(&c->out);
    cnk_writer_free(&c->content);
    cnk_net_label_free(&c->user);
    cnk_net_label_free(&c->agent);
    if (c->counted) atomic_fetch_sub(&server->connections, 1);
    cnk_free(c);
    atomic_fetch_sub(&server->unfinished, 1);
}
