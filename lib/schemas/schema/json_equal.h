/* JSON values as JSON Schema compares them. Numbers are exact: 1.0 equals 1, and 0.3 is a multiple of 0.1. */
#ifndef CNK_SCHEMA_JSON_EQUAL_H
#define CNK_SCHEMA_JSON_EQUAL_H

#include "schemas/schema/walk.h"

/* These take the texts of numbers. */
int cnk_json_number_compare(cnk_text left, cnk_text right);
bool cnk_json_number_is_integer(cnk_text number);
/* Returns 1 or 0; or -1 if the divisor is 0 or has more than 18 digits. */
int cnk_json_number_is_multiple(cnk_text number, cnk_text divisor);

/* Returns the member with this name, or NULL. */
const cnk_json_value *cnk_json_lookup(cnk_schema_walk *w, const cnk_json_value *object, cnk_text name);
bool cnk_json_values_equal(cnk_schema_walk *w, const cnk_json_value *left, const cnk_json_value *right);
bool cnk_json_has_duplicates(cnk_schema_walk *w, const cnk_json_value *array);

#endif
