/* Lists the fields that records have. */
#ifndef CNK_QUERY_MAPPING_H
#define CNK_QUERY_MAPPING_H

#include "search/query/query.h"

void cnk_query_fields_put(query_search *s, cnk_writer *w);
void cnk_query_field_caps_put(query_search *s, cnk_writer *w); /* the members `indices` and `fields` */

#endif
