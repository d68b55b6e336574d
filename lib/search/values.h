/* The values of a record: what queries judge (match.c), and what the index takes its words from (run.c). */
#ifndef CNK_SEARCH_VALUES_H
#define CNK_SEARCH_VALUES_H

#include "base/mem.h"
#include "search/query.h"

typedef struct search_walk search_walk;
struct search_walk {
    /* `piece`: a text within bytes that have been given whole before. */
    void (*value)(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece);
    /* Are the pieces wanted of bytes that are no text? NULL: never. */
    bool (*goes_into)(search_walk *w, search_part part, cnk_text path, cnk_text value);
    /* Values of JSON follow; or they have been none, for the text is not JSON, and comes as a whole. NULL: does not matter. */
    void (*json)(search_walk *w, bool begins);
    cnk_matcher *m; /* its memory */
    int error;
};

void cnk_search_walk_key(search_walk *w, const cnk_record *record);
void cnk_search_walk_headers(search_walk *w, const cnk_record *record);
void cnk_search_walk_value(search_walk *w, const cnk_record *record);
void cnk_search_walk_known(search_walk *w, const cnk_values *known); /* NULL-safe */

bool cnk_search_reserve(struct cnk_matcher_text *text, size_t size); /* false: no memory */

#endif
