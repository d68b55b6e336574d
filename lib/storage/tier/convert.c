/* Converts sealed WAL files into packs, one file at a time, the oldest first. Also decides what the tier does next.
 *
 * A conversion has these phases, on the home port's thread. phase.c has their order.
 *
 *   WALKING    each port lists its streams' committed entries in the file
 *   WRITING    a job writes the pack, until it is durable under its name
 *   RELEASING  each port's streams release the entries that the pack holds
 *   REWRITING  one port after the other writes its uncommitted entries into the open WAL file
 *
 * Then nothing in the file is live, and the WAL frees it. If entries cannot be rewritten yet, the file stays, and is
 * walked again a second later. */
#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/tier/pressure.h"
#include "storage/tier/side.h"
#include "storage/tier/windows.h"

#define RETRY_DOUBLINGS_MAX 6u
#define LATER_MS 1000u
#define ASIDE_SEALED_MAX 2u

_Static_assert((int)CNK_PACK_KIND_DATA == (int)CNK_ENTRY_DATA, "packs and the WAL mean the same by DATA");

static void ask_all(cnk_tier *t, tier_phase phase, tier_asked what);
static void file_done(cnk_tier *t);
static void went_well(cnk_tier *t);

/* ---- home ---- */

static void begin_file(cnk_tier *t) {
    if (t->options.budget_bytes > 0 && t->stats.pack_bytes >= t->options.budget_bytes) {
        chronik_error why = CHRONIK_ERROR_INIT;
        cnk_error(&why, CHRONIK_ENOSPC, 0, "%s: packs take %llu bytes, which is all they may", t->dir,
                  (unsigned long long)t->stats.pack_bytes);
        cnk_tier_pause(t, &why);
        return;
    }
    cnk_tier_lock(t);
    t->converting = true;
    t->left_over = false;
    cnk_tier_unlock(t);
    cnk_tier_pressure_choose(t);
    ask_all(t, TIER_WALKING, ASK_WALK);
}

static void note_missed(cnk_tier *t, uint32_t file_seq) {
    if (t->missed_first == 0 || file_seq < t->missed_first) t->missed_first = file_seq;
    if (file_seq > t->missed_last) t->missed_last = file_seq;
    cnk_tier_wake(t, LATER_MS);
}

/* The range may include converted files. Their walks find nothing. */
static void enqueue_missed(cnk_tier *t) {
    const uint32_t first = t->missed_first, last = t->missed_last;
    t->missed_first = t->missed_last = 0;

    for (uint32_t file_seq = first; file_seq != 0 && file_seq <= last; file_seq++) {
        cnk_wal_file *file = cnk_wal_file_pin(t->wal, file_seq);
        if (!file) continue;

        cnk_wal_file_unpin(file);
        cnk_tier_enqueue(t, file_seq);
    }
}

/* However much else there is to do: files that were looked at a second ago are looked at again. */
static void later_due(cnk_tier *t) {
    const chronik_loop *loop = t->ports[0]->loop;
    if (t->later_count == 0) return;
    uint64_t now = loop->ops->now_ns(loop->self);
    if (now < t->later_at_ns)
        cnk_tier_wake(t, (t->later_at_ns - now) / UINT64_C(1000000) + 1);
    else
        while (t->later_count > 0) cnk_tier_enqueue(t, t->later[--t->later_count]);
}

static void waiting_told(cnk_tier *t) {
    atomic_store_explicit(&t->hurry, t->sealed_count > 1, memory_order_relaxed);
    cnk_tier_lock(t);
    t->stats.files_waiting = t->sealed_count;
    t->stats.files_kept = t->later_count;
    cnk_tier_unlock(t);
}

static void rest(cnk_tier *t) {
    cnk_pack_pool_free(&t->pool);
    if (t->worked && t->events.rested) t->events.rested(t->events_arg);
    t->worked = false;
}

/* Starts a job that is no conversion, if one has its turn. */
static bool other_next(cnk_tier *t) {
    /* Where packs could not be written, room may be made by thinning out the old ones. */
    if (t->retries > 0 && cnk_tier_collect(t, TIER_COLLECT_ALL)) return true;
    later_due(t);
    /* Files may be sealed all the time. Then dead packs go nevertheless, which is quick; thinning out and compaction have every other
     * turn, unless files pile up for another reason than a full disk. On a crowded disk, thinning out has every turn. */
    const bool waiting = t->sealed_count > 0;
    const bool turn = !waiting || ((t->sealed_count <= ASIDE_SEALED_MAX || t->retries > 0) && !t->aside);
    const bool thins = turn || atomic_load(&t->crowded);
    const uint64_t pressed_ms = cnk_tier_pressure_left_ms(t);
    if (pressed_ms > 0 && !waiting) cnk_tier_wake(t, pressed_ms);
    if (cnk_tier_collect(t, !waiting && pressed_ms == 0 ? TIER_COLLECT_ALL
                            : thins                     ? TIER_COLLECT_THIN
                                                        : TIER_COLLECT_DEAD))
        return true;
    const bool held_up = cnk_tier_rewrites_wait(t);
    if (turn && (cnk_tier_take_next(t) || (t->side.state == SIDE_NONE && cnk_tier_compact_next(t)))) return true;
    return held_up && !cnk_tier_rewrites_wait(t) && other_next(t); /* Nothing else may wake them. */
}

static bool has_side_work(const cnk_tier *t) { return t->cutting.busy || t->side.state != SIDE_NONE; }

void cnk_tier_move(cnk_tier *t) {
    bool stopping = atomic_load_explicit(&t->stopping, memory_order_relaxed);
    const uint64_t windows_ms = cnk_tier_windows_expire(t);
    if (windows_ms > 0) cnk_tier_wake(t, windows_ms);
    if (cnk_tier_side_finish(t)) return;
    if (stopping && (t->phase == TIER_IDLE || t->phase == TIER_PAUSED) && !has_side_work(t)) {
        cnk_tier_take_stop(t);
        cnk_tier_compact_stop(t);
        if (t->drained && !t->drained_posted) t->ports[0]->loop->ops->post(t->ports[0]->loop->self, &t->drained_post);
        t->drained_posted = true;
        return;
    }
    if (stopping || !t->started || t->phase != TIER_IDLE) return;
    while (other_next(t))
        if (t->phase != TIER_IDLE) return; /* else the job has gone to the side */
    t->aside = false;
    if (t->sealed_count > 0) {
        begin_file(t);
    } else if (!has_side_work(t)) {
        if (t->retries > 0) cnk_tier_wake(t, t->options.retry_ms); /* for the work that a pause puts off */
        went_well(t); /* an idle node has no conversion that would end the pause of a rewrite */
        rest(t);
    }
}

/* The oldest file first; the one under way stays in front. */
void cnk_tier_enqueue(cnk_tier *t, uint32_t file_seq) {
    for (size_t i = 0; i < t->sealed_count; i++)
        if (t->sealed[i] == file_seq) return;
    if (cnk_array_reserve((void **)&t->sealed, &t->sealed_capacity, t->sealed_count + 1, sizeof *t->sealed)) {
        note_missed(t, file_seq);
        return;
    }
    bool busy = cnk_tier_converts(t);
    size_t at = t->sealed_count++;
    for (; at > busy && t->sealed[at - 1] > file_seq; at--) t->sealed[at] = t->sealed[at - 1];
    t->sealed[at] = file_seq;
    waiting_told(t);
}

void cnk_tier_wake(cnk_tier *t, uint64_t delay_ms) {
    const chronik_loop *loop = t->ports[0]->loop;
    uint64_t at = loop->ops->now_ns(loop->self) + delay_ms * UINT64_C(1000000);
    if (t->wake_at_ns && t->wake_at_ns <= at) return;
    t->wake_at_ns = at;
    loop->ops->timer_set(loop->self, t->timer, at);
}

void cnk_tier_timer(void *arg) {
    cnk_tier *t = arg;
    t->wake_at_ns = 0;
    if (t->phase == TIER_PAUSED) cnk_tier_phase_set(t, TIER_IDLE);
    enqueue_missed(t);
    cnk_tier_move(t);
    CNK_INVARIANTS(cnk_tier_home_check(t));
}

void cnk_tier_pause(cnk_tier *t, const chronik_error *why) {
    for (size_t i = 0; i < t->port_count; i++) cnk_pack_list_free(&t->ports[i]->list);
    cnk_tier_streams_forget_dropped(t);
    if (why->code == CHRONIK_ESHUTDOWN) {
        cnk_tier_phase_set(t, TIER_IDLE);
        cnk_tier_move(t);
        return;
    }
    cnk_tier_phase_set(t, TIER_PAUSED);
    rest(t); /* it may last */
    cnk_tier_lock(t);
    t->stats.paused = true;
    cnk_tier_unlock(t);
    if (!t->paused_told && t->events.paused) t->events.paused(t->events_arg, why);
    t->paused_told = true;
    cnk_tier_wake(t, cnk_backoff(t->options.retry_ms, t->retries, UINT64_MAX));
    if (t->retries < RETRY_DOUBLINGS_MAX) t->retries++;
    cnk_tier_move(t); /* where it is to stop */
}

static void went_well(cnk_tier *t) {
    t->retries = 0;
    if (!t->paused_told) return;
    t->paused_told = false;
    cnk_tier_lock(t);
    t->stats.paused = false;
    cnk_tier_unlock(t);
    if (t->events.resumed) t->events.resumed(t->events_arg);
}

/* ---- asking ports ---- */

static void ask(cnk_tier *t, cnk_tier_port *p, tier_asked what) {
    p->asked = what;
    p->file_seq = t->sealed[0];
    p->stay_bytes = t->stay_bytes;
    p->rows_max = CNK_TIER_WALK_ROWS_MAX / (uint32_t)t->port_count;
    t->asked_count++;
    p->loop->ops->post(p->loop->self, &p->ask);
}

static void ask_all(cnk_tier *t, tier_phase phase, tier_asked what) {
    cnk_tier_phase_set(t, phase);
    for (size_t i = 0; i < t->port_count; i++) ask(t, t->ports[i], what);
}

static void write_pack(cnk_tier *t);
static void rewrite_next(cnk_tier *t);

/* The first port's error, if any. */
static const chronik_error *ports_error(const cnk_tier *t) {
    for (size_t i = 0; i < t->port_count; i++)
        if (t->ports[i]->result) return &t->ports[i]->error;
    return NULL;
}

static void walk_again(cnk_tier *t) {
    t->stay_bytes = 0;
    ask_all(t, TIER_WALKING, ASK_WALK);
}

/* Where most of a file is not wanted any more, or has left it already, it does not stay. */
static void walked(cnk_tier *t) {
    uint64_t entries = 0, stay_bytes = 0;
    t->more = false;
    for (size_t i = 0; i < t->port_count; i++) {
        entries += t->ports[i]->list.entry_count;
        stay_bytes += t->ports[i]->list.stay_bytes;
        t->more |= t->ports[i]->more;
    }
    const bool unsuited = t->stays_unsorted && !cnk_tier_listed_may_stay(t, stay_bytes);
    t->stays_unsorted = false;
    t->may_stay |= unsuited;
    if (t->stay_bytes > 0 && (unsuited || stay_bytes < t->file_used / 2))
        walk_again(t);
    else if (entries > 0)
        write_pack(t);
    else
        rewrite_next(t);
}

void cnk_tier_port_reply(chronik_post *reply) {
    cnk_tier *t = CNK_CONTAINER(reply, cnk_tier_port, reply)->tier;
    CNK_ASSERT(t->asked_count > 0);
    if (--t->asked_count > 0) return;
    const chronik_error *why = ports_error(t);
    chronik_error stop = {.code = CHRONIK_ESHUTDOWN};
    if (atomic_load_explicit(&t->stopping, memory_order_relaxed) && t->phase != TIER_RELEASING) why = &stop;
    if (why) {
        chronik_error copy = *why;
        for (size_t i = 0; i < t->port_count; i++) t->ports[i]->result = 0;
        cnk_tier_pause(t, &copy);
    } else if (t->phase == TIER_WALKING) {
        walked(t);
    } else if (t->phase == TIER_RELEASING && t->more) {
        ask_all(t, TIER_WALKING, ASK_WALK);
    } else if (t->phase == TIER_RELEASING) {
        t->rewriting = 0;
        rewrite_next(t);
    } else {
        rewrite_next(t);
    }
    CNK_INVARIANTS(cnk_tier_home_check(t));
}

/* One port after the other; then the file is done with. */
static void rewrite_next(cnk_tier *t) {
    if (t->phase != TIER_REWRITING) t->rewriting = 0;
    cnk_tier_phase_set(t, TIER_REWRITING);
    if (t->rewriting > 0) t->left_over |= t->ports[t->rewriting - 1]->left_over;
    if (t->rewriting < t->port_count)
        ask(t, t->ports[t->rewriting++], ASK_REWRITE);
    else
        file_done(t);
}

static void file_done(cnk_tier *t) {
    const chronik_loop *loop = t->ports[0]->loop;
    if (t->left_over &&
        cnk_array_reserve((void **)&t->later, &t->later_capacity, t->later_count + 1, sizeof *t->later) == 0) {
        if (t->later_count == 0) t->later_at_ns = loop->ops->now_ns(loop->self) + LATER_MS * UINT64_C(1000000);
        t->later[t->later_count++] = t->sealed[0];
    } else if (t->left_over) {
        note_missed(t, t->sealed[0]);
    }
    t->left_over = false;
    memmove(t->sealed, t->sealed + 1, --t->sealed_count * sizeof *t->sealed);
    waiting_told(t);
    cnk_tier_lock(t);
    t->stats.files_converted++;
    cnk_tier_unlock(t);
    cnk_tier_streams_forget_dropped(t);
    cnk_tier_phase_set(t, TIER_IDLE);
    went_well(t);
    cnk_tier_move(t);
}

/* ---- the pack ---- */

/* Gives the ports' further files their numbers in the job. */
static int sources_join(cnk_tier *t, tier_job *j) {
    size_t count = 1;
    for (size_t i = 0; i < t->port_count; i++) count += t->ports[i]->source_count;
    j->sources = cnk_calloc(count, sizeof *j->sources);
    j->files = cnk_calloc(count, sizeof *j->files);
    if (!j->sources || !j->files) return CHRONIK_ENOMEM;
    j->sources[j->source_count++] = t->sealed[0];
    for (size_t i = 0; i < t->port_count; i++) {
        cnk_tier_port *p = t->ports[i];
        uint64_t base = (uint64_t)(j->source_count - 1) << TIER_SOURCE_SHIFT;
        for (size_t c = 0; base > 0 && c < p->list.copy_count; c++)
            if (p->list.copies[c].src >> TIER_SOURCE_SHIFT) p->list.copies[c].src += base;
        for (uint32_t s = 0; s < p->source_count; s++) j->sources[j->source_count++] = p->sources[s];
    }
    return 0;
}

static void write_pack(cnk_tier *t) {
    tier_job *j = &t->job;
    cnk_tier_phase_set(t, TIER_WRITING);
    j->what = JOB_CONVERT;
    j->may_stay = t->may_stay;
    j->seq = t->next_seq++;
    if (sources_join(t, j)) {
        chronik_error why = CHRONIK_ERROR_INIT;
        cnk_error(&why, CHRONIK_ENOMEM, 0, "no memory to write a pack");
        cnk_tier_job_clear(j);
        cnk_tier_pause(t, &why);
        return;
    }
    for (size_t i = 0; i < t->port_count; i++)
        if (t->ports[i]->list.entry_count > 0) j->lists[j->list_count++] = &t->ports[i]->list;
    cnk_tier_job_submit(t);
}

/* An entry of a sealed file fails its CRC: its stream stays in the WAL, the others go on without it. */
static void stream_stuck(cnk_tier *t, uint64_t stream, const chronik_error *why) {
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, stream, true);
    if (s) s->stuck = true;
    cnk_tier_unlock(t);
    cnk_tier_damage_note(t, stream);
    if (t->events.damaged) t->events.damaged(t->events_arg, CNK_STREAM_GROUP(stream), why);
}

static void converted(cnk_tier *t) {
    tier_job *j = &t->job;
    chronik_error why = j->error;
    uint64_t bad_stream = j->bad_stream;
    int rc = j->code;
    const tier_result result = j->result;
    cnk_pack *made = j->made;
    j->made = NULL;
    cnk_tier_job_clear(j);
    if (rc == 0) {
        rc = cnk_tier_pack_add(t, made);
        if (rc) cnk_error(&why, rc, 0, "%s: no memory to use it", made->path);
    }
    if (result == RESULT_PUT_OFF && t->may_stay && t->sealed_count > 1) { /* pressure has come early in the copy */
        begin_file(t);
        return;
    }
    t->may_stay = false;
    if (result == RESULT_CANCELLED) { /* the WAL has freed a file since the walk */
        walk_again(t);
        return;
    }
    if (rc == CHRONIK_EUNSUPPORTED && t->stay_bytes > 0) { /* files have one name here */
        t->options.stay_bytes = 0;
        walk_again(t);
        return;
    }
    if (rc) {
        cnk_pack_unref(made);
        if (bad_stream) stream_stuck(t, bad_stream, &why);
        cnk_tier_pause(t, &why);
        return;
    }
    cnk_tier_lock(t);
    t->stats.packs_written++;
    t->stats.packs_in_place += made->in_place;
    t->stats.bytes_converted += cnk_pack_bytes(made);
    cnk_tier_unlock(t);
    ask_all(t, TIER_RELEASING, ASK_RELEASE);
}

void cnk_tier_job_done(chronik_job *job) {
    cnk_tier *t = CNK_CONTAINER(job, tier_job, job)->tier;
    if (job == &t->side.job.job) {
        cnk_tier_side_ended(t);
        cnk_tier_move(t);
    } else if (t->phase == TIER_COLLECTING) {
        cnk_tier_collect_done(t);
    } else if (t->phase == TIER_COMPACTING) {
        cnk_tier_compact_done(t);
    } else if (t->phase == TIER_TAKING) {
        cnk_tier_take_done(t);
    } else {
        CNK_ASSERT(t->phase == TIER_WRITING);
        converted(t);
    }
    CNK_INVARIANTS(cnk_tier_home_check(t));
}

/* ---- on a port ---- */

/* The number of a further file, EAGAIN where there are too many. */
static int source_of(cnk_tier_port *p, uint32_t file_seq) {
    uint32_t i = 0;
    if (file_seq == p->file_seq) return 0;
    while (i < p->source_count && p->sources[i] != file_seq) i++;
    if (i == CNK_TIER_SOURCES_MAX) return CHRONIK_EAGAIN;
    if (i == p->source_count) p->sources[p->source_count++] = file_seq;
    return (int)i + 1;
}

static int add_entry(cnk_tier_port *p, const cnk_wal_place *place) {
    int source = place->entry.len > 0 ? source_of(p, place->file_seq) : 0;
    if (source < 0) return source;
    cnk_pack_row row = cnk_tier_row_of(&place->entry, place->crc);
    bool stay = p->stay_bytes > 0 && source == 0 && row.kind == CNK_PACK_KIND_DATA && row.len >= p->stay_bytes;
    uint64_t from = stay ? CNK_PACK_STAYS : (uint64_t)source << TIER_SOURCE_SHIFT;
    int rc = cnk_pack_list_row(&p->list, &row, from | place->file_pos);
    p->walk.listed |= rc == 0;
    if (rc == 0) return 0;
    return cnk_error(&p->error, rc, 0, "cannot list the entries of WAL file %u for a pack%s", p->file_seq,
                     rc == CHRONIK_EINVAL ? ": they are not in order" : "");
}

/* Entries that an earlier file had to leave (they were not committed then) and that have moved to another file since:
 * they come first, so that what is released is always without a gap. EAGAIN: the stream has to wait. */
static int add_earlier(cnk_tier_port *p, const cnk_wal_stream *stream, uint64_t before) {
    tier_walk *w = &p->walk;
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    uint64_t durable = state->durable_index;
    for (; w->expected < before; w->expected++) {
        cnk_wal_place place;
        if (cnk_wal_find_index(stream, w->expected,
                               &place)) { /* a repair has left a gap; or a trim, since the last slice */
            if (w->listed && w->expected < state->first_index) return CHRONIK_EAGAIN;
            continue;
        }
        if (w->expected > durable || p->list.entry_count >= p->rows_max) return CHRONIK_EAGAIN;
        int rc = add_entry(p, &place);
        if (rc) return rc;
    }
    return 0;
}

static int walk_stream_begin(cnk_tier_port *p, cnk_wal_stream *stream) {
    tier_walk *w = &p->walk;
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    w->stream = state->id;
    w->expected = state->released_index + 1;
    w->listed = false;
    cnk_tier_lock(p->tier);
    const tier_stream *s = cnk_tier_stream_locked(p->tier, state->id, false);
    w->stuck = s && s->stuck;
    cnk_tier_unlock(p->tier);
    int rc = cnk_map_put(&p->streams, state->id, stream);
    if (rc == 0) rc = cnk_pack_list_section(&p->list, state->id);
    return rc ? cnk_error(&p->error, rc, 0, "no memory to list entries for a pack") : 0;
}

static void walk_begin(cnk_tier_port *p) {
    p->walk = (tier_walk){0};
    cnk_pack_list_free(&p->list);
    if (p->stay_bytes > 0) cnk_pack_list_in_place(&p->list);
    p->source_count = 0;
    p->more = false;
}

static int walk_end(cnk_tier_port *p, int rc) {
    cnk_wal_walk_end(p->wal_port);
    if (rc == 0 && (rc = cnk_pack_list_end(&p->list)) != 0)
        cnk_error(&p->error, rc, 0, "no memory to list entries for a pack");
    if (rc == 0 && p->more && p->list.entry_count == 0)
        rc = cnk_error(&p->error, CHRONIK_EAGAIN, 0, "WAL file %u waits for entries that are not durable yet",
                       p->file_seq);
    return rc;
}

/* A slice of the walk, so that the loop turns in between; true: there is more. */
static bool walk_on(cnk_tier_port *p) {
    tier_walk *w = &p->walk;
    cnk_wal_stream *stream;
    cnk_wal_place place;
    int rc = 0;
    uint32_t left = CNK_TIER_WALK_SLICE;
    for (; rc == 0 && left > 0 && cnk_wal_walk_file(p->wal_port, p->file_seq, &w->it, &stream, &place); left--) {
        if (cnk_wal_stream_state(stream)->id != w->stream) rc = walk_stream_begin(p, stream);
        if (rc || w->stuck || place.entry.index < w->expected) continue;
        if (p->list.entry_count >= p->rows_max) {
            p->more = true;
            break;
        }
        rc = add_earlier(p, stream, place.entry.index);
        if (rc == 0) rc = add_entry(p, &place);
        if (rc == 0) w->expected = place.entry.index + 1;
        if (rc == CHRONIK_EAGAIN) { /* what could be listed goes first */
            p->more = w->stuck = true;
            rc = 0;
        }
    }
    if (rc == 0 && left == 0) return true;
    p->result = walk_end(p, rc);
    return false;
}

static void release(cnk_tier_port *p) {
    for (size_t i = 0; i < p->list.section_count; i++) {
        const cnk_pack_section *s = &p->list.sections[i];
        cnk_wal_stream *stream = cnk_map_get(&p->streams, s->stream); /* not where it was dropped meanwhile */
        if (!stream) continue;
        const cnk_wal_state *state = cnk_wal_stream_state(stream);
        if (s->last_index > state->released_index) cnk_wal_stream_release(stream, s->last_index);
        if (s->last_index < state->first_index) cnk_tier_stream_trimmed(p, stream); /* since it was listed */
    }
    cnk_pack_list_free(&p->list);
}

static void reply(cnk_tier_port *p) {
    const chronik_loop *home = p->tier->ports[0]->loop;
    home->ops->post(home->self, &p->reply);
}

static void rewritten(void *arg, int code) {
    cnk_tier_port *p = arg;
    p->left_over = code == CHRONIK_EAGAIN;
    p->result = p->left_over ? 0 : code;
    if (p->result)
        cnk_error(&p->error, p->result, 0, "cannot rewrite what is uncommitted in WAL file %u: %s", p->file_seq,
                  chronik_strerror(p->result));
    reply(p);
}

void cnk_tier_port_run(chronik_post *post) {
    cnk_tier_port *p = CNK_CONTAINER(post, cnk_tier_port, ask);
    p->result = 0;
    p->error = (chronik_error)CHRONIK_ERROR_INIT;
    switch (p->asked) {
    case ASK_WALK: walk_begin(p); /* fall through */
    case ASK_WALK_ON:
        if (!walk_on(p)) break;
        p->asked = ASK_WALK_ON;
        p->loop->ops->post(p->loop->self, &p->ask);
        return;
    case ASK_RELEASE: release(p); break;
    case ASK_REWRITE: cnk_wal_rewrite(p->wal_port, p->file_seq, rewritten, p); return;
    }
    reply(p);
}
