/* The table of group options, and the settings that follow from them.
 *
 * A group's option NAME takes its default and its description from the broker's option group.NAME, if there is one. The
 * broker's group.KIND.min.… and group.KIND.max.… bound it. Any thread. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/conf/conf.h"
#include "replication/meta/group_config.h"
#include "replication/meta/option_text.h"

/* A CHOICE is stored as whether it is the first one. */
typedef enum form { INT, LONG, BOOL, TEXT, LIST, TOPIC, RESET, CHOICE, MIGRATION } form;

typedef struct row {
    const char *name; /* NULL: only the broker has the option */
    form form;
    size_t member;      /* of cnk_group_settings */
    cnk_conf_id broker; /* NONE: see fallback and doc */
    size_t set;         /* the member that tells whether a user has set it; 0: none */
    const char *fallback, *doc;
    const char *const *choices;
} row;

#define NONE CNK_CONF_COUNT
#define AT(member) offsetof(cnk_group_settings, member)
#define MEMBER_AT(kind, member) (AT(kind) + offsetof(cnk_member_settings, member))
#define MEMBER_ROWS(kind, KIND)                                                                                        \
    {#kind ".assignment.interval.ms", INT, MEMBER_AT(kind, assignment_interval_ms), CNK_CONF_##KIND##_ASSIGNMENT,      \
     .set = MEMBER_AT(kind, assignment_interval_set)},                                                                 \
        {#kind ".assignor.offload.enable", BOOL, MEMBER_AT(kind, offload), .broker = CNK_CONF_##KIND##_OFFLOAD},       \
        {#kind ".heartbeat.interval.ms", INT, MEMBER_AT(kind, heartbeat_ms), CNK_CONF_##KIND##_HEARTBEAT,              \
         .set = MEMBER_AT(kind, heartbeat_set)},                                                                       \
        {#kind ".session.timeout.ms", INT, MEMBER_AT(kind, session_ms), .broker = CNK_CONF_##KIND##_SESSION}, {        \
        NULL, INT, MEMBER_AT(kind, members_max), .broker = CNK_CONF_##KIND##_SIZE                                      \
    }

static const char *const isolations[] = {"read_committed", "read_uncommitted", NULL};
static const char *const orders[] = {"key", "none", NULL};
static const char *const failure_rules[] = {"skip", "stop", NULL};
static const char *const task_assignors[] = {"sticky", NULL};

static const row table[] = {
    MEMBER_ROWS(consumer, CONSUMER),
    {NULL, LIST, AT(consumer_assignors), .broker = CNK_CONF_CONSUMER_ASSIGNORS},
    {NULL, MIGRATION, AT(migration), .broker = CNK_CONF_CONSUMER_MIGRATION},
    {NULL, INT, AT(regex_refresh_ms), .broker = CNK_CONF_CONSUMER_REGEX},
    {CNK_GROUP_DEAD_LETTER_COPY, BOOL, AT(dead_letter_copy), NONE, AT(dead_letter_copy_set), "false",
     .doc = "Whether a dead letter has the key, value and headers of its record. In the default topic, it has them."},
    {CNK_GROUP_DEAD_LETTER_TOPIC, TOPIC, AT(dead_letter_topic), NONE, AT(dead_letter_topic_set), "",
     .doc =
         "The topic for records that are rejected, or have used up their deliveries. Default: dlq.GROUP. Empty: none."},
    {NULL, BOOL, AT(dead_letter_create), .broker = CNK_CONF_DEAD_LETTER_CREATE},
    {NULL, TEXT, AT(dead_letter_prefix), .broker = CNK_CONF_DEAD_LETTER_PREFIX},
    MEMBER_ROWS(share, SHARE),
    {"share.auto.offset.reset", RESET, AT(reset), NONE, .fallback = "latest",
     .doc = "Where the group starts in a topic that is new to it: latest, earliest, or an age as in by_duration:PT1H."},
    {"share.delivery.count.limit", INT, AT(deliveries_max), .broker = CNK_CONF_SHARE_DELIVERIES},
    {"share.isolation.level", CHOICE, AT(read_committed), NONE, .fallback = "read_uncommitted",
     .doc = "read_committed leaves out the records of open and aborted transactions.", .choices = isolations},
    {CNK_GROUP_ORDER, CHOICE, AT(ordered), NONE, .fallback = "none",
     .doc = "key delivers a record only when all earlier ones of its key are finished.", .choices = orders},
    {CNK_GROUP_ORDER_ON_FAILURE, CHOICE, AT(skips_failed), NONE, .fallback = "stop",
     .doc = "With share.order=key: a record that fails for good stops its key, or with skip becomes a dead letter.",
     .choices = failure_rules},
    {"share.partition.max.record.locks", INT, AT(locks_max), .broker = CNK_CONF_SHARE_LOCKS},
    {"share.record.lock.duration.ms", INT, AT(lock_ms), .broker = CNK_CONF_SHARE_LOCK},
    {"share.redelivery.delay.max.ms", INT, AT(delay_max_ms), .broker = CNK_CONF_SHARE_DELAY_MAX},
    {"share.redelivery.delay.ms", INT, AT(delay_ms), .broker = CNK_CONF_SHARE_DELAY},
    {"share.renew.acknowledge.enable", BOOL, AT(renew), NONE, .fallback = "true",
     .doc = "Whether a member may renew its locks."},
    {NULL, INT, AT(share_sessions_max), .broker = CNK_CONF_SHARE_SESSIONS},
    {NULL, INT, AT(share_groups_per_user), .broker = CNK_CONF_SHARE_GROUPS_PER_PRINCIPAL},
    MEMBER_ROWS(streams, STREAMS),
    {"streams.acceptable.recovery.lag", LONG, AT(recovery_lag), .broker = CNK_CONF_STREAMS_LAG},
    {"streams.assignor.name", TEXT, AT(streams_assignor), NONE, .fallback = "sticky", .doc = "The assignor of tasks.",
     .choices = task_assignors},
    {"streams.initial.rebalance.delay.ms", INT, AT(initial_delay_ms), .broker = CNK_CONF_STREAMS_DELAY},
    {"streams.num.standby.replicas", INT, AT(standby_replicas), .broker = CNK_CONF_STREAMS_STANDBY},
    {"streams.num.warmup.replicas", INT, AT(warmup_replicas), .broker = CNK_CONF_STREAMS_WARMUP},
    {"streams.rack.aware.assignment.tags", LIST, AT(rack_tags), .broker = CNK_CONF_STREAMS_TAGS},
    {"streams.task.offset.interval.ms", INT, AT(task_offset_interval_ms), .broker = CNK_CONF_STREAMS_OFFSETS},
};

#define COUNT (sizeof table / sizeof table[0])

/* ---- the table -------------------------------------------------------------------------------------------------- */

static const row *row_find(const char *name) {
    for (size_t i = 0; i < COUNT; i++)
        if (table[i].name && strcmp(table[i].name, name) == 0) return &table[i];
    return NULL;
}

static cnk_topic_option option_of(const row *r) {
    static const cnk_config_type types[] = {CNK_CONFIG_INT, CNK_CONFIG_LONG, CNK_CONFIG_BOOLEAN, CNK_CONFIG_STRING,
                                            CNK_CONFIG_LIST};
    const cnk_config_type type = r->form <= LIST ? types[r->form] : CNK_CONFIG_STRING;
    const cnk_conf_option *b = cnk_conf_option_at(r->broker);
    if (b == NULL) return (cnk_topic_option){r->name, type, r->fallback, NULL, 0, 0, r->choices, r->doc};
    return (cnk_topic_option){r->name, type, b->fallback, b->name, (double)b->min, (double)b->max, NULL, b->doc};
}

bool cnk_group_option_next(size_t *it, cnk_topic_option *ret_option) {
    while (*it < COUNT && table[*it].name == NULL) ++*it;
    if (*it == COUNT) return false;
    *ret_option = option_of(&table[(*it)++]);
    return true;
}

bool cnk_group_option_find(const char *name, cnk_topic_option *ret_option) {
    const row *r = row_find(name);
    if (r) *ret_option = option_of(r);
    return r != NULL;
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

/* Adds a number with this unit to *ms, if one stands at p. Returns the rest. Only seconds have a fraction. */
static const char *duration_part(const char *p, char unit, int64_t unit_ms, int64_t *ms) {
    const size_t digits = strspn(p, "0123456789");
    const char *end = p + digits;
    if (digits == 0 || digits > 10) return p;
    int64_t part = strtoll(p, NULL, 10) * unit_ms;
    if (unit == 'S' && (*end == '.' || *end == ','))
        for (int64_t weight = 100; isdigit((unsigned char)*++end); weight /= 10) part += (*end - '0') * weight;
    if (toupper((unsigned char)*end) != unit) return p;
    *ms += part;
    return end + 1;
}

/* A duration is ISO 8601's PnDTnHnMn.nS. */
static bool parse_reset(const char *value, int64_t *ret_reset) {
    static const char prefix[] = "by_duration:";
    int64_t ms = 0;
    *ret_reset = strcmp(value, "earliest") == 0 ? CNK_SHARE_RESET_EARLIEST : CNK_SHARE_RESET_LATEST;
    if (strcmp(value, "earliest") == 0 || strcmp(value, "latest") == 0) return true;
    if (strncmp(value, prefix, strlen(prefix)) != 0 || toupper((unsigned char)value[strlen(prefix)]) != 'P')
        return false;
    const char *section = value + strlen(prefix) + 1, *p = duration_part(section, 'D', 86400000, &ms);
    if (toupper((unsigned char)*p) == 'T') {
        section = p + 1;
        p = duration_part(section, 'H', 3600000, &ms);
        p = duration_part(p, 'M', 60000, &ms);
        p = duration_part(p, 'S', 1000, &ms);
    }
    if (*p != 0 || p == section) return false;
    *ret_reset = ms;
    return true;
}

static int32_t migration_of(const char *value) {
    if (strcasecmp(value, "disabled") == 0) return 0;
    if (strcasecmp(value, "upgrade") == 0) return CNK_MIGRATE_UP;
    return strcasecmp(value, "downgrade") == 0 ? CNK_MIGRATE_DOWN : CNK_MIGRATE_UP | CNK_MIGRATE_DOWN;
}

/* The value was checked when it was set. */
static void store(cnk_group_settings *settings, const row *r, const char *value, bool by_user) {
    void *member = (char *)settings + r->member;
    if (r->set) *(bool *)((char *)settings + r->set) = by_user;
    switch (r->form) {
    case INT: *(int32_t *)member = (int32_t)strtol(value, NULL, 10); break;
    case LONG: *(int64_t *)member = strtoll(value, NULL, 10); break;
    case BOOL: *(bool *)member = strcasecmp(value, "true") == 0; break;
    case TEXT:
    case LIST: *(const char **)member = value; break;
    case TOPIC: snprintf(member, CNK_LETTER_TOPIC_BYTES, "%s", value); break;
    case RESET: (void)parse_reset(value, member); break;
    case CHOICE: *(bool *)member = strcmp(value, r->choices[0]) == 0; break;
    case MIGRATION: *(int32_t *)member = migration_of(value); break;
    }
}

void cnk_meta_group_defaults_resolve(cnk_meta_image *image, const cnk_meta_options *options) {
    for (size_t i = 0; i < COUNT; i++) {
        const cnk_topic_option o = option_of(&table[i]);
        const char *set = o.broker_name ? cnk_meta_broker_value(image, options, o.broker_name) : NULL;
        store(&image->group_defaults, &table[i], set ? set : o.default_value, set != NULL);
    }
}

static cnk_group_settings settings_with(const cnk_meta_image *image, const cnk_meta_config *configs, size_t count) {
    cnk_group_settings settings = image->group_defaults;
    for (size_t i = 0; i < count; i++) {
        const row *r = row_find(configs[i].name);
        if (r) store(&settings, r, configs[i].value, true);
    }
    return settings;
}

bool cnk_group_options_are_ordered(const cnk_meta_image *image, const cnk_meta_config *configs, size_t count) {
    return settings_with(image, configs, count).ordered;
}

/* A group's id may have any bytes. If it must change to fit a topic's name, a hash keeps it apart from other groups. Stored
 * letters are found by this name, so the rule never changes. */
static void name_default_topic(const char *prefix, cnk_text group, char ret_name[CNK_LETTER_TOPIC_BYTES]) {
    const size_t most = CNK_LETTER_TOPIC_BYTES - 1, cut = most - strlen("-01234567");
    size_t len = strnlen(prefix, cut);
    memcpy(ret_name, prefix, len);

    bool fits = len + group.len <= most;
    for (size_t i = 0; i < group.len && len < most; i++) {
        const bool is_legal = isalnum((unsigned char)group.p[i]) || memchr("._-", group.p[i], 3);
        ret_name[len++] = (char)(is_legal ? group.p[i] : '_');
        fits &= is_legal;
    }

    ret_name[len] = 0;
    if (!fits) sprintf(ret_name + (len < cut ? len : cut), "-%08x", (unsigned)cnk_crc32c(0, group.p, group.len));
}

cnk_group_settings cnk_meta_group_settings(const cnk_meta_image *image, cnk_text group) {
    const cnk_meta_group *own = cnk_meta_group_find(image, group);
    cnk_group_settings s = settings_with(image, own ? own->configs : NULL, own ? own->config_count : 0);
    if (s.dead_letter_topic_set) return s;

    name_default_topic(s.dead_letter_prefix[0] ? s.dead_letter_prefix : "dlq.", group, s.dead_letter_topic);
    s.dead_letter_copy |= !s.dead_letter_copy_set;
    s.dead_letter_create = true;
    return s;
}

/* ---- checks ----------------------------------------------------------------------------------------------------- */

static int check_bound(const cnk_meta_image *image, const cnk_meta_options *options, const char *name, bool upper,
                       long long value, chronik_error *err) {
    const int kind_len = (int)strcspn(name, ".");
    const char *rest = name + kind_len + 1;
    char bound_name[96];
    if (strncmp(rest, "num.", 4) == 0) rest += 4;
    snprintf(bound_name, sizeof bound_name, "group.%.*s.%s.%s", kind_len, name, upper ? "max" : "min", rest);
    const cnk_conf_option *o = cnk_conf_option_find(bound_name);
    if (o == NULL) return 0;
    const char *set = cnk_meta_broker_value(image, options, bound_name);
    const long long bound = strtoll(set ? set : o->fallback, NULL, 10);
    if (upper ? value <= bound : value >= bound) return 0;
    return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "%s must be at %s %lld, the broker's %s.", name,
                     upper ? "most" : "least", bound, bound_name);
}

static int check_dead_letter_topic(const cnk_meta_image *image, const char *topic, chronik_error *err) {
    const char *prefix = image->group_defaults.dead_letter_prefix;
    if (topic[0] == 0) return 0;
    if (cnk_topic_name_check(topic, strlen(topic), err) != 0) return CHRONIK_EINVALIDCONFIG;
    if (strncmp(topic, "__", 2) == 0)
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, CNK_GROUP_DEAD_LETTER_TOPIC " must not begin with '__'.");
    const cnk_meta_topic *found = cnk_meta_topic_by_name(image, topic, strlen(topic));
    if (found && found->settings.compact)
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                         "Topic %s is compacted, which would delete dead letters. Set its cleanup.policy=delete.",
                         topic);
    if (strncmp(topic, prefix, strlen(prefix)) == 0) return 0;
    return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "%s must begin with '%s', the broker's %s.prefix.",
                     CNK_GROUP_DEAD_LETTER_TOPIC, prefix, CNK_GROUP_DEAD_LETTER_TOPIC);
}

int cnk_group_letter_topic_check(const cnk_meta_image *image, const cnk_group_settings *s, const char **ret_why) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(image, s->dead_letter_topic, strlen(s->dead_letter_topic));
    if (strncmp(s->dead_letter_topic, s->dead_letter_prefix, strlen(s->dead_letter_prefix)) != 0) {
        *ret_why = "its name must begin with " CNK_GROUP_DEAD_LETTER_TOPIC ".prefix";
        return CHRONIK_EINVALIDTOPIC;
    }
    if (topic ? topic->settings.dead_letters && !topic->settings.compact : s->dead_letter_create) return 0;
    *ret_why = topic == NULL                  ? "it does not exist; create it with " CNK_TOPIC_TAKES_LETTERS "=true"
               : topic->settings.dead_letters ? "compaction would delete letters; set its cleanup.policy=delete"
                                              : "set its option " CNK_TOPIC_TAKES_LETTERS "=true";
    return topic ? CHRONIK_EINVALIDCONFIG : CHRONIK_EUNKNOWNTOPIC;
}

int cnk_group_option_check(const cnk_meta_image *image, const cnk_meta_options *options, const char *name,
                           const char *value, chronik_error *err) {
    const row *r = row_find(name);
    if (r == NULL) return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "Unknown group config name: %s", name);
    const cnk_topic_option o = option_of(r);
    int rc = cnk_topic_option_check(&o, value, strlen(value), err);
    if (rc == 0) rc = cnk_meta_option_check_entries(&o, cnk_text_of(value), err);
    if (rc != 0) return rc;
    if (r->form == RESET && !parse_reset(value, &(int64_t){0}))
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                         "%s must be latest, earliest, or an age such as by_duration:P1DT12H.", name);
    if (r->member == AT(dead_letter_topic)) return check_dead_letter_topic(image, value, err);
    if (r->member == AT(ordered) && strcmp(value, orders[0]) == 0 &&
        !cnk_meta_feature_allowed(image->features, CNK_FEATURE_SHARE_GROUPS, CNK_GROUP_ORDER_LEVEL))
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                         CNK_GROUP_ORDER "=key needs an upgraded cluster, since earlier releases ignore it. Once all "
                                         "nodes run this release: chronikd cluster upgrade");
    if (r->form != INT) return 0;
    rc = check_bound(image, options, name, false, strtoll(value, NULL, 10), err);
    return rc != 0 ? rc : check_bound(image, options, name, true, strtoll(value, NULL, 10), err);
}

int cnk_group_options_agree(const cnk_meta_image *image, const cnk_meta_config *configs, size_t count,
                            chronik_error *err) {
    static const char *const names[] = {"consumer", "share", "streams"};
    const cnk_group_settings s = settings_with(image, configs, count);
    const cnk_member_settings *const kinds[] = {&s.consumer, &s.share, &s.streams};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (kinds[i]->session_ms <= kinds[i]->heartbeat_ms)
            return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                             "%s.session.timeout.ms must be longer than %s.heartbeat.interval.ms.", names[i], names[i]);

    if (s.skips_failed && s.dead_letter_topic_set && s.dead_letter_topic[0] == 0)
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                         CNK_GROUP_ORDER_ON_FAILURE
                         "=skip would discard failed jobs, since " CNK_GROUP_DEAD_LETTER_TOPIC
                         " is empty. Name a topic there, or delete that option.");
    return 0;
}
