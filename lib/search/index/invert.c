/*     occurrences by row, terms in a hash table ─► occurrences by term ─► terms in order ─► lists and dictionary */
#include "search/index/invert.h"

enum {
    SLOTS = 1 << INVERTER_SLOT_BITS,
    NUMBER_BITS = 18,
    NUMBER_MASK = (1 << NUMBER_BITS) - 1,
    STEP_OCCURRENCES = 1 << 17,
    TERM_COST = 8,
    AHEAD = 8,
    DIGIT_BITS = 8,
    DIGITS = 1 << DIGIT_BITS
};

/* ---- the hash table ------------------------------------------------------------------------------------------------- */

static uint32_t hash_of(const index_term *term) {
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    const uint8_t *bytes = term->word.bytes;
    uint64_t h = cnk_load_le64(bytes) * odd + term->field;
    h = (h ^ h >> 32 ^ cnk_load_le64(bytes + 8)) * odd + cnk_load_le64(bytes + 16);
    return (uint32_t)((h ^ h >> 32) * odd >> 32);
}

static uint32_t home_of(uint32_t hash) { return hash >> (32 - INVERTER_SLOT_BITS); }

static bool are_equal(const index_term *a, const index_term *b) {
    const uint8_t *x = a->word.bytes, *y = b->word.bytes;
    return !((cnk_load_le64(x) ^ cnk_load_le64(y)) | (cnk_load_le64(x + 8) ^ cnk_load_le64(y + 8)) |
             (cnk_load_le64(x + 16) ^ cnk_load_le64(y + 16)) | (a->field ^ b->field));
}

static inline uint32_t number_of(inverter *v, const index_term *term, uint32_t hash) {
    const uint32_t tag = hash << NUMBER_BITS;
    uint32_t at = home_of(hash);
    for (; v->slots[at]; at = (at + 1) % SLOTS) {
        const uint32_t number = (v->slots[at] ^ tag) - 1;
        if (number < NUMBER_MASK && are_equal(&v->terms[number].term, term)) return number;
    }
    v->terms[v->term_count] = (struct inverted_term){*term, 0};
    v->slots[at] = tag | (v->term_count + 1);
    return v->term_count++;
}

uint32_t cnk_inverter_number(inverter *v, const index_term *term) { return number_of(v, term, hash_of(term)); }

/* A small run clears only the slots that it has used. */
static void clear_slots(inverter *v) {
    const bool small = v->term_count < SLOTS / 64;
    if (!small) memset(v->slots, 0, sizeof v->slots);
    for (uint32_t i = 0; small && i < v->term_count; i++)
        for (uint32_t at = home_of(hash_of(&v->terms[i].term)); v->slots[at]; at = (at + 1) % SLOTS) v->slots[at] = 0;
}

void cnk_inverter_begin(inverter *v) {
    clear_slots(v);
    v->term_count = v->count = v->rows = v->pending_count = 0;
    v->stage = INVERTER_ADDING;
    v->grouped = v->sorted_bits = v->side = v->written = 0;
    v->tie_width = 1;
    v->varying_bits = 0;
}

bool cnk_inverter_has_room(const inverter *v, uint32_t occurrences) {
    return v->rows < RUN_ROWS_MAX && v->term_count + v->pending_count + occurrences <= INVERTER_TERMS_MAX &&
           v->count + occurrences <= INVERTER_OCCURRENCES_MAX;
}

void cnk_inverter_row(inverter *v) {
    v->stamps[v->rows] = 0;
    v->row_starts[v->rows++] = v->count;
}

void cnk_inverter_flush(inverter *v) {
    const uint32_t count = v->pending_count;
    for (uint32_t i = 0; i < count; i++) {
        v->hashes[i] = hash_of(&v->pending[i]);
        __builtin_prefetch(&v->slots[home_of(v->hashes[i])], 1);
    }
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t number = v->slots[home_of(v->hashes[i])] & NUMBER_MASK;
        __builtin_prefetch(&v->terms[number - (number > 0)], 1);
    }
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t number = number_of(v, &v->pending[i], v->hashes[i]);
        v->added[v->places[i]].term = number;
        v->terms[number].count++;
    }
    v->pending_count = 0;
}

/* ---- order ---------------------------------------------------------------------------------------------------------- */

/* A term's end begins at the start of its list, and moves on while the list is filled. */
static void lay_out(inverter *v) {
    cnk_inverter_flush(v);
    v->row_starts[v->rows] = v->count;
    for (uint32_t i = 0, start = 0; i < v->term_count; i++) {
        v->ends[i + 1] = start;
        start += v->terms[i].count;
        v->order[0][i] = (struct sorted_term){cnk_load_be64(v->terms[i].term.word.bytes), i};
        v->varying_bits |= v->order[0][i].head ^ v->order[0][0].head;
    }
    v->stage++;
}

static void group_some(inverter *v) {
    const uint32_t count = v->count;
    uint32_t row = v->grouped, at = v->row_starts[row];
    for (const uint32_t until = at + STEP_OCCURRENCES; row < v->rows && at < until; row++)
        for (const uint32_t end = v->row_starts[row + 1]; at < end; at++) {
            if (at + 2 * AHEAD < count) __builtin_prefetch(&v->lists[v->ends[v->added[at + 2 * AHEAD].term + 1]], 1);
            v->lists[v->ends[v->added[at].term + 1]++] = (occurrence){row, v->added[at].position};
        }
    v->grouped = row;
    if (row == v->rows) v->stage++;
}

/* One pass of a radix sort by the first eight bytes, from the last of them on. */
static void sort_heads(inverter *v) {
    const struct sorted_term *from = v->order[v->side], *end = from + v->term_count;
    struct sorted_term *to = v->order[v->side ^ 1];
    const uint32_t shift = v->sorted_bits;
    uint32_t starts[DIGITS + 1] = {0};

    v->sorted_bits += DIGIT_BITS;
    if (v->sorted_bits == 64) v->stage++;
    if ((v->varying_bits >> shift) % DIGITS == 0) return;

    for (const struct sorted_term *t = from; t < end; t++) starts[(t->head >> shift) % DIGITS + 1]++;
    for (size_t digit = 1; digit < DIGITS; digit++) starts[digit] += starts[digit - 1];
    for (const struct sorted_term *t = from; t < end; t++) to[starts[(t->head >> shift) % DIGITS]++] = *t;
    v->side ^= 1;
}

/* Merges each two neighbouring stretches of `tie_width` sorted terms. */
static void merge_ties(inverter *v, struct sorted_term *ties, size_t count) {
    struct sorted_term *merged = v->order[v->side ^ 1], *to = merged;
    const size_t width = v->tie_width;

    for (size_t start = 0; start < count; start += 2 * width) {
        const size_t middle = start + width < count ? start + width : count;
        const size_t end = middle + width < count ? middle + width : count;
        size_t a = start, b = middle;
        while (a < middle && b < end) {
            const bool second = cnk_term_compare(&v->terms[ties[b].term].term, &v->terms[ties[a].term].term) < 0;
            *to++ = ties[second ? b++ : a++];
        }
        while (a < middle) *to++ = ties[a++];
        while (b < end) *to++ = ties[b++];
    }
    memcpy(ties, merged, count * sizeof *ties);
}

/* One pass of a merge sort within each group of terms that have the same head. */
static void sort_ties(inverter *v) {
    struct sorted_term *order = v->order[v->side];
    size_t largest = 0;

    for (size_t first = 0, end = 1; first < v->term_count; first = end++) {
        while (end < v->term_count && order[end].head == order[first].head) end++;
        if (end - first > v->tie_width) merge_ties(v, order + first, end - first);
        if (end - first > largest) largest = end - first;
    }

    v->tie_width *= 2;
    if (v->tie_width >= largest) v->stage++;
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

static const struct inverted_term *term_at(const inverter *v, uint32_t rank) {
    return &v->terms[v->order[v->side][rank < v->term_count ? rank : 0].term];
}

static const occurrence *list_of(const inverter *v, const struct inverted_term *t) {
    return v->lists + v->ends[t - v->terms];
}

/* The rows that have any of these terms. */
static uint32_t total_of(inverter *v, uint32_t first, uint32_t end) {
    uint32_t total = 0;
    for (uint32_t rank = first; rank < end; rank++)
        for (const occurrence *o = list_of(v, term_at(v, rank)), *last = o + term_at(v, rank)->count; o < last; o++) {
            total += v->stamps[o->document] != end;
            v->stamps[o->document] = end;
        }
    return total;
}

/* All terms of the next word. Returns the work that it took. */
static size_t write_word(inverter *v, split_writer *w) {
    const uint32_t first = v->written;
    size_t work = 0;
    do {
        const struct inverted_term *t = term_at(v, v->written++);

        __builtin_prefetch(term_at(v, v->written + 2 * AHEAD));
        __builtin_prefetch(list_of(v, term_at(v, v->written + AHEAD)));
        work += TERM_COST + t->count;
        cnk_split_write_occurrences(w, list_of(v, t), t->count, 0);
        cnk_split_write_term(w, &t->term);
    } while (v->written < v->term_count && cnk_words_compare(&term_at(v, v->written)->term.word, &w->before) == 0);
    if (v->written - first > 1) cnk_split_write_total(w, total_of(v, first, v->written));
    return work;
}

bool cnk_inverter_write(inverter *v, split_writer *w) {
    switch (v->stage) {
    case INVERTER_ADDING: lay_out(v); break;
    case INVERTER_GROUPING: group_some(v); break;
    case INVERTER_SORTING_HEADS: sort_heads(v); break;
    case INVERTER_SORTING_TIES: sort_ties(v); break;
    case INVERTER_WRITING:
        for (size_t work = 0; work < STEP_OCCURRENCES && v->written < v->term_count;) work += write_word(v, w);
        break;
    }
    return v->written == v->term_count;
}
