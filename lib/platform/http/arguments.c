/* See parameters.h. */
#include "platform/http/arguments.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

/* Reads the digits at the text's start, and returns the rest. Its pointer is NULL without digits, or after an overflow. */
static cnk_text read_digits(cnk_text text, int64_t *ret_number) {
    size_t i = 0;
    for (*ret_number = 0; i < text.len && text.p[i] >= '0' && text.p[i] <= '9'; i++)
        if (__builtin_mul_overflow(*ret_number, 10, ret_number) ||
            __builtin_add_overflow(*ret_number, text.p[i] - '0', ret_number))
            return (cnk_text){NULL, 0};
    return (cnk_text){i ? text.p + i : NULL, text.len - i};
}

static bool read_duration(cnk_text text, int64_t *ret_ms) {
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}};
    const cnk_text unit = read_digits(text, ret_ms);
    for (size_t i = 0; unit.p && i < sizeof units / sizeof *units; i++)
        if (cnk_text_is(unit, units[i].name)) return !__builtin_mul_overflow(*ret_ms, units[i].ms, ret_ms);
    return cnk_text_is(text, "0");
}

static int read_value(const cnk_http_param *p, cnk_http_argument *a, chronik_error *err) {
    if (p->kind == CNK_HTTP_FLAG) {
        a->number = a->text.len == 0 || cnk_text_is(a->text, "true");
        if (a->number || cnk_text_is(a->text, "false")) return 0;
        return cnk_error(err, CHRONIK_EINVAL, 0, "the parameter '%s' must be true or false", p->name);
    }
    if (p->kind == CNK_HTTP_NUMBER) {
        const cnk_text rest = read_digits(a->text, &a->number);
        if (rest.p && rest.len == 0 && a->number >= p->min && a->number <= p->max) return 0;
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the parameter '%s' must be a whole number from %" PRId64 " to %" PRId64, p->name, p->min,
                         p->max);
    }
    if (p->kind != CNK_HTTP_DURATION) return 0;
    if (read_duration(a->text, &a->number) && a->number >= p->min && a->number <= p->max) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "the parameter '%s' must be a time from %" PRId64 "ms to %" PRId64 "s, with a unit: ms, s, m or h",
                     p->name, p->min, p->max / 1000);
}

static int refuse_name(const cnk_http_param *table, const char *name, chronik_error *err) {
    char known[200] = "none";
    size_t len = 0;
    for (const cnk_http_param *p = table; p && p->name && len < sizeof known; p++)
        len += (size_t)snprintf(known + len, sizeof known - len, "%s%s", len ? ", " : "", p->name);
    return cnk_error(err, CHRONIK_EINVAL, 0, "there is no parameter '%.40s'; this route takes %s", name, known);
}

static const cnk_http_argument *find(const cnk_http_arguments *arguments, const char *name) {
    for (size_t i = 0; i < arguments->count; i++)
        if (strcmp(arguments->at[i].name, name) == 0) return &arguments->at[i];
    return NULL;
}

/* Decodes `pair` in place, and adds it to the arguments. */
static int read_pair(const cnk_http_param *table, char *pair, chronik_error *err, cnk_http_arguments *to) {
    char *value = pair + strcspn(pair, "=");
    if (*value) *value++ = '\0';
    const cnk_text name = {pair, cnk_http_decode(pair)};
    const cnk_http_param *p = table;
    while (p && p->name && !cnk_text_is(name, p->name)) p++;
    if (!p || !p->name) return refuse_name(table, pair, err);
    if (p->kind != CNK_HTTP_TEXTS && find(to, p->name))
        return cnk_error(err, CHRONIK_EINVAL, 0, "give the parameter '%s' only once", p->name);
    cnk_http_argument *a = &to->at[to->count++];
    *a = (cnk_http_argument){.name = p->name, .text = {value, cnk_http_decode(value)}};
    return read_value(p, a, err);
}

int cnk_http_arguments_read(const cnk_http_param *table, const char *query, cnk_arena *arena, chronik_error *err,
                            cnk_http_arguments *ret_arguments) {
    cnk_http_arguments read = {NULL, 0};
    const size_t len = strlen(query);
    size_t most = 1;
    int rc = 0;
    for (size_t i = 0; i < len; i++) most += query[i] == '&';
    if (len > 0) {
        char *copy = cnk_arena_alloc(arena, len + 1), *save = NULL;
        read.at = cnk_arena_alloc(arena, most * sizeof *read.at);
        if (!copy || !read.at) return CHRONIK_ENOMEM;
        memcpy(copy, query, len + 1);
        for (char *pair = strtok_r(copy, "&", &save); pair && !rc; pair = strtok_r(NULL, "&", &save))
            rc = read_pair(table, pair, err, &read);
    }
    if (!rc) *ret_arguments = read;
    return rc;
}

cnk_text cnk_http_arg_text(const cnk_http_arguments *arguments, const char *name) {
    const cnk_http_argument *a = find(arguments, name);
    return a ? a->text : (cnk_text){NULL, 0};
}

int64_t cnk_http_arg_number(const cnk_http_arguments *arguments, const char *name, int64_t otherwise) {
    const cnk_http_argument *a = find(arguments, name);
    return a ? a->number : otherwise;
}

static void put_schema(cnk_writer *to, const cnk_http_param *p) {
    static const char *const types[] = {[CNK_HTTP_TEXT] = "string",
                                        [CNK_HTTP_TEXTS] = "array",
                                        [CNK_HTTP_FLAG] = "boolean",
                                        [CNK_HTTP_NUMBER] = "integer",
                                        [CNK_HTTP_DURATION] = "string"};
    cnk_json_object(to, "schema");
    cnk_json_string(to, "type", types[p->kind]);
    if (p->kind == CNK_HTTP_TEXTS) cnk_json_raw(to, "items", "{\"type\":\"string\"}");
    if (p->kind == CNK_HTTP_DURATION) cnk_json_string(to, "pattern", "^(0|[0-9]+(ms|s|m|h))$");
    if (p->kind == CNK_HTTP_NUMBER) {
        cnk_json_int(to, "minimum", p->min);
        cnk_json_int(to, "maximum", p->max);
    }
    cnk_json_object_end(to);
}

void cnk_http_parameters_put(cnk_writer *to, const cnk_http_param *table) {
    for (const cnk_http_param *p = table; p && p->name; p++) {
        cnk_json_object(to, NULL);
        cnk_json_string(to, "name", p->name);
        cnk_json_string(to, "in", "query");
        put_schema(to, p);
        cnk_json_string(to, "description", p->description);
        cnk_json_object_end(to);
    }
}
