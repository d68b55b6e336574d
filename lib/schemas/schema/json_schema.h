/* JSON Schema, from draft 4 to 2020-12. The model of a schema is its JSON tree. */
#ifndef CNK_SCHEMA_JSON_SCHEMA_H
#define CNK_SCHEMA_JSON_SCHEMA_H

#include "schemas/schema/check.h"
#include "schemas/schema/output.h"
#include "schemas/schema/parsed.h"

/* The bits of cnk_json_schema_types. */
enum {
    CNK_JSON_INTEGERS = 1,
    CNK_JSON_NUMBERS = 3,
    CNK_JSON_STRINGS = 4,
    CNK_JSON_BOOLEANS = 8,
    CNK_JSON_NULLS = 16,
    CNK_JSON_ARRAYS = 32,
    CNK_JSON_OBJECTS = 64,
    CNK_JSON_ALL_TYPES = 127
};

typedef enum cnk_json_schema_shape {
    CNK_JSON_SCHEMA_VALUE,
    CNK_JSON_SCHEMA_NUMBER,
    CNK_JSON_SCHEMA_STRING,
    CNK_JSON_SCHEMA_ARRAY,
    CNK_JSON_SCHEMA_TYPES,
    CNK_JSON_SCHEMA_SCHEMAS, /* a schema, or an array of schemas */
    CNK_JSON_SCHEMA_NAMED    /* an object of schemas */
} cnk_json_schema_shape;

/* How a reader's keyword may differ from the writer's. */
typedef enum cnk_json_schema_rule {
    CNK_JSON_SCHEMA_FREE,    /* it restricts no value */
    CNK_JSON_SCHEMA_SPECIAL, /* it has its own check */
    CNK_JSON_SCHEMA_LOWER,   /* it may fall, or be dropped */
    CNK_JSON_SCHEMA_UPPER,   /* it may rise, or be dropped */
    CNK_JSON_SCHEMA_DIVISOR, /* it may become a divisor of the writer's */
    CNK_JSON_SCHEMA_WIDER,   /* its schema may accept more */
    CNK_JSON_SCHEMA_NARROWER,
    CNK_JSON_SCHEMA_CONTAINS, /* these three have a rule each */
    CNK_JSON_SCHEMA_DEPENDENCIES,
    CNK_JSON_SCHEMA_CONDITION,
    CNK_JSON_SCHEMA_DROPPABLE
} cnk_json_schema_rule;

typedef struct cnk_json_schema_keyword {
    const char *name;
    cnk_json_schema_shape shape;
    cnk_json_schema_rule rule;
    unsigned types; /* of the values that it restricts */
} cnk_json_schema_keyword;

const cnk_json_schema_keyword *cnk_json_schema_keyword_of(const cnk_json_value *member); /* NULL: an annotation */
/* Returns a bit for each type that the value of "type" allows: all for NULL, and 0 for an invalid value. */
unsigned cnk_json_schema_types(const cnk_json_value *type);

/* Returns the target of a $ref, or NULL. The parser keeps it in the string's unused member `first`. */
static inline const cnk_json_value *cnk_json_schema_target(const cnk_json_value *ref) {
    return ref && ref->type == CNK_JSON_STRING ? ref->first : NULL;
}

void cnk_json_schema_parse(cnk_schema_walk *w, cnk_schema *schema, cnk_text text);
void cnk_json_schema_check(cnk_schema_checker *c, const cnk_json_value *reader, const cnk_json_value *writer);
/* Copies a record, if it is JSON. */
void cnk_json_schema_decode(cnk_schema_output *o, const void *data, size_t len);

#endif
