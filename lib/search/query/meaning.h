/* What the name of a field means by a topic's mapping. */
#ifndef CNK_QUERY_MEANING_H
#define CNK_QUERY_MEANING_H

#include "search/query/query.h"

#define KEYWORD ".keyword"

typedef struct search_mapping {
    cnk_text topic, text;
    const cnk_json_value *tree; /* NULL: it changes no name */
    struct search_mapping *next;
} search_mapping;

typedef struct meaning {
    size_t len; /* so much of the name is the field's path */
    bool whole;
} meaning;

meaning cnk_query_meaning_as_written(cnk_text name);
meaning cnk_query_meaning_in(const search_mapping *m, cnk_text name); /* a NUL follows the name */
/* Does the name mean a keyword in all topics of the search? */
bool cnk_query_means_keyword(const query_search *s, cnk_text name);

#endif
