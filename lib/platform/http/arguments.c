/* See arguments.h. */
#include "platform/http/arguments.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/http/text.h"

bool cnk_http_is_among(cnk_text word, const char *words) {
    for (size_t len; words && *words; words += len + (words[len] == ' ')) {
        len = strcspn(words, " ");
        if (cnk_text_equal(word, (cnk_text){words, len})) return true;
    }
    return false;
}

void cnk_http_warn(char warning[CNK_HTTP_WARNING_BYTES], const char *format, ...) {
    size_t len = strlen(warning);
    if (len + sizeof "; " >= CNK_HTTP_WARNING_BYTES) return;
    if (len > 0) len += (size_t)snprintf(warning + len, CNK_HTTP_WARNING_BYTES - len, "; ");

    va_list arguments;
    va_start(arguments, format);
    vsnprintf(warning + len, CNK_HTTP_WARNING_BYTES - len, format, arguments);
    va_end(arguments);

    for (char *c = warning + len; *c; c++)
        if ((unsigned char)*c < ' ' || (unsigned char)*c > '~') *c = '?';
}

bool cnk_http_query_next(char **query, cnk_http_argument *ret_argument) {
    char *name = *query + strspn(*query, "&"), *end = name + strcspn(name, "&");
    if (!*name) return false;

    *query = *end ? end + 1 : end;
    *end = '\0';

    char *value = name + strcspn(name, "=");
    const bool has_value = *value;
    if (has_value) *value++ = '\0';

    const size_t name_len = cnk_http_decode(name);
    for (size_t i = 0; i < name_len; i++)
        if (!name[i]) name[i] = '?';

    *ret_argument = (cnk_http_argument){.name = name, .text = {value, cnk_http_decode(value)}, .has_value = has_value};
    return true;
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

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

static bool is_word(cnk_text text, const char *word) {
    return text.len == strlen(word) && strcasecmp(text.p, word) == 0;
}

static bool is_flag(const cnk_http_param *p) { return p->kind == CNK_HTTP_FLAG || p->kind == CNK_HTTP_TRUE; }

static bool read_flag(const cnk_http_param *p, cnk_http_argument *a) {
    a->number =
        !a->has_value || is_word(a->text, "true") || cnk_text_is(a->text, "1") || cnk_http_is_among(a->text, p->words);
    return a->number || a->text.len == 0 || is_word(a->text, "false") || cnk_text_is(a->text, "0");
}

static int read_value(const cnk_http_param *p, cnk_http_argument *a, chronik_error *err) {
    if (is_flag(p) && !read_flag(p, a))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the parameter '%s' must be true or false", p->name);

    if (p->kind == CNK_HTTP_CHOICE) {
        a->number = cnk_http_is_among(a->text, p->words);
        if (!a->number)
            return cnk_error(err, CHRONIK_EINVAL, 0, "the parameter '%s' must be one of: %s", p->name, p->words);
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

/* ---- queries -------------------------------------------------------------------------------------------------------- */

static cnk_http_argument *find(cnk_http_argument *list, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(list[i].name, name) == 0) return &list[i];
    return NULL;
}

static int take_repeat(const cnk_http_param *p, cnk_http_repeats repeats, cnk_http_argument *earlier,
                       const cnk_http_argument *later, char warning[CNK_HTTP_WARNING_BYTES], chronik_error *err) {
    const bool is_equal = is_flag(p) ? earlier->number == later->number : cnk_text_equal(earlier->text, later->text);
    if (is_equal && repeats != CNK_HTTP_NO_REPEATS) return 0;
    if (repeats <= CNK_HTTP_EQUAL_REPEATS || (is_flag(p) && !p->is_lenient))
        return cnk_error(err, CHRONIK_EINVAL, 0, "give the parameter '%.80s' only once", later->name);

    if (repeats == CNK_HTTP_LAST_COUNTS) *earlier = *later;
    cnk_http_warn(warning, "the parameter '%s' is repeated, and only the %s counts", p->name,
                  repeats == CNK_HTTP_LAST_COUNTS ? "last" : "first");
    return 0;
}

static int take(const cnk_http_param *p, cnk_http_repeats repeats, cnk_http_argument a,
                char warning[CNK_HTTP_WARNING_BYTES], chronik_error *err, cnk_http_arguments *to) {
    if (p->kind == CNK_HTTP_NUMBER && cnk_http_is_among(a.text, p->words)) return 0;

    if (read_value(p, &a, p->is_lenient ? NULL : err) != 0) {
        if (!p->is_lenient) return CHRONIK_EINVAL;
        cnk_http_warn(warning, "the parameter '%s' has a wrong value, and is ignored", p->name);
        return 0;
    }

    cnk_http_argument *earlier = p->kind == CNK_HTTP_TEXTS ? NULL : find(to->at, to->count, a.name);
    if (earlier && (p->name[0] != '*' || repeats <= CNK_HTTP_EQUAL_REPEATS))
        return take_repeat(p, repeats, earlier, &a, warning, err);
    if (earlier && !cnk_text_equal(earlier->text, a.text))
        cnk_http_warn(warning, "the parameter '%.40s' is repeated", a.name);

    to->at[to->count++] = a;
    return 0;
}

/* Runs last, since repeats are compared by what they were meant to say. */
static void demand_true(const cnk_http_param *p, char warning[CNK_HTTP_WARNING_BYTES], cnk_http_arguments *in) {
    cnk_http_argument *a = find(in->at, in->count, p->name);
    if (!a || !a->number || is_word(a->text, "true")) return;

    cnk_http_warn(warning, "the parameter '%s' counts as false, since it is not the word true", p->name);
    a->number = 0;
}

int cnk_http_arguments_read(const cnk_http_param *table, cnk_http_repeats repeats, const char *query, cnk_arena *arena,
                            char warning[CNK_HTTP_WARNING_BYTES], chronik_error *err, cnk_http_arguments *to) {
    const size_t len = strlen(query);
    size_t most = 1;
    for (size_t i = 0; i < len; i++) most += query[i] == '&';

    char *rest = cnk_arena_alloc(arena, len + 1);
    to->count = to->unknown_count = 0;
    to->at = cnk_arena_alloc(arena, 2 * most * sizeof *to->at);
    if (!rest || !to->at) return CHRONIK_ENOMEM;

    to->unknown = to->at + most;
    memcpy(rest, query, len + 1);

    int rc = 0;
    for (cnk_http_argument a; !rc && cnk_http_query_next(&rest, &a);) {
        const cnk_http_param *p = table;
        while (p && p->name && p->name[0] != '*' && strcmp(a.name, p->name) != 0) p++;

        if (p && p->name)
            rc = take(p, repeats, a, warning, err, to);
        else
            to->unknown[to->unknown_count++] = a;
    }

    for (const cnk_http_param *p = table; p && p->name; p++)
        if (p->kind == CNK_HTTP_TRUE) demand_true(p, warning, to);
    return rc;
}

cnk_text cnk_http_arg_text(const cnk_http_arguments *arguments, const char *name) {
    const cnk_http_argument *a = find(arguments->at, arguments->count, name);
    return a ? a->text : (cnk_text){NULL, 0};
}

const char *cnk_http_arg_string(const cnk_http_arguments *arguments, const char *name) {
    const cnk_http_argument *a = find(arguments->at, arguments->count, name);
    return a ? a->text.p : "";
}

int64_t cnk_http_arg_number(const cnk_http_arguments *arguments, const char *name, int64_t otherwise) {
    const cnk_http_argument *a = find(arguments->at, arguments->count, name);
    return a ? a->number : otherwise;
}

const char *cnk_http_arg_unknown(const cnk_http_arguments *arguments, const char *name) {
    for (size_t i = arguments->unknown_count; i-- > 0;)
        if (arguments->unknown[i].text.len > 0 && strcmp(arguments->unknown[i].name, name) == 0)
            return arguments->unknown[i].text.p;
    return "";
}
