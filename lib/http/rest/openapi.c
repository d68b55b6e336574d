/* GET /openapi.json describes the rows that have a summary, from the same members that the dispatcher enforces. Shard 0's thread. */
#include <stdio.h>

#include "http/rest/routes.h"
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"

#define MISSING                                                                                                        \
    "\"missing\":{\"description\":\"With 503: the partitions or nodes that did not answer. The known figures stand "   \
    "beside "                                                                                                          \
    "it\",\"type\":\"array\",\"items\":{\"type\":\"object\",\"required\":[\"node\",\"reason\"],\"properties\":{"       \
    "\"topic\":{\"type\":\"string\"},\"partition\":{\"type\":\"integer\"},"                                            \
    "\"node\":{\"type\":\"integer\",\"nullable\":true},\"reason\":{\"type\":\"string\"}}}}"

#define SCHEMES "{\"key\":[]},{\"login\":[]},{\"token\":[]}"
#define BYTES "{\"schema\":{\"type\":\"string\",\"format\":\"binary\"}}"

static const char *type_of(const cnk_http_param *p) {
    if (p->kind == CNK_HTTP_TEXTS) return "array";
    if (p->kind == CNK_HTTP_FLAG) return "boolean";
    if (p->words) return "string";
    return p->kind == CNK_HTTP_NUMBER ? "integer" : "string";
}

static void put_header(cnk_writer *w, const char *name, const char *description) {
    cnk_json_object(w, NULL);
    cnk_json_string(w, "name", name);
    cnk_json_string(w, "in", "header");
    cnk_json_raw(w, "schema", "{\"type\":\"string\"}");
    cnk_json_string(w, "description", description);
    cnk_json_object_end(w);
}

/* Free parameters are an object, whose members a client puts into the query. */
static void put_parameter(cnk_writer *w, const cnk_http_param *p) {
    if (strcmp(p->name, "*") == 0) {
        cnk_json_raw(w, NULL,
                     "{\"name\":\"options\",\"in\":\"query\",\"style\":\"form\",\"explode\":true,"
                     "\"schema\":{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"}}}");
        return;
    }

    cnk_json_object(w, NULL);
    cnk_json_string(w, "name", p->name);
    cnk_json_string(w, "in", "query");

    cnk_json_object(w, "schema");
    cnk_json_string(w, "type", type_of(p));
    if (p->kind == CNK_HTTP_TEXTS) cnk_json_raw(w, "items", "{\"type\":\"string\"}");
    if (p->kind == CNK_HTTP_DURATION) cnk_json_string(w, "pattern", "^(0|[0-9]+(ms|s|m|h))$");
    if (p->kind == CNK_HTTP_NUMBER && !p->words) {
        cnk_json_int(w, "minimum", p->min);
        cnk_json_int(w, "maximum", p->max);
    }
    cnk_json_object_end(w);

    if (p->description) cnk_json_string(w, "description", p->description);
    cnk_json_object_end(w);
}

static void put_parameters(cnk_writer *w, const cnk_api_route *t) {
    const char *name = strchr(t->path, '{');
    if (!name && !t->parameters) return;

    cnk_json_array(w, "parameters");
    if (name) {
        cnk_json_object(w, NULL);
        cnk_json_text(w, "name", (cnk_text){name + 1, strcspn(name + 1, "}")});
        cnk_json_string(w, "in", "path");
        cnk_json_bool(w, "required", true);
        cnk_json_raw(w, "schema", "{\"type\":\"string\"}");
        cnk_json_object_end(w);
    }
    for (const cnk_http_param *p = t->parameters; p && p->name; p++) put_parameter(w, p);
    if (t->flags & CNK_API_IDEMPOTENCY_KEY)
        put_header(w, "Idempotency-Key", "A repeat with the same key stores nothing");
    if (t->flags & CNK_API_EVENT_STREAM) put_header(w, "Last-Event-ID", "A cursor, which overrides `from`");
    cnk_json_array_end(w);
}

static void put_content(cnk_writer *w, const cnk_api_route *t, bool of_request) {
    cnk_json_object(w, "content");
    cnk_json_object(w, "application/json");
    if (of_request) {
        cnk_json_raw(w, "schema", t->body);
    } else {
        cnk_json_object(w, "schema");
        cnk_json_stringf(w, "$ref", "#/components/schemas/%s", t->type);
        cnk_json_object_end(w);
        cnk_json_raw(w, "example", t->example);
    }
    cnk_json_object_end(w);

    if (of_request && t->flags & CNK_API_TAKES_RECORDS) {
        cnk_json_raw(w, "application/x-ndjson", BYTES);
        cnk_json_raw(w, "application/octet-stream", BYTES);
    }
    if (!of_request && t->flags & CNK_API_EVENT_STREAM) cnk_json_raw(w, "text/event-stream", BYTES);
    cnk_json_object_end(w);
}

static void put_route(cnk_writer *w, const cnk_api_route *t) {
    char method[8], status[12];
    size_t n = 0;
    for (; t->methods[n]; n++) method[n] = (char)(t->methods[n] | 0x20);
    method[n] = '\0';
    snprintf(status, sizeof status, "%d", t->status ? t->status : 200);
    cnk_json_line(w);
    cnk_json_object(w, method);
    cnk_json_string(w, "summary", t->summary);
    if (strcmp(t->methods, "GET") == 0) cnk_json_raw(w, "security", "[" SCHEMES ",{}]"); /* for this machine */
    put_parameters(w, t);
    if (t->body) {
        cnk_json_object(w, "requestBody");
        cnk_json_bool(w, "required", !(t->flags & CNK_API_OPTIONAL_BODY));
        put_content(w, t, true);
        cnk_json_object_end(w);
    }
    cnk_json_object(w, "responses");
    cnk_json_object(w, status);
    cnk_json_string(w, "description", "It is done, or has begun");
    put_content(w, t, false);
    cnk_json_object_end(w);
    cnk_json_raw(w, "default", "{\"$ref\":\"#/components/responses/Error\"}");
    cnk_json_object_end(w);
    cnk_json_object_end(w);
}

/* The rows of one path stand together. */
static void put_paths(cnk_writer *w, const cnk_api_table *table) {
    const char *open = NULL; /* the path whose object is open */

    for (const cnk_api_route *t = table->routes; t->path; t++) {
        if (!t->summary) continue;
        if (!open || strcmp(t->path, open) != 0) {
            if (open) cnk_json_object_end(w);
            cnk_json_line(w);
            cnk_json_object(w, open = t->path);
        }
        put_route(w, t);
    }
    if (open) cnk_json_object_end(w);
}

static int describe(cnk_http_request *r) {
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "openapi", "3.0.3");
    cnk_json_object(r->body, "info");
    cnk_json_string(r->body, "title", "Chronik");
    cnk_json_string(r->body, "version", CNK_VERSION);
    cnk_json_string(r->body, "description",
                    "What administrators ask. Show the key, or log in. Without users and ACLs, this machine may read "
                    "without either.");
    cnk_json_object_end(r->body);
    cnk_json_raw(r->body, "security", "[" SCHEMES "]");
    cnk_json_object(r->body, "components");
    cnk_json_raw(r->body, "securitySchemes",
                 "{\"login\":{\"type\":\"http\",\"scheme\":\"basic\"},"
                 "\"token\":{\"type\":\"http\",\"scheme\":\"bearer\"},"
                 "\"key\":{\"type\":\"apiKey\",\"in\":\"header\",\"name\":\"X-API-Key\"}}");
    cnk_json_raw(r->body, "responses",
                 "{\"Error\":{\"description\":\"It was refused, or could not be done\","
                 "\"content\":{\"application/json\":{\"schema\":{\"type\":\"object\",\"required\":[\"error\"],"
                 "\"properties\":{\"error\":{\"type\":\"string\"},\"replaced\":{\"type\":\"boolean\"}," MISSING
                 "}}}}}}");
    cnk_json_key(r->body, "schemas");
    cnk_api_types_put(r->body);
    cnk_json_object_end(r->body);
    cnk_json_object(r->body, "paths");
    for (const cnk_api_table *const *table = cnk_api_of(r)->tables; *table; table++) put_paths(r->body, *table);
    cnk_json_object_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("GET", "/openapi.json", OPENAPI, READS, ANY, NONE), .respond = describe}, {0}};

const cnk_api_table cnk_rest_openapi_routes = {.routes = routes,
                                               .title = "Administration",
                                               .other_methods = CNK_API_PASSES_ON,
                                               .keeps_label = true,
                                               .label = "other"};
