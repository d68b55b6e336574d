/* Looks whether the store has a segment: when it is new, and again before its entries leave the packs here. A look blocks. */
#include "platform/base/error.h"
#include "storage/tier/internal.h"

int cnk_tier_segment_due_locked(cnk_tier *t, uint64_t group, chronik_error *err, tier_found *ret_found,
                                bool *ret_checked) {
    tier_spot spot = {.stream = group};
    const tier_section *x = cnk_tier_row_due_locked(t, group, &spot.index, ret_checked);
    if (!x) return CHRONIK_ENOTFOUND;
    return cnk_tier_use_locked(t, x, spot, err, ret_found);
}

bool cnk_tier_segment_unchecked(cnk_tier *t, uint64_t group) {
    uint64_t index;
    bool checked;
    cnk_tier_lock(t);
    const bool is = cnk_tier_page_lost_locked(t, group) || cnk_tier_row_due_locked(t, group, &index, &checked);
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

/* Readers reach the segment through its page, if it has one. So that must be in the store too, and not only in the cache. */
static int check_page(cnk_tier *t, uint64_t group, uint64_t index, chronik_error *err) {
    cnk_tier_lock(t);
    const tier_section *x = cnk_tier_section_of_locked(t, NULL, group, index);
    cnk_pack *page = x && x->in->page ? cnk_tier_pack_use_locked(t, x->in) : NULL;
    cnk_tier_unlock(t);
    if (!page) return 0;
    const int rc = check_length(page, err);
    cnk_tier_lock(t);
    tier_stored *stored = cnk_map_get(&t->stored, group);
    if (stored && rc == CHRONIK_ECORRUPT) stored->lost_page = page->sections->first_index;
    cnk_tier_unlock(t);
    cnk_tier_pack_unuse(t, page);
    return rc;
}

/* The segment may have gone into a page meanwhile, or come out of one. */
static void note_look_locked(cnk_tier *t, uint64_t group, const cnk_pack_section *segment, bool found) {
    const tier_section *x = cnk_tier_section_of_locked(t, NULL, group, segment->last_index);
    tier_stream *s = cnk_tier_found_locked(t, group);
    if (!x || !x->in->committed) return;
    tier_page *page = x->in->page;
    if (!page)
        x->in->checked = found;
    else if (!found)
        page->checked_to = segment->first_index - 1;
    else if (segment->last_index > page->checked_to)
        page->checked_to = segment->last_index;
    if (s && found) note_seen_locked(t, s, segment);
}

/* The first look opens the segment, as readers will. Later ones ask for its length. */
int cnk_tier_segment_check(cnk_tier *t, uint64_t group, chronik_error *err) {
    tier_found f;
    bool checked = false;
    cnk_tier_lock(t);
    const tier_section *lost = cnk_tier_page_lost_locked(t, group);
    if (lost) cnk_error(err, CHRONIK_ECORRUPT, 0, "%s is missing or damaged", lost->in->pack->path);
    int rc = lost ? CHRONIK_ECORRUPT : cnk_tier_segment_due_locked(t, group, err, &f, &checked);
    cnk_tier_unlock(t);
    if (rc) return rc;
    rc = !checked && !f.open ? cnk_tier_pack_load(t, f.pack, err) : check_length(f.pack, err);
    if (rc == 0) rc = check_page(t, group, f.s->last_index, err);
    cnk_tier_lock(t);
    if (rc == 0 || rc == CHRONIK_ECORRUPT) note_look_locked(t, group, f.s, rc == 0);
    t->evicts = true;
    cnk_tier_unlock(t);
    cnk_tier_pack_unuse(t, f.pack);
    cnk_tier_nudge(t->ports[0]);
    return rc;
}
