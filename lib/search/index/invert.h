/* Gathers the terms of a run by record, and writes them by term. It allocates nothing. */
#ifndef CNK_INDEX_INVERT_H
#define CNK_INDEX_INVERT_H

#include "search/index/write.h"

enum {
    INVERTER_SLOT_BITS = 18,
    INVERTER_TERMS_MAX = 192 * 1024,
    INVERTER_OCCURRENCES_MAX = 1400 * 1024,
    INVERTER_PENDING_MAX = 128
};

typedef struct inverter { /* zeroed at first */
    uint32_t term_count, count, rows;
    uint32_t pending_count; /* terms whose slots are on their way into the cache */
    /* the progress of cnk_inverter_write */
    enum { INVERTER_ADDING, INVERTER_GROUPING, INVERTER_SORTING_HEADS, INVERTER_SORTING_TIES, INVERTER_WRITING } stage;
    uint32_t grouped, sorted_bits, tie_width, side, written;
    uint64_t varying_bits; /* of the terms' heads */
    index_term pending[INVERTER_PENDING_MAX];
    uint32_t hashes[INVERTER_PENDING_MAX];
    uint32_t places[INVERTER_PENDING_MAX];   /* in `added` */
    uint32_t slots[1 << INVERTER_SLOT_BITS]; /* a term's number from 1, below some bits of its hash */
    _Alignas(64) struct inverted_term {
        index_term term;
        uint32_t count; /* of its occurrences */
    } terms[INVERTER_TERMS_MAX];
    uint32_t ends[INVERTER_TERMS_MAX + 1]; /* 0, then the end of each term in `lists` */
    struct {
        uint32_t term, position;
    } added[INVERTER_OCCURRENCES_MAX];
    uint32_t row_starts[RUN_ROWS_MAX + 1]; /* in `added` */
    uint32_t stamps[RUN_ROWS_MAX];         /* of each row: the last word whose total has counted it */
    occurrence lists[INVERTER_OCCURRENCES_MAX];
    struct sorted_term {
        uint64_t head;
        uint32_t term;
    } order[2][INVERTER_TERMS_MAX];
} inverter;

void cnk_inverter_begin(inverter *v);
bool cnk_inverter_has_room(const inverter *v, uint32_t occurrences); /* for a row with so many */
void cnk_inverter_row(inverter *v);
void cnk_inverter_flush(inverter *v);

/* Adds an occurrence to the last row. The caller fills in the term. Positions of one term have to rise. */
static inline index_term *cnk_inverter_add(inverter *v, uint32_t position) {
    if (v->pending_count == INVERTER_PENDING_MAX) cnk_inverter_flush(v);
    v->places[v->pending_count] = v->count;
    v->added[v->count++].position = position;
    return &v->pending[v->pending_count++];
}

/* Returns the number of a term. A new term must get an occurrence. */
uint32_t cnk_inverter_number(inverter *v, const index_term *term);

/* Adds an occurrence of a term by its number, which saves the hash table. */
static inline void cnk_inverter_add_number(inverter *v, uint32_t number, uint32_t position) {
    v->added[v->count].term = number;
    v->added[v->count++].position = position;
    v->terms[number].count++;
}

bool cnk_inverter_write(inverter *v, split_writer *w); /* a step of a millisecond or two. True: all terms are written */

#endif
