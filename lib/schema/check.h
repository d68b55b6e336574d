/* The state of a compatibility check: its reasons, and the pairs of types that it has seen.
 *
 * No format tries alternatives, so each reason counts for the whole check, and a pair needs only one visit. */
#ifndef CNK_SCHEMA_CHECK_H
#define CNK_SCHEMA_CHECK_H

#include "schema/walk.h"

typedef struct cnk_schema_checker {
    cnk_schema_walk walk;
    cnk_map seen;
    cnk_writer *reasons; /* may be NULL */
    int count;
} cnk_schema_checker;

/* Returns true once for each pair, unless the check has failed. */
bool cnk_schema_first_visit(cnk_schema_checker *c, const void *reader, const void *writer);
/* Adds a reason at the walk's place. */
void cnk_schema_reason(cnk_schema_checker *c, const char *kind, const char *format, ...) CHRONIK_PRINTF(3, 4);

#endif
