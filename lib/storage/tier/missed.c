/* A pack is missed if the catalog file describes it, a start cannot use it, and a stream needs it.
 *
 * Its description names the file for messages, and tells fsck where its batches are. A new catalog file would lack it. So the
 * old one stays as `catalog.before`, until a start misses no pack and keeps no lone source.
 *
 * A source without a pack is left by a crash, or has the only payloads of a lost pack. So it is removed only if no stream
 * lacks entries. If packs alone do not show that, the decision waits until the streams are attached, with their segments.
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

static bool packs_have(cnk_tier *t, uint64_t stream, uint64_t first, uint64_t last) {
    const tier_stream *s = cnk_tier_stream_locked(t, stream, false);
    while (first <= last) {
        const size_t behind = s ? cnk_tier_section_from(s, first + 1) : 0;
        if (behind == 0 || s->sections[behind - 1].s->last_index < first) return false;
        first = s->sections[behind - 1].s->last_index + 1;
    }
    return true;
}

static bool packs_have_all(cnk_tier *t) {
    const cnk_wal_stream *stream;
    for (size_t it = 0; (stream = cnk_wal_recovered_next(t->wal, &it)) != NULL;) {
        const cnk_wal_state *state = cnk_wal_stream_state(stream);
        if (!packs_have(t, state->id, state->first_index, state->released_index)) return false;
    }
    return t->missed.count == 0;
}

/* The start has synced the directory, so no crash brings back a pack that needs them. */
void cnk_tier_lone_sources_remove(cnk_tier *t) {
    const cnk_tier_names n = {.io = t->io, .dir = t->dir};
    tier_name_list *lone = &t->lone_sources;
    while (lone->count > 0) (void)cnk_tier_name_remove(&n, lone->seqs[--lone->count], ".wal", NULL);
}

void cnk_tier_lone_sources_decide(cnk_tier *t) {
    bool has_holes = false;
    size_t it = 0;
    if (t->lone_sources.count == 0) return;

    cnk_tier_lock(t);
    for (const tier_stream *s; (s = cnk_map_next(&t->streams, &it));) has_holes |= s->hole_count > 0;
    const bool keeps = has_holes || t->has_offline_streams;
    cnk_tier_unlock(t);

    for (size_t i = 0; has_holes && t->events.damaged && i < t->lone_sources.count; i++) {
        chronik_error what = CHRONIK_ERROR_INIT;
        const uint64_t seq = t->lone_sources.seqs[i];
        cnk_error(&what, CHRONIK_ECORRUPT, 0,
                  "%s/%016llx.wal has no pack, and is kept because it may hold missing records; put its pack back",
                  t->dir, (unsigned long long)seq);
        if (!cnk_map_get(&t->missed, seq)) t->events.damaged(t->events_arg, 0, &what); /* else its hole names it */
    }
    if (keeps) t->lone_sources.count = 0;
}

static int find_lone_sources(cnk_tier *t, const cnk_tier_names *n, chronik_error *err) {
    for (size_t i = 0; i < n->sources.count; i++)
        if (cnk_tier_source_alone(n, i) && cnk_tier_name_add(&t->lone_sources, n->sources.seqs[i]))
            return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open its packs", t->dir);
    if (t->lone_sources.count > 0 && packs_have_all(t)) cnk_tier_lone_sources_remove(t);

    const bool is_settled = t->lone_sources.count == 0 && t->missed.count == 0;
    char *path = is_settled && n->has_catalog_before ? cnk_tier_catalog_path(t->dir, TIER_BEFORE) : NULL;
    if (path) (void)t->io->disk_ops->unlink(t->io->disk, path, NULL);
    cnk_free(path);
    return 0;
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

int cnk_tier_missed_find(cnk_tier *t, const cnk_tier_names *n, const cnk_map *told, const cnk_map *before,
                         chronik_error *err) {
    int rc = take_needed(t, told);
    const bool is_news = t->missed.count > 0;

    if (rc == 0) rc = take_needed(t, before);
    if (rc) return cnk_error(err, rc, 0, "%s: no memory to open its packs", t->dir);
    if (t->options.inspects) return 0;

    if (is_news) rc = keep_catalog(t, err);
    return rc || n->is_before_unread ? rc : find_lone_sources(t, n, err);
}
