/* Prints each HTTP route as a line of JSON, for the manual and for the test that walks all rows. */
#include <stdio.h>

#include "node/dispatch/route.h"
#include "assembly/wiring/node.h"
#include "platform/base/assert.h"
#include "platform/base/json_writer.h"

static void put_parameters(cnk_writer *w, const cnk_http_param *table) {
    static const char *const kinds[] = {
        [CNK_HTTP_TEXT] = "text",        [CNK_HTTP_TEXTS] = "texts",   [CNK_HTTP_FLAG] = "flag",
        [CNK_HTTP_TRUE] = "true",        [CNK_HTTP_CHOICE] = "choice", [CNK_HTTP_NUMBER] = "number",
        [CNK_HTTP_DURATION] = "duration"};

    cnk_json_object(w, "parameters");
    for (const cnk_http_param *p = table; p && p->name; p++) cnk_json_string(w, p->name, kinds[p->kind]);
    cnk_json_object_end(w);
}

static void put_route(cnk_writer *w, const cnk_api_table *table, const cnk_api_route *route) {
    static const char *const effects[] = {[CNK_API_DISCARDS] = "discards",
                                          [CNK_API_CHANGES_NODES] = "changes_nodes",
                                          [CNK_API_CHANGES] = "changes",
                                          [CNK_API_APPENDS] = "appends",
                                          [CNK_API_READS] = "reads"};
    static const char *const inputs[] = {
        [CNK_API_STRICT] = "strict", [CNK_API_STRICT_QUERY] = "strict_query", [CNK_API_LENIENT] = "lenient"};
    const unsigned flags = table->flags | route->flags;

    cnk_json_object(w, NULL);
    cnk_json_string(w, "title", flags & CNK_API_UNLISTED ? NULL : table->title);
    cnk_json_string(w, "methods", route->methods);
    cnk_json_stringf(w, "path", "%s%s", table->prefix ? table->prefix : "", route->path);
    cnk_json_string(w, "effect", effects[route->effect]);
    cnk_json_string(w, "permission", route->right ? cnk_right_name(route->right) : NULL);
    cnk_json_string(w, "resource", route->resource == CNK_RESOURCE_ANY ? NULL : cnk_resource_name(route->resource));

    cnk_json_bool(w, "open", route->access == API_AREA_OPEN);
    cnk_json_string(w, "input", inputs[table->input]);
    cnk_json_bool(w, "body", route->body || flags & (CNK_API_TAKES_BODY | CNK_API_TAKES_RECORDS));
    cnk_json_bool(w, "idempotency_key", flags & CNK_API_IDEMPOTENCY_KEY);
    put_parameters(w, route->parameters);
    cnk_json_finish(w);
}

int main(void) {
    for (const cnk_api_table *const *table = cnk_node_http_tables; *table; table++) {
        for (const cnk_api_route *route = (*table)->routes; route->path; route++) {
            char line[4096];
            cnk_writer w;
            CNK_ASSERT(!route->handler != !route->respond);
            if (route->flags & CNK_API_FALLBACK) continue;

            cnk_writer_fixed(&w, line, sizeof line);
            put_route(&w, *table, route);
            if (w.error || fwrite(line, 1, w.len, stdout) != w.len) return 1;
        }
    }
    return 0;
}
