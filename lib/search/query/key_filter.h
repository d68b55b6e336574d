/* Finds the keys of a partition that may repeat, and their places, in 6 bytes for each key. It misses no repeated key, and suspects about
 * one other key in a million. One thread at a time. */
#ifndef CNK_QUERY_KEY_FILTER_H
#define CNK_QUERY_KEY_FILTER_H

#include "search/query/query.h"

/* Returns the slots for a partition with so many offsets. */
size_t cnk_query_filter_slots(uint64_t offsets);
/* Begins to load the key's slot into the processor's cache. */
void cnk_query_filter_prefetch(const search_filter *filter, cnk_text key);
/* Adds a key that stands in this zone. A repetition marks that zone, and the first one also marks the zone of the key's first record.
 * Returns 0, or ETOOLARGE if the filter is full. */
int cnk_query_filter_add(search_filter *filter, cnk_text key, uint32_t zone);
/* Returns whether a key that was added may have been added twice. */
bool cnk_query_filter_repeats(const search_filter *filter, cnk_text key);

#endif
