/* Holes: offsets of a stream that have left the WAL and that no pack has. They are found when the stream is attached,
 * and reported to whoever reads them. The opposite is found here too: entries in packs that the WAL has never had. */
#include <stdio.h>

#include "platform/base/error.h"
#include "storage/tier/internal.h"
#include "storage/tier/missing.h"

static int hole_describe(const cnk_tier *t, const tier_stream *s, const tier_hole *h, chronik_error *err) {
    char name[32] = "a pack", what[80] = "entries without records";
    size_t it = 0;
    for (const cnk_pack *pack; (pack = cnk_map_next(&t->missed, &it));) {
        const cnk_pack_section *x = cnk_pack_find(pack, s->id);
        if (x && x->first_index <= h->last_index && x->last_index >= h->first_index)
            snprintf(name, sizeof name, "%016llx.pack", (unsigned long long)pack->seq);
    }

    if (h->end_offset > h->first_offset)
        snprintf(what, sizeof what, "offsets %lld to %lld", (long long)h->first_offset, (long long)(h->end_offset - 1));
    return cnk_error(
        err, CHRONIK_ECORRUPT, 0,
        "stream %016llx: %s have left the WAL, and no pack has them: %s is missing or damaged; see chronikd fsck",
        (unsigned long long)s->id, what, name);
}

static void hole_add(const cnk_tier *t, tier_stream *s, tier_hole h, chronik_error *err) {
    if (s->hole_count < CNK_TIER_HOLES_MAX) s->holes[s->hole_count++] = h;
    if (h.end_offset > h.first_offset) s->missing_to = h.last_index;
    if (h.end_offset > h.first_offset || s->missing_to == 0) (void)hole_describe(t, s, &h, err);
}

/* The section that has the index, or the first one behind it; NULL: there is none. */
static const cnk_pack_section *section_from(const tier_stream *s, uint64_t index) {
    size_t i = 0;
    while (i < s->count && s->sections[i].s->last_index < index) i++;
    return i < s->count ? s->sections[i].s : NULL;
}

void cnk_tier_holes_find(const cnk_tier *t, tier_stream *s, const cnk_wal_state *state, chronik_error *err) {
    uint64_t next = state->first_index;
    int64_t offset = state->start_offset;
    const tier_stored *stored = cnk_tier_stored_locked(t, s->id);
    s->hole_count = 0;
    s->missing_to = 0;
    if (stored && stored->first_index > next) next = stored->first_index; /* the trim is still to come again */
    while (next <= state->released_index) {
        const tier_section *far = cnk_tier_section_of_locked(t, NULL, s->id, next);
        const cnk_pack_section *x = section_from(s, next);
        if (far && (!x || x->first_index > next)) x = far->s;
        if (!x || x->first_index > state->released_index) break;
        if (x->first_index > next) hole_add(t, s, (tier_hole){offset, x->first_offset, next, x->first_index - 1}, err);
        next = x->last_index + 1;
        offset = x->end_offset;
    }
    if (next <= state->released_index)
        hole_add(t, s, (tier_hole){offset, state->released_offset, next, state->released_index}, err);
}

int cnk_tier_end_check(const tier_stream *s, const cnk_wal_state *state, chronik_error *err) {
    const uint64_t packed = s && s->count > 0 ? s->sections[s->count - 1].s->last_index : 0;
    if (packed <= state->last_index) return 0;
    return cnk_error(err, CHRONIK_ECORRUPT, 0, "stream %016llx: packs hold entries to %llu, but the WAL ends at %llu",
                     (unsigned long long)state->id, (unsigned long long)packed, (unsigned long long)state->last_index);
}

int cnk_tier_hole_check(const tier_stream *s, int64_t offset, chronik_error *err) {
    for (uint32_t i = 0; i < s->hole_count; i++)
        if (offset >= s->holes[i].first_offset && offset < s->holes[i].end_offset)
            return cnk_error(err, CHRONIK_ECORRUPT, 0,
                             "stream %016llx: offsets %lld to %lld are missing: no pack has them",
                             (unsigned long long)s->id, (long long)s->holes[i].first_offset,
                             (long long)(s->holes[i].end_offset - 1));
    return 0;
}

int64_t cnk_tier_hole_end(const tier_stream *s, int64_t offset) {
    for (uint32_t i = 0; i < s->hole_count; i++)
        if (offset >= s->holes[i].first_offset && offset < s->holes[i].end_offset) offset = s->holes[i].end_offset;
    return offset;
}

int cnk_tier_missing_check(cnk_tier *t, uint64_t group, chronik_error *err) {
    int rc = 0;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, group);
    for (uint32_t i = 0; s && rc == 0 && i < s->hole_count; i++) {
        const tier_hole *h = &s->holes[i];
        if (h->end_offset > h->first_offset && h->last_index >= s->first_wanted) rc = hole_describe(t, s, h, err);
    }
    cnk_tier_unlock(t);
    return rc;
}

int64_t cnk_tier_packed_end(cnk_tier *t, uint64_t stream) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_stream_locked(t, stream, false);
    const int64_t end = s && s->count > 0 ? s->sections[s->count - 1].s->end_offset : 0;
    cnk_tier_unlock(t);
    return end;
}
