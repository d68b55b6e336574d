/* A short fraction of a record is a double inside SQLite. Where a statement only passes it on, to a result, a text or JSON, these
 * functions give it as a blob with the record's digits instead. Nothing may compare such a blob, or compute with it. */
#ifndef CNK_SQL_DIGITS_H
#define CNK_SQL_DIGITS_H

#include "sql/engine/typer.h"

/* Returns false for a view that is not strict, since it must write the same bytes in every release. */
static inline bool cnk_sql_keeps_digits(const sql_tree *t) { return !t->request->for_view || t->request->is_strict; }

/* Returns a typed expression with its digits, to become text. Where they are lost, a fraction fails a checked statement. */
sql_expr *cnk_sql_digits_for_text(const sql_typing *in, sql_expr *e);
/* Gives their digits to the arguments of a new call, if it builds JSON or joins two fields. */
void cnk_sql_digits_for_call(const sql_typing *in, sql_expr *call);
/* Gives the results of the typed statement their records' spelling: guessed times, and with `shows_digits` fractions. */
void cnk_sql_digits_for_results(sql_tree *t);

#endif
