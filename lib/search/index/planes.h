/* Bit-sliced numbers (O'Neil and Quass, 1997). A block has up to 4,096 rows, each with a code. Plane i is the bitmap of the rows whose code has
 * bit i. So one operation on a word compares or adds 64 rows, and conditions yield bitmaps without unpacking a value. */
#ifndef CNK_INDEX_PLANES_H
#define CNK_INDEX_PLANES_H

#include "search/match/exact.h"

enum { PLANE_ROWS = 4096, PLANE_WORDS = PLANE_ROWS / 64 };

typedef struct row_mask { /* some rows of a block */
    uint64_t words[PLANE_WORDS];
} row_mask;

typedef struct bit_planes {
    const row_mask *at; /* the lowest bit first */
    unsigned width;
} bit_planes;

static inline uint32_t cnk_mask_words(uint32_t rows) { return (rows + 63) / 64; }
static inline bool cnk_mask_has(const row_mask *m, uint32_t row) { return m->words[row / 64] >> row % 64 & 1; }
static inline void cnk_mask_add(row_mask *m, uint32_t row) { m->words[row / 64] |= UINT64_C(1) << row % 64; }
uint32_t cnk_mask_count(const row_mask *m);
uint32_t cnk_mask_first(const row_mask *m);                               /* PLANE_ROWS: it is empty */
uint32_t cnk_mask_list(const row_mask *m, uint16_t ret_rows[PLANE_ROWS]); /* rising; returns their number */
static inline bool cnk_mask_is_empty(const row_mask *m) { return cnk_mask_first(m) == PLANE_ROWS; }
void cnk_mask_and(row_mask *restrict m, const row_mask *restrict other);
void cnk_mask_or(row_mask *restrict m, const row_mask *restrict other);
void cnk_mask_remove(row_mask *restrict m, const row_mask *restrict other);

static inline unsigned cnk_planes_width(uint64_t code_max) {
    return code_max ? 64 - (unsigned)__builtin_clzll(code_max) : 0;
}
/* The 64 rows of one word. Packing overwrites the codes. */
void cnk_planes_pack(uint64_t codes[64], row_mask *planes, unsigned width, uint32_t word);
void cnk_planes_unpack(bit_planes p, uint32_t word, uint64_t ret_codes[64]);
uint64_t cnk_planes_code(bit_planes p, uint32_t row);
exact_uint cnk_planes_sum(bit_planes p, const row_mask *rows);

/* These narrow `rows`. */
void cnk_planes_keep_like(bit_planes p, uint32_t row, row_mask *rows); /* with the code of this row */
void cnk_planes_keep_from(bit_planes p, uint64_t code, row_mask *rows);
void cnk_planes_keep_below(bit_planes p, uint64_t code, row_mask *rows);
uint64_t cnk_planes_keep_extreme(bit_planes p, bool greatest, row_mask *rows); /* not empty; returns their code */

#endif
