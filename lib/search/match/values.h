/* Walks the values of a record, which queries judge (match.c) and the index takes its words from (tokens.c). Paths and
 * texts live only as long as the call that gives them. */
#ifndef CNK_SEARCH_VALUES_H
#define CNK_SEARCH_VALUES_H

#include "platform/base/mem.h"
#include "search/match/query.h"

typedef struct search_walk search_walk;
struct search_walk {
    /* `piece`: a text within bytes that have been given whole before. */
    void (*value)(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece);
    /* Are the pieces wanted of bytes that are no text? NULL: never. */
    bool (*goes_into)(search_walk *w, search_part part, cnk_text path, cnk_text value);
    /* Values of JSON follow; or they have been none, for the text is not JSON, and comes as a whole. NULL: does not matter. */
    void (*json)(search_walk *w, bool begins);
    /* A field without a value; `term` is #null, #[] or #{}. NULL: does not matter. */
    void (*empty)(search_walk *w, search_part part, cnk_text path, cnk_text term);
    cnk_matcher *m; /* its memory */
    bool at_number; /* during `value`: it is a number of JSON, and no text */
    int error;
};

/* Gives the walk the record's key, and its fields if it is a JSON object. A null key gives nothing. */
void cnk_search_walk_key(search_walk *w, const cnk_record *record);
/* Gives the walk each header's value, with the header's name as its path. */
void cnk_search_walk_headers(search_walk *w, const cnk_record *record);
/* Gives the walk the fields of a value in JSON, or else the whole value. A null value gives nothing. */
void cnk_search_walk_value(search_walk *w, const cnk_record *record);
/* Gives the walk the values that the index has of a record. `known` may be NULL. */
void cnk_search_walk_known(search_walk *w, const cnk_values *known);

/* Matches like cnk_query_match. `guest` also gets its calls of `value` and `json` for key, headers and value, so JSON
 * is parsed once. It must ignore pieces. */
int cnk_search_match_and_walk(const cnk_query *query, const cnk_search_place *place, const cnk_record *record,
                              search_walk *guest);

/* Returns the key as searches see it: 4 or 8 bytes that are no text are a number, as Java's serializers write it. */
cnk_text cnk_search_key_text(cnk_text key, char room[CNK_DIGITS_MAX]);
/* Returns whether the value is binary, as Avro and Protobuf are. Then only the texts in it can be found. Its first 128
 * bytes decide. */
bool cnk_search_is_unreadable(const cnk_record *record);
/* Returns whether the value begins as a JSON object and does not end as one. It parses nothing. */
bool cnk_search_is_cut(const cnk_record *record);

/* Grows the buffer to at least `size` bytes. Returns false if there is no memory. */
bool cnk_search_reserve(struct cnk_matcher_text *text, size_t size);

#endif
