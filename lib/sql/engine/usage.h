/* Tells a view about a table of its statement: its windows, and the fields that were read. The statement's thread. */
#ifndef CNK_SQL_USAGE_H
#define CNK_SQL_USAGE_H

#include "sql/engine/sql.h"

/* Writes a text that is the same for two tables only if they put each record into the same windows. */
void cnk_sql_table_put_shape(const cnk_sql_table *table, cnk_writer *to);
/* Returns the next field that the statement has read, and tells whether a record had it. `*it` is 0 at first.
 * NULL: there are no more. */
const char *cnk_sql_table_next_field(const cnk_sql_table *table, size_t *it, bool *ret_seen);
/* Returns what is known of the values of such a field, as the bits of cnk_sql_traits. `it` is as the last call has left it. */
uint16_t cnk_sql_table_traits(const cnk_sql_table *table, size_t it);
/* Returns whether a record that the statement has read has such a field. */
bool cnk_sql_table_has_met(const cnk_sql_table *table, size_t it);
/* Returns for how many rows a field that was not met may have mattered. UINT64_MAX: its absence may have hidden them all. */
uint64_t cnk_sql_table_may_lack(const cnk_sql_table *table, size_t it);
/* Returns whether the statement has read _decoded_value. */
bool cnk_sql_table_is_read_whole(const cnk_sql_table *table);
/* Returns the number of rows whose value was not JSON. */
uint64_t cnk_sql_table_unreadable(const cnk_sql_table *table);

/* Returns the nth field that a cnk_sql_reader reads by its name, or NULL. A reader of whole values has none. */
const char *cnk_sql_reader_named_path(const void *reader, size_t n);
/* Returns the probe's own reader. */
const cnk_sql_reader *cnk_sql_probe_reader(const cnk_sql_probe *probe);

/* Writes the warning about a key that latest() has met in several partitions. Returns false if there is none. */
bool cnk_sql_table_moved_keys_warning(const cnk_sql_table *table, char *ret_text, size_t size);

#endif
