/* See missing.h. */
#include "node/dispatch/missing.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/dispatch/api.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

bool cnk_api_takes_partial(const cnk_http_request *r) { return cnk_http_arg_number(r->arguments, "partial", 0); }

void cnk_api_missing_init(api_missing *m, bool partial) {
    *m = (api_missing){.partial = partial};
    cnk_writer_growing(&m->entries, 0);
}

void cnk_api_missing_add(api_missing *m, const char *topic, int32_t partition, int32_t node, const char *reason) {
    if (++m->count > CNK_API_MISSING_MAX) return;
    if (m->count == 1) snprintf(m->first, sizeof m->first, "%s", reason);
    cnk_json_line(&m->entries);
    cnk_json_object(&m->entries, NULL);
    if (topic) cnk_json_string(&m->entries, "topic", topic);
    if (topic) cnk_json_int(&m->entries, "partition", partition);
    cnk_json_string(&m->entries, "reason", reason);
    cnk_json_int_or_null(&m->entries, "node", node >= 0, node);
    cnk_json_object_end(&m->entries);
}

int cnk_api_missing_close(const api_missing *m, const char *name, int status, cnk_writer *body) {
    if (m->count > 0) {
        cnk_json_array(body, name);
        if (!m->entries.error) cnk_json_splice(body, m->entries.data, m->entries.len);
        cnk_json_array_end(body);
    }
    if (m->count > 0 && (!m->partial || m->entries.error)) {
        char text[sizeof m->first + 60];
        snprintf(text, sizeof text, "the answer lacks %zu part%s: %s", m->count, m->count == 1 ? "" : "s", m->first);
        cnk_json_line(body);
        cnk_json_string(body, "error", text);
        status = 503;
    }
    cnk_json_finish(body);
    return status;
}

void cnk_api_missing_free(api_missing *m) { cnk_writer_free(&m->entries); }

void cnk_api_name_node(cnk_http_request *r) {
    snprintf(r->allow, sizeof r->allow, "Chronik-Node-Id: %" PRId32 "\r\n", cnk_api_of(r)->rt->identity.node_id);
    r->headers = r->allow;
}
