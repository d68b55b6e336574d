/* Accepts connections, moves their bytes, and gives each message to the login or the session.
 *
 * A message stays in the input until its handler is done with it. No message is handled while much output is unsent, so a
 * client that does not read holds back its own statement. Owner: shard 0's thread. */
#include "node/transport/conn.h"
#include "platform/base/mem.h"
#include "sql/pgwire/login.h"
#include "sql/pgwire/session.h"

enum {
    STRANGERS_MAX = 128,                   /* one more closes the oldest */
    SPARES_MAX = TRANSPORT_SPARES_MAX / 2, /* the others stay for Kafka's port */
    RECEIVE_BYTES = 16 << 10,
    UNSENT_BYTES_MAX = 64 << 10
};

static cnk_net_tls_group *group_of(const cnk_pgwire *port) { return &port->rest->transport->shards[0].tls; }
static cnk_text input_of(const pgwire_connection *c) {
    return (cnk_text){c->in.data ? (const char *)c->in.data + c->used : "", c->in.len - c->used};
}
static size_t bytes_max(const pgwire_connection *c) {
    return c->is_session ? PGWIRE_MESSAGE_BYTES_MAX : PGWIRE_LOGIN_BYTES_MAX;
}

static void close_now(pgwire_connection *c) {
    cnk_transport *transport = c->port->rest->transport;
    const chronik_loop *loop = cnk_pgwire_loop(c);
    cnk_pgwire_session_free(c);
    cnk_pgwire_login_free(c);
    cnk_list_remove(&c->link);
    *(c->is_session ? &transport->sql.sessions : &c->port->stranger_count) -= 1;
    if (c->timer) loop->ops->timer_free(loop->self, c->timer);
    if (c->socket.watch)
        cnk_net_socket_close(&c->socket);
    else
        c->socket.io->net_ops->close(c->socket.io->net, c->socket.fd);
    cnk_writer_free(&c->in);
    cnk_writer_free(&c->out);
    cnk_net_label_free(&c->user);
    if (c->is_spare)
        cnk_transport_spare_leave(transport);
    else
        cnk_transport_conn_leave(transport);
    cnk_free(c);
}

/* ---- bytes ---------------------------------------------------------------------------------------------------------- */

static void note_activity(pgwire_connection *c, cnk_net_flow flow, size_t bytes) {
    const uint64_t now_ns = cnk_pgwire_now_ns(c);

    cnk_net_traffic_add(&c->traffic, flow, bytes, now_ns);
    if (c->is_session) c->active_ns = now_ns;
}

/* These two return false if the connection is broken. */
static bool receive(pgwire_connection *c) {
    if (c->used > 0) memmove(c->in.data, c->in.data + c->used, c->in.len -= c->used);
    c->used = 0;
    if (cnk_writer_reserve(&c->in, RECEIVE_BYTES)) return false;
    const ssize_t n = cnk_net_socket_receive(&c->socket, c->in.data + c->in.len, RECEIVE_BYTES);
    if (n <= 0) return n == 0;
    c->in.len += (size_t)n;
    note_activity(c, CNK_NET_RECEIVED, (size_t)n);
    return true;
}

static bool flush(pgwire_connection *c) {
    while (c->sent < c->out.len && !c->out.error) {
        const struct iovec iov = {c->out.data + c->sent, c->out.len - c->sent};
        const ssize_t n = cnk_net_socket_send(&c->socket, &iov, 1);
        if (n <= 0) return n == 0;
        c->sent += (size_t)n;
        cnk_counter_add(&cnk_pgwire_counts(c)->sent_bytes, (uint64_t)n);
        note_activity(c, CNK_NET_SENT, (size_t)n);
    }
    c->sent = c->out.len = 0;
    return !c->out.error;
}

static bool is_sending(const pgwire_connection *c) {
    return c->out.len > 0 || (c->secure && cnk_net_tls_stream_unsent(c->secure));
}

static void on_socket(void *arg, unsigned events) {
    pgwire_connection *c = arg;
    if (events & CHRONIK_WATCH_FAILED || (events & CHRONIK_WATCH_READ && !receive(c)))
        close_now(c);
    else
        c->resume(c);
}

static bool open_socket(pgwire_connection *c, const chronik_io *io, const chronik_loop *loop) {
    return cnk_net_socket_open(&c->socket, io, loop, c->socket.fd, on_socket, c) == 0;
}

/* Bytes that came before the handshake would count as encrypted, so they end the connection. */
static bool begin_tls(pgwire_connection *c) {
    if (input_of(c).len > 0 || cnk_net_tls_stream_new(group_of(c->port), c->socket.fd, CNK_NET_TLS_CLIENTS,
                                                      c->peer.host, cnk_text_of(""), &c->secure))
        return false;
    c->socket.loop->ops->watch_free(c->socket.loop->self, c->socket.watch);
    c->phase = PGWIRE_STARTING;
    return open_socket(c, cnk_net_tls_stream_io(c->secure), cnk_net_tls_stream_loop(c->secure));
}

/* ---- messages ------------------------------------------------------------------------------------------------------- */

static void cancel(pgwire_connection *c, cnk_reader key) {
    const uint32_t process = cnk_read_be32(&key), secret = cnk_read_be32(&key);
    c->phase = PGWIRE_CLOSING;
    CNK_LIST_EACH (l, &c->port->sessions) {
        pgwire_connection *other = CNK_CONTAINER(l, pgwire_connection, link);
        if (other->process != process || other->secret != secret || !other->is_waiting) continue;
        other->turn.is_canceled = true;
        other->resume(other);
    }
}

static void answer_encryption(pgwire_connection *c, uint32_t code) {
    const bool agrees =
        code == PGWIRE_ASKS_TLS && !c->secure && cnk_net_tls_has(group_of(c->port)->certificates, CNK_NET_TLS_CLIENTS);
    cnk_write_u8(&c->out, agrees ? 'S' : 'N');
    if (agrees) c->phase = PGWIRE_SHAKING;
}

static void refuse_message(pgwire_connection *c, ssize_t error) {
    if (error == CHRONIK_ETOOLARGE && c->is_session)
        cnk_pgwire_fail(&c->error, "54000", "a message is larger than %d MiB. Send smaller parameters",
                        PGWIRE_MESSAGE_BYTES_MAX >> 20);
    else
        cnk_pgwire_fail(&c->error, "08P01", "this is no message of PostgreSQL's protocol 3.0");
    cnk_pgwire_end_with_error(c);
}

/* Returns false if the message is still under way. */
static bool handle(pgwire_connection *c, const pgwire_message *m) {
    if (m->kind == 'X')
        c->phase = PGWIRE_CLOSING;
    else if (c->phase == PGWIRE_READY)
        return cnk_pgwire_login_holds(c) && cnk_pgwire_session_handle(c, m);
    else if (m->code == PGWIRE_CANCEL)
        cancel(c, m->body);
    else if (m->code == PGWIRE_ASKS_TLS || m->code == PGWIRE_ASKS_GSS)
        answer_encryption(c, m->code);
    else
        cnk_pgwire_login_handle(c, m);
    return true;
}

/* Returns false if it needs an event to go on. */
static bool take_message(pgwire_connection *c) {
    pgwire_message m;
    const ssize_t n = cnk_pgwire_message_read(input_of(c), c->phase == PGWIRE_STARTING, bytes_max(c), &m);
    if (n < 0) refuse_message(c, n);
    if (n <= 0) return n < 0;
    if (!c->is_waiting && (m.kind == 'Q' || m.kind == 'E'))
        cnk_net_traffic_add(&c->traffic, CNK_NET_REQUESTS, 1, cnk_pgwire_now_ns(c));
    c->is_waiting = !handle(c, &m);
    if (c->is_waiting) return false;
    if (m.kind == 'p') cnk_wipe(c->in.data + c->used, (size_t)n);
    c->used += (size_t)n;
    return true;
}

static bool step(pgwire_connection *c) {
    switch (c->phase) {
    case PGWIRE_SHAKING:
    case PGWIRE_CHECKING:
    case PGWIRE_CLOSING: return false;
    case PGWIRE_CHECKED:
    case PGWIRE_DELAYING: return cnk_pgwire_login_go_on(c);
    default: return take_message(c);
    }
}

/* ---- turns ---------------------------------------------------------------------------------------------------------- */

/* A session is not idle while it waits for its statement. */
static uint64_t deadline_of(const pgwire_connection *c) {
    const int64_t idle_ms = cnk_conf_int(cnk_pgwire_runtime(c)->conf, CNK_CONF_IDLE_MS);
    if (!c->is_session || c->phase == PGWIRE_CLOSING) return c->active_ns + TRANSPORT_FRESH_MS * PGWIRE_MS_NS;
    if (idle_ms == 0 || idle_ms > INT32_MAX || (c->is_waiting && !is_sending(c))) return UINT64_MAX;
    return c->active_ns + (uint64_t)idle_ms * PGWIRE_MS_NS;
}

/* The error is lost if the socket does not take it at once. */
static void close_because(pgwire_connection *c, const char *state, const char *why) {
    cnk_pgwire_fail(&c->error, state, "%s", why);
    if (c->phase != PGWIRE_CLOSING) cnk_pgwire_end_with_error(c);
    (void)flush(c);
    close_now(c);
}

/* It also reads while a statement runs, to notice a client that has gone. */
static void rest(pgwire_connection *c, uint64_t deadline_ns) {
    const chronik_loop *loop = cnk_pgwire_loop(c);
    const bool reads = c->phase != PGWIRE_CLOSING && input_of(c).len <= bytes_max(c);
    if (input_of(c).len == 0) {
        cnk_writer_free(&c->in);
        c->used = 0;
    }
    if (c->out.len == 0 && !c->is_waiting) cnk_writer_free(&c->out);
    cnk_net_socket_watch(&c->socket, (reads ? (unsigned)CHRONIK_WATCH_READ : 0u) |
                                         (is_sending(c) ? (unsigned)CHRONIK_WATCH_WRITE : 0u));
    cnk_pgwire_wake_at(c, deadline_ns);
    loop->ops->timer_set(loop->self, c->timer, c->wake_ns);
}

static void pump(pgwire_connection *c) {
    bool goes_on = true, is_open = true;
    c->wake_ns = 0;
    do {
        while (goes_on && c->out.len < UNSENT_BYTES_MAX) goes_on = step(c);
        is_open = flush(c);
    } while (is_open && goes_on && c->out.len == 0);
    if (is_open && c->phase == PGWIRE_SHAKING && c->out.len == 0) is_open = begin_tls(c);
    const uint64_t deadline_ns = deadline_of(c);
    if (!is_open || (c->phase == PGWIRE_CLOSING && !is_sending(c)))
        close_now(c);
    else if (cnk_pgwire_now_ns(c) < deadline_ns)
        rest(c, deadline_ns);
    else if (c->is_session)
        close_because(c, "57P05", "the session was idle for longer than connections.max.idle.ms. Connect again");
    else
        close_because(c, "57014", "the login has taken too long");
}

static void on_timer(void *arg) { pump(arg); }

/* ---- the port ------------------------------------------------------------------------------------------------------- */

static void on_accept(void *arg, int fd, const chronik_address *peer) {
    cnk_pgwire *port = arg;
    const cnk_net_tls_group *net = group_of(port);
    if (port->stranger_count == STRANGERS_MAX)
        close_because(CNK_CONTAINER(port->strangers.next, pgwire_connection, link), "53300", "too many logins at once");
    pgwire_connection *c = cnk_calloc(1, sizeof *c);
    const bool is_spare = c && !cnk_transport_conn_enter(port->rest->transport);
    if (!c || (is_spare && !cnk_transport_spare_enter(port->rest->transport, SPARES_MAX))) {
        cnk_free(c);
        net->io->net_ops->close(net->io->net, fd);
        return;
    }
    *c = (pgwire_connection){.port = port, .peer = *peer, .socket = {.fd = fd}, .resume = pump, .is_spare = is_spare};
    c->active_ns = cnk_pgwire_now_ns(c);
    c->traffic = cnk_net_traffic_begin(c->active_ns);
    cnk_writer_growing(&c->in, 0);
    cnk_writer_growing(&c->out, 0);
    cnk_pgwire_session_init(c);
    cnk_list_push_back(&port->strangers, &c->link);
    port->stranger_count++;
    if (open_socket(c, net->io, net->loop) && net->loop->ops->timer_new(net->loop->self, on_timer, c, &c->timer) == 0)
        pump(c);
    else
        close_now(c);
}

void cnk_pgwire_init(cnk_pgwire *port, cnk_api *rest) {
    *port = (cnk_pgwire){.rest = rest};
    cnk_list_init(&port->strangers);
    cnk_list_init(&port->sessions);
    rest->transport->sql.accept = on_accept;
    rest->transport->sql.arg = port;
}

void cnk_pgwire_each_client(const cnk_pgwire *port, cnk_net_client_visit *visit, void *arg) {
    const cnk_list *lists[] = {&port->strangers, &port->sessions};

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        CNK_LIST_EACH (l, lists[i]) {
            const pgwire_connection *c = CNK_CONTAINER(l, pgwire_connection, link);
            const cnk_net_client client = {.protocol = CNK_NET_POSTGRESQL,
                                           .host = cnk_text_of(c->peer.host),
                                           .port = c->peer.port,
                                           .listener = cnk_text_of(TRANSPORT_SQL_LISTENER),
                                           .tls = c->secure != NULL,
                                           .user = cnk_net_label_text(&c->user),
                                           .client_id = cnk_text_of(c->settings.values[PGWIRE_APPLICATION])};
            visit(arg, &client, &c->traffic);
        }
}

void cnk_pgwire_stop(cnk_pgwire *port) {
    cnk_list *lists[] = {&port->strangers, &port->sessions};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        CNK_LIST_EACH (l, lists[i])
            close_because(CNK_CONTAINER(l, pgwire_connection, link), "57P01",
                          "the node is stopping. Connect again, or to another node");
}
