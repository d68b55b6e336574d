/* A sorted index of names: the fields of a record, the symbols of an enum, or the members of an object. */
#ifndef CNK_SCHEMA_NAMES_H
#define CNK_SCHEMA_NAMES_H

#include "schemas/schema/walk.h"

typedef struct cnk_schema_name {
    cnk_text name;
    const void *item;
    size_t position; /* in the order of adding */
} cnk_schema_name;

typedef struct cnk_schema_names {
    cnk_schema_name *entries;
    size_t count;
} cnk_schema_names;

bool cnk_schema_names_init(cnk_schema_walk *w, cnk_schema_names *names, size_t capacity);
void cnk_schema_names_add(cnk_schema_names *names, cnk_text name, const void *item);
/* Sorts stably. Returns a name that occurs twice, or NULL. */
const char *cnk_schema_names_sort(cnk_schema_names *names);
const cnk_schema_name *cnk_schema_names_find(const cnk_schema_names *names, cnk_text name);

/* Indexes the members of an object, or the texts of an array. For NULL or another value the index is empty. */
cnk_schema_names cnk_schema_names_of(cnk_schema_walk *w, const cnk_json_value *container);

/* Returns an object's members by the positions of their names, for cnk_free. An unknown or repeated member fails.
 * `is_alias`, unless NULL, tells whether an item also goes by a name that `names` lacks. The caller reads the other members
 * that have an @. */
const cnk_json_value **cnk_schema_names_match(cnk_schema_walk *w, const cnk_schema_names *names,
                                              const cnk_json_value *object,
                                              bool (*is_alias)(const void *item, cnk_text name));
/* Returns the first such member from `member` on, or NULL. It refuses "@lost" itself. */
const cnk_json_value *cnk_schema_next_annotation(cnk_schema_walk *w, const cnk_schema_names *names,
                                                 const cnk_json_value *member);
bool cnk_schema_no_field(cnk_schema_walk *w, const cnk_json_value *member); /* fails */

bool cnk_schema_name_in(cnk_text name, const char *words); /* the words are separated by blanks */

#endif
