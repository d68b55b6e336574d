/* What find.c and judge.c share while they answer one question. */
#ifndef CNK_SEARCH_FIND_H
#define CNK_SEARCH_FIND_H

#include "search/format.h"

typedef struct finder {
    const cnk_split *split;
    const cnk_split_question *question;
    cnk_split_answer *answer;
    split_cursor cursor; /* has the error */
    uint32_t *list;      /* these four: one for each document */
    split_records *listed;
    uint32_t *marks;
    int64_t *starts;      /* and the end of the last */
    uint8_t *impacts;     /* the same for each leaf that scores */
    uint32_t first, end;  /* the documents that are asked about */
    uint32_t range_first; /* the document that the last range begins in */
} finder;

void *cnk_finder_take(finder *f, size_t count, size_t size); /* NULL: an error, also an earlier one */
/* For each document, the records that may have these words. */
void cnk_finder_find(finder *f, const terms_node *words, split_records *ret_records);
split_records cnk_finder_asked(const finder *f, uint32_t document); /* its records that are asked about */
/* Adds ranges for the documents [first, end): for the records of `scanned`, and for none of `counted`, which may be NULL. Both are by document.
 * False: the answer is full, and `below` says how far it goes. */
bool cnk_finder_name(finder *f, uint32_t first, uint32_t end, const split_records *scanned,
                     const split_records *counted);

void cnk_finder_judge(finder *f); /* judge.c */

#endif
