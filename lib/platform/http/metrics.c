/* Each shard counts in its own table, which only grows. Shard 0's thread reads all tables. */
#include "platform/http/metrics.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "platform/base/put.h"

typedef struct route_row {
    const char *route;
    int status;
    uint64_t count;
} route_row;

void cnk_http_metrics_count(http_shard *s, const char *route, int status) {
    if (!route) route = "other";
    const size_t first = (size_t)(uintptr_t)route * 31 + (size_t)status;
    for (size_t i = 0; i < HTTP_ROUTE_COUNTS; i++) {
        http_route_count *place = &s->routes[(first + i) % HTTP_ROUTE_COUNTS];
        const char *its = atomic_load_explicit(&place->route, memory_order_relaxed);
        if (its && (its != route || place->status != status)) continue;
        if (!its) place->status = status;
        if (!its) atomic_store_explicit(&place->route, route, memory_order_release);
        cnk_counter_add(&place->count, 1);
        return;
    }
}

static int compare_rows(const void *left, const void *right) {
    const route_row *a = left, *b = right;
    const int order = strcmp(a->route, b->route);
    return order ? order : a->status - b->status;
}

static void put_requests(const cnk_http_server *server, cnk_writer *to) {
    const size_t places = server->options.shard_count * HTTP_ROUTE_COUNTS;
    route_row *rows = cnk_malloc(places * sizeof *rows);
    size_t count = 0;
    if (!rows) {
        to->error = CHRONIK_ENOMEM;
        return;
    }
    for (size_t i = 0; i < places; i++) {
        const http_route_count *place = &server->shards[i / HTTP_ROUTE_COUNTS].routes[i % HTTP_ROUTE_COUNTS];
        const char *route = atomic_load_explicit(&place->route, memory_order_acquire);
        if (route) rows[count++] = (route_row){route, place->status, cnk_counter_get(&place->count)};
    }
    qsort(rows, count, sizeof *rows, compare_rows);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && compare_rows(&rows[i], &rows[i + 1]) == 0) {
            rows[i + 1].count += rows[i].count;
            continue;
        }
        cnk_putf(to, "chronik_http_requests_total{route=\"%s\",status=\"%d\"} %llu\n", rows[i].route, rows[i].status,
                 (unsigned long long)rows[i].count);
    }
    cnk_free(rows);
}

void cnk_http_metrics_put(const cnk_http_server *server, cnk_writer *to) {
    static const char *const causes[CNK_HTTP_CAUSES] = {
        [CNK_HTTP_MALFORMED] = "malformed",     [CNK_HTTP_TOO_LARGE] = "too_large",
        [CNK_HTTP_SLOW_CLIENT] = "slow_client", [CNK_HTTP_SLOW_HANDLER] = "timeout",
        [CNK_HTTP_CONNECTIONS] = "connections", [CNK_HTTP_MEMORY] = "memory",
        [CNK_HTTP_STOPPING] = "shutdown"};
    uint64_t refused[CNK_HTTP_CAUSES] = {0}, accepted = 0, displaced = 0;
    for (size_t i = 0; server->shards && i < server->options.shard_count; i++) {
        const http_shard *s = &server->shards[i];
        for (size_t cause = 0; cause < CNK_HTTP_CAUSES; cause++) refused[cause] += cnk_counter_get(&s->refused[cause]);
        accepted += cnk_counter_get(&s->accepted);
        displaced += cnk_counter_get(&s->displaced);
    }
    cnk_prometheus_one(to, "chronik_http_connections", "gauge", "Open HTTP connections.", server->connections);
    cnk_prometheus_one(to, "chronik_http_accepted_connections_total", "counter", "HTTP connections accepted.",
                       accepted);
    cnk_prometheus_one(to, "chronik_http_displaced_connections_total", "counter",
                       "Idle HTTP connections closed to make room for new ones.", displaced);
    cnk_prometheus_one(to, "chronik_http_memory_bytes", "gauge", "Memory of HTTP bodies and unsent answers.",
                       server->memory_bytes);
    cnk_prometheus_head(to, "chronik_http_refusals_total", "counter",
                        "Requests that the HTTP server itself has refused or ended, by reason.");
    for (size_t cause = 0; cause < CNK_HTTP_CAUSES; cause++) {
        cnk_prometheus_series(to, "chronik_http_refusals_total", "reason", causes[cause], strlen(causes[cause]));
        cnk_prometheus_value(to, refused[cause]);
    }
    cnk_prometheus_head(to, "chronik_http_requests_total", "counter", "HTTP requests answered, by route and status.");
    if (server->shards) put_requests(server, to);
}
