/* Prints JSON trees without blanks. With `sorted`, the members of objects follow the order of their names. */
#ifndef CNK_SCHEMA_TREE_H
#define CNK_SCHEMA_TREE_H

#include "schemas/schema/walk.h"

void cnk_schema_tree_print(cnk_schema_walk *w, const cnk_json_value *value, bool sorted, cnk_writer *to);

/* Appends an object's members to an open object, except for those in the blank-separated list. */
void cnk_schema_tree_print_members(cnk_schema_walk *w, const cnk_json_value *object, const char *except, bool sorted,
                                   cnk_writer *to);

#endif
