/* A sample may guess, but only records decide.
 *
 * The binder reads a table's facts, and sets a watch for each field that would have changed its choice. Readers report such fields
 * as news. News become facts, and if they refute a guess, the statement is bound and run again. */
#ifndef CNK_SQL_GUESS_H
#define CNK_SQL_GUESS_H

#include "sql/engine/table.h"

const sql_fact *cnk_sql_fact_of(const sql_table *t, cnk_text path); /* NULL: nothing is known */
bool cnk_sql_has_field(const sql_table *t, const char *path);       /* in exactly this spelling */
/* Notes a top-level field for `*`. Returns NULL if `*` has no room for it, and after an error. */
sql_fact *cnk_sql_fact_show(sql_budget *b, sql_table *t, cnk_text path);
const sql_fact *cnk_sql_fact_add_traits(sql_budget *b, sql_table *t, const char *path,
                                        uint16_t traits); /* NULL: an error */

bool cnk_sql_watch_add(sql_budget *b, sql_table *t, sql_watch watch);       /* borrows the name for this run */
bool cnk_sql_is_watched(const sql_table *t, cnk_text path, bool is_nested); /* on any thread */
/* Returns false if a search for this field could skip the records that would refute a guess. The first record that settles the
 * guess then begins a new run, which may search. */
bool cnk_sql_allow_search(sql_table *t, cnk_text path);
bool cnk_sql_needs_survey(const sql_table *t);

/* Takes the news of a piece, and sets the table's `refuter`. Returns false after an error. */
bool cnk_sql_guesses_learn(sql_budget *b, sql_table *t, const cnk_sql_piece *piece);
/* Ends this run for the table's `refuter`. */
void cnk_sql_guesses_fail(sql_budget *b, sql_table *t);
/* The whole table was read, so the fields that had to be decided are absent. */
bool cnk_sql_guesses_end(sql_budget *b, sql_table *t);

#endif
