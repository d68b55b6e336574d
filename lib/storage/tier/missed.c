/* A pack is missed if the catalog file describes it, a start cannot use it, and a stream needs it.
 *
 * Its description names the file for messages, keeps sources from being removed, and tells fsck where its batches are. A new
 * catalog file would lack it. So the old one stays as `catalog.before`, until a start misses no pack and keeps no lone source.
 * A later loss replaces that file, so a source without a description is judged by its own rows.
 *
 * Owner: the opening thread. Afterwards t->missed does not change. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/wal/kept.h"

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

typedef struct gaps {
    cnk_tier *tier;
    cnk_map streams; /* by id: those of which packs lack released entries. Segments are not known yet. */
} gaps;

static bool packs_have(cnk_tier *t, uint64_t stream, uint64_t first, uint64_t last) {
    const tier_stream *s = cnk_tier_stream_locked(t, stream, false);
    while (first <= last) {
        const size_t behind = s ? cnk_tier_section_from(s, first + 1) : 0;
        if (behind == 0 || s->sections[behind - 1].s->last_index < first) return false;
        first = s->sections[behind - 1].s->last_index + 1;
    }
    return true;
}

static int find_gaps(gaps *g) {
    cnk_wal_stream *stream;
    for (size_t it = 0; (stream = cnk_wal_recovered_next(g->tier->wal, &it)) != NULL;) {
        const cnk_wal_state *state = cnk_wal_stream_state(stream);
        if (packs_have(g->tier, state->id, state->first_index, state->released_index)) continue;
        if (cnk_map_put(&g->streams, state->id, stream)) return CHRONIK_ENOMEM;
    }
    return 0;
}

static int stop_in_gap(void *arg, uint64_t id, const cnk_wal_place *place) {
    const gaps *g = arg;
    const cnk_wal_stream *stream = cnk_map_get(&g->streams, id);
    if (!stream) return 0;

    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    const uint64_t index = place->entry.index;
    if (index < state->first_index || index > state->released_index) return 0;
    return packs_have(g->tier, id, index, index) ? 0 : CHRONIK_EEXIST;
}

/* The source of an intake has no rows. Unless a description may be lost, it is that of an unfinished copy. */
static bool may_fill_gap(gaps *g, uint64_t seq, bool may_lack_description) {
    if (g->streams.count == 0) return false;

    const chronik_io *io = g->tier->io;
    chronik_file *file = NULL;
    char *path = cnk_tier_path(g->tier->dir, seq, ".wal");
    int rc = path ? io->disk_ops->open(io->disk, path, CHRONIK_OPEN_READ, NULL, &file) : CHRONIK_ENOMEM;
    if (rc == 0) rc = cnk_wal_kept_entries(io, file, stop_in_gap, g);

    io->disk_ops->close(io->disk, file);
    cnk_free(path);
    return rc == CHRONIK_ECORRUPT ? may_lack_description : rc != 0;
}

/* The directory has been synced, so no crash brings back a pack that needs them. */
static int remove_lone_sources(cnk_tier *t, const cnk_tier_names *n, chronik_error *err) {
    gaps g = {.tier = t};
    int rc = n->sources.count > 0 ? find_gaps(&g) : 0;
    if (rc) cnk_error(err, rc, 0, "%s: no memory to open its packs", t->dir);

    bool keeps = false;
    for (size_t i = 0; rc == 0 && i < n->sources.count; i++) {
        if (!cnk_tier_source_alone(n, i)) continue;
        if (may_fill_gap(&g, n->sources.seqs[i], n->has_catalog_before))
            keeps = true;
        else
            rc = cnk_tier_name_remove(n, n->sources.seqs[i], ".wal", err);
    }

    char *path = rc == 0 && !keeps && n->has_catalog_before ? cnk_tier_catalog_path(t->dir, TIER_BEFORE) : NULL;
    if (path) (void)t->io->disk_ops->unlink(t->io->disk, path, NULL);
    cnk_free(path);
    cnk_map_free(&g.streams);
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

    return remove_lone_sources(t, n, err);
}
