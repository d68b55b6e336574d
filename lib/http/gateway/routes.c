/* Finds a request's route, and admits the request (N11, N20). The request's shard; the table never changes. */
#include <stdio.h>

#include "http/gateway/gateway.h"
#include "http/gateway/handlers.h"
#include "http/gateway/proxy.h"
#include "http/gateway/readmit.h"
#include "platform/base/parts.h"
#include "platform/http/text.h"
#include "search/elastic/info.h"

#define PROXY_PREFIX "/_rest"
#define PREFLIGHT                                                                                                      \
    "Access-Control-Allow-Methods: GET, POST\r\nAccess-Control-Allow-Headers: *, Authorization\r\n"                    \
    "Access-Control-Max-Age: 600\r\n"

enum { SECOND_BYTES = sizeof((cnk_api_call *)0)->second };

typedef struct route {
    const char *method, *path; /* each {…} stands for one part of the path; there may be two */
    const cnk_api_handler *handler;
} route;

/* The routes of one path stand together. */
static const route routes[] = {
    /* producing */
    {"POST", "/_topics/{topic}/records", &cnk_gateway_produce_handler},

    /* reading */
    {"GET", "/_topics/{topic}/records", &cnk_gateway_read_handler},

    /* jobs */
    {"POST", "/_queues/{group}/take", &cnk_gateway_take_handler},
    {"POST", "/_queues/{group}/ack", &cnk_gateway_ack_handler},

    /* Elasticsearch's API */
    {"POST", "/_bulk", &cnk_gateway_bulk_handler},
    {"PUT", "/_bulk", &cnk_gateway_bulk_handler},
    {"POST", "/{index}/_bulk", &cnk_gateway_bulk_handler},
    {"PUT", "/{index}/_bulk", &cnk_gateway_bulk_handler},
    {"POST", "/_documents/{index}/_bulk", &cnk_gateway_bulk_handler},
    {"PUT", "/_documents/{index}/_bulk", &cnk_gateway_bulk_handler},
    {"POST", "/{index}/_doc/_bulk", &cnk_gateway_bulk_handler},
    {"PUT", "/{index}/_doc/_bulk", &cnk_gateway_bulk_handler},
    {"POST", "/_documents/{index}/_doc/_bulk", &cnk_gateway_bulk_handler},
    {"PUT", "/_documents/{index}/_doc/_bulk", &cnk_gateway_bulk_handler},

    /* Confluent's API */
    {"GET", PROXY_PREFIX "/topics", &cnk_gateway_proxy_topics_handler},
    {"GET", PROXY_PREFIX "/topics/{topic}", &cnk_gateway_proxy_topics_handler},
    {"POST", PROXY_PREFIX "/topics/{topic}", &cnk_gateway_proxy_produce_handler},
    {"POST", PROXY_PREFIX "/topics/{topic}/partitions/{partition}", &cnk_gateway_proxy_produce_handler},

    {NULL, NULL, NULL}};

static bool begins(const char *text, const char *start) { return strncmp(text, start, strlen(start)) == 0; }

static bool is_proxy_port(const cnk_http_request *r) {
    return r->listener && strcmp(r->listener, TRANSPORT_PROXY_LISTENER) == 0;
}

/* Only these paths are open to the origins of http.cors.origins. */
static bool is_own_api(const char *path) { return begins(path, "/_topics/") || begins(path, "/_queues/"); }

static bool is_proxy_api(const cnk_http_request *r) { return is_proxy_port(r) || begins(r->path, PROXY_PREFIX "/"); }

/* Notes the parts of the path that stand for the pattern's {…}. */
static bool matches(const cnk_http_request *r, const route *t, cnk_text ret_parts[2]) {
    const char *path = r->path, *pattern = t->path;
    size_t count = 0;
    if (is_proxy_port(r)) {
        if (!begins(pattern, PROXY_PREFIX "/")) return false;
        pattern += strlen(PROXY_PREFIX);
    }
    ret_parts[0] = ret_parts[1] = cnk_text_of("");
    while (*pattern) {
        if (*pattern != '{') {
            if (*pattern++ != *path++) return false;
            continue;
        }
        const size_t len = strcspn(path, "/");
        if (len == 0) return false;
        ret_parts[count++] = (cnk_text){path, len};
        path += len;
        pattern = strchr(pattern, '}') + 1;
    }
    return *path == '\0' || (t->handler == &cnk_gateway_bulk_handler && strcmp(path, "/") == 0);
}

/* Returns the first route of the request's path with this method, or with any if that is NULL. */
static const route *find(const cnk_http_request *r, const char *method, cnk_text ret_parts[2]) {
    for (const route *t = routes; t->path; t++)
        if ((!method || strcmp(method, t->method) == 0) && matches(r, t, ret_parts)) return t;
    return NULL;
}

static const char *method_of(const cnk_http_request *r) { return strcmp(r->method, "HEAD") == 0 ? "GET" : r->method; }

/* A topic may be named _topics, so paths like /_topics/_search stay with Elasticsearch's API. */
bool cnk_gateway_has(const cnk_http_request *r) {
    cnk_text parts[2];
    return is_proxy_port(r) || find(r, NULL, parts) ||
           ((is_own_api(r->path) || is_proxy_api(r)) && !strstr(r->path + 1, "/_"));
}

static int refuse_method(cnk_http_request *r, const route *of_path) {
    cnk_text parts[2];
    size_t len = 0;
    for (const route *t = of_path; t->path; t++)
        if (matches(r, t, parts))
            len += (size_t)snprintf(r->allow + len, sizeof r->allow - len, "%s%s", len ? ", " : "Allow: ", t->method);
    snprintf(r->allow + len, sizeof r->allow - len, "\r\n");
    r->headers = r->allow;
    return cnk_http_refuse(r, 405, "this path takes other methods; see the header Allow");
}

static bool is_listed(const cnk_http_request *r, cnk_text origin) {
    if (!origin.p || !is_own_api(r->path) || is_proxy_port(r) || cnk_text_is(origin, "null")) return false;
    for (const char *p = cnk_conf_text(cnk_api_of(r)->rt->conf, CNK_CONF_HTTP_CORS_ORIGINS); *p;) {
        p += strspn(p, ", ");
        const cnk_text listed = {p, strcspn(p, ", ")};
        if (listed.len > 0 && cnk_text_equal(listed, origin)) return true;
        p += listed.len;
    }
    return false;
}

/* Lets a listed page read each answer to this request, also a refusal. */
static void allow_origin(cnk_http_request *r) {
    const cnk_text origin = cnk_api_header(r, "Origin");
    if (!is_listed(r, origin)) return;
    const int len =
        snprintf(r->style.headers, sizeof r->style.headers,
                 "Access-Control-Allow-Origin: %.*s\r\nAccess-Control-Expose-Headers: *\r\nVary: Origin\r\n",
                 (int)origin.len, origin.p);
    if (len >= (int)sizeof r->style.headers) r->style.headers[0] = '\0';
}

void cnk_gateway_style(cnk_http_request *r) {
    cnk_text parts[2];
    const route *t = find(r, NULL, parts);
    if (t && t->handler == &cnk_gateway_bulk_handler)
        cnk_elastic_style(r);
    else if (is_proxy_api(r))
        r->style = (cnk_http_style){.put_error = cnk_gateway_proxy_error_put, .type = CNK_GATEWAY_PROXY_TYPE};
    else
        allow_origin(r);
}

int cnk_gateway_admission(const cnk_http_request *r, const cnk_api_handler *h, const char **ret_why) {
    return cnk_api_admit_records(r, h->access, is_listed(r, cnk_api_header(r, "Origin")), ret_why);
}

int cnk_gateway_admit(cnk_http_request *r) {
    cnk_text parts[2];
    const char *why;
    const route *t = find(r, method_of(r), parts), *of_path = t ? t : find(r, NULL, parts);
    const bool listed = is_listed(r, cnk_api_header(r, "Origin"));
    if (!of_path && is_proxy_api(r))
        return cnk_http_refuse(r, 404,
                               "of the REST Proxy's API, only /topics, /topics/TOPIC and "
                               "/topics/TOPIC/partitions/NUMBER are offered; see chronik-http(7)");
    if (!of_path)
        return cnk_http_refuse(r, 404,
                               "there is no such path; try /_topics/TOPIC/records, /_queues/GROUP/take, /admin/topics "
                               "or /admin/groups, or see chronik-http(7)");
    r->route = of_path->path;
    if (of_path->handler == &cnk_gateway_bulk_handler && cnk_part_is_left_out(CNK_PART_SEARCH))
        return cnk_http_refuse(r, 501, cnk_part_refusal(CNK_PART_SEARCH));
    if (listed && strcmp(r->method, "OPTIONS") == 0) {
        r->headers = PREFLIGHT;
        return 204;
    }
    if (!t) return refuse_method(r, of_path);
    const int status = cnk_api_admit_records(r, t->handler->access, listed, &why);
    if (status == 401 || status == 403) cnk_api_audit_request(r, "refused");
    if (status != 200) return cnk_http_refuse(r, status, why);
    if (t->handler->takes_records) r->content_max = CNK_HTTP_RECORDS_MAX;
    return 0;
}

static bool decode(cnk_text part, char *to, size_t size) {
    char text[CNK_HTTP_TARGET_MAX];
    snprintf(text, sizeof text, "%.*s", (int)part.len, part.p);
    const size_t len = cnk_http_decode(text);
    if (len >= size || len != strlen(text)) return false;
    memcpy(to, text, len + 1);
    return true;
}

int cnk_gateway_serve(cnk_http_request *r) {
    char second[SECOND_BYTES];
    cnk_text parts[2];
    const route *t = find(r, method_of(r), parts);
    if (!decode(parts[0], r->name, sizeof r->name) || !decode(parts[1], second, sizeof second))
        return cnk_http_refuse(r, 400, "a name in the path is too long, or has a NUL byte");
    r->is_patient = t->handler->access != API_RECORDS_READ && t->handler != &cnk_gateway_take_handler;
    return cnk_api_call_run(r, t->handler, second);
}

bool cnk_gateway_describe(size_t *it, cnk_writer *parameters, cnk_rest_route_doc *ret_doc) {
    while (routes[*it].path && !routes[*it].handler->summary) ++*it;
    const route *t = &routes[*it];
    if (!t->path) return false;
    const cnk_api_handler *h = t->handler;
    ++*it;
    cnk_http_parameters_put(parameters, h->parameters);
    *ret_doc = (cnk_rest_route_doc){.method = t->method,
                                    .path = t->path,
                                    .summary = h->summary,
                                    .body = h->body,
                                    .status = 200,
                                    .type = h->type,
                                    .answer = h->answer};
    return true;
}
