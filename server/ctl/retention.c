/* Asks before a change of options deletes records. The broker applies a retention at once, and nothing brings the records back.
 *
 * At a terminal every retention that deletes records needs a yes, and so does the start of compaction. Elsewhere only a number that has probably lost its unit does;
 * a change of a topic is made, with a line on standard error if the node says that records will go. */
#include "retention.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "options.h"
#include "platform/base/crc32c.h"
#include "platform/base/warnings.h"
#include "preview.h"
#include "print.h"
#include "topic.h"
#include "undo.h"

enum { BARE_BELOW = 1000, DEFAULT_RETENTION_MS = 7 * 86400 * 1000 };

static const char *without_prefix(const char *word) { return strncmp(word, "log.", 4) == 0 ? word + 4 : word; }

static bool is_undo(const char *word) { return strncmp(word, "undo.ms=", 8) == 0; }

const char *ctl_retention_lacks_unit(const char *word) {
    const char *name = without_prefix(word);
    const bool ms = strncmp(name, "retention.ms=", 13) == 0 || is_undo(word);
    if (!ms && strncmp(name, "retention.bytes=", 16) != 0) return NULL;
    const char *value = strchr(name, '=') + 1;
    char *end;
    const int64_t n = strtoll(value, &end, 10);
    if (end == value || *end || n < 0 || n >= BARE_BELOW || (n == 0 && is_undo(word))) return NULL;
    return ctl_text("%s means %" PRId64 " %s are written %" PRId64 "%s", word, n,
                    ms ? "milliseconds; days" : "bytes; gigabytes", n, ms ? "d" : "GB");
}

/* A change of the options that decide which records stay. */
typedef struct change {
    const char *level; /* the origin that it sets: topic, broker or cluster */
    const char *ms, *bytes,
        *policy; /* the new values of retention.ms, retention.bytes and cleanup.policy; NULL: unchanged */
} change;

static const char unset[] = "";

/* The last value that the words give the topic's option, or the broker's default for it. NULL: none. */
static const char *given(char *const *words, int count, const char *option, bool set) {
    const char *found = NULL;
    for (int i = 0; i < count; i++) {
        const char *name = words[i], *value = unset;
        if (set) ctl_config_split(words[i], &name, &value);
        if (strcmp(without_prefix(name), option) == 0) found = value;
    }
    return found;
}

/* A broker's default for retention.ms may be in minutes or hours. As in Kafka, the built-in one is not listed. */
static const char *fallback_of(const ctl_setting *s) {
    if (!s->fallback) return strcmp(s->name, "retention.ms") == 0 ? ctl_text("%d", DEFAULT_RETENTION_MS) : s->value;

    const char *unit = strrchr(s->fallback_name, '.');
    const int64_t factor = !unit                           ? 1
                           : strcmp(unit, ".hours") == 0   ? 3600000
                           : strcmp(unit, ".minutes") == 0 ? 60000
                                                           : 1;
    return factor == 1 ? s->fallback : ctl_text("%" PRId64, (int64_t)strtol(s->fallback, NULL, 10) * factor);
}

/* The value of a topic's option after a change at `level`. `next`: NULL, `unset`, or the new value. */
static const char *value_after(const ctl_setting *settings, int count, const char *option, const char *level,
                               const char *next) {
    for (const ctl_setting *s = settings; s < settings + count; s++) {
        if (!s->value || strcmp(s->name, option) != 0) continue;
        if (next == unset) return strcmp(s->origin, level) == 0 ? fallback_of(s) : s->value;
        const bool stays = strcmp(s->origin, "topic") == 0 && strcmp(level, "topic") != 0;
        return next && !stays ? next : s->value;
    }
    return "";
}

static bool has_policy(const ctl_setting *settings, int count, const change *c, const char *policy) {
    return strstr(value_after(settings, count, "cleanup.policy", c->level, c->policy), policy) != NULL;
}

static int64_t limit_of(const ctl_setting *settings, int count, const change *c, const char *text) {
    char *end;
    const int64_t n = strtoll(text, &end, 10);
    return end > text && !*end && n >= 0 && has_policy(settings, count, c, "delete") ? n : INT64_MAX;
}

/* The age in ms at which the topic's records go; INT64_MAX: never. */
static int64_t age_limit(const ctl_setting *settings, int count, const change *c) {
    return limit_of(settings, count, c, value_after(settings, count, "retention.ms", c->level, c->ms));
}

static bool keeps_expired_records(const ctl_setting *settings, int count) {
    return strcmp(value_after(settings, count, "message.timestamp.type", "topic", NULL), "LogAppendTime") == 0 ||
           value_after(settings, count, "retention.group", "topic", NULL)[0];
}

const char *ctl_retention_refusal(const char *topic, int64_t time_ms, bool yes) {
    static int64_t limit_ms = -1;
    static int count;
    const int64_t age_ms = ctl_wall_ms() - time_ms;
    if (age_ms <= CNK_FRESH_RECORD_MS) return NULL;

    if (limit_ms < 0) {
        const ctl_setting *settings = ctl_settings_try(CTL_RESOURCE_TOPIC, topic, &count);
        limit_ms = count > 0 ? age_limit(settings, count, &(change){.level = "topic"}) : DEFAULT_RETENTION_MS;
        if (count > 0 ? keeps_expired_records(settings, count) : yes) limit_ms = INT64_MAX;
    }
    if (age_ms <= limit_ms) return NULL;

    return count > 0
               ? "is refused: " CNK_EXPIRED_REFUSAL
               : "is older than the default retention.ms, and the topic's options cannot be read. If the topic keeps "
                 "such records, give --yes";
}

/* The bytes that each partition keeps; INT64_MAX: all. */
static int64_t size_limit(const ctl_setting *settings, int count, const change *c) {
    return limit_of(settings, count, c, value_after(settings, count, "retention.bytes", c->level, c->bytes));
}

/* Estimates the offsets beyond a size, as if all records were equally large. The spot's `answer` has its bytes. */
static int64_t beyond(const ctl_spot *s, int64_t bytes) {
    return s->answer > bytes
               ? 1 + (int64_t)((double)(s->end - s->start - 1) * (double)(s->answer - bytes) / (double)s->answer)
               : 0;
}

typedef struct loss { /* of one topic, by a change */
    const char *topic;
    int64_t all, lost; /* offsets; -1: unknown. Nobody knows how many a compaction removes */
    int64_t at_risk;   /* `lost`, or else `all` */
    int64_t start_sum; /* of the start offsets without the records at risk. A trim cannot hide further ones in it */
    bool compacts, stored;
} loss;

static loss count_loss(ctl_topic *topic, const change *c) {
    const change none = {.level = c->level};
    int count;
    const ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_TOPIC, topic->name, &count);
    const int64_t limit = age_limit(settings, count, c), now = ctl_wall_ms();
    const bool expires = limit < now && limit < age_limit(settings, count, &none);
    const int64_t bytes = size_limit(settings, count, c);
    const bool shrinks = bytes < size_limit(settings, count, &none);
    const bool compacts = has_policy(settings, count, c, "compact") && !has_policy(settings, count, &none, "compact");
    const bool stored = strcmp(value_after(settings, count, "remote.storage.enable", c->level, NULL), "true") == 0;
    if (!expires && !shrinks && !compacts) return (loss){.topic = topic->name};

    ctl_spot *spots = ctl_spots_of(&(ctl_topics){.topics = topic, .count = 1}, &count);
    int64_t all = 0, lost = 0, start_sum = 0;
    bool known = true, sized = true;
    if (shrinks) ctl_spots_find_bytes(spots, count);
    ctl_spots_find(spots, count,
                   &(ctl_position){.kind = CTL_TIME, .number = expires ? now - limit : 0, .deletes = true});
    for (int i = 0; i < count; i++) {
        const int64_t old = spots[i].at - spots[i].start, excess = shrinks ? beyond(&spots[i], bytes) : 0;
        known &= !spots[i].error;
        sized &= !shrinks || spots[i].answer >= 0;
        all += spots[i].end - spots[i].start;
        start_sum += spots[i].start;
        lost += spots[i].end == spots[i].start ? 0 : old > excess ? old : excess;
    }

    const bool is_counted = sized && !compacts;
    if (!known) all = lost = -1;
    return (loss){.topic = topic->name,
                  .all = all,
                  .lost = is_counted ? lost : -1,
                  .at_risk = is_counted ? lost : all,
                  .start_sum = start_sum + (is_counted ? lost : all),
                  .compacts = compacts,
                  .stored = stored};
}

/* The options that decide which records of a topic stay. */
static const char *look_at_limits(const void *name) {
    int count;
    const ctl_setting *settings = ctl_settings_try(CTL_RESOURCE_TOPIC, name, &count);
    const char *text = "";
    for (const ctl_setting *s = settings; s < settings + count; s++)
        if (s->value && (strncmp(s->name, "retention.", 10) == 0 || strcmp(s->name, "cleanup.policy") == 0))
            text = ctl_text("%s %s=%s,%s,%s", text, s->name, s->value, s->origin, s->fallback ? s->fallback : "");
    return text;
}

void ctl_retention_watch(const ctl *c, const ctl_topics *topics) {
    for (const ctl_topic *t = topics->topics; t < topics->topics + topics->count; t++)
        ctl_preview_watch(c, ctl_text("the retention of topic %s", t->name), look_at_limits, t->name);
}

static const char *look_at_names(const void *arg) {
    const ctl_topics all = ctl_topics_all();
    uint32_t sum = 0;
    (void)arg;

    for (const ctl_topic *t = all.topics; t < all.topics + all.count; t++)
        if (!t->internal) sum = cnk_crc32c(sum, t->name, strlen(t->name) + 1);
    return ctl_text("%" PRIu32, sum);
}

/* A broker's default also reaches the topics that appear during the question. */
static void watch_limits(const ctl *command, const ctl_topics *found, bool of_broker) {
    if (of_broker) ctl_preview_watch(command, "the list of topics", look_at_names, NULL);

    (void)ctl_preview_watch_topics(command, found);
    ctl_retention_watch(command, found);
}

typedef struct losses { /* only of the topics that would lose records, or do not tell */
    loss *at;
    int count;
} losses;

/* The next yes holds only while the topics and their limits are the counted ones. */
static losses count_losses(const ctl *command, int resource, const char *name, char *const *words, int count,
                           bool set) {
    const bool of_broker = resource == CTL_RESOURCE_BROKER;
    const change c = {!of_broker ? "topic"
                      : name[0]  ? "broker"
                                 : "cluster",
                      given(words, count, "retention.ms", set), given(words, count, "retention.bytes", set),
                      given(words, count, "cleanup.policy", set)};
    if (!c.ms && !c.bytes && !c.policy) return (losses){0};

    const ctl_topics found = of_broker ? ctl_topics_all() : ctl_topics_of((char *[]){ctl_text("%s", name)}, 1);
    watch_limits(command, &found, of_broker);

    losses all = {.at = ctl_alloc((size_t)found.count, sizeof *all.at)};
    for (int i = 0; i < found.count; i++) {
        if (found.topics[i].error || found.topics[i].internal) continue;

        const loss one = count_loss(&found.topics[i], &c);
        if (one.at_risk != 0) all.at[all.count++] = one;
    }
    return all;
}

static void print_losses(const losses *all) {
    if (all->count == 0) return;

    ctl_table *t = ctl_table_new("topic|#offsets|#would go");
    for (const loss *l = all->at; l < all->at + all->count; l++) {
        if (l->compacts) ctl_note("compaction keeps only the newest record of each key in topic %s", l->topic);
        if (l->compacts && l->stored)
            ctl_note(
                "records of topic %s that are in the object store already stay uncompacted, also those of deleted keys",
                l->topic);
        ctl_cell(t, "%s", l->topic);
        ctl_cell_number(t, l->all >= 0, l->all);
        ctl_cell_number(t, l->lost >= 0, l->lost);
    }
    ctl_table_print(t, NULL);
}

/* Names the topics that may lose more than was shown. Returns whether there are any. */
static bool note_growth(const losses *shown, const losses *now) {
    bool grows = false;
    for (int i = 0; i < now->count; i++) {
        const loss *l = &now->at[i];
        const loss *before = NULL;
        for (int k = 0; k < shown->count; k++)
            if (strcmp(shown->at[k].topic, l->topic) == 0) before = &shown->at[k];
        if (before && (before->at_risk < 0 || (l->at_risk >= 0 && l->start_sum <= before->start_sum))) continue;

        ctl_note("topic %s %s", l->topic,
                 l->at_risk < 0 ? "cannot be counted now" : "may lose more records than were shown");
        grows = true;
    }
    return grows;
}

/* A script is not asked, and must not fail for want of a right that only the preview needs. */
static void tell_script(const ctl *c, const char *topic, char *const *words, int count, bool set) {
    static const char *const options[] = {"retention.ms", "retention.bytes", "cleanup.policy"};
    const char *query = "";
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const char *value = given(words, count, options[i], set);
        if (value) query = ctl_text("%s&%s=%s", query, options[i], value == unset ? "default" : ctl_url_encoded(value));
    }
    if (query[0]) ctl_undo_tell_expiry(c, topic, query + 1);
}

void ctl_retention_confirm(const ctl *c, int resource, const char *name, char *const *words, int count, bool set) {
    const char *bare = NULL;
    for (int i = 0; i < count && !ctl_value(c, CTL_YES); i++) {
        const char *warning = ctl_retention_lacks_unit(words[i]);
        if (warning && is_undo(words[i])) {
            if (resource == CTL_RESOURCE_TOPIC)
                (void)ctl_preview_watch_topics(c, &(ctl_topics){.topics = &(ctl_topic){.name = name}, .count = 1});
            ctl_note("%s", warning);
            ctl_confirm(c, "Set it, and purge a deleted topic after that time");
        } else if (!bare) {
            bare = warning;
        }
    }
    if (ctl_value(c, CTL_YES) || (!bare && !ctl_can_ask())) {
        if (resource == CTL_RESOURCE_TOPIC) tell_script(c, name, words, count, set);
        return;
    }

    const losses shown = count_losses(c, resource, name, words, count, set);
    print_losses(&shown);
    if (bare) ctl_note("%s", bare);
    if (!bare && shown.count == 0) return;

    const char *question = ctl_text("%s it, and delete %s", set ? "Set" : "Reset",
                                    bare ? "all records beyond that limit" : "these records");
    ctl_confirm(c, "%s", question);

    /* The second question covers all later growth, so a busy topic takes two answers, and never more. */
    const losses now = count_losses(c, resource, name, words, count, set);
    if (note_growth(&shown, &now)) {
        print_losses(&now);
        ctl_confirm(c, "%s, and any more that the change reaches by then", question);
    }
}
