/* Kafka Connect's JsonConverter writes {"schema": ..., "payload": ...}, with decimals in base64. The statement's thread. */
#ifndef CNK_SQL_ENVELOPE_H
#define CNK_SQL_ENVELOPE_H

#include "sql/engine/table.h"

/* Returns whether the JSON begins as such an envelope does. */
bool cnk_sql_is_envelope(cnk_text json);
/* Lists the decimals that a sampled value declares, unless an earlier value has declared some. */
void cnk_sql_envelope_sample(sql_budget *b, sql_table *t, cnk_text json);
/* Returns whether the path is in that list. */
bool cnk_sql_envelope_has_decimal(const sql_table *t, const char *path);

#endif
