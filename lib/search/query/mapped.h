/* Applies the mappings that a search's topics were made with to the names in its request. Below /_documents only. Shard 0's thread. */
#ifndef CNK_QUERY_MAPPED_H
#define CNK_QUERY_MAPPED_H

#include "search/query/query.h"

/* All return 0, ENOMEM, or EINVAL with a sentence. New names live in the search's arena, and end with a NUL. */

/* Adds a topic of the search. `mappings` is empty if it has none. */
int cnk_query_mapped_add(query_search *s, cnk_text topic, cnk_text mappings, chronik_error *err);
int cnk_query_mapped_name(query_search *s, cnk_text *name, chronik_error *err);
int cnk_query_mapped_string(query_search *s, cnk_text *text, chronik_error *err); /* the fields in a query_string */
int cnk_query_mapped_body(query_search *s, const cnk_json_value *body, chronik_error *err); /* changes its members */
int cnk_query_mapped_shown(const query_search *s, const search_pattern *list, chronik_error *err);

#endif
