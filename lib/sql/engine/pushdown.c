/* README.md lists the conditions that are pushed down. */
#include "sql/engine/pushdown.h"

#include "search/match/conditions.h"
#include "search/match/text.h"
#include "sql/engine/feed.h"
#include "sql/engine/guess.h"

enum { SEARCHED_BYTES_MAX = 255, ZONE_SLACK_MS = 2 * 86400000 /* by which a zone may lengthen a window */ };

bool cnk_sql_may_push(const sql_table *t, size_t column) {
    if (t->about.kind == CNK_SQL_LATEST) return column == SQL_KEY || (column == SQL_PARTITION && t->is_per_partition);
    if (column == SQL_WINDOW_START || column == SQL_WINDOW_END)
        return t->about.kind != CNK_SQL_SESSION && t->time == SQL_TIMESTAMP;
    return t->about.kind != CNK_SQL_SESSION;
}

/* The bounded number lies between the column plus `low` and the column plus `high`. */
static void narrow(const sql_condition *c, int64_t low, int64_t high, int64_t *min, int64_t *max) {
    const cnk_sql_value v = cnk_sql_value_canonical(c->value);
    const bool strict = !(c->accepts & SQL_EQUAL);
    int64_t bound;
    if (v.type != CNK_SQL_INTEGER) return;
    if (!(c->accepts & SQL_LESS) && !__builtin_add_overflow(v.integer, low + strict, &bound) && bound > *min)
        *min = bound;
    if (!(c->accepts & SQL_GREATER) && !__builtin_add_overflow(v.integer, high - strict, &bound) && bound < *max)
        *max = bound;
}

static void push_comparison(sql_scan *scan, const sql_condition *c) {
    cnk_sql_scan *s = &scan->about;
    const int64_t size = s->table->size_ms + (s->table->zone ? ZONE_SLACK_MS : 0);
    switch (c->column) {
    case SQL_PARTITION: narrow(c, 0, 0, &s->partition_min, &s->partition_max); break;
    case SQL_OFFSET: narrow(c, 0, 0, &s->offset_min, &s->offset_max); break;
    case SQL_TIMESTAMP: narrow(c, 0, 0, &s->timestamp_min, &s->timestamp_max); break;
    case SQL_WINDOW_START: narrow(c, 0, size - 1, &s->timestamp_min, &s->timestamp_max); break;
    case SQL_WINDOW_END: narrow(c, -size, -1, &s->timestamp_min, &s->timestamp_max); break;
    default:
        if (c->value.type != CNK_SQL_TEXT || !cnk_sql_reads_as_number(c->value.text))
            scan->filters[scan->filter_count++] = *c;
    }
}

static bool is_searchable(cnk_text text) {
    return text.len > 0 && text.len <= SEARCHED_BYTES_MAX && cnk_text_is_plain(text);
}

static bool is_word(const sql_column *way, cnk_text text) {
    const bool keeps_texts = way->how.use == SQL_USE_VALUE && !way->how.is_brief; /* also those that are times */
    return !way->how.is_uuid && (keeps_texts || (way->how.use == SQL_USE_EQUAL && text.p[0] > '9')) &&
           !cnk_text_is(text, "true") && !cnk_text_is(text, "false");
}

static bool search_for(sql_table *t, const sql_condition *c, cnk_condition *ret) {
    if (c->value.type != CNK_SQL_TEXT || !is_searchable(c->value.text)) return false;
    const sql_column *column = &t->columns[c->column];
    /* Other ways change a text, or make one of a number or a time. */
    if (column->source && column->how.to != SQL_TYPE_LITERAL &&
        !(column->how.to == SQL_TYPE_TEXT && is_word(column, c->value.text)))
        return false;
    const cnk_text text = c->value.text, path = cnk_text_of(t->columns[c->column].path);
    const sql_fact *fact = column->source && column->how.doubts_times && path.p ? cnk_sql_fact_of(t, path) : NULL;
    if (fact && fact->traits & (SQL_SEEN_TIME | SQL_SEEN_DATE)) return false; /* a search would hide the refusal */
    *ret = (cnk_condition){path.p ? CNK_FIELD_MAY_BE : CNK_KEY_IS, path, text};
    if (c->accepts == SQL_MATCH) ret->kind = CNK_VALUE_MATCHES;
    if (c->accepts != SQL_EQUAL) return c->accepts == SQL_MATCH;
    if (c->column == SQL_KEY || c->column == SQL_DECODED_KEY) return c->is_literal || !cnk_sql_reads_as_number(text);
    return is_searchable(path) && !cnk_sql_reads_as_number(text) && text.p[0] != '{' && text.p[0] != '[' &&
           cnk_sql_allow_search(t, path);
}

/* Returns whether the skipped records could cause or spare a warning about a field. */
static bool needs_sample(const sql_scan *scan) {
    for (size_t i = 0; i < scan->search_count; i++)
        if (scan->searches[i].column >= SQL_FIRST_FIELD) return true;

    for (size_t i = 0; i < scan->columns.count; i++) {
        const sql_column *c = &scan->table->columns[scan->columns.at[i]];
        if (c->path && !c->is_known) return true;
    }
    return false;
}

/* The newest records stand in for the skipped ones. They show which fields exist, and the searched fields' types. */
static bool examine_sample(sql_budget *b, const sql_scan *scan) {
    sql_feed feed = {.budget = b, .scan = *scan};
    feed.scan.about.sample = feed.scan.examines_skipped = true;

    if (cnk_sql_feed_open(&feed)) (void)cnk_sql_feed_refill(&feed); /* it has no rows, so this reads all of it */
    cnk_sql_feed_close(&feed);
    return cnk_sql_ok(b);
}

bool cnk_sql_push(sql_budget *b, sql_scan *scan, const sql_condition *conditions, size_t count) {
    cnk_condition searched[SQL_CONDITIONS_MAX];
    for (size_t i = 0; i < count; i++) {
        const sql_condition *c = &conditions[i];
        if (!cnk_sql_may_push(scan->table, c->column)) continue;
        if (c->accepts != SQL_MATCH) push_comparison(scan, c);
        if (search_for(scan->table, c, &searched[scan->search_count])) scan->searches[scan->search_count++] = *c;
    }
    if (scan->search_count == 0) return true;

    /* A view's run has no sample. It counts the unreadable records that it follows, so the host must skip none. */
    scan->examines_skipped = b->host->field != NULL;
    if (scan->table->is_followed) return true;
    if (!scan->examines_skipped && needs_sample(scan) && !examine_sample(b, scan)) return false;

    const int rc = cnk_query_of_conditions(searched, scan->search_count, NULL, &scan->query);
    scan->about.query = scan->query;
    return rc == CHRONIK_EINVAL || cnk_sql_accept(b, rc, NULL); /* a search that is too large skips nothing */
}
