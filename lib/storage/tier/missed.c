/* A pack is missed if the catalog file describes it, a start cannot use it, and a stream needs it.
 *
 * Its description names the file for messages, keeps sources from being removed, and tells fsck where its batches are. A new
 * catalog file would lack it. So the old one stays as `catalog.before`, until a start misses no pack.
 *
 * Owner: the opening thread. Afterwards t->missed does not change. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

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

/* The directory has been synced, so no crash brings back a pack that needs them. */
static int remove_lone_sources(const cnk_tier_names *n, chronik_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < n->sources.count; i++)
        if (cnk_tier_source_alone(n, i)) rc = cnk_tier_name_remove(n, n->sources.seqs[i], ".wal", err);
    return rc;
}

/* The catalog file describes a missed pack. */
static int keep_catalog(cnk_tier *t, chronik_error *err) {
    const int rc = cnk_tier_catalog_keep(t);
    if (rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ENOSPC) return 0;
    if (rc) return cnk_error(err, rc, 0, "%s/catalog: cannot rename it: %s", t->dir, chronik_strerror(rc));

    t->catalog.whole = false;
    t->catalog.due = true;
    return 0;
}

int cnk_tier_missed_find(cnk_tier *t, const cnk_tier_names *n, const cnk_map *told, chronik_error *err) {
    cnk_map before = {0};
    int rc = take_needed(t, told);
    const bool is_news = t->missed.count > 0;

    const int unread = n->has_catalog_before ? cnk_tier_catalog_before_read(t->io, t->dir, &before, err) : 0;
    if (rc == 0) rc = take_needed(t, &before);
    cnk_tier_catalog_packs_free(&before);
    if (rc) return cnk_error(err, rc, 0, "%s: no memory to open its packs", t->dir);
    if (t->options.inspects || unread == CHRONIK_ENOMEM) return unread;

    if (is_news) rc = keep_catalog(t, err);

    /* Any source may be needed: a pack's description may be unread, or replaced by that of a later loss. */
    if (rc || unread || t->missed.count > 0) return rc;

    char *path = n->has_catalog_before ? cnk_tier_catalog_path(t->dir, TIER_BEFORE) : NULL;
    if (path) (void)t->io->disk_ops->unlink(t->io->disk, path, NULL);
    cnk_free(path);
    return remove_lone_sources(n, err);
}
