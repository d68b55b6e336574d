/* Finds the limits that a record makes stricter, and gives each a hold. housekeeping/grace.c obeys the holds.
 *
 * Bodies of the records, little-endian. A reader may skip all three.
 *   RULES   i64 Unix time; 0 in a snapshot · u8 flags (1 stores, 2 from birth, 4 holds all) · u16 remembered · u32 recoveries
 *           · i64 producers; -1: void · i64 transactional ids · u8 count · i64 for each value of keeps.h
 *   CHANGE  i64 Unix time · u16 confirmed limits; for the CONFIGS, BROKER_CONFIGS or RESTORE that follows in its command
 *   HOLDS   in snapshots: 16 topic id; zero: the broker's · u8 count, each: u8 limit · u8 cause · u8 policy · i64 former · i64 since
 *
 * A hold becomes durable together with its cause, since both come from one record. A stored command may lack its CHANGE, so
 * the grace period of its change begins when a node applies it. */
#include "replication/meta/rules.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/internal.h"
#include "replication/meta/link_topic.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/tiering.h"

enum { STORES = 1, FROM_BIRTH = 2, HOLDS_ALL = 4, MINUTE_MS = 60000 };

_Static_assert(sizeof(cnk_rules) == sizeof(cnk_keeps) + 24, "cnk_rules has no padding");

/* What has made limits stricter. */
typedef struct rule_event {
    const cnk_meta_options *options;
    cnk_hold_cause cause;
    int64_t at_ms;
    bool holds_all; /* the data has aged while nothing expired */
} rule_event;

bool cnk_rules_are_void(const cnk_meta_rules *rules, uint32_t recoveries) {
    if (rules == NULL) return recoveries > 0;
    return rules->now.producers_ms < 0 || rules->now.recoveries < recoveries;
}

void cnk_meta_command_void_rules(cnk_meta_command *command, const cnk_meta_image *image) {
    cnk_rules rules = {.keeps = cnk_keeps_started_with(&(cnk_meta_options){0})};
    if (image->rules) rules = image->rules->now;

    rules.producers_ms = -1;
    cnk_meta_command_rules(command, &rules, 0, false);
}

int64_t cnk_rules_limit(const cnk_rules *rules, cnk_limit which) {
    const int64_t minutes = rules->keeps.value[CNK_KEEP_OFFSETS_MINUTES];

    CNK_ASSERT(which >= CNK_TOPIC_LIMITS);
    switch (which) {
    case CNK_LIMIT_OFFSETS: return minutes >= 0 && minutes <= INT32_MAX ? minutes * MINUTE_MS : -1;
    case CNK_LIMIT_PRODUCERS: return rules->producers_ms;
    case CNK_LIMIT_TXN_IDS: return rules->txn_ids_ms;
    case CNK_LIMIT_BACKUPS: return rules->keeps.value[CNK_KEEP_BACKUP_MS];
    default: return 0;
    }
}

bool cnk_rules_topic_deletes(const cnk_meta_topic *topic, const cnk_topic_settings *s) {
    const bool mirrors = s->link == CNK_TOPIC_FOLLOWING && !cnk_meta_topic_config(topic, CNK_LINK_MARK_ARCHIVE);
    return s->delete_ && !mirrors; /* L5 */
}

int64_t cnk_rules_topic_limit(const cnk_meta_topic *topic, const cnk_topic_settings *s, cnk_limit which) {
    const bool deletes = cnk_rules_topic_deletes(topic, s);

    CNK_ASSERT(which < CNK_TOPIC_LIMITS);
    switch (which) {
    case CNK_LIMIT_AGE: return deletes ? s->retention_ms : -1;
    case CNK_LIMIT_BYTES: return deletes ? s->retention_bytes : -1;
    case CNK_LIMIT_LAG: return s->compact ? s->lag_min_ms : -1;
    default: return s->compact ? s->delete_retention_ms : -1;
    }
}

const cnk_hold *cnk_rules_hold(const cnk_meta_image *image, const cnk_meta_topic *topic, cnk_limit which) {
    const cnk_holds *holds = NULL;
    if (topic)
        holds = topic->holds;
    else if (image->rules)
        holds = &image->rules->holds;

    return holds && holds->at[which].cause != CNK_HOLD_NONE ? &holds->at[which] : NULL;
}

int64_t cnk_rules_grace_ms(const cnk_meta_options *options, cnk_limit which, cnk_hold_cause cause) {
    const bool is_brief = cause == CNK_HOLD_CHANGE && which != CNK_LIMIT_LAG;
    return is_brief && options->change_grace_ms < options->grace_ms ? options->change_grace_ms : options->grace_ms;
}

void cnk_meta_rules_unref(cnk_meta_rules *rules) {
    if (rules && atomic_fetch_sub_explicit(&rules->refs, 1, memory_order_acq_rel) == 1) cnk_free(rules);
}

/* ---- new holds -------------------------------------------------------------------------------------------------- */

/* A second event within a grace period keeps all that the first one has kept, and at least as long. */
static void hold_begin(cnk_holds *holds, cnk_limit which, const rule_event *e, int64_t former, uint8_t policy) {
    const cnk_hold first = holds->at[which];
    const int64_t left_ms = cnk_rules_grace_ms(e->options, which, first.cause) - (e->at_ms - first.since_ms);
    cnk_hold *hold = &holds->at[which];

    *hold = (cnk_hold){former, e->at_ms, (uint8_t)e->cause, policy};
    if (first.cause == CNK_HOLD_NONE || left_ms <= 0) return;

    if (cnk_limit_is_stricter(former, first.former)) {
        hold->former = first.former;
        hold->policy = first.policy;
    }
    if (e->cause == CNK_HOLD_CHANGE) hold->cause = first.cause;
}

/* Programs empty a topic by lowering its retention. A limit that falls because the topic has lost its own option was not asked for. */
static bool is_asked_for(const cnk_topic_settings *before, const cnk_topic_settings *now, cnk_limit which) {
    switch (which) {
    case CNK_LIMIT_AGE:
        return cnk_limit_is_stricter(now->retention_ms, before->retention_ms) && (now->own_ms || !before->own_ms);
    case CNK_LIMIT_BYTES:
        return cnk_limit_is_stricter(now->retention_bytes, before->retention_bytes) &&
               (now->own_bytes || !before->own_bytes);
    case CNK_LIMIT_TOMBSTONES:
        return now->delete_retention_ms < before->delete_retention_ms || (now->compact && !before->compact);
    default: return false;
    }
}

static int holds_store(cnk_meta_topic *topic, const cnk_holds *holds) {
    bool any = false;
    for (cnk_limit which = 0; which < CNK_TOPIC_LIMITS; which++) any |= holds->at[which].cause != CNK_HOLD_NONE;

    cnk_free(topic->holds);
    topic->holds = any ? cnk_memdup(holds, sizeof *holds) : NULL;
    return any && topic->holds == NULL ? CHRONIK_ENOMEM : 0;
}

static cnk_topic_settings settings_in(const cnk_meta_image *image, const cnk_meta_topic *topic, const rule_event *e) {
    const int32_t node = e->options->node_id;
    if (image->rules) return cnk_keeps_settings(image, node, &image->rules->now.keeps, image->rules->now.stores, topic);
    if (e->cause != CNK_HOLD_UPGRADE) return topic->settings;

    const cnk_keeps unknown = cnk_keeps_unknown(cnk_keeps_started_with(e->options));
    return cnk_keeps_settings(image, node, &unknown, cnk_meta_has_tiering(image, e->options), topic);
}

/* `topic` is not shared yet, and has the holds of `old`. */
static int compare(const cnk_meta_image *old_image, const cnk_meta_topic *old, const cnk_meta_image *image,
                   cnk_meta_topic *topic, const rule_event *e) {
    if (topic->internal) return 0;

    const cnk_topic_settings before = settings_in(old_image, old, e), now = settings_in(image, topic, e);
    const uint8_t policy = (before.delete_ ? CNK_KEEP_DELETES : 0) | (before.compact ? CNK_KEEP_COMPACTS : 0);
    cnk_holds holds = {0};
    if (topic->holds) holds = *topic->holds;

    const char *group = cnk_meta_retention_group(old);
    const bool exposes_jobs = group && !cnk_meta_retention_group_is(topic, group);

    for (cnk_limit which = 0; which < CNK_TOPIC_LIMITS; which++) {
        const bool is_confirmed = image->change.confirmed & 1u << which;
        const bool is_asked = e->cause == CNK_HOLD_CHANGE ? is_asked_for(&before, &now, which) : is_confirmed;
        if (is_asked || is_confirmed) holds.at[which] = (cnk_hold){0};

        int64_t former = cnk_rules_topic_limit(old, &before, which);
        const bool is_timeless = which == CNK_LIMIT_LAG && former == 0;
        if (exposes_jobs || (e->holds_all && !is_timeless)) former = -1;

        if (!is_asked && cnk_limit_is_stricter(cnk_rules_topic_limit(topic, &now, which), former))
            hold_begin(&holds, which, e, former, policy);
    }
    return holds_store(topic, &holds);
}

int cnk_meta_holds_changed(const cnk_meta_image *old_image, const cnk_meta_topic *old, const cnk_meta_image *image,
                           cnk_meta_topic *topic, const cnk_meta_options *options) {
    if (options->wall_ms == NULL) return 0;

    const bool is_promoted = old->settings.link == CNK_TOPIC_FOLLOWING && topic->settings.link != CNK_TOPIC_FOLLOWING;
    const rule_event e = {.options = options,
                          .cause = is_promoted ? CNK_HOLD_PROMOTION : CNK_HOLD_CHANGE,
                          .at_ms = image->change.at_ms > 0 ? image->change.at_ms : options->wall_ms(options->arg)};
    return compare(old_image, old, image, topic, &e);
}

/* Takes the reference to `topic`, and puts it into the image unless `rc` is an error. */
static int replace_unless(int rc, cnk_meta_image *image, cnk_meta_topic *topic) {
    if (rc == 0) rc = cnk_meta_image_replace(image, topic);
    if (rc != 0) cnk_meta_topic_unref(topic);
    return rc;
}

static int hold_topic(const cnk_meta_image *old_image, cnk_meta_image *image, const cnk_meta_topic *old,
                      const rule_event *e) {
    cnk_meta_topic *topic = NULL;
    int rc = cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic);
    if (rc == 0) rc = compare(old_image, old, image, topic, e);
    return replace_unless(rc, image, topic);
}

static bool is_time(int64_t ms) { return ms >= 0 && ms <= INT64_MAX / 4; }

int cnk_meta_holds_restored(cnk_meta_image *image, const cnk_meta_topic *topic, const cnk_meta_options *options) {
    const rule_event e = {options, CNK_HOLD_RESTORE, topic->restored_ms, true};
    return options->wall_ms && is_time(e.at_ms) ? hold_topic(image, image, topic, &e) : 0;
}

static int64_t former_limit(const cnk_meta_image *old_image, cnk_limit which, const rule_event *e) {
    const cnk_meta_rules *old = old_image->rules;

    if (which == CNK_LIMIT_BACKUPS) return old ? cnk_rules_limit(&old->now, which) : old_image->backup_keep_ms;
    if (which == CNK_LIMIT_DELETED) return e->holds_all ? -1 : 0;
    return old && !e->holds_all ? cnk_rules_limit(&old->now, which) : -1;
}

/* The image's rules are new, and not shared yet. */
static int hold_everything(const cnk_meta_image *old_image, cnk_meta_image *image, rule_event e) {
    cnk_meta_rules *rules = image->rules;
    if (old_image->rules == NULL)
        e.cause = CNK_HOLD_UPGRADE;
    else
        e.cause = e.holds_all ? CNK_HOLD_RESTORE : CNK_HOLD_START;

    for (cnk_limit which = CNK_TOPIC_LIMITS; which < CNK_LIMITS; which++) {
        const int64_t former = former_limit(old_image, which, &e);
        if (cnk_limit_is_stricter(cnk_rules_limit(&rules->now, which), former))
            hold_begin(&rules->holds, which, &e, former, 0);
    }

    int rc = 0;
    for (size_t i = 0; rc == 0 && i < old_image->held_count; i++)
        rc = hold_topic(old_image, image, old_image->by_id[i], &e);
    return rc;
}

/* ---- records ---------------------------------------------------------------------------------------------------- */

static int rules_set(cnk_meta_image *image, const cnk_rules *now) {
    cnk_meta_rules *rules = cnk_calloc(1, sizeof *rules);
    if (rules == NULL) return CHRONIK_ENOMEM;

    atomic_init(&rules->refs, 1);
    rules->now = *now;
    if (image->rules) rules->holds = image->rules->holds;

    cnk_meta_rules_unref(image->rules);
    image->rules = rules;
    return 0;
}

void cnk_meta_rules_write(const cnk_rules *rules, int64_t now_ms, bool holds_all, cnk_writer *out) {
    const int flags = (rules->stores ? STORES : 0) | (rules->from_birth ? FROM_BIRTH : 0) | (holds_all ? HOLDS_ALL : 0);

    cnk_write_le64(out, (uint64_t)now_ms);
    cnk_write_u8(out, (uint8_t)flags);
    cnk_write_le16(out, rules->remembered);
    cnk_write_le32(out, rules->recoveries);
    cnk_write_le64(out, (uint64_t)rules->producers_ms);
    cnk_write_le64(out, (uint64_t)rules->txn_ids_ms);

    cnk_write_u8(out, CNK_KEEP_COUNT);
    for (size_t i = 0; i < CNK_KEEP_COUNT; i++) cnk_write_le64(out, (uint64_t)rules->keeps.value[i]);
}

int cnk_meta_rules_apply(cnk_meta_image *image, const cnk_meta_options *options, cnk_reader *body) {
    const int64_t at_ms = (int64_t)cnk_read_le64(body);
    const unsigned flags = cnk_read_u8(body);
    cnk_rules now = {.stores = flags & STORES, .from_birth = flags & FROM_BIRTH};
    now.remembered = cnk_read_le16(body);
    now.recoveries = cnk_read_le32(body);
    now.producers_ms = (int64_t)cnk_read_le64(body);
    now.txn_ids_ms = (int64_t)cnk_read_le64(body);

    const unsigned count = cnk_read_u8(body);
    for (size_t i = 0; i < CNK_KEEP_COUNT; i++) now.keeps.value[i] = (int64_t)cnk_read_le64(body);
    if (body->error != 0 || count < CNK_KEEP_COUNT || !is_time(at_ms)) return CHRONIK_ECORRUPT;

    if (image->rules && memcmp(&image->rules->now, &now, sizeof now) == 0) return 0;
    if (at_ms == 0 || options->wall_ms == NULL || image->next_stream == CNK_META_STREAM + 1)
        return rules_set(image, &now);

    cnk_meta_image *old_image = NULL;
    int rc = cnk_meta_image_copy(image, &old_image);
    if (rc == 0) rc = rules_set(image, &now);
    if (rc == 0) rc = hold_everything(old_image, image, (rule_event){options, CNK_HOLD_NONE, at_ms, flags & HOLDS_ALL});
    cnk_meta_image_unref(old_image);
    return rc;
}

int cnk_meta_change_apply(cnk_meta_image *image, cnk_reader *body) {
    image->change.at_ms = (int64_t)cnk_read_le64(body);
    image->change.confirmed = cnk_read_le16(body);
    return is_time(image->change.at_ms) ? 0 : CHRONIK_ECORRUPT;
}

void cnk_meta_holds_write(const cnk_uuid *topic_id, const cnk_holds *holds, cnk_writer *out) {
    uint8_t count = 0;
    for (size_t i = 0; i < CNK_LIMITS; i++)
        if (holds->at[i].cause != CNK_HOLD_NONE) count++;
    cnk_write_uuid(out, topic_id);
    cnk_write_u8(out, count);

    for (size_t i = 0; i < CNK_LIMITS; i++) {
        const cnk_hold *hold = &holds->at[i];
        if (hold->cause == CNK_HOLD_NONE) continue;

        cnk_write_u8(out, (uint8_t)i);
        cnk_write_u8(out, hold->cause);
        cnk_write_u8(out, hold->policy);
        cnk_write_le64(out, (uint64_t)hold->former);
        cnk_write_le64(out, (uint64_t)hold->since_ms);
    }
}

/* A later release may know more limits and causes. */
static int holds_read(cnk_reader *body, cnk_holds *ret_holds) {
    for (unsigned count = cnk_read_u8(body); count > 0; count--) {
        const unsigned which = cnk_read_u8(body);
        cnk_hold hold = {.cause = cnk_read_u8(body)};
        hold.policy = cnk_read_u8(body);
        hold.former = (int64_t)cnk_read_le64(body);
        hold.since_ms = (int64_t)cnk_read_le64(body);
        if (!is_time(hold.since_ms)) return CHRONIK_ECORRUPT;

        if (hold.cause >= CNK_HOLD_CLOCK) hold.cause = CNK_HOLD_START;
        if (which < CNK_LIMITS) ret_holds->at[which] = hold;
    }
    return body->error != 0 ? CHRONIK_ECORRUPT : 0;
}

int cnk_meta_holds_apply(cnk_meta_image *image, cnk_reader *body) {
    const cnk_uuid id = cnk_read_uuid(body);
    cnk_holds holds = {0};
    int rc = holds_read(body, &holds);
    if (rc != 0) return rc;

    if (cnk_uuid_is_zero(&id)) {
        rc = image->rules ? rules_set(image, &image->rules->now) : CHRONIK_ECORRUPT;
        if (rc == 0) image->rules->holds = holds;
        return rc;
    }

    const cnk_meta_topic *old = cnk_meta_topic_any_by_id(image, &id);
    cnk_meta_topic *topic = NULL;
    rc = old ? cnk_meta_topic_clone(old, 0, SIZE_MAX, &topic) : CHRONIK_ECORRUPT;
    if (rc == 0) rc = holds_store(topic, &holds);
    return replace_unless(rc, image, topic);
}
