/* Finds where the words of a query stand in a value.  Negated conditions mark nothing. Any thread. */
#ifndef CNK_SEARCH_HIGHLIGHT_H
#define CNK_SEARCH_HIGHLIGHT_H

#include "search/match/search.h"

typedef enum cnk_highlight_part {
    CNK_HIGHLIGHT_ANY, /* every condition counts, whatever its field */
    CNK_HIGHLIGHT_KEY,
    CNK_HIGHLIGHT_VALUE,
    CNK_HIGHLIGHT_HEADER
} cnk_highlight_part;

/* Sets marks[i] to 1 where byte i of the text belongs to a match, and else to 0. Returns 0 or ENOMEM. */
int cnk_highlight_mark(const cnk_query *query, cnk_matcher *matcher, cnk_highlight_part part, cnk_text path,
                       cnk_text text, uint8_t *marks);

#endif
