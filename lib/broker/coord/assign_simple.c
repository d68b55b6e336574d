/* The assignor of share groups. Topics that have the same subscribers are assigned together, as a pool.
 *
 * In a pool, each element of the larger side, partitions or members, gets one of the smaller side. The loads differ by
 * one at most, and old pairs stay if that allows it. With more members than partitions, some members get a second
 * partition, so that all partitions have equally many members. Any thread. */
#include "broker/coord/assignor.h"

#include "platform/base/map.h"

typedef struct pool {
    uint32_t *members, member_count; /* indexes */
    cnk_assigned *partitions;
    uint32_t partition_count;
} pool;

/* Spreads `many` items evenly over `few` places. */
typedef struct spread {
    uint32_t *place_of, *load; /* place_of: a place plus 1; 0: none yet */
    uint32_t many, few, spare; /* spare: so many places may still get one more than the others */
} spread;

static void place(spread *s, uint32_t item, uint32_t at) {
    const uint32_t least = s->many / s->few;
    if (s->place_of[item] != 0 || s->load[at] >= least + (s->spare > 0)) return;
    if (s->load[at]++ == least) s->spare--;
    s->place_of[item] = at + 1;
}

static void keep_old_pairs(const cnk_assign *a, const pool *p, spread *s) {
    const cnk_assignment all = {p->partitions, p->partition_count};
    for (uint32_t m = 0; m < p->member_count; m++) {
        const cnk_assignment old = a->members[p->members[m]].old;
        const cnk_assignment shorter = old.count < all.count ? old : all;
        for (size_t i = 0; i < shorter.count; i++) {
            const cnk_assigned *found = cnk_assignment_find(all, &shorter.at[i]);
            if (found == NULL || cnk_assignment_find(old, found) == NULL) continue;
            const uint32_t partition = (uint32_t)(found - all.at);
            if (p->member_count > p->partition_count)
                place(s, m, partition);
            else
                place(s, partition, m);
        }
    }
}

static void give(cnk_assign *a, const pool *p, uint32_t member, uint32_t partition) {
    cnk_assignment *target = &a->members[p->members[member]].target;
    target->at[target->count++] = p->partitions[partition];
}

static bool had(const cnk_assign *a, const pool *p, uint32_t member, uint32_t partition) {
    return cnk_assignment_find(a->members[p->members[member]].old, &p->partitions[partition]) != NULL;
}

/* For more members than partitions. Keeps all old pairs if they are still balanced. */
static bool keep_all(cnk_assign *a, const pool *p, uint32_t *load) {
    bool balanced = true;
    for (uint32_t m = 0; m < p->member_count; m++) {
        uint32_t own = 0;
        for (uint32_t i = 0; i < p->partition_count; i++)
            if (had(a, p, m, i)) own++, load[i]++;
        balanced &= own == 1 || own == 2;
    }
    for (uint32_t i = 0; i < p->partition_count; i++) {
        balanced &= load[i] == (p->member_count - 1) / p->partition_count + 1;
        load[i] = 0;
    }
    for (uint32_t m = 0; balanced && m < p->member_count; m++)
        for (uint32_t i = 0; i < p->partition_count; i++)
            if (had(a, p, m, i)) give(a, p, m, i);
    return balanced;
}

static void assign_pool(cnk_assign *a, const pool *p) {
    const bool shared = p->member_count > p->partition_count;
    spread s = {.many = shared ? p->member_count : p->partition_count,
                .few = shared ? p->partition_count : p->member_count};
    if (s.few == 0) return;
    s.spare = s.many % s.few;
    s.place_of = cnk_copier_array(&a->memory, s.many, sizeof *s.place_of);
    s.load = cnk_copier_array(&a->memory, s.few, sizeof *s.load);
    uint32_t *last = cnk_copier_array(&a->memory, s.few, sizeof *last); /* an item of each place */
    if (a->memory.error != 0 || (shared && keep_all(a, p, s.load))) return;
    keep_old_pairs(a, p, &s);
    for (uint32_t item = 0, turn = 0; item < s.many; item++) {
        for (; s.place_of[item] == 0; turn = (turn + 1) % s.few) place(&s, item, turn);
        const uint32_t at = s.place_of[item] - 1;
        give(a, p, shared ? item : at, shared ? at : item);
        last[at] = item;
    }
    for (uint32_t at = 0; shared && at < s.few; at++)
        if (s.load[at] * (uint64_t)s.few < s.many) give(a, p, last[(at + 1) % s.few], at);
}

/* Makes a pool for each topic, with its subscribers and without partitions. */
static pool *subscribers(cnk_assign *a) {
    pool *pools = cnk_copier_array(&a->memory, a->topic_count, sizeof *pools);
    if (pools == NULL) return NULL;
    for (uint32_t m = 0; m < a->member_count; m++)
        for (uint32_t i = 0; i < a->members[m].topic_count; i++) pools[a->members[m].topics[i]].member_count++;
    for (pool *p = pools; p < pools + a->topic_count; p++) {
        p->members = cnk_copier_array(&a->memory, p->member_count, sizeof *p->members);
        p->member_count = 0;
    }
    for (uint32_t m = 0; m < a->member_count && a->memory.error == 0; m++)
        for (uint32_t i = 0; i < a->members[m].topic_count; i++) {
            pool *p = &pools[a->members[m].topics[i]];
            p->members[p->member_count++] = m;
        }
    return pools;
}

/* A topic's partitions go into the first pool that has its subscribers. */
static void fill_pools(cnk_assign *a, pool *pools) {
    uint32_t *pool_of = cnk_copier_array(&a->memory, a->topic_count, sizeof *pool_of);
    cnk_map by_members = {0};
    for (uint32_t t = 0; t < a->topic_count && a->memory.error == 0; t++) {
        const size_t len = pools[t].member_count * sizeof(uint32_t);
        const pool *first = cnk_map_get_bytes(&by_members, pools[t].members, len);
        if (first == NULL) a->memory.error = cnk_map_put_bytes(&by_members, pools[t].members, len, &pools[t]);
        pool_of[t] = first ? (uint32_t)(first - pools) : t;
        pools[pool_of[t]].partition_count += a->topics[t].partitions;
    }
    cnk_map_free(&by_members);
    for (uint32_t t = 0; t < a->topic_count && a->memory.error == 0; t++) {
        pool *p = &pools[pool_of[t]];
        if (pool_of[t] == t) {
            p->partitions = cnk_copier_array(&a->memory, p->partition_count, sizeof *p->partitions);
            p->partition_count = 0;
        }
        for (uint32_t i = 0; p->partitions && i < a->topics[t].partitions; i++)
            p->partitions[p->partition_count++] = (cnk_assigned){.topic = a->topics[t].id, .partition = (int32_t)i};
    }
}

int cnk_assign_simple(cnk_assign *a) {
    pool *pools = subscribers(a);
    if (a->memory.error == 0) fill_pools(a, pools);
    for (uint32_t m = 0; m < a->member_count && a->memory.error == 0; m++) {
        size_t room = 0;
        for (uint32_t i = 0; i < a->members[m].topic_count; i++) {
            const pool *p = &pools[a->members[m].topics[i]];
            if (p->partition_count > 0) room += p->partition_count / p->member_count + 2;
        }
        a->members[m].target = (cnk_assignment){cnk_copier_array(&a->memory, room, sizeof(cnk_assigned)), 0};
    }
    for (uint32_t t = 0; t < a->topic_count && a->memory.error == 0; t++) assign_pool(a, &pools[t]);
    for (uint32_t m = 0; m < a->member_count && a->memory.error == 0; m++) cnk_assignment_sort(&a->members[m].target);
    return a->memory.error;
}
