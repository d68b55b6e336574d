/* Lists the deleted bytes that live topics may still have, each with the command that removes them. Shard 0's thread. */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "broker/erase/state.h"
#include "replication/meta/group_config.h"
#include "replication/meta/schedule_topic.h"

enum { MINUTE_MS = 60000, PHRASE_BYTES = 160 };
#define YEAR_9999_MS INT64_C(253370764800000)

static const char *obstacle_of(const erase_log *log) {
    if (log->start < 0) return "its leader does not answer";
    if (log->has_spared) return "compaction has not removed its last tombstone yet";
    if (log->state == LOG_BEHIND) return "this replica is behind its leader, or offline";
    if (log->state == LOG_NEEDS_BORDER) return "its first records cannot be read";
    return "a follower needs its deleted records, or its leader has not dropped their segments";
}

static void tell_batch(cnk_eraser *e, const erase_log *log) {
    const char *name = log->topic->name;
    const int number = (int)log->number;
    cnk_erase_remain(e, ERASE_ALL_NODES, "batch",
                     "Partition %d of %s starts at offset %" PRId64 ", inside a batch, which goes only as a whole. "
                     "To delete its live records too, run 'chronik-ctl topic trim %s -p %d --to %" PRId64
                     "', and erase again.",
                     number, name, log->start, name, number, log->border.batch_end);
}

static void tell_aborted(cnk_eraser *e, const erase_log *log) {
    const char *name = log->topic->name;
    const int number = (int)log->number;
    cnk_erase_remain(e, ERASE_ALL_NODES, "aborted",
                     "Partition %d of %s has records of aborted transactions, which a search does not show. "
                     "To delete them and all earlier records, run 'chronik-ctl topic trim %s -p %d --to %" PRId64
                     "', and erase again. To keep the others, copy the topic, as chronik-erase(7) shows.",
                     number, name, name, number, log->aborted_end);
}

static void tell_uncompacted(cnk_eraser *e, const cnk_meta_topic *topic) {
    char lag[PHRASE_BYTES] = "";
    if (topic->settings.lag_min_ms > 0)
        snprintf(lag, sizeof lag,
                 " It spares records younger than min.compaction.lag.ms=%" PRId64
                 ", so first wait that long, or lower the option.",
                 topic->settings.lag_min_ms);
    else if (topic->settings.link == CNK_TOPIC_FORWARDED)
        snprintf(lag, sizeof lag, " It spares the backlog of the topic's link, so first wait until that is sent.");
    cnk_erase_remain(e, ERASE_ALL_NODES, "uncompacted",
                     "Compaction has not reached all records of %s.%s Run 'chronikd compact now', and erase again.",
                     topic->name, lag);
}

/* The time is rounded up to a minute, so that a topic's partitions and replicas mostly share one line. */
static void tell_tombstones(cnk_eraser *e, const erase_log *log) {
    const int64_t due_ms = log->tombstones_ms < YEAR_9999_MS ? log->tombstones_ms : YEAR_9999_MS;
    const time_t seconds = (time_t)((due_ms + MINUTE_MS - 1) / MINUTE_MS * 60);
    char date[PHRASE_BYTES] = "";
    struct tm utc;
    if (gmtime_r(&seconds, &utc)) strftime(date, sizeof date, "%Y-%m-%d %H:%M", &utc);
    cnk_erase_remain(e, ERASE_ALL_NODES, "tombstone",
                     "Tombstones in %s have their keys, and stay for delete.retention.ms. The oldest can go at %s UTC. "
                     "Then run 'chronikd compact now', and erase again.",
                     log->topic->name, date);
}

static void tell_last_record(cnk_eraser *e, const erase_log *log) {
    char text[ERASE_TEXT_BYTES + CNK_TOPIC_NAME_MAX];
    snprintf(
        text, sizeof text,
        "The last record of partition %d of %s was an expired tombstone, and is erased. Faust hangs at such an end, "
        "until you write a tombstone for an unused key there.",
        (int)log->number, log->topic->name);
    cnk_erase_warn(e, text);
}

/* Adds the names of the groups' dead-letter topics. Returns false without memory. */
static bool find_letter_topics(const cnk_meta_groups *groups, cnk_map *names) {
    for (size_t i = 0; groups && i < groups->count; i++) {
        cnk_meta_group *group = groups->at[i];
        for (const cnk_meta_config *c = group->configs; c < group->configs + group->config_count; c++)
            if (strcmp(c->name, CNK_GROUP_DEAD_LETTER_TOPIC) == 0 && c->value[0] &&
                !cnk_map_get_bytes(names, c->value, strlen(c->value)) &&
                cnk_map_put_bytes(names, c->value, strlen(c->value), group) != 0)
                return false;
    }
    return true;
}

/* A guess: only the records' headers could tell, and reading them all costs too much.
 * The letters outlast the options of the topic and of the group. The name stays, and it had the prefix when they were written. */
static bool may_have_letters(const cnk_meta_image *image, const cnk_meta_topic *topic, const cnk_map *named) {
    const char *prefix = image->group_defaults.dead_letter_prefix;
    return topic->settings.dead_letters || (prefix[0] && strncmp(topic->name, prefix, strlen(prefix)) == 0) ||
           cnk_map_get_bytes(named, topic->name, strlen(topic->name));
}

static void tell_log(cnk_eraser *e, const erase_log *log, const cnk_map *letter_topics) {
    const char *name = log->topic->name;
    if (log->state != LOG_TRIMMED)
        cnk_erase_remain(e, cnk_erase_node(e), "replica",
                         "Partition %d of %s may keep deleted records: %s. Erase again later.", (int)log->number, name,
                         obstacle_of(log));
    if (log->border.splits_batch) tell_batch(e, log);
    if (log->aborted_end > 0) tell_aborted(e, log);
    if (log->uncompacted) tell_uncompacted(e, log->topic);
    if (log->has_tombstones) tell_tombstones(e, log);
    if (log->loses_last && !log->has_spared) tell_last_record(e, log);
    if (log->topic->settings.schedules && log->end > 0 && !cnk_meta_schedule_target(e->run.image, log->topic))
        cnk_erase_remain(e, ERASE_ALL_NODES, "scheduled",
                         "Topic %s may have waiting records of the deleted topic %s. "
                         "Run 'chronik-ctl topic delete %s --purge', and erase again.",
                         name, cnk_meta_schedule_target_name(log->topic).p, name);
    else if (log->has_dead_jobs)
        cnk_erase_remain(e, ERASE_ALL_NODES, "scheduled",
                         "Topic %s still has scheduled records that were copied, replaced or cancelled. "
                         "To delete them, send POST /admin/topics/%s/schedule/trim, and erase again.",
                         name, name);
    if (log->topic->settings.view)
        cnk_erase_remain(e, ERASE_ALL_NODES, "view",
                         "The view %s may have rows or field names from deleted records. "
                         "Run chronik-ctl sql 'DROP MATERIALIZED VIEW \"%s\"', and erase again. "
                         "Its field names stay in the metadata's history even then.",
                         name, name);
    else if (log->end > log->start && may_have_letters(e->run.image, log->topic, letter_topics))
        cnk_erase_remain(e, ERASE_ALL_NODES, "dead-letters",
                         "Topic %s may have dead letters, which may be copies of deleted records. "
                         "That is a guess from its name and from options, so look at its records first. "
                         "To delete them all, run 'chronik-ctl topic trim %s --to end', and erase again.",
                         name, name);
}

void cnk_erase_tell_logs(cnk_eraser *e) {
    const erase_run *r = &e->run;
    cnk_map letter_topics = {0};
    if (!find_letter_topics(r->image->groups, &letter_topics))
        cnk_erase_remain(e, cnk_erase_node(e), "dead-letters",
                         "The node lacked the memory to look for dead letters. Erase again.");
    for (size_t i = 0; i < r->log_count; i++) tell_log(e, &r->logs[i], &letter_topics);
    cnk_map_free(&letter_topics);
}
