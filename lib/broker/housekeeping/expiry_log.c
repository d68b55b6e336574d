/* Notes are added up for GATHER_NS, so a topic gets one line for all its partitions on the shard. A limit's expired data
 * asks for a line once in GONE_NS. The wait of a limit without a topic is logged once in REPEAT_NS; topics' limits note theirs once.
 *
 * While any deletion waits, the waits are judged again every WATCH_NS, and kept in the list of problems. */
#include "broker/housekeeping/expiry_log.h"

#include <stdio.h>

#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/compaction.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/limits.h"
#include "broker/housekeeping/retention.h"
#include "broker/housekeeping/state.h"
#include "broker/shard/problems.h"
#include "platform/base/mem.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/rules.h"

#define GATHER_NS UINT64_C(100000000)
#define GONE_NS UINT64_C(60000000000)
#define REPEAT_NS UINT64_C(3600000000000)
#define WATCH_NS UINT64_C(5000000000) /* less than half the life of these problems */

enum { SUBJECTS_MAX = 20, ADVICE_BYTES = 900 }; /* further subjects of a limit share one line */
enum { LINE_BYTES = ADVICE_BYTES + 600 };

static const struct {
    const char *option, *rule, *items, *subject;
} words[CNK_LIMITS] = {
    [CNK_LIMIT_AGE] = {"retention.ms", "retention", "offsets", "topic"},
    [CNK_LIMIT_BYTES] = {"retention.bytes", "retention", "offsets", "topic"},
    [CNK_LIMIT_LAG] = {"min.compaction.lag.ms", "compaction", "records", "topic"},
    [CNK_LIMIT_TOMBSTONES] = {"delete.retention.ms", "compaction", "partitions' tombstones", "topic"},
    [CNK_LIMIT_OFFSETS] = {"offsets.retention.minutes", "offsets.retention.minutes", "committed offsets", "group"},
    [CNK_LIMIT_PRODUCERS] = {"producer.id.expiration.ms", "producer.id.expiration.ms", "producer ids", "topic"},
    [CNK_LIMIT_TXN_IDS] = {"transactional.id.expiration.ms", "transactional.id.expiration.ms", "transactional ids",
                           "producer"},
    [CNK_LIMIT_DELETED] = {"undo.ms", "undo.ms", "deleted topics", "topic"},
    [CNK_LIMIT_BACKUPS] = {"object.store.backup.keep.ms", "object.store.backup.keep.ms", "hours of older backups", ""}};

static const char *const causes[CNK_HOLD_CAUSES] = {
    [CNK_HOLD_CHANGE] = "a change of options",  [CNK_HOLD_START] = "a start with other options",
    [CNK_HOLD_RESTORE] = "a restore or repair", [CNK_HOLD_PROMOTION] = "a promotion",
    [CNK_HOLD_UPGRADE] = "an upgrade",          [CNK_HOLD_CLOCK] = "a jump of the clock or a long stop"};

typedef struct expiry_note {
    cnk_list node;
    cnk_limit which;
    uint64_t count;
    cnk_limit_verdict verdict; /* its cause is NONE for expired data */
    uint8_t policy;            /* the topic's, before its hold */
    bool has_jobs;             /* the topic has a retention.group */
    bool is_rest;              /* it stands for all further subjects */
    char subject[CNK_TOPIC_NAME_MAX + 1];
} expiry_note;

typedef struct cnk_expiry_log {
    cnk_shard *shard;
    cnk_deadline deadline;
    cnk_list notes;
    uint64_t gone_from_ns[CNK_LIMITS], held_from_ns[CNK_LIMITS];

    cnk_deadline next_watch;
    cnk_limit_verdict waits[CNK_LIMITS]; /* of limits without a topic, if they spare any data */
} cnk_expiry_log;

static void on_watch(cnk_deadline *deadline);

static void on_due(cnk_deadline *deadline) {
    cnk_housekeeping_expiry_log_flush(CNK_CONTAINER(deadline, cnk_expiry_log, deadline)->shard);
}

int cnk_housekeeping_expiry_log_new(cnk_shard *shard) {
    cnk_expiry_log *log = cnk_calloc(1, sizeof *log);
    if (log == NULL) return CHRONIK_ENOMEM;

    log->shard = shard;
    log->deadline.fire = on_due;
    log->next_watch.fire = on_watch;
    cnk_list_init(&log->notes);
    shard->housekeeping->expiry_log = log;
    return 0;
}

void cnk_housekeeping_expiry_log_free(cnk_shard *shard) {
    if (shard->housekeeping->expiry_log == NULL) return;

    for (cnk_list *node; (node = cnk_list_pop_front(&shard->housekeeping->expiry_log->notes)) != NULL;)
        cnk_free(CNK_CONTAINER(node, expiry_note, node));
    cnk_free(shard->housekeeping->expiry_log);
    shard->housekeeping->expiry_log = NULL;
}

/* ---- lines ------------------------------------------------------------------------------------------------------ */

static void advise_on_node(const expiry_note *n, char ret[ADVICE_BYTES]) {
    const bool is_minutes = n->which == CNK_LIMIT_OFFSETS;
    const long long former = is_minutes && n->verdict.limit > 0 ? n->verdict.limit / 60000 : n->verdict.limit;
    char keep[128];

    if (n->which == CNK_LIMIT_DELETED)
        snprintf(keep, sizeof keep, "chronik-ctl topic restore NAME");
    else if (former >= 0 || is_minutes)
        snprintf(keep, sizeof keep, "start with %s=%lld", words[n->which].option, former);
    else
        snprintf(keep, sizeof keep, "start with a greater %s", words[n->which].option);

    snprintf(ret, ADVICE_BYTES, "To keep them: %s ; to delete them now: start once with expiry.grace.ms=0", keep);
}

static void advise_on_topic(const expiry_note *n, char ret[ADVICE_BYTES]) {
    const bool is_retention = n->which <= CNK_LIMIT_BYTES;
    const long long former = is_retention || n->verdict.limit >= 0 ? n->verdict.limit : INT64_MAX;
    const char *topic = n->is_rest ? "TOPIC" : n->subject;
    char keep[96], confirm[CNK_TOPIC_NAME_MAX + 96] = "chronikd compact now";

    /* Only a change is taken back by the former policy. After a start, that would turn on another rule that deletes. */
    if (n->verdict.cause != CNK_HOLD_CHANGE || (n->policy & (is_retention ? CNK_KEEP_DELETES : CNK_KEEP_COMPACTS)))
        snprintf(keep, sizeof keep, "%s=%lld", words[n->which].option, former);
    else
        snprintf(keep, sizeof keep, "cleanup.policy=%s",
                 cnk_keeps_policy_text(n->policy & CNK_KEEP_DELETES, n->policy & CNK_KEEP_COMPACTS));

    if (is_retention)
        snprintf(confirm, sizeof confirm, "chronik-ctl config set %s %s=%lld", topic, words[n->which].option,
                 (long long)n->verdict.rule);

    snprintf(ret, ADVICE_BYTES, "%sTo keep them: chronik-ctl config set %s %s ; to delete them now: %s",
             n->which == CNK_LIMIT_LAG ? "Only the newest record of each key stays, and none without a key. " : "",
             topic, keep, confirm);
}

static void advise_on_clock(const expiry_note *n, char ret[ADVICE_BYTES]) {
    static const char keep[] = "If the clock is wrong, correct it to keep them";

    if (n->which == CNK_LIMIT_AGE && !n->is_rest && n->has_jobs) /* a trim would also delete unfinished jobs */
        snprintf(ret, ADVICE_BYTES, "%s, or else: chronik-ctl config set %s retention.ms=-1", keep, n->subject);
    else if (n->which == CNK_LIMIT_AGE && !n->is_rest)
        snprintf(ret, ADVICE_BYTES,
                 "%s, or else: chronik-ctl config set %s retention.ms=-1 ; to delete them now: chronik-ctl topic trim "
                 "%s --to %llds",
                 keep, n->subject, n->subject, (long long)(n->verdict.rule / 1000 + 1));
    else
        snprintf(ret, ADVICE_BYTES, "%s", keep);
}

/* `amount` stands before the items, and `of` behind them. */
static void describe_wait(const expiry_note *n, const char *amount, const char *of, char ret[LINE_BYTES]) {
    char advice[ADVICE_BYTES];
    if (n->verdict.cause == CNK_HOLD_CLOCK)
        advise_on_clock(n, advice);
    else if (n->which < CNK_TOPIC_LIMITS)
        advise_on_topic(n, advice);
    else
        advise_on_node(n, advice);

    const long long minutes = (n->verdict.left_ms - 1) / 60000 + 1;
    const bool in_hours = minutes >= 120;

    snprintf(ret, LINE_BYTES, "after %s, %s will delete %s %s%s in %lld %s. %s", causes[n->verdict.cause],
             words[n->which].rule, amount, words[n->which].items, of, in_hours ? minutes / 60 : minutes,
             in_hours ? "hours" : "minutes", advice);
}

static void log_held(cnk_shard *shard, const expiry_note *n, const char *of) {
    char amount[32], line[LINE_BYTES];
    snprintf(amount, sizeof amount, "%s%llu", n->which == CNK_LIMIT_LAG ? "up to " : "", (unsigned long long)n->count);
    describe_wait(n, amount, of, line);

    const bool is_usual =
        n->verdict.cause == CNK_HOLD_CLOCK && cnk_shard_wall_ms(shard) - n->verdict.now_ms <= CNK_CLOCK_USUAL_LAG_MS;
    cnk_shard_notice(shard, is_usual ? 0 : CHRONIK_EINVALIDCONFIG, "%s", line);
}

static expiry_note wait_of(const cnk_shard *shard, cnk_limit which, const cnk_meta_topic *topic,
                           const cnk_limit_verdict *verdict) {
    const cnk_hold *hold = cnk_rules_hold(shard->image, topic, which);
    return (expiry_note){.which = which,
                         .verdict = *verdict,
                         .policy = hold ? hold->policy : CNK_KEEP_DELETES,
                         .has_jobs = topic && cnk_meta_retention_group(topic)};
}

static void log_note(cnk_expiry_log *log, const expiry_note *n) {
    const uint64_t now_ns = cnk_shard_now_ns(log->shard);
    char of[CNK_TOPIC_NAME_MAX + 32] = "";
    if (n->is_rest)
        snprintf(of, sizeof of, " of further %ss", words[n->which].subject);
    else if (n->subject[0])
        snprintf(of, sizeof of, " of %s %s", words[n->which].subject, n->subject);

    if (n->verdict.cause != CNK_HOLD_NONE) {
        log->held_from_ns[n->which] = now_ns + REPEAT_NS;
        log_held(log->shard, n, of);
        return;
    }

    /* A group without its offsets repeats or skips records. */
    log->gone_from_ns[n->which] = now_ns + GONE_NS;
    cnk_shard_notice(log->shard, n->which == CNK_LIMIT_OFFSETS ? CHRONIK_ETIMEDOUT : 0, "%s deletes %llu %s%s",
                     words[n->which].rule, (unsigned long long)n->count, words[n->which].items, of);
}

void cnk_housekeeping_expiry_log_flush(cnk_shard *shard) {
    cnk_expiry_log *log = shard->housekeeping->expiry_log;
    cnk_shard_deadline_clear(shard, &log->deadline);

    for (cnk_list *node; (node = cnk_list_pop_front(&log->notes)) != NULL;) {
        expiry_note *n = CNK_CONTAINER(node, expiry_note, node);
        log_note(log, n);
        cnk_free(n);
    }
}

/* ---- problems --------------------------------------------------------------------------------------------------- */

/* An upgrade changes no limit, and a wrong clock is a problem of its own. Ids and tombstones are not the user's data. */
static bool needs_decision(const expiry_note *n, const cnk_partition *p) {
    if (n->verdict.cause == CNK_HOLD_UPGRADE || n->verdict.cause == CNK_HOLD_CLOCK) return false;
    if (n->which != CNK_LIMIT_LAG)
        return n->which != CNK_LIMIT_TOMBSTONES && n->which != CNK_LIMIT_PRODUCERS && n->which != CNK_LIMIT_TXN_IDS;

    /* Only a partition's first compaction may come as a surprise. */
    return p && !(n->policy & CNK_KEEP_COMPACTS) &&
           cnk_replica_dirt(p->replica, 0).clean_to <= cnk_log_start(cnk_replica_log(p->replica));
}

/* `topic` and `p` are NULL for a limit without a topic. */
static void raise_wait(cnk_shard *shard, cnk_limit which, const cnk_meta_topic *topic, const cnk_partition *p,
                       const cnk_limit_verdict *verdict) {
    char of[CNK_TOPIC_NAME_MAX + 32] = "", subject[sizeof of + 32], line[LINE_BYTES];
    expiry_note n = wait_of(shard, which, topic, verdict);
    if (topic) {
        snprintf(n.subject, sizeof n.subject, "%s", topic->name);
        snprintf(of, sizeof of, " of topic %s", topic->name);
    }

    snprintf(subject, sizeof subject, "%s%s", words[which].option, of);
    describe_wait(&n, "some", of, line);
    cnk_shard_problem(shard, needs_decision(&n, p) ? CNK_PROBLEM_DELETION_PENDING : CNK_PROBLEM_DELETION_DEFERRED,
                      subject, "%s", line);
}

static void raise_blocked(cnk_shard *shard, const cnk_meta_topic *topic, const char *group) {
    const bool is_short = cnk_housekeeping_limits_room_is_short(shard);
    char until[256];

    if (cnk_meta_retention_group_is(topic, group))
        snprintf(until, sizeof until, "its " CNK_RETENTION_GROUP " has finished them");
    else if (group[0])
        snprintf(until, sizeof until, "share group %s has finished them, or retention.ms is set", group);
    else
        snprintf(until, sizeof until, "all coordinators of groups have told whether workers need them");

    cnk_shard_problem(shard, is_short ? CNK_PROBLEM_RETENTION_BLOCKED : CNK_PROBLEM_DELETION_DEFERRED, topic->name,
                      "%sretention keeps expired records of topic %s until %s",
                      is_short ? "disk space is low, but " : "", topic->name, until);
}

/* Returns whether a deletion waits. A follower goes on watching, since it would not count its records again as leader. */
static bool watch_partition(const cnk_partition *p) {
    const unsigned warned = cnk_housekeeping_retention_waits(p) | cnk_housekeeping_compaction_waits(p);
    const char *blocker = cnk_housekeeping_retention_blocker(p);
    if ((warned == 0 && !blocker) || !cnk_partition_has_replica(p)) return false;

    const cnk_meta_topic *topic = cnk_meta_topic_by_id(p->shard->image, &p->topic_id);
    const cnk_log *log = cnk_replica_log(p->replica);
    if (topic == NULL || cnk_log_start(log) >= cnk_log_end(log)) return false;

    const bool leads = cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER;
    bool waits = leads && blocker;
    if (waits) raise_blocked(p->shard, topic, blocker);

    const cnk_topic_settings s = cnk_housekeeping_limits_agreed(p->shard, topic);
    for (cnk_limit which = 0; which < CNK_TOPIC_LIMITS; which++) {
        if (!(warned & 1u << which)) continue;

        const cnk_limit_verdict v = cnk_housekeeping_grace_of_partition(p, topic, &s, which);
        if (v.cause == CNK_HOLD_NONE) continue;

        if (leads) raise_wait(p->shard, which, topic, p, &v);
        waits = true;
    }
    return waits;
}

static void on_watch(cnk_deadline *deadline) {
    cnk_expiry_log *log = CNK_CONTAINER(deadline, cnk_expiry_log, next_watch);
    cnk_shard *shard = log->shard;
    const cnk_partition *p;
    bool waits = false;
    if (shard->stopping || shard->fenced) return;

    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) waits |= watch_partition(p);

    if (shard->image->deleted_count == 0) log->waits[CNK_LIMIT_DELETED].cause = CNK_HOLD_NONE;
    for (cnk_limit which = CNK_TOPIC_LIMITS; which < CNK_LIMITS; which++) {
        cnk_limit_verdict *v = &log->waits[which];
        if (v->cause != CNK_HOLD_NONE) *v = cnk_housekeeping_grace_of_node(shard, which, v->rule);
        if (v->cause == CNK_HOLD_NONE) continue;

        raise_wait(shard, which, NULL, NULL, v);
        waits = true;
    }

    if (waits) (void)cnk_shard_deadline_set(shard, deadline, cnk_shard_now_ns(shard) + WATCH_NS);
}

/* Without memory for the timer, only the log tells of the wait. */
void cnk_housekeeping_expiry_log_watch(cnk_shard *shard) {
    cnk_deadline *watch = &shard->housekeeping->expiry_log->next_watch;
    if (watch->slot != 0 || shard->stopping || shard->broker->options.problems == NULL) return;

    (void)cnk_shard_deadline_set(shard, watch, cnk_shard_now_ns(shard) + GATHER_NS);
}

/* ---- notes ------------------------------------------------------------------------------------------------------ */

/* Two rounds of one check must not add up. */
static uint64_t gather_ns(const cnk_broker_options *o) {
    const int64_t check_ms =
        o->producer_check_ms < o->groups.offsets_check_ms ? o->producer_check_ms : o->groups.offsets_check_ms;
    const uint64_t half_ns = (uint64_t)check_ms * 500000;
    return half_ns < GATHER_NS ? half_ns : GATHER_NS;
}

static void flush_by(cnk_expiry_log *log, uint64_t from_ns) {
    const uint64_t soon_ns = cnk_shard_now_ns(log->shard) + gather_ns(&log->shard->broker->options);
    const uint64_t at_ns = from_ns > soon_ns ? from_ns : soon_ns;
    if (log->deadline.slot != 0 && log->deadline.at_ns <= at_ns) return;

    cnk_shard_deadline_clear(log->shard, &log->deadline);
    if (log->shard->stopping || cnk_shard_deadline_set(log->shard, &log->deadline, at_ns) != 0)
        cnk_housekeeping_expiry_log_flush(log->shard);
}

static void add(cnk_expiry_log *log, expiry_note *note, cnk_text subject) {
    for (size_t i = 0; i < subject.len && i < CNK_TOPIC_NAME_MAX; i++)
        note->subject[i] = (unsigned char)subject.p[i] < ' ' ? '?' : subject.p[i];

    size_t subjects = 0;
    CNK_LIST_EACH (node, &log->notes) {
        expiry_note *n = CNK_CONTAINER(node, expiry_note, node);
        if (n->which != note->which || n->verdict.cause != note->verdict.cause) continue;

        subjects++;
        if (!n->is_rest && strcmp(n->subject, note->subject) != 0) continue;
        n->count += note->count;
        return;
    }

    note->is_rest = subjects == SUBJECTS_MAX;
    expiry_note *copy = cnk_memdup(note, sizeof *note);
    if (copy)
        cnk_list_push_back(&log->notes, &copy->node);
    else
        log_note(log, note);
}

void cnk_housekeeping_expiry_log_gone(cnk_shard *shard, cnk_limit which, cnk_text subject, uint64_t count) {
    cnk_counter_add(&shard->housekeeping->stats.expired[which], count);
    if (count == 0 || subject.len == 0) return;

    add(shard->housekeeping->expiry_log, &(expiry_note){.which = which, .count = count}, subject);
    flush_by(shard->housekeeping->expiry_log, shard->housekeeping->expiry_log->gone_from_ns[which]);
}

void cnk_housekeeping_expiry_log_held(cnk_shard *shard, cnk_limit which, const cnk_meta_topic *topic, uint64_t count,
                                      const cnk_limit_verdict *verdict) {
    cnk_expiry_log *log = shard->housekeeping->expiry_log;
    if (topic == NULL) log->waits[which] = count > 0 ? *verdict : (cnk_limit_verdict){0};
    if (count == 0 || verdict->cause == CNK_HOLD_NONE) return;

    cnk_housekeeping_expiry_log_watch(shard);
    if (topic == NULL && cnk_shard_now_ns(shard) < log->held_from_ns[which]) return;

    expiry_note note = wait_of(shard, which, topic, verdict);
    note.count = count;
    add(log, &note, cnk_text_of(topic ? topic->name : ""));

    const bool is_total = which == CNK_LIMIT_DELETED || which == CNK_LIMIT_BACKUPS;
    if (is_total)
        cnk_housekeeping_expiry_log_flush(shard);
    else
        flush_by(log, 0);
}
