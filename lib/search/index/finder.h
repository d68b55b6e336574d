/* The state of one question to one split: the query's terms as the split has them, and the run at hand.
 *
 * The first error stays in the source. After it, functions do no harm and their results mean nothing. */
#ifndef CNK_INDEX_FINDER_H
#define CNK_INDEX_FINDER_H

#include "search/index/columns.h"
#include "search/index/postings.h"
#include "search/index/row_set.h"
#include "search/index/split.h"
#include "search/index/terms.h"

typedef struct row_verdict {
    uint64_t *yes, *may; /* the rows that match, and those that may; `may` includes `yes` */
} row_verdict;

typedef struct found_list {
    struct found_list *next, *opened_before;
    uint32_t field;
    bool sure; /* neither its word nor its field stands for others, too */
    postings postings;
} found_list;

typedef struct found_word {
    found_list *lists;
    uint32_t list_count, position;
    row_verdict more;   /* the union of the lists beyond WORD_LISTS_MAX, from the finder's first document on; or NULL */
    uint64_t documents; /* the sum of all lists */
    uint32_t total;     /* exactly so many documents have it; 0: not known */
    bool any_sure, any_doubt;
} found_word;

typedef struct found_option { /* as terms_option, if the split has all of its words */
    struct found_option *next;
    bool phrase, sure;
    uint32_t count;
    found_word words[]; /* the rarest first */
} found_option;

typedef struct found_leaf {
    const search_leaf *leaf;
    bool by_terms; /* a record that meets it has one of the options */
    bool confirms; /* the index can tell of some records that they meet it */
    found_option *options;
    uint64_t cost;   /* about the number of documents */
    bool by_columns; /* they settle the doubts that terms leave */
} found_leaf;

typedef struct found_node {
    const search_node *node;
    const found_leaf *leaf;          /* if it is one */
    struct found_node *first, *next; /* the cheapest child first */
    uint64_t cost;
    bool confirms;
    row_verdict child; /* judge.c takes these at their first use */
    row_verdict *at_least;
} found_node;

typedef struct finder finder;
struct finder {
    split_source source;
    const cnk_split *split;
    const cnk_split_question *question;
    const cnk_split_taker *taker; /* NULL also if the index cannot serve it */
    cnk_arena arena;
    uint32_t first_run, end_run, first_document, end_document; /* the runs that the question touches */
    /* lookup.c */
    dictionary_cursor dictionary;
    found_list *opened, *spare;
    found_leaf *leaves;
    found_node *root, *filters; /* filters: those of the aggregations, linked by `next` */
    uint32_t leaf_count;
    found_list *marked[MARK_TOMBSTONE + 1];
    bool outdated;       /* as in cnk_split_answer */
    atomic_uint *joined; /* the query's differences, if a match may rest on a joined word; else NULL */
    uint64_t entries;    /* read so far */
    void (*skips_list)(finder *f, const postings *list); /* not NULL: it gets the lists of `more`, which are not read */
    /* the run at hand */
    uint32_t run_number;
    split_run run;
    size_t words;     /* of its sets */
    uint64_t *pieces; /* its rows with MARK_PIECES, if it has any */
    uint64_t *scratch[2];
    column_reader *columns;
    int (*judge_filter)(void *f, const cnk_query *filter, const uint64_t *asked, uint64_t *yes, uint64_t *may);
    row_verdict filtered;
    bool has_columns, has_offsets;
    split_window gaps;
    int64_t *offsets;
    /* phrase.c */
    uint32_t *starts;
    size_t start_room;
};

void cnk_finder_begin(finder *f, const cnk_split *split, const cnk_split_question *question, cnk_split_read *read,
                      void *arg);
int cnk_finder_end(finder *f); /* frees its memory, and returns its error */

/* Zeroed memory until the end. NULL or false: an error. */
void *cnk_finder_take(finder *f, size_t size);
uint64_t *cnk_finder_set(finder *f); /* large enough for any run */
bool cnk_finder_verdict(finder *f, row_verdict *ret_verdict);

void cnk_finder_seek(finder *f, uint32_t run);              /* reads nothing */
column_reader *cnk_finder_columns(finder *f);               /* NULL: an error */
int64_t cnk_finder_offset(finder *f, uint32_t row);         /* behind the last row: the run's end */
uint32_t cnk_finder_rows_before(finder *f, int64_t offset); /* how many rows have lower offsets */

static inline bool cnk_finder_has_mark(const finder *f, index_mark mark) { return f->run.marks >> mark & 1; }
/* Whether the taker may get the sure matches among these offsets. */
static inline bool cnk_finder_takes(const finder *f, cnk_offsets offsets) {
    return f->taker && !(f->taker->doubts && f->taker->doubts(f->taker->arg, offsets));
}
static inline int64_t cnk_finder_replaced_before(const finder *f, int64_t offset) {
    return f->taker && f->taker->replaced_before ? f->taker->replaced_before(f->taker->arg, offset) : -1;
}
static inline bool cnk_finder_ranks(const finder *f) { return f->question->scorer && f->question->terms->ranks; }

#endif
