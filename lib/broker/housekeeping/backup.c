/* Copies the data directory to the object store (lib/storage/backup), a job for each copy. Shard 0 begins them.
 *
 * Owner: shard 0's thread; `backup` is the job's while one is under way. */
#include <stdio.h>
#include <time.h>

#include "broker/housekeeping/backup.h"
#include "broker/housekeeping/backup_keep.h"
#include "broker/housekeeping/backup_yield.h"
#include "broker/housekeeping/op_backup.h"
#include "broker/housekeeping/store_watch.h"
#include "broker/shard/peers.h"
#include "broker/shard/problems.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/behind.h"
#include "storage/backup/damage.h"
#include "storage/backup/kept.h"

enum { SOON_MS = 50, UNSURE_MS = 1000, PEERS_WAITS = 200 /* of SOON_MS each */ };
enum { SLACK_MS = 5000 }; /* a copy is timely if it ends within two intervals of the last one, and so much more */

struct cnk_backups {
    cnk_shard *shard;
    cnk_deadline deadline;
    chronik_job job;
    cnk_backup *backup;
    cnk_backup_yield yield;
    atomic_bool stopping;
    atomic_llong done_ms; /* when the moment was of which there is a copy; wall clock; 0: there is none */
    int64_t begun_ms;
    int code;
    unsigned peers_waits; /* that are left before the first copy */
    chronik_error error;
    cnk_store_target target;
    cnk_backup_health health; /* of the last copy */
    bool claimed;             /* the store's owner has been checked for this copy */
    bool busy;
    bool again;                                 /* somebody has asked for one of a later moment */
    char why[sizeof((chronik_error *)0)->text]; /* the last try failed; "": it did not */
    uint64_t ended_ns;                          /* of the last copy */
    uint64_t timely_ns;                         /* of the last one that has kept up with the interval */
    cnk_wal_stats begun, timely;                /* when the last copy began, and when that one did */
};

static void on_due(cnk_deadline *deadline);

int cnk_housekeeping_backup_new(cnk_broker *broker) {
    const cnk_broker_options *o = &broker->options;
    cnk_backups *c = NULL;
    if (o->store == NULL || o->backup_ms == 0 || o->tier == NULL) return 0;
    c = cnk_calloc(1, sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;

    const cnk_backup_options options = {.io = broker->io,
                                        .wal = broker->wal,
                                        .tier = o->tier,
                                        .wal_dir = o->wal_dir,
                                        .identity = o->identity,
                                        .store = o->store,
                                        .store_self = o->store_self,
                                        .directory_id = o->directory_id,
                                        .recoveries = o->recoveries,
                                        .is_cancelled = &c->yield.is_cancelled};
    if (cnk_backup_new(&options, &c->backup) != 0) {
        cnk_free(c);
        return CHRONIK_ENOMEM;
    }
    c->shard = &broker->shards[0];
    c->yield.backup = c->backup;
    c->deadline.fire = on_due;
    c->peers_waits = PEERS_WAITS;
    c->ended_ns = c->timely_ns = cnk_shard_now_ns(c->shard);
    broker->copier = c;
    /* A node of a cluster learns from the others that its directory is an older copy (controller/halt.c). */
    return o->nodes.count == 0 ? cnk_backup_behind_guard(c->backup) : 0;
}

void cnk_housekeeping_backup_free(cnk_broker *broker) {
    if (broker->copier == NULL) return;
    cnk_backup_free(broker->copier->backup);
    cnk_free(broker->copier);
    broker->copier = NULL;
}

static void due_in(cnk_backups *c, int64_t ms) {
    cnk_shard *shard = c->shard;
    if (shard->stopping || shard->fenced || c->busy || c->deadline.slot != 0) return;
    if (cnk_shard_deadline_set(shard, &c->deadline, cnk_shard_now_ns(shard) + (uint64_t)ms * UINT64_C(1000000)) != 0)
        cnk_shard_retry_later(shard);
}

/* At the first start after a recovery. The batches that leave out offsets show it, and are not committed yet. */
static void tell_topic(cnk_broker *broker, const cnk_meta_topic *topic) {
    int64_t offsets = 0, newest_ms = -1;
    char when[64] = "";
    bool leaps = false;
    struct tm utc;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const uint64_t stream = topic->partitions[i].stream;
        const cnk_partition *p = cnk_shard_partition(cnk_shard_owner(broker, stream), stream);
        const cnk_log *log = p && p->replica ? cnk_replica_log(p->replica) : NULL;
        if (!log) continue;
        leaps |= cnk_log_end(log) - cnk_log_high_watermark(log) >= CNK_OFFSET_GAP;
        offsets += cnk_log_high_watermark(log) - cnk_log_start(log);
        const int64_t ms = leaps ? cnk_log_newest_record_ms(log) : -1;
        if (ms > newest_ms) newest_ms = ms;
    }
    if (!leaps) return;
    const time_t seconds = (time_t)(newest_ms / 1000);
    if (newest_ms >= 0 && gmtime_r(&seconds, &utc))
        strftime(when, sizeof when, ", the newest record of %Y-%m-%d %H:%M:%S UTC", &utc);
    cnk_shard_notice(&broker->shards[0], 0, "recovered topic %s: %d partitions, %lld offsets%s", topic->name,
                     (int)topic->partition_count, (long long)offsets, when);
    if (topic->settings.link == CNK_TOPIC_FORWARDED)
        cnk_shard_notice(&broker->shards[0], CHRONIK_EINVAL,
                         "topic %s is forwarded from the backup's position, so the target may get records twice. Their "
                         "header chronik.origin is the same",
                         topic->name);
}

/* A new node must soon have a copy: until then its store has an owner, and nothing to recover. With segments it waits until these are
 * checked, or the copy would have all of their packs. */
static int64_t first_copy_ms(const cnk_broker *broker) {
    const int64_t ms = broker->options.backup_ms;
    return ms < SOON_MS || cnk_tier_has_segments(broker->options.tier) ? ms : SOON_MS;
}

void cnk_housekeeping_backup_tell(cnk_broker *broker) {
    const cnk_meta_image *image = broker->shards[0].image;
    for (size_t t = 0; t < image->topic_count && broker->options.recoveries > 0; t++)
        tell_topic(broker, image->by_name[t]);
}

void cnk_housekeeping_backup_start(cnk_broker *broker) {
    if (broker->copier) due_in(broker->copier, first_copy_ms(broker));
}

void cnk_housekeeping_backup_stop(cnk_broker *broker) {
    if (broker->copier) atomic_store(&broker->copier->stopping, true);
}

int64_t cnk_broker_copied_ms(const cnk_broker *broker) {
    return broker->copier ? atomic_load_explicit(&broker->copier->done_ms, memory_order_relaxed) : 0;
}

/* ---- copies ----------------------------------------------------------------------------------------------------------- */

bool cnk_broker_copy_now(cnk_broker *broker) {
    cnk_backups *c = broker->copier;
    if (c == NULL) return false;
    if (atomic_load(&c->done_ms) >
        cnk_shard_wall_ms(c->shard)) /* the clock was set back, and callers compare with it */
        atomic_store(&c->done_ms, 0);
    c->again = c->busy;
    c->why[0] = '\0';
    c->peers_waits = 0;
    if (c->busy) return true;
    cnk_shard_deadline_clear(c->shard, &c->deadline);
    on_due(&c->deadline);
    return true;
}

void cnk_housekeeping_backup_if_wanted(cnk_broker *broker) {
    cnk_backups *c = broker->copier;
    if (c == NULL || c->busy || atomic_load(&broker->backup_tries.wanted) <= atomic_load(&broker->backup_tries.ended))
        return;
    cnk_shard_deadline_clear(c->shard, &c->deadline);
    on_due(&c->deadline);
}

const char *cnk_broker_copy_failure(const cnk_broker *broker) { return broker->copier ? broker->copier->why : ""; }

bool cnk_housekeeping_backup_busy(const cnk_broker *broker) { return broker->copier && broker->copier->busy; }

static int64_t step(chronik_job *job) {
    cnk_backups *c = CNK_CONTAINER(job, cnk_backups, job);
    const cnk_nodes *nodes = c->shard->broker->nodes;
    if (atomic_load(&c->stopping)) {
        c->code = CHRONIK_ESHUTDOWN;
        cnk_backup_abandon(c->backup);
        return CHRONIK_JOB_DONE;
    }
    if (nodes && atomic_load(&nodes->lacks_data)) {
        c->code = cnk_error(&c->error, CHRONIK_ESTORAGE, 0,
                            "this node has lost synced data, so it keeps the last backup, which may have that data. "
                            "See 'chronikd cluster status'");
        cnk_backup_abandon(c->backup);
        return CHRONIK_JOB_DONE;
    }
    if (!c->claimed) {
        c->code = cnk_broker_store_claim(c->shard->broker, &c->target, &c->error);
        if (c->code) return CHRONIK_JOB_DONE;
        c->claimed = true;
    }
    c->code = cnk_backup_step(c->backup, c->begun_ms, &c->error);
    return c->code > 0 ? 0 : CHRONIK_JOB_DONE;
}

static void tell_health(cnk_backups *c) {
    const cnk_backup_health now = cnk_backup_health_of(c->backup);
    const time_t seconds = (time_t)(now.held_ms / 1000);
    char when[32], held[100] = "";
    struct tm utc;
    if (now.held_ms > 0 && gmtime_r(&seconds, &utc) && strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &utc))
        snprintf(held, sizeof held, "The store keeps the earlier backup as of %s.%03d UTC. ", when,
                 (int)(now.held_ms % 1000));

    if (now.has_missed_packs && !c->health.has_missed_packs)
        cnk_shard_notice(
            c->shard, CHRONIK_EIO,
            "the backup keeps packs that this node has lost: put them back from there. " CNK_BACKUP_SEE_DAMAGE);
    if (now.damage[0] && strcmp(now.damage, c->health.damage) != 0)
        cnk_shard_notice(c->shard, CHRONIK_EIO, "new backups may lack records: %s. %s" CNK_BACKUP_SEE_DAMAGE,
                         now.damage, held);
    if (now.repairs > c->health.repairs)
        cnk_shard_problem(c->shard, CNK_PROBLEM_BACKUP_REPAIRED, "",
                          "the object store had lost, damaged or archived objects of the backup. The node has replaced "
                          "%llu, such as %s",
                          (unsigned long long)(now.repairs - c->health.repairs), now.repaired);
    c->health = now;
}

static bool is_late(const cnk_backups *c, uint64_t since_ns) {
    const uint64_t ms = (cnk_shard_now_ns(c->shard) - since_ns) / 1000000;
    return ms > 2 * (uint64_t)c->shard->broker->options.backup_ms + SLACK_MS;
}

static void note_pace(cnk_backups *c) {
    const bool is_timely = !is_late(c, c->ended_ns);
    c->ended_ns = cnk_shard_now_ns(c->shard);
    if (!is_timely) return;

    c->timely_ns = c->ended_ns;
    c->timely = c->begun; /* it lacks what was written meanwhile */
}

/* Backups upload the log with its padding, and then its entries again in packs. */
void cnk_broker_backup_rate_survey(cnk_broker *broker, uint64_t bytes_per_s) {
    const cnk_backups *c = broker->copier;
    if (c == NULL || bytes_per_s == 0 || !is_late(c, c->timely_ns)) return;

    cnk_wal_stats now;
    cnk_wal_stats_get(broker->wal, &now);
    const uint64_t seconds = (cnk_shard_now_ns(c->shard) - c->timely_ns) / 1000000000;
    const uint64_t entries = (now.payload_bytes - c->timely.payload_bytes) / seconds;
    const uint64_t needed = (now.bytes_written - c->timely.bytes_written) / seconds + entries;
    if (needed <= bytes_per_s) return;

    cnk_shard_problem(c->shard, CNK_PROBLEM_BACKUP_THROTTLED, "",
                      "backups need %llu KB/s, but uploads are limited to %llu KB/s. The node writes %llu KB/s in %llu "
                      "fsyncs a second, and each fsync costs at least 4 KiB",
                      (unsigned long long)needed / 1000, (unsigned long long)bytes_per_s / 1000,
                      (unsigned long long)entries / 1000,
                      (unsigned long long)((now.syncs - c->timely.syncs) / seconds));
}

static void done(chronik_job *job) {
    cnk_backups *c = CNK_CONTAINER(job, cnk_backups, job);
    cnk_shard *shard = c->shard;
    const bool has_yielded = cnk_housekeeping_backup_yield_end(&c->yield, c->code);
    const bool hurry =
        has_yielded || (c->code == CHRONIK_EAGAIN && !c->error.text[0]); /* it was no moment for a copy */
    c->why[0] = '\0';
    if (c->code < 0 && !hurry)
        snprintf(c->why, sizeof c->why, "%s", c->error.text[0] ? c->error.text : chronik_strerror(c->code));
    if (c->why[0] && !shard->stopping) cnk_tier_upload_failed(shard->broker->options.tier);
    /* Records that this node acknowledged from now on would be lost. */
    if (c->code == CHRONIK_EFENCED && !shard->stopping) cnk_wal_fence(shard->broker->wal, &c->error);
    if (c->code == 0) {
        if (c->begun_ms <= cnk_shard_wall_ms(shard)) atomic_store(&c->done_ms, c->begun_ms);
        cnk_shard_problem_clear(shard, CNK_PROBLEM_BACKUP_FAILING, "");
        cnk_shard_problem_clear(shard, CNK_PROBLEM_BACKUP_STORE_FULL, "");
        tell_health(c);
        note_pace(c);
    } else if (!hurry && !shard->stopping) {
        cnk_shard_problem(shard, CNK_PROBLEM_BACKUP_FAILING, "",
                          "the backup of the data directory to the object store failed: %s%s", c->why,
                          c->code == CHRONIK_ENOSPC ? ". See backup-store-full first" : "");
        if (c->code == CHRONIK_ENOSPC)
            cnk_shard_problem(shard, CNK_PROBLEM_BACKUP_STORE_FULL, "",
                              "the object store has no space for a new backup beside the last one and the kept ones");
    }
    c->busy = false;
    if (!hurry) atomic_store(&shard->broker->backup_tries.ended, atomic_load(&shard->broker->backup_tries.begun));
    const int64_t ms = shard->broker->options.backup_ms;
    const bool soon = (hurry || c->again) && ms > SOON_MS;
    c->again &= hurry;
    due_in(c, !soon ? ms : c->target.unsure ? UNSURE_MS : SOON_MS);
    cnk_shard_release(shard);
}

/* The period is the delay of deletions in the store: an hour, and less in simulations. */
static void set_plan(cnk_backups *c) {
    const int64_t hour_ms = c->shard->broker->options.store_delete_ms;
    const cnk_backup_plan plan = {.period_ms = hour_ms > 0 ? hour_ms : 1,
                                  .keep_ms = cnk_housekeeping_backup_keep_ms(c->shard)};
    cnk_backup_plan_set(c->backup, &plan);
}

/* A node that is unsure of its store waits for the metadata. */
static void on_due(cnk_deadline *deadline) {
    cnk_backups *c = CNK_CONTAINER(deadline, cnk_backups, deadline);
    const chronik_io *io = c->shard->broker->io;
    if (c->shard->stopping || c->shard->fenced) return;
    if (c->shard->nodes && !c->shard->nodes->confirmed && c->peers_waits > 0) {
        c->peers_waits--; /* the other nodes may know that this directory is an older copy */
        due_in(c, SOON_MS);
        return;
    }
    c->target = cnk_shard_store_target(c->shard);
    if (cnk_uuid_is_zero(&c->target.cluster_id) || c->target.unsure) {
        due_in(c, SOON_MS);
        return;
    }
    if (cnk_housekeeping_backup_yield_waits(&c->yield)) {
        due_in(c, UNSURE_MS);
        return;
    }
    cnk_housekeeping_backup_yield_begin(&c->yield, c->shard);
    c->claimed = false;
    set_plan(c);
    atomic_fetch_add(&c->shard->broker->backup_tries.begun, 1);
    c->begun_ms = cnk_shard_wall_ms(c->shard);
    cnk_wal_stats_get(c->shard->broker->wal, &c->begun);
    c->error = (chronik_error)CHRONIK_ERROR_INIT;
    c->job = (chronik_job){.loop = c->shard->loop, .step = step, .done = done};
    c->busy = true;
    cnk_shard_hold(c->shard);
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &c->job);
}
