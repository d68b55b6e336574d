/* The names and values of a link's options, and its patterns. Pure. */
#include "platform/conf/link_settings.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/date.h"
#include "platform/base/edit_distance.h"
#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/text.h"
#include "platform/conf/value.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789"
#define TOPIC_CHARACTERS NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-"
#define TOPIC_PREFIX "topic."
#define TOPIC_PLACE "{topic}"
#define PATTERNS "topic names with commas between them, where * stands for any characters, as in orders*,payments"

enum { TOPIC_BYTES_MAX = 249 };

static bool begins(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

/* Returns the next word of a list with commas. It is empty at the end. */
static cnk_text next_word(const char **list) {
    const char *word = *list + strspn(*list, ", ");
    *list = word + strcspn(word, ", ");
    return (cnk_text){word, (size_t)(*list - word)};
}

/* ---- patterns ------------------------------------------------------------------------------------------------------- */

static bool pattern_matches(const char *p, const char *end, const char *name) {
    const char *star = NULL, *resume = NULL;
    while (*name) {
        if (p < end && *p == '*')
            star = ++p, resume = name;
        else if (p < end && *p == *name)
            p++, name++;
        else if (star)
            p = star, name = ++resume;
        else
            return false;
    }
    while (p < end && *p == '*') p++;
    return p == end;
}

bool cnk_link_excludes(const char *patterns, const char *topic) {
    for (cnk_text word; (word = next_word(&patterns)).len > 0;)
        if (word.p[0] == '!' && pattern_matches(word.p + 1, word.p + word.len, topic)) return true;
    return false;
}

bool cnk_link_matches(const char *patterns, const char *topic) {
    bool matches = false;
    if (begins(topic, "__") || begins(topic, "_chronik")) return false;
    for (cnk_text word; (word = next_word(&patterns)).len > 0;) {
        const bool excludes = word.p[0] == '!';
        if (!pattern_matches(word.p + excludes, word.p + word.len, topic)) continue;
        if (excludes) return false;
        matches |= word.p[0] != '*' || topic[0] != '_';
    }
    return matches;
}

/* ---- values. Each function returns false for a value that it refuses. ----------------------------------------------- */

static bool take_any(const char *value, void *field) {
    *(const char **)field = value;
    return true;
}

static bool take_patterns(const char *value, void *field) {
    *(const char **)field = value;
    if (strlen(value) > CNK_LINK_PATTERNS_BYTES_MAX) return false;
    for (cnk_text word; (word = next_word(&value)).len > 0;) {
        const size_t excludes = word.p[0] == '!';
        if (word.len == excludes || strspn(word.p + excludes, TOPIC_CHARACTERS "*") + excludes < word.len) return false;
        if (cnk_text_is(word, ".*")) return false; /* a regular expression, which would match nothing */
    }
    return true;
}

/* It only checks: links/link/compare.c reads the text. */
static bool take_differences(const char *value, void *settings) {
    (void)settings;
    if (strlen(value) > CNK_LINK_PATTERNS_BYTES_MAX) return false;

    for (cnk_text word; (word = next_word(&value)).len > 0;)
        if (!memchr(word.p, ':', word.len) && !cnk_text_is(word, "*")) return false;
    return true;
}

static bool parse(cnk_conf_type type, const char *choices, const char *value, int64_t *ret_number) {
    const cnk_conf_option option = {.type = type, .min = -1, .max = INT64_C(1) << 60, .unit = choices};
    return cnk_value_parse(&option, value, ret_number) == 0;
}

static bool take_rate(const char *value, void *field) {
    int64_t bytes = 0;
    if (!parse(CNK_CONF_BYTES, "", value, &bytes) || bytes == 0) return false;
    *(uint64_t *)field = bytes < 0 ? 0 : (uint64_t)bytes;
    return true;
}

static bool take_backlog(const char *value, void *field) {
    int64_t bytes = 0;
    if (!parse(CNK_CONF_BYTES, "", value, &bytes) || bytes == 0) return false;
    *(uint64_t *)field = (uint64_t)bytes;
    return true;
}

/* Reads 2026-03-01, 2026-03-01T08:00Z or 2026-03-01T08:00:00Z. */
static bool parse_time(const char *text, int64_t *ret_ms) {
    static const char form[] = "0000-00-00T00:00:00";
    int64_t parts[6] = {0}, year, month, day;
    size_t len = strlen(text);
    if (len != 10 && !((len == 17 || len == 20) && text[--len] == 'Z')) return false;
    for (size_t i = 0, part = 0; i < len; i++) {
        if (form[i] == '0' && text[i] >= '0' && text[i] <= '9')
            parts[part] = parts[part] * 10 + (text[i] - '0');
        else if (text[i] == form[i])
            part++;
        else
            return false;
    }
    const int64_t days = cnk_date_days(parts[0], parts[1], parts[2]);
    cnk_date_of_days(days, &year, &month, &day);
    *ret_ms = (((days * 24 + parts[3]) * 60 + parts[4]) * 60 + parts[5]) * 1000;
    return days >= 0 && month == parts[1] && day == parts[2] && parts[3] < 24 && parts[4] < 60 && parts[5] < 60;
}

/* A bare number could be an age, a time or an offset, so it is refused. */
static bool take_start(const char *value, void *settings) {
    cnk_link_settings *s = settings;
    int64_t number = 0;
    s->start_ms = 0;
    if (parse(CNK_CONF_CHOICE, "earliest|latest", value, &number)) {
        s->start = number ? CNK_LINK_START_LATEST : CNK_LINK_START_EARLIEST;
        return true;
    }
    s->start = CNK_LINK_START_AT;
    if (parse_time(value, &s->start_ms)) return true;
    s->start = CNK_LINK_START_AGO;
    return !parse(CNK_CONF_INT, "", value, &number) && parse(CNK_CONF_MS, "", value, &s->start_ms) && s->start_ms > 0;
}

static bool take_sync(const char *value, void *settings) {
    cnk_link_settings *s = settings;
    s->sync_groups = s->sync_acls = s->sync_retention = false;
    for (cnk_text word; (word = next_word(&value)).len > 0;) {
        if (cnk_text_is(word, "groups"))
            s->sync_groups = true;
        else if (cnk_text_is(word, "acls"))
            s->sync_acls = true;
        else if (cnk_text_is(word, "retention"))
            s->sync_retention = true;
        else if (!cnk_text_is(word, "none"))
            return false;
    }
    return true;
}

static bool is_name(const char *text, size_t bytes_max) {
    return text[0] && !text[strspn(text, TOPIC_CHARACTERS)] && strlen(text) <= bytes_max;
}

static bool take_target(const char *value, void *settings) {
    char name[TOPIC_BYTES_MAX + 1];
    ((cnk_link_settings *)settings)->to = value;
    return cnk_link_settings_target(settings, "t", name) && is_name(name, TOPIC_BYTES_MAX) &&
           cnk_link_matches("*,_*", name);
}

static bool take_edge(const char *value, void *field) {
    *(const char **)field = value;
    return is_name(value, CNK_LINK_EDGE_MAX);
}

bool cnk_link_settings_target(const cnk_link_settings *settings, const char *topic, char ret_name[250]) {
    size_t len = 0;
    for (const char *p = settings->to; *p;) {
        const bool is_place = begins(p, TOPIC_PLACE);
        const size_t more = is_place ? strlen(topic) : 1;
        if (len + more > TOPIC_BYTES_MAX) return false;
        memcpy(ret_name + len, is_place ? topic : p, more);
        len += more;
        p += is_place ? strlen(TOPIC_PLACE) : 1;
    }
    ret_name[len] = '\0';
    return true;
}

/* ---- options -------------------------------------------------------------------------------------------------------- */

#define AT(member) offsetof(cnk_link_settings, member)

static const struct option {
    const char *name;
    bool (*take)(const char *value, void *field); /* NULL: a bool, which the second of two choices sets */
    size_t offset;
    const char *wanted;
} options[] = {
    {"follow", take_patterns, AT(follow), PATTERNS},
    {"forward", take_patterns, AT(forward), PATTERNS},
    {"paused", NULL, AT(paused), "false|true"},
    {"bytes.per.second", take_rate, AT(bytes_per_second), "a size such as 10MB, or -1 for no limit"},
    {"start", take_start, 0, "earliest, latest, an age such as 7d, or a time such as 2026-03-01T08:00:00Z"},
    {"sync", take_sync, 0, "some of groups, acls and retention with commas between them, or none"},
    {"accept", take_differences, 0, "the names of differences with commas between them, as in unread:billing,view:*"},
    {"discovered", take_patterns, AT(discovered), PATTERNS},
    {"promoting", take_patterns, AT(promoting), PATTERNS},
    {"copied.acls", take_any, AT(copied_acls), ""},
    {"to", take_target, 0, "a topic's name that is not internal, where {topic} stands for the local name"},
    {"edge", take_edge, AT(edge), "up to 100 letters, digits, '.', '_' and '-'"},
    {"partitioner", NULL, AT(by_edge), "key|edge"},
    {"delivery", NULL, AT(at_least_once), "exactly-once|at-least-once"},
    {"errors", NULL, AT(skips_errors), "stop|skip"},
    {"backlog.bytes", take_backlog, AT(backlog_bytes), "a size such as 10GB, or -1 for no limit"},
    {"backlog.full", NULL, AT(drops), "refuse|drop"},
};
static const char *const connecting[] = {"bootstrap.servers", "security.protocol",        "client.id", "config",
                                         "https.ca.location", "receive.message.max.bytes"};

enum { OPTIONS = sizeof options / sizeof *options, CONNECTING = sizeof connecting / sizeof *connecting };

cnk_link_settings cnk_link_settings_default(void) {
    return (cnk_link_settings){.follow = "",
                               .forward = "",
                               .sync_groups = true,
                               .discovered = "",
                               .promoting = "",
                               .copied_acls = "",
                               .to = TOPIC_PLACE,
                               .edge = "",
                               .backlog_bytes = UINT64_C(1) << 30};
}

static int refuse_unknown(const char *option, chronik_error *err) {
    char shown[CNK_TEXT_SHOWN_MAX];
    const char *nearest = NULL;
    size_t least = strnlen(option, sizeof shown) / 4 + 2;
    cnk_text_show(option, strlen(option), shown);
    for (size_t i = 0; i < OPTIONS + CONNECTING; i++) {
        const char *name = i < OPTIONS ? options[i].name : connecting[i - OPTIONS];
        const char *end = strstr(shown, name);
        if (end && end > shown && end[-1] == '.' && !end[strlen(name)])
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "a link has no option '%s'; a link's name has only small letters and digits", shown);
        const size_t distance = cnk_edit_distance(shown, name, least);
        if (distance < least) nearest = name, least = distance;
    }
    if (begins(option, "retention."))
        return cnk_error(err, CHRONIK_EINVAL, 0, "a link has no option '%s'; did you mean topic.%s?", shown, shown);
    return nearest ? cnk_error(err, CHRONIK_EINVAL, 0, "a link has no option '%s'; did you mean %s?", shown, nearest)
                   : cnk_error(err, CHRONIK_EINVAL, 0,
                               "a link has no option '%s'; chronik-links-reference(7) lists them", shown);
}

static int set_topic_option(cnk_link_settings *s, const char *name, const char *value, chronik_error *err) {
    size_t i = 0;
    while (i < s->topic_option_count && strcmp(s->topic_options[i].name, name) != 0) i++;
    if (i == CNK_LINK_TOPIC_OPTIONS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a link has at most %d options topic.*", CNK_LINK_TOPIC_OPTIONS_MAX);
    s->topic_options[i] = (struct cnk_link_topic_option){name, value};
    s->topic_option_count += i == s->topic_option_count;
    return 0;
}

static bool take_choice(const char *choices, const char *value, void *field) {
    int64_t number = 0;
    if (!parse(begins(choices, "false") ? CNK_CONF_BOOL : CNK_CONF_CHOICE, choices, value, &number)) return false;
    *(bool *)field = number == 1;
    return true;
}

int cnk_link_settings_set(cnk_link_settings *s, const char *option, const char *value, chronik_error *err) {
    char shown[CNK_TEXT_SHOWN_MAX];
    if (begins(option, TOPIC_PREFIX)) return set_topic_option(s, option + strlen(TOPIC_PREFIX), value, err);
    for (const struct option *o = options; o < options + OPTIONS; o++) {
        void *field = (char *)s + o->offset;
        if (strcmp(o->name, option) != 0) continue;
        if (!value || (o->take ? o->take(value, field) : take_choice(o->wanted, value, field))) return 0;
        return cnk_error(err, CHRONIK_EINVAL, 0, "'%s' is not accepted for %s; give %s%s",
                         cnk_text_show(value, strlen(value), shown), option, o->take ? "" : "one of ", o->wanted);
    }
    return refuse_unknown(option, err);
}

const char *cnk_link_option_split(const char *name, char ret_link[CNK_LINK_NAME_MAX + 1]) {
    if (!begins(name, "link.")) return NULL;
    name += strlen("link.");
    const size_t len = strspn(name, NAME_CHARACTERS);
    if (len == 0 || len > CNK_LINK_NAME_MAX) return NULL;

    /* The stored name is link.NAME-accept. */
    if (name[len] != '.' && strcmp(name + len, "-accept") != 0) return NULL;

    memcpy(ret_link, name, len);
    ret_link[len] = '\0';
    return name + len + 1;
}

bool cnk_link_option_connects(const char *option) {
    for (size_t i = 0; i < CONNECTING; i++)
        if (strcmp(option, connecting[i]) == 0) return true;
    return begins(option, "ssl.") || begins(option, "sasl.");
}

int cnk_link_option_check_direction(const char *option, bool follows, bool forwards, chronik_error *err) {
    if (follows == forwards ||
        !cnk_link_matches(follows ? "to,edge,partitioner,delivery,errors,backlog.*" : "start,sync", option))
        return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "the option %s has no effect on a link that %s; leave it out%s", option,
                     follows ? "follows" : "forwards",
                     strcmp(option, "start") == 0 ? ". 'chronik-ctl link reset' moves the position" : "");
}

int cnk_link_option_check(const char *name, const char *value, chronik_error *err) {
    char link[CNK_LINK_NAME_MAX + 1];
    cnk_link_settings settings = cnk_link_settings_default();
    const char *option = cnk_link_option_split(name, link);
    if (!option || strcmp(name, "link.bootstrap.servers") == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a link's option is link.NAME.OPTION, where NAME has up to %d small letters and digits",
                         CNK_LINK_NAME_MAX);
    return cnk_link_option_connects(option) ? 0 : cnk_link_settings_set(&settings, option, value, err);
}
