/* Functions on texts in place of SQLite's, whose time is the product of their arguments' lengths and which no deadline stops.
 * These are linear, or count their work. */
#ifndef CNK_SQL_STRINGS_H
#define CNK_SQL_STRINGS_H

#include "sql/engine/budget.h"

enum { SQL_TRIM_LEFT = 1, SQL_TRIM_RIGHT = 2, SQL_NO_ESCAPE = -1 };

size_t cnk_sql_characters(cnk_text text);
int32_t cnk_sql_first_character(cnk_text text); /* which is not empty */
cnk_text cnk_sql_trim(sql_budget *b, cnk_text text, cnk_text set, int sides);
/* Stops once the result is longer than CNK_SQL_VALUE_MAX. `old` is not empty. */
bool cnk_sql_replace(sql_budget *b, cnk_text text, cnk_text old, cnk_text with, sql_buffer *to);
/* Returns the character in upper or lower case, or itself if it has no such form. */
int32_t cnk_sql_case_of(int32_t character, bool is_upper);
/* The letters whose case does not matter. */
typedef enum sql_folding { SQL_FOLD_NONE, SQL_FOLD_ASCII, SQL_FOLD_ALL } sql_folding;
bool cnk_sql_like(sql_budget *b, cnk_text text, cnk_text pattern, int32_t escape, sql_folding folding);
bool cnk_sql_glob(sql_budget *b, cnk_text text, cnk_text pattern);

#endif
