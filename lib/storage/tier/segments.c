/* The segments of each group: what the object store has, beside the packs here.
 *
 * Reads use packs here if these have the entries, and segments otherwise. To a reader a segment is a pack whose files are
 * objects. It is opened by the first read, and closed when too many packs are open. A page stands in the list for many segments
 * (pages.c).
 *
 * Invariants, under the catalog's mutex
 *   - A group's segments ascend and do not overlap.
 *   - Entries leave the packs here only if a segment has them that is committed, and that this node has just found in the store. */
#include <stdio.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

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

tier_page *cnk_tier_page_locked(const cnk_tier *t, uint64_t group, const cnk_segment *row) {
    const tier_section *x = cnk_tier_section_of_locked(t, NULL, group, row->section.first_index);
    return x && memcmp(x->in->pack->uid, row->uid, sizeof row->uid) == 0 ? x->in->page : NULL;
}

/* The last index of the row that a look has found in the store; less than its first one if there is none. */
static uint64_t checked_to(const tier_section *x) {
    return x->in->page ? x->in->page->checked_to : x->in->checked ? x->s->last_index : 0;
}

static size_t segments_of(const tier_pack *p) { return p->page ? p->page->row.page.count : 1; }

uint64_t cnk_tier_stored_to_locked(const cnk_tier *t, uint64_t id, uint64_t index, bool safe) {
    const tier_stored *stored = cnk_tier_stored_locked(t, id);
    uint64_t to = index - 1;
    for (size_t n = stored ? by_index(stored->segments, stored->count, index) : 0; stored && n < stored->count; n++) {
        const tier_section *x = &stored->segments[n];
        const bool sure = checked_to(x) == x->s->last_index && x->in->committed;
        if (x->s->first_index > to + 1) break;
        if (safe && !sure) return x->in->committed && checked_to(x) > to ? checked_to(x) : to;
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

bool cnk_tier_has_segments(cnk_tier *t) {
    char key[CNK_TIER_KEY_BYTES];
    return cnk_tier_segment_key(t, 0, key);
}

static void range_add(cnk_tier_range *r, const tier_section *x, size_t count) {
    if (r->count == 0) r->first_offset = x->s->first_offset;
    r->end_offset = x->s->end_offset;
    r->count += count;
    r->key = x->in->pack->path;
    r->max_timestamp = x->s->max_timestamp;
}

/* The last committed row is never a page. */
void cnk_tier_segments_each(cnk_tier *t, void (*each)(void *arg, const cnk_tier_range *range), void *arg) {
    size_t it = 0;
    cnk_tier_lock(t);
    for (const tier_stored *stored; (stored = cnk_map_next(&t->stored, &it)) != NULL;) {
        cnk_tier_range segments = {0}, pages = {0};
        for (size_t n = 0; n < stored->count && stored->segments[n].in->committed; n++) {
            const tier_section *x = &stored->segments[n];
            range_add(&segments, x, segments_of(x->in));
            if (x->in->page) range_add(&pages, x, 1);
        }
        if (segments.count > 0) each(arg, &segments);
        if (pages.count > 0) each(arg, &pages);
    }
    cnk_tier_unlock(t);
}

/* ---- changing ---- */

tier_pack *cnk_tier_far_new_locked(cnk_tier *t, const cnk_segment_name *name, const cnk_segment *row) {
    char key[CNK_TIER_KEY_BYTES];
    tier_pack *p = cnk_calloc(1, sizeof *p);
    if (!p) return NULL;
    cnk_segment_key(name, row, key);
    if (cnk_is_page(row)) p->page = cnk_memdup(&(tier_page){.row = *row}, sizeof *p->page);
    if (p->page || !cnk_is_page(row)) p->pack = cnk_segment_pack(row, t->options.objects, key);
    if (!p->pack) {
        cnk_free(p->page);
        cnk_free(p);
        return NULL;
    }
    p->far = true;
    p->instance = t->next_instance++;
    p->pack->owner = p;
    return p;
}

void cnk_tier_far_free_locked(cnk_tier *t, tier_pack *p) {
    if (!p) return;
    cnk_tier_pack_left_locked(t, p);
    cnk_tier_rows_forget_locked(t, p);
    p->pack->owner = NULL; /* readers may still hold the pack */
    cnk_pack_unref(p->pack);
    cnk_free(p->page);
    cnk_free(p);
}

void cnk_tier_page_unload_locked(cnk_tier *t, tier_page *page) {
    if (!page->segments) return;
    for (uint32_t i = 0; i < page->row.page.count; i++) cnk_tier_far_free_locked(t, page->packs[i]);
    cnk_list_remove(&page->link);
    cnk_free(page->segments);
    cnk_free(page->packs);
    t->pages_bytes -= page->bytes;
    *page = (tier_page){.row = page->row, .checked_to = page->checked_to};
}

static uint64_t bytes_of(const tier_pack *p) { return p->page ? p->page->row.page.segment_bytes : p->pack->file_bytes; }

static int segment_new_locked(cnk_tier *t, const tier_stored *stored, const cnk_segment *row, tier_section *ret) {
    tier_pack *p = cnk_tier_far_new_locked(t, &stored->name, row);
    if (!p) return CHRONIK_ENOMEM;
    t->stats.segments += segments_of(p);
    t->stats.segment_bytes += bytes_of(p);
    t->stats.pages += p->page != NULL;
    *ret = (tier_section){p, p->pack->sections};
    return 0;
}

static void segment_free_locked(cnk_tier *t, const tier_section *x) {
    tier_pack *p = x->in;
    t->stats.segments -= segments_of(p);
    t->stats.segment_bytes -= bytes_of(p);
    t->stats.pages -= p->page != NULL;
    if (p->page) cnk_tier_page_unload_locked(t, p->page);
    cnk_tier_far_free_locked(t, p);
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

static int reserve(tier_stored *stored, size_t more) {
    return cnk_array_reserve((void **)&stored->segments, &stored->capacity, stored->count + more,
                             sizeof *stored->segments);
}

int cnk_tier_segment_add(cnk_tier *t, uint64_t group, const cnk_segment *row, const cnk_segment_name *name) {
    CNK_ASSERT(t->options.objects);
    cnk_tier_lock(t);
    tier_stored *stored = stored_make_locked(t, group);
    int rc = stored ? reserve(stored, 1) : CHRONIK_ENOMEM;
    if (rc == 0) {
        CNK_ASSERT(stored->count == 0 || stored->segments[stored->count - 1].s->last_index < row->section.first_index);
        stored->name = *name;
        rc = segment_new_locked(t, stored, row, &stored->segments[stored->count]);
    }
    if (rc == 0) stored->count++;
    t->evicts = true;
    CNK_INVARIANTS(cnk_tier_catalog_check_locked(t));
    cnk_tier_unlock(t);
    return rc;
}

/* The new row needs no look where the old ones have had theirs. */
static void inherit_locked(cnk_tier *t, uint64_t group, const tier_section *x) {
    const tier_stream *s = cnk_tier_found_locked(t, group);
    const uint64_t first = s && s->first_wanted > x->s->first_index ? s->first_wanted : x->s->first_index;
    const uint64_t to = cnk_tier_stored_to_locked(t, group, first, true);
    x->in->committed = true;
    x->in->checked = to >= x->s->last_index;
    if (x->in->page) x->in->page->checked_to = x->in->checked ? x->s->last_index : to;
}

static void swap_locked(cnk_tier *t, tier_stored *stored, const tier_section *made, size_t count) {
    tier_section *all = stored->segments;
    const size_t from = by_index(all, stored->count, made->s->first_index);
    const size_t end = by_index(all, stored->count, made[count - 1].s->last_index + 1);
    for (size_t i = 0; i < count; i++) inherit_locked(t, stored->group, &made[i]);
    for (size_t i = from; i < end; i++) segment_free_locked(t, &all[i]);
    memmove(all + from + count, all + end, (stored->count - end) * sizeof *all);
    memcpy(all + from, made, count * sizeof *all);
    stored->count = stored->count - (end - from) + count;
}

void cnk_tier_segments_swap(cnk_tier *t, uint64_t group, const cnk_segment *rows, size_t count) {
    tier_section *made = cnk_calloc(count, sizeof *made);
    size_t n = 0;
    cnk_tier_lock(t);
    tier_stored *stored = cnk_map_get(&t->stored, group);
    if (made && stored && reserve(stored, count) == 0)
        while (n < count && segment_new_locked(t, stored, &rows[n], &made[n]) == 0) n++;
    if (n > 0 && n == count)
        swap_locked(t, stored, made, count);
    else
        while (n > 0) segment_free_locked(t, &made[--n]);
    CNK_INVARIANTS(cnk_tier_catalog_check_locked(t));
    cnk_tier_unlock(t);
    cnk_free(made);
}

void cnk_tier_segments_commit(cnk_tier *t, uint64_t group, uint64_t last_index) {
    cnk_tier_lock(t);
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    for (size_t n = stored ? stored->count : 0; n > 0 && !stored->segments[n - 1].in->committed; n--)
        if (stored->segments[n - 1].s->last_index <= last_index) stored->segments[n - 1].in->committed = true;
    t->evicts = true;
    cnk_tier_unlock(t);
    if (!t->options.inspects) cnk_tier_nudge(t->ports[0]);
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
    CNK_INVARIANTS(cnk_tier_catalog_check_locked(t));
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

const tier_section *cnk_tier_row_due_locked(cnk_tier *t, uint64_t group, uint64_t *ret_index, bool *ret_checked) {
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    const tier_stream *s = cnk_tier_found_locked(t, group);
    if (!stored || !s || s->count == 0) return NULL; /* there is nothing here to let go of */
    const uint64_t first = cnk_tier_front_locked(s);
    for (size_t n = by_index(stored->segments, stored->count, first); n < stored->count; n++) {
        const tier_section *x = &stored->segments[n];
        const bool evicts = x->s->first_index <= first && first <= s->evict_to;
        if (!x->in->committed || (!evicts && checked_to(x) == x->s->last_index)) continue;
        *ret_index = evicts || first > checked_to(x) ? first : checked_to(x) + 1;
        *ret_checked = *ret_index <= checked_to(x);
        return x;
    }
    return NULL;
}
