/* See kafka_rules.h. */
#include "platform/conf/kafka_rules.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/precedence.h"
#include "platform/conf/value.h"

enum { MIB = 1 << 20, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, AS_RETENTION = -2, WARNING_BYTES = 600 };

/* A configuration, or the values at run time. */
typedef struct source {
    const cnk_conf *conf;
    const cnk_conf_values *values;
    bool stores;
} source;

typedef struct rule {
    cnk_conf_id option, other; /* `other` is the option itself if the rule concerns no second one */
    bool (*holds)(const source *s, const struct rule *r);
    const char *demand; /* follows the option's name, and precedes the other's */
    const char *effect; /* of a value that breaks the rule; NULL: the value simply applies */
    bool is_harmful;    /* breaking it loses data or locks clients out, so such a change at run time is refused */
} rule;

/* NULL: the option is not set. */
static const char *text_of(const source *s, cnk_conf_id id) {
    if (s->values) return s->values->value_of(s->values->arg, cnk_conf_option_at(id)->name);
    return cnk_conf_source_of(s->conf, id) == CNK_CONF_FROM_DEFAULT ? NULL : cnk_conf_text(s->conf, id);
}

/* A number below the option's range gives -1. */
static int64_t number_of(const source *s, cnk_conf_id id) {
    const cnk_conf_option *o = cnk_conf_option_at(id);
    const char *text = text_of(s, id);
    int64_t number = -1;
    (void)cnk_value_parse(o, text ? text : o->fallback, &number);
    return number;
}

static int64_t as_limit(int64_t number) { return number < 0 ? INT64_MAX : number; }

static int64_t retention_ms(const source *s) {
    if (text_of(s, CNK_CONF_RETENTION_MS)) return number_of(s, CNK_CONF_RETENTION_MS);
    if (text_of(s, CNK_CONF_RETENTION_MINUTES)) return number_of(s, CNK_CONF_RETENTION_MINUTES) * MINUTE_MS;
    if (s->stores && !text_of(s, CNK_CONF_RETENTION_HOURS) && !text_of(s, CNK_CONF_RETENTION_BYTES)) return -1;
    return number_of(s, CNK_CONF_RETENTION_HOURS) * HOUR_MS;
}

/* ---- the rules --------------------------------------------------------------------------------------------------- */

static bool retains(const source *s, const rule *r) { return number_of(s, r->option) != 0 || retention_ms(s) != 0; }
static bool is_positive(const source *s, const rule *r) { return number_of(s, r->option) > 0; }
static bool reaches_mib(const source *s, const rule *r) { return number_of(s, r->option) >= MIB; }
static bool exceeds_mib(const source *s, const rule *r) { return number_of(s, r->option) > MIB; }
static bool is_not_zero(const source *s, const rule *r) { return number_of(s, r->option) != 0; }
static bool is_at_most(const source *s, const rule *r) { return number_of(s, r->option) <= number_of(s, r->other); }
static bool is_at_least(const source *s, const rule *r) { return number_of(s, r->option) >= number_of(s, r->other); }
static bool is_off_or_above(const source *s, const rule *r) { return !is_positive(s, r) || !is_at_most(s, r); }

static bool is_off_or_at_least(const source *s, const rule *r) {
    return !text_of(s, r->option) || !is_positive(s, r) || is_at_least(s, r);
}

static bool admits_somebody(const source *s, const rule *r) {
    const char *overrides = text_of(s, r->other);
    return is_positive(s, r) || (overrides && overrides[0]);
}

static bool names_assignors(const source *s, const rule *r) {
    for (const char *p = text_of(s, r->option); p && *(p += strspn(p, ", ")); p += strcspn(p, ", ")) {
        const cnk_text name = {p, strcspn(p, ", ")};
        if (!cnk_text_is(name, "uniform") && !cnk_text_is(name, "range") && !memchr(name.p, '.', name.len))
            return false;
    }
    return true;
}

static bool is_within_retention(const source *s, const rule *r) {
    const int64_t local = number_of(s, r->option);
    const int64_t whole = r->other == CNK_CONF_RETENTION_MS ? retention_ms(s) : number_of(s, r->other);
    return local == AS_RETENTION || as_limit(local) <= as_limit(whole);
}

#define RULE(option_id, other_id, function, text)                                                                      \
    .option = CNK_CONF_##option_id, .other = CNK_CONF_##other_id, .holds = (function), .demand = (text)
#define AT_MOST "must be less than or equal to "
#define AT_LEAST "must be greater than or equal to "
#define UNLIMITED "must be unlimited (-1) or, greater than or equal to 1"
#define ZERO_RETENTION "With 0, records are deleted only when disk space is short, the oldest first; -1 means no limit"

static const rule rules[] = {
    {RULE(RETENTION_MS, RETENTION_MS, retains, UNLIMITED), .effect = ZERO_RETENTION, .is_harmful = true},
    {RULE(RETENTION_MINUTES, RETENTION_MINUTES, retains, UNLIMITED), .effect = ZERO_RETENTION, .is_harmful = true},
    {RULE(RETENTION_HOURS, RETENTION_HOURS, retains, UNLIMITED), .effect = ZERO_RETENTION, .is_harmful = true},
    {RULE(LOCAL_RETENTION_MS, RETENTION_MS, is_within_retention, "must not keep more than ")},
    {RULE(LOCAL_RETENTION_BYTES, RETENTION_BYTES, is_within_retention, "must not keep more than ")},
    {RULE(CLEANER_MIN_LAG, CLEANER_MAX_LAG, is_at_most, AT_MOST)},
    {RULE(CLEANER_MEMORY, CLEANER_MEMORY, exceeds_mib, "must be more than 1 MiB")},
    {RULE(SEGMENT_BYTES, SEGMENT_BYTES, reaches_mib, "must be at least 1 MiB")},
    {RULE(GZIP_LEVEL, GZIP_LEVEL, is_not_zero, "must be between 1 and 9, or -1"),
     .effect = "The default level applies"},
    {RULE(PER_IP, PER_IP_OVERRIDES, admits_somebody, "can be 0 only with "), .effect = "No Kafka client can connect",
     .is_harmful = true},
    {RULE(IDLE_MS, SASL_FAILED_DELAY, is_off_or_above, "must be greater than ")},
    {RULE(RECEIVE_MEMORY, REQUEST_MAX, is_off_or_at_least, AT_LEAST), .effect = "It is raised to that"},
    {RULE(CONSUMER_ASSIGNORS, CONSUMER_ASSIGNORS, names_assignors, "must name uniform, range or a class")},
    {RULE(CONSUMER_ASSIGNMENT, CONSUMER_ASSIGNMENT_MIN, is_at_least, AT_LEAST)},
    {RULE(CONSUMER_ASSIGNMENT, CONSUMER_ASSIGNMENT_MAX, is_at_most, AT_MOST)},
    {RULE(SHARE_ASSIGNMENT, SHARE_ASSIGNMENT_MIN, is_at_least, AT_LEAST)},
    {RULE(SHARE_ASSIGNMENT, SHARE_ASSIGNMENT_MAX, is_at_most, AT_MOST)},
    {RULE(STREAMS_ASSIGNMENT, STREAMS_ASSIGNMENT_MIN, is_at_least, AT_LEAST)},
    {RULE(STREAMS_ASSIGNMENT, STREAMS_ASSIGNMENT_MAX, is_at_most, AT_MOST)},
};

/* ---- the checks -------------------------------------------------------------------------------------------------- */

static const char *name_of(cnk_conf_id id) { return cnk_conf_option_at(id)->name; }

static int check(const source *s, const rule *r, chronik_error *err) {
    if (r->holds(s, r)) return 0;
    return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0, "%s %s%s", name_of(r->option), r->demand,
                     r->other == r->option ? "" : name_of(r->other));
}

static void write_warning(const rule *r, const char *origin, const chronik_error *why, char text[WARNING_BYTES]) {
    snprintf(text, WARNING_BYTES, "%.200s: Kafka refuses this, since %.200s%s%s", origin, why->text,
             r->effect ? ". " : "", r->effect ? r->effect : "");
}

int cnk_conf_rules_check(const cnk_conf_values *values, chronik_error *err) {
    const source s = {.values = values, .stores = values->stores};
    for (const rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++) {
        const bool is_concerned =
            values->is_changed(values->arg, name_of(r->option)) || values->is_changed(values->arg, name_of(r->other));
        chronik_error why = CHRONIK_ERROR_INIT;
        if (!is_concerned || check(&s, r, &why) == 0) continue;
        if (r->is_harmful) return cnk_error(err, why.code, 0, "%s", why.text);

        char text[WARNING_BYTES];
        write_warning(r, "a change at run time", &why, text);
        values->warn(values->arg, text);
    }
    return 0;
}

void cnk_conf_rules_warn(const cnk_conf *conf, bool stores, void (*warn)(void *arg, const char *text), void *arg) {
    const source s = {.conf = conf, .stores = stores && cnk_conf_bool(conf, CNK_CONF_STORE_TIERING)};
    char text[WARNING_BYTES];
    for (const rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        if (check(&s, r, &why) == 0) continue;
        write_warning(r, cnk_conf_origin(conf, text_of(&s, r->option) ? r->option : r->other), &why, text);
        warn(arg, text);
    }

    cnk_conf_precedence_warn(conf, warn, arg);
}
