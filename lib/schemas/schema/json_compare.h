/* Compares the values and the texts of JSON Schemas, and finds their members. All work counts as the check's steps. */
#ifndef CNK_SCHEMA_JSON_COMPARE_H
#define CNK_SCHEMA_JSON_COMPARE_H

#include "schemas/schema/json_schema.h"

enum { CNK_JSON_MEMBER_STEPS = 4 };

static inline const cnk_json_value *cnk_json_first_of(const cnk_json_value *v, cnk_json_type type) {
    return v && v->type == type ? v->first : NULL;
}

/* Returns an object's member with this name, or an array's element with this text. The container may be NULL. */
const cnk_json_value *cnk_json_find(cnk_schema_checker *c, const cnk_json_value *container, cnk_text name);
static inline const cnk_json_value *cnk_json_keyword(cnk_schema_checker *c, const cnk_json_value *schema,
                                                     const char *name) {
    return cnk_json_first_of(schema, CNK_JSON_OBJECT) ? cnk_json_find(c, schema, cnk_text_of(name)) : NULL;
}

/* These two return false unless both values are numbers. */
bool cnk_json_at_most(cnk_schema_checker *c, const cnk_json_value *a, const cnk_json_value *b);
bool cnk_json_divides(const cnk_json_value *divisor, const cnk_json_value *multiple);

bool cnk_json_equal(cnk_schema_checker *c, const cnk_json_value *a, const cnk_json_value *b);
bool cnk_json_contains(cnk_schema_checker *c, const cnk_json_value *array, const cnk_json_value *wanted);

/* Counts the keywords that restrict values. NULL and true have none, and false has one. */
size_t cnk_json_restrictions(cnk_schema_checker *c, const cnk_json_value *schema);
/* Replaces a schema that is only a $ref by its target. */
const cnk_json_value *cnk_json_resolved(cnk_schema_checker *c, const cnk_json_value *schema);
/* Returns whether two schemas differ only in annotations, and in the order of members. It follows each $ref. */
bool cnk_json_same_schema(cnk_schema_checker *c, const cnk_json_value *a, const cnk_json_value *b);
/* The same for two values of one keyword. Either may be NULL. */
bool cnk_json_same_keyword(cnk_schema_checker *c, const cnk_json_value *a, const cnk_json_value *b);

typedef enum cnk_json_match { CNK_JSON_MISSES, CNK_JSON_MAY_MATCH, CNK_JSON_MATCHES } cnk_json_match;
/* A pattern that base/regex.h cannot read may match any name. */
cnk_json_match cnk_json_pattern_match(cnk_schema_checker *c, cnk_text pattern, cnk_text name);

#endif
