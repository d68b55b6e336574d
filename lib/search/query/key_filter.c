/* See key_filter.h. A hash table with linear probing. A slot is 0, or has, from its highest bit on:
 *
 *     21 bits of the key's hash, not all 0 · 1 bit: it repeats · 10 bits: the zone of its first record */
#include "search/query/key_filter.h"

enum { REPEATS = SEARCH_ZONES, TAG_UNIT = 2 * REPEATS };

size_t cnk_query_filter_slots(uint64_t offsets) {
    const uint64_t wanted = offsets + offsets / 2 + 16, most = SEARCH_KEYS_BYTES / sizeof(uint32_t);
    return (size_t)(wanted < most ? wanted : most);
}

static size_t home_of(const search_filter *f, uint64_t hash) { return (size_t)((hash >> 32) * f->size >> 32); }

void cnk_query_filter_prefetch(const search_filter *f, cnk_text key) {
    __builtin_prefetch(&f->slots[home_of(f, cnk_hash_bytes(key.p, key.len))]);
}

/* Returns the key's slot, or the free one where it belongs. */
static size_t slot_of(const search_filter *f, cnk_text key, uint32_t *ret_tag) {
    const uint64_t hash = cnk_hash_bytes(key.p, key.len);
    const uint32_t tag = (uint32_t)hash < TAG_UNIT ? 1 : (uint32_t)hash / TAG_UNIT;
    size_t at = home_of(f, hash);
    while (f->slots[at] && f->slots[at] / TAG_UNIT != tag) at = at + 1 < f->size ? at + 1 : 0;

    *ret_tag = tag;
    return at;
}

int cnk_query_filter_add(search_filter *f, cnk_text key, uint32_t zone) {
    uint32_t tag, *slot = &f->slots[slot_of(f, key, &tag)];
    if (*slot) {
        if (!(*slot & REPEATS)) f->has_repeats[*slot % SEARCH_ZONES] = true;
        f->has_repeats[zone] = true;
        *slot |= REPEATS;
        return 0;
    }

    *slot = tag * TAG_UNIT + zone;
    return ++f->count > f->size - f->size / 4 ? CHRONIK_ETOOLARGE : 0;
}

bool cnk_query_filter_repeats(const search_filter *f, cnk_text key) {
    return f->slots[slot_of(f, key, &(uint32_t){0})] & REPEATS;
}
