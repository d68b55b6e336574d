/* Marks the packs that may have bytes of deleted records, and has them written anew. A pack is suspect in two cases:
 *
 *   - Some of its entries are not wanted any more.
 *   - It has a source. No row describes the rest of that file: trimmed or truncated entries, and bytes of its earlier uses.
 *
 * Packs are marked between jobs, once the trims and drops before the erasure are durable. So every later job leaves their entries
 * out, and new packs need no mark. A suspect pack is rewritten as a scattered one is sorted: when nothing else is due, at the pace,
 * and without a pause of the tier if there is no room. Marks are only in memory. */
#include "storage/tier/erase.h"

#include <stdlib.h>

#include "platform/base/mem.h"
#include "storage/tier/internal.h"

/* ---- borders ---- */

static void note_front(cnk_tier *t, const tier_found *f, uint64_t end_index, uint64_t data_bytes) {
    if (f->pack->io != t->io || end_index <= f->s->first_index) return;

    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, f->s->stream, false);
    if (s) s->found_front = (tier_front){f->s->first_index, end_index, data_bytes};
    cnk_tier_unlock(t);
}

static int border_in_block(cnk_tier *t, const tier_found *f, int64_t offset, chronik_error *err, cnk_tier_border *ret) {
    const uint32_t block = cnk_pack_block_of_offset(f->pack, f->s, offset);
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    if (block == UINT32_MAX) return CHRONIK_ENOTFOUND;
    *ret = (cnk_tier_border){.first_index = f->pack->blocks[block].first_index};
    uint64_t data_bytes = f->pack->blocks[block].data_pos;

    int rc = cnk_tier_rows_get(t, f->pack, f->instance, block, block + 1, err, &rows);
    if (rc == 0) rc = cnk_pack_cursor_init(&c, f->pack, f->s, block, rows->bytes);
    while (rc == 0 && (rc = cnk_pack_cursor_next(&c)) > 0) {
        rc = 0;
        if (c.row.base_offset + (int64_t)c.row.count > offset) {
            ret->splits_batch = c.row.kind == CNK_PACK_KIND_DATA && c.row.base_offset < offset;
            ret->batch_end = c.row.base_offset + (int64_t)c.row.count;
            break;
        }
        ret->first_index = c.row.index + 1;
        if (c.row.kind == CNK_PACK_KIND_DATA) data_bytes += c.row.len;
    }
    cnk_tier_rows_unref(rows);

    if (rc == 0) note_front(t, f, ret->first_index, data_bytes);
    return rc;
}

/* A section behind the offset tells nothing: live entries may be missing before it. */
int cnk_tier_erase_border(cnk_tier *t, uint64_t group, int64_t offset, chronik_error *err,
                          cnk_tier_border *ret_border) {
    tier_found f;
    int rc = CHRONIK_ENOTFOUND;
    cnk_tier_lock(t);
    const tier_section *x = cnk_tier_section_at_locked(t, cnk_tier_found_locked(t, group), group, offset);
    if (x && x->s->first_offset <= offset)
        rc = cnk_tier_use_locked(t, x, (tier_spot){.stream = group, .offset = offset}, err, &f);
    cnk_tier_unlock(t);
    if (rc) return rc;
    rc = cnk_tier_pack_load(t, f.pack, err);
    if (rc == 0) rc = border_in_block(t, &f, offset, err, ret_border);
    cnk_tier_pack_unuse(t, f.pack);
    return rc;
}

/* ---- suspect packs ---- */

void cnk_tier_erase_begin(cnk_tier *t) {
    cnk_tier_lock(t);
    for (size_t i = 0; i < t->death_count; i++) t->deaths[i].awaited = true;
    cnk_tier_unlock(t);
    t->marks_due = true;
    t->marked_below = 0;
    cnk_tier_nudge(t->ports[0]);
}

static bool is_suspect_locked(cnk_tier *t, const cnk_pack *pack) {
    for (const cnk_pack_section *x = pack->sections; x < pack->sections + pack->section_count; x++)
        if (cnk_tier_section_wanted_locked(t, pack, x) != x->first_index) return true;
    return pack->source_bytes > 0;
}

/* Readers wait for the mutex, so it is taken for one pack at a time. Only this thread changes the list. */
void cnk_tier_erase_mark(cnk_tier *t) {
    bool waits = false;
    cnk_tier_lock(t);
    for (size_t i = 0; i < t->death_count; i++) waits |= t->deaths[i].awaited;
    cnk_tier_unlock(t);
    if (waits) return;
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        cnk_tier_lock(t);
        p->suspect = is_suspect_locked(t, p->pack);
        if (p->suspect) p->sort_tried = false;
        cnk_tier_unlock(t);
    }
    t->marks_due = false;
    t->marked_below = t->next_seq;
}

static bool has_failed(const tier_pack *p) {
    return cnk_tier_pack_is_stuck(p) || (p->sort_tried && p->live_sections > 0);
}

/* The pack with the fewest live bytes comes first: it needs the least room. */
void cnk_tier_erase_choose(cnk_tier *t, tier_job *j) {
    tier_pack *chosen = NULL;
    if (t->marked_below == 0 || cnk_tier_rewrites_wait(t)) return;
    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (!p->suspect || p->live_sections == 0 || p->spreading || has_failed(p)) continue;
        if (!chosen || p->live_bytes < chosen->live_bytes) chosen = p;
    }
    j->sorts = j->erases = chosen != NULL;
    if (chosen) j->old[j->old_count++] = cnk_tier_pack_use_locked(t, chosen);
    cnk_tier_unlock(t);
}

cnk_tier_erasure cnk_tier_erase_progress(cnk_tier *t) {
    cnk_tier_erasure e = {.below = t->marked_below};
    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) {
        const tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (!p->suspect || e.below == 0) continue;
        if (has_failed(p)) e.failed_pack = p->pack->seq;
        ++*(has_failed(p) ? &e.failed : &e.left);
    }
    cnk_tier_unlock(t);
    return e;
}

void cnk_tier_erase_end(cnk_tier *t) {
    t->marks_due = false;
    t->marked_below = 0;
}

/* ---- what no pack's mark covers ---- */

size_t cnk_tier_erase_unwanted(cnk_tier *t, bool (*is_wanted)(const void *arg, uint64_t group), const void *arg) {
    size_t it = 0, count = 0;
    cnk_tier_lock(t);
    for (const tier_stream *s; (s = cnk_map_next(&t->streams, &it));)
        count += s->count > 0 && !is_wanted(arg, CNK_STREAM_GROUP(s->id));
    cnk_tier_unlock(t);
    return count;
}

static void count_strays(const tier_name_list *names, const tier_name_list *used, uint64_t below,
                         cnk_tier_strays *strays) {
    for (size_t i = 0; i < names->count; i++) {
        const uint64_t seq = names->seqs[i];
        if (seq >= below) continue;
        if (used->count > 0 && bsearch(&seq, used->seqs, used->count, sizeof seq, cnk_tier_seq_order)) continue;
        if (strays->count++ == 0) strays->first = seq;
    }
}

/* A pack leaves the directory before it leaves the catalog, so the catalog is read first. */
int cnk_tier_erase_strays(cnk_tier *t, uint64_t below, chronik_error *err, cnk_tier_strays *ret_strays) {
    cnk_tier_names n = {.io = t->io, .dir = t->dir};
    tier_name_list used = {0};
    int rc = 0;
    cnk_tier_lock(t);
    for (const cnk_list *l = t->packs.next; l != &t->packs && rc == 0; l = l->next)
        rc = cnk_tier_name_add(&used, CNK_CONTAINER(l, tier_pack, link)->pack->seq);
    cnk_tier_unlock(t);
    if (rc == 0) rc = cnk_tier_names_list(&n, err);
    *ret_strays = (cnk_tier_strays){0};
    count_strays(&n.packs, &used, below, ret_strays);
    count_strays(&n.sources, &used, below, ret_strays);
    count_strays(&n.temporary, &used, below, ret_strays);
    cnk_tier_names_free(&n);
    cnk_free(used.seqs);
    return rc;
}
