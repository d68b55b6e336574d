/* See share.h. A connection counts for a holder only during a request, since a proxy sends many users' requests through one.
 * A tenant over its share is refused and does not queue, so that its requests never stand before those of others.
 *
 * Responses to slow readers may fill a share for a long time, and a sender of webhooks may not retry. So a tenant's writes are admitted
 * while they hold less than a reserve, whatever its other requests hold. */
#include "platform/http/share.h"

#include "platform/base/assert.h"

enum { WRITE_RESERVE_PARTS = 16 }; /* the reserve is such a part of the memory */

static const cnk_http_refusal no_connections = {
    429, CNK_HTTP_CONNECTIONS, CNK_SHARE_USED_UP("http.max.connections") "; end a request or a stream, and try again"};
static const cnk_http_refusal no_memory = {
    429, CNK_HTTP_MEMORY, CNK_SHARE_USED_UP("http.memory.bytes") "; try again when its other transfers have ended"};
static const cnk_http_refusal large_body = {
    413, CNK_HTTP_TOO_LARGE, "the body exceeds a user's share, which is half of http.memory.bytes; send less at once"};

static size_t connections_max(const cnk_http_server *server) {
    const size_t room = server->hooks->room ? server->hooks->room(server->arg) : SIZE_MAX;
    return room < server->options.connections_max ? room : server->options.connections_max;
}

static const cnk_http_refusal *admit_tenant(http_exchange *x) {
    cnk_http_server *server = x->shard->server;
    const size_t limit = connections_max(server);
    const cnk_http_refusal *refusal = cnk_http_share_check(x, 0);
    if (cnk_holdings_exceed(&server->held_requests, x->holder, 1, limit)) refusal = &no_connections;

    /* A connection that is used every second never gives way (N9), so a crowded port keeps none for a tenant. */
    if (refusal || server->connections > limit - limit / 4) x->connection->closes = true;
    return refusal;
}

void cnk_http_mark_write(http_exchange *x) {
    CNK_ASSERT(x->held_bytes == 0);
    x->is_write = true;
}

const cnk_http_refusal *cnk_http_claim(http_exchange *x, cnk_holder holder) {
    CNK_ASSERT(x->holder == CNK_HOLDER_ANYBODY && x->held_bytes == 0);
    if (x->connection->local) return NULL;

    x->holder = holder;
    if (!cnk_holder_is_tenant(holder)) return NULL;

    const cnk_http_refusal *refusal = admit_tenant(x);
    if (refusal) {
        x->holder = CNK_HOLDER_ANYBODY;
        cnk_counter_add(&x->shard->refused[refusal->cause], 1);
        return refusal;
    }

    cnk_holdings_add(&x->shard->server->held_requests, holder, 1);
    return NULL;
}

void cnk_http_share_charge(http_exchange *x, size_t bytes) {
    if (x->holder == CNK_HOLDER_ANYBODY || bytes == x->held_bytes) return;

    const int64_t change = (int64_t)bytes - (int64_t)x->held_bytes;
    cnk_holdings_add(&x->shard->server->held_bytes, x->holder, change);
    if (x->is_write) cnk_holdings_add(&x->shard->server->held_by_writes, x->holder, change);
    x->held_bytes = bytes;
}

void cnk_http_share_end(http_exchange *x) {
    cnk_http_share_charge(x, 0);
    if (cnk_holder_is_tenant(x->holder)) cnk_holdings_add(&x->shard->server->held_requests, x->holder, -1);
}

static bool fits_write_reserve(const http_exchange *x, uint64_t bytes) {
    cnk_http_server *server = x->shard->server;
    if (!x->is_write || !cnk_holder_is_tenant(x->holder)) return false;

    const uint64_t others = cnk_holdings_of(&server->held_by_writes, x->holder) - x->held_bytes;
    return others + bytes <= server->options.memory_bytes / WRITE_RESERVE_PARTS;
}

bool cnk_http_share_is_spent(const http_exchange *x) {
    cnk_http_server *server = x->shard->server;
    return !fits_write_reserve(x, x->held_bytes) &&
           cnk_holdings_exceed(&server->held_bytes, x->holder, 0, server->options.memory_bytes);
}

bool cnk_http_share_has_reserve(const http_exchange *x) {
    const cnk_http_server *server = x->shard->server;
    return cnk_holder_has_reserve(x->holder, server->held_bytes.admins, 0, server->options.memory_bytes);
}

const cnk_http_refusal *cnk_http_share_check(const http_exchange *x, uint64_t bytes) {
    if (!cnk_holder_is_tenant(x->holder) || fits_write_reserve(x, bytes)) return NULL;

    cnk_holdings *held = &x->shard->server->held_bytes;
    const uint64_t own = cnk_holdings_of(held, x->holder) - x->held_bytes, used = held->all - x->held_bytes;
    return cnk_holder_exceeds(x->holder, own, used, bytes, x->shard->server->options.memory_bytes) ? &no_memory : NULL;
}

const cnk_http_refusal *cnk_http_share_check_body(const http_exchange *x, uint64_t bytes) {
    if (cnk_holder_is_tenant(x->holder) && bytes > x->shard->server->options.memory_bytes / 2) return &large_body;

    return cnk_http_share_check(x, bytes);
}
