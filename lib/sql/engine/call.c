/* Warnings, readings and comparisons that the functions share. */
#include "sql/engine/call.h"

#include <stdarg.h>
#include <stdio.h>

#include "sql/engine/keys.h"
#include "sql/engine/nested.h"

enum { WARNING_BYTES = 480, NAME_BYTES_MAX = 80 };

bool cnk_sql_would_warn(const sql_shared *s, uint64_t cause) {
    for (size_t i = 0; i < s->warning_count; i++)
        if (s->warnings[i].cause == cause) return false;
    return s->warning_count < SQL_WARNINGS_MAX;
}

void cnk_sql_warn_of(sql_shared *s, uint64_t cause, const char *format, ...) {
    va_list args;
    char *text = cnk_sql_would_warn(s, cause) ? cnk_sql_resize(s->budget, NULL, WARNING_BYTES) : NULL;
    if (!text) return;
    va_start(args, format);
    vsnprintf(text, WARNING_BYTES, format, args);
    va_end(args);
    s->warnings[s->warning_count].cause = cause;
    s->warnings[s->warning_count++].text = text;
}

static int name_bytes(cnk_text name) { return (int)cnk_sql_prefix_bytes(name, NAME_BYTES_MAX / 2); }

bool cnk_sql_read_or_fail(sql_shared *s, sql_reading how, cnk_text name, cnk_sql_value *value, sql_buffer *room) {
    char why[SQL_READING_TEXT_BYTES];
    const cnk_sql_value old = *value;
    sql_outcome outcome = cnk_sql_read(s->budget, how, value, room);
    if ((outcome == SQL_ODD_TIME || outcome == SQL_ROUNDED) && s->budget->is_checked) outcome = SQL_UNREADABLE;
    if (outcome == SQL_READ || outcome == SQL_NO_MEMORY) return outcome == SQL_READ;
    const uint64_t cause = cnk_sql_hash((uint64_t)how.to << 8 | outcome, name.p, name.len);
    if (outcome != SQL_UNREADABLE && !cnk_sql_would_warn(s, cause)) return true;
    cnk_sql_reading_explain(how, &old, why);
    if (outcome == SQL_UNREADABLE)
        return cnk_sql_fail(s->budget, CHRONIK_EINVAL, "%.*s%s%s", name_bytes(name), name.p, name.len ? ": " : "", why);
    cnk_sql_warn_of(s, cause, "%s%s%.*s: %s.", outcome == SQL_UNEQUAL ? "A comparison is false" : "A value is doubtful",
                    name.len ? " in " : "", name_bytes(name), name.p, why);
    return cnk_sql_ok(s->budget);
}

/* A text that cannot be read stays one. */
static void read_like(sql_shared *s, cnk_sql_value *text, cnk_sql_value other, sql_buffer *room) {
    const sql_type type = cnk_sql_datum_open(&other);
    cnk_sql_value v = *text;
    const sql_reading how = {.from = SQL_TYPE_LITERAL, .to = (uint8_t)type, .is_exact = s->budget->is_checked};
    const sql_outcome outcome = cnk_sql_read(s->budget, how, &v, room);
    if (outcome != SQL_UNREADABLE &&
        cnk_sql_read(s->budget, (sql_reading){.from = (uint8_t)type, .to = SQL_TYPE_ANY}, &v, room) == SQL_READ)
        *text = v;
}

__attribute__((noinline)) static int compare_keys(sql_shared *s, sql_type type, sql_use use, bool is_lenient,
                                                  cnk_sql_value a, cnk_sql_value b) {
    const bool is_dynamic = type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT || type == SQL_TYPE_JSON;

    if (is_lenient && is_dynamic && a.type == CNK_SQL_TEXT && b.type != CNK_SQL_TEXT) read_like(s, &a, b, &s->keys[0]);
    if (is_lenient && is_dynamic && b.type == CNK_SQL_TEXT && a.type != CNK_SQL_TEXT) read_like(s, &b, a, &s->keys[1]);
    if (type == SQL_TYPE_NUMBER || type == SQL_TYPE_DECIMAL) type = SQL_TYPE_ANY; /* whose keys are exact */
    if (!cnk_sql_read_or_fail(s, cnk_sql_key_of(type, use), (cnk_text){"", 0}, &a, &s->keys[0]) ||
        !cnk_sql_read_or_fail(s, cnk_sql_key_of(type, use), (cnk_text){"", 0}, &b, &s->keys[1]))
        return 0;
    return is_dynamic && cnk_sql_key_kind(&a) != cnk_sql_key_kind(&b) ? SQL_MIXED : cnk_sql_value_compare(&a, &b);
}

int cnk_sql_compare(sql_shared *s, sql_type type, sql_use use, bool is_lenient, cnk_sql_value a, cnk_sql_value b) {
    if (a.type == CNK_SQL_INTEGER && b.type == CNK_SQL_INTEGER)
        return (a.integer > b.integer) - (a.integer < b.integer);
    const bool are_texts = a.type == CNK_SQL_TEXT && b.type == CNK_SQL_TEXT && type != SQL_TYPE_JSON;
    if (are_texts ? !cnk_sql_may_be_time(a.text) && !cnk_sql_may_be_time(b.text)
                  : cnk_sql_is_number(&a) && cnk_sql_is_number(&b))
        return cnk_sql_value_compare(&a, &b);
    return compare_keys(s, type, use, is_lenient, a, b);
}

static bool quotes_time(const char *quoted) {
    return quoted[0] == '\'' && cnk_sql_may_be_time(cnk_text_of(quoted + 1));
}

void cnk_sql_refuse_mixed(sql_shared *s, cnk_text name, const char *first, const char *second) {
    const char *remedy = quotes_time(first) || quotes_time(second) ? "TRY_CAST(x AS timestamptz)"
                                                                   : "TRY_CAST(x AS decimal) or CAST(x AS text)";
    cnk_sql_fail(s->budget, CHRONIK_EINVAL, "%.*s%s%s and %s have different types, and so no order. Write %s",
                 name_bytes(name), name.p, name.len ? ": " : "", first, second, remedy);
}

int cnk_sql_order(sql_shared *s, sql_type type, bool is_lenient, cnk_sql_value a, cnk_sql_value b) {
    char first[SQL_QUOTE_BYTES], second[SQL_QUOTE_BYTES];
    const int order = cnk_sql_compare(s, type, SQL_USE_ORDER, is_lenient, a, b);
    if (order != SQL_MIXED) return order;
    cnk_sql_refuse_mixed(s, (cnk_text){"", 0}, cnk_sql_datum_quote(a, first), cnk_sql_datum_quote(b, second));
    return 0;
}

void cnk_sql_add_member(sql_call *c, cnk_sql_value name, cnk_sql_value value) {
    const sql_reading how = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TEXT};
    if (name.type == CNK_SQL_NULL) cnk_sql_reject(c, "the name of a member cannot be NULL. Write coalesce(name, '')");
    if (!cnk_sql_ok(c->budget) || !cnk_sql_read_or_fail(c->shared, how, (cnk_text){"", 0}, &name, &c->shared->keys[0]))
        return;
    cnk_sql_json_add(&c->room, cnk_sql_string(name.text));
    cnk_sql_room_put(&c->room, ':');
    cnk_sql_json_add(&c->room, value);
}

void cnk_sql_buffer_drop(sql_buffer *queue, size_t *bytes) {
    if (*bytes <= queue->len / 2) return;
    memmove(queue->p, queue->p + *bytes, queue->len - *bytes);
    queue->len -= *bytes;
    *bytes = 0;
}

void cnk_sql_shared_free(sql_shared *s) {
    for (size_t i = 0; i < 2; i++) cnk_sql_buffer_free(s->budget, &s->keys[i]);
    for (size_t i = 0; i < s->warning_count; i++) cnk_sql_release(s->budget, s->warnings[i].text);
    for (size_t i = 0; i < SQL_PATTERNS_KEPT; i++) {
        cnk_sql_buffer_free(s->budget, &s->patterns[i].text);
        cnk_regex_free(s->patterns[i].regex);
    }
    for (size_t i = 0; i < SQL_ZONES_KEPT; i++) {
        cnk_sql_buffer_free(s->budget, &s->zones[i].name);
        cnk_sql_release(s->budget, s->zones[i].zone);
    }
}
