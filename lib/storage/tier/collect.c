/* Chooses the packs to work on, and starts the jobs. When no pack needs work, the catalog file may be written anew.
 *
 *     work       packs                                              result
 *     delete     one without live sections                          its files are deleted
 *     thin out   one with under half live, or as space.c chooses    a new pack with the live entries
 *     merge      merge_packs small packs (merge.c)                  one new pack
 *     spread     merge_packs packs with small sections (spread.c)   as many new packs, each with some of the streams
 *     sort       a scattered one, if that is needed (sweep.c)       a new pack with copies, stream by stream
 *     erase      one that may have deleted bytes (erase.c)          as for sorting
 *
 * slack.c puts off some of this work.
 *
 * Death. A section dies when its stream is dropped or trimmed, or when a new pack holds it too and is durable under its
 * name. Drops and trims are rows of the WAL, and a crash undoes them until they are durable. So the section counts as
 * dead only once the port reports the row as durable. A pack is deleted when all its sections are dead, and for no
 * other reason. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/tier/side.h"

#define DEATH_WAIT_MS 50u
#define DELETION_RETRIES 600u /* a deletion that keeps failing waits so many times retry_ms */

static uint64_t now_ns(const cnk_tier *t) { return t->io->jobs_ops->now_ns(t->io->jobs); }

static bool is_half_dead(const tier_pack *p) {
    return p->live_bytes < (p->pack->scattered ? cnk_pack_bytes(p->pack) : p->payload_bytes) / 2;
}

/* While a backup reads the pack, its copy only takes more space. */
static bool wanting(const tier_pack *p, bool is_short) {
    const bool pays = is_half_dead(p) && !p->spreading && !(is_short && p->backups > 0);
    return !p->spoilt && (p->live_sections == 0 || pays);
}

/* The space of one pack is freed at a time, unless it is wanted at once. */
static bool deletion_waits(const cnk_tier *t) { return t->cutting.busy && t->retries == 0; }

/* Returns the time until the pack may be deleted or thinned out. */
static uint64_t wait_ms_locked(cnk_tier *t, tier_pack *p) {
    if (p->delete_at_ns == 0) return cnk_tier_slack_wait_ms_locked(t, p);

    const uint64_t now = now_ns(t);
    return now < p->delete_at_ns ? (p->delete_at_ns - now) / UINT64_C(1000000) + 1 : 0;
}

/* The pack to delete or to thin out next, or NULL. */
static tier_pack *choose(cnk_tier *t, tier_collecting what) {
    tier_pack *chosen = NULL;
    uint64_t wake_ms = UINT64_MAX;
    const bool is_short = cnk_tier_space_is_short(t);
    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (p->live_sections > 0 ? what == TIER_COLLECT_DEAD : deletion_waits(t)) continue;
        if (p->live_sections == 0 && cnk_tier_side_uses(t, p->pack)) continue;
        if (!wanting(p, is_short)) continue;

        const uint64_t wait_ms = wait_ms_locked(t, p);
        if (wait_ms > 0 && wait_ms < wake_ms) wake_ms = wait_ms;
        if (wait_ms == 0 && (!chosen || p->live_bytes < chosen->live_bytes)) chosen = p;
    }
    cnk_tier_unlock(t);

    if (wake_ms != UINT64_MAX) cnk_tier_wake(t, wake_ms);
    return chosen;
}

/* The newest comes first: the oldest may expire before anybody reads them. Compaction waits only for packs of
 * which it reads much. */
static void choose_scattered(cnk_tier *t, tier_job *j) {
    if (t->stats.packs_scattered == 0 || t->round.asked || !cnk_list_empty(&t->takings)) return;
    const tier_sort least = cnk_list_empty(&t->compactions) ? SORT_DUE : SORT_FOR_COMPACTION;
    cnk_tier_lock(t);
    for (cnk_list *l = t->packs.prev; l != &t->packs && !j->sorts; l = l->prev) {
        tier_pack *p = CNK_CONTAINER(l, tier_pack, link);
        j->sorts = p->sort >= least && p->live_sections > 0 && !p->spoilt && !p->sort_tried;
        if (j->sorts) j->old[j->old_count++] = cnk_tier_pack_use_locked(t, p);
    }
    cnk_tier_unlock(t);
}

/* Deletions come first, since they need no space. */
static tier_pack *choose_one(cnk_tier *t, tier_collecting what, tier_job *j) {
    tier_pack *p = choose(t, what);
    if (what == TIER_COLLECT_DEAD || (p && p->live_sections == 0)) return p;

    tier_pack *best = cnk_tier_space_choose(t);
    if (!best) return p;

    j->reclaims = true;
    j->is_gentle = !is_half_dead(best) && !cnk_tier_space_is_urgent(t);
    return best;
}

/* Returns about the size of the pack that a rewrite makes. */
static uint64_t copy_bytes_of(const cnk_tier *t, const tier_job *j) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < j->old_count; i++) {
        const tier_pack *p = j->old[i]->owner;
        bytes += p->live_bytes + p->pack->file_bytes - (p->pack->source_bytes > 0 ? 0 : p->payload_bytes);
    }
    return j->spreads && bytes > t->options.merge_bytes_max ? t->options.merge_bytes_max : bytes;
}

bool cnk_tier_collect(cnk_tier *t, tier_collecting what) {
    if (t->side.state == SIDE_NONE) {
        if (!cnk_tier_deaths_settle(t)) cnk_tier_wake(t, DEATH_WAIT_MS);
        cnk_tier_evict(t);
        if (t->marks_due) cnk_tier_erase_mark(t);
    } else {
        what = TIER_COLLECT_DEAD;
    }
    cnk_tier_slack_count(t);
    cnk_tier_space_count(t);

    tier_job *j = &t->job;
    if (t->dead_rosters.count > 0 || t->lone_sources.count > 0 || t->space.is_look_due) {
        j->what = t->space.is_look_due ? JOB_LOOK : JOB_ROSTERS;
        t->space.is_look_due = false;
        cnk_tier_phase_set(t, TIER_COLLECTING);
        cnk_tier_job_submit(t);
        return true;
    }
    tier_pack *p = choose_one(t, what, j);
    if (!p && what != TIER_COLLECT_ALL) return false;
    if (p) {
        cnk_tier_lock(t);
        j->old[j->old_count++] = cnk_tier_pack_use_locked(t, p);
        cnk_tier_unlock(t);
    } else if (t->retries == 0 && !t->cutting.busy) { /* else some may be dead */
        cnk_tier_merge_choose(t, j);
        if (j->old_count == 0) cnk_tier_spread_choose(t, j);
        if (j->old_count == 0) choose_scattered(t, j);
        if (j->old_count == 0) cnk_tier_erase_choose(t, j);
    }
    if (j->old_count == 0 && !cnk_tier_catalog_due(t)) return false;
    j->what = j->old_count == 0 ? JOB_CATALOG : p && p->live_sections == 0 ? JOB_DELETE : JOB_REWRITE;
    if (j->what == JOB_REWRITE) j->seq = t->next_seq++;
    if (j->what == JOB_REWRITE) atomic_store(&t->space.copy_bytes, copy_bytes_of(t, j));
    j->cuts =
        !t->cutting.busy && t->retries == 0 && !cnk_tier_space_is_short(t) && !atomic_load(&t->space.is_reclaiming);
    cnk_tier_phase_set(t, TIER_COLLECTING);
    t->aside = j->what != JOB_DELETE;
    cnk_tier_job_submit(t);
    return true;
}

/* Without the file everything works; the next start takes longer. It is tried again after the next pack that comes or
 * goes. */
static void catalog_done(cnk_tier *t) {
    if (t->job.result != RESULT_DONE && t->job.result != RESULT_STOPPED) {
        t->catalog.whole = false; /* else its garbage would make it due again at once */
        cnk_tier_catalog_failed(t);
    }
    cnk_tier_job_clear(&t->job);
    t->catalog.due = false;
    cnk_tier_phase_set(t, TIER_IDLE);
    cnk_tier_move(t);
}

static void count_done(cnk_tier *t, const tier_job *j) {
    cnk_tier_lock(t);
    t->stats.packs_deleted += j->what == JOB_DELETE;
    t->stats.packs_rewritten += j->what == JOB_REWRITE && j->old_count == 1;
    t->stats.packs_merged += j->old_count > 1 && !j->spreads ? j->old_count : 0;
    t->stats.packs_spread += j->spreads && j->stream_next == 0 ? j->old_count : 0;
    cnk_tier_unlock(t);
}

/* Deletions come before conversions. So a pack that cannot be unlinked has to wait, or the WAL would fill. */
static void deletion_failed(cnk_tier *t, tier_pack *p) {
    const uint64_t wait_ns = (uint64_t)t->options.retry_ms * DELETION_RETRIES * UINT64_C(1000000);
    cnk_tier_lock(t);
    if (p->has_failed_deletion) p->delete_at_ns = now_ns(t) + wait_ns;
    p->has_failed_deletion = true;
    cnk_tier_unlock(t);
}

/* Nothing depends on merging or spreading, so those packs are not tried together again. */
static void keep_apart(const tier_job *j) {
    if (j->old_count > 1) ((tier_pack *)j->old[j->old_count - 1]->owner)->apart = true;
}

/* Returns whether the tier has to pause. Sorting and merging have time; sealed files do not. */
static bool lacked_room(cnk_tier *t, const tier_job *j, const tier_pack *p) {
    keep_apart(j);
    if (j->sorts || j->old_count > 1) return false;
    if (!j->reclaims || p->live_bytes == 0) return true;

    atomic_store(&t->space.refused_bytes, p->live_bytes); /* a smaller pack may fit */
    return false;
}

/* Notes what became of the old packs. Returns whether the tier has to pause. */
static bool old_done(cnk_tier *t, const tier_job *j) {
    tier_pack *p = j->old[j->old_at]->owner;
    if (j->result == RESULT_READ_FAILED && !p->has_failed) { /* one I/O error is no evidence of damage */
        p->has_failed = true;
        return true;
    }

    if (j->sorts && j->result != RESULT_PUT_OFF) p->sort_tried = true;
    switch (j->result) {
    case RESULT_DONE: count_done(t, j); break;
    case RESULT_STOPPED: return true;
    case RESULT_PUT_OFF: break;
    case RESULT_CANCELLED: p->apart = true; break;
    case RESULT_NO_ROOM: return lacked_room(t, j, p);
    case RESULT_WRITE_FAILED:
        if (j->what == JOB_DELETE) deletion_failed(t, p);
        keep_apart(j);
        return true;
    case RESULT_READ_FAILED:
    case RESULT_SOURCE_DAMAGED:
        if (j->bad_stream) cnk_tier_damage_note(t, j->bad_stream);
        cnk_tier_pack_spoilt(t, p->pack, &j->error); /* until the next start */
        break;
    }
    return false;
}

void cnk_tier_collect_done(cnk_tier *t) {
    tier_job *j = &t->job;
    chronik_error why = j->error;
    if (j->what == JOB_CATALOG) {
        catalog_done(t);
        return;
    }
    int rc = j->old_count > 0 && old_done(t, j) ? j->code : 0;
    if (j->spreads) cnk_tier_spread_done(t, j);
    if (j->made && (rc = cnk_tier_pack_add(t, j->made)) != 0) { /* the next start finds it */
        cnk_error(&why, rc, 0, "%s: no memory to use it", j->made->path);
        cnk_pack_unref(j->made);
    }
    j->made = NULL;
    if (j->what == JOB_REWRITE) atomic_store(&t->space.copy_bytes, 0);

    tier_pack *deleted = j->result == RESULT_DONE && j->what == JOB_DELETE ? j->old[0]->owner : NULL;
    while (j->old_count > 0) cnk_tier_pack_unuse(t, j->old[--j->old_count]);
    if (deleted) cnk_tier_pack_remove(t, deleted);
    cnk_tier_job_clear(j);
    cnk_tier_cut(t, cnk_tier_move);
    if (rc) {
        cnk_tier_pause(t, &why);
        return;
    }
    cnk_tier_phase_set(t, TIER_IDLE);
    cnk_tier_move(t);
}
