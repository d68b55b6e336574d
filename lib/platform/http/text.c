/* Text of HTTP requests and answers. */

#include "platform/http/text.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/http/accept.h"
#include "platform/http/server.h"

void cnk_http_error_put(const cnk_http_style *style, cnk_writer *to, int status, const char *why) {
    if (style->put_error)
        style->put_error(to, status, why);
    else
        cnk_json_message(to, "error", why);
}

int cnk_http_refuse(const cnk_http_request *r, int status, const char *why) {
    cnk_http_error_put(&r->style, r->body, status, why);
    return status;
}

static int hex(char c) {
    return c >= '0' && c <= '9' ? c - '0' : (c | 32) >= 'a' && (c | 32) <= 'f' ? (c | 32) - 'a' + 10 : -1;
}

size_t cnk_http_decode_name(char *text) {
    char *to = text;
    for (const char *p = text; *p; p++) {
        const bool coded = *p == '%' && hex(p[1]) >= 0 && hex(p[2]) >= 0;
        *to++ = coded ? (char)(hex(p[1]) * 16 + hex(p[2])) : *p;
        if (coded) p += 2;
    }
    *to = '\0';
    return (size_t)(to - text);
}

size_t cnk_http_decode(char *text) {
    for (char *plus = text; (plus = strchr(plus, '+')) != NULL;) *plus = ' ';
    return cnk_http_decode_name(text);
}

size_t cnk_http_header(const char *head, const char *name, const char **ret_value) {
    const size_t len = strlen(name);
    for (const char *line = strchr(head, '\n'); line && line[1]; line = strchr(line + 1, '\n')) {
        if (strncasecmp(line + 1, name, len) != 0 || line[1 + len] != ':') continue;
        const char *value = line + 2 + len;
        value += strspn(value, " \t");
        size_t end = strcspn(value, "\r\n");
        while (end > 0 && (value[end - 1] == ' ' || value[end - 1] == '\t')) end--;
        *ret_value = value;
        return end;
    }
    return SIZE_MAX;
}

bool cnk_http_text_has(cnk_text text, cnk_text part) {
    for (size_t i = 0; part.len > 0 && i + part.len <= text.len; i++)
        if (strncasecmp(text.p + i, part.p, part.len) == 0) return true;
    return part.len == 0;
}

bool cnk_http_ignores_status(const cnk_http_request *r) {
    cnk_text type = {NULL, 0};
    const char *agent, *last = strrchr(r->path, '/');
    if (!last || strcmp(last, "/_bulk") != 0) return false;
    type.len = cnk_http_header(r->head, "Content-Type", &type.p);
    return type.len != SIZE_MAX && cnk_text_is(type, "application/json; charset=utf-8") &&
           cnk_http_header(r->head, "User-Agent", &agent) == SIZE_MAX;
}

bool cnk_http_wants_text(const char *head) {
    const char *accept = NULL;
    const size_t len = cnk_http_header(head, "Accept", &accept);
    return len >= 10 && len != SIZE_MAX && strncmp(accept, "text/plain", 10) == 0 &&
           cnk_http_accepts((cnk_text){accept, len}, "text/plain");
}
