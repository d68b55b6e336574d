/* Between nodes a sketch is u8 255 and the registers; or u8 shift, a varint count and the u64 keys, for percentiles each with a varint count. */
#include "search/match/sketch.h"

#include <math.h>
#include <stdlib.h>

#include <chronik/error.h>

#include "platform/base/mem.h"

enum { INDEX_BITS = 14, REGISTERS = 1 << INDEX_BITS, RANK_MAX = 64 - INDEX_BITS + 1 }; /* a standard error of 0.8 % */
enum { SLOTS_MIN = 4, SHIFT_FIRST = 12, SHIFT_MAX = 52, HAS_REGISTERS = 255 };
#define SIGN (UINT64_C(1) << 63)

/* ---- the table -------------------------------------------------------------------------------------------------------- */

static uint32_t slot_of(const sketch *s, uint64_t key) {
    /* The size is mixed in: keys that come in the order of a larger table would form one cluster. */
    const uint64_t mixed = (key ^ key >> 32) * (UINT64_C(0x9e3779b97f4a7c15) * (s->slots + 1));
    uint32_t at = (uint32_t)((mixed >> 32) * s->slots >> 32);
    while (s->keys[at] && s->keys[at] != key) at = (at + 1) & (s->slots - 1);
    return at;
}

/* A bin's key is the one in its middle. Zero keeps a bin of its own. */
static void insert(sketch *s, uint64_t key, uint64_t times) {
    if (s->shift && key != SIGN) key = (key >> (s->shift - 1) | 1) << (s->shift - 1);
    const uint32_t at = slot_of(s, key);
    s->used += !s->keys[at];
    s->keys[at] = key;
    if (s->counts) s->counts[at] += times;
}

static int rebuild(sketch *s, sketch_budget *budget, uint32_t slots, bool counted, unsigned shift) {
    const size_t bytes = sizeof *s->keys * slots * (counted ? 2 : 1);
    if (budget->bytes + bytes > SKETCH_BYTES_MAX) return CHRONIK_ETOOLARGE;
    sketch next = {.keys = cnk_calloc(1, bytes), .slots = slots, .shift = shift};
    if (!next.keys) return CHRONIK_ENOMEM;
    budget->bytes += bytes;
    if (counted) next.counts = next.keys + slots;
    for (uint32_t i = 0; i < s->slots; i++)
        if (s->keys[i]) insert(&next, s->keys[i], counted ? s->counts[i] : 0);
    cnk_sketch_free(s, budget);
    *s = next;
    return 0;
}

static int make_room(sketch *s, sketch_budget *budget, bool counted) {
    if (s->slots > 0 && s->used <= s->slots / 2) return 0;
    return rebuild(s, budget, s->slots ? s->slots * 2 : SLOTS_MIN, counted, s->shift);
}

void cnk_sketch_write(const sketch *s, cnk_writer *to) {
    cnk_write_u8(to, s->registers ? HAS_REGISTERS : (uint8_t)s->shift);
    if (s->registers) {
        cnk_write_bytes(to, s->registers, REGISTERS);
        return;
    }
    cnk_write_uvarint(to, s->used);
    for (uint32_t i = 0; i < s->slots; i++) {
        if (s->keys[i]) cnk_write_le64(to, s->keys[i]);
        if (s->keys[i] && s->counts) cnk_write_uvarint(to, s->counts[i]);
    }
}

void cnk_sketch_free(sketch *s, sketch_budget *budget) {
    budget->bytes -= s->registers ? REGISTERS : sizeof *s->keys * s->slots * (s->counts ? 2 : 1);
    cnk_free(s->keys);
    cnk_free(s->registers);
}

/* ---- distinct values -------------------------------------------------------------------------------------------------- */

static void observe(uint8_t *registers, uint64_t hash) {
    const uint8_t rank = (uint8_t)(__builtin_clzll(hash | (REGISTERS - 1)) + 1);
    if (registers[hash % REGISTERS] < rank) registers[hash % REGISTERS] = rank;
}

static void observe_table(uint8_t *registers, const sketch *s) {
    for (uint32_t i = 0; i < s->slots; i++)
        if (s->keys[i]) observe(registers, s->keys[i]);
}

static bool is_exact(const sketch *s, const sketch_budget *budget) {
    return !s->registers && s->used <= (budget->distinct > SKETCH_CROWD ? SKETCH_CROWDED_EXACT_MAX : SKETCH_EXACT_MAX);
}

static int use_registers(sketch *s, sketch_budget *budget) {
    if (s->registers) return 0;
    if (budget->bytes + REGISTERS > SKETCH_BYTES_MAX) return CHRONIK_ETOOLARGE;
    uint8_t *registers = cnk_calloc(1, REGISTERS);
    if (!registers) return CHRONIK_ENOMEM;
    observe_table(registers, s);
    budget->distinct += SKETCH_EXACT_MAX + 1 - s->used;
    budget->bytes += REGISTERS;
    cnk_sketch_free(s, budget);
    *s = (sketch){.registers = registers};
    return 0;
}

int cnk_sketch_add_hash(sketch *s, sketch_budget *budget, uint64_t hash) {
    hash += hash == 0;
    if (s->registers) {
        observe(s->registers, hash);
        return 0;
    }
    const uint32_t before = s->used;
    const int rc = make_room(s, budget, false);
    if (rc) return rc;
    insert(s, hash, 0);
    budget->distinct += s->used - before;
    return is_exact(s, budget) ? 0 : use_registers(s, budget);
}

/* Ertl's improved estimator (2017), which needs no table of biases. With 64 bits of hash, saturated registers need no correction. */
static uint64_t estimate(const uint8_t *registers) {
    uint32_t ranks[RANK_MAX + 1] = {0};
    for (size_t i = 0; i < REGISTERS; i++) ranks[registers[i]]++;
    double sum = 0, empty = (double)ranks[0] / (int)REGISTERS, sigma = empty;
    for (size_t rank = RANK_MAX; rank > 0; rank--) sum = (sum + ranks[rank]) / 2;
    for (unsigned k = 0; k < 32; k++) {
        empty *= empty;
        sigma += empty * (1u << k);
    }
    const double distinct = 0.5 + (int)REGISTERS / (2 * M_LN2) * (int)REGISTERS / (sum + (int)REGISTERS * sigma);
    return distinct < 9e18 ? (uint64_t)distinct : INT64_MAX;
}

uint64_t cnk_sketch_distinct(const sketch *s, const sketch_budget *budget) {
    if (is_exact(s, budget)) return s->used;
    if (s->registers) return estimate(s->registers);
    uint8_t registers[REGISTERS] = {0};
    observe_table(registers, s);
    return estimate(registers);
}

int cnk_sketch_take_hashes(sketch *s, sketch_budget *budget, cnk_reader *from) {
    int rc = 0;
    if (cnk_read_u8(from) != HAS_REGISTERS) {
        for (uint64_t left = cnk_read_uvarint(from); left > 0 && !rc && !from->error; left--)
            rc = cnk_sketch_add_hash(s, budget, cnk_read_le64(from));
        return rc;
    }
    const uint8_t *theirs = cnk_read_bytes(from, REGISTERS);
    if (theirs) rc = use_registers(s, budget);
    for (size_t i = 0; theirs && !rc && i < REGISTERS; i++) {
        if (theirs[i] > RANK_MAX)
            cnk_reader_fail(from);
        else if (theirs[i] > s->registers[i])
            s->registers[i] = theirs[i];
    }
    return rc;
}

/* ---- percentiles ------------------------------------------------------------------------------------------------------ */

/* Keys have the order of their doubles. */
static uint64_t key_of(double value) {
    const uint64_t bits = cnk_load_le64(&value);
    return bits & SIGN ? ~bits : bits | SIGN;
}

static double value_of(uint64_t key) {
    double value;
    cnk_store_le64(&value, key & SIGN ? key ^ SIGN : ~key);
    return value;
}

/* Too many bins become twice as wide. At SHIFT_MAX a bin is a power of two, and all fit. */
static int add_key(sketch *s, sketch_budget *budget, uint64_t key, uint64_t times) {
    int rc = make_room(s, budget, true);
    if (!rc) insert(s, key, times);
    while (!rc && s->used > SKETCH_BINS_MAX)
        rc = rebuild(s, budget, s->slots, true, s->shift ? s->shift + 1 : SHIFT_FIRST);
    return rc;
}

int cnk_sketch_add_value(sketch *s, sketch_budget *budget, double value, uint64_t times) {
    return add_key(s, budget, key_of(value), times);
}

int cnk_sketch_take_values(sketch *s, sketch_budget *budget, cnk_reader *from) {
    const unsigned shift = cnk_read_u8(from);
    int rc = 0;
    if (shift > SHIFT_MAX)
        cnk_reader_fail(from);
    else if (shift > s->shift)
        rc = rebuild(s, budget, s->slots ? s->slots : SLOTS_MIN, true, shift);
    for (uint64_t left = cnk_read_uvarint(from); left > 0 && !rc && !from->error; left--) {
        const uint64_t key = cnk_read_le64(from), times = cnk_read_uvarint(from);
        if (!isfinite(value_of(key)) || times == 0) cnk_reader_fail(from);
        if (!from->error) rc = add_key(s, budget, key, times);
    }
    return rc;
}

typedef struct bin {
    double value, count;
} bin;

static int by_value(const void *a, const void *b) {
    const bin *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

static double value_at(const bin *bins, size_t count, double rank) {
    size_t i = 0;
    for (; i + 1 < count && rank >= bins[i].count; i++) rank -= bins[i].count;
    const double beyond = rank - (bins[i].count - 1);
    return beyond > 0 && i + 1 < count ? bins[i].value + (bins[i + 1].value - bins[i].value) * beyond : bins[i].value;
}

int cnk_sketch_percentiles(const sketch *s, const double *percents, size_t count, double *ret_values) {
    bin *bins = cnk_calloc((size_t)s->used + 1, sizeof *bins);
    double total = 0;
    if (!bins) return CHRONIK_ENOMEM;
    for (uint32_t i = 0, n = 0; i < s->slots; i++) {
        if (s->keys[i]) bins[n++] = (bin){value_of(s->keys[i]), (double)s->counts[i]};
        total += (double)s->counts[i];
    }
    qsort(bins, s->used, sizeof *bins, by_value);
    for (size_t i = 0; i < count; i++)
        ret_values[i] = s->used ? value_at(bins, s->used, percents[i] * (total - 1) / 100) : NAN;
    cnk_free(bins);
    return 0;
}
