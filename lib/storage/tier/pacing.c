/* Jobs keep to the WAL's pace (wal/pace.h) and to calm_bytes_per_s, with these exceptions:
 *
 *     while two sealed files wait         no limit, or the WAL would fill and producers would stop
 *     thinning out on a crowded disk      no limit
 *     while entries of another node wait  no limit, if their sender is throttled or nobody commits
 *     compaction                          only its own bytes_per_s */
#include "storage/tier/pacing.h"

static bool compacts(const tier_job *j) { return j->what == JOB_MAP || j->what == JOB_CLEAN; }
static bool hurries(const cnk_tier *t) { return atomic_load(&t->hurry); }

/* A taking waits for the job before it, so that job counts like the taking itself. */
static bool takes_freely(const cnk_tier *t) {
    return atomic_load(&t->takes_throttled) || (atomic_load(&t->takes) && !cnk_wal_busy(t->wal));
}

static bool is_paced(const tier_job *j) {
    const cnk_tier *t = j->tier;
    return !compacts(j) && !hurries(t) && !takes_freely(t) && !cnk_tier_job_makes_room(t, j);
}

static cnk_work work_of(const tier_job *j) {
    if (j->what == JOB_CONVERT) return j->may_stay ? CNK_WORK_CONVERT : CNK_WORK_KEEP_UP;
    return j->what == JOB_TAKE ? CNK_WORK_TAKE : CNK_WORK_REWRITE;
}

size_t cnk_tier_pacing_step(const tier_job *j) {
    return is_paced(j) ? cnk_wal_pace_step(j->tier->wal, work_of(j), CNK_TIER_READ_BYTES) : CNK_TIER_READ_BYTES;
}

static uint64_t wait_at(const tier_job *j, uint64_t rate, uint64_t begun_ns) {
    if (rate == 0) return 0;
    const uint64_t took = j->tier->io->jobs_ops->now_ns(j->tier->io->jobs) - begun_ns;
    const uint64_t wanted = (uint64_t)j->step_bytes * UINT64_C(1000000000) / rate;
    return wanted > took ? wanted - took : 0;
}

int64_t cnk_tier_pacing_wait(tier_job *j, uint64_t begun_ns) {
    cnk_tier *t = j->tier;
    const uint64_t bytes = j->moved_bytes;
    j->moved_bytes = 0;
    if (!is_paced(j)) {
        cnk_wal_pace_bypass(t->wal);
        return compacts(j) ? (int64_t)wait_at(j, t->round.asked->bytes_per_s, begun_ns) : 0;
    }
    const uint64_t paced = cnk_wal_pace_pay(t->wal, work_of(j), bytes);
    const uint64_t calm = j->step == STEP_COPY ? wait_at(j, t->options.calm_bytes_per_s, begun_ns) : 0;
    return (int64_t)(paced > calm ? paced : calm);
}

/* A file that may stay does so, unless all of it has been read. */
bool cnk_tier_pacing_gives_way(const tier_job *j) {
    if (!hurries(j->tier)) return false;
    if (j->what == JOB_REWRITE) return !cnk_tier_job_thins(j) || j->is_gentle;
    return j->may_stay && j->step == STEP_COPY && j->copy_next < j->copy_count;
}
