/* The server and its shards: who gets a connection, how one moves, and the shard's message and timer.
 *
 * Every connection begins on shard 0. When a request needs another shard, the whole connection moves there by a message, before the hooks see
 * the request. So a connection, its request and its handler always have one thread, and shards share only atomic counters. */
#include "platform/http/server.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/http/connection.h"
#include "platform/http/exchange.h"
#include "platform/http/memory.h"

enum { DISPLACING_MAX = 64 };
enum { GRACE_MS = 1000 };               /* a connection that is idle for less is about to be used */
enum { SWEEP_MS = 250, QUEUE_MS = 10 }; /* the least time between two looks at deadlines, and at the queue */
enum { QUEUE_TURN = 64 };               /* requests that leave the queue before the loop goes on */

static void on_timer(void *arg);
static void on_arrival(chronik_post *post);

/* ---- connections on a shard ------------------------------------------------------------------------------------------- */

/* 0 or ENOMEM. The connection is the shard's in any case. */
static int join(http_shard *s, http_connection *c) {
    const chronik_loop *loop = s->net->loop;
    c->shard = s;
    c->due_ns = 0;
    if (c->secure) cnk_net_tls_stream_enter(c->secure, s->net);
    if (c->exchange) c->exchange->shard = s;
    if (c->exchange) c->exchange->request.shard = s->index;
    cnk_list_push_back(&s->connections, &c->link);
    if (s->timer) return 0;
    s->timer_ns = s->sweep_ns = UINT64_MAX;
    return loop->ops->timer_new(loop->self, on_timer, s, &s->timer);
}

static void send_to(http_shard *s, http_connection *c) {
    c->destination = s;
    c->arrival.run = on_arrival;
    s->net->loop->ops->post(s->net->loop->self, &c->arrival);
}

/* False: its TLS still has a message on this loop. */
static bool move(http_connection *c) {
    if (c->secure && !cnk_net_tls_stream_idle(c->secure)) return false;
    c->socket.loop->ops->watch_free(c->socket.loop->self, c->socket.watch);
    c->socket = (cnk_net_socket){.fd = c->socket.fd};
    if (c->secure) cnk_net_tls_stream_leave(c->secure);
    cnk_http_connection_leave(c);
    cnk_http_enter(c, HTTP_ADMITTING);
    send_to(c->destination, c);
    return true;
}

/* ---- the limit of connections ----------------------------------------------------------------------------------------- */

static bool is_past_grace(const http_shard *s, uint64_t idle_since_ns) {
    return idle_since_ns != UINT64_MAX && idle_since_ns + cnk_http_ns(GRACE_MS) <= cnk_http_now_ns(s);
}

/* Closes the shard's longest idle connection, unless a request has just come on it. False: none is closed. */
static bool displace(http_shard *s) {
    while (is_past_grace(s, s->idle_since_ns)) {
        http_connection *c = CNK_CONTAINER(s->idle.next, http_connection, place);
        const uint64_t since_ns = c->since_ns;
        if (!cnk_http_connection_pump(c, true)) return true;
        if (s->idle.next != &c->place || c->since_ns != since_ns) continue;
        cnk_counter_add(&s->displaced, 1);
        cnk_http_connection_close(c);
        return true;
    }
    return false;
}

static http_shard *longest_idle(const cnk_http_server *server) {
    http_shard *best = &server->shards[0];
    for (size_t i = 1; i < server->options.shard_count; i++)
        if (server->shards[i].idle_since_ns < best->idle_since_ns) best = &server->shards[i];
    return best;
}

/* Returns the oldest spare that serves nobody yet, or else the oldest probe. Administrators have at most half of the spares. */
static http_connection *spare_to_end(http_shard *s) {
    http_connection *probe = NULL;
    CNK_LIST_EACH (l, &s->spares) {
        http_connection *c = CNK_CONTAINER(l, http_connection, place);
        if (!c->exchange || !c->exchange->may_be_spare) return c;
        if (!probe && !c->is_reserved) probe = c;
    }

    CNK_ASSERT(probe);
    return probe;
}

static void become_spare(http_shard *s, http_connection *c) {
    if (s->spare_count == HTTP_SPARES_MAX) cnk_http_connection_abort(spare_to_end(s), &cnk_http_no_connections);
    c->spare = true;
    s->spare_count++;
    cnk_list_push_back(&s->spares, &c->place);
}

static void become_counted(cnk_http_server *server, http_connection *c) {
    c->counted = true;
    atomic_fetch_add(&server->connections, 1);
}

/* A connection that is neither counted nor spare looks for an idle one's place here. Without one it is a spare on shard 0. */
static void on_arrival(chronik_post *post) {
    http_connection *c = CNK_CONTAINER(post, http_connection, arrival);
    http_shard *s = c->destination;
    cnk_http_server *server = s->server;
    if (!c->counted && displace(s)) become_counted(server, c);
    if (!c->counted && s->index > 0) {
        send_to(&server->shards[0], c);
        return;
    }
    if (c->displaces) atomic_fetch_sub(&server->displacing, 1);
    c->displaces = false;
    if (!c->counted) become_spare(s, c);
    if (join(s, c) || cnk_http_connection_open(c))
        cnk_http_connection_close(c);
    else
        (void)cnk_http_connection_pump(c, c->exchange != NULL);
}

/* ---- a shard's turns -------------------------------------------------------------------------------------------------- */

/* Memory that another shard frees wakes nobody here, so the timer looks again. */
static void serve_queue(http_shard *s) {
    http_connection *c = NULL;
    for (int i = 0; i < QUEUE_TURN && (c = cnk_http_memory_next(s)) != NULL; i++)
        (void)cnk_http_connection_pump(c, true);
    if (c)
        cnk_http_wake_shard(s);
    else if (!cnk_list_empty(&s->queue))
        cnk_http_timer_by(s, cnk_http_now_ns(s) + cnk_http_ns(QUEUE_MS));
}

/* Connections that are woken meanwhile have their turn in the next message. */
static void on_woken(chronik_post *post) {
    http_shard *s = CNK_CONTAINER(post, http_shard, post);
    cnk_list batch;
    s->posted = false;
    cnk_list_move(&s->woken, &batch);
    for (cnk_list *l; (l = cnk_list_pop_front(&batch)) != NULL;) {
        http_connection *c = CNK_CONTAINER(l, http_connection, woken);
        if (c->phase != HTTP_MOVING || s->draining || !move(c))
            (void)cnk_http_connection_pump(c, !(c->socket.watched & CHRONIK_WATCH_READ));
    }
    serve_queue(s);
    atomic_fetch_sub(&s->server->unfinished, 1);
}

static void sweep(http_shard *s, uint64_t now_ns) {
    const uint64_t soonest_ns = now_ns + cnk_http_ns(SWEEP_MS);
    s->sweep_ns = 0; /* so that no deadline sets the timer meanwhile */
    uint64_t next_ns = UINT64_MAX;
    CNK_LIST_EACH (l, &s->connections) {
        http_connection *c = CNK_CONTAINER(l, http_connection, link);
        if (c->due_ns < next_ns) next_ns = c->due_ns;
        if (c->due_ns != 0 && c->due_ns <= now_ns) cnk_http_connection_expire(c);
    }
    s->sweep_ns = next_ns > soonest_ns ? next_ns : soonest_ns;
}

/* The timer stands at the earliest deadline that was known, so it seldom fires. */
static void on_timer(void *arg) {
    http_shard *s = arg;
    const uint64_t now_ns = cnk_http_now_ns(s);
    s->timer_ns = UINT64_MAX;
    if (now_ns >= s->sweep_ns) sweep(s, now_ns);
    serve_queue(s);
    if (s->timer) cnk_http_timer_by(s, s->sweep_ns);
}

/* ---- new connections -------------------------------------------------------------------------------------------------- */

static bool make_shards(cnk_http_server *server) {
    if (server->shards) return true;
    server->shards = cnk_calloc(server->options.shard_count, sizeof *server->shards);
    for (size_t i = 0; server->shards && i < server->options.shard_count; i++) {
        http_shard *s = &server->shards[i];
        s->server = server;
        s->index = i;
        s->net = server->hooks->net(server->arg, i);
        s->idle_since_ns = UINT64_MAX;
        s->post.run = on_woken;
        cnk_list *lists[] = {&s->connections, &s->idle, &s->spares, &s->woken, &s->queue};
        for (size_t n = 0; n < sizeof lists / sizeof *lists; n++) cnk_list_init(lists[n]);
    }
    return server->shards != NULL;
}

static http_connection *connection_new(cnk_http_server *server, const chronik_address *peer, const char *listener) {
    http_connection *c = make_shards(server) ? cnk_calloc(1, sizeof *c) : NULL;
    if (!c) return NULL;
    c->peer = *peer;
    c->listener = listener;
    cnk_writer_growing(&c->in, 0);
    cnk_writer_growing(&c->out, 0);
    cnk_writer_growing(&c->content, 0);
    atomic_fetch_add(&server->unfinished, 1);
    return c;
}

void cnk_http_init(cnk_http_server *server, const cnk_http_options *options, const cnk_http_hooks *hooks, void *arg) {
    *server = (cnk_http_server){.hooks = hooks, .arg = arg, .options = *options};
}

void cnk_http_accept(cnk_http_server *server, int fd, const chronik_address *own, const chronik_address *peer,
                     const char *listener) {
    http_connection *c = connection_new(server, peer, listener);
    if (!c) {
        const chronik_io *io = server->hooks->net(server->arg, 0)->io;
        io->net_ops->close(io->net, fd);
        return;
    }
    c->socket.fd = fd;
    c->from_own_address = own && strcmp(own->host, peer->host) == 0;
    c->destination = &server->shards[0];
    cnk_counter_add(&c->destination->accepted, 1);
    c->serial = cnk_counter_get(&c->destination->accepted);
    c->traffic = cnk_net_traffic_begin(cnk_http_now_ns(c->destination));
    const size_t count = server->connections;
    if (count < server->options.connections_max && (!server->hooks->room || count < server->hooks->room(server->arg)))
        become_counted(server, c);
    http_shard *other = c->counted ? c->destination : longest_idle(server);
    c->displaces =
        other->index > 0 && is_past_grace(c->destination, other->idle_since_ns) && server->displacing < DISPLACING_MAX;
    if (c->displaces) {
        atomic_fetch_add(&server->displacing, 1);
        send_to(other, c);
    } else {
        on_arrival(&c->arrival);
    }
}

/* The content is copied, because a held request outlives `done`. */
static int begin_local(http_connection *c) {
    const cnk_http_local *local = c->local;
    const size_t path_len = strcspn(local->target, "?");
    const cnk_http_head head = {.method = cnk_text_of(local->method),
                                .path = {local->target, path_len},
                                .query = cnk_text_of(local->target + path_len + (local->target[path_len] != '\0'))};
    char text[CNK_HTTP_METHOD_MAX + CNK_HTTP_TARGET_MAX + 16];
    snprintf(text, sizeof text, "%s %s HTTP/1.1\r\n\r\n", local->method, local->target);
    const int rc = cnk_http_exchange_begin(c, cnk_text_of(text), &head);
    if (rc) return rc;
    c->without_body = strcmp(local->method, "HEAD") == 0;
    cnk_writer_growing(&c->exchange->content, 0);
    cnk_write_bytes(&c->exchange->content, local->content.p, local->content.len);
    return c->exchange->content.error;
}

void cnk_http_run(cnk_http_server *server, cnk_http_local *local) {
    http_connection *c = connection_new(server, &(chronik_address){.host = "local"}, "http");
    if (!c) {
        local->done(local, CHRONIK_ENOMEM, NULL);
        return;
    }
    c->local = local;
    server->local_count++;
    if (join(&server->shards[0], c) || begin_local(c)) {
        c->local_error = CHRONIK_ENOMEM;
        cnk_http_connection_close(c);
        return;
    }
    cnk_http_exchange_handle(c);
    cnk_http_wake(c);
}

/* ---- the stop --------------------------------------------------------------------------------------------------------- */

void cnk_http_drain(cnk_http_server *server, size_t shard) {
    if (!server->shards || server->shards[shard].draining) return;
    http_shard *s = &server->shards[shard];
    s->draining = true;
    CNK_LIST_EACH (l, &s->connections) {
        http_connection *c = CNK_CONTAINER(l, http_connection, link);
        (void)cnk_http_connection_pump(c, true);
    }
}

void cnk_http_close(cnk_http_server *server, size_t shard) {
    cnk_http_drain(server, shard);
    if (!server->shards) return;
    CNK_LIST_EACH (l, &server->shards[shard].connections)
        cnk_http_connection_abort(CNK_CONTAINER(l, http_connection, link), &cnk_http_cut_by_stop);
}

bool cnk_http_is_busy(const cnk_http_server *server) { return atomic_load(&server->unfinished) > 0; }

void cnk_http_free(cnk_http_server *server) {
    for (size_t i = 0; i < server->options.shard_count; i++) cnk_http_close(server, i);
    cnk_holdings_free(&server->held_requests);
    cnk_holdings_free(&server->held_bytes);
    cnk_holdings_free(&server->held_by_writes);
    cnk_free(server->shards);
    server->shards = NULL;
    server->unfinished = 0;
}
