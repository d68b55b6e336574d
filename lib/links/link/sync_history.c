/* See sync_history.h. Each snapshot lives twice as long as the one before it. So a copy that always lags passes one of
 * them within twice its lag, and no round has to wait for that. */
#include "links/link/sync_history.h"

#include <stdlib.h>

enum { ARENA_CHUNK_BYTES = 4096 };

static uint64_t stream_of(const cnk_sync_partition *p) { return p->topic->meta->partitions[p->number].stream; }

static int by_stream(const void *a, const void *b) {
    const cnk_sync_old_offsets *x = a, *y = b;
    return (x->stream > y->stream) - (x->stream < y->stream);
}

static int by_stream_and_group(const void *a, const void *b) {
    const cnk_sync_old_commit *x = a, *y = b;
    if (x->stream != y->stream) return x->stream < y->stream ? -1 : 1;
    if (x->group.len != y->group.len) return x->group.len < y->group.len ? -1 : 1;
    return memcmp(x->group.p, y->group.p, x->group.len);
}

const cnk_sync_old_offsets *cnk_sync_history_offsets(const cnk_sync_snapshot *snapshot, const cnk_sync_partition *p) {
    const cnk_sync_old_offsets key = {.stream = stream_of(p)};
    return snapshot ? bsearch(&key, snapshot->offsets, snapshot->offset_count, sizeof key, by_stream) : NULL;
}

const cnk_sync_old_commit *cnk_sync_history_commit(const cnk_sync_snapshot *snapshot, cnk_text group,
                                                   const cnk_sync_partition *p) {
    const cnk_sync_old_commit key = {.stream = stream_of(p), .group = group};
    return bsearch(&key, snapshot->commits, snapshot->commit_count, sizeof key, by_stream_and_group);
}

static void drop(cnk_sync_snapshot **snapshot) {
    if (*snapshot) cnk_arena_free(&(*snapshot)->arena);
    cnk_free(*snapshot);
    *snapshot = NULL;
}

/* Without memory, `p` is NULL. */
static cnk_text keep(cnk_sync_snapshot *snapshot, cnk_text text) {
    if (text.len == 0) return cnk_text_of("");

    char *copy = cnk_arena_alloc(&snapshot->arena, text.len);
    if (copy) memcpy(copy, text.p, text.len);
    return (cnk_text){copy, text.len};
}

static bool add_commits(cnk_sync_snapshot *snapshot, const cnk_sync_group *g) {
    const cnk_text id = keep(snapshot, g->id);
    for (size_t i = 0; i < g->commit_count; i++) {
        const cnk_sync_commit *c = &g->commits[i];
        if (!c->due && !c->is_ahead) continue;

        const cnk_text metadata = keep(snapshot, c->metadata);
        if (!id.p || !metadata.p) return false;
        snapshot->commits[snapshot->commit_count++] =
            (cnk_sync_old_commit){stream_of(c->partition), id, metadata, c->offset};
    }
    return true;
}

static bool fill(cnk_sync_snapshot *snapshot, const cnk_sync_round *r, size_t count) {
    snapshot->offsets = cnk_arena_alloc(&snapshot->arena, (r->partition_count + 1) * sizeof *snapshot->offsets);
    snapshot->commits = cnk_arena_alloc(&snapshot->arena, (count + 1) * sizeof *snapshot->commits);
    if (!snapshot->offsets || !snapshot->commits) return false;

    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++)
        snapshot->offsets[snapshot->offset_count++] =
            (cnk_sync_old_offsets){stream_of(p), p->source_start, p->source_end};
    for (const cnk_sync_group *g = r->groups; g && count > 0; g = g->next)
        if (!add_commits(snapshot, g)) return false;

    qsort(snapshot->offsets, snapshot->offset_count, sizeof *snapshot->offsets, by_stream);
    qsort(snapshot->commits, snapshot->commit_count, sizeof *snapshot->commits, by_stream_and_group);
    return true;
}

static cnk_sync_snapshot *take(const cnk_sync *s, size_t count) {
    cnk_sync_snapshot *snapshot = cnk_calloc(1, sizeof *snapshot);
    if (snapshot == NULL) return NULL;

    cnk_arena_init(&snapshot->arena, ARENA_CHUNK_BYTES, CNK_SYNC_ROUND_BYTES);
    snapshot->taken_ms = s->round.waits_since_ms;
    if (!fill(snapshot, &s->round, count)) drop(&snapshot);
    return snapshot;
}

void cnk_sync_history_add(cnk_sync *s) {
    size_t due = 0, count = 0;
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next)
        for (size_t i = 0; i < g->commit_count; i++) {
            due += g->commits[i].due;
            count += g->commits[i].due || g->commits[i].is_ahead;
        }

    drop(&s->history[0]);
    s->history[0] = take(s, count);

    int64_t lifetime_ms = CNK_SYNC_GRACE_MS;
    for (size_t i = 1; i < CNK_SYNC_SNAPSHOTS; i++, lifetime_ms *= 2) {
        cnk_sync_snapshot **place = &s->history[i];
        if (*place && (s->behind_since_ms == 0 || s->round.waits_since_ms - (*place)->taken_ms >= lifetime_ms))
            drop(place);

        /* The first place times the grace period, so it stays free for a commit that waits. */
        if (*place == NULL && (i == 1 ? due : count) > 0 && s->behind_since_ms != 0) *place = take(s, count);
    }
}

void cnk_sync_history_clear(cnk_sync *s) {
    for (size_t i = 0; i < CNK_SYNC_SNAPSHOTS; i++) drop(&s->history[i]);
}
