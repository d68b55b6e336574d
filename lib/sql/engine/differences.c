/* The texts of the differences, and the internal functions that watch values for one. Each returns its first argument. */
#include "sql/engine/differences.h"

#include <math.h>

#include "sql/engine/call.h"
#include "sql/engine/decimal.h"
#include "sql/engine/keys.h"

static const char *const texts[SQL_DIFFERENCE_COUNT] = {
    [SQL_DIFFERS_NULL_ORDER] = "NULL was sorted among other values, and PostgreSQL puts it at the other end. Write "
                               "NULLS FIRST or NULLS LAST, or set the option sql.strict.",
    [SQL_DIFFERS_ZERO_DIVISOR] =
        "A division by zero gave NULL, where PostgreSQL fails. Write x / nullif(y, 0) if that is meant.",
    [SQL_DIFFERS_NO_VALUE] =
        "A call such as sqrt(-1) or ln(0) gave NULL, where PostgreSQL fails. Leave such values out with CASE or WHERE.",
    [SQL_DIFFERS_WHOLE_SUM] = "A division of a sum of whole numbers kept its fraction. PostgreSQL drops it if the "
                              "column is an integer. Write sum(x) / 60.0 to keep it, or div(sum(x), 60) to drop it.",
    [SQL_DIFFERS_EXTRACTED] =
        "Values of ->> or #>> were compared by their own type. PostgreSQL compares them as texts, where '9' is greater "
        "than '10'. Write a cast, such as (x ->> 'n')::decimal or (x ->> 'n')::text.",
    [SQL_DIFFERS_ARROW_BINDING] =
        "An arrow such as -> binds more tightly than the operator beside it, unlike in PostgreSQL. Write parentheses.",
    [SQL_DIFFERS_SUBSTRING] = "substr() counted backwards for a negative argument, unlike PostgreSQL. Write right(x, "
                              "n), or use dialect=postgres.",
    [SQL_DIFFERS_CHAR] = "A cast to CHAR kept a text that PostgreSQL cuts or pads. Write TEXT, or rpad(x, n).",
    [SQL_DIFFERS_JSON_TEXT] = "An array or JSON became a text that PostgreSQL spells differently, such as [1,2] for "
                              "{1,2} or [1, 2]. Write json(x)::text if compact JSON is meant.",
    [SQL_DIFFERS_BYTES_TEXT] = "Bytes that are cast to text keep their value, where PostgreSQL gives their digits. "
                               "Write decode_utf8(x) or encode(x, 'hex').",
    [SQL_DIFFERS_NATURAL_JOIN] =
        "NATURAL JOIN also compares _partition, _offset, _timestamp and _key. Write JOIN with USING or ON.",
    [SQL_DIFFERS_COMMA_JOIN] = "A comma in FROM binds like JOIN. In PostgreSQL, the RIGHT, FULL or NATURAL JOIN behind "
                               "it comes first. Write CROSS JOIN, or use dialect=postgres.",
    [SQL_DIFFERS_USING_PLACE] = "* leaves a column of USING in its place, and PostgreSQL puts it first. Name the "
                                "columns, or use dialect=postgres.",
    [SQL_DIFFERS_WITH_SCOPE] = "A name inside WITH means a table of that WITH, where PostgreSQL reads the topic. "
                               "Rename the table, or write WITH RECURSIVE.",
    [SQL_DIFFERS_ORDER_NAME] =
        "A name in ORDER BY means a field, where PostgreSQL takes the result of that name. Give the result an alias.",
    [SQL_DIFFERS_NULL_ELEMENT] = "A NULL of unknown type became an element of an array. Write ARRAY[x] for an element, "
                                 "or coalesce(x, ARRAY[]) for an array.",
    [SQL_DIFFERS_ELEMENT_TYPE] = "No value shows the type of the elements in a literal like '{1,2}', so their spelling "
                                 "decided. Write ARRAY[1, 2] or ARRAY['1', '2'].",
    [SQL_DIFFERS_DIMENSIONS] = "A list inside an array is one element, where PostgreSQL has a further dimension. Write "
                               "x::jsonb if that is meant.",
    [SQL_DIFFERS_VIEW_ARRAYS] = "This view treats NULL and '{}' beside an array as JSON does, unlike a query. Write "
                                "coalesce(x, ARRAY[]) and ARRAY[].",
    [SQL_DIFFERS_VIEW_DISTINCT] = "This view treats an array from SELECT DISTINCT as JSON, which counts from 0, unlike "
                                  "a query. Write GROUP BY, or set the view's option strict.",
    [SQL_DIFFERS_CUT_PARAMETER] =
        "A parameter is a bigint, since the newest values of its field are whole, so a driver may cut a fraction. "
        "Write $1::numeric or $1::bigint, or set the topic's option sql.columns.",
};

const char *cnk_sql_difference_text(sql_difference which) { return texts[which]; }

static void pass(sql_call *c, bool differs, sql_difference which) {
    c->result = c->args[0];
    if (differs) cnk_sql_warn(c->shared, texts[which]);
}

static void watch_null(sql_call *c) { pass(c, c->args[0].type == CNK_SQL_NULL, (sql_difference)c->variant); }

static void watch_fraction(sql_call *c) {
    pass(c, c->args[0].type == CNK_SQL_REAL && c->args[0].real != trunc(c->args[0].real), SQL_DIFFERS_WHOLE_SUM);
}

static void watch_length(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    const int64_t length = cnk_sql_integer_at(c, 1);
    pass(c,
         length < 1 || cnk_sql_prefix_bytes(text, length) < text.len ||
             cnk_sql_prefix_bytes(text, length - 1) == text.len,
         SQL_DIFFERS_CHAR);
}

/* The variant tells that it is an array. Other JSON differs in the blanks behind its commas and colons. */
static void watch_spelling(sql_call *c) {
    const cnk_text json = cnk_sql_text_at(c, 0);
    const bool has_separators =
        json.len > 0 && json.p[0] != '"' && (memchr(json.p, ',', json.len) || memchr(json.p, ':', json.len));
    pass(c, c->variant || has_separators, SQL_DIFFERS_JSON_TEXT);
}

/* ---- values of ->> -------------------------------------------------------------------------------------------------- */

enum { BY_EQUALITY, BY_LESS, BY_GREATER, DATE_BYTES = 10, OFFSET_BYTES = 6 };

static bool holds(int test, int order) {
    if (test == BY_EQUALITY) return order == 0;
    return test == BY_LESS ? order < 0 : order > 0;
}

/* Returns the end of a time that has its offset, or no bytes. */
static cnk_text offset_of(cnk_text time) {
    for (size_t len = 3; len <= OFFSET_BYTES && DATE_BYTES + len < time.len; len++)
        if (strchr("+-", time.p[time.len - len])) return cnk_sql_behind(time, time.len - len);
    return (cnk_text){"", 0};
}

/* Other texts compare as their bytes do, and so do times of different days in UTC. */
static bool are_close_times(cnk_text a, cnk_text b) {
    if (!cnk_sql_may_be_time(a) && !cnk_sql_may_be_time(b)) return false;
    if (a.len < DATE_BYTES || b.len < DATE_BYTES) return false;
    return memcmp(a.p, b.p, DATE_BYTES) == 0 || offset_of(a).len || offset_of(b).len;
}

static bool differs_as_text(sql_call *c) {
    const sql_reading as_text = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TEXT};
    cnk_sql_value v[2] = {c->args[0], c->args[1]};
    char digits[CNK_DIGITS_MAX];
    int64_t n;

    if (v[0].type == CNK_SQL_NULL || v[1].type == CNK_SQL_NULL) return false;
    if (v[0].type == CNK_SQL_TEXT && v[1].type == CNK_SQL_TEXT && !are_close_times(v[0].text, v[1].text)) return false;
    if (v[0].type == CNK_SQL_INTEGER && v[1].type == CNK_SQL_TEXT && cnk_sql_integer_read(v[1].text, &n)) {
        const cnk_sql_value text = cnk_sql_string(cnk_digits(v[0].integer, digits));
        return holds(c->variant, (v[0].integer > n) - (v[0].integer < n)) !=
               holds(c->variant, cnk_sql_value_compare(&text, &v[1]));
    }

    const sql_use use = c->variant == BY_EQUALITY ? SQL_USE_EQUAL : SQL_USE_ORDER;
    const int order = cnk_sql_compare(c->shared, SQL_TYPE_ANY, use, true, v[0], v[1]);
    if (order == 0 && v[0].type == CNK_SQL_REAL && c->shared->has_respelled_parts) return true;

    for (size_t i = 0; i < 2; i++)
        if (cnk_sql_read(c->budget, as_text, &v[i], &c->shared->keys[i]) != SQL_READ) return false;
    return order != SQL_MIXED && holds(c->variant, order) != holds(c->variant, cnk_sql_value_compare(&v[0], &v[1]));
}

static void watch_comparison(sql_call *c) {
    pass(c, cnk_sql_would_warn(c->shared, (uintptr_t)texts[SQL_DIFFERS_EXTRACTED]) && differs_as_text(c),
         SQL_DIFFERS_EXTRACTED);
}

/* Values of one shape sort as their texts do. Returns 0 for a text that is sorted as one. */
static uint64_t shape_of(const cnk_sql_value *v) {
    if (v->type == CNK_SQL_TEXT) {
        if (!cnk_sql_may_be_time(v->text)) return 0;
        const cnk_text offset = offset_of(v->text);
        return cnk_sql_hash(v->text.len << 8 | (uint8_t)v->text.p[DATE_BYTES], offset.p, offset.len);
    }
    if (v->type == CNK_SQL_BLOB)
        return cnk_sql_datum_type(*v) == SQL_TYPE_BOOLEAN ? 0 : cnk_sql_hash(0, v->text.p, v->text.len);

    const double real = v->type == CNK_SQL_REAL ? v->real : (double)v->integer;
    if (real < 0 || real >= 1e15) return cnk_sql_hash(0, &v->integer, sizeof v->integer);

    uint64_t digits = 1;
    for (int64_t whole = (int64_t)real; whole >= 10; whole /= 10) digits++;
    return digits;
}

/* The second argument numbers the sort. */
static void watch_order(sql_call *c) {
    uint64_t *first = &c->shared->shapes[(uint64_t)cnk_sql_integer_at(c, 1) % SQL_SHAPES_KEPT];
    const uint64_t shape = shape_of(&c->args[0]);

    if (!*first) *first = shape;
    pass(c, shape && shape != *first, SQL_DIFFERS_EXTRACTED);
}

static void watch_offset(sql_call *c) {
    static const char warning[] = "A time without an offset from ->> or #>> was read as timestamptz in UTC. Write a "
                                  "cast, such as (x ->> 'at')::timestamp or (x ->> 'at')::timestamptz.";
    const cnk_sql_value v = c->result = c->args[0];
    if (v.type != CNK_SQL_TEXT || !cnk_sql_may_be_time(v.text)) return;

    const char last = v.text.p[v.text.len - 1];
    if (last >= '0' && last <= '9' && cnk_sql_would_warn(c->shared, (uintptr_t)warning) && offset_of(v.text).len == 0)
        cnk_sql_warn(c->shared, warning);
}

enum { VALUES = SQL_INTERNAL, NULLS = SQL_INTERNAL | SQL_TAKES_NULL };

/* clang-format off */
static const sql_function rows[] = {
    {" null_element", "all -> all", watch_null, SQL_DIFFERS_NULL_ELEMENT, NULLS, "ARRAY[1] || x", NULL, NULL},
    {" null_in_view", "all -> all", watch_null, SQL_DIFFERS_VIEW_ARRAYS, NULLS, "ARRAY[1] || x", NULL, NULL},
    {" whole_quotient", "all -> all", watch_fraction, 0, VALUES, "sum(x) / 60", NULL, NULL},
    {" char", "text, integer -> text", watch_length, 0, VALUES, "CAST(x AS char(2))", NULL, NULL},
    {" json_text", "json -> json", watch_spelling, 0, VALUES, "x::jsonb::text", NULL, NULL},
    {" array_text", "json -> json", watch_spelling, 1, VALUES, "ARRAY[1]::text", NULL, NULL},
    {" extracted_equal", "any, any -> any", watch_comparison, BY_EQUALITY, NULLS, "x ->> 'n' = '07'", NULL, NULL},
    {" extracted_less", "any, any -> any", watch_comparison, BY_LESS, NULLS, "x ->> 'n' < '7'", NULL, NULL},
    {" extracted_greater", "any, any -> any", watch_comparison, BY_GREATER, NULLS, "x ->> 'n' > '7'", NULL, NULL},
    {" extracted_time", "any -> any", watch_offset, 0, VALUES, "date_trunc('hour', x ->> 'at')", NULL, NULL},
    {" extracted_order", "any, integer -> any", watch_order, 0, VALUES, "max(x ->> 'n')", NULL, NULL},
};
/* clang-format on */

const sql_section cnk_sql_differences = SQL_SECTION("Differences", rows);
