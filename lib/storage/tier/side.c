/* Lets one job on old packs run beside the others, so that compaction and merging hold up no conversion.
 *
 *     NONE ─► RUNS: reads old packs, writes and syncs a temporary one ─► WAITS for the tier to be idle ─► NONE: it ends as tier->job
 *
 * The result is the same as if it had run alone, before the jobs beside it:
 *  - It takes its number before they do, so their packs count as later.
 *  - Meanwhile no other job gets a live pack, and no trim, drop or eviction takes effect. So its old sections stay live.
 *  - It neither names its pack nor syncs the directory, nor writes the catalog file, until it is tier->job again.
 *
 * Owner: the home port's thread. */
#include "storage/tier/side.h"

#include "platform/io/posix.h"

static void side_set(cnk_tier *t, tier_side_state next) {
    static const tier_side_state after[] = {
        [SIDE_NONE] = SIDE_RUNS, [SIDE_RUNS] = SIDE_WAITS, [SIDE_WAITS] = SIDE_NONE};
    CNK_ASSERT(next == after[t->side.state]);
    t->side.state = next;
}

/* No pointer into the job is used again: it has not begun, or its pack is written. */
static void job_move(tier_job *to, tier_job *from) {
    *to = *from;
    *from = (tier_job){0};
    cnk_pack_list_init(&from->list);
}

/* Work that makes room on a disk that lacks it runs alone. Conversions wait for it, and with them producers. */
tier_job *cnk_tier_side_place(cnk_tier *t) {
    const tier_job *j = &t->job;
    const bool is_long = j->what == JOB_REWRITE || j->what == JOB_MAP || j->what == JOB_CLEAN;
    const bool makes_room = t->retries > 0 || cnk_tier_job_makes_room(t, j);
    if (!t->options.has_lane || !is_long || makes_room || t->side.state != SIDE_NONE) return &t->job;
    job_move(&t->side.job, &t->job);
    t->side.job.beside = true;
    side_set(t, SIDE_RUNS);
    t->side.phase = t->phase;
    cnk_tier_phase_set(t, TIER_IDLE);
    return &t->side.job;
}

void cnk_tier_side_ended(cnk_tier *t) { side_set(t, SIDE_WAITS); }

bool cnk_tier_side_finish(cnk_tier *t) {
    if (t->side.state != SIDE_WAITS || (t->phase != TIER_IDLE && t->phase != TIER_PAUSED)) return false;
    job_move(&t->job, &t->side.job);
    t->job.beside = false;
    side_set(t, SIDE_NONE);
    cnk_tier_phase_set(t, t->side.phase);
    t->worked = true;
    t->io->jobs_ops->submit(t->io->jobs, CNK_LANE_PACKS, &t->job.job);
    return true;
}

bool cnk_tier_side_uses(const cnk_tier *t, const cnk_pack *pack) {
    for (uint32_t i = 0; i < t->side.job.old_count; i++)
        if (t->side.job.old[i] == pack) return true;
    return false;
}
