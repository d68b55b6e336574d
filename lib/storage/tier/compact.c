/* Compaction: keeps the newest record of each key.
 *
 * The broker asks for a round over one stream (cnk_tier_compact). One round runs at a time. It consists of jobs, and
 * other work runs between them. A MAP or CLEAN job takes one group of neighbouring sections:
 *
 *   MAP    for each group that is not compacted yet: note the newest offset of each key, while there is room for keys
 *   CLEAN  for each group from the stream's start to the end of the mapped part: write a pack without outdated records
 *   NOTE   write the stream's roster, and to the catalog file how far the stream is compacted
 *
 * Invariants:
 *   - A new pack covers all indexes of its group, from the first wanted to the last, even if their entries are gone. So
 *     the old sections die as those of merged packs do.
 *   - Groups are written from the stream's start on. So an older record of a key is gone before a newer one may go.
 *   - A stream with a hole is not compacted. The pack may be readable after the next start, and its deleted keys and aborted
 *     records would come back.
 *   - Packs written by an interrupted round are sound. The next round starts again.
 *
 * Tombstones stay for delete.retention.ms after the round that first reached them, so that readers see the deletion.
 * That round notes the time at which they may go, and a later round removes them. By then no older record of their keys
 * is left. If the note is lost with the catalog file, the time starts again, and the next round reads the whole stream.
 * So it is with the marker that ends a transaction, from the round on that has left nothing else of it.
 * A clock that is ahead sets these times too late. Once it is corrected, the broker asks for a round that corrects them.
 *
 * The broker may ask a round to spare the tombstone at the stream's end. That one then gets a horizon of its own, whose time is
 * SPARED_MS. So the broker sees that no other tombstone is due.
 *
 * Owner: the home port's thread. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/tier/sweep.h"

#define MARKERS_MS_MIN 600000 /* whoever is reading the transaction now has come past its marker by then */
#define SPARED_MS 0
#define HORIZONS_OF_RETENTION 8 /* tombstones may stay longer by so small a part of their time: fewer times are noted */

static void answered(chronik_post *post) {
    cnk_tier_compaction *c = CNK_CONTAINER(post, cnk_tier_compaction, post);
    c->done(c);
}

static void answer(cnk_tier_compaction *c, int code, const chronik_error *why) {
    c->code = code;
    if (why) c->error = *why;
    c->post.run = answered;
    c->port->loop->ops->post(c->port->loop->self, &c->post);
}

static void asked(chronik_post *post) {
    cnk_tier_compaction *c = CNK_CONTAINER(post, cnk_tier_compaction, post);
    cnk_tier *t = c->port->tier;
    if (atomic_load_explicit(&t->stopping, memory_order_relaxed)) {
        answer(c, CHRONIK_ESHUTDOWN, NULL);
        return;
    }
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, c->stream);
    if (s) c->stream = s->id;
    cnk_tier_unlock(t);
    cnk_list_push_back(&t->compactions, &c->link);
    cnk_tier_move(t);
    CNK_INVARIANTS(cnk_tier_home_check(t));
}

void cnk_tier_compact(cnk_tier_port *port, cnk_tier_compaction *c) {
    const chronik_loop *home = port->tier->ports[0]->loop;
    c->port = port;
    c->code = 0;
    c->error = (chronik_error)CHRONIK_ERROR_INIT;
    c->more = false;
    c->read_bytes = c->removed_records = c->unreadable_batches = 0;
    c->freed_bytes = c->removed_to = 0;
    c->post.run = asked;
    home->ops->post(home->self, &c->post);
}

static void round_over(cnk_tier *t, int code, const chronik_error *why) {
    cnk_tier_compaction *c = t->round.asked;
    const bool more = t->round.full;
    cnk_tier_keys_free(&t->round.keys);
    cnk_map_free(&t->round.unended);
    t->round = (tier_round){0};
    cnk_tier_lock(t);
    t->stats.compactions += code == 0;
    t->stats.compacted_bytes += c->read_bytes;
    t->stats.compacted_records += c->removed_records;
    cnk_tier_unlock(t);
    c->more = code == 0 && more;
    answer(c, code, why);
}

void cnk_tier_compact_stop(cnk_tier *t) {
    if (t->round.asked) round_over(t, CHRONIK_ESHUTDOWN, NULL);
    for (cnk_list *l; (l = cnk_list_pop_front(&t->compactions));)
        answer(CNK_CONTAINER(l, cnk_tier_compaction, link), CHRONIK_ESHUTDOWN, NULL);
}

/* ---- how much there is to do ---- */

/* A merge or a round can leave a section that is compacted in part. Its offsets do not tell how much, since compaction and gaps
 * thin them out. So it has the bytes that the last round has left, less those of the sections before it.
 *
 * A trim or an interrupted round outdates that count. If it would hide all new records, the whole section counts as dirty. */
static uint64_t clean_bytes_of(const tier_cleaned *cleaned, const cnk_pack_section *x, uint64_t bytes_before) {
    if (x->end_offset <= cleaned->to) return x->data_bytes;
    if (x->first_offset >= cleaned->to || cleaned->bytes <= bytes_before) return 0;

    const uint64_t left = cleaned->bytes - bytes_before;
    return left < x->data_bytes ? left : 0;
}

cnk_tier_dirt cnk_tier_dirt_of(cnk_tier *t, uint64_t id, int64_t end) {
    cnk_tier_dirt dirt = {.clean_ms = -1};
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, id);
    const tier_cleaned *cleaned = cnk_map_get(&t->cleaned, s ? s->id : id);
    const int64_t to = dirt.clean_to = cleaned ? cleaned->to : 0;
    dirt.version = s ? s->version : 0;
    if (cleaned && cleaned->horizon_count > 0) {
        dirt.tombstones_end = cleaned->horizons[0].end;
        dirt.tombstones_ms = cleaned->horizons[0].at_ms;
        dirt.has_spared = dirt.tombstones_ms == SPARED_MS;
        dirt.tombstones_to = cleaned->tombstone_gap == UINT32_MAX ? 0 : to - cleaned->tombstone_gap;
    }
    for (size_t i = 0; s && i < s->count && s->sections[i].s->first_offset < end; i++) {
        const cnk_pack_section *x = s->sections[i].s;
        const uint64_t bytes = cleaned ? clean_bytes_of(cleaned, x, dirt.clean_bytes) : 0;
        dirt.clean_bytes += bytes;
        dirt.dirty_bytes += x->data_bytes - bytes;
        if (x->end_offset <= to && x->max_timestamp > dirt.clean_ms) dirt.clean_ms = x->max_timestamp;
    }
    cnk_tier_unlock(t);
    return dirt;
}

int64_t cnk_tier_compaction_reach(cnk_tier *t, uint64_t id) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, id);
    const tier_cleaned *cleaned = cnk_map_get(&t->cleaned, s ? s->id : id);
    int64_t reach = cleaned ? cleaned->to : 0;
    if (s && s->compaction_reach > reach) reach = s->compaction_reach;
    cnk_tier_unlock(t);
    return reach;
}

/* Before the round removes its first record. */
static void reach_raise(cnk_tier *t) {
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, t->round.asked->stream, false);
    if (s && s->compaction_reach < t->round.mapped) s->compaction_reach = t->round.mapped;
    cnk_tier_unlock(t);
}

/* ---- groups ---- */

/* Takes the packs into use that have the next sections, as many as make a pack together. 0; ENOTFOUND: there are none below the
 * offset; ENOMEM; ECORRUPT: the next one's pack is damaged, which has been told. */
static int take_group(cnk_tier *t, int64_t end) {
    tier_job *j = &t->job;
    uint64_t bytes = 0, entries = 0;
    size_t i = 0;
    tier_group *g = j->group = cnk_calloc(1, sizeof *g);
    if (!g) return CHRONIK_ENOMEM;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_stream_locked(t, t->round.asked->stream, false);
    bool spoilt = false;
    while (s && i < s->count && s->sections[i].s->last_index < t->round.next_index) i++;
    for (; s && i < s->count && !s->dropped && j->old_count < CNK_TIER_MERGE_MAX; i++) {
        const tier_section *x = &s->sections[i];
        const uint32_t n = j->old_count;
        bytes += x->s->control_bytes + x->s->data_bytes;
        entries += x->s->entries;
        spoilt = x->in->spoilt;
        if (x->s->first_offset >= end || spoilt) break;
        if (n > 0 && (bytes > t->options.merge_bytes_max || entries > CNK_TIER_WALK_ROWS_MAX)) break;
        if (n > 0 && x->s->first_index > g->sections[n - 1]->last_index + 1) break;
        if (n == 0) g->first_index = s->first_wanted > x->s->first_index ? s->first_wanted : x->s->first_index;
        g->sections[n] = x->s;
        j->old[j->old_count++] = cnk_tier_pack_use_locked(t, x->in);
        if (t->options.window_bytes > 0) cnk_tier_sweep_compacts_locked(x);
    }
    g->tail_end = s && s->count > 0 ? s->sections[s->count - 1].s->end_offset : -1;
    cnk_tier_unlock(t);
    if (j->old_count > 0) return 0;
    cnk_free(g);
    j->group = NULL;
    return spoilt ? CHRONIK_ECORRUPT : CHRONIK_ENOTFOUND;
}

/* ---- rounds ---- */

static int64_t keep_ms_of(const cnk_tier_compaction *c, bool has_markers) {
    return has_markers && c->delete_retention_ms < MARKERS_MS_MIN ? MARKERS_MS_MIN : c->delete_retention_ms;
}

/* Returns the earliest time at which a tombstone may go that this round reaches. */
static int64_t due_ms_of(const cnk_tier_compaction *c, int64_t keep_ms) {
    const int64_t from_ms = c->wall_ms > c->now_ms ? c->wall_ms : c->now_ms;
    return keep_ms < INT64_MAX - from_ms ? from_ms + keep_ms : INT64_MAX;
}

/* Returns the time that is noted for it. */
static int64_t horizon_ms_of(const cnk_tier_compaction *c, int64_t keep_ms) {
    const int64_t due_ms = due_ms_of(c, keep_ms), slack_ms = keep_ms / HORIZONS_OF_RETENTION;
    return due_ms < INT64_MAX - slack_ms ? due_ms + slack_ms : INT64_MAX;
}

/* The note does not tell whether a horizon is for markers too. */
int64_t cnk_tier_latest_horizon_ms(const cnk_tier_compaction *c) { return horizon_ms_of(c, keep_ms_of(c, true)); }

static void horizons_correct(tier_round *r) {
    const int64_t latest_ms = cnk_tier_latest_horizon_ms(r->asked);
    for (uint32_t i = 0; i < r->cleaned.horizon_count; i++) {
        if (r->cleaned.horizons[i].at_ms <= latest_ms) continue;

        r->cleaned.horizons[i].at_ms = latest_ms;
        r->has_corrected = true;
    }
}

/* False: there is nothing to do. */
static bool round_begin(cnk_tier *t, int *ret_code) {
    tier_round *r = &t->round;
    cnk_tier_compaction *c = r->asked;
    uint64_t records = 0;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_stream_locked(t, c->stream, false);
    const tier_cleaned *cleaned = cnk_map_get(&t->cleaned, c->stream);
    const bool has_hole = s && s->missing_to > 0 && s->missing_to >= s->first_wanted;
    if (cleaned) r->cleaned = *cleaned;
    r->cleaned.stream = c->stream;
    r->from = r->mapped = r->cleaned.to;
    r->end = r->from;
    for (size_t i = 0; s && i < s->count && s->sections[i].s->first_offset < c->end; i++) {
        const cnk_pack_section *x = s->sections[i].s;
        if (x->end_offset <= r->from) continue;
        if (r->next_index == 0) r->next_index = x->first_index;
        r->end = x->end_offset < c->end ? x->end_offset : c->end;
        records += (uint64_t)(r->end - (x->first_offset > r->from ? x->first_offset : r->from));
    }
    cnk_tier_unlock(t);
    if (c->corrects_times) horizons_correct(r);
    for (uint32_t i = 0; i < r->cleaned.horizon_count && r->cleaned.horizons[i].at_ms <= c->now_ms; i++)
        r->dead_end = r->cleaned.horizons[i].end;
    if (r->dead_end > c->tombstones_end) r->dead_end = c->tombstones_end;
    *ret_code = has_hole ? cnk_error(&c->error, CHRONIK_ECORRUPT, 0, "one of its packs is missing or damaged") : 0;
    if (has_hole || (records == 0 && r->dead_end == 0 && !r->has_corrected)) return false;
    r->phase = records > 0 ? ROUND_MAP : ROUND_CLEAN;
    if (r->phase == ROUND_CLEAN) r->next_index = 0; /* markers are judged by all records before them */
    *ret_code = cnk_tier_keys_new(&r->keys, t->io, records, c->keys_bytes);
    return *ret_code == 0;
}

/* When the tombstones that this round has come to, and left, may go. Those whose time had come are gone. */
static void horizons_set(tier_round *r) {
    const cnk_tier_compaction *c = r->asked;
    tier_cleaned *k = &r->cleaned;
    uint32_t gone = 0;
    while (gone < k->horizon_count && k->horizons[gone].end <= r->dead_end) gone++;
    k->horizon_count -= gone;
    memmove(k->horizons, k->horizons + gone, k->horizon_count * sizeof *k->horizons);
    if (r->has_spared && k->horizon_count == 0) {
        k->horizons[0].end = c->spared_end;
        k->horizons[0].at_ms = SPARED_MS;
        k->horizon_count = 1;
    }

    k->to = r->mapped;
    k->bytes = r->kept_bytes;

    const int64_t gap = r->mapped - r->tombstones_to;
    CNK_ASSERT(gap >= 0);
    k->tombstone_gap = gap < UINT32_MAX ? (uint32_t)gap : UINT32_MAX - 1;
    if (r->tombstones_to == 0) k->tombstone_gap = UINT32_MAX;

    const bool waits = r->tombstones_to > 0 || r->markers > 0;
    if (!waits) k->horizon_count = 0;
    if (!waits || r->mapped == r->from) return;
    const int64_t keep_ms = keep_ms_of(c, r->markers > 0);
    const bool last_does = k->horizon_count > 0 && k->horizons[k->horizon_count - 1].at_ms >= due_ms_of(c, keep_ms);
    if (!last_does && k->horizon_count < CNK_TIER_HORIZONS_MAX) k->horizon_count++;
    const uint32_t last = k->horizon_count - 1;
    k->horizons[last].end = r->mapped;
    if (!last_does) k->horizons[last].at_ms = horizon_ms_of(c, keep_ms);
}

static int cleaned_keep(cnk_tier *t) {
    const uint64_t id = t->round.asked->stream;
    int rc = 0;
    cnk_tier_lock(t);
    tier_cleaned *c = cnk_map_get(&t->cleaned, id);
    if (!c && cnk_tier_stream_locked(t, id, false)) {
        c = cnk_calloc(1, sizeof *c);
        rc = c ? cnk_map_put(&t->cleaned, id, c) : CHRONIK_ENOMEM;
        if (rc) cnk_free(c);
    }
    if (rc == 0 && c) *c = t->round.cleaned;
    cnk_tier_unlock(t);
    return rc;
}

static int submit(cnk_tier *t, enum tier_job_kind what) {
    tier_job *j = &t->job;
    j->what = what;
    if (what != JOB_MAP) j->seq = t->next_seq++;
    cnk_tier_phase_set(t, TIER_COMPACTING);
    t->aside = true;
    cnk_tier_job_submit(t);
    return 0;
}

/* The next job of the round; 0: it has begun. ENOTFOUND: the round is over. */
static int go_on(cnk_tier *t) {
    tier_round *r = &t->round;
    int rc = CHRONIK_ENOTFOUND;
    if (r->phase == ROUND_MAP) {
        if (!r->full && r->mapped < r->end) rc = take_group(t, r->end);
        if (rc == 0) return submit(t, JOB_MAP);
        if (rc != CHRONIK_ENOTFOUND) return rc;
        if (!r->full) r->mapped = r->end;
        reach_raise(t);
        r->phase = ROUND_CLEAN;
        r->next_index = 0;
    }
    if (r->phase == ROUND_CLEAN) {
        const bool cleans = r->mapped > r->from || r->dead_end > 0; /* else all that is left is too young */
        if (!cleans && !r->has_corrected) return CHRONIK_ENOTFOUND;

        rc = cleans ? take_group(t, r->mapped) : CHRONIK_ENOTFOUND;
        if (rc == 0) return submit(t, JOB_CLEAN);
        if (rc != CHRONIK_ENOTFOUND) return rc;
        if (cleans) horizons_set(r);
        r->phase = ROUND_NOTE;
        return submit(t, JOB_NOTE);
    }
    return CHRONIK_ENOTFOUND;
}

bool cnk_tier_compact_next(cnk_tier *t) {
    tier_round *r = &t->round;
    for (;;) {
        int rc = 0;
        if (!r->asked) {
            if (cnk_list_empty(&t->compactions)) return false;
            r->asked = CNK_CONTAINER(cnk_list_pop_front(&t->compactions), cnk_tier_compaction, link);
            if (!round_begin(t, &rc)) {
                round_over(t, rc, NULL);
                continue;
            }
        }
        rc = go_on(t);
        if (rc == 0) return true;
        round_over(t, rc == CHRONIK_ENOTFOUND ? 0 : rc, NULL);
    }
}

void cnk_tier_compact_done(cnk_tier *t) {
    tier_job *j = &t->job;
    tier_round *r = &t->round;
    chronik_error why = j->error;
    int rc = j->code;
    if (rc == 0 && j->what == JOB_MAP) r->next_index = j->group->sections[j->old_count - 1]->last_index + 1;
    if (rc == 0 && j->what == JOB_NOTE) rc = cleaned_keep(t);
    if (rc == 0 && j->made) {
        int64_t before = 0;
        for (uint32_t i = 0; i < j->old_count; i++) {
            const cnk_pack_section *s = cnk_pack_find(j->old[i], r->asked->stream);
            before += (int64_t)(s->control_bytes + s->data_bytes);
        }
        r->asked->freed_bytes +=
            before - (int64_t)(j->made->sections[0].data_bytes + j->made->sections[0].control_bytes);
        rc = cnk_tier_pack_add(t, j->made); /* else the next start finds it */
        if (rc) {
            cnk_error(&why, rc, 0, "%s: no memory to use it", j->made->path);
            cnk_pack_unref(j->made);
        }
    }
    if (j->result == RESULT_SOURCE_DAMAGED) cnk_tier_pack_spoilt(t, j->old[j->old_at], &why);
    j->made = NULL;
    while (j->old_count > 0) cnk_tier_pack_unuse(t, j->old[--j->old_count]);
    cnk_tier_job_clear(j);
    cnk_tier_phase_set(t, TIER_IDLE);
    if (rc) round_over(t, rc, &why);
    cnk_tier_move(t);
}
