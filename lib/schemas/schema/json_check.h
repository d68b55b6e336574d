/* The parts of the compatibility check of JSON Schemas. Each takes one schema of the reader, and the facts about the
 * writer's values. It adds a reason unless it can prove that its keywords accept all these values. */
#ifndef CNK_SCHEMA_JSON_CHECK_H
#define CNK_SCHEMA_JSON_CHECK_H

#include "schemas/schema/json_facts.h"

/* Checks a whole schema. `place` may be NULL. */
typedef void cnk_json_checker(cnk_schema_checker *c, const char *place, const cnk_json_value *reader,
                              const cnk_json_facts *f);

void cnk_json_check_object(cnk_schema_checker *c, cnk_json_checker *check, const cnk_json_value *reader,
                           const cnk_json_facts *f);
void cnk_json_check_array(cnk_schema_checker *c, cnk_json_checker *check, const cnk_json_value *reader,
                          const cnk_json_facts *f);

#endif
