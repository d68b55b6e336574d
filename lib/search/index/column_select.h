/* Selects rows of the block at hand by the values of one column. After an error, which stays in the reader, no row is selected. */
#ifndef CNK_INDEX_COLUMN_SELECT_H
#define CNK_INDEX_COLUMN_SELECT_H

#include "search/index/chunk_read.h"

typedef bool cell_test(const void *arg, value_cell cell);

/* ---- any block -------------------------------------------------------------------------------------------------------- */

typedef struct text_verdicts { /* of one test on the texts of one column; zeroed at first */
    row_mask known, passed;
} text_verdicts;

void cnk_select_present(run_column *c, row_mask *rows); /* keeps the rows that have a value */
void cnk_select_opaque(run_column *c, row_mask *rows);  /* those with a value that only the record has */
/* Those with a value that passes. The test may use the column's texts, and gets no opaque cell. */
void cnk_select_any(run_column *c, cell_test *test, const void *arg, text_verdicts *verdicts, row_mask *rows);

/* ---- a block with codes ----------------------------------------------------------------------------------------------- */

/* For a test whose result changes once at most as values rise. Reads no codes if the least and the greatest value agree. */
void cnk_select_monotone(run_column *c, cell_test *test, const void *arg, row_mask *rows);
/* These want rows that all have a value, and at least one. */
value_cell cnk_select_extreme(run_column *c, bool greatest, row_mask *rows);
value_cell cnk_select_like_first(run_column *c, row_mask *rows); /* with the first row's value, in the same spelling */

/* Taking rows group by group costs a pass over the planes for each. That pays until several groups have been small. */
enum { GROUP_ROWS_MIN = 32, SMALL_GROUP_ROWS = 128, SMALL_GROUPS_MAX = 3 };
typedef struct row_groups {
    uint32_t rows_left, small;
} row_groups;

static inline bool cnk_groups_pay(const row_groups *g) {
    return g->rows_left >= GROUP_ROWS_MIN && g->small < SMALL_GROUPS_MAX;
}
uint32_t cnk_groups_take(row_groups *g, const row_mask *group, row_mask *rows); /* out of `rows`; returns its size */

#endif
