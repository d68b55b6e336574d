/* The places where a statement tests values of the type any for equality. There 1 differs from "1", so the statement fails if
 * a place has met both kinds. A field tells that by its traits, at no cost for a row. Other values tell it when they become keys. */
#ifndef CNK_SQL_EQUALITIES_H
#define CNK_SQL_EQUALITIES_H

#include "sql/engine/tree.h"

/* Adds a comparison of one key with others, as in = and IN. The keys have just been made, and may get another argument. */
void cnk_sql_equality_between(sql_tree *t, sql_expr *left, const sql_exprs *right);
/* Adds a key whose values are compared with each other, as in a group or a set. It may get another argument too. */
void cnk_sql_equality_among(sql_tree *t, sql_expr *key);
/* Adds a comparison of two typed values if one is a record's key; see key_formats.h. */
void cnk_sql_equality_of_keys(sql_tree *t, const sql_expr *left, const sql_expr *right);
/* Writes the warning about the first such comparison whose formats differ. `of_all_keys` leaves out topics that also
 * have plain keys. Returns false if there is none. */
bool cnk_sql_key_warning(const sql_catalog *c, bool of_all_keys, char *ret_text, size_t size);
/* Notes a value of the type any. `side` is the fourth argument of SQL_READ_FUNCTION. */
void cnk_sql_equality_note(const sql_catalog *c, size_t side, const cnk_sql_value *value);
/* Writes the sentence about the first place with mixed values. Returns false if there is none. */
bool cnk_sql_equality_warning(const sql_catalog *c, char *ret_text, size_t size);

#endif
