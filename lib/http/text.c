/* Text of HTTP requests and answers. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/json.h"
#include "node/internal.h"

void cnk_node_putf(cnk_writer *w, const char *format, ...) {
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cnk_put(w, text);
}

int cnk_node_http_refuse(const node_http_request *r, int status, const char *why) {
    cnk_put(r->body, "{\"error\":");
    cnk_json_write(r->body, why, strlen(why));
    cnk_put(r->body, "}\n");
    return status;
}

static int hex(char c) {
    return c >= '0' && c <= '9' ? c - '0' : (c | 32) >= 'a' && (c | 32) <= 'f' ? (c | 32) - 'a' + 10 : -1;
}

size_t cnk_node_http_decode(char *text) {
    char *to = text;
    for (const char *p = text; *p; p++) {
        const bool coded = *p == '%' && hex(p[1]) >= 0 && hex(p[2]) >= 0;
        *to++ = coded ? (char)(hex(p[1]) * 16 + hex(p[2])) : *p == '+' ? ' ' : *p;
        if (coded) p += 2;
    }
    *to = '\0';
    return (size_t)(to - text);
}

size_t cnk_node_http_header(const char *head, const char *name, const char **ret_value) {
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

bool cnk_node_text_has(cnk_text text, cnk_text part) {
    for (size_t i = 0; part.len > 0 && i + part.len <= text.len; i++)
        if (strncasecmp(text.p + i, part.p, part.len) == 0) return true;
    return part.len == 0;
}

bool cnk_node_path_is_fixed(const char *path) {
    static const char *const fixed[] = {"/admin", "/health", "/metrics", "/openapi.json", "/ready"};
    for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++)
        if (strcmp(path, fixed[i]) == 0) return true;
    return false;
}

bool cnk_node_http_wants_text(const char *head) {
    const char *accept = NULL;
    const size_t len = cnk_node_http_header(head, "Accept", &accept);
    return len >= 10 && len != SIZE_MAX && strncmp(accept, "text/plain", 10) == 0;
}
