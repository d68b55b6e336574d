/* Client properties have Java's names. librdkafka shares most of them; the tables below have the others. */
#include "console.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "ctl/print.h"
#include "ctl/properties.h"

#define CONFIG_EXCEPTION "org.apache.kafka.common.config.ConfigException"

static const struct {
    const char *java, *ours; /* NULL: it means nothing here */
} renamed[] = {
    {"max.request.size", "message.max.bytes"},
    {"fetch.max.wait.ms", "fetch.wait.max.ms"},
    {"ssl.*.type", NULL},
    {"*serializer", NULL},
    {"default.api.timeout.ms", NULL},
};

/* To leave one of these out would change which records are written or read. */
static const char *const lacking[] = {"interceptor.classes", "partitioner.class", "partitioner.ignore.keys",
                                      "transactional.id", "partition.assignment.strategy"};

const char *console_flag(const char *newer, const char *older, const char *word) {
    if (!front_has(older)) return newer;
    if (front_has(newer)) front_usage("Options --%s and --%s cannot be specified together.", older, newer);
    printf("%s --%s is deprecated and will be removed in a future version. Use --%s instead.\n", word, older, newer);
    return older;
}

const char *console_setting(const char *flag, const char *name, const char *fallback) {
    const size_t len = strlen(name);
    const char *word;
    for (int it = 0; (word = front_next(flag, &it));)
        if (strncmp(word, name, len) == 0 && (!word[len] || word[len] == '='))
            fallback = word + len + (word[len] == '=');
    return fallback;
}

bool console_is_true(const char *value) {
    char word[6], more;
    return value && sscanf(value, "%5s %c", word, &more) == 1 && strcasecmp(word, "true") == 0;
}

const ctl *console_connect(const char *role, const char *warning_word) {
    const char *flag = console_flag("command-property", ctl_text("%s-property", role), warning_word), *word;
    for (int it = 0; (word = front_next(flag, &it));) front_property(strchr(word, '=') ? word : ctl_text("%s=", word));
    return front_connect(front_value(console_flag("command-config", ctl_text("%s.config", role), warning_word)),
                         "fetchMetadata");
}

void console_override(const char *name, const char *value) {
    ctl_properties = realloc(ctl_properties, (size_t)(ctl_property_count + 1) * sizeof *ctl_properties);
    if (!ctl_properties) ctl_die(CTL_FAILED, "out of memory");
    ctl_properties[ctl_property_count++] = (ctl_property){name, value, true};
}

const char *console_take(const char *name) {
    const char *value = NULL;
    int kept = 0;
    for (int i = 0; i < ctl_property_count; i++)
        if (strcmp(ctl_properties[i].name, name) == 0)
            value = ctl_properties[i].value;
        else
            ctl_properties[kept++] = ctl_properties[i];
    ctl_property_count = kept;
    return value;
}

static void set(rd_kafka_conf_t *conf, const ctl_property *p) {
    const char *name = p->name;
    char why[512];
    for (size_t i = 0; i < sizeof lacking / sizeof *lacking; i++)
        if (strcmp(name, lacking[i]) == 0 && *p->value)
            front_throw(CONFIG_EXCEPTION, "Chronik's tool lacks the property %s; see chronik-kafka-tools(1)", name);
    for (size_t i = 0; i < sizeof renamed / sizeof *renamed; i++)
        if (fnmatch(renamed[i].java, p->name, 0) == 0) name = renamed[i].ours;
    const rd_kafka_conf_res_t result =
        name ? rd_kafka_conf_set(conf, name, p->value, why, sizeof why) : RD_KAFKA_CONF_OK;
    if (result == RD_KAFKA_CONF_UNKNOWN) ctl_note("the property %s has no effect", p->name);
    if (result == RD_KAFKA_CONF_INVALID) front_throw(CONFIG_EXCEPTION, "%s", why);
}

rd_kafka_conf_t *console_conf(const ctl *c, const char *const *defaults) {
    const int count = ctl_property_count;
    ctl_property_count = 0; /* records.c would apply them by librdkafka's names */
    rd_kafka_conf_t *conf = ctl_records_conf(c);
    for (; *defaults; defaults += 2) ctl_records_set(conf, defaults[0], defaults[1]);
    for (int i = 0; i < count; i++) set(conf, &ctl_properties[i]);
    return conf;
}
