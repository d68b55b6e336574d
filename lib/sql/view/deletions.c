/* The SELECT drops records by its WHERE and its joins. So a second query lists the records, in the order of the log. */
#include "sql/view/deletions.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/mem.h"

enum { PARTITION, OFFSET, KEY, TIMESTAMP, IS_TOMBSTONE }; /* the columns of that query */

typedef struct view_origin {
    int64_t partition, offset; /* -1: an outer join has made the row without a record */
    size_t at, len;            /* of the row */
} view_origin;

void cnk_view_deletions_init(view_deletions *d) {
    *d = (view_deletions){0};
    cnk_writer_growing(&d->held.bytes, 0);
}

void cnk_view_deletions_free(view_deletions *d) {
    cnk_writer_free(&d->held.bytes);
    cnk_free(d->origins);
    cnk_view_deletions_init(d);
}

static int64_t place_of(const cnk_sql_value *v) { return v->type == CNK_SQL_INTEGER ? v->integer : -1; }

int cnk_view_deletions_hold(view_deletions *d, const cnk_sql *sql, int64_t timestamp) {
    const cnk_sql_value *origin = cnk_sql_row(sql) + cnk_sql_view_of(sql)->shown_count;
    const size_t at = d->held.bytes.len;
    if (cnk_view_rows_add(&d->held, sql, timestamp) != 0 ||
        cnk_array_reserve((void **)&d->origins, &d->capacity, d->count + 1, sizeof *d->origins) != 0)
        return CHRONIK_ENOMEM;
    d->origins[d->count++] =
        (view_origin){place_of(&origin[PARTITION]), place_of(&origin[OFFSET]), at, d->held.bytes.len - at};
    return 0;
}

static int by_record(const view_origin *a, const view_origin *b) {
    if (a->partition != b->partition) return a->partition > b->partition ? 1 : -1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static int by_record_and_row(const void *a, const void *b) {
    const view_origin *x = a, *y = b;
    const int order = by_record(x, y);
    return order ? order : (x->at > y->at) - (x->at < y->at);
}

void cnk_view_deletions_query(view_deletions *d, const cnk_sql *sql, const char *topic, bool is_compacted,
                              char ret_text[VIEW_DELETIONS_QUERY_BYTES]) {
    if (d->count > 1) qsort(d->origins, d->count, sizeof *d->origins, by_record_and_row);
    for (size_t i = 0; i < cnk_sql_column_count(sql); i++)
        d->stamps |= strcmp(cnk_sql_column_name(sql, i), "_timestamp") == 0;
    snprintf(ret_text, VIEW_DELETIONS_QUERY_BYTES,
             "SELECT _partition, _offset, %s, _timestamp, _value IS NULL FROM topic('%s') WHERE %s_key IS NOT NULL",
             cnk_sql_view_of(sql)->key, topic, is_compacted ? "" : "_value IS NULL AND ");
}

int cnk_view_deletions_merge(view_deletions *d, const cnk_sql_value *record, int64_t timestamp, view_rows *to) {
    const view_origin place = {record ? record[PARTITION].integer : INT64_MAX, record ? record[OFFSET].integer : 0, 0,
                               0};
    bool has_row = false;
    for (int order; d->next < d->count && (order = by_record(&d->origins[d->next], &place)) <= 0; d->next++) {
        if (order == 0 && record && record[IS_TOMBSTONE].integer) continue;
        cnk_write_bytes(&to->bytes, d->held.bytes.data + d->origins[d->next].at, d->origins[d->next].len);
        to->count++;
        has_row |= order == 0;
    }
    if (!record || has_row) return to->bytes.error;
    const bool stamps = d->stamps && record[TIMESTAMP].integer >= 0;
    return cnk_view_rows_add_tombstone(to, &record[KEY], stamps ? record[TIMESTAMP].integer : timestamp);
}

int cnk_view_deletions_watch(const cnk_sql_value *record, view_moved_keys *keys) {
    return cnk_view_moved_keys_add(keys, &record[KEY], &record[PARTITION]);
}
