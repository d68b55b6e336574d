/* Tells whether a record matches its schema, and names the field that does not.
 *
 * A validator is immutable, and its reference count is atomic: any threads may use it at once. */
#ifndef CNK_SCHEMA_VALIDATE_H
#define CNK_SCHEMA_VALIDATE_H

#include "schemas/schema/schema.h"

typedef struct cnk_schema_validator cnk_schema_validator;

/* Makes a validator, which keeps the schema alive. It compiles patterns, so it belongs in a job. Returns 0 or
 * ENOMEM. */
int cnk_schema_validator_new(const cnk_schema *schema, cnk_schema_validator **ret_validator);
/* Takes a reference, and returns the validator. NULL-safe. */
cnk_schema_validator *cnk_schema_validator_ref(cnk_schema_validator *validator);
/* Gives a reference back; the last one frees the validator. NULL-safe. */
void cnk_schema_validator_unref(cnk_schema_validator *validator);
/* Returns the validator's schema, borrowed. */
const cnk_schema *cnk_schema_validator_schema(const cnk_schema_validator *validator);

/* Checks a record, and adds its work to *steps. `message` and `data` are as for cnk_schema_json. Returns 0, ENOMEM, or
 * an error with a message: EINVAL if the record does not match, EUNSUPPORTED if it meets a keyword that cannot be
 * checked, ETOOLARGE if the record or the work exceeds a limit. */
int cnk_schema_validate(const cnk_schema_validator *validator, const char *message, cnk_text data, uint64_t *steps,
                        chronik_error *err);

/* Returns whether RecordNameStrategy gives the schema this name: Avro's full name, the title of a JSON Schema, or the
 * full name of any message in a Protobuf file. */
bool cnk_schema_has_name(const cnk_schema *schema, const char *name);

#endif
