/* Chooses the packs that are sorted by stream next.
 *
 * Each section takes memory, and with thousands of partitions a full pack has thousands of sections. Sorting merge_packs
 * packs by stream leaves about one section of a stream where there were merge_packs. The new packs are written one at a
 * time. The old packs are deleted once their last stream has moved.
 *
 *     round   the packs                                      are found
 *     first   come from the WAL, each with all streams       as neighbours in the list
 *     later   come from a round, each with a range of them   by following one stream from section to section
 *
 * Rounds go on until sections have spread_bytes on average. Each leaves fewer sections than it found, or writes nothing.
 *
 * Owner: the home port's thread. */
#include "storage/tier/internal.h"

#ifdef CNK_TEST_HOOKS
#define SECTIONS_MIN 6u
#else
#define SECTIONS_MIN 4096u /* fewer take no memory to speak of */
#endif
#define GUIDES_MAX 16u /* streams of a pack among which one is chosen to be followed */

typedef tier_pack *pack_set[CNK_TIER_MERGE_MAX]; /* the first has the newest entries */

static uint64_t section_bytes(const tier_pack *p) { return p->live_sections ? p->live_bytes / p->live_sections : 0; }

/* They have many small sections. None is a round ahead of the newest: it would be written again for little gain. */
static bool worth_it(const cnk_tier *t, const pack_set set) {
    const uint32_t count = t->options.merge_packs;
    uint64_t bytes = 0, sections = 0, most = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (cnk_tier_pack_is_stuck(set[i]) || section_bytes(set[i]) > section_bytes(set[0]) * (count / 2 + 1))
            return false;
        bytes += set[i]->live_bytes;
        sections += set[i]->live_sections;
        if (set[i]->live_sections > most) most = set[i]->live_sections;
    }
    return sections >= SECTIONS_MIN && bytes / sections < t->options.spread_bytes && most * 2 <= sections;
}

static bool find_neighbours(const cnk_tier *t, tier_pack *newest, pack_set ret_set) {
    cnk_list *l = &newest->link;
    for (uint32_t i = 0; i < t->options.merge_packs; i++, l = l->prev) {
        if (l == &t->packs || (i > 0 && ret_set[i - 1]->apart)) return false;
        ret_set[i] = CNK_CONTAINER(l, tier_pack, link);
    }
    return worth_it(t, ret_set);
}

/* Follows a stream from the middle of the pack's range: the one with most sections, since it leaves out the fewest packs. */
static bool find_by_stream(cnk_tier *t, const tier_pack *newest, pack_set ret_set) {
    const cnk_pack *pack = newest->pack;
    const tier_stream *guide = NULL;
    size_t at = 0;
    if (newest->followed || section_bytes(newest) >= t->options.spread_bytes ||
        (uint64_t)newest->live_sections * t->options.merge_packs < SECTIONS_MIN)
        return false;
    for (uint32_t i = pack->section_count / 2, n = 0; i < pack->section_count && n < GUIDES_MAX; i++, n++) {
        const cnk_pack_section *x = &pack->sections[i];
        if (cnk_tier_section_wanted_locked(t, pack, x) == 0) continue;
        const tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
        if (guide && s->count <= guide->count) continue;
        guide = s;
        at = cnk_tier_section_from(s, x->first_index);
    }
    if (guide == NULL || at + 1 < t->options.merge_packs) return false;
    for (uint32_t i = 0; i < t->options.merge_packs; i++) ret_set[i] = guide->sections[at - i].in;
    return worth_it(t, ret_set);
}

/* The oldest come first, so that no packs are left between two sets. */
static void begin_round(cnk_tier *t) {
    const uint64_t bytes = t->options.merge_bytes_max * (t->options.merge_packs + 1);
    if (t->options.merge_packs < 2) return;
    if (t->options.budget_bytes != 0 && t->stats.pack_bytes + bytes > t->options.budget_bytes) return;
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        pack_set set = {p};
        if (cnk_tier_slack_spares_locked(t, p)) continue;
        if (!find_neighbours(t, p, set)) {
            if (!find_by_stream(t, p, set)) continue;
            p->followed = true;
        }
        for (uint32_t i = 0; i < t->options.merge_packs; i++) set[i]->spreading = true;
        t->spread_from = 0;
        return;
    }
}

static void use_spreading(cnk_tier *t, tier_job *j) {
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (p->spreading && j->old_count < CNK_TIER_MERGE_MAX) j->old[j->old_count++] = cnk_tier_pack_use_locked(t, p);
    }
}

void cnk_tier_spread_choose(cnk_tier *t, tier_job *j) {
    cnk_tier_lock(t);
    use_spreading(t, j);
    if (j->old_count == 0) {
        begin_round(t);
        use_spreading(t, j);
    }
    cnk_tier_unlock(t);
    j->spreads = j->stops_at_gaps = j->old_count > 0;
    j->stream_from = t->spread_from;
}

/* The next job goes on with the other streams. After the last one, or after a failure, the packs may be thinned out again.
 * Sections that have moved are dead in them, so a later attempt begins with the rest. */
void cnk_tier_spread_done(cnk_tier *t, const tier_job *j) {
    t->spread_from = j->stream_next;
    if (j->result == RESULT_DONE && j->stream_next > 0) return;
    for (uint32_t i = 0; i < j->old_count; i++) {
        tier_pack *p = j->old[i]->owner;
        p->spreading = false;
        if (j->result == RESULT_PUT_OFF) p->followed = false; /* sealed files came first */
    }
}

void cnk_tier_spread_cancel(cnk_tier *t) {
    CNK_LIST_EACH (it, &t->packs) CNK_CONTAINER(it, tier_pack, link)->spreading = false;
}
