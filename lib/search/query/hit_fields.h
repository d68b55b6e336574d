/* A hit's members `fields` and `highlight`. In the job that writes the response. */
#ifndef CNK_QUERY_HIT_FIELDS_H
#define CNK_QUERY_HIT_FIELDS_H

#include "search/query/query.h"

/* Appends those that are asked for and not empty. Errors stay in the writer: ENOMEM, ETOOLARGE. */
void cnk_query_hit_fields_put(cnk_writer *to, query_search *s, const search_hit *hit);

#endif
