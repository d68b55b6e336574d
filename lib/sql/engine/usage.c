/* Reads what the scans have noted in a table. */
#include "sql/engine/usage.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/base/put.h"
#include "sql/engine/guess.h"

static void put_name(const char *name, cnk_writer *to) {
    cnk_write_u8(to, ' ');
    cnk_json_write(to, name, strlen(name));
}

void cnk_sql_table_put_shape(const cnk_sql_table *table, cnk_writer *to) {
    const sql_table *t = (const sql_table *)table;
    if (!cnk_sql_has_windows(t)) return;
    cnk_putf(to, "%s %" PRId64 " %" PRId64 " %" PRId64 " %s", table->kind == CNK_SQL_SESSION ? "session" : "hop",
             table->step_ms, table->size_ms, table->offset_ms, table->zone ? table->zone_name : "UTC");
    if (t->in_seconds) cnk_put(to, " seconds");
    put_name(table->time, to);
    for (size_t i = 0; i < t->key_count; i++) put_name(t->key_names[i], to);
}

const char *cnk_sql_table_next_field(const cnk_sql_table *table, size_t *it, bool *ret_seen) {
    const sql_table *t = (const sql_table *)table;
    while (*it < t->column_count) {
        const sql_column *c = &t->columns[(*it)++];
        if (!c->path || !c->was_read || c->source) continue;
        *ret_seen = c->seen || c->is_known;
        return c->path;
    }
    return NULL;
}

uint16_t cnk_sql_table_traits(const cnk_sql_table *table, size_t it) {
    const sql_table *t = (const sql_table *)table;
    const sql_column *c = &t->columns[it - 1];
    const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(c->path));
    return c->seen | (fact ? fact->traits : 0);
}

bool cnk_sql_table_has_met(const cnk_sql_table *table, size_t it) {
    return ((const sql_table *)table)->columns[it - 1].seen != 0;
}

uint64_t cnk_sql_table_may_lack(const cnk_sql_table *table, size_t it) {
    const sql_table *t = (const sql_table *)table;
    const bool may_hide = !t->has_filters || t->columns[it - 1].is_filtered || it - 1 == t->time;
    return t->rows == 0 && may_hide ? UINT64_MAX : t->rows;
}

bool cnk_sql_table_is_read_whole(const cnk_sql_table *table) {
    return ((const sql_table *)table)->columns[SQL_DECODED_VALUE].was_read;
}

/* If the time is a field, such a record has no time, and so it is no row. */
uint64_t cnk_sql_table_unreadable(const cnk_sql_table *table) {
    const sql_table *t = (const sql_table *)table;
    return cnk_sql_has_windows(t) && t->time >= SQL_FIRST_FIELD ? 0 : t->not_json;
}

bool cnk_sql_table_moved_keys_warning(const cnk_sql_table *table, char *ret_text, size_t size) {
    const sql_table *t = (const sql_table *)table;
    if (!t->has_moved_keys) return false;

    snprintf(ret_text, size, "Keys of %s are in several partitions, %s.", table->topic,
             t->is_per_partition ? "so latest() in a view has a row from each. Write tombstones to the keys' old "
                                   "partitions, and then their values again"
                                 : "which have no common order. So latest() chose their records by timestamp");
    return true;
}
