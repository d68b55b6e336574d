/* Text of HTTP requests and answers. */

#include "platform/http/text.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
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

size_t cnk_http_decode(char *text) {
    char *to = text;
    for (const char *p = text; *p; p++) {
        const bool coded = *p == '%' && hex(p[1]) >= 0 && hex(p[2]) >= 0;
        *to++ = coded ? (char)(hex(p[1]) * 16 + hex(p[2])) : *p == '+' ? ' ' : *p;
        if (coded) p += 2;
    }
    *to = '\0';
    return (size_t)(to - text);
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
    return len >= 10 && len != SIZE_MAX && strncmp(accept, "text/plain", 10) == 0;
}

bool cnk_http_parameter(const char *query, const char *name, char ret_value[CNK_HTTP_TARGET_MAX]) {
    const size_t head = strlen(name) + 1;
    ret_value[0] = '\0';
    for (size_t len; *query; query += len + (query[len] == '&')) {
        len = strcspn(query, "&");
        if (len >= head && strncmp(query, name, head - 1) == 0 && query[head - 1] == '=')
            snprintf(ret_value, CNK_HTTP_TARGET_MAX, "%.*s", (int)(len - head), query + head);
    }
    return cnk_http_decode(ret_value) > 0;
}

/* `rest` follows the parameter's name: nothing, or '=' and a value. */
static int read_flag_value(const char *rest, size_t rest_len, bool *ret_on) {
    char value[sizeof "=%66%61%6c%73%65"];
    if (rest_len >= sizeof value) return CHRONIK_EINVAL;

    memcpy(value, rest, rest_len);
    value[rest_len] = '\0';
    const size_t len = cnk_http_decode(value);
    if (len != strlen(value)) return CHRONIK_EINVAL;

    const bool is_yes = len == 0 || strcasecmp(value, "=true") == 0 || strcmp(value, "=1") == 0;
    const bool is_no = strcmp(value, "=") == 0 || strcasecmp(value, "=false") == 0 || strcmp(value, "=0") == 0;
    if (!is_yes && !is_no) return CHRONIK_EINVAL;

    *ret_on = is_yes;
    return 0;
}

int cnk_http_flag(const char *query, const char *name, bool *ret_on) {
    const size_t name_len = strlen(name);
    bool has_yes = false, has_no = false;

    for (size_t len; *query; query += len + (query[len] == '&')) {
        len = strcspn(query, "&");
        if (strcspn(query, "=&") != name_len || strncmp(query, name, name_len) != 0) continue;

        bool on;
        if (read_flag_value(query + name_len, len - name_len, &on) != 0) return CHRONIK_EINVAL;
        has_yes |= on;
        has_no |= !on;
    }
    if (has_yes && has_no) return CHRONIK_EINVAL;

    *ret_on = has_yes;
    return 0;
}

bool cnk_http_asks_for_dry_run(const char *query) {
    static const char *const names[] = {"dry_run",       "dry-run",       "dryrun",
                                        "validate_only", "validate-only", "validateonly"};
    for (size_t len; *query; query += len + (query[len] == '&')) {
        const size_t name_len = strcspn(query, "=&");
        len = strcspn(query, "&");
        const char *value = query + name_len;
        const bool is_off = (len == name_len + 6 && strncasecmp(value, "=false", 6) == 0) ||
                            (len == name_len + 2 && strncmp(value, "=0", 2) == 0);
        for (size_t i = 0; !is_off && i < sizeof names / sizeof *names; i++)
            if (name_len == strlen(names[i]) && strncasecmp(query, names[i], name_len) == 0) return true;
    }
    return false;
}

bool cnk_http_query_has(const char *query, const char *pair) {
    while (*query) {
        const size_t len = strcspn(query, "&");
        if (len == strlen(pair) && memcmp(query, pair, len) == 0) return true;
        query += len + (query[len] == '&');
    }
    return false;
}
