/* latest() and session() sort the whole scan by their keys, and then look one row ahead. */
#include "sql/engine/source.h"

#include "platform/base/assert.h"
#include "sql/engine/feed.h"
#include "sql/engine/flaws.h"
#include "sql/engine/grid.h"
#include "sql/engine/groups.h"
#include "sql/engine/pushdown.h"
#include "sql/engine/spool.h"

struct sql_source {
    sql_budget *budget;
    sql_table *table;
    sql_feed feed;
    uint16_t columns[SQL_COLUMNS_MAX]; /* the keys come first */
    size_t column_count, key_count;
    /* tumble() and hop(): times from `from_ms` to before `to_ms` are in the windows that start at `first` to `last` */
    cnk_sql_grid grid;
    int64_t start_min, start_max; /* of the windows that the table has */
    int64_t from_ms, to_ms, first, first_end, last, next, next_end;
    /* latest() and session() */
    sql_groups *groups;
    sql_buffer held, rival; /* rival: the newest row of the key's earlier partitions */
    sql_spool session;
    sql_entries entries;
    bool has_ahead;
    cnk_sql_value ahead[];
};

static void add_column(sql_source *s, uint16_t column) {
    for (size_t i = 0; i < s->column_count; i++)
        if (s->columns[i] == column) return;
    if (column != SQL_WINDOW_START && column != SQL_WINDOW_END) s->columns[s->column_count++] = column;
}

/* Returns false if the scan has the timestamps already. */
static bool add_timestamps(sql_source *s) {
    const size_t before = s->column_count;
    add_column(s, SQL_TIMESTAMP);
    s->feed.scan.columns.count = s->column_count;
    return s->column_count > before;
}

static bool sort(sql_source *s) {
    const bool latest = s->table->about.kind == CNK_SQL_LATEST;
    const size_t keys = s->key_count + !latest; /* sessions also by their time */
    const sql_grouping how = {
        {s->columns, keys}, {s->columns + keys, s->column_count - keys}, .wants_greatest = latest};
    s->groups = cnk_sql_groups_new(s->budget, &how);
    if (!s->groups) return false;
    while (cnk_sql_feed_next(&s->feed, s->ahead))
        if (!cnk_sql_groups_add(s->groups, s->ahead)) return false;
    s->has_ahead = cnk_sql_groups_sort(s->groups) && cnk_sql_groups_next(s->groups, s->ahead);
    return cnk_sql_ok(s->budget);
}

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }
static int64_t greatest(int64_t a, int64_t b) { return a > b ? a : b; }

/* Returns the start of the first window that ends behind `ms`. */
static int64_t first_start(const sql_source *s, int64_t ms) {
    const cnk_sql_table *t = &s->table->about;
    if (!t->zone) return cnk_sql_grid_move(s->grid, ms - t->size_ms, 1);
    (void)cnk_sql_work(s->budget, 100 * (size_t)(t->size_ms / t->step_ms));
    return cnk_sql_grid_move(s->grid, ms + 1, -t->size_ms / t->step_ms);
}

static int64_t end_of(const sql_source *s, int64_t start) {
    const cnk_sql_table *t = &s->table->about;
    return t->zone ? cnk_sql_grid_move(s->grid, start, t->size_ms / t->step_ms) : start + t->size_ms;
}

static int64_t step_on(const sql_source *s, int64_t ms) {
    return s->grid.zone ? cnk_sql_grid_move(s->grid, ms, 1) : ms + s->grid.step_ms;
}

/* The scan of a view's single window leaves out the records of other windows early, if their timestamps tell. */
static void bound_windows(sql_source *s) {
    const sql_table *t = s->table;
    s->grid = (cnk_sql_grid){t->about.step_ms, t->about.offset_ms, t->about.zone};
    s->start_min = first_start(s, t->window_end_min - 1);
    s->start_max = first_start(s, t->window_end_max) - 1;
    if (t->time != SQL_TIMESTAMP || t->window_end_min != t->window_end_max) return;
    s->feed.scan.about.timestamp_min = s->start_min;
    s->feed.scan.about.timestamp_max = t->window_end_max - 1;
}

sql_source *cnk_sql_source_open(sql_budget *b, sql_table *t, sql_columns columns, const sql_condition *conditions,
                                size_t count) {
    const cnk_sql_kind kind = t->about.kind;
    sql_source *s = cnk_sql_zeroed(b, sizeof *s + t->column_count * sizeof *s->ahead);
    if (!s) return NULL;
    s->budget = s->feed.budget = s->session.budget = b;
    s->table = t;
    s->next = INT64_MAX;
    for (size_t i = 0; i < t->key_count; i++) add_column(s, t->keys[i]);
    s->key_count = s->column_count;
    if (kind == CNK_SQL_LATEST) add_column(s, SQL_OFFSET);
    if (kind != CNK_SQL_TOPIC) add_column(s, SQL_MARK);
    for (size_t i = 0; i < columns.count; i++) add_column(s, columns.at[i]);
    s->feed.scan = cnk_sql_scan_of(t, (sql_columns){s->columns, s->column_count});
    if (kind == CNK_SQL_TUMBLE || kind == CNK_SQL_HOP) bound_windows(s);
    const bool sorts = kind == CNK_SQL_LATEST || kind == CNK_SQL_SESSION;
    const bool is_pushed = cnk_sql_push(b, &s->feed.scan, conditions, count);
    if (kind == CNK_SQL_LATEST && s->feed.scan.query) (void)add_timestamps(s); /* the query serves only one scan */
    if (is_pushed && cnk_sql_feed_open(&s->feed) && (!sorts || sort(s))) return s;
    cnk_sql_source_close(s);
    return NULL;
}

static void find_windows(sql_source *s, int64_t ms) {
    const int64_t first = first_start(s, ms), last = cnk_sql_grid_floor(s->grid, ms), first_end = end_of(s, first);
    s->from_ms = s->grid.zone ? last : greatest(last, first_end - s->grid.step_ms);
    s->to_ms = least(step_on(s, last), first_end);
    s->first = greatest(first, s->start_min);
    s->first_end = s->first == first ? first_end : end_of(s, s->first);
    s->last = least(last, s->start_max);
}

static bool next_in_window(sql_source *s, cnk_sql_value *row) {
    while (s->next > s->last) {
        if (!cnk_sql_feed_next(&s->feed, row)) return false;
        const int64_t ms = row[SQL_MARK].integer;
        if (ms < s->from_ms || ms >= s->to_ms) find_windows(s, ms);
        s->next = s->first;
        s->next_end = s->first_end;
    }
    row[SQL_WINDOW_START] = cnk_sql_integer(s->next);
    row[SQL_WINDOW_END] = cnk_sql_integer(s->next_end);
    s->next = step_on(s, s->next);
    s->next_end = step_on(s, s->next_end);
    return true;
}

/* Copies the row ahead. */
static bool hold(sql_source *s, cnk_sql_value *row) {
    s->held.len = 0;
    if (!cnk_sql_work(s->budget, 50) || !cnk_sql_pack(s->budget, &s->held, s->ahead, s->feed.scan.columns))
        return false;
    cnk_sql_unpack(s->held.p, row, s->feed.scan.columns);
    return true;
}

/* Reads another row ahead. True if it has the keys of `row`. */
static bool advance_in_key(sql_source *s, const cnk_sql_value *row) {
    s->has_ahead = cnk_sql_groups_next(s->groups, s->ahead);
    for (size_t i = 0; s->has_ahead && i < s->key_count; i++)
        if (cnk_sql_value_compare(&row[s->columns[i]], &s->ahead[s->columns[i]]) != 0) return false;
    return s->has_ahead;
}

/* Holds the row with the highest offset of the next key and partition. Returns whether the key has a further partition. */
static bool hold_last_in_partition(sql_source *s, cnk_sql_value *row) {
    if (!hold(s, row)) return false;

    while ((s->has_ahead = cnk_sql_groups_next(s->groups, s->ahead)) &&
           cnk_sql_value_compare(&row[SQL_KEY], &s->ahead[SQL_KEY]) == 0) {
        if (s->ahead[SQL_PARTITION].integer != row[SQL_PARTITION].integer) return true;
        if (s->ahead[SQL_OFFSET].integer > row[SQL_OFFSET].integer && !hold(s, row)) return false;
    }
    return false;
}

/* Scans and sorts again, and goes on to this key. */
static bool sort_again(sql_source *s, const cnk_sql_value *key) {
    CNK_ASSERT(!s->feed.is_open && !s->feed.scan.about.query);
    const sql_scan scan = s->feed.scan;
    s->feed = (sql_feed){.budget = s->budget, .scan = scan};
    cnk_sql_groups_free(s->groups);
    s->groups = NULL;
    s->has_ahead = false;
    if (!cnk_sql_feed_open(&s->feed) || !sort(s)) return false;

    while (s->has_ahead && cnk_sql_value_compare(&s->ahead[SQL_KEY], key) < 0)
        s->has_ahead = cnk_sql_work(s->budget, 20) && cnk_sql_groups_next(s->groups, s->ahead);
    return cnk_sql_ok(s->budget);
}

static void swap_with_rival(sql_source *s) {
    const sql_buffer held = s->held;
    s->held = s->rival;
    s->rival = held;
}

/* Compares the held row with the key's further partitions. The later timestamp wins, and then the lower partition, as in a search for the key. */
static void hold_newest(sql_source *s, cnk_sql_value *row) {
    for (bool has_more = true; has_more;) {
        const int64_t rival_ms = row[SQL_TIMESTAMP].integer;
        swap_with_rival(s);
        has_more = hold_last_in_partition(s, row);
        if (row[SQL_TIMESTAMP].integer > rival_ms) continue;

        swap_with_rival(s);
        cnk_sql_unpack(s->held.p, row, s->feed.scan.columns);
    }
}

/* Timestamps would cost each scan a sixth more, so they are read only once a key has several partitions. */
static bool next_latest(sql_source *s, cnk_sql_value *row) {
    while (s->has_ahead) {
        const bool has_moved = hold_last_in_partition(s, row), compares = has_moved && !s->table->is_per_partition;
        s->table->has_moved_keys |= has_moved;
        if (compares && add_timestamps(s)) {
            if (!sort_again(s, &row[SQL_KEY])) return false;
            continue;
        }

        if (compares) hold_newest(s, row);
        if (!cnk_sql_ok(s->budget)) return false;
        if (row[SQL_MARK].integer == SQL_NO_FIELDS)
            return cnk_sql_flaw_fail(
                s->budget, s->table,
                (sql_flaw){SQL_FLAW_NO_FIELDS, (int32_t)row[SQL_PARTITION].integer, row[SQL_OFFSET].integer});
        if (!row[SQL_MARK].integer) return true;
    }
    return false;
}

/* The end of a session is known only at its last row, so its rows wait in a spool. */
static bool read_session(sql_source *s, cnk_sql_value *row) {
    const sql_table *t = s->table;
    int64_t end;
    row[SQL_WINDOW_START] = s->ahead[SQL_MARK];
    s->session.len = 0;
    do {
        end = s->ahead[SQL_MARK].integer + t->about.size_ms;
        if (!hold(s, row) || !cnk_sql_spool_append(&s->session, &s->held)) return false;
    } while (advance_in_key(s, row) && s->ahead[SQL_MARK].integer < end);
    row[SQL_WINDOW_END] = cnk_sql_integer(end);
    cnk_sql_entries_seek(&s->entries, 0, end >= t->window_end_min && end <= t->window_end_max ? s->session.len : 0);
    return true;
}

static bool next_in_session(sql_source *s, cnk_sql_value *row) {
    const uint8_t *entry;
    while ((entry = cnk_sql_entries_next(&s->entries, &s->session)) == NULL)
        if (!s->has_ahead || !read_session(s, row)) return false;
    cnk_sql_unpack(entry, row, s->feed.scan.columns);
    return true;
}

bool cnk_sql_source_next(sql_source *s, cnk_sql_value *row) {
    switch (s->table->about.kind) {
    case CNK_SQL_TOPIC: return cnk_sql_feed_next(&s->feed, row);
    case CNK_SQL_LATEST: return next_latest(s, row);
    case CNK_SQL_SESSION: return next_in_session(s, row);
    default: return next_in_window(s, row);
    }
}

void cnk_sql_source_close(sql_source *s) {
    if (!s) return;
    cnk_sql_feed_close(&s->feed);
    cnk_sql_groups_free(s->groups);
    cnk_sql_spool_free(&s->session);
    cnk_sql_buffer_free(s->budget, &s->held);
    cnk_sql_buffer_free(s->budget, &s->rival);
    cnk_sql_buffer_free(s->budget, &s->entries.buffer);
    cnk_sql_release(s->budget, s);
}
