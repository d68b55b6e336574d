/* The typer's steps for arrays, and for the cases of differences.h. They take typed expressions, unless a name says "bound". */
#ifndef CNK_SQL_TYPE_DIFFERENCES_H
#define CNK_SQL_TYPE_DIFFERENCES_H

#include "sql/engine/typer.h"

/* ---- type_differences.c ------------------------------------------------------------------------------------------------- */

/* Returns the value of a cast to text, watched if PostgreSQL may spell it differently. */
sql_expr *cnk_sql_watch_spelling(const sql_typing *in, sql_expr *value);
/* Returns the JSON that a function of FROM takes apart, watched for long fractions and further dimensions. */
sql_expr *cnk_sql_watch_elements(const sql_typing *in, const sql_from *f, sql_expr *value);
/* Watches the arguments of a call. */
void cnk_sql_watch_arguments(const sql_typing *in, const sql_expr *bound, const sql_exprs *args);

/* ---- type_arrays.c ------------------------------------------------------------------------------------------------------ */

/* Returns a literal like '{a,b}' as an array, if the other operand is one. Returns any other expression as it is. */
sql_expr *cnk_sql_beside_array(const sql_typing *in, sql_expr *e, sql_expr *other, bool is_compared);
/* Does so for both operands of a comparison. */
void cnk_sql_prepare_operands(const sql_typing *in, sql_expr **left, sql_expr **right);
/* Does the same for the branches of CASE, coalesce() or UNION. */
void cnk_sql_among_arrays(const sql_typing *in, const sql_exprs *branches);
/* Returns the call if it is an operator on arrays. Otherwise returns NULL, and may have prepared the arguments. */
sql_expr *cnk_sql_array_call(const sql_typing *in, const char *name, const sql_exprs *args);

/* ---- traits.c ----------------------------------------------------------------------------------------------------------- */

/* Returns whether a field that the value comes from has shown one of the traits so far. It makes no guess. */
bool cnk_sql_has_shown(sql_tree *t, const sql_expr *e, unsigned traits);
/* Lets the statement fail if a record has one of the traits in these fields. With `refutes`, such a record lets
 * the statement begin again instead, if it can. */
void cnk_sql_doubt_lists(sql_tree *t, const sql_expr *e, unsigned traits, bool refutes);

#endif
