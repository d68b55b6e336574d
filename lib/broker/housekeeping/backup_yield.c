/* A disk may stay low for good, and backups must still end. So a quick backup is never interrupted, and a slow one only once,
 * unless the need is urgent.
 *
 * The backup's own job may hang in the store, so a second job takes the files from it. */
#include "broker/housekeeping/backup_yield.h"

#include "storage/backup/release.h"
#include "storage/tier/space.h"

#define LOOK_NS UINT64_C(5000000000)
#define WAIT_NS_MAX UINT64_C(60000000000)

static void look_later(cnk_backup_yield *y) {
    if (y->shard->stopping) return;

    /* Without memory, this backup runs to its end. */
    (void)cnk_shard_deadline_set(y->shard, &y->deadline, cnk_shard_now_ns(y->shard) + LOOK_NS);
}

static int64_t release_files(chronik_job *job) {
    cnk_backup_release_files(CNK_CONTAINER(job, cnk_backup_yield, release)->backup);
    return CHRONIK_JOB_DONE;
}

static void on_released(chronik_job *job) {
    cnk_backup_yield *y = CNK_CONTAINER(job, cnk_backup_yield, release);
    y->is_releasing = false;
    cnk_shard_release(y->shard);
}

static void interrupt(cnk_backup_yield *y) {
    const chronik_io *io = y->shard->broker->io;
    atomic_store(&y->is_cancelled, true);

    y->is_releasing = true;
    y->release = (chronik_job){.loop = y->shard->loop, .step = release_files, .done = on_released};
    cnk_shard_hold(y->shard);
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_BACKGROUND, &y->release);
}

static void on_due(cnk_deadline *deadline) {
    cnk_backup_yield *y = CNK_CONTAINER(deadline, cnk_backup_yield, deadline);
    const cnk_space_need least = y->yielded_ns == 0 ? CNK_SPACE_WANTED : CNK_SPACE_URGENT;

    if (y->shard->stopping) return;

    if (!y->is_releasing && cnk_tier_space_need(y->shard->broker->options.tier) >= least)
        interrupt(y);
    else
        look_later(y);
}

bool cnk_housekeeping_backup_yield_waits(const cnk_backup_yield *y) {
    if (y->yielded_ns == 0 || cnk_shard_now_ns(y->shard) - y->yielded_ns >= WAIT_NS_MAX) return false;

    return cnk_tier_space_account(y->shard->broker->options.tier).is_reclaiming;
}

void cnk_housekeeping_backup_yield_begin(cnk_backup_yield *y, cnk_shard *shard) {
    y->shard = shard;
    y->deadline.fire = on_due;
    look_later(y);
}

bool cnk_housekeeping_backup_yield_end(cnk_backup_yield *y, int code) {
    cnk_shard_deadline_clear(y->shard, &y->deadline);
    if (code == 0) y->yielded_ns = 0;
    if (!atomic_exchange(&y->is_cancelled, false) || code != CHRONIK_ECANCELED) return false;

    if (y->yielded_ns == 0)
        cnk_shard_notice(y->shard, 0, "the backup holds deleted data whose disk space is needed, so it starts again");
    y->yielded_ns = cnk_shard_now_ns(y->shard);
    return true;
}
