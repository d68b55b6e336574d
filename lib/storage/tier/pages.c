/* Leads readers from a page's row to the segment that they want, and caches the pages that they have read.
 *
 * A cached page has the rows of its segments, and a pack for each one that has been used. The pages used longest ago leave the
 * cache when it exceeds `open_bytes_max`. A reader keeps its pack then, as when a segment is dropped. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

#define PACK_BYTES (sizeof(tier_pack) + sizeof(cnk_pack) + sizeof(cnk_pack_section) + 200) /* with a usual key */

static void charge_locked(cnk_tier *t, tier_page *page, size_t bytes) {
    page->bytes += bytes;
    t->pages_bytes += bytes;
    while (t->pages_bytes > t->options.open_bytes_max && t->pages.prev != &page->link)
        cnk_tier_page_unload_locked(t, CNK_CONTAINER(t->pages.prev, tier_page, link));
}

/* Takes the segments, unless another reader was faster or memory is short. */
static void keep_locked(cnk_tier *t, tier_page *page, cnk_segment **segments) {
    if (page->segments) return;
    page->packs = cnk_calloc(page->row.page.count, sizeof(tier_pack *));
    if (!page->packs) return;
    page->segments = *segments;
    *segments = NULL;
    cnk_list_push_front(&t->pages, &page->link);
    charge_locked(t, page, page->row.page.count * (sizeof(cnk_segment) + sizeof(tier_pack *)));
}

static uint32_t find(const cnk_segment *segments, uint32_t count, tier_spot spot) {
    uint32_t low = 0, high = count - 1;
    while (low < high) {
        const uint32_t mid = low + (high - low) / 2;
        const cnk_pack_section *s = &segments[mid].section;
        if (spot.index > 0 ? s->last_index < spot.index : s->end_offset <= spot.offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

tier_found cnk_tier_row_use_locked(cnk_tier *t, const tier_section *x) {
    return (tier_found){cnk_tier_pack_use_locked(t, x->in), x->s, x->in->instance, x->in->pack->file != NULL,
                        x->in->page != NULL};
}

static int use_cached_locked(cnk_tier *t, tier_page *page, const cnk_segment_name *name, tier_spot spot,
                             tier_found *ret_found) {
    const uint32_t i = find(page->segments, page->row.page.count, spot);
    cnk_list_remove(&page->link);
    cnk_list_push_front(&t->pages, &page->link);
    if (!page->packs[i]) {
        page->packs[i] = cnk_tier_far_new_locked(t, name, &page->segments[i]);
        if (!page->packs[i]) return CHRONIK_ENOMEM;
        charge_locked(t, page, PACK_BYTES);
    }
    *ret_found = cnk_tier_row_use_locked(t, &(tier_section){page->packs[i], page->packs[i]->pack->sections});
    return 0;
}

static int use_uncached_locked(cnk_tier *t, const cnk_segment_name *name, const cnk_segment *segment,
                               tier_found *ret_found) {
    tier_pack *p = cnk_tier_far_new_locked(t, name, segment);
    if (!p) return CHRONIK_ENOMEM;
    *ret_found = cnk_tier_row_use_locked(t, &(tier_section){p, p->pack->sections});
    cnk_tier_far_free_locked(t, p);
    return 0;
}

/* The page may leave the list while it is read. */
static int load_locked(cnk_tier *t, cnk_segment row, tier_spot spot, chronik_error *err, tier_found *ret_found) {
    const cnk_segment_name name = cnk_tier_stored_locked(t, spot.stream)->name;
    cnk_segment *segments = NULL;
    cnk_tier_unlock(t);
    int rc = cnk_tier_page_get(t, spot.stream, &name, &row, err, &segments);
    cnk_tier_lock(t);
    if (rc) return rc;
    const cnk_segment wanted = segments[find(segments, row.page.count, spot)];
    tier_page *page = cnk_tier_page_locked(t, spot.stream, &row);
    if (page) keep_locked(t, page, &segments);
    rc = page && page->segments ? use_cached_locked(t, page, &name, spot, ret_found)
                                : use_uncached_locked(t, &name, &wanted, ret_found);
    cnk_free(segments);
    return rc;
}

int cnk_tier_use_locked(cnk_tier *t, const tier_section *x, tier_spot spot, chronik_error *err, tier_found *ret_found) {
    tier_page *page = x->in->page;
    int rc = 0;
    if (!page)
        *ret_found = cnk_tier_row_use_locked(t, x);
    else if (page->segments)
        rc = use_cached_locked(t, page, &cnk_tier_stored_locked(t, spot.stream)->name, spot, ret_found);
    else
        rc = load_locked(t, page->row, spot, err, ret_found);
    if (rc == CHRONIK_ENOMEM) cnk_error(err, rc, 0, "no memory to read a page of the list of segments");
    return rc;
}
