/* What is known about a set of JSON values: the schemas that all of them satisfy.
 *
 * A schema with allOf or $ref gives several facts. Leaving a fact out only makes the set larger, so a full list is safe. */
#ifndef CNK_SCHEMA_JSON_FACTS_H
#define CNK_SCHEMA_JSON_FACTS_H

#include "schemas/schema/json_compare.h"

enum { CNK_JSON_FACTS_MAX = 32, CNK_JSON_CHOICES_MAX = 3 };

/* The values match this branch of a oneOf, and so no other. */
typedef struct cnk_json_choice {
    const cnk_json_value *list, *branch;
} cnk_json_choice;

/* Up to its last fact it has no padding, so its bytes can name a claim. */
typedef struct cnk_json_facts {
    const cnk_json_value *reader; /* only in a claim */
    const cnk_json_value *only;   /* the one value, if it is known */
    cnk_json_choice choices[CNK_JSON_CHOICES_MAX];
    uint32_t split_any_of, split_one_of; /* a bit for each fact of which one branch is among the facts */
    uint16_t types;                      /* 0: the set is empty */
    uint16_t count;
    uint16_t is_strict;  /* a default does not stand in for a required property */
    uint16_t is_partial; /* a fact was left out */
    const cnk_json_value *at[CNK_JSON_FACTS_MAX];
} cnk_json_facts;

/* NULL is the schema that accepts everything. */
cnk_json_facts cnk_json_facts_of(cnk_schema_checker *c, const cnk_json_value *schema, bool is_strict);
void cnk_json_facts_add(cnk_schema_checker *c, cnk_json_facts *f, const cnk_json_value *schema);
/* Leaves one value in the set, or none. */
void cnk_json_facts_fix(cnk_schema_checker *c, cnk_json_facts *f, const cnk_json_value *only);
/* Returns the keyword of the first fact that has it. */
const cnk_json_value *cnk_json_facts_keyword(cnk_schema_checker *c, const cnk_json_facts *f, const char *name);
bool cnk_json_facts_require(cnk_schema_checker *c, const cnk_json_facts *f, cnk_text name);

/* The schema for the properties that a schema does not name, and the schemas whose names and patterns count for that. */
typedef struct cnk_json_rest {
    const cnk_json_value *schema; /* NULL: any value */
    cnk_json_facts scope;
    bool is_exact; /* false: it may apply to fewer properties than the scope suggests */
} cnk_json_rest;

cnk_json_rest cnk_json_rest_of(cnk_schema_checker *c, const cnk_json_value *schema);
/* Tells whether a name or a pattern in the scope covers this property. */
cnk_json_match cnk_json_rest_covers(cnk_schema_checker *c, const cnk_json_rest *rest, cnk_text name);
cnk_json_facts cnk_json_facts_of_property(cnk_schema_checker *c, const cnk_json_facts *f, cnk_text name);

/* The schemas of an array's items, in the forms of all drafts. */
typedef struct cnk_json_items {
    const cnk_json_value *next, *rest;
} cnk_json_items;

/* Where unevaluatedItems may not apply to an item, only a reader's does. */
cnk_json_items cnk_json_items_of(cnk_schema_checker *c, const cnk_json_value *schema, bool is_reader);
const cnk_json_value *cnk_json_items_take(cnk_json_items *items);

/* Returns true if it can prove that no value is in both sets. */
bool cnk_json_facts_exclude(cnk_schema_checker *c, const cnk_json_facts *a, const cnk_json_facts *b);

#endif
