/* Our scalar functions, and the list of SQLite's that are offered. Each of ours is NULL if an argument is. */
#include "sql/engine/functions.h"

#include <sqlite3.h>
#include <stdio.h>

#include "platform/base/utf8.h"
#include "search/match/conditions.h"
#include "search/match/date.h"
#include "search/match/text.h"
#include "sql/engine/convert.h"
#include "sql/engine/encoded.h"
#include "sql/engine/fields.h"
#include "sql/engine/percentile.h"
#include "sql/engine/strings.h"
#include "sql/engine/system.h"

enum { MATCH_WORK_MAX = 32 << 20 /* words times bytes */, DAY_MS = 86400000 };

/* The time of each is linear in its arguments. That of printf, format and json_patch is not. */
/* clang-format off */
static const char *const others[] = {
    "abs", "char", "coalesce", "hex", "ifnull", "iif", "length", "likelihood", "likely", "lower", "max", "min", "nullif", "quote",
    "random", "round", "sign", "substr", "substring", "typeof", "unicode", "unlikely", "upper", "zeroblob",
    "avg", "count", "group_concat", "percentile", "sum", "total",
    "cume_dist", "dense_rank", "first_value", "lag", "last_value", "lead", "nth_value", "ntile", "percent_rank", "rank", "row_number",
    "current_date", "current_time", "current_timestamp", "date", "datetime", "julianday", "strftime", "time", "unixepoch",
    "acos", "acosh", "asin", "asinh", "atan", "atan2", "atanh", "ceil", "ceiling", "cos", "cosh", "degrees", "exp", "floor", "ln",
    "log", "log10", "log2", "mod", "pi", "pow", "power", "radians", "sin", "sinh", "sqrt", "tan", "tanh", "trunc",
    "->", "->>", "json", "json_array", "json_array_length", "json_extract", "json_group_array", "json_group_object", "json_object",
    "json_quote", "json_remove", "json_type", "json_valid"};
/* clang-format on */

typedef struct call {
    sqlite3_context *to;
    sql_budget *budget;
    int variant, count;
    sqlite3_value **args;
} call;

static cnk_text text_of(const call *c, int i) {
    const cnk_text text = cnk_sql_bytes_from(c->args[i]);
    (void)cnk_sql_work(c->budget, text.len);
    return text;
}

static bool is_blob(const call *c, int i) { return sqlite3_value_type(c->args[i]) == SQLITE_BLOB; }

/* ---- texts ---------------------------------------------------------------------------------------------------------- */

static void trim(const call *c) {
    cnk_sql_return_text(
        c->to, cnk_sql_trim(c->budget, text_of(c, 0), c->count > 1 ? text_of(c, 1) : cnk_text_of(" "), c->variant));
}

static void instr(const call *c) {
    const cnk_text text = text_of(c, 0), part = text_of(c, 1);
    const char *at = memmem(text.p, text.len, part.p, part.len);
    const cnk_text before = {text.p, at ? (size_t)(at - text.p) : 0};
    sqlite3_result_int(c->to,
                       at ? 1 + (int)(is_blob(c, 0) && is_blob(c, 1) ? before.len : cnk_sql_characters(before)) : 0);
}

static void return_buffer(const call *c, sql_buffer *result) {
    cnk_sql_return_text(c->to, (cnk_text){result->p ? (const char *)result->p : "", result->len});
    cnk_sql_buffer_free(c->budget, result);
}

static void replace(const call *c) {
    const cnk_text old = text_of(c, 1);
    sql_buffer result = {0};
    if (old.len == 0) {
        sqlite3_result_value(c->to, c->args[0]);
        return;
    }
    (void)cnk_sql_replace(c->budget, text_of(c, 0), old, text_of(c, 2), &result);
    return_buffer(c, &result);
}

static void like(const call *c) {
    if (c->count > 2 && cnk_sql_characters(text_of(c, 2)) != 1) {
        cnk_sql_fail(c->budget, CHRONIK_EINVAL, "ESCAPE takes one character");
        return;
    }
    const int32_t escape = c->count > 2 ? cnk_sql_first_character(text_of(c, 2)) : SQL_NO_ESCAPE;
    sqlite3_result_int(c->to, cnk_sql_like(c->budget, text_of(c, 1), text_of(c, 0), escape, SQL_FOLD_ASCII));
}

static void glob(const call *c) { sqlite3_result_int(c->to, cnk_sql_glob(c->budget, text_of(c, 1), text_of(c, 0))); }

static void decode_utf8(const call *c) {
    const cnk_text bytes = text_of(c, 0);
    sql_buffer result = {0};
    const uint8_t *p = (const uint8_t *)bytes.p, *end = p + bytes.len;
    while (p < end && cnk_sql_work(c->budget, 5) && cnk_sql_buffer_reserve(c->budget, &result, 4)) {
        const int32_t character = cnk_utf8_next(&p, end);
        result.len += cnk_utf8_put(character < 0 ? 0xfffd : character, result.p + result.len);
    }
    return_buffer(c, &result);
}

static void free_query(void *query) { cnk_query_free(query); }

static void match(const call *c) {
    const cnk_condition words = {.kind = CNK_VALUE_MATCHES, .text = text_of(c, 0)};
    const cnk_text value = text_of(c, 1);
    const size_t work = words.text.len > CNK_SQL_TEXT_MAX ? SIZE_MAX : cnk_words_count(words.text) * value.len;
    if (work > MATCH_WORK_MAX) {
        cnk_sql_fail(c->budget, CHRONIK_EINVAL, "MATCH has too many words for a value of %zu bytes", value.len);
        return;
    }
    static const chronik_error unquoted = {.text = "MATCH cannot use <text> as its words"};
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_query *kept = sqlite3_get_auxdata(c->to, 0), *query = kept;
    if (!cnk_sql_work(c->budget, work)) return;
    const int parsed = kept ? 0 : cnk_query_of_conditions(&words, 1, &why, &query);
    if (!cnk_sql_accept(c->budget, parsed, cnk_sql_system_hides_values() ? &unquoted : &why)) return;
    cnk_matcher matcher = {0};
    const int rc = cnk_sql_searched_match(query, &matcher, value);
    cnk_matcher_free(&matcher);
    if (cnk_sql_accept(c->budget, rc, NULL)) sqlite3_result_int(c->to, rc);
    if (!kept && words.text.len <= SQL_NAME_BYTES_MAX)
        sqlite3_set_auxdata(c->to, 0, query, free_query);
    else if (!kept)
        cnk_query_free(query); /* the budget does not count it */
}

/* ---- JSON ----------------------------------------------------------------------------------------------------------- */

static void return_as(const call *c, cnk_sql_value v, cnk_sql_type type) {
    char room[64];
    cnk_decimal decimal;
    cnk_writer number;
    if (type == CNK_SQL_TEXT && cnk_sql_is_number(&v)) {
        cnk_writer_fixed(&number, room, sizeof room);
        cnk_sql_value_put(&v, &number);
        v = cnk_sql_text(room, number.len);
    }
    if (type != CNK_SQL_TEXT && v.type == CNK_SQL_TEXT && cnk_decimal_read(v.text, &decimal))
        v = cnk_sql_value_of_number(v.text);
    if (type == CNK_SQL_INTEGER) v = cnk_sql_value_canonical(v);
    if (type == CNK_SQL_REAL && v.type == CNK_SQL_INTEGER) v = (cnk_sql_value){.type = type, .real = (double)v.integer};
    if (v.type == type) cnk_sql_return(c->to, &v);
}

static void extract(const call *c) {
    cnk_text path = text_of(c, 1);
    sql_fields fields = {0};
    cnk_sql_value v = {0};
    if (path.len >= 2 && memcmp(path.p, "$.", 2) == 0) path = (cnk_text){path.p + 2, path.len - 2};
    if (path.len == 0 || path.len > SQL_NAME_BYTES_MAX) return;
    const int rc =
        cnk_sql_fields_want(&fields, path, &v) ? cnk_sql_fields_read(&fields, text_of(c, 0)) : CHRONIK_ENOMEM;
    if (cnk_sql_accept(c->budget, rc, NULL)) return_as(c, v, (cnk_sql_type)c->variant);
    cnk_sql_fields_free(&fields);
}

/* ---- times ---------------------------------------------------------------------------------------------------------- */

static void ago(const call *c) {
    int64_t ms;
    if (cnk_sql_duration_read(text_of(c, 0), &ms))
        sqlite3_result_int64(c->to, c->budget->now_ms - ms);
    else
        cnk_sql_fail(c->budget, CHRONIK_EINVAL, "ago() takes a length of time, such as '30s', '5m', '1h' or '7d'");
}

static void millis(const call *c) {
    const cnk_sql_value v = cnk_sql_value_from(c->args[0]);
    int64_t ms;
    if (cnk_sql_value_time(&v, &ms)) sqlite3_result_int64(c->to, ms);
}

static void iso(const call *c) {
    const cnk_sql_value v = cnk_sql_value_from(c->args[0]);
    int64_t ms, year, month, day;
    char text[96];
    if (!cnk_sql_value_time(&v, &ms)) return;
    const int rest = (int)((ms % DAY_MS + DAY_MS) % DAY_MS);
    cnk_date_of_days((ms - rest) / DAY_MS, &year, &month, &day);
    snprintf(text, sizeof text, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", (int)year, (int)month, (int)day, rest / 3600000,
             rest / 60000 % 60, rest / 1000 % 60, rest % 1000);
    cnk_sql_return_text(c->to, cnk_text_of(text));
}

/* ---- the list ------------------------------------------------------------------------------------------------------- */

static const struct function {
    const char *name;
    void (*run)(const call *c);
    int count_min, count_max, variant;
} ours[] = {
    {"ago", ago, 1, 1, 0},
    {"decode_utf8", decode_utf8, 1, 1, 0},
    {"glob", glob, 2, 2, 0},
    {"instr", instr, 2, 2, 0},
    {"iso", iso, 1, 1, 0},
    {"json_extract_float", extract, 2, 2, CNK_SQL_REAL},
    {"json_extract_int", extract, 2, 2, CNK_SQL_INTEGER},
    {"json_extract_string", extract, 2, 2, CNK_SQL_TEXT},
    {"like", like, 2, 3, 0},
    {"ltrim", trim, 1, 2, SQL_TRIM_LEFT},
    {"match", match, 2, 2, 0},
    {"millis", millis, 1, 1, 0},
    {"replace", replace, 3, 3, 0},
    {"rtrim", trim, 1, 2, SQL_TRIM_RIGHT},
    {"trim", trim, 1, 2, SQL_TRIM_LEFT | SQL_TRIM_RIGHT},
};
enum { OUR_COUNT = sizeof ours / sizeof *ours, OTHER_COUNT = sizeof others / sizeof *others };

typedef struct binding {
    const struct function *function;
    sql_budget *budget;
} binding;

static void on_call(sqlite3_context *to, int count, sqlite3_value **args) {
    const binding *it = sqlite3_user_data(to);
    for (int i = 0; i < count; i++)
        if (sqlite3_value_type(args[i]) == SQLITE_NULL) return;
    it->function->run(&(call){to, it->budget, it->function->variant, count, args});
    if (!cnk_sql_ok(it->budget)) sqlite3_result_error_code(to, SQLITE_ERROR);
}

/* In any case, since an operator such as LIKE calls its function too. */
static bool occurs(const char *name, const char *text) {
    char pattern[32] = "%";
    memcpy(cnk_mempcpy(pattern + 1, name, strlen(name)), "%", 2);
    return sqlite3_strlike(pattern, text, 0) == 0;
}

int cnk_sql_functions_add(sqlite3 *db, sql_catalog *c, const char *text) {
    binding *bindings = cnk_sql_pool_take(c->budget, &c->pool, OUR_COUNT * sizeof *bindings);
    if (!bindings) return SQLITE_NOMEM;

    int rc = occurs("percentile", text) ? cnk_sql_percentile_add(db, c->budget) : SQLITE_OK;
    for (size_t i = 0; rc == SQLITE_OK && i < OUR_COUNT; i++) {
        if (!occurs(ours[i].name, text)) continue;

        bindings[i] = (binding){&ours[i], c->budget};
        for (int count = ours[i].count_min; rc == SQLITE_OK && count <= ours[i].count_max; count++)
            rc = sqlite3_create_function(db, ours[i].name, count, SQLITE_UTF8 | SQLITE_DETERMINISTIC, &bindings[i],
                                         on_call, NULL, NULL);
    }
    return rc;
}

const char *cnk_sql_function_at(size_t n) {
    return n < OUR_COUNT ? ours[n].name : n - OUR_COUNT < OTHER_COUNT ? others[n - OUR_COUNT] : NULL;
}

bool cnk_sql_function_is_offered(const char *name) {
    for (size_t i = 0; i < OUR_COUNT + OTHER_COUNT; i++)
        if (sqlite3_stricmp(name, cnk_sql_function_at(i)) == 0) return true;
    return false;
}
