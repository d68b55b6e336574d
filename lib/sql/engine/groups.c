/* A hash table finds a group by its packed keys. The group's other columns are packed into chunks.
 * 1 and 1.0 are different groups here, so each row keeps its value. They sort as equal, and so SQLite sees one group.
 *
 * When memory runs short, the groups are sorted and written to a spool as a run. In the end the runs are merged.
 * An entry of a run is one chunk: the keys, the number of rows, the rows. */
#include "sql/engine/groups.h"

#include "sql/engine/spool.h"

enum { CHUNK_BYTES_MAX = 4096, SLOTS_MIN = 16, CACHE_SHARE = 8 /* of the memory */ };

typedef struct chunk {
    struct chunk *next; /* a ring */
    uint32_t len, size, rows;
    uint8_t bytes[];
} chunk;

typedef struct group {
    chunk *last;
    uint32_t key_len;
    uint8_t key[];
} group;

typedef struct slot {
    uint32_t hash, number; /* of the item, from 1; 0: free */
} slot;

typedef struct item {
    uint64_t rank; /* orders the first keys, unless it is equal */
    group *group;
} item;

typedef struct run {
    sql_entries entries;
    const uint8_t *entry; /* NULL: it has ended */
} run;

struct sql_groups {
    sql_budget *budget;
    sql_grouping how;
    sql_pool pool;
    sql_buffer packed;
    slot *slots;
    item *items; /* room for half as many as there are slots */
    size_t slot_count, count;
    sql_spool spool;
    run *runs; /* a heap, while they are read */
    size_t run_count;
    /* reading */
    size_t taken;
    const chunk *chunk;
    const uint8_t *next;
    uint32_t rows_left;
};

sql_groups *cnk_sql_groups_new(sql_budget *b, const sql_grouping *how) {
    sql_groups *g = cnk_sql_resize(b, NULL, sizeof *g);
    if (g) *g = (sql_groups){.budget = b, .how = *how, .spool = {.budget = b}};
    return g;
}

static void drop_table(sql_groups *g) {
    cnk_sql_pool_free(g->budget, &g->pool);
    cnk_sql_release(g->budget, g->slots);
    cnk_sql_release(g->budget, g->items);
    g->slots = NULL;
    g->items = NULL;
    g->slot_count = g->count = 0;
}

void cnk_sql_groups_free(sql_groups *g) {
    if (!g) return;
    drop_table(g);
    for (size_t i = 0; i < g->run_count; i++) cnk_sql_buffer_free(g->budget, &g->runs[i].entries.buffer);
    cnk_sql_release(g->budget, g->runs);
    cnk_sql_spool_free(&g->spool);
    cnk_sql_buffer_free(g->budget, &g->packed);
    cnk_sql_release(g->budget, g);
}

/* ---- sorting -------------------------------------------------------------------------------------------------------- */

static int compare_keys(const sql_groups *g, const uint8_t *a, const uint8_t *b) {
    for (size_t i = 0; i < g->how.keys.count; i++) {
        cnk_sql_value x, y;
        a = cnk_sql_unpack_value(a, &x);
        b = cnk_sql_unpack_value(b, &y);
        const int order = cnk_sql_value_compare(&x, &y);
        if (order) return g->how.descending >> i & 1 ? -order : order;
    }
    return 0;
}

static cnk_sql_value first_of(const uint8_t *packed) {
    cnk_sql_value v = {.text = {NULL, 0}};
    cnk_sql_unpack_value(packed, &v);
    return v;
}

/* Two bits for the type, then the first bits of the value. All texts begin with the same `shared` bytes. */
static uint64_t rank_of(cnk_sql_value v, size_t shared) {
    uint64_t bits = 0;
    if (v.type == CNK_SQL_NULL) return 0;
    if (cnk_sql_is_number(&v)) {
        const double real = v.type == CNK_SQL_REAL ? v.real : (double)v.integer;
        if (real != 0) memcpy(&bits, &real, sizeof bits);
        return UINT64_C(1) << 62 | (real < 0 ? ~bits : bits | UINT64_C(1) << 63) >> 2;
    }
    for (size_t i = shared; i < shared + 8; i++) bits = bits << 8 | (i < v.text.len ? (uint8_t)v.text.p[i] : 0);
    return (uint64_t)(v.type == CNK_SQL_TEXT ? 2 : 3) << 62 | bits >> 2;
}

static void rank_items(sql_groups *g) {
    cnk_text shared = {NULL, 0};
    for (size_t i = 0; i < g->count; i++) {
        const cnk_sql_value v = first_of(g->items[i].group->key);
        size_t len = 0;
        if (v.type < CNK_SQL_TEXT) continue;
        if (!shared.p) shared = v.text;
        while (len < shared.len && len < v.text.len && shared.p[len] == v.text.p[len]) len++;
        shared.len = len;
    }
    for (size_t i = 0; i < g->count; i++)
        g->items[i].rank =
            rank_of(first_of(g->items[i].group->key), shared.len) ^ (g->how.descending & 1 ? UINT64_MAX : 0);
}

static inline bool is_before(const sql_groups *g, const item *a, const item *b) {
    return __builtin_expect(a->rank != b->rank, 1) ? a->rank < b->rank
                                                   : compare_keys(g, a->group->key, b->group->key) < 0;
}

/* Stable, and it obeys the deadline, which qsort could not. */
static bool merge_sort(sql_groups *g, item *items, size_t count, item *spare) {
    const size_t half = count / 2;
    if (count < 2) return true;
    if (!merge_sort(g, items, half, spare) || !merge_sort(g, items + half, count - half, spare)) return false;
    if (!is_before(g, &items[half], &items[half - 1])) return true;
    const item *left = memcpy(spare, items, half * sizeof *items), *right = items + half, *end = items + count;
    while (left < spare + half && right < end) {
        const bool takes_right = is_before(g, right, left);
        *items++ = *(takes_right ? right : left);
        right += takes_right;
        left += !takes_right;
    }
    while (left < spare + half) *items++ = *left++;
    return cnk_sql_work(g->budget, 10 * count);
}

/* Overwrites the slots. */
static bool sort_items(sql_groups *g) {
    rank_items(g);
    return merge_sort(g, g->items, g->count, (void *)g->slots);
}

static bool write_group(sql_groups *g, const group *it) {
    static const uint16_t only = 0;
    const chunk *c = it->last;
    do {
        c = c->next;
        const cnk_sql_value rows = cnk_sql_integer(c->rows);
        g->packed.len = 0;
        if (!cnk_sql_buffer_add(g->budget, &g->packed, it->key, it->key_len) ||
            !cnk_sql_pack(g->budget, &g->packed, &rows, (sql_columns){&only, 1}) ||
            !cnk_sql_buffer_add(g->budget, &g->packed, c->bytes, c->len) ||
            !cnk_sql_spool_append(&g->spool, &g->packed))
            return false;
    } while (c != it->last);
    return true;
}

static void prefetch_behind(const sql_groups *g, size_t i) {
    if (i + 8 < g->count) __builtin_prefetch(g->items[i + 8].group);
    if (i + 4 < g->count) __builtin_prefetch(g->items[i + 4].group->last->bytes);
}

static bool write_run(sql_groups *g) {
    const uint64_t begin = g->spool.len;
    if (!sort_items(g)) return false;
    for (size_t i = 0; i < g->count; i++) {
        prefetch_behind(g, i);
        if (!write_group(g, g->items[i].group)) return false;
    }
    drop_table(g);
    run *runs = cnk_sql_resize(g->budget, g->runs, (g->run_count + 1) * sizeof *runs);
    if (!runs) return false;
    g->runs = runs;
    runs[g->run_count++] = (run){.entries = {.at = begin, .end = g->spool.len}};
    return true;
}

/* ---- adding --------------------------------------------------------------------------------------------------------- */

static bool grow_table(sql_groups *g) {
    const size_t count = g->slot_count ? 2 * g->slot_count : SLOTS_MIN;
    item *items = cnk_sql_resize(g->budget, g->items, count / 2 * sizeof *items);
    if (!items) return false;
    g->items = items;
    slot *slots = cnk_sql_zeroed(g->budget, count * sizeof *slots);
    if (!slots) return false;
    for (size_t i = 0; i < g->slot_count; i++) {
        if (!g->slots[i].number) continue;
        size_t at = g->slots[i].hash & (count - 1);
        while (slots[at].number) at = (at + 1) & (count - 1);
        slots[at] = g->slots[i];
    }
    cnk_sql_release(g->budget, g->slots);
    g->slots = slots;
    g->slot_count = count;
    return true;
}

/* Returns the slot of these keys, or else the free slot for them. */
static inline slot *slot_of(const sql_groups *g, const uint8_t *key, size_t len, uint32_t hash) {
    size_t at = hash & (g->slot_count - 1);
    for (; g->slots[at].number; at = (at + 1) & (g->slot_count - 1)) {
        if (g->slots[at].hash != hash) continue;
        const group *it = g->items[g->slots[at].number - 1].group;
        if (it->key_len == len && memcmp(it->key, key, len) == 0) break;
    }
    return &g->slots[at];
}

static group *group_of(sql_groups *g, const uint8_t *key, size_t len) {
    if (2 * g->count == g->slot_count && !grow_table(g)) return NULL;
    const uint32_t hash = (uint32_t)cnk_sql_hash((uintptr_t)g, key, len);
    slot *found = slot_of(g, key, len, hash);
    if (found->number) return g->items[found->number - 1].group;

    group *it = cnk_sql_pool_take(g->budget, &g->pool, offsetof(group, key) + len);
    if (!it) return NULL;
    it->key_len = (uint32_t)len;
    memcpy(it->key, key, len);
    g->items[g->count++].group = it;
    *found = (slot){hash, (uint32_t)g->count};
    return it;
}

static bool add_chunk(sql_groups *g, group *it, size_t needed) {
    size_t size = it->last ? 2 * (size_t)it->last->size : 4;
    if (size > CHUNK_BYTES_MAX) size = CHUNK_BYTES_MAX;
    if (size < needed) size = needed;
    chunk *c = cnk_sql_pool_take(g->budget, &g->pool, offsetof(chunk, bytes) + size);
    if (!c) return false;
    c->size = (uint32_t)size;
    c->next = c;
    if (it->last && it->last->rows) {
        c->next = it->last->next;
        it->last->next = c;
    }
    it->last = c;
    return true;
}

/* The table may take as much memory as is still free, since doubling needs that much. */
static bool is_full(const sql_groups *g) {
    const sql_budget *b = g->budget;
    const int64_t bytes = (int64_t)(g->pool.bytes + g->slot_count * (sizeof(slot) + sizeof(item) / 2));
    if (g->how.is_cache) return bytes > (b->spill_bytes - b->bytes) / CACHE_SHARE;
    return bytes > (b->spill_bytes - b->bytes) / 4 * 3 && bytes > b->spill_bytes / 64;
}

bool cnk_sql_groups_add(sql_groups *g, const cnk_sql_value *row) {
    sql_buffer *packed = &g->packed;
    if (is_full(g)) {
        if (g->how.is_cache)
            drop_table(g);
        else if (!write_run(g))
            return false;
    }
    packed->len = 0;
    group *it = cnk_sql_pack(g->budget, packed, row, g->how.keys) ? group_of(g, packed->p, packed->len) : NULL;
    if (!it) return false;

    if (g->how.wants_greatest && it->last) {
        if (first_of(it->last->bytes).integer > row[g->how.others.at[0]].integer) return true;
        it->last->len = it->last->rows = 0;
    }
    packed->len = 0;
    if (g->how.others.count && !cnk_sql_pack(g->budget, packed, row, g->how.others)) return false;
    const bool fits = it->last && it->last->size - it->last->len >= packed->len && it->last->rows < UINT32_MAX;
    if (!fits && !add_chunk(g, it, packed->len)) return false;
    if (packed->len) memcpy(it->last->bytes + it->last->len, packed->p, packed->len);
    it->last->len += (uint32_t)packed->len;
    it->last->rows++;
    return cnk_sql_work(g->budget, 30 + it->key_len);
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

bool cnk_sql_groups_find(sql_groups *g, cnk_sql_value *row) {
    sql_buffer *key = &g->packed;
    key->len = 0;
    if (!g->count || !cnk_sql_pack(g->budget, key, row, g->how.keys) || !cnk_sql_work(g->budget, 30 + key->len))
        return false;

    const slot *found = slot_of(g, key->p, key->len, (uint32_t)cnk_sql_hash((uintptr_t)g, key->p, key->len));
    if (found->number) cnk_sql_unpack(g->items[found->number - 1].group->last->next->bytes, row, g->how.others);
    return found->number != 0;
}

static bool run_is_before(const sql_groups *g, const run *a, const run *b) {
    if (!a->entry || !b->entry) return a->entry != NULL;
    const int order = compare_keys(g, a->entry, b->entry);
    return order ? order < 0 : a->entries.end < b->entries.end;
}

/* Reads the next entry of a run, and lets the run sink to its place in the heap. */
static void advance(sql_groups *g, size_t at) {
    run it = g->runs[at];
    it.entry = cnk_sql_entries_next(&it.entries, &g->spool);
    for (size_t child; (child = 2 * at + 1) < g->run_count; at = child) {
        child += child + 1 < g->run_count && run_is_before(g, &g->runs[child + 1], &g->runs[child]);
        if (!run_is_before(g, &g->runs[child], &it)) break;
        g->runs[at] = g->runs[child];
    }
    g->runs[at] = it;
}

bool cnk_sql_groups_sort(sql_groups *g) {
    if (!cnk_sql_ok(g->budget)) return false;
    if (g->run_count == 0) return sort_items(g);
    if (!write_run(g)) return false;
    const size_t share = (size_t)g->budget->spill_bytes / 8 / g->run_count;
    for (size_t i = g->run_count; i-- > 0;) {
        g->runs[i].entries.ahead_bytes = share < SQL_READ_AHEAD_BYTES ? share : SQL_READ_AHEAD_BYTES;
        advance(g, i);
    }
    return cnk_sql_ok(g->budget);
}

int64_t cnk_sql_groups_count(sql_groups *g) {
    sql_buffer *last = &g->packed;
    int64_t count = 0;
    if (g->run_count == 0) return (int64_t)g->count;

    for (bool ok = cnk_sql_groups_sort(g); ok && g->runs[0].entry; advance(g, 0)) {
        const uint8_t *key = g->runs[0].entry, *end = key;
        if (count > 0 && compare_keys(g, key, last->p) == 0) continue;

        for (size_t i = 0; i < g->how.keys.count; i++) end = cnk_sql_unpack_value(end, &(cnk_sql_value){0});
        last->len = 0;
        ok = cnk_sql_buffer_add(g->budget, last, key, (size_t)(end - key));
        count++;
    }
    return count;
}

static bool next_entry(sql_groups *g, cnk_sql_value *row) {
    cnk_sql_value rows = cnk_sql_integer(0);
    if (g->taken++ > 0) advance(g, 0);
    if (!g->runs[0].entry || !cnk_sql_ok(g->budget)) return false;
    g->next = cnk_sql_unpack_value(cnk_sql_unpack(g->runs[0].entry, row, g->how.keys), &rows);
    g->rows_left = (uint32_t)rows.integer;
    return true;
}

static bool next_chunk(sql_groups *g, cnk_sql_value *row) {
    if (g->taken == 0 || g->chunk == g->items[g->taken - 1].group->last) {
        if (g->taken == g->count) return false;
        prefetch_behind(g, g->taken);
        const group *it = g->items[g->taken++].group;
        cnk_sql_unpack(it->key, row, g->how.keys);
        g->chunk = it->last;
    }
    g->chunk = g->chunk->next;
    g->next = g->chunk->bytes;
    g->rows_left = g->chunk->rows;
    return true;
}

bool cnk_sql_groups_next(sql_groups *g, cnk_sql_value *row) {
    if (g->rows_left == 0 && !(g->run_count ? next_entry(g, row) : next_chunk(g, row))) return false;
    g->rows_left--;
    g->next = cnk_sql_unpack(g->next, row, g->how.others);
    return true;
}
