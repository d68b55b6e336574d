/* The port names each column's type before the rows, so each value is read as that type. One that does not fit is an error.
 * Owner: the query thread, inside the execution's `work`. */
#include "sql/pgwire/rows.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/datum.h"
#include "sql/engine/reading.h"
#include "sql/executor/host.h"
#include "sql/pgwire/value.h"

enum { ROW_BYTES_MAX = 2 * CNK_SQL_VALUE_MAX + (1 << 20) }; /* the largest value fits in hexadecimal */

typedef struct pgwire_column {
    const char *name;
    const sql_pg_type *type;
    sql_reading how;
    int places;
    bool changes, is_unsampled, is_binary, has_warned;
} pgwire_column;

/* ---- lists of columns ----------------------------------------------------------------------------------------------- */

void cnk_pgwire_columns_add(cnk_writer *columns, uint32_t oid, const char *name) {
    cnk_write_be16(columns, (uint16_t)oid);
    cnk_pgwire_put_string(columns, name);
}

static const char *name_at(const cnk_writer *columns, size_t at) { return (const char *)columns->data + at + 2; }
static const sql_pg_type *type_at(const cnk_writer *columns, size_t at) {
    return cnk_sql_pg_type_of_oid(cnk_load_be16(columns->data + at));
}
static size_t behind(const cnk_writer *columns, size_t at) { return at + 3 + strlen(name_at(columns, at)); }

const char *cnk_pgwire_columns_next(const cnk_writer *columns, size_t *at) {
    const char *name = name_at(columns, *at);
    *at = behind(columns, *at);
    return name;
}

size_t cnk_pgwire_columns_count(const cnk_writer *columns) {
    size_t count = 0;
    for (size_t at = 0; at < columns->len; at = behind(columns, at)) count++;
    return count;
}

static bool check_columns(const cnk_writer *columns, pgwire_numbers formats, pgwire_error *e) {
    if (columns->error) return cnk_pgwire_fail_for_memory(e);
    const size_t count = cnk_pgwire_columns_count(columns);
    return formats.count <= 1 || formats.count == count ||
           cnk_pgwire_fail(e, "08P01", "Bind has %zu formats for %zu columns", formats.count, count);
}

bool cnk_pgwire_columns_put(const cnk_writer *columns, pgwire_numbers formats, pgwire_error *e, cnk_writer *to) {
    if (!check_columns(columns, formats, e)) return false;
    const size_t begun = cnk_pgwire_begin(to, 'T');
    cnk_write_be16(to, (uint16_t)cnk_pgwire_columns_count(columns));
    for (size_t i = 0, at = 0; at < columns->len; i++, at = behind(columns, at)) {
        const sql_pg_type *type = type_at(columns, at);
        cnk_pgwire_put_string(to, name_at(columns, at));
        cnk_write_be32(to, 0); /* its table, and its place there */
        cnk_write_be16(to, 0);
        cnk_write_be32(to, type->oid);
        cnk_write_be16(to, (uint16_t)type->bytes);
        cnk_write_be32(to, UINT32_MAX); /* the type's modifier */
        cnk_write_be16(to, cnk_pgwire_is_binary(formats, i));
    }
    cnk_pgwire_end(to, begun);
    return true;
}

/* ---- the sink ------------------------------------------------------------------------------------------------------- */

static int own_error(const pgwire_query *q, chronik_error *err) {
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s", q->error.text);
}

static bool has_same_names(const cnk_writer *a, const cnk_writer *b) {
    size_t at = 0;
    while (a->len == b->len && at < a->len && strcmp(name_at(a, at), name_at(b, at)) == 0) at = behind(a, at);
    return at == a->len && at == b->len;
}

/* The types that the client knows stay, also if the newest records suggest others. */
static bool choose_columns(pgwire_query *q, const cnk_sql *sql) {
    const bool are_known = q->columns.len > 0;
    cnk_writer now;
    cnk_writer_growing(&now, 0);
    for (size_t i = 0; i < cnk_sql_column_count(sql); i++) {
        const sql_result result = cnk_sql_result_at(sql, i);
        cnk_pgwire_columns_add(are_known ? &now : &q->columns, result.oid, result.name);
    }
    const bool ok = now.error
                        ? cnk_pgwire_fail_for_memory(&q->error)
                        : !are_known || has_same_names(&q->columns, &now) ||
                              cnk_pgwire_fail(&q->error, "0A000",
                                              PGWIRE_OTHER_COLUMNS
                                              ": * has other columns now. Prepare the "
                                              "statement again, name its columns, or set the topic's sql.columns");
    cnk_writer_free(&now);
    return ok && check_columns(&q->columns, q->formats, &q->error);
}

static int begin_rows(cnk_executor_sink *sink, cnk_sql *sql, chronik_error *err) {
    pgwire_query *q = CNK_CONTAINER(sink, pgwire_query, sink);
    if (!choose_columns(q, sql)) return own_error(q, err);
    q->plan = cnk_calloc(cnk_sql_column_count(sql), sizeof *q->plan);
    if (!q->plan) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (size_t i = 0, at = 0; at < q->columns.len; i++, at = behind(&q->columns, at)) {
        const sql_result result = cnk_sql_result_at(sql, i);
        const sql_pg_type *type = type_at(&q->columns, at);
        const sql_reading how = {
            .from = (uint8_t)result.type, .to = (uint8_t)type->type, .is_uuid = type->oid == SQL_OID_UUID};
        q->plan[i] = (pgwire_column){.name = name_at(&q->columns, at),
                                     .type = type,
                                     .how = how,
                                     .places = how.to == SQL_TYPE_DECIMAL ? result.places : 0,
                                     .changes = cnk_sql_reading_changes(how),
                                     .is_unsampled = result.is_unsampled && how.to == SQL_TYPE_TEXT,
                                     .is_binary = cnk_pgwire_is_binary(q->formats, i)};
    }
    return 0;
}

static void put_warning(cnk_executor_sink *sink, const char *text) {
    cnk_pgwire_put_warning(&CNK_CONTAINER(sink, pgwire_query, sink)->warnings, text);
}

/* The writers of values count on this. */
static bool has_form(sql_type type, const cnk_sql_value *v) {
    if (type == SQL_TYPE_DECIMAL || type == SQL_TYPE_FLOAT) return v->type != CNK_SQL_TEXT;
    if (type == SQL_TYPE_TEXT || type == SQL_TYPE_BYTES || type == SQL_TYPE_JSON) return v->type >= CNK_SQL_TEXT;
    return v->type == (type == SQL_TYPE_INTERVAL ? CNK_SQL_BLOB : CNK_SQL_INTEGER);
}

static bool read_value(pgwire_query *q, const pgwire_column *column, cnk_sql_value *v) {
    char quoted[SQL_QUOTE_BYTES];
    sql_outcome outcome = cnk_sql_value_fits(column->how, v) ? SQL_READ : SQL_UNREADABLE;
    if (column->is_unsampled && v->type != CNK_SQL_TEXT) outcome = SQL_UNREADABLE;
    if (outcome == SQL_READ && (column->changes || !has_form(column->how.to, v)))
        outcome = cnk_sql_read(NULL, column->how, v, &q->room);
    if (outcome == SQL_NO_MEMORY) return cnk_pgwire_fail_for_memory(&q->error);
    if (column->type->oid == SQL_OID_INT4 && v->type == CNK_SQL_INTEGER && v->integer != (int32_t)v->integer)
        return cnk_pgwire_fail(&q->error, "22003",
                               "the column \"%.60s\" is an integer, but %s does not fit it. Cast it to bigint",
                               column->name, cnk_sql_datum_quote(*v, quoted));
    return (outcome != SQL_UNREADABLE && (v->type == CNK_SQL_NULL || has_form(column->how.to, v))) ||
           cnk_pgwire_fail(
               &q->error, "42804",
               "the column \"%.60s\" has the type %s by the newest records, but %s does not fit it. Write a "
               "CAST, or name the type in the topic's option sql.columns",
               column->name, column->type->title, cnk_sql_datum_quote(*v, quoted));
}

static void warn_of_bytes(pgwire_query *q, pgwire_column *column) {
    char text[200];
    snprintf(text, sizeof text,
             "The column \"%.60s\" has values that are no text. They are shown in hexadecimal, behind \\x. Cast it to "
             "bytea to get the bytes.",
             column->name);
    put_warning(&q->sink, text);
    column->has_warned = true;
}

static void put_value(pgwire_query *q, pgwire_column *column, const cnk_sql_value *v) {
    if (column->is_binary && cnk_pgwire_narrow_value_put(&q->rows, column->type->oid, v)) return;
    if (!cnk_pgwire_value_put(&q->rows, column->how.to, column->places, column->is_binary, v) && !column->has_warned)
        warn_of_bytes(q, column);
}

static int put_row(cnk_executor_sink *sink, cnk_sql *sql, chronik_error *err) {
    pgwire_query *q = CNK_CONTAINER(sink, pgwire_query, sink);
    const cnk_sql_value *row = cnk_sql_row(sql);
    const size_t count = cnk_sql_column_count(sql), begun = cnk_pgwire_begin(&q->rows, 'D');
    cnk_write_be16(&q->rows, (uint16_t)count);
    for (size_t i = 0; i < count; i++) {
        pgwire_column *column = &q->plan[i];
        cnk_sql_value v = row[i];
        if (v.type != CNK_SQL_NULL && !read_value(q, column, &v)) return own_error(q, err);
        put_value(q, column, &v);
        if (q->rows.len - begun > ROW_BYTES_MAX && !q->rows.error)
            return cnk_error(err, CHRONIK_ETOOLARGE, 0, "a row is larger than %d MiB. Select less",
                             ROW_BYTES_MAX >> 20);
    }
    cnk_pgwire_end(&q->rows, begun);
    const int rc = cnk_executor_stream_pass(&q->stream, &q->rows, err);
    return rc ? rc : 1;
}

/* ---- the execution -------------------------------------------------------------------------------------------------- */

static int explain(pgwire_query *q, cnk_sql *sql, chronik_error *err) {
    cnk_writer plan;
    cnk_writer_growing(&plan, 0);
    if (q->columns.len == 0) cnk_pgwire_columns_add(&q->columns, SQL_OID_TEXT, "QUERY PLAN");
    const int rc = q->only_plans ? 0 : cnk_sql_explain(sql, &plan, err);
    for (size_t at = 0, end = 0; !rc && end < plan.len; end++) {
        if (plan.data[end] != '\n') continue;
        const cnk_sql_value line = cnk_sql_text(plan.data + at, end - at);
        const size_t begun = cnk_pgwire_begin(&q->rows, 'D');
        cnk_write_be16(&q->rows, 1);
        (void)cnk_pgwire_value_put(&q->rows, SQL_TYPE_TEXT, 0, false, &line);
        cnk_pgwire_end(&q->rows, begun);
        at = end + 1;
    }
    cnk_writer_free(&plan);
    return rc;
}

static int work(cnk_execution *x, chronik_error *err) {
    pgwire_query *q = CNK_CONTAINER(x, pgwire_query, stream.x);
    cnk_sql *sql = NULL;
    int rc = cnk_executor_prepare(x, q->request, err, &sql);
    if (rc) return rc;
    if (q->explains)
        rc = explain(q, sql, err);
    else if (q->only_plans)
        rc = choose_columns(q, sql) ? 0 : own_error(q, err);
    else
        rc = cnk_executor_rows(x, sql, &q->sink, err);
    cnk_sql_free(sql);
    const bool lacks_memory = q->rows.error || q->warnings.error || q->columns.error;
    return !rc && lacks_memory ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory") : rc;
}

void cnk_pgwire_query_init(pgwire_query *q) {
    *q = (pgwire_query){.stream.x = {.work = work, .describes_topics = true},
                        .request = {.shows_digits = true, .rehearses = true, .session = &q->session},
                        .sink = {.begin = begin_rows, .row = put_row, .warning = put_warning}};
    cnk_writer_growing(&q->columns, 0);
    cnk_writer_growing(&q->rows, 0);
    cnk_writer_growing(&q->warnings, 0);
}

void cnk_pgwire_query_free(pgwire_query *q) {
    cnk_writer_free(&q->columns);
    cnk_writer_free(&q->rows);
    cnk_writer_free(&q->warnings);
    cnk_sql_buffer_free(NULL, &q->room);
    cnk_free(q->plan);
}
