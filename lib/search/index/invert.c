/*     occurrences by row, terms in a hash table ─► occurrences by term ─► terms in order ─► lists and dictionary */
#include "search/index/invert.h"

enum {
    SLOTS = 1 << INVERTER_SLOT_BITS,
    NUMBER_BITS = 18,
    NUMBER_MASK = (1 << NUMBER_BITS) - 1,
    STEP_OCCURRENCES = 1 << 17,
    TERM_COST = 8,
    AHEAD = 8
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

static uint32_t number_of(inverter *v, const index_term *term, uint32_t hash) {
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
    v->grouped = v->sorted = v->side = v->written = 0;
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
    const uint32_t count = v->pending_count, first = v->count - count;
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
        v->added[first + i].term = number;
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
    }
    v->sorted = 1;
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
}

/* One pass of a merge sort. */
static void sort_some(inverter *v) {
    const struct sorted_term *from = v->order[v->side];
    struct sorted_term *to = v->order[v->side ^ 1];
    const size_t count = v->term_count, width = v->sorted;
    for (size_t start = 0; start < count; start += 2 * width) {
        const size_t middle = start + width < count ? start + width : count;
        const size_t end = middle + width < count ? middle + width : count;
        size_t a = start, b = middle;
        while (a < middle && b < end) {
            size_t second = from[b].head < from[a].head;
            if (from[a].head == from[b].head)
                second = cnk_term_compare(&v->terms[from[b].term].term, &v->terms[from[a].term].term) < 0;
            *to++ = from[a + (b - a) * second];
            a += 1 - second;
            b += second;
        }
        while (a < middle) *to++ = from[a++];
        while (b < end) *to++ = from[b++];
    }
    v->side ^= 1;
    v->sorted *= 2;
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
    if (v->sorted == 0)
        lay_out(v);
    else if (v->grouped < v->rows)
        group_some(v);
    else if (v->sorted < v->term_count)
        sort_some(v);
    else
        for (size_t work = 0; work < STEP_OCCURRENCES && v->written < v->term_count;) work += write_word(v, w);
    return v->written == v->term_count;
}
