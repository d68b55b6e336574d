/* A mark is a blob: MARK_TAG, and the packed values of `mark_part`. No reading that has a way gives such a blob. */
#include "sql/engine/ways.h"

#include <inttypes.h>
#include <stdio.h>

#include "sql/engine/datum.h"
#include "sql/engine/declared.h"
#include "sql/engine/reading.h"

enum { MARK_TAG = 8, VALUE_BYTES_MAX = 256 /* of a mark, which only quotes it */, SPARE_COLUMNS = 16 };
enum mark_part { TABLE, COLUMN, PARTITION, OFFSET, VALUE, PART_COUNT };

static const uint16_t all_parts[PART_COUNT] = {TABLE, COLUMN, PARTITION, OFFSET, VALUE};

static bool is_same(sql_reading a, sql_reading b) {
    return a.from == b.from && a.to == b.to && a.use == b.use && a.is_brief == b.is_brief && a.cuts == b.cuts &&
           a.is_uuid == b.is_uuid && a.doubts_times == b.doubts_times && a.has_scale == b.has_scale &&
           a.scale == b.scale && a.length == b.length && a.keeps_digits == b.keeps_digits && a.is_exact == b.is_exact &&
           a.is_local == b.is_local;
}

int cnk_sql_way_add(sql_budget *b, sql_table *t, size_t source, sql_reading how, bool defers) {
    const bool is_bytes = source >= SQL_KEY && source <= SQL_SEARCHED; /* which may look like a mark */
    if ((is_bytes ? how.to == SQL_TYPE_TEXT : source < SQL_FIRST_FIELD) || t->columns[source].source ||
        how.to == SQL_TYPE_BYTES)
        return -1;
    for (size_t i = SQL_FIRST_FIELD; i < t->column_count; i++)
        if (t->columns[i].source == source && t->columns[i].defers == defers && is_same(t->columns[i].how, how))
            return (int)i;
    if (t->column_count + SPARE_COLUMNS >= SQL_COLUMNS_MAX) return -1;
    sql_column *columns = cnk_sql_resize(b, t->columns, (t->column_count + 1) * sizeof *columns);
    if (!columns) return -1;
    t->columns = columns;
    columns[t->column_count] = (sql_column){.name = columns[source].name,
                                            .path = columns[source].path,
                                            .is_known = columns[source].is_known,
                                            .source = (uint16_t)source,
                                            .how = how,
                                            .defers = defers};
    return (int)t->column_count++;
}

static int put_mark(const sql_table *t, uint16_t column, cnk_sql_value *row, sql_buffer *room) {
    cnk_sql_value parts[PART_COUNT] = {cnk_sql_integer(t->number), cnk_sql_integer(column), row[SQL_PARTITION],
                                       row[SQL_OFFSET], row[column]};
    if (parts[VALUE].type >= CNK_SQL_TEXT && parts[VALUE].text.len > VALUE_BYTES_MAX)
        parts[VALUE].text.len = VALUE_BYTES_MAX;
    room->len = 0;
    if (!cnk_sql_buffer_add(NULL, room, &(uint8_t){MARK_TAG}, 1) ||
        !cnk_sql_pack(NULL, room, parts, (sql_columns){all_parts, PART_COUNT}))
        return CHRONIK_ENOMEM;
    row[column] = (cnk_sql_value){.type = CNK_SQL_BLOB, .text = {(const char *)room->p, room->len}};
    return 0;
}

/* Returns false if the value stays a double that has lost digits. */
static bool keep_digits(sql_reading how, cnk_text fraction, cnk_sql_value *v) {
    if (v->type == CNK_SQL_TEXT && how.to == SQL_TYPE_DECIMAL && cnk_sql_has_own_digits(v->text))
        v->type = CNK_SQL_BLOB;
    if (v->type == CNK_SQL_REAL && cnk_sql_has_own_digits(fraction)) *v = cnk_sql_blob(fraction);
    return v->type != CNK_SQL_REAL || fraction.len <= SQL_DOUBLE_DIGITS || !cnk_sql_is_too_long(fraction);
}

int cnk_sql_way_fill(const sql_table *t, uint16_t column, cnk_sql_value *row, cnk_text fraction, sql_buffer *room) {
    const sql_column *way = &t->columns[column];
    cnk_sql_value_copy(&row[column], &row[way->source]);
    if (way->is_guess && !cnk_sql_suits_guess(way->how.to, &row[column])) return SQL_MISFIT;

    const bool is_rounded = way->how.keeps_digits && !keep_digits(way->how, fraction, &row[column]);
    if (way->how.keeps_digits && way->how.to == SQL_TYPE_ANY) return is_rounded << SQL_ROUNDED;

    const sql_outcome outcome = cnk_sql_read(NULL, way->how, &row[column], room);
    const bool is_doubtful = outcome == SQL_ODD_TIME || outcome == SQL_ROUNDED;
    if (outcome == SQL_UNREADABLE || (is_doubtful && t->is_checked)) return put_mark(t, column, row, room);
    return outcome == SQL_NO_MEMORY ? CHRONIK_ENOMEM : 1 << outcome | is_rounded << SQL_ROUNDED;
}

bool cnk_sql_is_mark(const cnk_sql_value *v) {
    return v->type == CNK_SQL_BLOB && v->text.len > 0 && v->text.p[0] == MARK_TAG;
}

/* The decoder leaves a time as a number if it is out of range, and a decimal as a text if it is unreadable. Such a value
 * must not pass as it is. */
static bool breaks_schema(const sql_table *t, const sql_column *way, const cnk_sql_value *value) {
    const sql_type to = way->how.to;
    if (!t->is_checked || way->how.use != SQL_USE_VALUE || !t->declared || t->declared->is_view) return false;
    if (cnk_sql_declared_type(t, way->source) || cnk_sql_known_type(cnk_sql_declared_field(t, way->path)) != to)
        return false;

    if (cnk_sql_is_instant(to) || to == SQL_TYPE_TIME) return value->type == CNK_SQL_INTEGER;
    return to == SQL_TYPE_DECIMAL && value->type == CNK_SQL_TEXT;
}

void cnk_sql_mark_fail(const sql_catalog *c, const cnk_sql_value *mark) {
    char why[SQL_READING_TEXT_BYTES];
    cnk_sql_value parts[PART_COUNT] = {0};
    cnk_sql_unpack((const uint8_t *)mark->text.p + 1, parts, (sql_columns){all_parts, PART_COUNT});
    sql_table *t = c->tables[parts[TABLE].integer];
    const sql_column *way = &t->columns[parts[COLUMN].integer];
    const bool is_broken = breaks_schema(t, way, &parts[VALUE]);
    const bool is_declared = !is_broken && way->how.use == SQL_USE_VALUE &&
                             (cnk_sql_declared_type(t, way->source) || cnk_sql_suggested_type(t, way->source));
    if (cnk_sql_ok(c->budget) && !is_broken) cnk_sql_suggestion_refute(t, way);

    if (is_broken && parts[VALUE].type == CNK_SQL_INTEGER)
        snprintf(why, sizeof why,
                 "%" PRId64 " is out of range for the type %s, as infinity is. Write TRY_CAST(x AS %s) to get NULL",
                 parts[VALUE].integer, cnk_sql_type_name(way->how.to), cnk_sql_type_name(way->how.to));
    else
        cnk_sql_reading_explain(way->how, &parts[VALUE], why);
    cnk_sql_fail(c->budget, CHRONIK_EINVAL, "\"%.40s\" of %.40s%s, partition %" PRId64 ", offset %" PRId64 ": %s",
                 way->name, t->about.topic, is_declared ? " (see sql.columns)" : "", parts[PARTITION].integer,
                 parts[OFFSET].integer, why);
}
