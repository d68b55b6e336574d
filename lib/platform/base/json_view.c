#include "platform/base/json_view.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/ascii.h"

static const char *skip_blanks(const char *p) { return p + strspn(p, " \t\r\n"); }

static const char *string_end(const char *p) { /* at the first quote */
    for (p++; *p && *p != '"'; p++)
        if (*p == '\\' && p[1]) p++;
    return *p ? p + 1 : p;
}

const char *cnk_json_view_end(const char *p) {
    size_t depth = 0;
    if (*p == '"') return string_end(p);
    if (*p != '{' && *p != '[') return p + strcspn(p, ",]} \t\r\n");
    while (*p) {
        if (*p == '"') {
            p = string_end(p);
            continue;
        }
        depth += *p == '{' || *p == '[';
        depth -= *p == '}' || *p == ']';
        p++;
        if (depth == 0) break;
    }
    return p;
}

static bool check_string(const char **at) {
    const char *p = *at + 1;
    for (; *p && *p != '"'; p++) {
        if (*p != '\\') continue;
        if (p[1] == 'u' ? strspn(p + 2, "0123456789abcdefABCDEF") < 4 : !p[1] || !strchr("\"\\/bfnrt", p[1])) break;
        p++;
    }
    *at = p + (*p == '"');
    return *p == '"';
}

static bool check_scalar(const char **at) {
    static const char *const words[] = {"true", "false", "null", "NaN", "Infinity", "-Infinity"};
    const size_t len = strcspn(*at, ",]} \t\r\n");
    char *end = NULL;
    if (**at == '"') return check_string(at);
    if (len > 0 && strspn(*at, "0123456789+-.eE") == len) (void)strtod(*at, &end);
    bool valid = end == *at + len;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        valid |= strlen(words[i]) == len && memcmp(words[i], *at, len) == 0;
    if (valid) *at += len;
    return valid;
}

/* A member's name and its colon. */
static bool check_name(const char **at) {
    if (**at != '"' || !check_string(at)) return false;
    *at = skip_blanks(*at);
    if (**at != ':') return false;
    *at = skip_blanks(*at + 1);
    return true;
}

bool cnk_json_view_check(const char **at) {
    char closers[CNK_JSON_VIEW_DEPTH_MAX];
    size_t depth = 0;
    for (;;) {
        const bool opens = **at == '{' || **at == '[';
        if (opens ? depth == CNK_JSON_VIEW_DEPTH_MAX : !check_scalar(at)) return false;
        if (opens) closers[depth++] = *(*at)++ == '{' ? '}' : ']';
        for (bool separated = opens;; separated = false) { /* up to the next value */
            if (depth == 0) return true;
            *at = skip_blanks(*at);
            if (!separated && **at == ',') {
                *at = skip_blanks(*at + 1);
                separated = true;
            }
            if (**at != closers[depth - 1]) {
                if (!separated) return false;
                break;
            }
            depth--;
            ++*at;
        }
        if (closers[depth - 1] == '}' && !check_name(at)) return false;
    }
}

const char *cnk_json_view_member(const char *object, const char *name) {
    const size_t len = strlen(name);
    for (const char *at = NULL, *value = NULL; (value = cnk_json_view_next_member(object, value, &at)) != NULL;)
        if ((size_t)(string_end(at) - at) == len + 2 && memcmp(at + 1, name, len) == 0) return value;
    return NULL;
}

const char *cnk_json_view_next_member(const char *object, const char *value, const char **ret_name) {
    if (!object || *object != '{') return NULL;
    const char *p = skip_blanks(value ? cnk_json_view_end(value) : object + 1);
    if (value && *p == ',') p = skip_blanks(p + 1);
    if (*p != '"') return NULL;
    const char *name = p;
    p = skip_blanks(string_end(p));
    if (*p != ':') return NULL;
    *ret_name = name;
    return skip_blanks(p + 1);
}

const char *cnk_json_view_next(const char *array, const char *element) {
    if (!array || *array != '[') return NULL;
    const char *p = skip_blanks(element ? cnk_json_view_end(element) : array + 1);
    if (element && *p == ',') p = skip_blanks(p + 1);
    return *p == ']' || *p == '\0' ? NULL : p;
}
