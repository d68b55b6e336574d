/* Opens the tier and its ports, and takes the streams' reports of trims and drops. tier.h has the rules, README.md the
 * write order. */
#include "storage/tier/tier.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "storage/tier/intake.h"
#include "storage/tier/internal.h"
#include "storage/tier/pressure.h"
#include "storage/tier/windows.h"

#define PROGRESS_NS UINT64_C(1000000000)

/* ---- opening ---- */

int cnk_tier_dir_make(const chronik_io *io, const char *dir, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = io->disk_ops->mkdir(io->disk, dir, &why);
    if (rc == CHRONIK_EEXIST) return 0;
    if (rc) return cnk_error_because(err, rc, &why);
    char *parent = cnk_strdup(dir);
    if (!parent) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory", dir);
    char *slash = strrchr(parent, '/');
    if (slash && slash != parent) *slash = 0;
    rc = io->disk_ops->sync_dir(io->disk, !slash ? "." : slash == parent ? "/" : parent, err);
    cnk_free(parent);
    return rc;
}

bool cnk_tier_length_fits(const chronik_io *io, const cnk_pack *pack) {
    chronik_file *file = NULL;
    uint64_t len = 0;
    int rc = io->disk_ops->open(io->disk, pack->path, CHRONIK_OPEN_READ, NULL, &file);
    if (rc == 0) rc = io->disk_ops->size_get(io->disk, file, NULL, &len);
    io->disk_ops->close(io->disk, file);
    return rc == 0 && len == pack->file_bytes;
}

static int open_pack(cnk_tier *t, uint64_t seq, chronik_error *err, cnk_pack **ret_pack) {
    char *path = cnk_tier_path(t->dir, seq, ".pack");
    if (!path) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open packs", t->dir);
    int rc = cnk_pack_open(t->io, path, err, ret_pack);
    if (rc == 0 && (*ret_pack)->seq != seq)
        rc = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: it is another pack, renamed", path);
    cnk_free(path);
    return rc;
}

static int take_one(cnk_tier *t, uint64_t seq, cnk_map *told, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_pack *described = cnk_map_get(told, seq);
    cnk_pack *pack = described && cnk_tier_length_fits(t->io, described) ? cnk_map_remove(told, seq) : NULL;
    int rc = 0;
    if (!pack || !t->catalog.whole) t->catalog.due = true;
    if (!pack) rc = open_pack(t, seq, &why, &pack);

    /* The verdict holds until the next start. So it needs a second failure, on a disk that reads other files. */
    if (rc == CHRONIK_EIO) {
        if ((rc = cnk_wal_probe(t->wal, err)) != 0) return rc;
        rc = open_pack(t, seq, &why, &pack);
    }

    if (rc == 0 && (rc = cnk_tier_pack_add(t, pack)) == 0) return 0;
    if (rc == CHRONIK_ENOMEM) cnk_error(&why, rc, 0, "%s: no memory to open its packs", t->dir);
    cnk_pack_unref(pack);
    /* A newer format is no damage: nothing may be done to a directory that is not understood. */
    const bool is_damage = (rc == CHRONIK_ECORRUPT || rc == CHRONIK_EIO) && !cnk_lacks_descriptors(why.sys_errno);
    if (!is_damage) return cnk_error_because(err, rc, &why);
    if (t->events.damaged) t->events.damaged(t->events_arg, 0, &why);
    return cnk_tier_name_add(&t->unread, seq)
               ? cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open its packs", t->dir)
               : 0;
}

static void tell_progress(const cnk_tier *t, uint64_t done, uint64_t all, uint64_t *told_ns) {
    if (!t->events.progress) return;
    uint64_t now = t->io->jobs_ops->now_ns(t->io->jobs);
    if (*told_ns && now - *told_ns >= PROGRESS_NS) t->events.progress(t->events_arg, done, all);
    if (*told_ns == 0 || now - *told_ns >= PROGRESS_NS) *told_ns = now;
}

/* A catalog file that cannot be read to its end must not come back. But it may describe a missed pack (missed.c). */
static int retire_catalog(cnk_tier *t, cnk_tier_names *n, const char *path, bool exists, chronik_error *err) {
    if (exists && !n->has_catalog_before) {
        const int kept = cnk_tier_catalog_keep(t);
        n->has_catalog_before = kept == 0;
        if (kept == 0) return 0;
        if (kept != CHRONIK_ENOTFOUND && kept != CHRONIK_ENOSPC) /* a full disk must not prevent a start */
            return cnk_error(err, kept, 0, "%s: cannot rename it: %s", path, chronik_strerror(kept));
    }

    const int rc = t->io->disk_ops->unlink(t->io->disk, path, err);
    return rc == CHRONIK_ENOTFOUND ? 0 : rc;
}

static int read_catalog(cnk_tier *t, cnk_tier_names *n, cnk_map *told, uint64_t *ret_seq_max, chronik_error *err) {
    char *path = cnk_tier_catalog_path(t->dir, ""), *temporary = cnk_tier_catalog_path(t->dir, ".tmp");
    int rc =
        path && temporary ? cnk_tier_catalog_read(t->io, t->dir, &t->catalog, told, ret_seq_max, err) : CHRONIK_ENOMEM;
    if (t->options.inspects && cnk_tier_catalog_was_read(rc)) rc = 0;
    if (temporary && !t->options.inspects)
        t->io->disk_ops->unlink(t->io->disk, temporary, NULL); /* else it goes when the file is written anew */
    if (rc && rc != CHRONIK_ENOMEM && !t->options.inspects)
        rc = retire_catalog(t, n, path, rc != CHRONIK_ENOTFOUND, err);
    if (rc == CHRONIK_ENOMEM) cnk_error(err, rc, 0, "%s: no memory to read the catalog", t->dir);
    cnk_free(path);
    cnk_free(temporary);
    return rc;
}

/* A compacted section may begin behind a trim. It replaces the older one, which has more, only if the trim is known. */
static int note_trims(cnk_tier *t, chronik_error *err) {
    const cnk_wal_stream *stream;
    for (size_t it = 0; (stream = cnk_wal_recovered_next(t->wal, &it)) != NULL;) {
        const cnk_wal_state *state = cnk_wal_stream_state(stream);
        if (state->first_index <= 1) continue;

        tier_stream *s = cnk_tier_stream_locked(t, state->id, true);
        if (!s) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open its packs", t->dir);
        cnk_tier_sections_kill_locked(t, s, state->first_index);
    }
    return 0;
}

/* A start goes on if `catalog.before` cannot be read. */
static int find_replaced(cnk_tier *t, cnk_tier_names *n, const cnk_map *told, cnk_map *before, chronik_error *err) {
    const int unread = n->has_catalog_before ? cnk_tier_catalog_before_read(t->io, t->dir, before, err) : 0;
    n->is_before_unread = unread != 0;
    if (unread && (t->options.inspects || unread == CHRONIK_ENOMEM)) return unread;

    if (cnk_tier_replaced_find(t, n, told) || cnk_tier_replaced_find(t, n, before))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open its packs", t->dir);
    return 0;
}

static int open_all(cnk_tier *t, chronik_error *err) {
    cnk_tier_names n = {.io = t->io, .dir = t->dir};
    cnk_map told = {0}, before = {0};
    uint64_t seq_max = 0;
    const bool tidies = !t->options.inspects;
    int rc = cnk_tier_names_list(&n, err);
    if (rc == CHRONIK_ENOTFOUND && !tidies) rc = 0; /* a start would make it */
    for (size_t i = 0; rc == 0 && tidies && i < n.temporary.count; i++)
        rc = cnk_tier_name_remove(&n, n.temporary.seqs[i], ".tmp", err);
    if (rc == 0) rc = read_catalog(t, &n, &told, &seq_max, err);
    if (rc == 0) rc = cnk_tier_rosters_read(&n, t->wal, err);
    atomic_store(&t->has_rosters, n.rosters.count > 0);
    if (rc == 0 && tidies)
        rc = cnk_tier_rosters_remove(&n, false, err); /* numbers that they know of may be given out again */
    /* A process that was killed may have renamed a pack and not come to sync its name: what is relied upon from here on
     * has to be durable first (S4). Its data is: a pack is renamed only after its sync. A new log has had no pack. */
    const bool is_new = t->wal && cnk_wal_durable_lsn(t->wal) == 0 && n.seq_max == 0;
    if (rc == 0 && tidies && !is_new) rc = t->io->disk_ops->sync_dir(t->io->disk, t->dir, err);
    if (rc == 0 && n.packs.count > 0) rc = note_trims(t, err);
    if (rc == 0) rc = find_replaced(t, &n, &told, &before, err);
    uint64_t told_ns = 0;
    t->found = &n;
    for (size_t i = 0; rc == 0 && i < n.packs.count; i++) {
        tell_progress(t, i, n.packs.count, &told_ns);
        rc = take_one(t, n.packs.seqs[i], &told, err);
    }
    t->found = NULL;
    if (rc == 0 && tidies && t->unread.count == 0) (void)cnk_tier_rosters_remove(&n, true, NULL);
    t->next_seq =
        (n.seq_max > seq_max ? n.seq_max : seq_max) + 1; /* also above what was removed: nothing has synced that */
    if (rc == 0) rc = cnk_tier_missed_find(t, &n, &told, &before, err);
    t->first_own_seq = t->next_seq;
    cnk_tier_catalog_packs_free(&told);
    cnk_tier_catalog_packs_free(&before);
    cnk_tier_names_free(&n);
    return rc;
}

int cnk_tier_open(const chronik_io *io, cnk_wal *wal, const cnk_tier_options *options, const cnk_tier_events *events,
                  void *events_arg, chronik_error *err, cnk_tier **ret_tier) {
    cnk_tier *t = cnk_calloc(1, sizeof *t);
    if (!t) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to open packs", options->dir);
    CNK_ASSERT(pthread_mutex_init(&t->mutex, NULL) == 0);
    t->io = io;
    t->wal = wal;
    t->options = *options;
    if (events) t->events = *events;
    t->events_arg = events_arg;
    t->cold = cnk_tier_cold_ops;
    t->cold.self = t;
    t->drained_post.run = NULL;
    cnk_list_init(&t->packs);
    cnk_list_init(&t->open);
    cnk_list_init(&t->rows);
    cnk_list_init(&t->pages);
    cnk_list_init(&t->dropped);
    cnk_list_init(&t->compactions);
    cnk_list_init(&t->takings);
    cnk_list_init(&t->intakes);
    t->catalog.cleaned = &t->cleaned;
    cnk_pack_list_init(&t->job.list);
    t->dir = cnk_strdup(options->dir);
    int rc = t->dir ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "no memory to open packs");
    if (rc == 0 && !options->inspects) rc = cnk_tier_dir_make(io, t->dir, err);
    if (rc == 0) rc = open_all(t, err);
    if (rc)
        cnk_tier_free(t);
    else
        *ret_tier = t;
    return rc;
}

void cnk_tier_free(cnk_tier *t) {
    if (!t) return;
    CNK_ASSERT(t->phase == TIER_IDLE || t->phase == TIER_PAUSED);
    CNK_ASSERT(t->port_count == 0 && !t->cutting.busy && t->side.state == SIDE_NONE);
    cnk_tier_intakes_free(t);
    cnk_tier_windows_free(t);
    cnk_tier_catalog_free(t);
    cnk_tier_job_clear(&t->job);
    cnk_pack_pool_free(&t->pool);
    pthread_mutex_destroy(&t->mutex);
    cnk_free(t->ports);
    cnk_free(t->sealed);
    cnk_free(t->later);
    cnk_tier_catalog_packs_free(&t->missed);
    cnk_free(t->unread.seqs);
    cnk_free(t->dead_rosters.seqs);
    cnk_free(t->lone_sources.seqs);
    cnk_free(t->dir);
    cnk_free(t);
}

const cnk_log_cold *cnk_tier_cold(cnk_tier *t) { return &t->cold; }

void cnk_tier_stats_get(cnk_tier *t, cnk_tier_stats *ret_stats) {
    cnk_tier_lock(t);
    *ret_stats = t->stats;
    cnk_tier_unlock(t);
}

/* ---- ports ---- */

static void nudge_run(chronik_post *post) {
    cnk_tier_port *p = CNK_CONTAINER(post, cnk_tier_port, nudge);
    atomic_store_explicit(&p->nudged, false, memory_order_release);

    /* A deletion may make the space for which the tier has paused. */
    if (p->tier->phase == TIER_PAUSED && cnk_tier_space_is_short(p->tier) && !atomic_load(&p->tier->stopping))
        cnk_tier_wake(p->tier, p->tier->options.retry_ms);
    cnk_tier_move(p->tier);
    CNK_INVARIANTS(cnk_tier_home_check(p->tier));
}

int cnk_tier_port_open(cnk_tier *t, const chronik_loop *loop, cnk_wal_port *wal_port, cnk_tier_port **ret_port) {
    cnk_tier_port *p = cnk_calloc(1, sizeof *p);
    int rc = CHRONIK_ENOMEM;
    if (!p || t->port_count == TIER_PORTS_MAX) goto out;
    rc = cnk_array_reserve((void **)&t->ports, &t->port_capacity, t->port_count + 1, sizeof *t->ports);
    if (rc == 0 && !t->timer) rc = loop->ops->timer_new(loop->self, cnk_tier_timer, t, &t->timer);
    if (rc) goto out;
    p->tier = t;
    p->loop = loop;
    p->wal_port = wal_port;
    p->ask.run = cnk_tier_port_run;
    p->reply.run = cnk_tier_port_reply;
    p->nudge.run = nudge_run;
    atomic_init(&p->nudged, false);
    cnk_pack_list_init(&p->list);
    t->ports[t->port_count++] = p;
    *ret_port = p;
    p = NULL;
out:
    cnk_free(p);
    return rc;
}

void cnk_tier_port_close(cnk_tier_port *p) {
    if (!p) return;
    cnk_tier *t = p->tier;
    size_t i = 0;
    while (t->ports[i] != p) i++;
    if (i == 0 && t->timer) {
        p->loop->ops->timer_free(p->loop->self, t->timer);
        t->timer = NULL;
    }
    memmove(t->ports + i, t->ports + i + 1, (--t->port_count - i) * sizeof *t->ports);
    cnk_map_free(&p->streams);
    cnk_pack_list_free(&p->list);
    cnk_free(p);
}

/* ---- streams ---- */

/* How far packs go on without a gap from what has left the WAL already. */
static uint64_t packed_to(const tier_stream *s, uint64_t released, int64_t *ret_end_offset) {
    for (size_t i = 0; i < s->count; i++) {
        const cnk_pack_section *x = s->sections[i].s;
        if (x->first_index > released + 1 || x->last_index <= released) continue;
        released = x->last_index;
        *ret_end_offset = x->end_offset;
    }
    return released;
}

int cnk_tier_stream_admit(cnk_tier *t, const cnk_wal_stream *stream, chronik_error *err) {
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_tier_lock(t);
    const int rc = cnk_tier_end_check(cnk_tier_stream_locked(t, state->id, false), state, &why);
    cnk_tier_unlock(t);
    if (rc == 0) return 0;
    if (t->events.damaged) t->events.damaged(t->events_arg, CNK_STREAM_GROUP(state->id), &why);
    return cnk_error(
        err, rc, 0,
        "stream %016llx: the WAL is older than the packs, as in a copy of a running node. Unless another node has "
        "the data, restore a backup, or stop the node and run `chronikd fsck quarantine`, which gives up "
        "what is newer than the WAL",
        (unsigned long long)state->id);
}

int cnk_tier_stream_attach(cnk_tier_port *p, cnk_wal_stream *stream, chronik_error *err) {
    cnk_tier *t = p->tier;
    cnk_wal_state state = *cnk_wal_stream_state(stream);
    chronik_error why = CHRONIK_ERROR_INIT;
    if (cnk_map_put(&p->streams, state.id, stream)) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a stream");
    uint64_t packed = state.released_index;
    int64_t end_offset = 0;
    cnk_tier_lock(t);
    const uint64_t group = CNK_STREAM_GROUP(state.id);
    const bool needed = group != state.id || state.released_index >= state.first_index;
    tier_stream *s = cnk_tier_stream_locked(t, state.id, needed);
    if (s && group != state.id) s = cnk_tier_group_locked(t, s);
    if (s) {
        s->attached = true;
        cnk_tier_sections_kill_locked(t, s, state.first_index); /* recovered, so durable */
        cnk_tier_holes_find(t, s, &state, &why);
        if (cnk_tier_end_check(s, &state, &why) == 0) packed = packed_to(s, state.released_index, &end_offset);
    } else if (needed) {
        cnk_error(&why, CHRONIK_ENOMEM, 0, "no memory for a stream");
    }
    cnk_tier_unlock(t);
    if (packed > state.released_index) cnk_wal_stream_release_to(stream, packed, end_offset);
    if (why.code == 0) return 0;
    if (why.code == CHRONIK_ECORRUPT) cnk_tier_damage_note(t, state.id);
    if (why.code == CHRONIK_ECORRUPT && t->events.damaged) t->events.damaged(t->events_arg, group, &why);
    return cnk_error_because(err, why.code, &why);
}

uint64_t cnk_tier_packed_to(cnk_tier *t, uint64_t id, uint64_t index) {
    int64_t end_offset;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, id);
    if (s) index = packed_to(s, index, &end_offset);
    cnk_tier_unlock(t);
    return index;
}

cnk_tier_kept cnk_tier_kept_of(cnk_tier *t, uint64_t id) {
    cnk_tier_kept kept = {.oldest_ms = -1};
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, id);
    if (s) kept.bytes = s->bytes;
    const tier_section *x = cnk_tier_section_at_locked(t, s, id, 0);
    if (x && x->s->max_timestamp > 0) kept.oldest_ms = x->s->max_timestamp;
    cnk_tier_unlock(t);
    return kept;
}

uint64_t cnk_tier_last_index_before(cnk_tier_port *p, uint64_t id, int64_t offset) {
    uint64_t index = 0;
    cnk_tier_lock(p->tier);
    const tier_stream *s = cnk_tier_found_locked(p->tier, id);
    const tier_stored *stored = cnk_tier_stored_locked(p->tier, id);
    size_t i = 0;
    for (; stored && i < stored->count && stored->segments[i].s->end_offset <= offset; i++)
        index = stored->segments[i].s->last_index;
    for (i = 0; s && i < s->count && s->sections[i].s->end_offset <= offset; i++)
        if (s->sections[i].s->last_index > index) index = s->sections[i].s->last_index;
    if (s && i < s->count && s->sections[i].s->first_offset < offset) {
        const cnk_pack *pack = s->sections[i].in->pack; /* open, where somebody has looked for the offset */
        uint32_t block = pack->file ? cnk_pack_block_of_offset(pack, s->sections[i].s, offset) : UINT32_MAX;
        if (block != UINT32_MAX && pack->blocks[block].first_index > index) index = pack->blocks[block].first_index - 1;
    }
    cnk_tier_unlock(p->tier);
    return index;
}

/* ---- home ---- */

void cnk_tier_stream_keep(cnk_tier *t, uint64_t id) {
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_found_locked(t, id);
    if (s) s->attached = true;
    t->has_offline_streams = true;
    cnk_tier_unlock(t);
}

void cnk_tier_start(cnk_tier *t) {
    size_t it = 0;
    cnk_tier_lock(t);
    for (tier_stream *s; (s = cnk_map_next(&t->streams, &it));) {
        if (s->attached) continue;
        cnk_tier_stream_dropped_locked(t, s);
        cnk_tier_sections_kill_locked(t, s, UINT64_MAX); /* the WAL has recovered without it: its drop is durable */
        cnk_tier_roster_dead(t, s->id);
    }
    cnk_tier_unlock(t);
    cnk_tier_streams_forget_dropped(t);
    if (!t->started) cnk_tier_lone_sources_decide(t);
    t->started = true;
    cnk_tier_move(t);
}

void cnk_tier_sealed(cnk_tier *t, uint32_t file_seq) {
    cnk_tier_enqueue(t, file_seq);
    cnk_tier_pressure_sealed(t);
    cnk_tier_move(t);
}

static void drained_run(chronik_post *post) {
    cnk_tier *t = CNK_CONTAINER(post, cnk_tier, drained_post);
    void (*drained)(void *) = t->drained;
    t->drained = NULL;
    drained(t->drained_arg);
}

void cnk_tier_drain(cnk_tier *t, void (*drained)(void *arg), void *arg) {
    CNK_ASSERT(!t->drained);
    t->drained = drained;
    t->drained_arg = arg;
    t->drained_post.run = drained_run;
    atomic_store_explicit(&t->stopping, true, memory_order_relaxed);
    if (t->timer) t->ports[0]->loop->ops->timer_set(t->ports[0]->loop->self, t->timer, UINT64_MAX);
    cnk_tier_move(t);
}
