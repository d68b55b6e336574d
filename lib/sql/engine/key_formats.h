/* A record's key is compared as its bytes, so {"id":1} and a binary 1 equal neither 1 nor each other. Readers note the
 * formats of keys, and a comparison warns if its sides have different ones. */
#ifndef CNK_SQL_KEY_FORMATS_H
#define CNK_SQL_KEY_FORMATS_H

#include "sql/engine/table.h"

/* Widens a range by another. */
static inline void cnk_sql_key_formats_merge(sql_key_formats *to, sql_key_formats from) {
    if (from.low && (!to->low || from.low < to->low)) to->low = from.low;
    if (from.high > to->high) to->high = from.high;
}

/* Adds the format of a key, which may be NULL. Any thread. */
void cnk_sql_key_formats_add(sql_key_formats *to, const cnk_sql_value *key);
/* Returns whether some key is no plain text. */
bool cnk_sql_keys_are_encoded(sql_key_formats keys);
/* Returns the end of a warning with a comparison that works, or NULL if the keys can match the other values. */
const char *cnk_sql_key_formats_advice(sql_key_formats keys, sql_key_formats others);
/* Returns whether there are keys, and none is a plain text. */
bool cnk_sql_all_keys_are_encoded(sql_key_formats keys);
/* Returns whether the key begins with a schema id. */
bool cnk_sql_key_has_schema(const cnk_sql_value *key);

#endif
