/* Functions that choose among values or compare them, whatever their type. */
#include "sql/engine/call.h"
#include "sql/engine/times.h"

/* Either side may be the literal. Beside a time, one like '20261224' or 'today' is respelled as a time. */
static void respell_time(sql_call *c, cnk_sql_value v[2], char room[SQL_TIME_BYTES]) {
    sql_spelled_time t;
    if (v[0].type != CNK_SQL_TEXT || v[1].type != CNK_SQL_TEXT) return;
    const size_t time = v[1].text.len >= 8 && v[1].text.p[4] == '-';
    if (v[time].text.len < 8 || v[time].text.p[4] != '-' || !cnk_sql_time_read(v[time].text, &t)) return;
    if (cnk_sql_time_read_leniently(v[!time].text, &c->budget->now_ms, &t))
        v[!time].text = cnk_sql_time_text(cnk_sql_time_local(&t) - t.offset, SQL_TYPE_TIMESTAMP, true, room);
    else if (cnk_sql_may_mean_time(v[!time].text))
        cnk_sql_fail(c->budget, CHRONIK_EINVAL, "a time " SQL_NO_ISO_TIME);
}

/* The variant tells whether one side is a literal. */
static void compare(sql_call *c) {
    char room[SQL_TIME_BYTES];
    cnk_sql_value v[2] = {c->args[0], c->args[1]};
    if (c->variant) respell_time(c, v, room);
    c->result = cnk_sql_integer(cnk_sql_order(c->shared, SQL_TYPE_ANY, c->variant, v[0], v[1]));
}

static void equal_literal(sql_call *c) {
    char room[SQL_TIME_BYTES], first[SQL_QUOTE_BYTES], second[SQL_QUOTE_BYTES];
    cnk_sql_value v[2] = {c->args[0], c->args[1]};
    respell_time(c, v, room);
    const int order = cnk_sql_compare(c->shared, SQL_TYPE_ANY, SQL_USE_EQUAL, true, v[0], v[1]);
    if (order == SQL_MIXED && cnk_sql_would_warn(c->shared, SQL_MIXED))
        cnk_sql_warn_of(c->shared, SQL_MIXED, "A comparison is false: %s and %s have different types.",
                        cnk_sql_datum_quote(v[0], first), cnk_sql_datum_quote(v[1], second));
    c->result = cnk_sql_integer(order);
}

static void nullif(sql_call *c) {
    const cnk_sql_value a = c->args[0], b = c->args[1];
    if (a.type == CNK_SQL_NULL || b.type == CNK_SQL_NULL ||
        cnk_sql_compare(c->shared, c->type, SQL_USE_EQUAL, true, a, b) != 0)
        c->result = a;
}

/* The variant is 1 for the greatest, and -1 for the least. */
static void extreme(sql_call *c) {
    for (size_t i = 0; i < c->count; i++)
        if (c->args[i].type != CNK_SQL_NULL &&
            (c->result.type == CNK_SQL_NULL ||
             cnk_sql_order(c->shared, c->type, true, c->args[i], c->result) == c->variant))
            c->result = c->args[i];
}

static void show(sql_call *c) {
    c->result = c->args[0];
    (void)cnk_sql_show(c->budget, c->type, &c->result, c->room.buffer);
}

static void warn(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 1);
    c->result = c->args[0];
    cnk_sql_warn_of(c->shared, cnk_sql_hash(0, text.p, text.len), "%.*s", (int)text.len, text.p);
}

enum { FAILS = SQL_CAN_FAIL, NULLS = SQL_TAKES_NULL };
#define SERIES "generate_series(DATE '2026-12-01', DATE '2026-12-24', INTERVAL '1 day')"

/* clang-format off */
static const sql_function rows[] = {
    {"coalesce ifnull", "same, same* -> same", NULL, 0, 0, "coalesce(NULL, 7)", "7", "coalesce($1+,NULL)"},
    {"nullif", "same, same -> same", nullif, 0, NULLS, "nullif(7, 7)", "NULL", NULL},
    {"iif", "boolean, same, same -> same", NULL, 0, 0, "iif(1 < 2, 'yes', 'no')", "yes", "iif($1+)"},
    {"greatest", "same, same* -> same", extreme, 1, FAILS | NULLS, "greatest(1, NULL, 3)", "3", NULL},
    {"least", "same, same* -> same", extreme, -1, FAILS | NULLS, "least(1, NULL, 3)", "1", NULL},
    {"max", "same, same, same* -> same", extreme, 1, FAILS, "max(1, NULL, 3)", "NULL", NULL},
    {"min", "same, same, same* -> same", extreme, -1, FAILS, "min(1, 3)", "1", NULL},
    {"likely unlikely", "same -> same", NULL, 0, 0, "likely(7)", "7", "likely($1)"},
    {"likelihood", "same, float -> same", NULL, 0, 0, "likelihood(7, 0.5)", "7", "likely($1)"},
    {"typeof", "all -> text", show, 0, 0, "typeof(1.5)", "real", "typeof(f($0,$1))"},
    {"quote", "all -> text", show, 0, 0, "quote('a')", "'a'", "quote(f($0,$1))"},
    {" warn", "all, text -> all", warn, 0, SQL_INTERNAL, "0.12345678901234567890", NULL, NULL},
    {" term", "numeric, numeric, numeric -> numeric", NULL, 0, SQL_INTERNAL, SERIES, NULL, "likely($1)"},
    {" term", "timestamptz, timestamptz, interval -> timestamptz", NULL, 0, SQL_INTERNAL, SERIES, NULL, "likely($1)"},
    {" term", "date, date, interval -> timestamptz", NULL, 0, SQL_INTERNAL | SQL_EXACT_TYPES, SERIES, NULL, "likely($1)"},
    {" term", "timestamp, timestamp, interval -> timestamp", NULL, 0, SQL_INTERNAL, SERIES, NULL, "likely($1)"},
    {" step", "numeric, numeric, numeric -> numeric", NULL, 0, SQL_INTERNAL, SERIES, NULL, "likely($3)"},
    {" step", "timestamptz, timestamptz, interval -> interval", NULL, 0, SQL_INTERNAL, SERIES, NULL, "likely($3)"},
    {" compare", "any, any -> integer", compare, 0, FAILS | SQL_INTERNAL, "a < b", NULL, NULL},
    {" compare_literal", "any, any -> integer", compare, 1, FAILS | SQL_INTERNAL, "a < '7'", NULL, NULL},
    {" equal_literal", "any, any -> integer", equal_literal, 0, SQL_INTERNAL, "a = '7'", NULL, NULL},
};
/* clang-format on */

const sql_section cnk_sql_choices = SQL_SECTION("Choices", rows);
