/* See rows.h. In memory a row is: text value · text key · le64 timestamp. */
#include "sql/view/rows.h"

#include <math.h>

#include "platform/base/json_writer.h"
#include "search/match/date.h"
#include "sql/engine/decimal.h"
#include "sql/engine/reading.h"
#include "sql/view/checkpoint.h"
#include "sql/view/members.h"

static size_t begin_text(cnk_writer *w) {
    cnk_write_le32(w, 0);
    return w->len;
}

static void end_text(cnk_writer *w, size_t start) {
    if (w->error == 0) cnk_store_le32(w->data + start - sizeof(uint32_t), (uint32_t)(w->len - start));
}

static void put_key(cnk_writer *w, const cnk_sql_value *key) {
    if (!key || key->type == CNK_SQL_NULL) {
        cnk_write_text(w, (cnk_text){0});
        return;
    }
    const size_t start = begin_text(w);
    if (key->type == CNK_SQL_TEXT || key->type == CNK_SQL_BLOB)
        cnk_write_bytes(w, key->text.p, key->text.len);
    else
        cnk_sql_value_put(key, w);
    end_text(w, start);
}

/* Returns a negative number if the value cannot be a record's timestamp. */
static int64_t stamp_of(const cnk_sql_value *v, bool has_types) {
    int64_t ms = v->type == CNK_SQL_INTEGER ? v->integer : -1;
    if (has_types && v->type == CNK_SQL_REAL && v->real >= 0 && v->real < (double)VIEW_NEVER) return (int64_t)v->real;
    if (v->form == CNK_SQL_AS_DIGITS) return (int64_t)fmax(-1, fmin(cnk_sql_real_of(v), (double)VIEW_NEVER / 2));
    if (has_types && v->type == CNK_SQL_TEXT && !cnk_date_read(v->text, &(cnk_date_rules){0}, &ms)) return -1;
    return ms;
}

const cnk_sql_value *cnk_view_row_find(const cnk_sql *sql, const char *name) {
    for (size_t i = 0; i < cnk_sql_view_of(sql)->shown_count; i++)
        if (strcmp(cnk_sql_column_name(sql, i), name) == 0) return &cnk_sql_row(sql)[i];
    return NULL;
}

const char *cnk_view_row_warning(const cnk_sql *sql) {
    const cnk_sql_value *v = cnk_sql_view_of(sql)->has_types ? cnk_view_row_find(sql, "_timestamp") : NULL;
    if (!v || v->type == CNK_SQL_NULL) return NULL;
    const int64_t ms = stamp_of(v, true);
    if (ms < 0)
        return "A row's _timestamp is no time from 1970 on, so its record has the default timestamp. Give "
               "milliseconds or ISO 8601.";
    return cnk_sql_time_is_odd(ms) ? "A row's _timestamp lies before 1973 or after 9999. A number is read as "
                                     "milliseconds. For seconds, write to_timestamp(x)."
                                   : NULL;
}

int cnk_view_rows_add(view_rows *rows, const cnk_sql *sql, int64_t timestamp) {
    const cnk_sql_value *row = cnk_sql_row(sql), *key = NULL;
    int64_t stamp = -1;
    const cnk_sql_view *view = cnk_sql_view_of(sql);
    cnk_writer *w = &rows->bytes;
    view_members members;
    cnk_view_members_begin(&members, view, w);
    const size_t start = begin_text(w);
    cnk_write_u8(w, '{'); /* cnk_json_object would take the length before it for a value */
    for (size_t i = 0; i < view->shown_count; i++) {
        const char *name = cnk_sql_column_name(sql, i);
        const bool is_time = row[i].type == CNK_SQL_INTEGER && row[i].integer >= 0;
        if (is_time && strcmp(name, "window_end") == 0) timestamp = row[i].integer - 1;
        if (strcmp(name, "_key") == 0) {
            key = &row[i];
        } else if (strcmp(name, "_timestamp") == 0 && (stamp = stamp_of(&row[i], view->has_types)) >= 0) {
            continue;
        } else if (view->has_fields) {
            cnk_view_members_put(&members, i, name, &row[i]);
        } else {
            cnk_json_key_text(w, cnk_text_of(name));
            cnk_sql_value_put(&row[i], w);
        }
    }
    cnk_view_members_end(&members);
    cnk_json_object_end(w);
    end_text(w, start);
    put_key(w, key);
    cnk_write_le64(w, (uint64_t)(stamp >= 0 ? stamp : cnk_view_max(timestamp, 0)));
    rows->count++;
    return w->error;
}

int cnk_view_rows_add_tombstone(view_rows *rows, const cnk_sql_value *key, int64_t timestamp) {
    cnk_write_text(&rows->bytes, (cnk_text){0});
    put_key(&rows->bytes, key);
    cnk_write_le64(&rows->bytes, (uint64_t)timestamp);
    rows->count++;
    return rows->bytes.error;
}

int cnk_view_rows_build(const view_rows *rows, const cnk_writer *checkpoint, cnk_writer *batch) {
    const cnk_record_header header = {(const uint8_t *)VIEW_CHECKPOINT_HEADER, checkpoint->data,
                                      sizeof VIEW_CHECKPOINT_HEADER - 1, (int32_t)checkpoint->len};
    cnk_reader r = cnk_reader_of(rows->bytes.data, rows->bytes.len);
    cnk_batch_builder builder;
    int rc = checkpoint->error;
    cnk_batch_builder_init(&builder, 0, 0, 0);
    for (int64_t left = rows->count; left > 0 && rc == 0; left--) {
        const cnk_text value = cnk_read_text(&r), key = cnk_read_text(&r);
        const cnk_record_spec record = {
            (int64_t)cnk_read_le64(&r), key.p, value.p, key.len, value.len, &header, left == 1};
        rc = cnk_batch_builder_add(&builder, &record);
    }
    if (rc == 0) rc = cnk_batch_builder_finish(&builder, batch);
    cnk_batch_builder_free(&builder);
    return rc;
}
