/* A wrong clock could delete everything. A jump is a step of over an hour against the monotonic clock, or against the last
 * stored reading at a start. So a long stop and a suspended machine count as jumps, too.
 *
 *  - After a jump forward, the trusted time runs on from where it was. A jump back undoes that.
 *  - A jump is trusted once the clock has stayed beyond it for the grace period, also over restarts. So a program that runs
 *    once a day expires by the time of an earlier run.
 *  - A limit shorter than the grace period waits for its own length: all data from before the jump is that old then.
 *  - Every wait lasts an hour at least. While a disk is short of space, it ends after that hour.
 *
 * A new node has no earlier reading, so the nodes also compare their clocks. A node that is ahead goes by the majority's time,
 * however long that lasts, and however full a disk is.
 *
 * Scheduled records must be on time, also after a stop or a suspend. So they go by the majority's time in both directions, and
 * doubt only a jump of many days during this run.
 *
 * Shard 0 stores a reading at the start and every NOTE_NS. Where none is stored, the newest records' timestamps stand in.
 * After a jump back it syncs one at once: with the earlier reading, a start would trust a clock that is ahead again. */
#include "broker/housekeeping/clock.h"

#include <stdlib.h>

#include "broker/housekeeping/clock_file.h"
#include "broker/housekeeping/limits.h"
#include "broker/housekeeping/state.h"
#include "broker/shard/look.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/problems.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"

#define JUMP_MS INT64_C(3600000)
#define SKEW_MS INT64_C(300000) /* between nodes; less is ignored */
#define NOTE_NS UINT64_C(600000000000)

typedef struct cnk_clock {
    cnk_shard *shard;
    cnk_clock_reading last;
    uint64_t last_ns;
    bool started;
    bool shortened; /* the log has said that low disk space ends the wait */

    /* shard 0's */
    cnk_deadline deadline;
    chronik_job job;
    bool storing;
    bool must_sync;           /* the file is new, or the clock has jumped back: the next job is due, and syncs */
    bool syncs;               /* the job's, while `storing` */
    bool is_ahead;            /* of the majority, at the last survey */
    cnk_clock_reading stored; /* the job's, while `storing` */
    void (*on_reading)(cnk_shard *shard);
    struct {                      /* for schedules. All shards write these, and each would write about the same */
        _Atomic int64_t base_ms;  /* the trusted time of the majority, less the loop's clock */
        _Atomic int64_t since_ms; /* the loop's clock when the majority's time left that; 0: it has not */
        _Atomic size_t clocks;    /* that were known then */
    } trusted;
} cnk_clock;

static void on_note_due(cnk_deadline *deadline);
static void sync_soon(cnk_clock *c);

int cnk_housekeeping_clock_new(cnk_shard *shard) {
    cnk_clock *c = cnk_calloc(1, sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;

    c->shard = shard;
    c->deadline.fire = on_note_due;
    c->last.wall_ms = c->last.caught_up_ms = cnk_shard_wall_ms(shard);
    c->last_ns = cnk_shard_now_ns(shard);
    shard->housekeeping->clock = c;
    return 0;
}

void cnk_housekeeping_clock_free(cnk_shard *shard) {
    cnk_free(shard->housekeeping->clock);
    shard->housekeeping->clock = NULL;
}

static int64_t wait_ms(const cnk_clock *c, int64_t span_ms) {
    const int64_t grace_ms = c->shard->broker->options.grace_ms;
    const int64_t ms = span_ms < grace_ms ? span_ms : grace_ms;
    return ms > JUMP_MS ? ms : JUMP_MS;
}

/* Takes a new reading, which differs by step_ms from the expected one. */
static void advance(cnk_clock *c, int64_t wall_ms, int64_t step_ms) {
    cnk_clock_reading *r = &c->last;
    r->wall_ms = wall_ms;

    while (r->lag_ms > 0 && wall_ms - r->first_jump_ms >= wait_ms(c, INT64_MAX)) {
        r->lag_ms -= r->first_lag_ms;
        r->first_lag_ms = r->lag_ms;
        r->first_jump_ms = r->last_jump_ms;
    }
    if (llabs(step_ms) <= JUMP_MS) return;

    if (r->lag_ms + step_ms < -JUMP_MS) r->set_back_ms = wall_ms;

    const bool is_first = r->lag_ms == 0 || step_ms < 0;
    r->lag_ms = r->lag_ms + step_ms > JUMP_MS ? r->lag_ms + step_ms : 0;
    r->last_jump_ms = wall_ms;
    c->shortened = false;
    if (is_first) {
        r->first_lag_ms = r->lag_ms;
        r->first_jump_ms = wall_ms;
    }
    CNK_ASSERT(r->first_lag_ms <= r->lag_ms);
}

static void log_doubt(const cnk_clock *c, int code, const char *why) {
    const int64_t left_ms = c->last.last_jump_ms + wait_ms(c, INT64_MAX) - c->last.wall_ms;
    cnk_shard_notice(c->shard, code,
                     "%s. In case it is wrong, %lld minutes count for no age during the next %lld minutes. "
                     "retention.bytes still applies",
                     why, (long long)(c->last.lag_ms / 60000), (long long)((left_ms + 59999) / 60000));
}

static void log_setback(const cnk_clock *c, int64_t step_ms) {
    cnk_shard_notice(c->shard, CHRONIK_EINVAL,
                     "the clock has jumped back by %lld minutes. If it is wrong now, correct it before you write: "
                     "records with its time will expire early",
                     (long long)(-step_ms / 60000));
}

static void read_clock(cnk_clock *c) {
    const int64_t wall_ms = cnk_shard_wall_ms(c->shard);
    const uint64_t now_ns = cnk_shard_now_ns(c->shard);
    const int64_t step_ms = wall_ms - c->last.wall_ms - (int64_t)((now_ns - c->last_ns) / 1000000);

    c->last_ns = now_ns;
    if (step_ms > JUMP_MS && c->last.lag_ms > 0) { /* a jump does not use up the wait for an earlier one */
        c->last.first_jump_ms += step_ms;
        c->last.last_jump_ms += step_ms;
    }
    advance(c, wall_ms, step_ms);

    if (step_ms > JUMP_MS) log_doubt(c, CHRONIK_EINVAL, "the clock has jumped forward");
    if (step_ms >= -JUMP_MS) return;

    log_setback(c, step_ms);
    sync_soon(c);
    if (c->on_reading) c->on_reading(c->shard); /* it may sleep for a doubt that has ended now */
}

/* Returns how far the last reading is ahead of the latest time that most clocks have reached. A node that is down counts with
 * the clock that it told last. */
static int64_t skew_among(const cnk_clock *c, size_t *ret_clocks) {
    const struct cnk_cluster *cluster = cnk_shard_cluster(c->shard);
    const int64_t own_ms = c->last.wall_ms - (int64_t)(c->last_ns / 1000000);
    int32_t nodes[CNK_CLUSTER_NODES_MAX];
    int64_t bases_ms[CNK_CLUSTER_NODES_MAX + 1]; /* descending */
    size_t count = 0;

    bases_ms[count++] = own_ms;
    for (size_t i = cluster ? cnk_cluster_others(cluster, nodes) : 0; i-- > 0;) {
        const cnk_condition its = cnk_cluster_condition(cluster, nodes[i]);
        if (!its.has_clock) continue;

        const int64_t its_ms = llabs(its.clock_base_ms - own_ms) > SKEW_MS ? its.clock_base_ms : own_ms;
        size_t at = count++;
        for (; at > 0 && bases_ms[at - 1] < its_ms; at--) bases_ms[at] = bases_ms[at - 1];
        bases_ms[at] = its_ms;
    }

    *ret_clocks = count;
    return own_ms - bases_ms[count / 2];
}

static int64_t skew_ms(const cnk_clock *c) { return skew_among(c, &(size_t){0}); }

/* A jump back is followed at once, but not trusted. So its correction is no jump. */
int64_t cnk_housekeeping_clock_schedule_ms(cnk_shard *shard, int64_t *ret_doubted_ms) {
    cnk_clock *c = shard->housekeeping->clock, *first = shard->broker->shards[0].housekeeping->clock;
    read_clock(c);

    size_t clocks;
    const int64_t agreed_ms = c->last.wall_ms - skew_among(c, &clocks), loop_ms = (int64_t)(c->last_ns / 1000000);
    int64_t jump_ms = agreed_ms - loop_ms - atomic_load(&first->trusted.base_ms);
    const int64_t since_ms = atomic_load(&first->trusted.since_ms);

    /* A node that hears of more clocks learns the majority's time; nothing has jumped. */
    if (llabs(jump_ms) <= CNK_CLOCK_USUAL_LAG_MS || clocks > atomic_load(&first->trusted.clocks) ||
        (since_ms != 0 && loop_ms - since_ms >= wait_ms(c, INT64_MAX))) {
        atomic_store(&first->trusted.base_ms, agreed_ms - loop_ms);
        atomic_store(&first->trusted.since_ms, 0);
        atomic_store(&first->trusted.clocks, clocks);
        jump_ms = 0;
    } else if (since_ms == 0) {
        atomic_store(&first->trusted.since_ms, loop_ms | 1);
    }

    const int64_t doubted_ms = jump_ms > 0 ? jump_ms : 0;
    if (ret_doubted_ms) *ret_doubted_ms = doubted_ms;
    return agreed_ms - doubted_ms;
}

int64_t cnk_housekeeping_clock_judge(cnk_shard *shard, int64_t span_ms, cnk_clock_doubt *ret_doubt) {
    cnk_clock *c = shard->housekeeping->clock;
    read_clock(c);

    /* If only this node's clock has jumped, the majority's time leaves no doubt. */
    const int64_t skew = skew_ms(c), ahead_ms = skew > 0 ? skew : 0;
    const int64_t wall_ms = c->last.wall_ms - ahead_ms, lag_ms = c->last.lag_ms - ahead_ms;

    const int64_t since_ms = c->last.wall_ms - c->last.last_jump_ms, left_ms = wait_ms(c, span_ms) - since_ms;
    *ret_doubt = (cnk_clock_doubt){0, 0, c->last.last_jump_ms};
    if (lag_ms <= SKEW_MS || left_ms <= 0) return wall_ms;

    if (since_ms < JUMP_MS || !cnk_housekeeping_limits_room_is_short(shard)) {
        *ret_doubt = (cnk_clock_doubt){lag_ms, left_ms, c->last.last_jump_ms};
    } else if (!c->shortened) {
        c->shortened = true;
        cnk_shard_notice(shard, CHRONIK_ENOSPC, "disk space is low, so data expires by the clock despite its jump");
    }
    return wall_ms;
}

int64_t cnk_housekeeping_clock_trusted_ms(cnk_shard *shard, int64_t span_ms) {
    cnk_clock_doubt doubt;
    if (!shard->housekeeping->clock->started) return 0;

    const int64_t wall_ms = cnk_housekeeping_clock_judge(shard, span_ms, &doubt);
    return wall_ms - doubt.lag_ms;
}

/* If the jump back was a mistake, its correction is a jump forward, and the wait for that one makes up the rest of the span. */
bool cnk_housekeeping_clock_may_redate(const cnk_shard *shard, int64_t span_ms) {
    const cnk_clock *c = shard->housekeeping->clock;
    const int64_t since_ms = c->last.wall_ms - c->last.lag_ms - c->last.set_back_ms;
    return c->last.set_back_ms == 0 || span_ms - wait_ms(c, span_ms) <= (since_ms > 0 ? since_ms : 0);
}

/* ---- the stored reading ----------------------------------------------------------------------------------------- */

static cnk_clock_reading reading_to_store(const cnk_clock *c) {
    cnk_clock_reading r = c->last;
    const int64_t doubt_ms = r.last_jump_ms + JUMP_MS - r.wall_ms;

    r.doubt_ms = r.lag_ms > 0 && doubt_ms > 0 ? doubt_ms : 0;

    /* The next start then doubts a clock that is still ahead, before it hears any other node. */
    const int64_t undoubted_ms = skew_ms(c) - r.lag_ms;
    if (undoubted_ms > SKEW_MS) r.wall_ms -= undoubted_ms;
    return r;
}

/* Of the partitions' newest timestamps in all shards, the nearest one. -1: no record has a timestamp. */
static int64_t nearest_record_ms(const cnk_broker *broker, int64_t wall_ms) {
    int64_t nearest_ms = -1;
    cnk_partition *p;

    for (size_t i = 0; i < broker->shard_count; i++)
        for (size_t it = 0; (p = cnk_map_next(&broker->shards[i].partitions, &it)) != NULL;) {
            if (!p->replica || p->schedules) continue; /* due times say nothing about the present */

            const int64_t ms = cnk_log_max_timestamp(cnk_replica_log(p->replica), &(int64_t){0});
            if (ms > 0 && (nearest_ms < 0 || llabs(ms - wall_ms) < llabs(nearest_ms - wall_ms))) nearest_ms = ms;
        }
    return nearest_ms;
}

static void note_later(cnk_clock *c) {
    if (c->shard->stopping || c->shard->fenced || c->deadline.slot != 0) return;

    const uint64_t pause_ns = c->must_sync ? 0 : NOTE_NS;
    cnk_shard_deadline_set_reserved(c->shard, &c->deadline, cnk_shard_now_ns(c->shard) + pause_ns);
}

/* Without a deadline, either this shard stores no readings, or the end of a job sets the next one. */
static void sync_soon(cnk_clock *c) {
    c->must_sync = true;
    if (c->deadline.slot == 0) return;

    cnk_shard_deadline_clear(c->shard, &c->deadline);
    note_later(c);
}

void cnk_housekeeping_clock_start(cnk_shard *shard) {
    const cnk_broker *broker = shard->broker;
    const char *dir = broker->options.data_dir;
    cnk_clock *c = shard->housekeeping->clock;

    c->started = true;
    c->last_ns = cnk_shard_now_ns(shard);
    if (shard->index > 0) c->last = broker->shards[0].housekeeping->clock->last;
    atomic_store(&c->trusted.base_ms, cnk_shard_wall_ms(shard) - (int64_t)(c->last_ns / 1000000));
    atomic_store(&c->trusted.clocks, 1);
    if (shard->index > 0 || broker->options.retention_check_ms == 0) return;

    const int64_t wall_ms = cnk_shard_wall_ms(shard), record_ms = nearest_record_ms(broker, wall_ms);
    const bool is_stored = dir && cnk_housekeeping_clock_read(broker->io, dir, &c->last);
    if (!is_stored && record_ms >= 0) c->last.wall_ms = record_ms;

    const int64_t step_ms = wall_ms - c->last.wall_ms;
    advance(c, wall_ms, step_ms);

    const char *why = is_stored ? "the clock is over an hour ahead of the broker's last run"
                                : "the clock is over an hour ahead of the newest records";
    if (step_ms <= JUMP_MS) why = "the clock jumped before the last stop";
    if (c->last.lag_ms > 0 && record_ms >= 0)
        log_doubt(c, c->last.lag_ms > CNK_CLOCK_USUAL_LAG_MS ? CHRONIK_EINVAL : 0, why);
    if (is_stored && step_ms < -JUMP_MS) log_setback(c, step_ms);

    if (dir == NULL || cnk_broker_only_looks(broker)) return;

    /* A node without records has nothing that a wrong clock could delete. So its start does not wait for the sync. */
    const bool syncs = is_stored ? step_ms < -JUMP_MS : record_ms >= 0;
    c->must_sync = !is_stored && !syncs;
    c->stored = reading_to_store(c);
    cnk_housekeeping_clock_write(broker->io, dir, &c->stored, syncs);
    note_later(c);
}

static int64_t store_step(chronik_job *job) {
    const cnk_clock *c = CNK_CONTAINER(job, cnk_clock, job);
    const cnk_broker *broker = c->shard->broker;

    cnk_housekeeping_clock_write(broker->io, broker->options.data_dir, &c->stored, c->syncs);
    return CHRONIK_JOB_DONE;
}

static void store_done(chronik_job *job) {
    cnk_clock *c = CNK_CONTAINER(job, cnk_clock, job);

    c->storing = false;
    note_later(c);
    cnk_shard_release(c->shard);
}

static void store(cnk_clock *c) {
    const chronik_io *io = c->shard->broker->io;
    if (c->storing || c->shard->stopping || c->shard->fenced || !c->shard->broker->options.data_dir) return;

    read_clock(c);
    c->stored = reading_to_store(c);
    c->storing = true;
    c->syncs = c->must_sync;
    c->must_sync = false;

    cnk_shard_hold(c->shard);
    c->job = (chronik_job){.loop = c->shard->loop, .step = store_step, .done = store_done};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_BACKGROUND, &c->job);
}

static void on_note_due(cnk_deadline *deadline) {
    cnk_clock *c = CNK_CONTAINER(deadline, cnk_clock, deadline);

    if (c->on_reading) c->on_reading(c->shard);
    store(c);
}

void cnk_housekeeping_clock_survey(cnk_shard *first) {
    cnk_clock *c = first->housekeeping->clock;
    cnk_clock_doubt doubt;
    int64_t doubted_ms;
    (void)cnk_housekeeping_clock_judge(first, INT64_MAX, &doubt);
    (void)cnk_housekeeping_clock_schedule_ms(first, &doubted_ms);

    if (doubt.lag_ms > CNK_CLOCK_USUAL_LAG_MS)
        cnk_shard_problem(
            first, CNK_PROBLEM_CLOCK_JUMPED, "",
            "the clock is %lld days ahead of its earlier readings. Data expires by it in %lld minutes at the latest%s",
            (long long)(doubt.lag_ms / 86400000), (long long)(doubt.left_ms / 60000),
            doubted_ms > 0 ? ". Scheduled records go by the earlier time until then, or until a restart" : "");

    const int64_t skew = skew_ms(c);
    const long long minutes = (llabs(skew) + 30000) / 60000;
    if (skew != 0)
        cnk_shard_problem(first, CNK_PROBLEM_CLOCK_DIFFERS, "", "this node's clock is %lldd %lldh %lldm %s",
                          minutes / 1440, minutes / 60 % 24, minutes % 60,
                          skew > 0 ? "ahead of the majority's, so data expires by the majority's time"
                                   : "behind the majority's, so data that it stamps will expire early");

    /* A start must not come to trust a jump that has been corrected. */
    if (c->is_ahead != (skew > 0) || c->last.lag_ms < c->stored.lag_ms) store(c);
    c->is_ahead = skew > 0;
}

void cnk_housekeeping_clock_on_reading(cnk_shard *shard, void (*on_reading)(cnk_shard *shard)) {
    shard->housekeeping->clock->on_reading = on_reading;
}

int64_t cnk_housekeeping_clock_caught_up_ms(const cnk_shard *shard) {
    return shard->housekeeping->clock->last.caught_up_ms;
}

void cnk_housekeeping_clock_caught_up(cnk_shard *shard) {
    shard->housekeeping->clock->last.caught_up_ms = cnk_shard_wall_ms(shard);
    store(shard->housekeeping->clock);
}
