/* Asks before a change of options deletes records. The broker applies a retention at once, and nothing brings the records back.
 *
 * At a terminal every retention time that deletes records needs a yes. Elsewhere only a number that has probably lost its unit does. */
#include "retention.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "options.h"
#include "print.h"

enum { BARE_BELOW = 1000 };

static const char *without_prefix(const char *word) { return strncmp(word, "log.", 4) == 0 ? word + 4 : word; }

const char *ctl_retention_lacks_unit(const char *word) {
    const char *name = without_prefix(word);
    const bool ms = strncmp(name, "retention.ms=", 13) == 0;
    if (!ms && strncmp(name, "retention.bytes=", 16) != 0) return NULL;
    const char *value = strchr(name, '=') + 1;
    char *end;
    const int64_t n = strtoll(value, &end, 10);
    if (end == value || *end || n < 0 || n >= BARE_BELOW) return NULL;
    return ctl_text("%s means %" PRId64 " %s are written %" PRId64 "%s", word, n,
                    ms ? "milliseconds; days" : "bytes; gigabytes", n, ms ? "d" : "GB");
}

/* The last value that the words give the topic's option, or the broker's default for it. NULL: none. */
static const char *given(char *const *words, int count, const char *option) {
    const char *found = NULL, *name, *value;
    for (int i = 0; i < count; i++) {
        ctl_config_split(words[i], &name, &value);
        if (strcmp(without_prefix(name), option) == 0) found = value;
    }
    return found;
}

/* The age in ms at which the topic's records go; INT64_MAX: never. new_ms, new_policy: NULL, or the option's new value. */
static int64_t age_limit(const ctl_setting *settings, int count, const char *new_ms, const char *new_policy,
                         bool of_broker) {
    const char *ms = "", *policy = "";
    char *end;
    for (int i = 0; i < count; i++) {
        const bool stays = of_broker && strcmp(settings[i].origin, "topic") == 0;
        if (!settings[i].value) continue;
        if (strcmp(settings[i].name, "retention.ms") == 0) ms = new_ms && !stays ? new_ms : settings[i].value;
        if (strcmp(settings[i].name, "cleanup.policy") == 0)
            policy = new_policy && !stays ? new_policy : settings[i].value;
    }
    const int64_t n = strtoll(ms, &end, 10);
    return end > ms && !*end && n >= 0 && strstr(policy, "delete") ? n : INT64_MAX;
}

/* Adds a row if records of the topic would go, or if a partition does not tell. */
static bool add_loss(ctl_table *t, ctl_topic *topic, const char *ms, const char *policy, bool of_broker) {
    int count;
    const ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_TOPIC, topic->name, &count);
    const int64_t limit = age_limit(settings, count, ms, policy, of_broker), now = ctl_wall_ms();
    if (limit >= now || limit >= age_limit(settings, count, NULL, NULL, of_broker)) return false;
    ctl_spot *spots = ctl_spots_of(&(ctl_topics){.topics = topic, .count = 1}, &count);
    int64_t all = 0, lost = 0;
    bool known = true;
    ctl_spots_find(spots, count, &(ctl_position){CTL_TIME, now - limit});
    for (int i = 0; i < count; i++) {
        known &= !spots[i].error;
        all += spots[i].end - spots[i].start;
        lost += spots[i].at - spots[i].start;
    }
    if (known && lost == 0) return false;
    ctl_cell(t, "%s", topic->name);
    ctl_cell_number(t, known, all);
    ctl_cell_number(t, known, lost);
    return true;
}

/* Prints the topics that would lose records for their age. Returns whether there are any. */
static bool show_losses(int resource, const char *name, char *const *words, int count) {
    const char *ms = given(words, count, "retention.ms"), *policy = given(words, count, "cleanup.policy");
    const bool of_broker = resource == CTL_RESOURCE_BROKER;
    bool any = false;
    if (!ms && !policy) return false;
    const ctl_topics found = of_broker ? ctl_topics_all() : ctl_topics_of((char *[]){ctl_text("%s", name)}, 1);
    ctl_table *t = ctl_table_new("topic|#offsets|#would go");
    for (int i = 0; i < found.count; i++)
        if (!found.topics[i].error && !found.topics[i].internal)
            any |= add_loss(t, &found.topics[i], ms, policy, of_broker);
    if (any) ctl_table_print(t, NULL);
    return any;
}

void ctl_retention_confirm(const ctl *c, int resource, const char *name, char *const *words, int count) {
    const char *bare = NULL;
    for (int i = 0; i < count && !bare; i++) bare = ctl_retention_lacks_unit(words[i]);
    if (ctl_value(c, CTL_YES) || (!bare && !ctl_can_ask())) return;
    const bool loses = show_losses(resource, name, words, count);
    if (bare) ctl_note("%s", bare);
    if (bare || loses)
        ctl_confirm(c, "Set it, and delete %s", bare ? "all records beyond that limit" : "these records");
}
