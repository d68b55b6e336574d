/* See route.h. */
#include "node/dispatch/route.h"

#include <stdio.h>

#include "platform/base/assert.h"
#include "platform/base/json_writer.h"

static unsigned port_of(const cnk_http_request *r) {
    if (!r->listener) return 0;
    if (strcmp(r->listener, "metrics") == 0) return CNK_API_METRICS_PORT;
    if (strcmp(r->listener, "registry") == 0) return CNK_API_REGISTRY_PORT;
    return strcmp(r->listener, TRANSPORT_PROXY_LISTENER) == 0 ? CNK_API_PROXY_PORT : 0;
}

bool cnk_api_is_get(const cnk_http_request *r) {
    return strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
}

static bool has_method(const cnk_api_route *route, const cnk_http_request *r) {
    return route->methods[0] == '*' ||
           cnk_http_is_among(cnk_text_of(cnk_api_is_get(r) ? "GET" : r->method), route->methods);
}

static bool has_path(const cnk_api_route *route, const cnk_http_request *r, cnk_api_match *m) {
    return cnk_http_path_match(route->path + m->implied, m->path, m->names) &&
           (!route->applies || route->applies(r, m));
}

static const cnk_api_route *find_row(const cnk_http_request *r, cnk_api_match *m) {
    const cnk_api_route *of_path = NULL;

    for (const cnk_api_route *route = m->table->routes; route->path; route++) {
        const bool is_fallback = route->flags & CNK_API_FALLBACK;
        if (is_fallback && of_path) break;
        if (!has_path(route, r, m)) continue;
        if (has_method(route, r)) return route;
        if (!of_path && !is_fallback && m->table->other_methods != CNK_API_PASSES_ON) of_path = route;
    }

    m->is_other_method = of_path != NULL;
    return of_path;
}

bool cnk_api_route_find(const cnk_api_table *const *tables, const cnk_http_request *r, cnk_api_match *m) {
    const cnk_text path = cnk_text_of(r->path);
    const unsigned port = port_of(r);

    for (; *tables; tables++) {
        *m = (cnk_api_match){.table = *tables, .port = port, .path = path, .prefix = {"", 0}};
        if (port && !(m->table->ports & port)) continue;
        if (m->table->enter && !m->table->enter(m)) continue;

        m->route = find_row(r, m);
        if (!m->route) continue;

        m->flags = m->table->flags | m->route->flags;
        return true;
    }
    return false;
}

void cnk_api_route_allow(cnk_http_request *r, const cnk_api_match *match) {
    cnk_api_match m = *match;
    size_t len = 0;

    r->allow[0] = '\0';
    for (const cnk_api_route *route = m.route; route->path && !(route->flags & CNK_API_FALLBACK); route++) {
        if (!has_path(route, r, &m)) continue;

        for (const char *method = route->methods; *method; method += strspn(method, " ")) {
            const size_t method_len = strcspn(method, " ");
            if (!memmem(r->allow, len, method, method_len))
                len += (size_t)snprintf(r->allow + len, sizeof r->allow - len, "%s%.*s",
                                        len ? ", " : "Allow: ", (int)method_len, method);
            method += method_len;
        }
    }

    CNK_ASSERT(len + sizeof "\r\n" <= sizeof r->allow);
    memcpy(r->allow + len, "\r\n", sizeof "\r\n");
    r->headers = r->allow;
}

int cnk_api_refuse_path(cnk_http_request *r) {
    r->route = NULL;
    if (port_of(r) == CNK_API_METRICS_PORT) {
        cnk_json_message(r->body, "error", "metrics.port serves only /metrics, /health and /ready; use http.port");
        return 404;
    }
    if (!cnk_api_is_get(r)) return 405;

    cnk_json_message(r->body, "error",
                     "no such path; try /health, /ready, /metrics, /_topics/TOPIC/records, /_search, "
                     "/TOPIC/_search, /openapi.json, or / in a browser");
    return 404;
}
