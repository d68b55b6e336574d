/* The column _value has the stored bytes, also of Avro and Protobuf. MATCH on it reads SQL_SEARCHED in its place. Other
 * operators that expect text or JSON would see the bytes, which is a flaw (flaws.h). */
#ifndef CNK_SQL_ENCODED_H
#define CNK_SQL_ENCODED_H

#include "sql/engine/tree.h"

/* Redirects each MATCH of a bound statement, and sets `reads_key_as_text` and `reads_value_as_text` in its tables. */
bool cnk_sql_encoded_rewrite(sql_tree *t);

/* These three run on any thread. `decoded` is as in cnk_sql_reader_add. */

/* Returns whether a schema has turned the stored value into JSON. JSON behind a schema's id does not count. */
bool cnk_sql_is_encoded(const cnk_record *record, const cnk_record *decoded);
/* Makes the value of SQL_SEARCHED, which may point into `room`. Returns false without memory. */
bool cnk_sql_searched_make(const cnk_record *record, const cnk_record *decoded, sql_buffer *room, cnk_sql_value *ret);
/* Returns 1 if an operand of MATCH meets the query, 0 or ENOMEM. */
int cnk_sql_searched_match(const cnk_query *query, cnk_matcher *matcher, cnk_text operand);

#endif
