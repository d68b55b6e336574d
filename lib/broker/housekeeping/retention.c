/* Deletes old records: retention.ms and retention.bytes.
 *
 * The leader of a partition decides where the log is to begin, by the most careful options of all nodes (limits.c) and the
 * verdict of grace.c. It proposes an entry with that start (cnk_replica_propose_trim). The committed entry moves the start on
 * every replica (S27).
 *
 *   due ──► each partition of the shard in its turn ──► all in the WAL: found at once
 *                    ▲                                └─► some in packs: a job finds it, one at a time
 *                    └────────── proposed ◄───────────────┘
 *
 * When a partition is examined
 *  - For its size: in every round.
 *  - For its age: when its oldest batch expires, but not within a sixteenth of its retention or an hour of the last
 *    time, whichever is less. So each entry frees a worthwhile amount of space.
 *  - When its options change: at once, without the other partitions.
 *
 * While a limit waits, a search first counts the records that it would delete, for the log. Later searches delete what the
 * verdict allows. Unfinished jobs do not count, so each round counts a queue again until it has warned.
 *
 * A broker-wide retention of 0 deletes only while a disk is short of space. Each step then takes the oldest sixteenth of
 * the time that such topics' records span.
 *
 * A forwarded partition keeps its backlog (L13), unless that is full and its link drops. A following one expires nothing
 * by itself, unless it is an archive (L5). For the jobs of share groups, unfinished.c limits the start that a search has found.
 * If they block the default age, the next search applies a chosen size alone.
 *
 * Data directories of earlier releases
 *  - Topics of a release in which nothing expired keep their records until a retention option is set.
 *  - The round of a short run (overdue.c) deletes by age only where an option names one.
 *
 * Owner: the shard's thread. A search belongs to its job until `done`. */
#include "broker/housekeeping/retention.h"

#include <stdio.h>

#include "broker/housekeeping/exact_trim.h"
#include "broker/housekeeping/expiry_log.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/limits.h"
#include "broker/housekeeping/state.h"
#include "broker/housekeeping/unfinished.h"
#include "broker/request/link_events.h"
#include "broker/shard/features.h"
#include "broker/shard/look.h"
#include "broker/shard/problems.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/rules.h"
#include "replication/replica/blocked.h"
#include "storage/tier/space.h"

#define LOOKS_MAX 1000u /* partitions in one go */
#define PAUSE_NS UINT64_C(1000000)
#define STEP_MAX_MS INT64_C(3600000) /* the start moves at least so much, or a sixteenth of the retention */
#define STEP_MIN_MS INT64_C(1000)
#define STEPS 16
#define DISK_LOOK_MS INT64_C(5000)           /* low disk space is noticed so soon */
#define SPACE_STEP_NS UINT64_C(30000000000)  /* the space of deleted records comes back late */
#define EXACT_TRIM_NS UINT64_C(600000000000) /* between two passes, while the disk has spare space */
#define UNBOUNDED_BYTES_MIN 1000000
#define FIRST_MS 30000 /* after a start */

typedef enum search_purpose { SEARCH_EXPIRE, SEARCH_COUNT, SEARCH_DROP /* of a full backlog */ } search_purpose;

/* The verdicts on both limits of a partition. */
typedef struct retention_plan {
    cnk_limit_verdict of[CNK_LIMIT_BYTES + 1];
    bool frees_space; /* a broker-wide 0, while a disk is short of space */
} retention_plan;

struct cnk_retention {
    cnk_shard *shard;
    cnk_deadline deadline;
    size_t it; /* in shard->partitions; a map that changes meanwhile may hide some until the next round */
    bool going, searching;
    bool changed_only;   /* between two rounds: only partitions whose options have changed, or whose limits wait */
    bool again;          /* somebody has asked since this round began */
    bool watches;        /* this round has met a limit that waits */
    bool trimmed;        /* this round has proposed an entry */
    bool retries;        /* this round could not propose an entry */
    bool catches_up;     /* the node is about to stop */
    uint64_t round_ns;   /* when the next one is due */
    int64_t shortest_ms; /* retention of the partitions that this round has come to */

    /* The oldest record under a broker-wide 0: in this round, and at the last step for all shards to read. 0: none. */
    int64_t oldest_ms;
    _Atomic int64_t last_oldest_ms;
    uint64_t next_step_ns;

    /* The largest partition that no limit bounds: in this round, and the topic that `no-retention` names. */
    uint64_t unbounded_bytes;
    cnk_uuid unbounded_id;
    char unbounded_name[CNK_TOPIC_NAME_MAX + 1];

    cnk_workers workers;
    cnk_unfinished unfinished;
    cnk_unfinished counts[CNK_LIMIT_BYTES + 1]; /* likewise for the count of each limit */
    cnk_exact_trim exact_trim;
    uint64_t exact_trim_ns; /* shard 0's: when the next pass of all shards is due */

    /* the search under way */
    chronik_job job;
    uint64_t stream;
    int64_t end;
    cnk_log_keeper keeper;
    search_purpose purpose;
    cnk_limit counted;
};

static void on_due(cnk_deadline *deadline);
static bool go_on(cnk_retention *r);
static bool look(cnk_retention *r, cnk_partition *p);
static bool search(cnk_retention *r, cnk_partition *p, const cnk_meta_topic *topic, cnk_log_keep keep);
static int64_t step(chronik_job *job);
static void done(chronik_job *job);
static bool found(cnk_retention *r, cnk_partition *p, const cnk_meta_topic *topic, cnk_log_keeper k);
static void trim_finished(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *k, const char *blocker);
static void warn_of_age(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *k, const char *blocker);
static void warn_of_bytes(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *k, const char *blocker);

int cnk_housekeeping_retention_new(cnk_shard *shard) {
    shard->housekeeping->retention = cnk_calloc(1, sizeof *shard->housekeeping->retention);
    if (shard->housekeeping->retention == NULL) return CHRONIK_ENOMEM;
    shard->housekeeping->retention->shard = shard;
    shard->housekeeping->retention->deadline.fire = on_due;

    cnk_workers *workers = &shard->housekeeping->retention->workers;
    shard->housekeeping->retention->unfinished = (cnk_unfinished){.allowed = trim_finished, .workers = workers};
    shard->housekeeping->retention->counts[CNK_LIMIT_AGE] =
        (cnk_unfinished){.allowed = warn_of_age, .workers = workers};
    shard->housekeeping->retention->counts[CNK_LIMIT_BYTES] =
        (cnk_unfinished){.allowed = warn_of_bytes, .workers = workers};
    shard->housekeeping->retention->shortest_ms = INT64_MAX;
    return 0;
}

void cnk_housekeeping_retention_free(cnk_shard *shard) {
    cnk_retention *r = shard->housekeeping->retention;
    if (r == NULL) return;

    cnk_housekeeping_workers_free(&r->workers);
    cnk_map_free(&r->unfinished.calls);
    for (cnk_limit which = CNK_LIMIT_AGE; which <= CNK_LIMIT_BYTES; which++) cnk_map_free(&r->counts[which].calls);
    cnk_housekeeping_exact_trim_free(&r->exact_trim);
    cnk_free(r);
    shard->housekeeping->retention = NULL;
}

static void due_in(cnk_retention *r, uint64_t ns) {
    cnk_shard *shard = r->shard;
    if (shard->stopping || shard->fenced || shard->broker->options.retention_check_ms == 0) return;
    if (cnk_broker_only_looks(shard->broker)) return;
    const uint64_t at = cnk_shard_now_ns(shard) + ns;
    if (r->deadline.slot != 0 && r->deadline.at_ns <= at) return;
    if (r->deadline.slot != 0) cnk_shard_deadline_clear(shard, &r->deadline);
    cnk_shard_deadline_set_reserved(shard, &r->deadline, at);
}

/* As the option says, and sooner for retentions that are short beside it, so that the disk does not hold many times their records. */
static void round_later(cnk_retention *r) {
    const uint64_t now_ns = cnk_shard_now_ns(r->shard);
    int64_t ms = r->shortest_ms / STEPS < STEP_MIN_MS ? STEP_MIN_MS : r->shortest_ms / STEPS;
    if (ms > r->shard->broker->options.retention_check_ms) ms = r->shard->broker->options.retention_check_ms;
    const uint64_t at = now_ns + (uint64_t)ms * UINT64_C(1000000);
    if (!r->changed_only || at < r->round_ns) r->round_ns = at;
    due_in(r, r->again || r->round_ns <= now_ns ? 0 : r->round_ns - now_ns);
    if (r->watches) due_in(r, DISK_LOOK_MS * UINT64_C(1000000));
}

/* The next round is due in so many milliseconds at the latest. */
static void round_by(cnk_retention *r, int64_t ms) {
    const uint64_t now_ns = cnk_shard_now_ns(r->shard);
    if (r->round_ns <= now_ns || ms >= (int64_t)((r->round_ns - now_ns) / 1000000)) return;
    r->round_ns = now_ns + (uint64_t)ms * UINT64_C(1000000);
    due_in(r, r->round_ns - now_ns);
}

/* Once, with the way to change it. */
static void tell_of_kept(cnk_shard *shard) {
    const cnk_meta_image *image = shard->image;
    size_t count = 0, first = 0;
    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *t = image->by_name[i];
        if (t->internal || t->expires || t->settings.retention_asked || !t->settings.delete_) continue;
        if (count++ == 0) first = i;
    }
    if (count == 0) return;
    cnk_shard_notice(shard, 0,
                     "%zu topics, %s among them, were created by a release without retention, and keep all their "
                     "records until their retention is set: kafka-configs.sh --alter --entity-type topics "
                     "--entity-name %s --add-config retention.ms=604800000",
                     count, image->by_name[first]->name, image->by_name[first]->name);
}

void cnk_housekeeping_retention_start(cnk_shard *shard) {
    cnk_retention *r = shard->housekeeping->retention;
    if (shard->index == 0 && shard->broker->options.retention_new) tell_of_kept(shard);
    round_later(r);
    round_by(r, FIRST_MS);
}

void cnk_housekeeping_retention_added(cnk_shard *shard, const cnk_meta_topic *topic) {
    const cnk_topic_settings *s = &topic->settings;
    if (shard->housekeeping->retention && s->delete_ && s->retention_ms >= 0)
        round_by(shard->housekeeping->retention, s->retention_ms);
    if (shard->housekeeping->retention && s->frees_space) round_by(shard->housekeeping->retention, DISK_LOOK_MS);
}

/* A restore makes partitions elect again, and the new leader has to warn before their grace ends. */
void cnk_housekeeping_retention_led(cnk_partition *p) {
    p->housekeeping->retention.index = 0;
    if (p->housekeeping->retention.changed) cnk_housekeeping_retention_soon(p->shard);
}

void cnk_housekeeping_retention_soon(cnk_shard *shard) {
    if (shard->housekeeping->retention == NULL) return;
    shard->housekeeping->retention->again = true;
    due_in(shard->housekeeping->retention, 0);
}

void cnk_housekeeping_retention_changed(cnk_shard *shard, const cnk_meta_topic *topic, bool only_warns) {
    for (int32_t i = 0; i < topic->partition_count; i++) {
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        if (p == NULL) continue;
        p->housekeeping->retention.only_warns =
            only_warns && (p->housekeeping->retention.only_warns || !p->housekeeping->retention.changed);
        p->housekeeping->retention.changed = true;
        cnk_housekeeping_retention_unblock(p);
        p->housekeeping->retention.warned = 0;
    }
    cnk_housekeeping_retention_soon(shard);
}

static bool must_drop(const cnk_partition *p) { return cnk_request_link_drop_limit(p) != UINT64_MAX; }

void cnk_housekeeping_retention_check_backlog(cnk_partition *p) {
    if (!must_drop(p)) return;
    p->housekeeping->retention.changed = true;
    cnk_housekeeping_retention_soon(p->shard);
}

void cnk_housekeeping_retention_catch_up(cnk_shard *shard) {
    cnk_retention *r = shard->housekeeping->retention;

    r->catches_up = true;
    r->round_ns = 0;
    cnk_housekeeping_retention_soon(shard);
}

bool cnk_housekeeping_retention_is_behind(const cnk_shard *shard, bool with_retries) {
    const cnk_retention *r = shard->housekeeping->retention;
    return r->going || r->again || r->unfinished.calls.count > 0 || (r->retries && with_retries);
}

void cnk_housekeeping_retention_survey(cnk_shard *first) {
    cnk_broker *broker = first->broker;
    if (broker->stop_begun || cnk_broker_only_looks(broker) || broker->options.tier == NULL) return;

    cnk_retention *r = first->housekeeping->retention;
    const uint64_t now_ns = cnk_shard_now_ns(first);
    if (r->exact_trim_ns == 0) r->exact_trim_ns = now_ns + EXACT_TRIM_NS;
    if (now_ns < r->exact_trim_ns && !cnk_tier_space_is_short(broker->options.tier)) return;

    r->exact_trim_ns = now_ns + EXACT_TRIM_NS;
    for (size_t i = 0; i < broker->shard_count; i++)
        cnk_housekeeping_exact_trim_start(&broker->shards[i].housekeeping->retention->exact_trim, &broker->shards[i]);
}

unsigned cnk_housekeeping_retention_waits(const cnk_partition *p) { return p->housekeeping->retention.warned; }

const char *cnk_housekeeping_retention_blocker(const cnk_partition *p) { return p->housekeeping->retention.blocker; }

void cnk_housekeeping_retention_unblock(cnk_partition *p) {
    cnk_free(p->housekeeping->retention.blocker);
    p->housekeeping->retention.blocker = NULL;
}

/* ---- rounds ----------------------------------------------------------------------------------------------------- */

static void on_due(cnk_deadline *deadline) {
    cnk_retention *r = CNK_CONTAINER(deadline, cnk_retention, deadline);
    if (r->searching || r->shard->stopping || r->shard->fenced) return;
    if (!r->going) {
        r->changed_only = cnk_shard_now_ns(r->shard) < r->round_ns;
        r->again = r->watches = r->retries = false;
        if (!r->changed_only) r->shortest_ms = INT64_MAX;
    }
    r->going = go_on(r);
    if (r->searching) return;
    if (r->going)
        due_in(r, PAUSE_NS);
    else
        round_later(r);
}

/* Nobody may have chosen to keep these records for ever, as in a program's directory or a dead-letter topic. */
static void tell_of_unbounded(cnk_retention *r) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(r->shard->image, &r->unbounded_id);
    const bool is_due =
        topic && r->unbounded_bytes >= UNBOUNDED_BYTES_MIN && cnk_housekeeping_limits_room_is_short(r->shard);

    if (r->unbounded_name[0] && !(is_due && strcmp(r->unbounded_name, topic->name) == 0))
        cnk_shard_problem_clear(r->shard, CNK_PROBLEM_NO_RETENTION, r->unbounded_name);
    snprintf(r->unbounded_name, sizeof r->unbounded_name, "%s", is_due ? topic->name : "");

    if (is_due)
        cnk_shard_problem(r->shard, CNK_PROBLEM_NO_RETENTION, topic->name,
                          "disk space is low, and topic %s keeps its records for ever: %llu MB in one partition",
                          topic->name, (unsigned long long)(r->unbounded_bytes / 1000000));
    r->unbounded_bytes = 0;
}

static void round_over(cnk_retention *r) {
    const uint64_t now_ns = cnk_shard_now_ns(r->shard);
    if (!r->changed_only) tell_of_unbounded(r);
    if (r->changed_only && r->trimmed) cnk_housekeeping_expiry_log_flush(r->shard); /* somebody may be waiting */

    if (!r->changed_only && now_ns >= r->next_step_ns) {
        atomic_store(&r->last_oldest_ms, r->oldest_ms);
        if (r->oldest_ms > 0) r->next_step_ns = now_ns + SPACE_STEP_NS;
    }

    r->it = 0;
    r->oldest_ms = 0;
    r->trimmed = false;
}

/* True: the round is not over. */
static bool go_on(cnk_retention *r) {
    cnk_partition *p;
    for (uint32_t looks = 0; looks < LOOKS_MAX; looks++) {
        p = cnk_map_next(&r->shard->partitions, &r->it);
        if (p == NULL) {
            round_over(r);
            return false;
        }
        if (look(r, p)) return true;
    }
    return true;
}

/* Returns NULL for a deleted topic, which keeps all its records for a restore. */
static const cnk_meta_topic *topic_of(const cnk_partition *p) {
    return cnk_meta_topic_by_id(p->shard->image, &p->topic_id);
}

static bool spares_old_records(const cnk_retention *r, const cnk_topic_settings *s) {
    const cnk_shard *shard = r->shard;
    if (!r->catches_up || s->own_ms || (shard->image->rules && shard->image->rules->now.from_birth)) return false;

    return !cnk_meta_broker_value(shard->image, cnk_publisher_meta_options(shard->broker->publisher),
                                  "log.retention.ms");
}

static retention_plan plan_of(const cnk_retention *r, const cnk_partition *p, const cnk_meta_topic *topic) {
    cnk_topic_settings s = cnk_housekeeping_limits_agreed(r->shard, topic);
    cnk_housekeeping_limits_spare_untold(r->shard, topic, &s);
    if (spares_old_records(r, &s)) s.retention_ms = -1;

    retention_plan plan = {.frees_space = s.frees_space && cnk_rules_topic_deletes(topic, &s) &&
                                          cnk_housekeeping_limits_room_is_short(r->shard)};
    for (cnk_limit which = CNK_LIMIT_AGE; which <= CNK_LIMIT_BYTES; which++)
        plan.of[which] = cnk_housekeeping_grace_of_partition(p, topic, &s, which);
    return plan;
}

static cnk_log_keep keep_of(int64_t retention_ms, int64_t now_ms, int64_t retention_bytes) {
    const int64_t since_ms = cnk_limit_cutoff_ms(retention_ms, now_ms);
    return (cnk_log_keep){.since_ms = since_ms > 0 ? since_ms : 0,
                          .bytes = retention_bytes >= 0 ? (uint64_t)retention_bytes : UINT64_MAX};
}

/* Returns 0 until a round has found the oldest record. */
static int64_t space_cutoff_ms(const cnk_retention *r, int64_t now_ms) {
    const cnk_broker *broker = r->shard->broker;
    int64_t oldest_ms = now_ms;

    for (size_t i = 0; i < broker->shard_count; i++) {
        const int64_t ms = atomic_load(&broker->shards[i].housekeeping->retention->last_oldest_ms);
        if (ms > 0 && ms < oldest_ms) oldest_ms = ms;
    }

    const bool is_known = oldest_ms < now_ms && atomic_load(&r->last_oldest_ms) > 0;
    return is_known ? oldest_ms + (now_ms - oldest_ms) / STEPS + 1 : 0;
}

static cnk_log_keep allowed_keep(const cnk_retention *r, const retention_plan *plan) {
    const cnk_limit_verdict *age = &plan->of[CNK_LIMIT_AGE];
    cnk_log_keep keep = keep_of(age->limit, age->now_ms, plan->of[CNK_LIMIT_BYTES].limit);

    if (plan->frees_space) keep.since_ms = space_cutoff_ms(r, age->now_ms);
    return keep;
}

/* Counts for each limit from `first` on that waits and has not warned, and then deletes. Returns true if a job searches. */
static bool examine(cnk_retention *r, cnk_partition *p, const cnk_meta_topic *topic, const retention_plan *plan,
                    cnk_limit first) {
    for (cnk_limit which = first; which <= CNK_LIMIT_BYTES; which++) {
        const cnk_limit_verdict *v = &plan->of[which];
        if (v->cause == CNK_HOLD_NONE || (p->housekeeping->retention.warned & 1u << which)) continue;

        r->purpose = SEARCH_COUNT;
        r->counted = which;
        if (which == CNK_LIMIT_BYTES) return search(r, p, topic, keep_of(-1, 0, v->rule));
        return search(r, p, topic, keep_of(v->rule, cnk_shard_wall_ms(r->shard), -1));
    }

    /* A start's own holds only warn: its first round is still to come. */
    if (p->housekeeping->retention.only_warns && r->changed_only) return false;

    p->housekeeping->retention.only_warns = false;
    r->purpose = SEARCH_EXPIRE;
    cnk_log_keep keep = allowed_keep(r, plan);
    if (p->housekeeping->retention.blocker && !cnk_meta_retention_group(topic) &&
        cnk_log_bytes(cnk_replica_log(p->replica)) > keep.bytes)
        keep.since_ms = 0;
    return search(r, p, topic, keep);
}

/* Other nodes may come to agree with this one's retention at any time, so the topic's own settings count. */
static void note_pace(cnk_retention *r, const cnk_topic_settings *s) {
    const int64_t ms = s->frees_space ? DISK_LOOK_MS * STEPS : s->retention_ms;
    if (s->delete_ && ms >= 0 && ms < r->shortest_ms) r->shortest_ms = ms;
}

static void note_unbounded(cnk_retention *r, const cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_topic_settings *s = &topic->settings;
    const uint64_t bytes = cnk_log_bytes(cnk_replica_log(p->replica));
    if (r->changed_only || topic->internal || s->compact || s->stored || s->frees_space || s->schedules) return;
    if (s->retention_ms >= 0 || s->retention_bytes >= 0 || bytes <= r->unbounded_bytes) return;

    r->unbounded_bytes = bytes;
    r->unbounded_id = topic->id;
}

/* Returns whether the wait is over for a limit that has warned. */
static bool has_wait_ended(cnk_partition *p, const retention_plan *plan) {
    const uint8_t warned = p->housekeeping->retention.warned;
    for (cnk_limit which = CNK_LIMIT_AGE; which <= CNK_LIMIT_BYTES; which++)
        if (plan->of[which].cause == CNK_HOLD_NONE) p->housekeeping->retention.warned &= (uint8_t) ~(1u << which);

    if (warned != p->housekeeping->retention.warned) p->housekeeping->retention.only_warns = false;
    return warned != p->housekeeping->retention.warned;
}

/* A producer may have created the topic, which then lacks the option. Retention's round is the one that visits all logs. */
static void note_unscheduled(const cnk_partition *p, const cnk_meta_topic *topic) {
    const char *suffix = strrchr(topic->name, '.');
    if (topic->settings.schedules || !suffix || strcmp(suffix, ".scheduled") != 0) return;

    if (cnk_log_max_timestamp(cnk_replica_log(p->replica), &(int64_t){0}) > cnk_shard_wall_ms(p->shard) + 10000)
        cnk_shard_problem(p->shard, CNK_PROBLEM_SCHEDULE_UNSET, topic->name,
                          "topic %s has records for the future, but no schedule.target, so nothing copies them",
                          topic->name);
}

/* True: a job searches. */
static bool look(cnk_retention *r, cnk_partition *p) {
    if (!cnk_partition_has_replica(p) || !cnk_replica_may_trim(p->replica)) return false;
    if (r->changed_only && !p->housekeeping->retention.changed && !p->housekeeping->retention.warned) return false;
    const cnk_meta_topic *topic = topic_of(p);
    if (topic == NULL) return false;
    note_unscheduled(p, topic);
    note_unbounded(r, p, topic);

    const retention_plan plan = plan_of(r, p, topic);
    const bool changed = has_wait_ended(p, &plan) || p->housekeeping->retention.changed;
    r->watches |= p->housekeeping->retention.warned != 0;
    p->housekeeping->retention.changed = false;
    if (changed) p->housekeeping->retention.due_ms = 0;
    if (r->changed_only && !changed) return false;

    const cnk_log *log = cnk_replica_log(p->replica);
    note_pace(r, &topic->settings);

    /* While the leader is blocked, the last trim may wait for a larger one. */
    const bool is_under_way = p->housekeeping->retention.index > cnk_log_commit_index(log);
    if (is_under_way && !(changed && cnk_replica_is_blocked(p->replica))) return false;

    if (must_drop(p)) {
        const uint64_t limit = cnk_request_link_drop_limit(p);
        r->purpose = SEARCH_DROP;
        return search(r, p, topic, (cnk_log_keep){.bytes = limit - limit / STEPS});
    }

    const int64_t bytes = plan.of[CNK_LIMIT_BYTES].rule;
    const bool is_large = bytes >= 0 && cnk_log_bytes(log) > (uint64_t)bytes;
    const bool has_jobs = cnk_meta_retention_group(topic) || cnk_housekeeping_age_waits_for_workers(r->shard, topic);
    const bool counts_again = plan.of[CNK_LIMIT_AGE].cause != CNK_HOLD_NONE && has_jobs &&
                              !(p->housekeeping->retention.warned & 1u << CNK_LIMIT_AGE);
    const bool is_due = counts_again || cnk_shard_wall_ms(r->shard) >= p->housekeeping->retention.due_ms;
    const bool is_old = plan.of[CNK_LIMIT_AGE].rule >= 0 && is_due;
    return (is_large || is_old || plan.frees_space) && examine(r, p, topic, &plan, CNK_LIMIT_AGE);
}

/* ---- the search ------------------------------------------------------------------------------------------------- */

/* Finds the log's new start. Returns true if a job does. */
static bool search(cnk_retention *r, cnk_partition *p, const cnk_meta_topic *topic, cnk_log_keep keep) {
    const cnk_broker_options *o = &r->shard->broker->options;
    const cnk_log *log = cnk_replica_log(p->replica);
    const int64_t start = cnk_log_start(log), end = cnk_log_high_watermark(log), cold_end = cnk_log_cold_end(log);
    if (start >= end) return false;
    cnk_log_keeper k = cnk_log_keeper_of(&keep, start, cnk_log_wal_bytes(log, start));
    if (topic->settings.view) k.kept_end = end; /* the last batch has the checkpoint */
    if (r->purpose != SEARCH_DROP && cnk_request_link_held(p) < end) k.kept_end = cnk_request_link_held(p) + 1;
    if (o->cold == NULL || start >= cold_end) {
        cnk_log_find_kept(log, end, &k);
        return found(r, p, topic, k);
    }
    r->keeper = k;
    r->stream = p->stream;
    r->end = cold_end < end ? cold_end : end;
    r->searching = true;
    cnk_shard_hold(r->shard);
    r->job = (chronik_job){.loop = r->shard->loop, .step = step, .done = done};
    const chronik_io *io = r->shard->broker->io;
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &r->job);
    return true;
}

static int64_t step(chronik_job *job) {
    cnk_retention *r = CNK_CONTAINER(job, cnk_retention, job);
    const cnk_log_cold *cold = r->shard->broker->options.cold;
    /* What cannot be read keeps nothing; without memory the next round tries again. */
    (void)cold->find_kept(cold->self, r->stream, r->end, &r->keeper, NULL);
    return CHRONIK_JOB_DONE;
}

static void done(chronik_job *job) {
    cnk_retention *r = CNK_CONTAINER(job, cnk_retention, job);
    cnk_shard *shard = r->shard;
    cnk_partition *p = cnk_shard_partition(shard, r->stream);
    const cnk_meta_topic *topic = p ? topic_of(p) : NULL;
    r->searching = false;
    cnk_shard_release(shard);
    if (shard->stopping || shard->fenced) return;
    if (topic && cnk_partition_has_replica(p) && cnk_replica_may_trim(p->replica)) {
        const cnk_log *log = cnk_replica_log(p->replica);
        if (r->keeper.oldest_ms < 0) cnk_log_find_kept(log, cnk_log_high_watermark(log), &r->keeper);
        if (found(r, p, topic, r->keeper)) return;
    }
    due_in(r, 0);
}

/* A clock that is doubted may be set back, so it must not put the next look off. */
static void schedule(cnk_partition *p, const cnk_limit_verdict *age, int64_t oldest_ms) {
    const int64_t ms = age->rule;
    if (ms < 0) return;

    const int64_t soonest_ms = age->now_ms + (ms / STEPS < STEP_MAX_MS ? ms / STEPS : STEP_MAX_MS);
    const int64_t expiry_ms = oldest_ms >= 0 && oldest_ms < INT64_MAX - ms ? oldest_ms + ms : 0;
    p->housekeeping->retention.due_ms = soonest_ms > expiry_ms ? soonest_ms : expiry_ms;
}

/* The topic's own options bound a deletion, whatever the other nodes and the grace period have made of them. */
static void assert_bounds(const cnk_partition *p, const cnk_meta_topic *topic, const retention_plan *plan,
                          const cnk_log_keeper *k) {
    const cnk_log_keep least =
        keep_of(cnk_rules_topic_limit(topic, &topic->settings, CNK_LIMIT_AGE), plan->of[CNK_LIMIT_AGE].now_ms,
                cnk_rules_topic_limit(topic, &topic->settings, CNK_LIMIT_BYTES));

    CNK_ASSERT(cnk_replica_may_trim(p->replica));
    CNK_ASSERT(!topic->deleted);
    CNK_ASSERT(k->keep.since_ms <= least.since_ms || topic->settings.frees_space);
    CNK_ASSERT(k->keep.bytes >= least.bytes);
    CNK_ASSERT(k->start > cnk_log_start(cnk_replica_log(p->replica)));
    CNK_ASSERT(k->start <= cnk_request_link_held(p)); /* L13 */
}

static void trim(cnk_retention *r, cnk_partition *p, const cnk_meta_topic *topic, const retention_plan *plan,
                 const cnk_log_keeper *k) {
    const uint64_t records = (uint64_t)(k->start - cnk_log_start(cnk_replica_log(p->replica)));
    assert_bounds(p, topic, plan, k);

    int rc = CHRONIK_EAGAIN;
    if (cnk_shard_feature_ready(r->shard, CNK_FEATURE_TRIM))
        rc = cnk_replica_propose_trim(p->replica, k->start, &p->housekeeping->retention.index);
    if (rc != 0) { /* with the next round, or when the feature is in force */
        p->housekeeping->retention.changed = r->retries = true;
        return;
    }

    r->trimmed = true;
    cnk_counter_add(&r->shard->housekeeping->stats.expired_bytes, k->freed);
    cnk_housekeeping_expiry_log_gone(r->shard, CNK_LIMIT_AGE, cnk_text_of(topic->name), records);
}

/* The options or the clock may have changed since the search began. */
static bool is_still_allowed(const cnk_retention *r, const retention_plan *plan, const cnk_log_keeper *k) {
    const cnk_log_keep allowed = allowed_keep(r, plan);
    return k->keep.since_ms <= allowed.since_ms && k->keep.bytes >= allowed.bytes;
}

static void trim_finished(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *k, const char *blocker) {
    cnk_retention *r = p->shard->housekeeping->retention;
    const retention_plan plan = plan_of(r, p, topic);

    cnk_housekeeping_retention_unblock(p);
    if (blocker) {
        p->housekeeping->retention.blocker = cnk_strdup(blocker);
        p->housekeeping->retention.due_ms = 0; /* the next round sees the workers' progress */
        cnk_housekeeping_expiry_log_watch(p->shard);
    }

    if (k->start <= cnk_log_start(cnk_replica_log(p->replica))) return;
    if (is_still_allowed(r, &plan, k) && k->start <= cnk_request_link_held(p)) trim(r, p, topic, &plan, k);
}

/* Announces that a limit will delete the records before k->start, once its wait is over. */
static void warn(cnk_partition *p, const cnk_meta_topic *topic, cnk_limit which, const cnk_log_keeper *k) {
    cnk_retention *r = p->shard->housekeeping->retention;
    const retention_plan plan = plan_of(r, p, topic);
    const int64_t records = k->start - cnk_log_start(cnk_replica_log(p->replica));
    if (records <= 0 || (p->housekeeping->retention.warned & 1u << which)) return;

    cnk_housekeeping_expiry_log_held(r->shard, which, topic, (uint64_t)records, &plan.of[which]);
    p->housekeeping->retention.warned |= (uint8_t)(1u << which);
    r->watches = true;
}

/* The round may have ended before the coordinator's response. */
static void warn_of_finished(cnk_partition *p, const cnk_meta_topic *topic, cnk_limit which, const cnk_log_keeper *k) {
    warn(p, topic, which, k);
    if (p->housekeeping->retention.warned) due_in(p->shard->housekeeping->retention, DISK_LOOK_MS * UINT64_C(1000000));
}

static void warn_of_age(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *k, const char *blocker) {
    (void)blocker;
    warn_of_finished(p, topic, CNK_LIMIT_AGE, k);
}

static void warn_of_bytes(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *k, const char *blocker) {
    (void)blocker;
    warn_of_finished(p, topic, CNK_LIMIT_BYTES, k);
}

/* Returns true if a job searches again. */
static bool found(cnk_retention *r, cnk_partition *p, const cnk_meta_topic *topic, cnk_log_keeper k) {
    const bool takes_backlog = k.start > cnk_request_link_held(p);
    if (r->purpose == SEARCH_DROP && takes_backlog && must_drop(p))
        (void)cnk_link_partition_trim(p, k.start); /* else after the next commit */
    if (r->purpose == SEARCH_DROP || takes_backlog) return false;

    const retention_plan plan = plan_of(r, p, topic);
    const int64_t records = k.start - cnk_log_start(cnk_replica_log(p->replica));
    const bool may_be_unfinished = cnk_housekeeping_may_be_unfinished(p, topic, &k);

    if (r->purpose == SEARCH_COUNT) {
        if (may_be_unfinished)
            cnk_housekeeping_unfinished_check(&r->counts[r->counted], p, topic, &k);
        else
            warn(p, topic, r->counted, &k);
        return examine(r, p, topic, &plan, r->counted + 1);
    }

    if (!is_still_allowed(r, &plan, &k)) return false;

    if (plan.frees_space && k.oldest_ms > 0 && (r->oldest_ms == 0 || k.oldest_ms < r->oldest_ms))
        r->oldest_ms = k.oldest_ms;

    if (may_be_unfinished) {
        schedule(p, &plan.of[CNK_LIMIT_AGE], -1); /* expired records may stay */
        cnk_housekeeping_unfinished_check(&r->unfinished, p, topic, &k);
        return false;
    }

    cnk_housekeeping_retention_unblock(p);
    schedule(p, &plan.of[CNK_LIMIT_AGE], k.oldest_ms);
    if (records > 0) trim(r, p, topic, &plan, &k);
    return false;
}
