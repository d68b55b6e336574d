/* Turns records into packed rows, on any thread. A probe is a reader with a table of its own. */
#include "search/match/conditions.h"
#include "sql/engine/decimal.h"
#include "sql/engine/encoded.h"
#include "sql/engine/fields.h"
#include "sql/engine/grid.h"
#include "sql/engine/guess.h"
#include "sql/engine/key_formats.h"
#include "sql/engine/reading.h"
#include "sql/engine/times.h"
#include "sql/engine/usage.h"
#include "sql/engine/ways.h"

typedef struct way {
    uint16_t column, source;
    unsigned keeps; /* as cnk_sql_reading_keeps */
    sql_buffer room;
    const sql_field *field; /* NULL: its source is none */
} way;

/* One of the scan's searches. It has a field, words, or else concerns a key. */
typedef struct search {
    const sql_condition *condition;
    const sql_field *field;
    way *way; /* NULL: the condition reads the field itself */
    cnk_query *words;
} search;

struct cnk_sql_reader {
    const sql_scan *scan;
    bool wants[SQL_FIRST_FIELD];
    bool has_fields, reads_json; /* it may also read JSON only to watch for names */
    bool is_unreadable;          /* the record at hand has a value without fields */
    sql_fields fields;
    cnk_writer headers;
    way *ways;
    size_t way_count;
    search searches[SQL_CONDITIONS_MAX];
    size_t search_count;
    cnk_matcher matcher;
    sql_buffer searched; /* room for SQL_SEARCHED */
    uint8_t nulls[SQL_COLUMNS_MAX / 8];
    cnk_sql_piece piece;
    cnk_sql_value row[];
};

struct cnk_sql_probe {
    sql_table table;
    sql_scan scan;
    sql_pool pool;
    sql_buffer key;
    cnk_sql_reader *reader;
};

static bool want(cnk_sql_reader *r, uint16_t column) {
    const sql_column *about = &r->scan->table->columns[column];
    if (about->source) {
        r->ways[r->way_count++] = (way){column, about->source, cnk_sql_reading_keeps(about->how), {0}, NULL};
        column = about->source;
    }
    r->has_fields |= column >= SQL_FIRST_FIELD;
    if (column < SQL_FIRST_FIELD) return r->wants[column] = true;

    sql_field *field = cnk_sql_fields_want(&r->fields, cnk_text_of(about->path), &r->row[column]);
    if (!field) return false;
    field->is_computed |= !about->how.keeps_digits;
    if (about->source) r->ways[r->way_count - 1].field = field;
    return true;
}

static bool is_news(const void *table, cnk_text path, bool is_nested) {
    return cnk_sql_is_watched(table, path, is_nested);
}

static bool watch(cnk_sql_reader *r, const sql_table *t) {
    r->fields.is_news = is_news;
    r->fields.arg = t;
    for (size_t i = 0; i < t->watch_count; i++)
        if (!cnk_sql_fields_want(&r->fields, cnk_text_of(t->watches[i].name), NULL)) return false;
    for (size_t i = SQL_FIRST_FIELD; t->watches_star && i < t->column_count; i++) {
        if (t->columns[i].source) continue;
        sql_field *field = cnk_sql_fields_want(&r->fields, cnk_text_of(t->columns[i].path), NULL);
        if (!field) return false;
        field->is_known = t->columns[i].is_known;
    }
    return true;
}

/* A MATCH with too many words is left to SQLite. */
static bool add_search(cnk_sql_reader *r, const sql_condition *c) {
    search it = {.condition = c};
    if (c->accepts == SQL_MATCH) {
        const cnk_condition words = {.kind = CNK_VALUE_MATCHES, .text = c->value.text};
        const int rc = cnk_query_of_conditions(&words, 1, NULL, &it.words);
        if (rc) return rc == CHRONIK_EINVAL;
    }

    for (size_t i = 0; i < r->way_count; i++)
        if (r->ways[i].column == c->column) it.way = &r->ways[i];
    for (const sql_field *f = r->fields.first; f; f = f->next)
        if (f->value == &r->row[it.way ? it.way->source : c->column]) it.field = f;

    r->searches[r->search_count++] = it;
    return true;
}

int cnk_sql_reader_new(const cnk_sql_scan *about, cnk_sql_reader **ret_reader) {
    const sql_scan *scan = (const sql_scan *)about;
    const sql_table *t = scan->table;
    cnk_sql_reader *r = cnk_calloc(1, sizeof *r + t->column_count * sizeof *r->row);
    if (!r) return CHRONIK_ENOMEM;
    r->scan = scan;
    r->row[SQL_TOPIC] = cnk_sql_text(t->about.topic, strlen(t->about.topic));
    r->row[SQL_PARTITION] = r->row[SQL_OFFSET] = r->row[SQL_TIMESTAMP] = r->row[SQL_MARK] = cnk_sql_integer(0);
    cnk_writer_growing(&r->headers, 0);
    r->fields.is_typed = t->is_typed;
    r->fields.is_exact = t->is_checked;
    r->ways = cnk_calloc(scan->columns.count + 1, sizeof *r->ways);
    bool ok = r->ways && want(r, t->time);
    for (size_t i = 0; ok && i < scan->columns.count; i++) ok = want(r, scan->columns.at[i]);
    for (size_t i = 0; ok && i < scan->search_count; i++) ok = add_search(r, &scan->searches[i]);
    if (ok && (t->watch_count || t->watches_star)) ok = watch(r, t);
    r->has_fields |= t->skips_unreadable;
    r->reads_json = r->has_fields || r->fields.is_news;
    if (!ok) {
        cnk_sql_reader_free(r);
        return CHRONIK_ENOMEM;
    }
    *ret_reader = r;
    return 0;
}

static bool doubts_value(const cnk_sql_reader *r) { return r->wants[SQL_VALUE] && r->scan->table->reads_value_as_text; }

static int read_headers(cnk_sql_reader *r, const cnk_record *record) {
    cnk_writer *to = &r->headers;
    cnk_reader from = cnk_record_headers(record);
    to->len = 0;
    cnk_write_u8(to, '{');
    for (cnk_record_header h; cnk_record_header_next(&from, &h) == 1;) {
        const cnk_sql_value value = cnk_sql_value_of_bytes(h.value, (size_t)h.value_len);
        if (to->len > 1) cnk_write_u8(to, ',');
        cnk_json_write(to, h.key, (size_t)h.key_len);
        cnk_write_u8(to, ':');
        cnk_sql_value_put(&value, to);
    }
    cnk_write_u8(to, '}');
    r->row[SQL_HEADERS] = cnk_sql_text(to->data, to->len);
    return to->error;
}

/* A reader that only watches for exact top-level names need not read the records that lack them. */
static bool may_have_news(const sql_table *t, const cnk_record *record) {
    const cnk_text bytes = {(const char *)record->value, record->value ? (size_t)record->value_len : 0};
    for (const sql_watch *w = t->watches; !t->watches_star && w < t->watches + t->watch_count; w++)
        if (w->in_any_case || strchr(w->name, '.') || cnk_sql_fields_may_name(bytes, cnk_text_of(w->name))) return true;
    return t->watches_star;
}

/* Returns 1 if the statement reads fields and the value is not JSON; else 0, or ENOMEM. */
static int read_fields(cnk_sql_reader *r, const cnk_record *record) {
    if (!r->reads_json || (!r->has_fields && !may_have_news(r->scan->table, record))) return 0;

    const int rc = cnk_sql_fields_read(&r->fields, (cnk_text){(const char *)record->value, (size_t)record->value_len});
    r->piece.has_json |= rc == 1;
    return rc < 0 ? rc : rc == 0 && record->value && r->has_fields;
}

static inline void note_field(cnk_sql_reader *r, const sql_field *f) {
    if (!f->found) return;

    const ptrdiff_t column = f->value - r->row;
    r->piece.seen[column] |= cnk_sql_traits_of(f->value);
    if (f->was_rounded && f->is_computed) r->piece.outcomes[column] |= 1 << SQL_ROUNDED;
}

static void note_keys(cnk_sql_reader *r) {
    if (!r->scan->table->compares_keys) return;

    cnk_sql_key_formats_add(&r->piece.key_formats[0], &r->row[SQL_KEY]);
    cnk_sql_key_formats_add(&r->piece.key_formats[1], &r->row[SQL_DECODED_KEY]);
}

static void list_nulls(cnk_sql_reader *r) {
    size_t len = 0;
    memset(r->nulls, 0, sizeof r->nulls);
    for (const sql_field *f = r->fields.first; f; f = f->next) {
        if (!f->found || f->value->type != CNK_SQL_NULL) continue;
        const size_t column = (size_t)(f->value - r->row);
        r->nulls[column / 8] |= (uint8_t)(1u << column % 8);
        if (column / 8 >= len) len = column / 8 + 1;
    }
    r->row[SQL_NULLS] =
        (cnk_sql_value){.type = len ? CNK_SQL_BLOB : CNK_SQL_NULL, .text = {(const char *)r->nulls, len}};
}

/* Returns the way's outcomes, or ENOMEM. */
static inline int fill_way(cnk_sql_reader *r, way *it) {
    if (it->keeps >> r->row[it->source].type & 1) {
        cnk_sql_value_copy(&r->row[it->column], &r->row[it->source]);
        return 0;
    }

    const cnk_text fraction = it->field ? it->field->fraction : (cnk_text){"", 0};
    return cnk_sql_way_fill(r->scan->table, it->column, r->row, fraction, &it->room);
}

static int fill_ways(cnk_sql_reader *r) {
    for (way *it = r->ways; it < r->ways + r->way_count; it++) {
        const int outcomes = fill_way(r, it);
        if (outcomes < 0) return outcomes;
        if (outcomes == 0) continue;

        r->piece.outcomes[it->column] |= (uint8_t)outcomes;
        const sql_column *about = &r->scan->table->columns[it->column];
        /* The text "0.5" has a fraction too. */
        if (r->row[it->column].type == CNK_SQL_REAL &&
            (about->how.to == SQL_TYPE_NUMBER || about->how.to == SQL_TYPE_AMOUNT))
            r->piece.seen[about->source] |= 1 << CNK_SQL_REAL;
    }
    return 0;
}

/* Tests either the searches for fields, or the others. Returns 1 if the row meets them all, 0 or ENOMEM. */
static int meets_searches(cnk_sql_reader *r, bool of_fields) {
    for (const search *it = r->searches; it < r->searches + r->search_count; it++) {
        if ((it->field != NULL) != of_fields) continue;
        if (it->way && fill_way(r, it->way) < 0) return CHRONIK_ENOMEM;

        const cnk_sql_value *v = &r->row[it->condition->column];
        if (v->type < CNK_SQL_TEXT) return 0;

        const int rc = it->words ? cnk_sql_searched_match(it->words, &r->matcher, v->text)
                                 : v->type == CNK_SQL_TEXT && cnk_text_equal(v->text, it->condition->value.text);
        if (rc <= 0) return rc;
    }
    return 1;
}

/* Of the other fields, only the presence counts. The trait of NULL says that, and refutes no guess. */
static int examine_skipped(cnk_sql_reader *r) {
    note_keys(r);
    for (const sql_field *f = r->fields.first; f; f = f->next)
        if (f->found) r->piece.seen[f->value - r->row] |= 1 << CNK_SQL_NULL;

    for (const search *it = r->searches; it < r->searches + r->search_count; it++) {
        const int outcomes = it->way ? fill_way(r, it->way) : 0;
        if (outcomes < 0) return outcomes;

        r->piece.outcomes[it->condition->column] |= (uint8_t)outcomes;
        if (it->field) note_field(r, it->field);
    }
    return 0;
}

/* Reads the fields, unless a search rules the record out before. A value that is not JSON passes the searches for fields,
 * so that it is counted. Returns 1 if the record passes, 0 or ENOMEM. */
static int read_and_search(cnk_sql_reader *r, const cnk_record *decoded) {
    const sql_scan *scan = r->scan;
    const bool is_sample = scan->about.sample && scan->examines_skipped;
    int passes = is_sample ? 0 : meets_searches(r, false);
    if (passes < 0 || (!passes && !scan->examines_skipped)) return passes;

    const size_t news_len = r->fields.news.len;
    const int not_json = read_fields(r, decoded);
    if (not_json < 0) return not_json;

    r->is_unreadable = not_json;
    r->piece.not_json += not_json && !is_sample && !scan->table->skips_unreadable;
    if (passes && !not_json) passes = meets_searches(r, true);
    if (passes) return passes;

    cnk_sql_fields_forget(&r->fields, news_len);
    return scan->examines_skipped ? examine_skipped(r) : 0;
}

static void note_flaw(cnk_sql_reader *r, sql_flaw_kind kind) {
    if (r->piece.flaw.kind || !r->scan->table->is_checked || r->scan->only_looks) return;
    r->piece.flaw = (sql_flaw){kind, (int32_t)r->row[SQL_PARTITION].integer, r->row[SQL_OFFSET].integer};
}

static void note_encodings(cnk_sql_reader *r, const cnk_record *record, const cnk_record *decoded) {
    if (r->scan->table->reads_key_as_text && r->wants[SQL_KEY] && cnk_sql_key_has_schema(&r->row[SQL_KEY]))
        note_flaw(r, SQL_FLAW_ENCODED_KEY);
    if (!doubts_value(r) || !cnk_sql_is_encoded(record, decoded)) return;

    r->piece.has_encoded_values = true;
    note_flaw(r, SQL_FLAW_ENCODED_VALUE);
}

static bool read_time(const cnk_sql_reader *r, int64_t *ret_ms, bool *ret_is_odd) {
    const sql_table *t = r->scan->table;
    cnk_sql_value v = r->row[t->time];
    if (cnk_sql_is_long_fraction(&v)) v = cnk_sql_real(cnk_sql_real_of(&v));
    const bool is_number = v.type != CNK_SQL_TEXT || cnk_sql_reads_as_number(v.text);
    if (t->in_seconds) {
        int64_t micros;
        if (v.type == CNK_SQL_TEXT && !cnk_sql_number_read(v.text, &v, &(bool){false})) return false;
        if (!cnk_sql_is_number(&v) || !cnk_sql_time_of_number(&v, 1000000, &micros)) return false;
        v = cnk_sql_integer(cnk_sql_floor(micros, 1000) / 1000);
    }
    if (!cnk_sql_value_time(&v, ret_ms)) return false;
    const bool is_meant = t->states_unit && *ret_ms < SQL_LATE_MS;
    *ret_is_odd = is_number && t->time >= SQL_FIRST_FIELD && !is_meant && cnk_sql_time_is_odd(*ret_ms);
    return true;
}

/* The run of one window also reads records of others. */
static bool is_in_cut(const sql_table *t, int64_t ms) {
    const cnk_sql_table *a = &t->about;
    if (t->window_end_min != t->window_end_max || !cnk_sql_has_windows(t)) return true;
    const cnk_sql_grid grid = {a->step_ms, a->offset_ms, a->zone};
    return ms < t->window_end_max && ms >= cnk_sql_grid_move(grid, t->window_end_max, -a->size_ms / a->step_ms);
}

/* A view counts its records without a time. Those of other windows fail other runs. Returns whether it has a time. */
static bool place_in_time(cnk_sql_reader *r, const cnk_record *record) {
    const sql_table *t = r->scan->table;
    int64_t *ms = &r->row[SQL_MARK].integer;
    bool is_odd = false;

    const bool has_time = t->about.kind == CNK_SQL_TOPIC ||
                          ((t->time != SQL_TIMESTAMP || record->timestamp != -1) && read_time(r, ms, &is_odd));
    r->piece.timeless += !has_time;
    r->piece.has_odd_times |= is_odd;
    if (has_time && !is_odd && !r->is_unreadable) return true;
    if (t->is_followed && !(has_time && is_in_cut(t, *ms))) return has_time;

    if (r->is_unreadable && !t->nulls_unreadable) note_flaw(r, SQL_FLAW_NO_FIELDS);
    if (is_odd) note_flaw(r, SQL_FLAW_ODD_TIME);
    if (!has_time && t->time != SQL_TIMESTAMP && r->row[t->time].type != CNK_SQL_NULL) note_flaw(r, SQL_FLAW_NO_TIME);
    return has_time;
}

/* 1; 0: the table has no row for the record; ENOMEM. */
static int read_row(cnk_sql_reader *r, int32_t partition, const cnk_record *record, const cnk_record *decoded) {
    const sql_table *t = r->scan->table;
    cnk_sql_value *row = r->row;
    row[SQL_PARTITION].integer = partition;
    row[SQL_OFFSET].integer = record->offset;
    row[SQL_TIMESTAMP].integer = record->timestamp;
    if (r->wants[SQL_KEY]) row[SQL_KEY] = cnk_sql_value_of_bytes(record->key, (size_t)record->key_len);
    if (r->wants[SQL_VALUE]) row[SQL_VALUE] = cnk_sql_value_of_bytes(record->value, (size_t)record->value_len);
    if (r->wants[SQL_DECODED_KEY])
        row[SQL_DECODED_KEY] = cnk_sql_value_of_bytes(decoded->key, (size_t)decoded->key_len);
    if (r->wants[SQL_DECODED_VALUE])
        row[SQL_DECODED_VALUE] = cnk_sql_value_of_bytes(decoded->value, (size_t)decoded->value_len);
    if (r->wants[SQL_SEARCHED] && !cnk_sql_searched_make(record, decoded, &r->searched, &row[SQL_SEARCHED]))
        return CHRONIK_ENOMEM;

    const int passes = read_and_search(r, decoded);
    if (passes <= 0) return passes;

    note_keys(r);
    for (const sql_field *f = r->fields.first; f; f = f->next) note_field(r, f);
    note_encodings(r, record, decoded);

    if (r->wants[SQL_HEADERS] && read_headers(r, record) < 0) return CHRONIK_ENOMEM;
    if (r->wants[SQL_NULLS]) list_nulls(r);

    const bool is_skipped = r->is_unreadable && t->skips_unreadable;
    if (t->about.kind == CNK_SQL_LATEST) {
        const bool lacks_fields = r->is_unreadable && t->is_checked && !t->nulls_unreadable;
        row[SQL_MARK].integer = !record->value || is_skipped ? SQL_TOMBSTONE : lacks_fields ? SQL_NO_FIELDS : 0;
        return record->key != NULL;
    }

    return !is_skipped && place_in_time(r, record);
}

/* SQLite may turn a text into a number before it compares, so such pairs are left to it. */
static bool may_pass(const sql_condition *filter, const cnk_sql_value *v) {
    if (v->type == CNK_SQL_NULL) return false;
    if (cnk_sql_is_number(v) != cnk_sql_is_number(&filter->value) || cnk_sql_is_mark(v)) return true;
    const int order = cnk_sql_value_compare(v, &filter->value);
    if (filter->accepts & (order < 0 ? SQL_LESS : order > 0 ? SQL_GREATER : SQL_EQUAL)) return true;
    return filter->accepts != SQL_EQUAL && v->type == CNK_SQL_TEXT && cnk_sql_reads_as_number(v->text);
}

/* This comes before the rows are grouped or joined, since each mark differs from all others. A record counts once. */
static void null_marks(cnk_sql_reader *r) {
    bool has_marks = false;
    for (const way *it = r->ways; it < r->ways + r->way_count; it++) {
        if (!cnk_sql_is_mark(&r->row[it->column])) continue;
        r->row[it->column] = (cnk_sql_value){0};
        has_marks = true;
    }
    r->piece.unreadable += has_marks && is_in_cut(r->scan->table, r->row[SQL_MARK].integer);
}

static bool is_in_bounds(const cnk_sql_scan *s, int32_t partition, const cnk_record *record) {
    return partition >= s->partition_min && partition <= s->partition_max && record->offset >= s->offset_min &&
           record->offset <= s->offset_max && record->timestamp >= s->timestamp_min &&
           record->timestamp <= s->timestamp_max;
}

int cnk_sql_reader_add(cnk_sql_reader *r, int32_t partition, const cnk_record *record, const cnk_record *decoded) {
    const sql_scan *scan = r->scan;
    if (!is_in_bounds(&scan->about, partition, record)) return 0;
    const int rc = read_row(r, partition, record, decoded);
    if (rc <= 0) return rc;
    if (fill_ways(r) < 0) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < scan->filter_count; i++)
        if (!may_pass(&scan->filters[i], &r->row[scan->filters[i].column])) return 0;
    if (scan->table->nulls_unreadable) null_marks(r);
    const size_t len = r->piece.rows.len;
    if (!cnk_sql_pack(NULL, &r->piece.rows, r->row, scan->columns)) {
        r->piece.rows.len = len;
        return CHRONIK_ENOMEM;
    }
    r->piece.row_count++;
    return 0;
}

static bool wants_whole_value(const cnk_sql_reader *r) { return r->wants[SQL_DECODED_VALUE] || r->wants[SQL_SEARCHED]; }

unsigned cnk_sql_reader_decodes(const cnk_sql_reader *r) {
    const bool decodes_value = wants_whole_value(r) || r->reads_json || doubts_value(r);
    return (r->wants[SQL_DECODED_KEY] ? 1u : 0) | (decodes_value ? 2u : 0);
}

bool cnk_sql_reader_searches(const cnk_sql_reader *r) { return r->wants[SQL_SEARCHED]; }

bool cnk_sql_reader_wants(const cnk_sql_reader *r, cnk_text name) {
    for (const sql_field *f = r->fields.first; f; f = f->next)
        if (cnk_text_equal(f->path, name)) return true;
    return wants_whole_value(r) || cnk_sql_is_watched(r->scan->table, name, false);
}

const char *cnk_sql_reader_path(const cnk_sql_reader *r, bool of_key, size_t n) {
    const sql_table *t = r->scan->table;
    for (const sql_field *f = r->fields.first; f && !of_key; f = f->next)
        if (f->value && n-- == 0) return t->columns[f->value - r->row].path;

    const bool is_whole = of_key ? r->wants[SQL_DECODED_KEY] : wants_whole_value(r) || t->watches_star;
    return is_whole && n == 0 ? "" : NULL;
}

const char *cnk_sql_reader_named_path(const void *reader, size_t n) {
    const cnk_sql_reader *r = reader;
    const char *path = r->wants[SQL_DECODED_VALUE] ? NULL : cnk_sql_reader_path(r, false, n);
    return path && path[0] ? path : NULL;
}

bool cnk_sql_reader_compares_keys(const cnk_sql_reader *r) { return r->scan->table->compares_keys; }

size_t cnk_sql_reader_bytes(const cnk_sql_reader *r) { return r->piece.rows.len; }

int cnk_sql_reader_take(cnk_sql_reader *r, cnk_sql_piece **ret_piece) {
    cnk_sql_piece *piece = cnk_memdup(&r->piece, sizeof *piece);
    if (!piece) return CHRONIK_ENOMEM;
    memset(&r->piece, 0, sizeof r->piece);
    piece->news = r->fields.news;
    r->fields.news = (sql_buffer){0};
    *ret_piece = piece;
    return 0;
}

void cnk_sql_reader_free(cnk_sql_reader *r) {
    if (!r) return;
    cnk_sql_fields_free(&r->fields);
    cnk_writer_free(&r->headers);
    for (size_t i = 0; i < r->way_count; i++) cnk_sql_buffer_free(NULL, &r->ways[i].room);
    cnk_free(r->ways);
    for (size_t i = 0; i < r->search_count; i++) cnk_query_free(r->searches[i].words);
    cnk_matcher_free(&r->matcher);
    cnk_sql_buffer_free(NULL, &r->searched);
    cnk_sql_buffer_free(NULL, &r->piece.rows);
    cnk_free(r);
}

size_t cnk_sql_piece_bytes(const cnk_sql_piece *piece) { return sizeof *piece + piece->rows.size + piece->news.size; }

void cnk_sql_piece_free(cnk_sql_piece *piece) {
    if (!piece) return;
    cnk_sql_buffer_free(NULL, &piece->rows);
    cnk_sql_buffer_free(NULL, &piece->news);
    cnk_free(piece);
}

static bool copy_table(cnk_sql_probe *probe, const sql_table *from) {
    sql_table *t = &probe->table;
    *t = (sql_table){.about = {.kind = from->about.kind},
                     .column_count = from->column_count,
                     .is_typed = from->is_typed,
                     .is_checked = from->is_checked,
                     .skips_unreadable = from->skips_unreadable,
                     .in_seconds = from->in_seconds,
                     .time = from->time,
                     .key_count = from->key_count};
    memcpy(t->keys, from->keys, sizeof t->keys);
    t->about.topic = cnk_sql_pool_text(NULL, &probe->pool, cnk_text_of(from->about.topic));
    t->columns = cnk_sql_pool_take(NULL, &probe->pool, t->column_count * sizeof *t->columns);
    if (!t->about.topic || !t->columns) return false;
    for (size_t i = SQL_FIRST_FIELD; i < t->column_count; i++) {
        t->columns[i].path = cnk_sql_pool_text(NULL, &probe->pool, cnk_text_of(from->columns[i].path));
        if (!t->columns[i].path) return false;
    }
    probe->scan = cnk_sql_scan_of(t, (sql_columns){t->keys, t->key_count});
    return true;
}

int cnk_sql_probe_new(const cnk_sql_table *table, cnk_sql_probe **ret_probe) {
    cnk_sql_probe *probe = cnk_calloc(1, sizeof *probe);
    if (!probe || !copy_table(probe, (const sql_table *)table) ||
        cnk_sql_reader_new(&probe->scan.about, &probe->reader) < 0) {
        cnk_sql_probe_free(probe);
        return CHRONIK_ENOMEM;
    }
    *ret_probe = probe;
    return 0;
}

int cnk_sql_probe_read(cnk_sql_probe *probe, int32_t partition, const cnk_record *record, const cnk_record *decoded,
                       int64_t *ret_ms, cnk_text *ret_key) {
    const sql_columns keys = probe->scan.columns;
    cnk_sql_value *row = probe->reader->row;
    const int rc = read_row(probe->reader, partition, record, decoded);
    if (rc <= 0) return rc;
    for (size_t i = 0; i < keys.count; i++) row[keys.at[i]] = cnk_sql_value_canonical(row[keys.at[i]]);
    probe->key.len = 0;
    if (!cnk_sql_pack(NULL, &probe->key, row, keys)) return CHRONIK_ENOMEM;
    *ret_ms = row[SQL_MARK].integer;
    *ret_key = (cnk_text){keys.count ? (const char *)probe->key.p : "", probe->key.len};
    return 1;
}

unsigned cnk_sql_probe_decodes(const cnk_sql_probe *probe) { return cnk_sql_reader_decodes(probe->reader); }

const cnk_sql_reader *cnk_sql_probe_reader(const cnk_sql_probe *probe) { return probe->reader; }

void cnk_sql_probe_free(cnk_sql_probe *probe) {
    if (!probe) return;
    cnk_sql_reader_free(probe->reader);
    cnk_sql_buffer_free(NULL, &probe->key);
    cnk_sql_pool_free(NULL, &probe->pool);
    cnk_free(probe);
}
