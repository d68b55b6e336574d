/* The plan of a query for the index: the words of each condition, and the columns that a search reads. It is the same for all splits. */
#ifndef CNK_INDEX_TERMS_H
#define CNK_INDEX_TERMS_H

#include "search/index/index.h"
#include "search/index/term.h"

enum { RANKED_LEAVES_MAX = 128 }; /* a query with more gets its scores from the scan */

enum { CHECKED_ROWS_MAX = 256 }; /* matches that a search reads only to see whether it must warn of joined words */

typedef struct word_range {
    index_word low, high;
    bool hashed; /* other words may share its terms */
} word_range;

typedef struct terms_word { /* a long prefix has two ranges: whole words, and words with a hash */
    word_range ranges[2];
    uint32_t range_count;
    word_range joined;  /* its terms of cnk_joined_word */
    bool may_be_joined; /* it is neither a number nor a mark */
    uint32_t position;  /* in its phrase */
    struct terms_word *next;
} terms_word;

/* One way to meet a condition: a record has all of these words in one field. */
typedef struct terms_option {
    terms_word *words;
    uint32_t count;
    bool phrase; /* they follow each other */
    bool sure;   /* that is enough; else it is only necessary */
    struct terms_option *next;
} terms_option;

typedef struct terms_leaf {
    const search_leaf *leaf;
    bool by_terms; /* a record that meets it has one of the options */
    terms_option *options;
} terms_leaf;

typedef struct terms_field {
    search_field field;
    struct terms_field *next;
} terms_field;

struct cnk_terms {
    cnk_arena arena;
    const cnk_query *query;
    const cnk_aggs *aggs;
    terms_leaf *leaves; /* of the query, then of each filter of the aggregations */
    uint32_t leaf_count, filter_count;
    bool judges;                    /* a taker gets the records that match for sure */
    bool rows;                      /* it needs more than their number */
    bool ranks;                     /* the index computes scores */
    terms_field *fields;            /* whose columns the taker needs */
    _Atomic uint64_t *checked_rows; /* so far, by all threads */
    int error;
};

static inline bool cnk_part_has_terms(search_part part) { return part <= PART_HEADER; }

#endif
