/* The texts of the differences, and the internal functions that test values for one. Each returns its first argument. */
#include "sql/engine/differences.h"

#include "sql/engine/call.h"
#include "sql/engine/typer.h"

static const char *const texts[SQL_DIFFERENCE_COUNT] = {
    [SQL_DIFFERS_ZERO_DIVISOR] = "division by zero. Write x / nullif(y, 0) to get NULL",
    [SQL_DIFFERS_NO_VALUE] =
        "a function has no value for its argument, as in sqrt(-1) or ln(0). Leave such values out with CASE or WHERE",
    [SQL_DIFFERS_DIGITS] = "a result needs more digits than are exact: 38, or 15 behind a division. Write round() "
                           "around its parts, or x::float8 to compute roughly",
    [SQL_DIFFERS_ROUNDED_PART] =
        "a number in a list has more digits than unnest() and json_each() keep. Write x -> 0 to read it exactly",
    [SQL_DIFFERS_SCALE] = "a computed fraction becomes text, but the number of its digits is unknown. Name it, as in "
                          "round(x, 2)",
    [SQL_DIFFERS_REAL] = "a value has more digits than REAL, and rounding to it is not offered. Write DOUBLE PRECISION",
    [SQL_DIFFERS_ARROW_BINDING] =
        "an arrow such as -> stands beside an operator that may bind more tightly. Write parentheses",
    [SQL_DIFFERS_JSON_TEXT] = "PostgreSQL's text of an array or of computed JSON is not offered. Write json(x)::text "
                              "for compact JSON, or array_to_string()",
    [SQL_DIFFERS_BYTES_TEXT] = "bytes cannot be cast to text. Write decode_utf8(x) or encode(x, 'hex')",
    [SQL_DIFFERS_REPEATED_NAME] =
        "an object has a name twice, so it is no jsonb. Cast it to json, or write json_each(x) to see both",
    [SQL_DIFFERS_LOCAL_TIME] = "AT TIME ZONE has met a time without an offset. Write x::timestamp if it is a local "
                               "time, or x::timestamptz if it is in UTC",
    [SQL_DIFFERS_NATURAL_JOIN] =
        "NATURAL JOIN would also compare _partition, _offset, _timestamp and _key. Write JOIN with USING or ON",
    [SQL_DIFFERS_NULL_ELEMENT] = "a NULL beside an array may be an element or an array. Write ARRAY[x] for an element, "
                                 "or coalesce(x, ARRAY[]) for an array",
    [SQL_DIFFERS_ELEMENT_TYPE] =
        "no value shows the type of the elements in a literal like '{1,2}'. Write ARRAY[1, 2] or ARRAY['1', '2']",
    [SQL_DIFFERS_DIMENSIONS] = "arrays have one dimension, but one holds a list. Write x::jsonb to treat it as JSON",
};

void cnk_sql_differs(sql_shared *s, sql_difference which) {
    if (s->budget->is_checked)
        cnk_sql_fail(s->budget, CHRONIK_EINVAL, "%s", texts[which]);
    else if (cnk_sql_would_warn(s, (uintptr_t)texts[which]))
        cnk_sql_warn_of(s, (uintptr_t)texts[which], "Its query would fail: %s.", texts[which]);
}

void cnk_sql_refuse_difference(sql_tree *t, const char *at, sql_difference which) {
    if (t->budget->is_checked) (void)cnk_sql_refuse_typed(t, at, texts[which]);
}

static void pass(sql_call *c, bool differs, sql_difference which) {
    c->result = c->args[0];
    if (differs) cnk_sql_differs(c->shared, which);
}

static void check_element(sql_call *c) { pass(c, c->args[0].type == CNK_SQL_NULL, SQL_DIFFERS_NULL_ELEMENT); }

/* A double does not tell whether PostgreSQL would write 72.7 or 72.70. */
static void check_scale(sql_call *c) { pass(c, c->args[0].type == CNK_SQL_REAL, SQL_DIFFERS_SCALE); }

/* The variant tells that it is an array. Other JSON differs in the blanks behind its commas and colons. */
static void check_spelling(sql_call *c) {
    const cnk_text json = cnk_sql_text_at(c, 0);
    const bool has_separators =
        json.len > 0 && json.p[0] != '"' && (memchr(json.p, ',', json.len) || memchr(json.p, ':', json.len));
    pass(c, c->variant || has_separators, SQL_DIFFERS_JSON_TEXT);
}

enum { VALUES = SQL_INTERNAL, NULLS = SQL_INTERNAL | SQL_TAKES_NULL };

/* clang-format off */
static const sql_function rows[] = {
    {" null_element", "all -> all", check_element, 0, NULLS, "ARRAY[1] || x", NULL, NULL},
    {" scaled", "all -> all", check_scale, 0, VALUES, "(x * 2)::text", NULL, NULL},
    {" json_text", "json -> json", check_spelling, 0, VALUES, "x::jsonb::text", NULL, NULL},
    {" array_text", "json -> json", check_spelling, 1, VALUES, "ARRAY[1]::text", NULL, NULL},
};
/* clang-format on */

const sql_section cnk_sql_differences = SQL_SECTION("Differences", rows);
