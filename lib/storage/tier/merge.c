/* Chooses the small packs that are merged next.
 *
 * The largest of them has at most half of their bytes. So each time a payload is written again, its new pack is at least twice
 * as large as the old one. The number of small packs grows only with the logarithm of their bytes.
 *
 * Usually they are neighbours in the list. But where retention leaves a remnant of each pack, the remnants stand between packs
 * with much newer entries. They are found by following one of their streams.
 *
 * Owner: the home port's thread. */
#include "storage/tier/internal.h"
#include "storage/tier/slack.h"

enum {
    REMNANTS_SHARE = 16,       /* of `merge_bytes_max`, for all of a set; larger packs are left to expire */
    LOCAL_BYTES_MIN = 2 << 20, /* its share has room for a set of the smallest packs */
    FREE_SHARE = 4,            /* of the free space, for a merged pack; the ballast must be able to follow */
    GUIDES_MAX = 16            /* streams of a remnant that are followed */
};

typedef tier_pack *pack_set[CNK_TIER_MERGE_MAX]; /* the last is the newest */

static bool worth_it(const cnk_tier *t, const pack_set set, uint64_t bytes_max) {
    uint64_t bytes = 0, entries = 0, largest = 0;
    for (uint32_t i = 0; i < t->options.merge_packs; i++) {
        const tier_pack *p = set[i];
        if (cnk_tier_pack_is_stuck(p) || cnk_tier_slack_spares_locked(t, p)) return false;

        bytes += cnk_pack_bytes(p->pack);
        entries += p->entries;
        if (cnk_pack_bytes(p->pack) > largest) largest = cnk_pack_bytes(p->pack);
        if (bytes > bytes_max || entries > CNK_TIER_WALK_ROWS_MAX) return false;
    }
    return largest * 2 <= bytes && (!t->ballast.enabled || bytes <= cnk_tier_space_free(t) / FREE_SHARE);
}

static bool ends_neighbours(const cnk_tier *t, cnk_list *l, pack_set ret_set) {
    for (uint32_t i = t->options.merge_packs; i-- > 0; l = l->prev) {
        if (l == &t->packs) return false;

        ret_set[i] = CNK_CONTAINER(l, tier_pack, link);
        if (i > 0 && ret_set[i]->apart) return false;
    }
    return true;
}

static bool find_neighbours(const cnk_tier *t, pack_set ret_set) {
    for (cnk_list *l = t->packs.prev; l != &t->packs; l = l->prev)
        if (ends_neighbours(t, l, ret_set) && worth_it(t, ret_set, t->options.merge_bytes_max)) return true;
    return false;
}

/* A run has no gap, so merging makes one section of it. Each such merge thus leaves fewer sections. */
static bool ends_run(cnk_tier *t, const cnk_pack *pack, const cnk_pack_section *last, pack_set ret_set) {
    if (cnk_tier_section_wanted_locked(t, pack, last) == 0) return false;

    const tier_stream *s = cnk_tier_stream_locked(t, last->stream, false);
    const size_t end = cnk_tier_section_from(s, last->first_index) + 1;
    CNK_ASSERT(end <= s->count);
    if (end < t->options.merge_packs) return false;

    const tier_section *run = s->sections + end - t->options.merge_packs;
    for (uint32_t i = 0; i < t->options.merge_packs; i++) {
        if (i > 0 && run[i].s->first_index > run[i - 1].s->last_index + 1) return false;
        ret_set[i] = run[i].in;
    }
    return true;
}

/* Eviction takes whole sections, so a large pack would empty much of the local space at once. */
static uint64_t remnants_bytes_max(const cnk_tier *t) {
    const uint64_t local = t->options.local_bytes > LOCAL_BYTES_MIN ? t->options.local_bytes : LOCAL_BYTES_MIN;
    const bool is_tight = t->options.local_bytes > 0 && local < t->options.merge_bytes_max;

    return (is_tight ? local : t->options.merge_bytes_max) / REMNANTS_SHARE;
}

/* Each pack ends one set at most, so a merge that fails is not repeated. */
static bool find_remnants(cnk_tier *t, pack_set ret_set) {
    const uint64_t bytes_max = remnants_bytes_max(t);

    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (p->followed || cnk_pack_bytes(p->pack) > bytes_max / 2) continue;

        for (uint32_t i = 0; i < p->pack->section_count && i < GUIDES_MAX; i++) {
            p->followed = ends_run(t, p->pack, &p->pack->sections[i], ret_set) && worth_it(t, ret_set, bytes_max);
            if (p->followed) return true;
        }
    }
    return false;
}

static bool find(cnk_tier *t, tier_job *j, pack_set ret_set) {
    const uint64_t budget = t->options.budget_bytes;
    if (t->options.merge_packs < 2) return false;
    if (budget > 0 && t->stats.pack_bytes + t->options.merge_bytes_max > budget) return false;
    if (find_neighbours(t, ret_set)) return true;

    j->stops_at_gaps = find_remnants(t, ret_set);
    return j->stops_at_gaps;
}

void cnk_tier_merge_choose(cnk_tier *t, tier_job *j) {
    pack_set set;
    CNK_ASSERT(j->old_count == 0);

    cnk_tier_lock(t);
    if (find(t, j, set))
        for (uint32_t i = 0; i < t->options.merge_packs; i++)
            j->old[j->old_count++] = cnk_tier_pack_use_locked(t, set[i]);
    cnk_tier_unlock(t);
}
