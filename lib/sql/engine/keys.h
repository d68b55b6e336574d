/* Keys are values that SQLite's own comparison treats rightly: equal values have equal keys, and these sort as the values do. */
#ifndef CNK_SQL_KEYS_H
#define CNK_SQL_KEYS_H

#include "sql/engine/datum.h"
#include "sql/engine/reading.h"

/* Returns whether the values of the type are their own keys. */
bool cnk_sql_is_own_key(sql_type type);

/* Returns false if a text of the type any is its own key for sure. */
static inline bool cnk_sql_may_be_time(cnk_text text) { return text.len > 10 && text.p[4] == '-' && text.p[7] == '-'; }
/* Returns the key of a text of the type any. It lies in the text or in the room, which is empty. */
cnk_text cnk_sql_key_of_text(cnk_text text, sql_room *room);

/* Replaces a value by its key, which may lie in the room. The room is empty. `use` is SQL_USE_EQUAL or SQL_USE_ORDER.
 * Returns SQL_READ, or SQL_ROUNDED if an integer has no exact key for its order: in the type any one of more than 38 digits,
 * and else one below -2^63 that no double spells. */
sql_outcome cnk_sql_key_make(sql_type type, sql_use use, cnk_sql_value *value, sql_room *room);

/* Appends the key for the order of a JSON text. Lists sort element by element, as arrays do, and all else as jsonb does.
 * With `is_document` they too sort as in jsonb, where the longer list is the greater. */
void cnk_sql_key_add_json(sql_room *room, cnk_text json, bool is_document);

/* Returns the kind of the key of a value of the type any: number, text, json, bytes or interval. Only keys of one kind
 * have an order. */
sql_type cnk_sql_key_kind(const cnk_sql_value *key);

#endif
