/* Compares the schemas of records with the latest version of their subject (U14). The decoder's thread. */
#ifndef CNK_DECODE_EVOLUTION_H
#define CNK_DECODE_EVOLUTION_H

#include "schemas/decode/schemas.h"

#define CNK_DECODE_READER_OPTION "sql.reader.schema"

/* Returns whether the topic's option sql.reader.schema is "latest", which is the default. Any thread; NULL-safe. */
bool cnk_decode_reads_latest(const cnk_meta_topic *topic);
/* Compares a new entry as s->evolution asks, and resolves it. It has the errors of cnk_decode_schemas_get. */
int cnk_decode_evolution_compare(cnk_decode_schemas *s, cnk_decode_entry *entry);

/* Writes s->version_note if the latest version changes one of s->paths in the records so far. Returns 0 or ENOMEM. */
int cnk_decode_evolution_note(cnk_decode_schemas *s);

#endif
