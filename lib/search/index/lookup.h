/* Looks a query's words up in a split's dictionary. */
#ifndef CNK_INDEX_LOOKUP_H
#define CNK_INDEX_LOOKUP_H

#include "search/index/finder.h"

/* Fills the finder's leaves and its tree. False: an error. */
bool cnk_lookup_query(finder *f);
postings *cnk_lookup_mark(finder *f, index_mark mark);                  /* which the split has. NULL: an error */
bool cnk_lookup_has_field(const cnk_split *s, const search_leaf *leaf); /* false: no record of the split meets it */

#endif
