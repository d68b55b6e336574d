/* Writes bytes and errors as JSON. Other services use these too, so a build without search keeps this file. Any thread. */
#include "platform/base/json_writer.h"
#include "platform/base/utf8.h"
#include "search/query/document.h"
#include "search/query/hits.h"

bool cnk_query_is_utf8(const void *bytes, size_t len) {
    for (const uint8_t *p = bytes, *end = p + len; p < end;)
        if (cnk_utf8_next(&p, end) < 0) return false;
    return true;
}

void cnk_query_bytes_put(cnk_writer *w, const char *name, const char *coded_name, const uint8_t *p, size_t len) {
    if (!p)
        cnk_json_null(w, name);
    else if (cnk_query_is_utf8(p, len))
        cnk_json_text(w, name, (cnk_text){(const char *)p, len});
    else
        cnk_json_base64(w, coded_name, p, len);
}

void cnk_query_header_bytes_put(cnk_writer *w, const uint8_t *p, int32_t len) {
    if (!p) {
        cnk_json_null(w, NULL);
    } else if (cnk_query_is_utf8(p, (size_t)len)) {
        cnk_json_text(w, NULL, (cnk_text){(const char *)p, (size_t)len});
    } else {
        cnk_json_object(w, NULL);
        cnk_json_base64(w, "base64", p, (size_t)len);
        cnk_json_object_end(w);
    }
}

void cnk_query_error_put_as(cnk_writer *w, int status, const char *type, const char *text) {
    cnk_json_object(w, NULL);
    cnk_json_object(w, "error");
    cnk_json_array(w, "root_cause");
    cnk_json_object(w, NULL);
    cnk_json_string(w, "type", type);
    cnk_json_string(w, "reason", text);
    cnk_json_object_end(w);
    cnk_json_array_end(w);
    cnk_json_string(w, "type", type);
    cnk_json_string(w, "reason", text);
    cnk_json_object_end(w);
    cnk_json_int(w, "status", status);
    cnk_json_finish(w);
}

void cnk_query_error_put(cnk_writer *w, int status, const char *text) {
    const char *type = status == 404                    ? "index_not_found_exception"
                       : status == 401 || status == 403 ? "security_exception"
                       : status >= 500                  ? "unavailable_exception"
                                                        : "parsing_exception";
    cnk_query_error_put_as(w, status, type, text);
}
