/* Reads the topic over Kafka's protocol, without a group, and gives its records to the library's registry. Only the
 * findings about the topic itself are made here. */
#include "schema_move.h"

#include <stdlib.h>
#include <string.h>

#include <chronik/admin.h>

#include "client.h"
#include "common/text.h"
#include "print.h"
#include "range.h"

#define TOPIC "_schemas"

typedef struct stored {
    chronik_record record;
    struct stored *next;
} stored;

typedef struct survey {
    stored *first, **last;
    int findings;
} survey;

static const void *copy_of(const void *bytes, size_t len) {
    return bytes ? memcpy(ctl_alloc(len + 1, 1), bytes, len) : NULL;
}

/* No finding depends on a record's headers. */
static void take(void *arg, const rd_kafka_message_t *m) {
    survey *s = arg;
    stored *r = *s->last = ctl_alloc(1, sizeof *r);
    r->record = (chronik_record){.size = sizeof r->record,
                                 .offset = m->offset,
                                 .key = copy_of(m->key, m->key_len),
                                 .key_len = m->key_len,
                                 .value = copy_of(m->payload, m->len),
                                 .value_len = m->len};
    s->last = &r->next;
}

static const chronik_record *next(void *arg) {
    survey *s = arg;
    const stored *r = s->first;
    if (r) s->first = r->next;
    return r ? &r->record : NULL;
}

static void print_finding(void *arg, const char *subject, int32_t version, const char *text) {
    ((survey *)arg)->findings++;
    if (ctl_json) {
        ctl_json_open(NULL, '{');
        ctl_json_text("subject", subject[0] ? subject : NULL);
        ctl_json_plain("version", version ? ctl_text("%d", (int)version) : "null");
        ctl_json_text("finding", text);
        ctl_json_close();
        return;
    }
    const char *line = ctl_text("%s%s%s%s", subject, version ? ctl_text(", version %d", (int)version) : "",
                                subject[0] ? ": " : "", text);
    text_put_shown(stdout, line, strlen(line), false);
    putchar('\n');
}

static bool is_compacted(const char *topic) {
    int count = 0;
    const ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_TOPIC, topic, &count);
    for (int i = 0; i < count; i++)
        if (strcmp(settings[i].name, "cleanup.policy") == 0)
            return settings[i].value && !strstr(settings[i].value, "delete");
    return false;
}

/* Returns the number of records. */
static int64_t read_topic(const ctl *c, const char *topic, survey *s) {
    static const ctl_position start = {.kind = CTL_START};
    ctl_range_reader reader = {.c = c, .take = take, .arg = s, .committed = true};
    ctl_spot all = {.topic = topic};
    ctl_spots_find(&all, 1, &start);
    if (all.error) ctl_die(CTL_FAILED, "%s: %s", topic, ctl_error(all.error, NULL));
    (void)ctl_spots_warn_of_held(&(ctl_spots){&all, 1});
    const int64_t count = ctl_range_read(&reader, &all);
    ctl_range_close(&reader);
    if (ctl_interrupted) ctl_die(CTL_FAILED, "interrupted");
    return count;
}

int ctl_schema_check_move(const ctl *c) {
    char *name = c->count > 0 ? c->words[0] : ctl_text(TOPIC);
    const ctl_topics found = ctl_topics_need(&name, 1);
    if (found.count != 1) ctl_die(CTL_USAGE, "name one topic");
    const ctl_topic *topic = &found.topics[0];
    const bool compacted = is_compacted(topic->name);
    chronik_error err = CHRONIK_ERROR_INIT;
    survey s = {.last = &s.first};
    const int64_t records = read_topic(c, topic->name, &s);
    if (ctl_json) ctl_json_open(NULL, '[');
    if (topic->count > 1)
        print_finding(&s, "", 0, "The topic has several partitions, and Chronik reads only the first.");
    if (!compacted) print_finding(&s, "", 0, "Changes are refused until the topic has cleanup.policy=compact.");
    if (chronik_schemas_check_move(next, print_finding, &s, &err) < 0) ctl_die(CTL_FAILED, "%s", err.text);
    if (ctl_json) ctl_json_close();
    fflush(stdout);
    ctl_note("%s in %s of %s", ctl_counted(s.findings, "finding"), ctl_counted(records, "record"), topic->name);
    if (strcmp(topic->name, TOPIC) != 0) ctl_note("Chronik needs these records in the topic " TOPIC);
    ctl_note("a level in the old registry's own configuration file does not move; Chronik's default is BACKWARD");
    return s.findings ? CTL_FAILED : CTL_OK;
}
