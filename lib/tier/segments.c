/* The segments of each group: what the object store has, beside the packs here.
 *
 * Reads use packs here if these have the entries, and segments otherwise. To a reader a segment is a pack whose files are
 * objects. It is opened by the first read, and closed when too many packs are open.
 *
 * Invariants, under the catalog's mutex
 *   - A group's segments ascend and do not overlap.
 *   - Entries leave the packs here only if a segment has them that is committed, and that this node has just found in the store. */
#include <stdio.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "tier/internal.h"

const tier_stored *cnk_tier_stored_locked(const cnk_tier *t, uint64_t id) {
    return t->stored.count > 0 ? cnk_map_get(&t->stored, CNK_STREAM_GROUP(id)) : NULL;
}

/* ---- finding ---- */

/* The first of them that ends behind the offset: its number, or count. */
static size_t by_offset(const tier_section *sections, size_t count, int64_t offset) {
    size_t low = 0, high = count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (sections[mid].s->end_offset <= offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static size_t by_index(const tier_section *sections, size_t count, uint64_t index) {
    size_t low = 0, high = count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (sections[mid].s->last_index < index)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

const tier_section *cnk_tier_section_at_locked(const cnk_tier *t, const tier_stream *s, uint64_t id, int64_t offset) {
    const size_t i = s ? by_offset(s->sections, s->count, offset) : 0;
    const tier_section *here = s && i < s->count ? &s->sections[i] : NULL;
    const bool has_it = here && here->s->first_offset <= offset;
    /* The segments of a dropped stream have gone, and packs may still have its end: no reader may take that for the next records. */
    if (!has_it && s && s->dropped) return NULL;
    const tier_stored *stored = has_it ? NULL : cnk_tier_stored_locked(t, id);
    const size_t n = stored ? by_offset(stored->segments, stored->count, offset) : 0;
    if (!stored || n == stored->count) return here;
    return !here || stored->segments[n].s->first_offset < here->s->first_offset ? &stored->segments[n] : here;
}

const tier_section *cnk_tier_section_of_locked(const cnk_tier *t, const tier_stream *s, uint64_t id, uint64_t index) {
    const size_t i = s ? by_index(s->sections, s->count, index) : 0;
    if (s && i < s->count && s->sections[i].s->first_index <= index) return &s->sections[i];
    const tier_stored *stored = cnk_tier_stored_locked(t, id);
    const size_t n = stored ? by_index(stored->segments, stored->count, index) : 0;
    return stored && n < stored->count && stored->segments[n].s->first_index <= index ? &stored->segments[n] : NULL;
}

uint64_t cnk_tier_stored_to_locked(const cnk_tier *t, uint64_t id, uint64_t index, bool safe) {
    const tier_stored *stored = cnk_tier_stored_locked(t, id);
    uint64_t to = index - 1;
    for (size_t n = stored ? by_index(stored->segments, stored->count, index) : 0; stored && n < stored->count; n++) {
        const tier_section *x = &stored->segments[n];
        const bool sure = (x->in->checked || TIER_BUG(UNSEEN)) && x->in->committed;
        if (x->s->first_index > to + 1 || (safe && !sure && !TIER_BUG(EVICTS_EARLY))) break;
        to = x->s->last_index;
    }
    return to;
}

bool cnk_tier_segment_key(cnk_tier *t, size_t n, char ret_key[CNK_TIER_KEY_BYTES]) {
    const tier_stored *stored;
    size_t it = 0;
    cnk_tier_lock(t);
    while ((stored = cnk_map_next(&t->stored, &it)) != NULL)
        if (stored->count > 0 && n-- == 0) break;
    if (stored) snprintf(ret_key, CNK_TIER_KEY_BYTES, "%s", stored->segments[stored->count - 1].in->pack->path);
    cnk_tier_unlock(t);
    return stored != NULL;
}

void cnk_tier_segments_each(cnk_tier *t, void (*each)(void *arg, const cnk_tier_range *range), void *arg) {
    size_t it = 0;
    cnk_tier_lock(t);
    for (const tier_stored *stored; (stored = cnk_map_next(&t->stored, &it)) != NULL;) {
        const tier_section *all = stored->segments;
        size_t n = stored->count;
        while (n > 0 && !all[n - 1].in->committed) n--;
        if (n > 0) each(arg, &(cnk_tier_range){all->s->first_offset, all[n - 1].s->end_offset, n, all->in->pack->path});
    }
    cnk_tier_unlock(t);
}

/* ---- changing ---- */

static void segment_free_locked(cnk_tier *t, const tier_section *x) {
    tier_pack *p = x->in;
    t->stats.segments--;
    t->stats.segment_bytes -= p->pack->file_bytes;
    cnk_tier_pack_left_locked(t, p);
    p->pack->owner = NULL; /* readers may still hold the pack */
    cnk_pack_unref(p->pack);
    cnk_free(p);
}

static tier_stored *stored_make_locked(cnk_tier *t, uint64_t group) {
    tier_stored *stored = cnk_map_get(&t->stored, group);
    if (stored) return stored;
    stored = cnk_calloc(1, sizeof *stored);
    if (!stored) return NULL;
    stored->group = group;
    if (cnk_map_put(&t->stored, group, stored) == 0) return stored;
    cnk_free(stored);
    return NULL;
}

int cnk_tier_segment_add(cnk_tier *t, uint64_t group, const cnk_segment *segment, const char *key) {
    CNK_ASSERT(t->options.objects);
    tier_pack *p = cnk_calloc(1, sizeof *p);
    if (p) p->pack = cnk_segment_pack(segment, t->options.objects, key);
    if (!p || !p->pack) {
        cnk_free(p);
        return CHRONIK_ENOMEM;
    }
    cnk_tier_lock(t);
    tier_stored *stored = stored_make_locked(t, group);
    int rc = stored ? cnk_array_reserve((void **)&stored->segments, &stored->capacity, stored->count + 1,
                                        sizeof *stored->segments)
                    : CHRONIK_ENOMEM;
    if (rc == 0) {
        CNK_ASSERT(stored->count == 0 ||
                   stored->segments[stored->count - 1].s->last_index < segment->section.first_index);
        p->far = true;
        p->instance = t->next_instance++;
        p->pack->owner = p;
        stored->segments[stored->count++] = (tier_section){p, p->pack->sections};
        t->stats.segments++;
        t->stats.segment_bytes += segment->bytes;
        t->evicts = true;
    }
    cnk_tier_unlock(t);
    if (rc) {
        cnk_pack_unref(p->pack);
        cnk_free(p);
    }
    return rc;
}

void cnk_tier_segments_commit(cnk_tier *t, uint64_t group, uint64_t last_index) {
    cnk_tier_lock(t);
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    for (size_t n = stored ? stored->count : 0; n > 0 && !stored->segments[n - 1].in->committed; n--)
        if (stored->segments[n - 1].s->last_index <= last_index) stored->segments[n - 1].in->committed = true;
    t->evicts = true;
    cnk_tier_unlock(t);
    cnk_tier_nudge(t->ports[0]);
}

void cnk_tier_segments_cut(cnk_tier *t, uint64_t group, uint64_t first_index, uint64_t last_index) {
    cnk_tier_lock(t);
    tier_stored *stored =
        first_index > 0 && first_index < UINT64_MAX ? stored_make_locked(t, group) : cnk_map_get(&t->stored, group);
    size_t n = 0;
    while (stored && stored->count > 0 && stored->segments[stored->count - 1].s->first_index > last_index)
        segment_free_locked(t, &stored->segments[--stored->count]);
    while (stored && n < stored->count && stored->segments[n].s->last_index < first_index)
        segment_free_locked(t, &stored->segments[n++]);
    if (stored && n > 0)
        memmove(stored->segments, stored->segments + n, (stored->count -= n) * sizeof *stored->segments);
    if (stored && first_index > stored->first_index) stored->first_index = first_index;
    if (stored && stored->count == 0 && first_index == UINT64_MAX) {
        cnk_map_remove(&t->stored, group);
        cnk_free(stored->segments);
        cnk_free(stored);
    }
    cnk_tier_unlock(t);
}

void cnk_tier_segments_free(cnk_tier *t) {
    size_t it = 0;
    for (tier_stored *stored; (stored = cnk_map_next(&t->stored, &it));) {
        while (stored->count > 0) segment_free_locked(t, &stored->segments[--stored->count]);
        cnk_free(stored->segments);
        cnk_free(stored);
    }
    cnk_map_free(&t->stored);
    cnk_free(t->seen.seqs);
}

/* ---- looking at them before anything here is let go of ---- */

uint64_t cnk_tier_front_locked(const tier_stream *s) {
    const uint64_t first = s->seen_to >= s->first_wanted ? s->seen_to + 1 : s->first_wanted;
    return first > s->sections[0].s->first_index ? first : s->sections[0].s->first_index;
}

const tier_section *cnk_tier_segment_due_locked(cnk_tier *t, uint64_t group) {
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    const tier_stream *s = cnk_tier_found_locked(t, group);
    if (!stored || !s || s->count == 0) return NULL; /* there is nothing here to let go of */
    const uint64_t first = cnk_tier_front_locked(s);
    for (size_t n = by_index(stored->segments, stored->count, first); n < stored->count; n++) {
        const tier_section *x = &stored->segments[n];
        const bool evicts = x->s->first_index <= first && first <= s->evict_to;
        if (x->in->committed && (evicts || !x->in->checked)) return x;
    }
    return NULL;
}

bool cnk_tier_segment_unchecked(cnk_tier *t, uint64_t group) {
    cnk_tier_lock(t);
    const bool is = cnk_tier_segment_due_locked(t, group) != NULL;
    cnk_tier_unlock(t);
    return is;
}

/* The chosen entries that the segment has may go. Without memory, the look is due again. */
static void note_seen_locked(cnk_tier *t, tier_stream *s, const cnk_pack_section *segment) {
    if (s->count == 0) return;
    const uint64_t first = cnk_tier_front_locked(s);
    const uint64_t last = s->evict_to < segment->last_index ? s->evict_to : segment->last_index;
    if (segment->first_index > first || first > last) return;
    if (cnk_tier_name_add(&t->seen, CNK_STREAM_GROUP(s->id)) == 0) s->seen_to = last;
}

/* One request, which no cache answers. */
static int check_length(const cnk_pack *pack, chronik_error *err) {
    const chronik_io *io = pack->io;
    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_file *file = NULL;
    uint64_t len = 0;
    int rc = io->disk_ops->open(io->disk, pack->path, CHRONIK_OPEN_READ, &why, &file);
    if (rc == 0) rc = io->disk_ops->size_get(io->disk, file, &why, &len);
    io->disk_ops->close(io->disk, file);
    if (rc == CHRONIK_ENOTFOUND || (rc == 0 && len != pack->file_bytes))
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s is %s", pack->path, rc ? "missing" : "damaged");
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

/* The first look opens the segment, as readers will. Later ones ask for its length. */
int cnk_tier_segment_check(cnk_tier *t, uint64_t group, chronik_error *err) {
    cnk_tier_lock(t);
    const tier_section *x = cnk_tier_segment_due_locked(t, group);
    cnk_pack *pack = x ? cnk_tier_pack_use_locked(t, x->in) : NULL;
    const bool opens = x && !x->in->checked && !pack->file;
    cnk_tier_unlock(t);
    if (!pack) return CHRONIK_ENOTFOUND;
    const int rc = opens ? cnk_tier_pack_load(t, pack, err) : check_length(pack, err);
    cnk_tier_lock(t);
    tier_pack *p = pack->owner;
    tier_stream *s = cnk_tier_found_locked(t, group);
    if (p && (rc == 0 || rc == CHRONIK_ECORRUPT)) p->checked = rc == 0;
    if (p && s && rc == 0) note_seen_locked(t, s, pack->sections);
    t->evicts = true;
    cnk_tier_unlock(t);
    cnk_tier_pack_unuse(t, pack);
    cnk_tier_nudge(t->ports[0]);
    return rc;
}
