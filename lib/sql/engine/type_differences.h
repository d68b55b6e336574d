/* The typer's steps for arrays, and for the warnings of differences.h. They take typed expressions, unless a name says "bound". */
#ifndef CNK_SQL_TYPE_DIFFERENCES_H
#define CNK_SQL_TYPE_DIFFERENCES_H

#include "sql/engine/typer.h"

/* ---- type_sorts.c ------------------------------------------------------------------------------------------------------- */

/* Lets the ORDER BY of a typed query warn if its order of NULL matters. */
void cnk_sql_watch_query_order(sql_tree *t, sql_query *q);
/* Does the same for a window of the SELECT. */
void cnk_sql_watch_window_order(sql_tree *t, const sql_select *s, sql_expr *window);

/* Returns whether a term of ORDER BY puts NULL before all values. */
static inline bool cnk_sql_sorts_nulls_first(const sql_expr *term) {
    return term->nulls ? term->nulls == SQL_NULLS_FIRST : !term->is_descending;
}

/* ---- type_differences.c ------------------------------------------------------------------------------------------------- */

/* Prepares the operands of a comparison: reads an array's literal, and watches a value of ->>. */
void cnk_sql_prepare_operands(const sql_typing *in, const char *op, sql_expr **left, sql_expr **right);
/* Watches those of the values that come from ->>. They are ordered among each other. */
void cnk_sql_watch_extracted(const sql_typing *in, const sql_exprs *values);
/* Returns the value of a cast to text, watched if PostgreSQL may spell it differently. */
sql_expr *cnk_sql_watch_spelling(const sql_typing *in, sql_expr *value);
/* Returns the JSON that a function of FROM takes apart, watched for long fractions and further dimensions. */
sql_expr *cnk_sql_watch_elements(const sql_typing *in, const sql_from *f, sql_expr *value);
/* Watches the arguments of a call. */
void cnk_sql_watch_arguments(const sql_typing *in, const sql_expr *bound, const sql_exprs *args);
/* Returns whether arithmetic on the values would be whole if fields were PostgreSQL's integers, but is decimal here. */
bool cnk_sql_are_whole_sums(sql_tree *t, const sql_exprs *values);
/* Gives a call the sense by which later steps notice a difference. Returns it, watched if it may show one itself. */
sql_expr *cnk_sql_watch_result(const sql_typing *in, const char *name, sql_expr *call, bool takes_whole_sums);

/* ---- type_arrays.c ------------------------------------------------------------------------------------------------------ */

/* Returns a literal like '{a,b}' as an array, if the other operand is one. Returns any other expression as it is. */
sql_expr *cnk_sql_beside_array(const sql_typing *in, sql_expr *e, sql_expr *other, bool is_compared);
/* Does the same for the branches of CASE, coalesce() or UNION. */
void cnk_sql_among_arrays(const sql_typing *in, const sql_exprs *branches);
/* Returns the call if it is an operator on arrays. Otherwise returns NULL, and may have prepared the arguments. */
sql_expr *cnk_sql_array_call(const sql_typing *in, const char *name, const sql_exprs *args);

/* ---- traits.c ----------------------------------------------------------------------------------------------------------- */

/* Returns whether a field that the value comes from has shown one of the traits so far. It makes no guess. */
bool cnk_sql_has_shown(sql_tree *t, const sql_expr *e, unsigned traits);
/* Lets the statement warn about lists if a record has one of the traits in these fields. With `refutes`, such a record lets
 * the statement begin again instead, if it can. */
void cnk_sql_doubt_lists(sql_tree *t, const sql_expr *e, unsigned traits, bool refutes);

#endif
