/* The routes of Elasticsearch's API. Each also exists below /_documents, where hits are documents instead of records. That is a prefix, since
 * every client can be given one. A search needs READ on its topics, and its parser refuses the parameters that it does not know. */
#include "search/elastic/routes.h"

#include <stdio.h>

#include "node/dispatch/dispatch.h"
#include "platform/http/text.h"
#include "search/elastic/shape.h"
#include "search/query/hits.h"
#include "search/query/no_effect.h"

#define DOCUMENTS "/_documents"

/* ---- conventions ---------------------------------------------------------------------------------------------------- */

static void put_error(cnk_writer *to, int status, const char *why) {
    if (status == 429)
        cnk_query_error_put_as(to, status, "es_rejected_execution_exception", why);
    else
        cnk_query_error_put(to, status, why);
}

/* Elasticsearch's own clients refuse a server whose answers lack the header. */
static void style(cnk_http_request *r) {
    r->style = (cnk_http_style){.put_error = put_error, .headers = "X-Elastic-Product: Elasticsearch\r\n"};
}

static bool enter(cnk_api_match *m) {
    _Static_assert(sizeof SEARCH_DOCUMENTS_PARAMETER < sizeof DOCUMENTS, "a search's address does not grow");
    if (!cnk_http_path_strip(&m->path, DOCUMENTS)) return true;

    m->prefix = cnk_text_of(DOCUMENTS);
    m->path = cnk_http_path_trim(m->path);
    if (m->path.len == 0) m->path = cnk_text_of("/");
    return true;
}

/* An answer that is ready at once is small. Later ones are shaped where they are sent. */
static int shape(cnk_http_request *r, int status) {
    cnk_elastic_shape(r->query, status, r->body);
    return status;
}

/* ---- paths that a pattern cannot tell apart ------------------------------------------------------------------------- */

static bool is_below_documents(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return m->prefix.len > 0;
}

/* The node's own paths win over a topic's name. */
static bool is_index(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return m->names[0].p[0] != '_' && !cnk_http_is_among(m->names[0], "admin health metrics openapi.json ready");
}

static bool is_index_below_documents(const cnk_http_request *r, const cnk_api_match *m) {
    return is_below_documents(r, m) && is_index(r, m);
}

static bool is_place(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return strspn(m->names[1].p, "0123456789-") == m->names[1].len;
}

/* Behind /_doc/, clients that still name a type put the name of a request. Returns whether a part of `rest` is one. */
static bool names_a_request(const char *rest) {
    static const char *const names[] = {
        "_count",    "_create",      "_delete_by_query", "_explain",         "_mapping",
        "_mappings", "_mget",        "_msearch",         "_mtermvectors",    "_search",
        "_source",   "_termvectors", "_update",          "_update_by_query", "_validate"};
    for (const char *p = rest; (p = strstr(p, "/_")) != NULL; p++)
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
            if (cnk_text_is((cnk_text){p + 1, strcspn(p + 1, "/")}, names[i])) return true;
    return false;
}

/* Ids with a slash are released outside /_documents. */
static bool is_no_id(const cnk_http_request *r, const cnk_api_match *m) {
    const cnk_text id = m->names[1];
    return names_a_request(id.p - 1) || (is_below_documents(r, m) && memchr(id.p, '/', id.len));
}

/* The name of any other API of Elasticsearch's begins with one underscore. Returns it, or NULL. */
static const char *api_of(const cnk_api_match *m) {
    const char *name = strstr(m->path.p, "/_");
    while (name && name[2] == '_') name = strstr(name + 1, "/_");
    return name ? name + 1 : NULL;
}

static bool names_an_api(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return api_of(m) != NULL;
}

/* Such a client reads errors in Elasticsearch's form. */
static bool seems_elastic(const cnk_http_request *r, const cnk_api_match *m) {
    const cnk_text path = cnk_text_of(r->path);
    (void)m;
    if (r->path[0] != '/' || cnk_http_is_among(path, "/admin /health /metrics /openapi.json /ready")) return false;
    return strstr(r->path, "/_") || (!strchr(r->path + 1, '/') && strcmp(r->method, "POST") != 0);
}

static int refuse_id(cnk_http_request *r) {
    char why[200];
    snprintf(why, sizeof why,
             "'%s _doc/%.59s' is not offered; in an id, write a slash as %%2F and a first underscore as %%5F",
             r->method, cnk_api_match_of(r)->names[1].p);
    return cnk_http_refuse(r, 400, why);
}

static int refuse_api(cnk_http_request *r) {
    char why[120];
    snprintf(why, sizeof why, "'%s %.60s' is not offered", r->method, api_of(cnk_api_match_of(r)));
    return cnk_http_refuse(r, 400, why);
}

/* ---- the rows ------------------------------------------------------------------------------------------------------- */

static const cnk_http_param any[] = {{.name = "*"}, {0}}, timeout[] = {{.name = "timeout"}, {0}};

#define SHOW(methods, path, right, respond_)                                                                           \
    CNK_API_ROUTE(methods, path, MESSAGES, READS, ANY, right), .respond = (respond_)
#define SEARCH_FLAGS (CNK_API_TAKES_BODY | CNK_API_FETCH_QUOTA)
#define SEARCH_WITH(methods, path, kind, more)                                                                         \
    SHOW(methods, path, READ, cnk_elastic_search), .variant = SEARCH_##kind, .parameters = any,                        \
                                                   .flags = SEARCH_FLAGS | (more)
#define SEARCH(methods, path, kind) SEARCH_WITH(methods, path, kind, 0)
#define ALIAS(methods, path, kind) SEARCH_WITH(methods, path, kind, CNK_API_UNLISTED)
#define CHANGE(methods, path, effect, resource, right, which)                                                          \
    CNK_API_ROUTE(methods, path, ADMIN_CHANGE, effect, resource, right),                                               \
        .handler = &cnk_elastic_write_handler, .variant = ELASTIC_##which, .parameters = timeout
#define WRITES (CNK_API_TAKES_BODY | CNK_API_PRODUCE_QUOTA)

#define TABLE                                                                                                          \
    .title = "Search", .repeats = CNK_HTTP_LAST_COUNTS, .enter = enter, .style = style,                                \
    .has_no_effect = cnk_query_parameter_has_no_effect, .finish = shape, .other_methods = CNK_API_PASSES_ON,           \
    .label = "elasticsearch", .keeps_label = true, .audits_inner_path = true

static const cnk_api_route lenient_routes[] = {
    {SHOW("GET", "/", NONE, cnk_elastic_info)},
    {SHOW("GET", "/{index}/_settings", READ, cnk_elastic_settings), .applies = is_below_documents,
     .flags = CNK_API_UNLISTED},
    {SHOW("*", "/_refresh", NONE, cnk_elastic_refresh), .flags = CNK_API_UNLISTED},
    {SHOW("*", "/{index}/_refresh", NONE, cnk_elastic_refresh)},
    {0}};

/* These neither search nor write, so an ignored parameter cannot give a wrong result. */
const cnk_api_table cnk_elastic_lenient_routes = {TABLE, .routes = lenient_routes, .input = CNK_API_LENIENT};

static const cnk_api_route routes[] = {
    {SHOW("GET", "/_cluster/health", NONE, cnk_elastic_health),
     CNK_API_PARAMETERS({"wait_for_status", CNK_HTTP_CHOICE, .words = "green yellow red"}, {.name = "timeout"})},

    {ALIAS("GET POST", "/_search", HITS)},
    {SEARCH("GET POST", "/{index}/_search", HITS)},
    {ALIAS("GET POST", "/{index}/_doc/_search", HITS)},
    {ALIAS("GET POST", "/_count", COUNT)},
    {SEARCH("GET POST", "/{index}/_count", COUNT)},
    {ALIAS("GET POST", "/{index}/_doc/_count", COUNT)},
    {ALIAS("GET POST", "/_msearch", MANY)},
    {SEARCH("GET POST", "/{index}/_msearch", MANY)},
    {ALIAS("GET POST", "/{index}/_doc/_msearch", MANY)},
    {ALIAS("GET POST", "/_field_caps", FIELD_CAPS)},
    {SEARCH("GET POST", "/{index}/_field_caps", FIELD_CAPS)},
    {ALIAS("GET", "/_mapping", FIELDS)},
    {SEARCH("GET", "/{index}/_mapping", FIELDS)},
    {SEARCH("GET", "/_cat/indices", TOPICS)},

    {SEARCH("GET", "/{index}/_doc/{id}/value", VALUE), .applies = is_place},
    {CNK_API_REFUSAL("*", "/{index}/_doc/{id*}", OPEN, refuse_id), .applies = is_no_id},
    {SEARCH("GET", "/{index}/_doc/{id*}", DOCUMENT)},
    {CHANGE("POST", "/{index}/_doc", APPENDS, TOPIC, WRITE, DOCUMENT_PUT), .flags = WRITES},
    /* Elasticsearch's reference writes this request with the last slash. */
    {CHANGE("POST", "/{index}/_doc/", APPENDS, TOPIC, WRITE, DOCUMENT_PUT), .flags = WRITES | CNK_API_UNLISTED},
    {CHANGE("PUT POST", "/{index}/_doc/{id*}", APPENDS, TOPIC, WRITE, DOCUMENT_PUT), .flags = WRITES},

    /* A tombstone is a record, which the audit log does not get. */
    {CHANGE("DELETE", "/{index}/_doc/{id*}", DISCARDS, TOPIC, WRITE, DOCUMENT_DELETE),
     .flags = CNK_API_PRODUCE_QUOTA | CNK_API_AUDITS_ITSELF},

    {ALIAS("GET", "/{index}", FIELDS), .applies = is_index_below_documents},
    {SHOW("GET", "/{index}", READ, cnk_elastic_topic_get), .variant = SEARCH_FIELDS, .parameters = any,
     .applies = is_index, .flags = SEARCH_FLAGS | CNK_API_HIDDEN},
    {CHANGE("PUT", "/{index}", CHANGES, ANY, CREATE, INDEX_PUT), .applies = is_index, .flags = CNK_API_TAKES_BODY},
    {CHANGE("DELETE", "/{index}", DISCARDS, TOPIC, DELETE, INDEX_DELETE), .applies = is_index},
    {CHANGE("PUT POST", "/{index}/_mapping", READS, TOPIC, DESCRIBE_CONFIGS, MAPPING_PUT),
     .applies = is_below_documents, .flags = CNK_API_TAKES_BODY | CNK_API_UNLISTED},

    {CNK_API_REFUSAL("*", "*", OPEN, refuse_api), .applies = names_an_api},
    {CNK_API_REFUSAL("*", "*", OPEN, cnk_api_refuse_path), .applies = seems_elastic},
    {0}};

const cnk_api_table cnk_elastic_routes = {TABLE, .routes = routes, .input = CNK_API_STRICT_QUERY};

/* ---- _bulk ---------------------------------------------------------------------------------------------------------- */

/* Clients send these by habit. None changes what is stored. Each takes any text. */
static const cnk_http_param bulk_parameters[] = {{.name = "refresh"},
                                                 {.name = "timeout"},
                                                 {.name = "filter_path"},
                                                 {.name = "pretty"},
                                                 {.name = "routing"},
                                                 {.name = "_source"},
                                                 {.name = "pipeline"},
                                                 {.name = "require_alias"},
                                                 {.name = "require_data_stream"},
                                                 {.name = "wait_for_active_shards"},
                                                 {0}};

static bool enter_bulk(cnk_api_match *m) {
    m->path = cnk_http_path_trim(m->path);
    return true;
}

#define BULK(path)                                                                                                     \
    CNK_API_ROUTE("POST PUT", path, BULK, APPENDS, ANY, WRITE), .handler = &cnk_elastic_bulk_handler,                  \
                                                                .parameters = bulk_parameters

static const cnk_api_route bulk_routes[] = {
    {BULK("/_bulk")},
    {BULK("/{index}/_bulk")},
    {BULK(DOCUMENTS "/{index}/_bulk"), .variant = true, .flags = CNK_API_UNLISTED},
    {BULK("/{index}/_doc/_bulk"), .flags = CNK_API_UNLISTED},
    {BULK(DOCUMENTS "/{index}/_doc/_bulk"), .variant = true, .flags = CNK_API_UNLISTED},
    {0}};

const cnk_api_table cnk_elastic_bulk_routes = {.routes = bulk_routes,
                                               .title = "Records",
                                               .flags = CNK_API_ANY_SHARD | CNK_API_TAKES_RECORDS |
                                                        CNK_API_IDEMPOTENCY_KEY | CNK_API_PATIENT |
                                                        CNK_API_PRODUCE_QUOTA,
                                               .input = CNK_API_STRICT_QUERY,
                                               .enter = enter_bulk,
                                               .style = style,
                                               .bad_name_status = 400};
