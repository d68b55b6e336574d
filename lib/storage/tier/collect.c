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
#include <errno.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "storage/tier/internal.h"
#include "storage/tier/side.h"

#define DEATH_WAIT_MS 50u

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

        const uint64_t wait_ms = cnk_tier_slack_wait_ms_locked(t, p);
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
    } else if (!TIER_BUG(PACK_SHARED) || t->side.phase != TIER_COMPACTING) {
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
    if (j->what == JOB_REWRITE) j->seq = p && TIER_BUG(NAME_USED_TWICE) ? p->pack->seq : t->next_seq++;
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
    if (t->job.code && t->job.code != CHRONIK_ESHUTDOWN) {
        t->catalog.whole = false; /* else its garbage would make it due again at once */
        cnk_tier_catalog_failed(t);
    }
    cnk_tier_job_clear(&t->job);
    t->catalog.due = false;
    cnk_tier_phase_set(t, TIER_IDLE);
    cnk_tier_move(t);
}

/* Says what became of the old packs. 0, or why the tier has to pause. */
static int old_done(cnk_tier *t, const tier_job *j) {
    cnk_pack *at = j->old[j->old_at];
    const int rc = j->code;
    const int cause = rc ? j->error.sys_errno : 0;
    const bool no_room = rc == CHRONIK_ENOSPC || rc == CHRONIK_ENOMEM || cause == EFBIG || cnk_lacks_descriptors(cause);
    const bool write_failed = rc == CHRONIK_EIO && j->what == JOB_REWRITE && !j->is_old_unreadable;

    if (rc == CHRONIK_EIO && !no_room && !write_failed && !((tier_pack *)at->owner)->has_failed) {
        ((tier_pack *)at->owner)->has_failed = true;
        return rc; /* the job is repeated after a pause */
    }

    if (j->sorts && rc != CHRONIK_EBUSY) ((tier_pack *)at->owner)->sort_tried = true;
    if (rc == 0) {
        cnk_tier_lock(t);
        t->stats.packs_deleted += j->what == JOB_DELETE;
        t->stats.packs_rewritten += j->what == JOB_REWRITE && j->old_count == 1;
        t->stats.packs_merged += j->old_count > 1 && !j->spreads ? j->old_count : 0;
        t->stats.packs_spread += j->spreads && j->stream_next == 0 ? j->old_count : 0;
        cnk_tier_unlock(t);
    } else if (rc == CHRONIK_EBUSY || (no_room && j->sorts)) { /* merging and sorting have time; sealed files do not */
        return 0;
    } else if (rc == CHRONIK_ECANCELED) {
        ((tier_pack *)at->owner)->apart = true;
    } else if ((no_room || write_failed) && j->old_count > 1) { /* nothing depends on it */
        ((tier_pack *)j->old[j->old_count - 1]->owner)->apart = true;
        return no_room ? 0 : rc;
    } else if (no_room && j->reclaims && ((tier_pack *)at->owner)->live_bytes > 0) { /* a smaller pack may fit */
        atomic_store(&t->space.refused_bytes, ((tier_pack *)at->owner)->live_bytes);
    } else if (no_room || write_failed || rc == CHRONIK_ESHUTDOWN) {
        return rc;
    } else {
        if (j->bad_stream) cnk_tier_damage_note(t, j->bad_stream);
        cnk_tier_pack_spoilt(t, at, &j->error); /* until the next start */
    }
    return 0;
}

void cnk_tier_collect_done(cnk_tier *t) {
    tier_job *j = &t->job;
    chronik_error why = j->error;
    if (j->what == JOB_CATALOG) {
        catalog_done(t);
        return;
    }
    int rc = j->old_count == 0 ? 0 : old_done(t, j);
    if (j->spreads) cnk_tier_spread_done(t, j);
    if (j->made && (rc = cnk_tier_pack_add(t, j->made)) != 0) { /* the next start finds it */
        cnk_error(&why, rc, 0, "%s: no memory to use it", j->made->path);
        cnk_pack_unref(j->made);
    }
    j->made = NULL;
    if (j->what == JOB_REWRITE) atomic_store(&t->space.copy_bytes, 0);

    tier_pack *deleted = j->code == 0 && j->what == JOB_DELETE ? j->old[0]->owner : NULL;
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
