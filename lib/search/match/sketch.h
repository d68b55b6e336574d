/* Summaries of many values in bounded memory: their distinct count, and their percentiles. Both are exact for few values. Their answers depend on
 * the values alone, not on the order or the grouping. Errors: ENOMEM; ETOOLARGE: the budget is used up. Wrong bytes fail the reader. */
#ifndef CNK_SEARCH_SKETCH_H
#define CNK_SEARCH_SKETCH_H

#include "platform/base/bytes.h"

enum {
    SKETCH_EXACT_MAX = 65536,        /* distinct values that are counted exactly */
    SKETCH_CROWD = 1 << 20,          /* with more of them in all sketches of a search, */
    SKETCH_CROWDED_EXACT_MAX = 1024, /* this is the limit */
    SKETCH_BINS_MAX = 4096,          /* for percentiles */
    SKETCH_BYTES_MAX = 128 << 20
};

typedef struct sketch_budget { /* of all sketches of a search; zeroed at first */
    size_t bytes;
    uint64_t distinct; /* each sketch adds up to SKETCH_EXACT_MAX + 1 */
} sketch_budget;

typedef struct sketch {      /* zeroed: empty. It serves one of the two purposes */
    uint64_t *keys, *counts; /* a hash table in which 0 is a free slot. Only percentiles have counts */
    uint32_t used, slots;
    uint8_t *registers; /* HyperLogLog's, instead of the table */
    unsigned shift;     /* percentiles: a bin ignores so many low bits of a double */
} sketch;

int cnk_sketch_add_hash(sketch *s, sketch_budget *budget, uint64_t hash);
uint64_t cnk_sketch_distinct(const sketch *s, const sketch_budget *budget);
int cnk_sketch_take_hashes(sketch *s, sketch_budget *budget, cnk_reader *from);

int cnk_sketch_add_value(sketch *s, sketch_budget *budget, double value, uint64_t times);
/* Interpolates between the two nearest ranks. NAN without values. */
int cnk_sketch_percentiles(const sketch *s, const double *percents, size_t count, double *ret_values);
int cnk_sketch_take_values(sketch *s, sketch_budget *budget, cnk_reader *from);

void cnk_sketch_write(const sketch *s, cnk_writer *to);
void cnk_sketch_free(sketch *s, sketch_budget *budget);

#endif
