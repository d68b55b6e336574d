/* Bodies take memory as their bytes arrive, so a client holds only what it has sent. Half-read bodies could then spend the budget and wait for
 * each other. So one request on each shard, the oldest in the queue, is favoured: it goes on beyond the budget until it has freed its memory. */
#include "platform/http/memory.h"

#include "platform/http/share.h"

enum { INFLATING_MAX = 4 }; /* on each shard; their output counts only when it is whole */

static size_t beyond_small(size_t bytes) { return bytes > HTTP_SMALL_BYTES ? bytes : 0; }

void cnk_http_memory_charge(http_shard *s, size_t *charged, size_t bytes) {
    if (bytes == *charged) return;
    atomic_fetch_add_explicit(&s->server->memory_bytes, (uint64_t)bytes - *charged, memory_order_relaxed);
    if (bytes < *charged && !cnk_list_empty(&s->queue)) cnk_http_wake_shard(s);
    *charged = bytes;
}

void cnk_http_memory_count(http_connection *c) {
    http_exchange *x = c->exchange;
    cnk_http_memory_charge(c->shard, &c->charged,
                           beyond_small(c->in.capacity) + beyond_small(c->out.capacity + c->content.capacity));
    if (!x) return;
    cnk_http_memory_charge(c->shard, &x->charged, beyond_small(x->head_len) + beyond_small(x->content.capacity));
    cnk_http_share_charge(x, c->charged + x->charged);
    if (c->phase >= HTTP_HANDLING && c->charged + x->charged == 0) cnk_http_memory_yield(x);
}

static uint64_t used(const cnk_http_server *server) {
    return atomic_load_explicit(&server->memory_bytes, memory_order_relaxed);
}

bool cnk_http_memory_is_spent(const cnk_http_server *server) { return used(server) >= server->options.memory_bytes; }

bool cnk_http_memory_is_short(const http_connection *c) {
    return cnk_http_memory_is_spent(c->shard->server) || (c->exchange && cnk_http_share_is_spent(c->exchange));
}

bool cnk_http_lacks_memory(const cnk_http_server *server) { return cnk_http_memory_is_spent(server); }
const cnk_http_server *cnk_http_server_of(const cnk_http_conn *waiter) { return waiter->shard->server; }

bool cnk_http_memory_is_exhausted(const cnk_http_server *server) {
    return used(server) / 2 >= server->options.memory_bytes;
}

static bool lacks_job(const http_connection *c) { return c->exchange->is_read && c->shard->inflating >= INFLATING_MAX; }

static uint64_t begun_ns(cnk_list *queued) {
    return CNK_CONTAINER(queued, http_connection, queued)->exchange->begun_ns;
}

/* The search for its place begins at the end that is nearer in time. */
static void enqueue(http_connection *c) {
    cnk_list *queue = &c->shard->queue, *before = queue;
    const uint64_t ns = c->exchange->begun_ns;
    if (!cnk_list_empty(queue) && ns < begun_ns(queue->next) / 2 + begun_ns(queue->prev) / 2)
        for (before = queue->next; begun_ns(before) <= ns;) before = before->next;
    else
        while (before->prev != queue && begun_ns(before->prev) > ns) before = before->prev;
    cnk_list_push_back(before, &c->queued);
    c->due_ns = 0;
    cnk_http_wake_shard(c->shard);
}

bool cnk_http_memory_ask(http_connection *c) {
    const http_shard *s = c->shard;
    if (s->favoured == c->exchange) return true;
    cnk_http_memory_count(c);
    if (cnk_http_share_has_reserve(c->exchange) && !lacks_job(c)) return true;

    const bool would_overtake = !cnk_list_empty(&s->queue) && begun_ns(s->queue.next) < c->exchange->begun_ns;
    if (!would_overtake && !cnk_http_memory_is_spent(s->server) && !lacks_job(c)) return true;
    enqueue(c);
    return false;
}

http_connection *cnk_http_memory_next(http_shard *s) {
    if (cnk_list_empty(&s->queue)) return NULL;
    http_connection *c = CNK_CONTAINER(s->queue.next, http_connection, queued);
    const bool spent = cnk_http_memory_is_spent(s->server);
    if (lacks_job(c) || (spent && s->favoured)) return NULL;
    if (spent) s->favoured = c->exchange;
    cnk_list_remove(&c->queued);
    c->due_ns = 0;
    return c;
}

void cnk_http_memory_yield(http_exchange *x) {
    if (x->shard->favoured != x) return;
    x->shard->favoured = NULL;
    if (!cnk_list_empty(&x->shard->queue)) cnk_http_wake_shard(x->shard);
}
