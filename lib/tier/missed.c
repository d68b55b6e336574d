/* A pack is missed if the catalog file describes it, a start cannot use it, and a stream needs it.
 *
 * Its description names the file for messages, keeps its source from being removed, and tells fsck where its batches are. A new
 * catalog file would lack it. So the old one stays as `catalog.before`, until a start misses no pack.
 *
 * Owner: the opening thread. Afterwards t->missed does not change. */
#include "base/mem.h"
#include "tier/internal.h"

bool cnk_tier_section_is_missing(cnk_tier *t, const cnk_pack_section *x) {
    const tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
    const size_t behind = s ? cnk_tier_section_from(s, x->last_index + 1) : 0;
    return behind == 0 || s->sections[behind - 1].s->last_index < x->last_index;
}

static bool is_needed(cnk_tier *t, const cnk_pack *pack) {
    const cnk_wal_stream *stream;
    for (size_t it = 0; (stream = cnk_wal_recovered_next(t->wal, &it)) != NULL;) {
        const cnk_wal_state *state = cnk_wal_stream_state(stream);
        const cnk_pack_section *x = cnk_pack_find(pack, state->id);
        if (!x || x->last_index < state->first_index || x->first_index > state->released_index) continue;
        if (cnk_tier_section_is_missing(t, x)) return true;
    }
    return false;
}

static int take_needed(cnk_tier *t, const cnk_map *described) {
    size_t it = 0;
    for (cnk_pack *pack; (pack = cnk_map_next(described, &it));) {
        if (cnk_map_get(&t->missed, pack->seq) || !is_needed(t, pack)) continue;
        if (cnk_map_put(&t->missed, pack->seq, pack)) return CHRONIK_ENOMEM;

        cnk_pack_ref(pack);
        if (pack->seq >= t->next_seq) t->next_seq = pack->seq + 1; /* it may be put back */
    }
    return 0;
}

int cnk_tier_missed_find(cnk_tier *t, const cnk_tier_names *n, const cnk_map *told) {
    cnk_map before = {0};
    int rc = take_needed(t, told);
    const bool is_news = t->missed.count > 0;

    if (rc == 0 && n->has_catalog_before) rc = cnk_tier_catalog_before_read(t->io, t->dir, &before);
    if (rc == 0) rc = take_needed(t, &before);
    cnk_tier_catalog_packs_free(&before);
    if (rc || t->options.inspects) return rc;

    if (is_news && cnk_tier_catalog_keep(t) == 0) {
        t->catalog.whole = false;
        t->catalog.due = true;
    }

    char *path = n->has_catalog_before && t->missed.count == 0 ? cnk_tier_catalog_path(t->dir, TIER_BEFORE) : NULL;
    if (path) (void)t->io->disk_ops->unlink(t->io->disk, path, NULL);
    cnk_free(path);
    return 0;
}
