/* The state of a compatibility check: its reasons, and the claims that it has seen.
 *
 * A claim says that a reader's type takes a writer's. It counts as true from its first visit on, so recursive types end.
 * JSON Schema also tries alternatives. An attempt that fails takes its claims back, since they may rest on a false one. */
#ifndef CNK_SCHEMA_CHECK_H
#define CNK_SCHEMA_CHECK_H

#include "schemas/schema/walk.h"

typedef struct cnk_schema_claim cnk_schema_claim;

typedef struct cnk_schema_checker {
    cnk_schema_walk walk;
    cnk_map seen, indexes;
    cnk_schema_claim *newest; /* of those that count as true */
    cnk_writer *reasons;      /* may be NULL */
    int count;
    unsigned attempts; /* that are under way */
} cnk_schema_checker;

/* Returns true once for each pair, unless the check has failed. */
bool cnk_schema_first_visit(cnk_schema_checker *c, const void *reader, const void *writer);
/* Adds a reason at the walk's place. */
void cnk_schema_reason(cnk_schema_checker *c, const char *kind, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Returns false once more work cannot change the result. */
static inline bool cnk_schema_goes_on(const cnk_schema_checker *c) {
    return !c->walk.rc && c->count < (c->attempts ? 1 : CNK_SCHEMA_REASONS_MAX);
}

/* Returns NULL if the claim with these bytes needs no visit. If it is known to be false, that fails the attempt. */
cnk_schema_claim *cnk_schema_claim_begin(cnk_schema_checker *c, const void *key, size_t len);
void cnk_schema_claim_end(cnk_schema_checker *c, cnk_schema_claim *claim);

typedef struct cnk_schema_attempt {
    cnk_schema_claim *newest;
    int count;
} cnk_schema_attempt;

/* Reasons between these two calls are dropped. The second returns whether there was none. */
cnk_schema_attempt cnk_schema_attempt_begin(cnk_schema_checker *c);
bool cnk_schema_attempt_end(cnk_schema_checker *c, cnk_schema_attempt attempt);

#endif
