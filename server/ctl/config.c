#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "child.h"
#include "client.h"
#include "link.h"
#include "options.h"
#include "print.h"
#include "retention.h"
#include "common/text.h"
#include "retry.h"

typedef struct subject { /* whose options */
    int resource;
    const char *name; /* "": every broker's */
    char **words;     /* the options */
    int count;
} subject;

static subject subject_of(const ctl *c) {
    const char *broker = ctl_value(c, CTL_BROKER), *group = ctl_value(c, CTL_GROUP);
    if (broker && group) ctl_die(CTL_USAGE, "give --broker or --group, not both");
    if (group) return (subject){CTL_RESOURCE_GROUP, group, c->words, c->count};
    if (broker) {
        const bool all = strcmp(broker, "all") == 0;
        if (!all) ctl_number(c, CTL_BROKER, 0, 0, INT32_MAX);
        return (subject){CTL_RESOURCE_BROKER, all ? "" : broker, c->words, c->count};
    }
    if (c->count == 0 || strchr(c->words[0], '='))
        ctl_die(CTL_USAGE, "name a topic first, or a broker: --broker 1, --broker all; or --group NAME");
    const ctl_topics topic = ctl_topics_need(c->words, 1);
    if (topic.count != 1) ctl_die(CTL_USAGE, "name one topic; this command takes no pattern");
    return (subject){CTL_RESOURCE_TOPIC, topic.topics[0].name, c->words + 1, c->count - 1};
}

static _Noreturn void tell_missing(const char *option, const ctl_setting *settings, int count) {
    const char **names = ctl_alloc((size_t)count, sizeof *names);
    for (int i = 0; i < count; i++) names[i] = settings[i].name;
    const char *nearest = ctl_nearest(option, names, (size_t)count);
    ctl_die(CTL_FAILED, "there is no option %s%s%s%s", option, nearest ? "; did you mean " : "; --all lists them",
            nearest ? nearest : "", nearest ? "?" : "");
}

static int by_setting(const void *a, const void *b) {
    return strcmp(((const ctl_setting *)a)->name, ((const ctl_setting *)b)->name);
}

/* The response for all brokers has only the options that are set for all. One broker's file and defaults give the others. */
static ctl_setting *with_unset(ctl_setting *set, int *count) {
    enum { SOURCE_FILE = 4 };
    const cnk_describe_cluster_response *cluster =
        CTL_ASK(describe_cluster, CTL_ANY_NODE, &(cnk_describe_cluster_request){.endpoint_type = 1});
    if (cluster->brokers.count <= 0) return set;

    int known;
    const int set_count = *count;
    const ctl_setting *of_one =
        ctl_settings_of(CTL_RESOURCE_BROKER, ctl_text("%d", (int)cluster->brokers.items[0].broker_id), &known);
    ctl_setting *all = ctl_alloc((size_t)set_count + (size_t)known, sizeof *all);
    ctl_sort(set, set_count, sizeof *set, by_setting);
    for (int i = 0; i < set_count; i++) all[i] = set[i];

    for (int i = 0; i < known; i++) {
        ctl_setting s = of_one[i];
        if (ctl_find(&s, set, set_count, sizeof *set, by_setting)) continue;
        if (strcmp(s.origin, "broker") == 0) { /* that broker's alone */
            const bool inherits = s.synonym_count > 1 && strcmp(s.synonyms[1].name, s.name) == 0;
            s.value = inherits ? s.synonyms[1].value : NULL;
            s.origin = inherits && s.synonyms[1].source == SOURCE_FILE ? "file" : "default";
        }
        all[(*count)++] = s;
    }
    return all;
}

int ctl_config_get(const ctl *c) {
    const subject s = subject_of(c);
    int count;
    ctl_setting *settings = ctl_settings_of(s.resource, s.name, &count);
    if (s.resource == CTL_RESOURCE_BROKER && !*s.name && (s.count > 0 || ctl_value(c, CTL_ALL)))
        settings = with_unset(settings, &count);
    ctl_sort(settings, count, sizeof *settings, by_setting);
    for (int i = 0; i < s.count; i++)
        if (!ctl_find(&(ctl_setting){.name = s.words[i]}, settings, count, sizeof *settings, by_setting))
            tell_missing(s.words[i], settings, count);
    if (s.count == 1 && !ctl_json) { /* the value alone, for $(…) */
        const ctl_setting *found =
            ctl_find(&(ctl_setting){.name = s.words[0]}, settings, count, sizeof *settings, by_setting);
        text_print(stdout, "%s\n", found->value ? found->value : "");
        return CTL_OK;
    }
    const char *own = s.resource == CTL_RESOURCE_GROUP ? "group" : "topic";
    ctl_table *t = ctl_table_new("option|value|set by");
    for (int i = 0; i < count; i++) {
        const char *origin = settings[i].origin;
        bool wanted = s.count == 0 &&
                      (ctl_value(c, CTL_ALL) || (strcmp(origin, "default") != 0 &&
                                                 (s.resource == CTL_RESOURCE_BROKER || strcmp(origin, own) == 0)));
        for (int k = 0; k < s.count; k++) wanted |= strcmp(s.words[k], settings[i].name) == 0;
        if (!wanted) continue;
        ctl_cell(t, "%s", settings[i].name);
        ctl_cell(t, "%s", settings[i].value ? settings[i].value : settings[i].secret && !ctl_json ? "(secret)" : "");
        ctl_cell(t, "%s", origin);
    }
    ctl_table_print(t, NULL);
    return CTL_OK;
}

/* Returns the dead-letter topic that these words replace or unset, or "". */
static const char *replaced_letter_topic(const subject *s) {
    const size_t len = strlen(CTL_LETTER_OPTION);
    for (int i = 0; s->resource == CTL_RESOURCE_GROUP && i < s->count; i++) {
        const char *word = s->words[i];
        if (strcspn(word, "=") != len || strncmp(word, CTL_LETTER_OPTION, len) != 0) continue;

        const char *old = ctl_config_try(s->resource, s->name, CTL_LETTER_OPTION);
        if (!word[len] || strcmp(word + len + 1, old) != 0) return old;
    }
    return "";
}

static int change(const ctl *c, bool set) {
    const subject s = subject_of(c);
    if (s.count == 0) ctl_die(CTL_USAGE, set ? "say which option: retention.ms=7d" : "say which option: retention.ms");
    if (s.resource != CTL_RESOURCE_GROUP) ctl_retention_confirm(c, s.resource, s.name, s.words, s.count, set);

    const char *letters = replaced_letter_topic(&s);
    ctl_settings_change(s.resource, s.name, s.words, s.count, set);
    if (s.resource == CTL_RESOURCE_TOPIC) ctl_link_warn_of_undo(c, s.name, s.words, s.count);
    if (*letters)
        ctl_note("any letters in %s are not counted or retried until the group names that topic again", letters);

    const char *kind = s.resource == CTL_RESOURCE_TOPIC   ? "topic "
                       : s.resource == CTL_RESOURCE_GROUP ? "group "
                                                          : "broker ";
    ctl_done("%s %s of %s%s", set ? "set" : "unset", ctl_counted(s.count, "option"), *s.name ? kind : "all brokers",
             s.name);
    return CTL_OK;
}

enum { VALUE_BYTES = 65536, TRY_TIMEOUT_S = 10 };

static bool copy_value(const void *arg, void *result) {
    const subject *s = arg;
    int count;
    const ctl_setting *settings = ctl_settings_of(s->resource, s->name, &count);
    for (int i = 0; i < count; i++)
        if (settings[i].value && strcmp(settings[i].name, s->words[0]) == 0)
            return snprintf(result, VALUE_BYTES, "%s", settings[i].value) < VALUE_BYTES;
    return false;
}

const char *ctl_config_try(int resource, const char *name, const char *option) {
    char *word = ctl_text("%s", option);
    const char *value = ctl_child_try(copy_value, &(subject){resource, name, &word, 1}, VALUE_BYTES, TRY_TIMEOUT_S);
    return value ? value : "";
}

int ctl_config_set(const ctl *c) { return change(c, true); }
int ctl_config_unset(const ctl *c) { return change(c, false); }
