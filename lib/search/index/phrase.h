/* Finds phrases by the positions of their words. */
#ifndef CNK_INDEX_PHRASE_H
#define CNK_INDEX_PHRASE_H

#include "search/index/finder.h"

/* How often a row of the run at hand has the phrase, which may be one word. Falling rows are the fastest. */
uint32_t cnk_phrase_times(finder *f, const found_option *phrase, uint32_t row);
/* Removes the rows that lack the phrase. */
void cnk_phrase_filter(finder *f, const found_option *phrase, uint64_t *rows);

#endif
