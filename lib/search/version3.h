/* Splits of version 3 have other terms than tokens.h describes. They cut numbers into words, lack names and binary keys, and join a word to a
 * colour or a variation selector before it. A split cannot tell whether it has such records, so it says nothing certain about any word. */
#ifndef CNK_SEARCH_VERSION3_H
#define CNK_SEARCH_VERSION3_H

#include "search/search.h"

/* Does such a split give the answer of a scan? If not, its range has to be scanned. `aggs` and `order` may be NULL. */
bool cnk_version3_decides(const cnk_query *query, const cnk_aggs *aggs, const cnk_order *order, bool by_score);

#endif
