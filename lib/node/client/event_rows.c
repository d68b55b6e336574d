/* See event_rows.h. */
#include "node/client/event_rows.h"

#include "node/client/warnings.h"

chronik_sql_param cnk_client_value_read(cnk_reader *from) {
    chronik_sql_param v = {.type = cnk_read_u8(from)};

    if (v.type == CHRONIK_SQL_INTEGER || v.type == CHRONIK_SQL_REAL) {
        v.integer = (int64_t)cnk_read_le64(from);
        memcpy(&v.real, &v.integer, sizeof v.real);
    } else if (v.type == CHRONIK_SQL_TEXT || v.type == CHRONIK_SQL_BLOB) {
        const cnk_text text = cnk_read_text(from);
        if (cnk_read_u8(from) != 0 || from->error) return (chronik_sql_param){0};
        v.data = text.p;
        v.len = text.len;
    }
    return v;
}

static void read_values(cnk_reader *from, chronik_sql_param *values, size_t count) {
    for (size_t i = 0; i < count; i++) values[i] = cnk_client_value_read(from);
}

int cnk_call_table_set(client_call *call, const client_table *table) {
    if (table->column_count > table->cells.len || table->warning_count > table->warnings.len) return CHRONIK_EPROTO;

    const size_t count = 2 * table->column_count + table->warning_count;
    client_table *t = cnk_arena_alloc(&call->arena, sizeof *t + count * sizeof *t->values);
    if (!t) return CHRONIK_ENOMEM;

    cnk_reader warnings = cnk_reader_of(table->warnings.p, table->warnings.len);
    *t = *table;
    t->rest = cnk_reader_of(t->cells.p, t->cells.len);
    t->values = (chronik_sql_param *)(t + 1);
    read_values(&t->rest, t->values, t->column_count);
    read_values(&warnings, t->values + 2 * t->column_count, t->warning_count);

    call->u.request.table = t;
    return 0;
}

static client_table *table_of(const chronik_event *event) {
    const client_call *call = event && event->type == CHRONIK_EVENT_ROWS && !event->error ? cnk_call_of(event) : NULL;
    return call ? call->u.request.table : NULL;
}

static chronik_sql_param cell(const chronik_event *event, size_t column) {
    const client_table *t = table_of(event);
    return t && t->has_row && column < t->column_count ? t->values[t->column_count + column] : (chronik_sql_param){0};
}

size_t chronik_event_column_count(const chronik_event *event) {
    const client_table *t = table_of(event);
    return t ? t->column_count : 0;
}

const char *chronik_event_column_name(const chronik_event *event, size_t column) {
    const client_table *t = table_of(event);
    return t && column < t->column_count ? t->values[column].data : NULL;
}

const char *chronik_event_warning(const chronik_event *event, size_t n) {
    const client_table *t = table_of(event);
    if (t) return n < t->warning_count ? t->values[2 * t->column_count + n].data : NULL;

    const client_call *call = event ? cnk_call_of(event) : NULL;
    return call ? cnk_call_warning(call, n) : NULL;
}

int chronik_event_next_row(chronik_event *event) {
    client_table *t = table_of(event);
    if (!t) return 0;

    t->has_row = t->rows_left > 0 && !t->rest.error;
    if (!t->has_row) return 0;

    t->rows_left--;
    read_values(&t->rest, t->values + t->column_count, t->column_count);
    return 1;
}

int chronik_event_column_type(const chronik_event *event, size_t column) { return cell(event, column).type; }

int64_t chronik_event_column_integer(const chronik_event *event, size_t column) {
    const chronik_sql_param v = cell(event, column);
    if (v.type != CHRONIK_SQL_REAL) return v.integer;
    if (v.real >= 0x1p63) return INT64_MAX;
    return v.real > -0x1p63 ? (int64_t)v.real : INT64_MIN;
}

double chronik_event_column_real(const chronik_event *event, size_t column) {
    const chronik_sql_param v = cell(event, column);
    return v.type == CHRONIK_SQL_REAL ? v.real : (double)v.integer;
}

const char *chronik_event_column_text(const chronik_event *event, size_t column, size_t *ret_len) {
    const chronik_sql_param v = cell(event, column);
    if (ret_len) *ret_len = v.len;
    return v.data;
}
