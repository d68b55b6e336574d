/* The routes of Confluent's API, below /registry and at the root of schema.registry.port. A row's permission is needed on the subject's topic,
 * and without a subject on the cluster. */
#include "schemas/routes/routes.h"

#include "platform/http/text.h"

#define PREFIX "/registry"
#define SUBJECT "/subjects/{subject}"
#define VERSION SUBJECT "/versions/{version}"

#define RUNS(operation) .handler = &cnk_schemas_handler, .variant = REGISTRY_##operation
#define READ(method, path, right, operation)                                                                           \
    CNK_API_ROUTE(method, path, SCHEMAS_READ, READS, ANY, right), RUNS(operation)
#define CHANGE(method, path, right, operation)                                                                         \
    CNK_API_ROUTE(method, path, SCHEMAS_CHANGE, CHANGES, ANY, right), RUNS(operation), .flags = CNK_API_TAKES_BODY
#define DELETE(path, right, operation)                                                                                 \
    CNK_API_ROUTE("DELETE", path, SCHEMAS_CHANGE, DISCARDS, ANY, right), RUNS(operation)

#define TEXT(name_)                                                                                                    \
    { .name = (name_) }
#define FLAG(name)                                                                                                     \
    { name, CNK_HTTP_TRUE, .is_lenient = true }
#define GUARD(name)                                                                                                    \
    { name, .kind = CNK_HTTP_TRUE }
#define COUNT(name)                                                                                                    \
    { name, CNK_HTTP_NUMBER, 0, INT32_MAX, .words = "-1", .is_lenient = true }
#define LIST TEXT("subjectPrefix"), FLAG("deleted"), FLAG("deletedOnly"), COUNT("offset"), COUNT("limit")
#define FORM TEXT("format"), FLAG("fetchMaxId")

static cnk_text first_segment(cnk_text path) {
    if (path.len == 0) return path;

    const char *slash = memchr(path.p + 1, '/', path.len - 1);
    return (cnk_text){path.p + 1, slash ? (size_t)(slash - path.p) - 1 : path.len - 1};
}

/* Other paths below /registry are those of a topic with that name. Clients probe /associations, and expect the registry's kind of 404. */
static bool enter(cnk_api_match *m) {
    if (!m->port && !cnk_http_path_strip(&m->path, PREFIX)) return false;

    while (m->path.len > 1 && m->path.p[0] == '/' && m->path.p[1] == '/')
        m->path = (cnk_text){m->path.p + 1, m->path.len - 1};
    m->path = cnk_http_path_trim(m->path);
    if (!m->port && !cnk_http_is_among(first_segment(m->path),
                                       "subjects schemas compatibility config mode associations contexts v1"))
        return false;

    if (cnk_http_path_match("/contexts/{context}/{rest*}", m->path, m->names)) {
        m->prefix = m->names[0];
        m->path = (cnk_text){m->names[1].p - 1, m->names[1].len + 1};
    }
    return true;
}

static void style(cnk_http_request *r) {
    const bool is_plain = cnk_text_is(cnk_api_header(r, "Accept"), "application/json");
    r->style = (cnk_http_style){.put_error = cnk_registry_error_put, .type = is_plain ? NULL : CNK_SCHEMAS_MEDIA_TYPE};
}

static int refuse_path(cnk_http_request *r) {
    return cnk_http_refuse(r, 404, "The registry has no such path. See chronik-schemas(7).");
}

static const cnk_api_route routes[] = {
    {READ("GET", "", NONE, GET_ROOT), .flags = CNK_API_UNLISTED},
    {READ("GET", "/v1/metadata/id", NONE, GET_CLUSTER)},
    {READ("GET", "/contexts", NONE, LIST_CONTEXTS), CNK_API_PARAMETERS(LIST)},
    {READ("GET", "/subjects", NONE, LIST_SUBJECTS), CNK_API_PARAMETERS(LIST)},
    {READ("POST", SUBJECT, DESCRIBE, LOOK_UP), .flags = CNK_API_TAKES_BODY,
     CNK_API_PARAMETERS(FLAG("normalize"), FLAG("deleted"), FORM)},
    {DELETE(SUBJECT, ALTER, DELETE_SUBJECT), CNK_API_PARAMETERS(GUARD("permanent"))},
    {READ("GET", SUBJECT "/versions", DESCRIBE, LIST_VERSIONS), CNK_API_PARAMETERS(LIST)},
    {CHANGE("POST", SUBJECT "/versions", WRITE, REGISTER), CNK_API_PARAMETERS(FLAG("normalize"), FORM)},
    {READ("GET", VERSION, DESCRIBE, GET_VERSION), CNK_API_PARAMETERS(FLAG("deleted"), FORM)},
    {DELETE(VERSION, ALTER, DELETE_VERSION), CNK_API_PARAMETERS(GUARD("permanent"))},
    {READ("GET", VERSION "/schema", DESCRIBE, GET_VERSION_TEXT), CNK_API_PARAMETERS(FLAG("deleted"), FORM)},
    {READ("GET", VERSION "/referencedby", DESCRIBE, LIST_REFERRERS), CNK_API_PARAMETERS(LIST)},
    {READ("GET", "/schemas", NONE, LIST_SCHEMAS), CNK_API_PARAMETERS(LIST, FLAG("latestOnly"))},
    {READ("GET", "/schemas/types", NONE, LIST_TYPES)},
    {READ("GET", "/schemas/ids/{id}", NONE, GET_SCHEMA), CNK_API_PARAMETERS(TEXT("subject"), FORM)},
    {READ("GET", "/schemas/ids/{id}/schema", NONE, GET_SCHEMA_TEXT), CNK_API_PARAMETERS(TEXT("subject"), FORM)},
    {READ("GET", "/schemas/ids/{id}/subjects", NONE, LIST_SUBJECTS), CNK_API_PARAMETERS(LIST, TEXT("subject"))},
    {READ("GET", "/schemas/ids/{id}/versions", NONE, LIST_USES), CNK_API_PARAMETERS(LIST, TEXT("subject"))},
    {READ("GET", "/schemas/guids/{guid}", NONE, GET_SCHEMA), CNK_API_PARAMETERS(TEXT("subject"), FORM)},
    {READ("GET", "/schemas/guids/{guid}/ids", NONE, LIST_IDS), CNK_API_PARAMETERS(LIST)},
    {READ("POST", "/compatibility" SUBJECT "/versions", DESCRIBE, CHECK), .flags = CNK_API_TAKES_BODY,
     CNK_API_PARAMETERS(FLAG("normalize"), FLAG("verbose"))},
    {READ("POST", "/compatibility" VERSION, DESCRIBE, CHECK), .flags = CNK_API_TAKES_BODY,
     CNK_API_PARAMETERS(FLAG("normalize"), FLAG("verbose"))},
    {READ("GET", "/config", NONE, GET_CONFIG), CNK_API_PARAMETERS(FLAG("defaultToGlobal"))},
    {CHANGE("PUT", "/config", ALTER, SET_CONFIG)},
    {DELETE("/config", ALTER, DELETE_CONFIG)},
    {READ("GET", "/config/{subject}", DESCRIBE, GET_CONFIG), CNK_API_PARAMETERS(FLAG("defaultToGlobal"))},
    {CHANGE("PUT", "/config/{subject}", ALTER, SET_CONFIG)},
    {DELETE("/config/{subject}", ALTER, DELETE_CONFIG)},
    {READ("GET", "/mode", NONE, GET_MODE), CNK_API_PARAMETERS(FLAG("defaultToGlobal"))},
    {CHANGE("PUT", "/mode", ALTER, SET_MODE), CNK_API_PARAMETERS(GUARD("force"))},
    {DELETE("/mode", ALTER, DELETE_MODE)},
    {READ("GET", "/mode/{subject}", DESCRIBE, GET_MODE), CNK_API_PARAMETERS(FLAG("defaultToGlobal"))},
    {CHANGE("PUT", "/mode/{subject}", ALTER, SET_MODE), CNK_API_PARAMETERS(GUARD("force"))},
    {DELETE("/mode/{subject}", ALTER, DELETE_MODE)},
    {CNK_API_REFUSAL("*", "*", OPEN, refuse_path)},
    {0}};

const cnk_api_table cnk_schemas_routes = {.routes = routes,
                                          .title = "Schemas",
                                          .prefix = PREFIX,
                                          .flags = CNK_API_AUDITS_ITSELF,
                                          .input = CNK_API_LENIENT,
                                          .ports = CNK_API_REGISTRY_PORT,
                                          .repeats = CNK_HTTP_FIRST_COUNTS,
                                          .enter = enter,
                                          .style = style};
