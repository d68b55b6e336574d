/* Warns where an expression has another type or scale than in PostgreSQL, and its use shows that. The typer leaves a doubt
 * on the fields behind it, and their values decide. No expression changes. */
#ifndef CNK_SQL_DOUBTS_H
#define CNK_SQL_DOUBTS_H

#include "sql/engine/tree.h"

/* Among the uses of a field: it has a doubt, so readers look at the shapes of its values. */
enum { SQL_USED_IN_DOUBT = 2 * SQL_USED_BESIDE_DURATION };
/* Among the catalog's differences: a decimal of unknown scale becomes text. */
enum { SQL_DIFFERS_SCALE = SQL_DIFFERENCE_COUNT };

#define SQL_SCALE_WARNING                                                                                              \
    "A computed decimal became text, and may lack digits that PostgreSQL shows, as 72.70 becomes 72.7. Name the "      \
    "digits, as in round(x * 2, 2)."

/* Notes that it matters whether a typed value is a timestamptz or a timestamp. */
void cnk_sql_doubt_zone(sql_tree *t, const sql_expr *e);
/* Does the same for the results of the typed statement. */
void cnk_sql_doubt_results(sql_tree *t);
/* Notes that a typed value is compared with a literal as a timestamptz. */
void cnk_sql_doubt_literal(sql_tree *t, const sql_expr *e, cnk_text literal);
/* Notes that a typed value becomes text in a place where PostgreSQL takes a time too. */
void cnk_sql_doubt_spelling(sql_tree *t, const sql_expr *e);
/* Notes that a typed value becomes text, which shows the scale of a decimal. */
void cnk_sql_doubt_scale(sql_tree *t, const sql_expr *e);
/* Notes that these operands are divided as decimals. */
void cnk_sql_doubt_division(sql_tree *t, const sql_exprs *operands);
/* Notes that a typed value is compared with `other`, or with its own values if that is NULL. */
void cnk_sql_doubt_comparison(sql_tree *t, const sql_expr *e, bool orders_texts, const sql_expr *other);
/* Notes what a call does with its typed arguments, which it reads in these ways. */
void cnk_sql_doubt_call(sql_tree *t, const char *name, const sql_exprs *args, const sql_reading *readings);
/* Notes that a typed value becomes text where PostgreSQL takes no time. */
void cnk_sql_doubt_rewriting(sql_tree *t, const sql_expr *e, bool uses_only_date);

/* Returns the bits for a field's `shapes`, of a value with these traits. Any thread. */
uint32_t cnk_sql_shapes_of(const cnk_sql_value *v, unsigned traits);
/* Returns whether cnk_sql_doubt_spelling has met this field. */
bool cnk_sql_is_spelled(const sql_table *t, const sql_column *c);
/* Writes the warning about the doubts of a field. Returns false if there is none. */
bool cnk_sql_doubt_warning(const sql_catalog *catalog, const sql_table *t, const sql_column *c, char *ret_text,
                           size_t size);

#endif
