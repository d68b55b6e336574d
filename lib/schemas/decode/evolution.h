/* Compares the schemas of records with the latest version of their subject (U14). The decoder's thread. */
#ifndef CNK_DECODE_EVOLUTION_H
#define CNK_DECODE_EVOLUTION_H

#include "schemas/decode/schemas.h"

#define CNK_DECODE_READER_OPTION "sql.reader.schema"

/* Returns whether the topic's option sql.reader.schema is "latest". Any thread. */
bool cnk_decode_reads_latest(const cnk_meta_topic *topic);
/* Compares a new entry as s->evolution asks, and resolves it. It has the errors of cnk_decode_schemas_get. */
int cnk_decode_evolution_compare(cnk_decode_schemas *s, cnk_decode_entry *entry);

/* Returns the nth path that a statement reads of a key or value. "": all of it. NULL: there are no more. */
typedef const char *cnk_decode_paths(void *arg, unsigned part, size_t n);
/* Writes s->version_note if the latest version changes a path in the records so far. Returns 0 or ENOMEM. */
int cnk_decode_evolution_note(cnk_decode_schemas *s, cnk_decode_paths *paths, void *arg);

#endif
