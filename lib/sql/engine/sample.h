/* Reads a table only to learn which fields it has. */
#ifndef CNK_SQL_SAMPLE_H
#define CNK_SQL_SAMPLE_H

#include "sql/engine/catalog.h"

/* Reads the newest records of a new table, or asks the host for its fields. */
bool cnk_sql_sample(sql_budget *b, sql_table *t);
/* Does the same for a statement with types, and finds the types of the fields. */
bool cnk_sql_sample_declared(const sql_catalog *c, sql_table *t);
/* Reads the table until a record refutes a guess, which fails. At the end, the watched fields are known to be absent. */
bool cnk_sql_survey(sql_budget *b, sql_table *t);
/* Learns the format of _decoded_key, which the table's first sample leaves out. */
void cnk_sql_sample_decoded_keys(sql_budget *b, sql_table *t);
/* Returns the host's description of a topic that exists; zeros if it gives none. */
cnk_sql_topic cnk_sql_topic_named(const sql_budget *b, const char *name);

struct sql_tree;
/* Returns whether a parsed statement means the same, whatever its topic's sample has. */
bool cnk_sql_sample_is_needless(struct sql_tree *t);

#endif
