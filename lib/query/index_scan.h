/* Lets the index choose the ranges to scan. */
#ifndef CNK_QUERY_INDEX_SCAN_H
#define CNK_QUERY_INDEX_SCAN_H

#include "query/query.h"

void cnk_query_terms_make(query_search *s);
void cnk_query_look_begin(query_search *s, search_target *t);
/* The next window, further back, passing over what the index rules out. False: it is asked first, and the walk goes on then. */
bool cnk_query_window_named(query_search *s, search_target *t);
/* Ranges are left of an answer in which the index has counted. Once they are read, the target moves on to the answer's end. NULL-safe. */
bool cnk_query_is_counting(search_target *t);

#endif
