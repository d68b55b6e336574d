/* See flaws.h. */
#include "sql/engine/flaws.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/base/edit_distance.h"
#include "platform/sql_syntax/lexer.h"
#include "sql/engine/declared.h"
#include "sql/engine/equalities.h"
#include "sql/engine/feed.h"
#include "sql/engine/guess.h"
#include "sql/engine/warnings.h"

/* ---- records -------------------------------------------------------------------------------------------------------- */

#define RECORD "%.60s, partition %" PRId32 ", offset %" PRId64 ": "
#define FAIL(format, ...)                                                                                              \
    cnk_sql_fail(b, CHRONIK_EINVAL, RECORD format, t->about.topic, flaw.partition, flaw.offset, __VA_ARGS__)

bool cnk_sql_flaw_fail(sql_budget *b, const sql_table *t, sql_flaw flaw) {
    const char *time = t->about.time;

    switch (flaw.kind) {
    case SQL_FLAW_NO_FIELDS:
        return FAIL("the value is not JSON, and has no known schema. To skip such records, write readable('%s') for "
                    "the topic. To see them, select _value",
                    t->about.topic);
    case SQL_FLAW_NO_TIME:
        return FAIL(
            "\"%.40s\" is not a time in ISO 8601 or a number, so it has no window. For another format, group by "
            "date_bin() of to_timestamp(x, format)",
            time);
    case SQL_FLAW_ODD_TIME:
        if (t->states_unit)
            return FAIL("\"%.40s\" is after 9999 as %s. Windows take seconds in to_timestamp(x), or milliseconds", time,
                        t->in_seconds ? "seconds" : "milliseconds");
        return FAIL("\"%.40s\" as milliseconds is before 1973 or after 9999. As the time of the windows, write "
                    "to_timestamp(x) for seconds, or millis(x) if that is meant",
                    time);
    default: {
        const char *part = flaw.kind == SQL_FLAW_ENCODED_KEY ? "key" : "value";
        return FAIL("the %s has a schema id, so a pattern or a JSON function would see stored bytes. Write _decoded_%s",
                    part, part);
    }
    }
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

static bool check_table(const sql_catalog *c, const sql_table *t) {
    sql_budget *b = c->budget;

    for (const sql_column *it = t->columns + SQL_FIRST_FIELD; it < t->columns + t->column_count; it++)
        if (it->seen & it->doubted & SQL_SEEN_NUMERAL)
            return cnk_sql_fail(
                b, CHRONIK_EINVAL,
                "the field \"%.40s\" of %.40s has different types, such as 5 and \"5\", and so no order. "
                "Write TRY_CAST(x AS decimal) or CAST(x AS text)",
                it->name, t->about.topic);
        else if (it->seen & it->doubted)
            return cnk_sql_fail(
                b, CHRONIK_EINVAL,
                "the field \"%.40s\" of %.40s has lists, which may be arrays or JSON here. Write ARRAY[] "
                "|| coalesce(x, ARRAY[]) for an array, or cast it to jsonb or text",
                it->name, t->about.topic);

    if (t->declared->left_out)
        return cnk_sql_fail(
            b, CHRONIK_EINVAL,
            "older records of %.60s have fields that * lacks, such as \"%.60s\". Name the columns in the "
            "statement, or in the topic's option sql.columns",
            t->about.topic, t->declared->left_out);

    if (t->lacks_fields && t->is_starred && !c->request->for_view)
        return cnk_sql_fail(b, CHRONIK_EINVAL,
                            "* cannot show all fields of %.60s: it has at most %d, with names of 1 to %d bytes. Name "
                            "the columns, or select _decoded_value",
                            t->about.topic, SQL_STAR_FIELDS_MAX, SQL_NAME_BYTES_MAX);
    return true;
}

bool cnk_sql_values_check(const sql_catalog *c) {
    char text[SQL_WARNING_BYTES];
    if (cnk_sql_equality_warning(c, text, sizeof text) || cnk_sql_key_warning(c, true, text, sizeof text))
        return cnk_sql_fail(c->budget, CHRONIK_EINVAL, "%s", text);

    for (size_t i = 0; i < c->count; i++)
        if (!check_table(c, c->tables[i])) return false;
    return true;
}

/* ---- fields --------------------------------------------------------------------------------------------------------- */

const char *cnk_sql_nearest_name(const sql_table *t, const char *name) {
    const char *nearest = NULL;
    for (size_t i = 0, best = strlen(name) > 3 ? 3 : 2; i < SQL_FIRST_FIELD + t->fact_count; i++) {
        const sql_fact *fact = i < SQL_FIRST_FIELD ? NULL : &t->facts[i - SQL_FIRST_FIELD];
        const char *other = !fact ? t->columns[i].name : fact->is_absent ? NULL : fact->path;
        if (!other) continue;
        const size_t distance = cnk_edit_distance(name, other, best);
        if (distance < best) nearest = other;
        best = distance;
    }
    return nearest;
}

static bool is_or_contains(const char *outer, const char *inner) {
    const size_t len = strlen(outer);
    return strlen(inner) >= len && cnk_sql_same_name(cnk_text_of(outer), (cnk_text){inner, len}) &&
           (inner[len] == '\0' || inner[len] == '.');
}

/* A map or a column of JSON may have any member. */
static bool is_declared(const sql_table *t, const char *path) {
    for (const sql_declared_field *it = t->declared ? t->declared->fields : NULL; it; it = it->next) {
        const unsigned types = it->type ? 1u << it->type : it->stated;
        const bool is_open = it->is_open || types & 1u << SQL_TYPE_JSON;

        if ((types || is_open) && is_or_contains(path, it->path)) return true;
        if (is_open && is_or_contains(it->path, path)) return true;
    }
    return false;
}

/* A name without a table may be meant for an empty topic beside this one. */
static bool may_be_of_other(const sql_catalog *c, const sql_table *own, const char *path) {
    for (size_t i = 0; i < c->count; i++) {
        const sql_table *t = c->tables[i];
        if (t == own || t->shown_count > 0) continue;

        if (cnk_sql_fact_of(t, cnk_text_of(path))) return true; /* a survey has looked for it */
        for (size_t k = 0; k < t->watch_count; k++)
            if (cnk_sql_same_name(cnk_text_of(t->watches[k].name), cnk_text_of(path))) return true;
    }
    return false;
}

/* Returns whether some record has fields, and none has this one. */
static bool is_missing(sql_budget *b, sql_table *t, uint16_t column) {
    sql_feed feed = {.budget = b, .scan = cnk_sql_scan_of(t, (sql_columns){&column, 1})};
    feed.scan.only_looks = true;

    bool goes_on = cnk_sql_feed_open(&feed);
    while (goes_on && !t->columns[column].seen) {
        feed.rows_left = 0;
        goes_on = cnk_sql_feed_refill(&feed);
    }

    cnk_sql_feed_close(&feed);
    return cnk_sql_ok(b) && feed.has_json && !t->columns[column].seen;
}

static bool refuse_field(sql_budget *b, const sql_table *t, const char *path) {
    char hint[SQL_NAME_BYTES_MAX] = "";
    const char *nearest = cnk_sql_nearest_name(t, path);

    if (strcmp(path, t->about.topic) == 0)
        snprintf(hint, sizeof hint, " For the whole record, write _decoded_value::json.");
    else if (nearest)
        snprintf(hint, sizeof hint, " Did you mean \"%.60s\"?", nearest);

    return cnk_sql_fail(
        b, CHRONIK_EINVAL,
        "no record of %.60s has the field \"%.60s\".%s If it is still to come, declare it in the topic's "
        "option sql.columns",
        t->about.topic, path, hint);
}

bool cnk_sql_fields_check(sql_catalog *c) {
    for (size_t i = 0; i < c->count; i++) {
        sql_table *t = c->tables[i];

        for (size_t k = SQL_FIRST_FIELD; k < t->column_count && cnk_sql_ok(c->budget); k++) {
            const sql_column *column = &t->columns[k];
            if (column->source || column->is_known || column->seen || is_declared(t, column->path)) continue;
            if (may_be_of_other(c, t, column->path)) continue;
            if (is_missing(c->budget, t, (uint16_t)k)) return refuse_field(c->budget, t, column->path);
        }
    }
    return cnk_sql_ok(c->budget);
}
