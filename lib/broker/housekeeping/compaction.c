/* Chooses the partition to compact next, among topics whose cleanup.policy has `compact`. tier/compact.c does the work.
 *
 *   due ──► how much of each partition is not compacted yet? ──► the one with the largest share ──► a round ──► due
 *
 * Rules
 *  - As in Kafka, a partition is due when its share of data that is not compacted exceeds min.cleanable.dirty.ratio, or
 *    when that data is older than max.compaction.lag.ms. Partitions with such old data come first.
 *  - A partition without new records is due when its tombstones are, or when a wrong clock may have set their times.
 *  - A tombstone at the last offset stays until a record follows, as in Kafka's active segment: loaders of tables wait for the
 *    record there. It still goes on time where somebody has set its deadline, or asks for a compaction or an erasure.
 *  - Only packs are compacted. So the WAL's open file is sealed where Kafka would roll a segment and then compact it: by
 *    max.compaction.lag.ms, segment.ms or segment.bytes. A shard seals once in log.cleaner.backoff.ms at most.
 *  - Records in the object store, from before the topic was compacted, stay as they are. The log says so.
 *  - Records younger than min.compaction.lag.ms stay as they are.
 *  - In a cluster each replica is compacted by its own node, once no member lacks what is in its packs.
 *  - Nothing is compacted that another node would keep (limits.c), or that has a grace (grace.c). A request skips the grace.
 *  - Rounds begin only in the hours of log.cleaner.hours.
 *
 * cnk_housekeeping_compaction_now seals the open file of the WAL. Then every partition has its turn, at any hour. A
 * follower must first hear from its leader that no member lacks the packs; the request waits SPARED_LOOKS for that.
 * A replica may hear of a commit only after the seal. The request waits as long for such records, and seals again.
 *
 * Tombstones of coordinators: a start loads a coordinator from a snapshot in one of the last two checkpoints, and then
 * from the log after it. So tombstones after that snapshot stay in the topic, however old they are. Without them a
 * deleted group would come back.
 *
 * Owner: the shard's thread. The round belongs to the tier until `done`. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/controller/catch_up.h"
#include "broker/controller/snapshot_send.h"
#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/compaction.h"
#include "broker/housekeeping/expiry_log.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/limits.h"
#include "broker/housekeeping/op_compaction.h"
#include "broker/housekeeping/state.h"
#include "broker/request/coordinators.h"
#include "broker/request/link_events.h"
#include "broker/shard/configs.h"
#include "broker/shard/damage.h"
#include "broker/shard/gap_at_end.h"
#include "broker/shard/publish.h"
#include "platform/base/ascii.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "broker/shard/problems.h"

#define WAIT_MS 50u          /* between looks, while sealed files become packs */
#define SPARED_LOOKS 100u    /* of WAIT_MS each */
#define SEAL_AGE_MS 1000u    /* no younger file of the WAL is sealed for a topic */
#define FAILED_MS 60000      /* until a partition that could not be compacted is looked at again */
#define YOUNG_MS_MAX 3600000 /* likewise where all that is left was too young */
#define HOUR_MS INT64_C(3600000)

struct cnk_compactor {
    cnk_shard *shard;
    cnk_deadline deadline;
    cnk_tier_compaction round;
    cnk_log_span *aborted; /* the round's */
    int64_t round_lag_ms;
    bool busy;
    _Atomic uint32_t asked, done; /* calls for all at once; so many are done */
    uint32_t sealed;              /* for so many of them the log has been told to seal its file */
    uint32_t round_for;           /* `sealed`, when the round began */
    atomic_bool posted;
    chronik_post post;
    double dirtiest;             /* of the last look */
    uint32_t due_file;           /* likewise: the WAL's newest file with records that are due; 0: none */
    bool spared;                 /* likewise: a due partition was left alone, since a member may lack its packs */
    unsigned spared_looks;       /* that the request has waited for such partitions */
    unsigned pack_looks;         /* that the request has had at records which are not in packs */
    int64_t looked_ms;           /* the time of that look */
    uint64_t seal_from_ns;       /* no file is sealed before */
    bool is_idle, has_compacted; /* since a catch-up began: a look has found nothing due; a round has ended */
    uint64_t pause_ms;           /* until the next look. It is short after a seal, and doubles up to the backoff */
};

static void on_due(cnk_deadline *deadline);
static void on_done(cnk_tier_compaction *round);
static void begin_all(chronik_post *post);

int cnk_housekeeping_compaction_new(cnk_shard *shard) {
    shard->housekeeping->compactor = cnk_calloc(1, sizeof *shard->housekeeping->compactor);
    if (shard->housekeeping->compactor == NULL) return CHRONIK_ENOMEM;
    shard->housekeeping->compactor->shard = shard;
    shard->housekeeping->compactor->deadline.fire = on_due;
    shard->housekeeping->compactor->post.run = begin_all;
    return 0;
}

void cnk_housekeeping_compaction_free(cnk_shard *shard) {
    if (shard->housekeeping->compactor) cnk_free(shard->housekeeping->compactor->aborted);
    cnk_free(shard->housekeeping->compactor);
    shard->housekeeping->compactor = NULL;
}

static void due_in(cnk_compactor *c, uint64_t ms) {
    cnk_shard *shard = c->shard;
    const cnk_broker_options *o = &shard->broker->options;
    if (shard->stopping || shard->fenced || c->busy || !o->compaction || o->tier == NULL) return;
    const uint64_t at = cnk_shard_now_ns(shard) + ms * UINT64_C(1000000);
    if (c->deadline.slot != 0 && c->deadline.at_ns <= at) return;
    if (c->deadline.slot != 0) cnk_shard_deadline_clear(shard, &c->deadline);
    cnk_shard_deadline_set_reserved(shard, &c->deadline, at);
}

static uint64_t backoff_ms(const cnk_shard *shard) {
    const int64_t ms = cnk_shard_option(shard, "log.cleaner.backoff.ms", shard->broker->options.compaction_backoff_ms);
    if (ms > INT64_MAX / 1000000) return INT64_MAX / 1000000; /* deadlines are nanoseconds */
    return ms > 0 ? (uint64_t)ms : 1;
}

void cnk_housekeeping_compaction_start(cnk_shard *shard) {
    shard->housekeeping->compactor->looked_ms = cnk_shard_wall_ms(shard);
    shard->housekeeping->compactor->pause_ms = UINT64_MAX;
    due_in(shard->housekeeping->compactor, backoff_ms(shard));
}

void cnk_housekeeping_compaction_catch_up(cnk_shard *shard) {
    cnk_compactor *c = shard->housekeeping->compactor;

    due_in(c, 0);
    c->is_idle = !c->busy && c->deadline.slot == 0;
    c->has_compacted = false;
}

bool cnk_housekeeping_compaction_is_behind(const cnk_shard *shard, bool after_first) {
    const cnk_compactor *c = shard->housekeeping->compactor;
    return !c->is_idle && (after_first || !c->has_compacted);
}

/* ---- whose turn it is ------------------------------------------------------------------------------------------- */

typedef struct candidate {
    cnk_partition *p;
    const cnk_meta_topic *topic;
    double ratio;
    int64_t end;
    cnk_limit_verdict lag, tombstones;
    bool redates;
} candidate;

/* In the object store older records may have their keys, from before the topic was compacted. */
static int64_t tombstones_end(const cnk_partition *p) {
    return p->manifest && p->manifest->count > 0 ? 0 : cnk_request_coordinator_tombstones_end(p);
}

/* Returns the partition's end if a tombstone just before it must stay, or 0. The last record of a view has its checkpoint. */
static int64_t spared_end(const cnk_compactor *c, const cnk_meta_topic *topic, const cnk_partition *p) {
    const bool is_asked =
        c->sealed != c->done || p->housekeeping->compaction.is_erasing || topic->settings.has_tombstone_deadline;
    if (!topic->settings.view && (is_asked || topic->internal)) return 0;

    return cnk_log_high_watermark(cnk_replica_log(p->replica));
}

/* Records stay as they are until their transaction has ended, and until their link has forwarded them (L13). */
static int64_t cleanable_end(const cnk_partition *p) {
    const int64_t stable = cnk_log_last_stable(cnk_replica_log(p->replica)), held = cnk_request_link_held(p);
    return held < stable ? held : stable;
}

static double ratio_of(uint64_t dirty_bytes, uint64_t clean_bytes) {
    return dirty_bytes > 0 ? (double)dirty_bytes / (double)(dirty_bytes + clean_bytes) : 0;
}

/* The age of the partition's oldest record in the WAL. It came since the last look, whatever its producer's clock says. */
static int64_t age_ms_of(const cnk_compactor *c, cnk_partition *p, const cnk_wal_place *oldest, int64_t now_ms) {
    if (p->housekeeping->compaction.file_seq != oldest->file_seq) {
        const int64_t stamp_ms = oldest->entry.max_timestamp;
        p->housekeeping->compaction.file_seq = oldest->file_seq;
        p->housekeeping->compaction.since_ms = stamp_ms > c->looked_ms ? stamp_ms : c->looked_ms;
    }
    if (p->housekeeping->compaction.since_ms > now_ms) p->housekeeping->compaction.since_ms = now_ms;
    return now_ms - p->housekeeping->compaction.since_ms;
}

/* Notes the WAL's file if the partition's records in it are due for compaction. */
static void look_at_wal(cnk_compactor *c, const cnk_topic_settings *s, cnk_partition *p, const cnk_tier_dirt *dirt,
                        int64_t now_ms) {
    const cnk_wal_stream *stream = cnk_replica_stream(p->replica);
    const cnk_log *log = cnk_replica_log(p->replica);
    cnk_wal_place oldest;
    if (cnk_wal_find_offset(stream, cnk_log_cold_end(log), &oldest) != 0 || oldest.file_seq == 0) return;
    const int64_t age_ms = age_ms_of(c, p, &oldest, now_ms);
    if (age_ms < s->lag_min_ms || oldest.entry.base_offset >= cleanable_end(p)) return;
    const uint64_t bytes = cnk_wal_stream_data_bytes(stream);
    const bool rolls = age_ms >= s->segment_ms || (int64_t)bytes > s->segment_bytes;
    const bool dirty = ratio_of(dirt->dirty_bytes + bytes, dirt->clean_bytes) > s->dirty_ratio;
    if ((age_ms >= s->lag_max_ms || (rolls && dirty)) && oldest.file_seq > c->due_file) c->due_file = oldest.file_seq;
}

/* New records came after the newest compacted one. If that is stamped in the future, they may be of any age. */
static bool is_late(const cnk_topic_settings *s, const cnk_tier_dirt *dirt, int64_t now_ms) {
    return s->lag_max_ms < INT64_MAX && (dirt->clean_ms <= now_ms - s->lag_max_ms || dirt->clean_ms > now_ms);
}

static bool has_old_tombstones(const cnk_compactor *c, const cnk_meta_topic *topic, const cnk_partition *p,
                               const cnk_tier_dirt *dirt, int64_t now_ms) {
    if (dirt->has_spared && dirt->tombstones_end == spared_end(c, topic, p)) return false;

    return dirt->tombstones_end > 0 && dirt->tombstones_ms <= now_ms && dirt->tombstones_end <= tombstones_end(p);
}

/* A clock that was ahead has dated the tombstones, or their retention has been lowered. */
static bool has_late_date(const cnk_partition *p, const cnk_tier_dirt *dirt, const cnk_limit_verdict *dead,
                          int64_t now_ms) {
    if (dead->limit < 0 || dirt->tombstones_end == 0) return false;

    const cnk_tier_compaction round = {.now_ms = dead->now_ms, .wall_ms = now_ms, .delete_retention_ms = dead->limit};
    return dirt->tombstones_ms - HOUR_MS > cnk_tier_latest_horizon_ms(&round) &&
           cnk_housekeeping_clock_may_redate(p->shard, dead->limit);
}

static bool is_led(const cnk_partition *p) {
    if (!cnk_partition_has_replica(p)) return false;
    return cnk_replica_leader(p->replica) >= 0 && cnk_replica_role_of(p->replica) != CNK_ROLE_ELECTED;
}

/* Logs a wait once, if it spares so many items. */
static void warn(cnk_partition *p, const cnk_meta_topic *topic, cnk_limit which, const cnk_limit_verdict *v,
                 int64_t count) {
    const uint8_t bit = (uint8_t)(1u << which);
    if (v->cause == CNK_HOLD_NONE) p->housekeeping->compaction.warned &= (uint8_t)~bit;
    if (v->cause == CNK_HOLD_NONE || (p->housekeeping->compaction.warned & bit) || count <= 0 || topic->internal)
        return;

    p->housekeeping->compaction.warned |= bit;
    cnk_housekeeping_expiry_log_held(p->shard, which, topic, (uint64_t)count, v);
}

static void warn_of_lag(cnk_partition *p, const cnk_meta_topic *topic, const cnk_limit_verdict *lag) {
    const cnk_log *log = cnk_replica_log(p->replica);
    warn(p, topic, CNK_LIMIT_LAG, lag, cnk_log_end(log) - cnk_log_start(log));
}

unsigned cnk_housekeeping_compaction_waits(const cnk_partition *p) { return p->housekeeping->compaction.warned; }

void cnk_housekeeping_compaction_warn(cnk_shard *shard, const cnk_meta_topic *topic) {
    const cnk_topic_settings s = cnk_housekeeping_limits_agreed(shard, topic);

    for (int32_t i = 0; i < topic->partition_count && !topic->deleted; i++) {
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        if (!cnk_partition_has_replica(p)) continue;

        const cnk_limit_verdict lag = cnk_housekeeping_grace_of_partition(p, topic, &s, CNK_LIMIT_LAG);
        p->housekeeping->compaction.warned = 0;
        warn_of_lag(p, topic, &lag);
    }
}

static cnk_limit_verdict judge(const cnk_compactor *c, const cnk_partition *p, const cnk_meta_topic *topic,
                               const cnk_topic_settings *s, cnk_limit which) {
    if (c->sealed == c->done) return cnk_housekeeping_grace_of_partition(p, topic, s, which);
    return cnk_housekeeping_grace_waived(c->shard, which == CNK_LIMIT_LAG ? s->lag_min_ms : s->delete_retention_ms);
}

static void look(cnk_compactor *c, const cnk_meta_topic *topic, const cnk_topic_settings *s, cnk_partition *p,
                 int64_t now_ms, candidate *best) {
    if (!is_led(p) || !s->compact) return;

    const cnk_limit_verdict lag = judge(c, p, topic, s, CNK_LIMIT_LAG),
                            dead = judge(c, p, topic, s, CNK_LIMIT_TOMBSTONES);
    if (c->sealed == c->done) warn_of_lag(p, topic, &lag);
    if (lag.limit < 0) return;

    const cnk_log *log = cnk_replica_log(p->replica);
    const int64_t stable = cleanable_end(p), cold = cnk_log_cold_end(log), end = cold < stable ? cold : stable;
    const cnk_tier_dirt dirt = cnk_replica_dirt(p->replica, end);
    look_at_wal(c, s, p, &dirt, now_ms);
    double ratio = dirt.clean_to < end ? ratio_of(dirt.dirty_bytes, dirt.clean_bytes) : 0;
    const bool tombstones = dead.limit >= 0 && has_old_tombstones(c, topic, p, &dirt, dead.now_ms);
    warn(p, topic, CNK_LIMIT_TOMBSTONES, &dead, !tombstones && has_old_tombstones(c, topic, p, &dirt, now_ms));
    p->housekeeping->compaction.is_erasing &= tombstones;

    const bool redates = has_late_date(p, &dirt, &dead, now_ms), for_tombstones = tombstones || redates;
    if (ratio <= 0 && !for_tombstones) return;
    if (ratio > c->dirtiest) c->dirtiest = ratio;
    const bool all = c->sealed != c->done, late = ratio > 0 && is_late(s, &dirt, now_ms);
    const bool due = ratio > s->dirty_ratio || late ||
                     (for_tombstones && now_ms - p->housekeeping->compaction.round_ms >= (int64_t)backoff_ms(c->shard));
    if (p->housekeeping->compaction.round_ms > now_ms)
        p->housekeeping->compaction.round_ms = p->housekeeping->compaction.from_ms = 0; /* the clock was set back */

    const bool waits =
        all ? p->housekeeping->compaction.done_for == c->sealed : now_ms < p->housekeeping->compaction.from_ms || !due;
    if (waits && !p->housekeeping->compaction.is_erasing) return;
    if (cnk_controller_catch_up_check_need(p)) {
        c->spared = true;
        return;
    }
    if (late) ratio += 1;
    if (p->housekeeping->compaction.is_erasing) ratio += 2;
    if (best->p == NULL || ratio > best->ratio) *best = (candidate){p, topic, ratio, end, lag, dead, redates};
}

static void look_at_topic(cnk_compactor *c, const cnk_meta_topic *topic, int64_t now_ms, candidate *best) {
    cnk_topic_settings settings = cnk_housekeeping_limits_agreed(c->shard, topic);
    if (c->sealed == c->done) cnk_housekeeping_limits_spare_untold(c->shard, topic, &settings);

    for (int32_t i = 0; i < topic->partition_count; i++)
        look(c, topic, &settings, cnk_shard_partition(c->shard, topic->partitions[i].stream), now_ms, best);
}

static candidate choose(cnk_compactor *c, int64_t now_ms) {
    const cnk_meta_image *image = c->shard->image;
    candidate best = {.p = NULL};
    c->dirtiest = 0;
    c->due_file = 0;
    c->spared = false;
    for (size_t t = 0; t < image->held_count; t++) {
        const cnk_meta_topic *topic = image->by_id[t];
        if (!topic->settings.compact || topic->deleted) continue;
        look_at_topic(c, topic, now_ms, &best);
    }
    c->looked_ms = now_ms;
    return best;
}

/* "22-6": from ten at night to six in the morning, UTC. Empty: always. */
static bool in_hours(const char *hours, int64_t now_ms) {
    unsigned from = 0, to = 0;
    const unsigned hour = (unsigned)(now_ms / HOUR_MS % 24);
    if (hours == NULL || sscanf(hours, "%u-%u", &from, &to) != 2) return true;
    return from < to ? hour >= from && hour < to : hour >= from || hour < to;
}

static const char *option_text(const cnk_shard *shard, const char *name) {
    return cnk_meta_broker_value(shard->image, cnk_publisher_meta_options(shard->broker->publisher), name);
}

/* Only packs are compacted: segments in the object store keep their aborted records. The tier is asked, since a round may have been at an
 * earlier replica of the partition. */
void cnk_housekeeping_compaction_forget_aborted(const cnk_partition *p) {
    const cnk_manifest *m = p->manifest;
    const int64_t from = m && m->count > 0 ? m->segments[m->count - 1].segment.section.end_offset : 0;
    cnk_log_cleaned(cnk_replica_log(p->replica), from, cnk_replica_dirt(p->replica, 0).clean_to);
}

/* ---- rounds ----------------------------------------------------------------------------------------------------- */

static uint64_t keys_bytes(const cnk_shard *shard) {
    const cnk_broker_options *o = &shard->broker->options;
    const int64_t bytes = cnk_shard_option(shard, "log.cleaner.dedupe.buffer.size", o->compaction_keys_bytes);
    return bytes > 0 ? (uint64_t)bytes : 0;
}

static uint64_t bytes_per_s(const cnk_shard *shard) {
    const char *text = option_text(shard, "log.cleaner.io.max.bytes.per.second");
    const double rate = text ? strtod(text, NULL) : 0;
    return rate >= 1 && rate < 1e15 ? (uint64_t)rate : 0;
}

/* The topic's own options bound a round, whatever the other nodes and the grace period have made of them. */
static void assert_bounds(const candidate *chosen, const cnk_tier_compaction *round) {
    const cnk_topic_settings *own = &chosen->topic->settings;
    const cnk_partition *p = chosen->p;

    CNK_ASSERT(own->compact && !chosen->topic->deleted);
    CNK_ASSERT(round->end <= cnk_log_last_stable(cnk_replica_log(p->replica)));
    CNK_ASSERT(round->end <= cnk_request_link_held(p)); /* L13 */
    CNK_ASSERT(own->lag_min_ms <= 0 || round->young_ms <= chosen->lag.now_ms - own->lag_min_ms);
    CNK_ASSERT(round->tombstones_end == 0 || round->delete_retention_ms >= own->delete_retention_ms);
    CNK_ASSERT(round->tombstones_end == 0 || p->manifest == NULL || p->manifest->count == 0);
}

static void begin(cnk_compactor *c, const candidate *chosen, int64_t now_ms) {
    const cnk_limit_verdict *lag = &chosen->lag, *dead = &chosen->tombstones;
    size_t aborted = 0;
    if (cnk_log_spans(cnk_replica_log(chosen->p->replica), chosen->end, &c->aborted, &aborted) != 0) {
        due_in(c, backoff_ms(c->shard));
        return;
    }
    c->round = (cnk_tier_compaction){.stream = chosen->p->stream,
                                     .end = chosen->end,
                                     .young_ms = lag->limit > 0 ? lag->now_ms - lag->limit : INT64_MAX,
                                     .now_ms = dead->now_ms,
                                     .wall_ms = now_ms,
                                     .delete_retention_ms = dead->limit >= 0 ? dead->limit : dead->rule,
                                     .corrects_times = chosen->redates,
                                     .tombstones_end = dead->limit >= 0 ? tombstones_end(chosen->p) : 0,
                                     .spared_end = spared_end(c, chosen->topic, chosen->p),
                                     .aborted = c->aborted,
                                     .aborted_count = aborted,
                                     .keys_bytes = keys_bytes(c->shard),
                                     .bytes_per_s = bytes_per_s(c->shard),
                                     .done = on_done};
    assert_bounds(chosen, &c->round);

    c->busy = true;
    c->round_lag_ms = lag->limit;
    c->shard->compacting = CNK_STREAM_GROUP(c->round.stream);
    cnk_controller_snapshot_overtake(chosen->p);
    c->round_for = c->sealed;
    cnk_shard_hold(c->shard);
    cnk_replica_compact(chosen->p->replica, &c->round);
}

/* A file goes from the log to the tier, so they are asked in this order. */
static bool files_wait(const cnk_broker *broker) {
    cnk_tier_stats tier;
    if (cnk_wal_sealing(broker->wal)) return true;
    cnk_tier_stats_get(broker->options.tier, &tier);
    return tier.files_waiting > 0;
}

/* Whether records from before the request's first look are still in the WAL. Seals again once they are committed. */
static bool wait_for_records(cnk_compactor *c) {
    if (c->shard->nodes == NULL || c->pack_looks == SPARED_LOOKS) return false;
    const cnk_meta_image *image = c->shard->image;
    bool waiting = false, committed = false;
    for (size_t t = 0; t < image->held_count; t++) {
        const cnk_meta_topic *topic = image->by_id[t];
        for (int32_t i = 0; topic->settings.compact && !topic->deleted && i < topic->partition_count; i++) {
            cnk_partition *p = cnk_shard_partition(c->shard, topic->partitions[i].stream);
            if (!is_led(p)) continue;
            const cnk_log *log = cnk_replica_log(p->replica);
            if (c->pack_looks == 0) p->housekeeping->compaction.asked_end = cnk_log_end(log);
            cnk_wal_place oldest;
            if (cnk_wal_find_offset(cnk_replica_stream(p->replica), cnk_log_cold_end(log), &oldest) != 0) continue;
            if (oldest.entry.base_offset >= p->housekeeping->compaction.asked_end) continue;
            waiting = true;
            committed |= oldest.entry.base_offset < cnk_log_high_watermark(log);
        }
    }
    c->pack_looks = waiting ? c->pack_looks + 1 : SPARED_LOOKS;
    if (committed) cnk_wal_seal(cnk_replica_shard_port(c->shard->replicas));
    return waiting;
}

static void seal_due_file(cnk_compactor *c) {
    const uint64_t now_ns = cnk_shard_now_ns(c->shard);
    if (c->due_file == 0 || now_ns < c->seal_from_ns) return;
    if (cnk_wal_seal_file(c->shard->broker->wal, c->due_file, SEAL_AGE_MS))
        c->seal_from_ns = now_ns + backoff_ms(c->shard) * UINT64_C(1000000);
    c->pause_ms = SEAL_AGE_MS / 4;
}

static void look_later(cnk_compactor *c) {
    const uint64_t now_ns = cnk_shard_now_ns(c->shard), backoff = backoff_ms(c->shard);
    due_in(c, c->pause_ms < backoff ? c->pause_ms : backoff);
    if (c->seal_from_ns > now_ns) due_in(c, (c->seal_from_ns - now_ns) / 1000000 + 1);
    c->pause_ms = c->pause_ms < backoff ? c->pause_ms * 2 : UINT64_MAX;
}

static void on_due(cnk_deadline *deadline) {
    cnk_compactor *c = CNK_CONTAINER(deadline, cnk_compactor, deadline);
    cnk_shard *shard = c->shard;
    const int64_t now_ms = cnk_shard_wall_ms(shard);
    if (c->busy || shard->stopping || shard->fenced) return;
    if (c->sealed != c->done && (files_wait(shard->broker) || wait_for_records(c))) {
        due_in(c, WAIT_MS);
        return;
    }
    const candidate chosen = choose(c, now_ms);
    cnk_counter_add(&shard->housekeeping->stats.dirty_permille,
                    (uint64_t)(c->dirtiest * 1000) - cnk_counter_get(&shard->housekeeping->stats.dirty_permille));
    const bool allowed = in_hours(option_text(shard, "log.cleaner.hours"), now_ms);
    if (allowed) seal_due_file(c);
    if (chosen.p && (c->sealed != c->done || allowed || chosen.p->housekeeping->compaction.is_erasing)) {
        begin(c, &chosen, now_ms);
        return;
    }
    if (c->sealed != c->done && c->spared && c->spared_looks++ < SPARED_LOOKS) {
        due_in(c, WAIT_MS);
        return;
    }
    c->done = c->sealed;
    c->is_idle = true;
    look_later(c);
}

static void report_round(cnk_partition *p, const cnk_meta_topic *topic, const cnk_tier_compaction *round) {
    if (round->code != 0)
        cnk_shard_problem(p->shard, CNK_PROBLEM_COMPACTION_FAILING, topic->name,
                          "partition %d of topic %s cannot be compacted: %s", (int)p->number, topic->name,
                          round->error.text[0] ? round->error.text : chronik_strerror(round->code));
    else if (p->housekeeping->compaction.has_failed)
        cnk_shard_problem_clear(p->shard, CNK_PROBLEM_COMPACTION_FAILING, topic->name);

    p->housekeeping->compaction.has_failed = round->code != 0;
}

static void on_done(cnk_tier_compaction *round) {
    cnk_compactor *c = CNK_CONTAINER(round, cnk_compactor, round);
    cnk_shard *shard = c->shard;
    cnk_partition *p = cnk_shard_partition(shard, CNK_STREAM_GROUP(round->stream));
    const cnk_meta_topic *topic = p ? cnk_meta_topic_by_id(shard->image, &p->topic_id) : NULL;
    c->busy = false;
    c->has_compacted = true;
    c->shard->compacting = 0;
    cnk_free(c->aborted);
    c->aborted = NULL;
    if (p) p->housekeeping->compaction.is_erasing = false;
    if (p && p->replica) cnk_housekeeping_compaction_forget_aborted(p);
    if (p && p->replica && round->code == 0 && round->removed_to == cnk_log_high_watermark(cnk_replica_log(p->replica)))
        cnk_shard_gap_at_end_found(p);
    if (topic)
        cnk_housekeeping_expiry_log_gone(shard, CNK_LIMIT_LAG, cnk_text_of(topic->internal ? "" : topic->name),
                                         round->removed_records);
    cnk_shard_release(shard);
    if (shard->stopping || shard->fenced) return;
    if (topic && !round->more) {
        const int64_t young_ms = c->round_lag_ms / 16;
        p->housekeeping->compaction.done_for = c->round_for;
        p->housekeeping->compaction.round_ms = c->looked_ms;
        p->housekeeping->compaction.from_ms = c->looked_ms + (young_ms < YOUNG_MS_MAX ? young_ms : YOUNG_MS_MAX);
        if (round->code) p->housekeeping->compaction.from_ms = c->looked_ms + FAILED_MS;
    }
    if (topic && round->code == CHRONIK_ECORRUPT) cnk_shard_damage_found(shard->broker, p->stream);
    if (topic && round->code != CHRONIK_ESHUTDOWN) report_round(p, topic, round);
    due_in(c, 0);
}

bool cnk_housekeeping_compaction_erase_spared(cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_tier_dirt dirt = cnk_replica_dirt(p->replica, 0);
    const bool has_key = dirt.has_spared && dirt.tombstones_end > cnk_log_start(cnk_replica_log(p->replica));
    if (!has_key || !topic->settings.compact || topic->settings.view || !p->shard->broker->options.compaction)
        return false;

    p->housekeeping->compaction.is_erasing = true;
    due_in(p->shard->housekeeping->compactor, 0);
    return true;
}

/* ---- all at once ------------------------------------------------------------------------------------------------ */

void cnk_housekeeping_compaction_now(cnk_shard *shard) {
    cnk_compactor *c = shard->housekeeping->compactor;
    atomic_fetch_add(&c->asked, 1);
    if (atomic_exchange(&c->posted, true)) return;
    cnk_shard_hold(shard);
    shard->loop->ops->post(shard->loop->self, &c->post);
}

static void begin_all(chronik_post *post) {
    cnk_compactor *c = CNK_CONTAINER(post, cnk_compactor, post);
    cnk_shard *shard = c->shard;
    atomic_store(&c->posted, false);
    cnk_shard_release(shard);
    if (shard->stopping) return;
    c->sealed = c->asked;
    c->spared_looks = c->pack_looks = 0;
    cnk_wal_seal(cnk_replica_shard_port(shard->replicas));
    due_in(c, WAIT_MS);
}

bool cnk_housekeeping_compaction_is_done(const cnk_shard *shard) {
    const cnk_compactor *c = shard->housekeeping->compactor;
    return atomic_load(&c->asked) == atomic_load(&c->done);
}

bool cnk_housekeeping_compaction_of_node(cnk_broker *broker, bool start) {
    bool running = false;
    if (!broker->options.compaction) return false; /* A request would never end. */
    for (size_t i = 0; i < broker->shard_count; i++) {
        if (start) cnk_housekeeping_compaction_now(&broker->shards[i]);
        running |= !cnk_housekeeping_compaction_is_done(&broker->shards[i]);
    }
    return running;
}
