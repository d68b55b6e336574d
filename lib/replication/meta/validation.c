/* See validation.h. topic_config.c has the rows of these options. */
#include "replication/meta/validation.h"

#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "replication/meta/group_config.h"
#include "replication/meta/view_topic.h"

static const struct {
    const char *id, *payload, *strategy;
} options[] = {
    {"confluent.key.schema.validation", "key.payload.validation", "confluent.key.subject.name.strategy"},
    {"confluent.value.schema.validation", "value.payload.validation", "confluent.value.subject.name.strategy"}};

static bool is_true(const char *value) { return value && strcasecmp(value, "true") == 0; }

static const char *value_of(const cnk_meta_topic *topic, const char *name) {
    for (size_t i = 0; i < topic->config_count; i++)
        if (strcmp(topic->configs[i].name, name) == 0) return topic->configs[i].value;
    return NULL;
}

void cnk_meta_validation_resolve(cnk_meta_topic *topic) {
    cnk_topic_settings *s = &topic->settings;
    for (size_t i = 0; i < 2; i++) {
        const char *strategy = value_of(topic, options[i].strategy);
        unsigned bits = is_true(value_of(topic, options[i].id)) ? CNK_VALIDATION_ID : 0u;
        if (is_true(value_of(topic, options[i].payload))) bits |= CNK_VALIDATION_PAYLOAD;
        if (bits && strategy && strstr(strategy, ".RecordName")) bits |= CNK_VALIDATION_RECORD_NAME;
        if (bits && strategy && strstr(strategy, ".TopicRecordName")) bits |= CNK_VALIDATION_TOPIC_RECORD_NAME;
        s->validation[i] = (uint8_t)bits;
    }
    s->validates = s->validation[0] || s->validation[1];
}

static bool asks_for_validation(const char *name, const char *value) {
    for (size_t i = 0; name && i < 2; i++)
        if (strcmp(name, options[i].id) == 0 || strcmp(name, options[i].payload) == 0) return is_true(value);
    return false;
}

/* A view's rows have no schema, and dead letters are often the very records that break theirs. Both would wait for ever. */
int cnk_meta_validation_check(const cnk_meta_config *configs, size_t count, chronik_error *err) {
    const char *asked = NULL, *own = NULL;
    for (const cnk_meta_config *c = configs; c < configs + count; c++) {
        if (asks_for_validation(c->name, c->value)) asked = c->name;
        if (strcmp(c->name, CNK_VIEW_QUERY) == 0) own = "a view's rows. Validate the view's source instead";
        if (strcmp(c->name, CNK_TOPIC_TAKES_LETTERS) == 0 && is_true(c->value))
            own = "dead letters. Turn off either this option or " CNK_TOPIC_TAKES_LETTERS;
    }
    return asked && own ? cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "%s=true would refuse %s.", asked, own) : 0;
}

int cnk_meta_validation_check_dropped(const char *name, const char *value, chronik_error *err) {
    static const char *const guards[] = {"validation", "interceptor", "constraint", "encrypt"};
    static const char *const idle_values[] = {"", "false", "none", "default", ".", "{}"};
    bool guards_something = false;
    for (size_t i = 0; i < sizeof guards / sizeof *guards; i++) guards_something |= strstr(name, guards[i]) != NULL;
    /* This one concerns the timestamps in Confluent's own compaction, and is true by default. */
    guards_something &= strstr(name, ".log.cleaner.") == NULL;
    for (size_t i = 0; i < sizeof idle_values / sizeof *idle_values; i++)
        guards_something &= value && strcasecmp(value, idle_values[i]) != 0;
    if (!guards_something) return 0;
    return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "%.100s is not offered, so it would guard nothing. Leave it out.",
                     name);
}
