/* See schedule.h. Each command takes a scheduling topic, or a topic NAME that has NAME.scheduled. `produce` speaks Kafka's
 * protocol, and the others use the HTTP port. */
#include "schedule.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "common/http_client.h"
#include "daemon.h"
#include "locate.h"
#include "options.h"
#include "platform/base/due.h"
#include "platform/base/json_view.h"
#include "platform/base/suffix.h"
#include "print.h"
#include "response.h"
#include "topic.h"

#define TARGET "schedule.target"
#define NO_SCHEDULER "this broker schedules no records; that needs a recent release of chronikd"
#define NEEDED_RIGHTS "A list needs READ on the scheduling topic, and a cancel needs WRITE"
enum { TRY_TIMEOUT_S = 5, LISTED_DEFAULT = 20, LISTED_MAX = 100 };

static const char *path_of(const char *topic, const char *rest) {
    return ctl_text("/admin/topics/%s/schedule%s", ctl_url_encoded(topic), rest);
}

/* ---- produce ------------------------------------------------------------------------------------------------------ */

ctl_due ctl_due_of(const ctl *c) {
    const char *at = ctl_value(c, CTL_AT), *in = ctl_value(c, CTL_IN);
    ctl_due due = {.is_given = at || in};
    chronik_error why = CHRONIK_ERROR_INIT;
    if (at && in) ctl_die(CTL_USAGE, "give --at or --in, not both");
    if (due.is_given && ctl_value(c, CTL_PARTITION))
        ctl_die(CTL_USAGE, "the key chooses a scheduled record's partition; leave --partition out");

    if (in && cnk_due_delay_read(in, &why, &due.delay_ms)) ctl_die(CTL_USAGE, "--in: %s", why.text);
    if (at && cnk_due_time_read(at, ctl_wall_ms(), &why, &due.at_ms))
        ctl_die(CTL_USAGE, "--at: %s%s", why.text,
                cnk_due_delay_read(at, NULL, &due.delay_ms) ? "" : ". For a delay, use --in");

    if (at && due.at_ms < ctl_wall_ms() - CNK_DUE_PAST_MS && !ctl_value(c, CTL_YES))
        ctl_die(CTL_USAGE, "--at: %s is in the past, so the records would be due at once. --yes sends them anyway",
                ctl_time_text(due.at_ms));
    return due;
}

int64_t ctl_due_ms(const ctl_due *due) { return due->at_ms ? due->at_ms : ctl_wall_ms() + due->delay_ms; }

static int error_of(char *topic) {
    const ctl_topics found = ctl_topics_of(&topic, 1);
    return found.count > 0 ? found.topics[0].error : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
}

static bool exists(char *topic) { return error_of(topic) != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART; }

/* Returns "" for an ordinary topic. A mere producer may not read options, but the HTTP port tells it this one. */
static const char *target_of(const ctl *c, const char *topic) {
    int count;
    const ctl_setting *settings = ctl_settings_try(CTL_RESOURCE_TOPIC, topic, &count);
    for (int i = 0; i < count; i++)
        if (strcmp(settings[i].name, TARGET) == 0) return settings[i].value ? settings[i].value : "";
    if (count > 0) ctl_die(CTL_FAILED, NO_SCHEDULER);

    const char *body = ctl_node_try_get(c, path_of(topic, "?limit=0"), TRY_TIMEOUT_S);
    if (!body)
        ctl_die(CTL_FAILED, "cannot tell whether topic %s schedules records; you need DESCRIBE_CONFIGS on it", topic);
    return ctl_member_text(body, "target");
}

static void create(const ctl *c, char *topic, const char *target) {
    struct ctl_given given[] = {
        {CTL_CONFIG, ctl_text(TARGET "=%s", target)}, {CTL_PARTITIONS, "1"}, {CTL_IF_NOT_EXISTS, ""}};
    ctl creation = *c;
    creation.words = &topic;
    creation.count = 1;
    creation.given = given;
    creation.given_count = sizeof given / sizeof *given;

    if (ctl_topic_create(&creation) != CTL_OK) ctl_die(CTL_FAILED, "nothing was scheduled");
}

const char *ctl_schedule_topic(const ctl *c, char **ret_target) {
    char *named = c->words[0];
    const size_t len = strlen(named), suffix = strlen(CNK_DUE_TOPIC_SUFFIX);
    const bool has_suffix = len > suffix && strcmp(named + len - suffix, CNK_DUE_TOPIC_SUFFIX) == 0;
    const char *own = exists(named) ? target_of(c, named) : "";
    *ret_target = own[0] ? ctl_text("%s", own) : ctl_text("%.*s", (int)(has_suffix ? len - suffix : len), named);
    if (own[0]) return named;

    char *topic = ctl_text("%s" CNK_DUE_TOPIC_SUFFIX, *ret_target);
    if (!exists(*ret_target))
        ctl_die(CTL_FAILED, "there is no topic %s; 'chronik-ctl topic create %s' makes it", *ret_target, *ret_target);

    const int error = error_of(topic);
    if (error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        ctl_die(CTL_FAILED, "you need the permission WRITE on topic %s; to create it, also CREATE and READ", topic);
    if (error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) create(c, topic, *ret_target);

    if (strcmp(target_of(c, topic), *ret_target) != 0)
        ctl_die(CTL_FAILED,
                "topic %s lacks " TARGET "=%s, or you may not write to it. If it is unused, delete it, and try again",
                topic, *ret_target);
    return topic;
}

/* ---- for other commands ------------------------------------------------------------------------------------------- */

bool ctl_schedule_is_topic(const char *topic) {
    int count;
    const ctl_setting *settings = ctl_settings_try(CTL_RESOURCE_TOPIC, topic, &count);
    for (int i = 0; i < count; i++)
        if (strcmp(settings[i].name, TARGET) == 0) return settings[i].value && settings[i].value[0];
    return false;
}

void ctl_schedule_warn_of_waiting(const ctl *c, const char *target) {
    char *topic = ctl_text("%s" CNK_DUE_TOPIC_SUFFIX, target);
    for (int i = 0; i < c->count; i++)
        if (strcmp(c->words[i], topic) == 0) return;

    const char *list = error_of(topic) ? NULL : ctl_node_try_get(c, path_of(topic, "?limit=0"), TRY_TIMEOUT_S);
    if (!list || strcmp(ctl_member_text(list, "target"), target) != 0) return;

    const int64_t waiting = ctl_member_number(list, "waiting");
    if (waiting > 0)
        ctl_note("topic %s keeps %s for topic %s, and a new topic of that name would get them. Delete %s to drop them",
                 topic, ctl_counted(waiting, "waiting record"), target, topic);
}

/* ---- list, cancel ------------------------------------------------------------------------------------------------- */

static const char *ask(const chronik_config *node, const char *method, const char *path, const char *json,
                       int *ret_status) {
    http_response a = {0};
    ctl_locate_refusal = NO_SCHEDULER;
    if (http_send_json(node, method, path, json, &a)) exit(CTL_FAILED);

    const char *body = ctl_text("%s", a.body);
    free(a.all);
    *ret_status = a.status;
    return body;
}

/* Returns the list of the command's topic, or of its NAME.scheduled. */
static const char *fetch_list(const ctl *c, const chronik_config *node, int64_t limit) {
    const char *named = c->words[0], *query = ctl_text("?limit=%" PRId64, limit);
    int status;
    const char *body = ask(node, "GET", path_of(named, query), NULL, &status);
    if (status == 200) return body;
    if (status != 400 && status != 403 && status != 404) ctl_die(CTL_FAILED, "%s", ctl_member_text(body, "error"));

    int other = 0;
    if (status == 403) (void)ask(node, "GET", path_of(named, "?limit=0"), NULL, &other);
    if (status == 403 && (other == 200 || cnk_ends_with(named, CNK_DUE_TOPIC_SUFFIX)))
        ctl_die(CTL_FAILED, "topic %s: %s. " NEEDED_RIGHTS, named, ctl_member_text(body, "error"));

    const char *second = ask(node, "GET", path_of(ctl_text("%s" CNK_DUE_TOPIC_SUFFIX, named), query), NULL, &other);
    if (other == 200) return second;
    if (other == 403) ctl_die(CTL_FAILED, "%s. " NEEDED_RIGHTS, ctl_member_text(second, "error"));
    if (other == 404 && status == 400)
        ctl_die(CTL_FAILED,
                "nothing is scheduled for topic %s: it has no " TARGET ", and there is no topic %s" CNK_DUE_TOPIC_SUFFIX
                ". If that was deleted, a restore brings its records back, so cancel them after the restore",
                named, named);
    ctl_die(CTL_FAILED, "%s", ctl_member_text(status == 400 ? second : body, "error"));
}

static void print_records(const char *records) {
    ctl_table *t = ctl_table_new("#Offset|Due|In|State|#Bytes|Key");

    for (const char *one = NULL; (one = cnk_json_view_next(records, one));) {
        const int64_t due_ms = ctl_member_number(one, "due_ms");
        const char *coded = ctl_member_text(one, "key_base64");
        ctl_cell_number(t, true, ctl_member_number(one, "offset"));
        ctl_cell(t, "%s", ctl_time_text(due_ms));
        ctl_cell_age(t, due_ms - ctl_wall_ms());
        ctl_cell(t, "%s", ctl_member_text(one, "state"));
        ctl_cell_number(t, true, ctl_member_number(one, "bytes"));
        ctl_cell(t, "%s%s%s", coded[0] ? "base64:" : "", coded, ctl_member_text(one, "key"));
    }
    ctl_table_print(t, NULL);
}

int ctl_schedule_list_run(const ctl *c, const chronik_config *node) {
    const int64_t limit = ctl_number(c, CTL_COUNT, LISTED_DEFAULT, 0, LISTED_MAX);
    const char *list = fetch_list(c, node, limit), *blocked = ctl_member_text(list, "blocked");
    const int64_t waiting = ctl_member_number(list, "waiting");

    if (ctl_json) {
        printf("%.*s\n", (int)(cnk_json_view_end(list) - list), list);
        return CTL_OK;
    }

    printf("%s %s in %s for topic %s\n", ctl_counted(waiting, "record"), waiting == 1 ? "waits" : "wait",
           ctl_member_text(list, "topic"), ctl_member_text(list, "target"));
    if (waiting > 0 && limit > 0) print_records(cnk_json_view_member(list, "records"));
    if (blocked[0]) ctl_note("nothing is copied: %s", blocked);
    return CTL_OK;
}

typedef enum presence { MAY_WAIT, WAITS, IS_ABSENT } presence;

/* The scheduler keeps no keys, so only a list tells. That needs READ, and has the next records only. */
static presence look_for(const chronik_config *node, const char *topic, const char *key) {
    int status;
    const char *list = ask(node, "GET", path_of(topic, ctl_text("?limit=%d", LISTED_MAX)), NULL, &status);
    if (status != 200) return MAY_WAIT;

    int64_t others = 0;
    for (const char *one = NULL; (one = cnk_json_view_next(cnk_json_view_member(list, "records"), one));) {
        if (key[0] && strcmp(ctl_member_text(one, "key"), key) == 0) return WAITS;
        others += cnk_json_view_member(one, "key") != NULL;
    }
    return key[0] && others == ctl_member_number(list, "waiting") ? IS_ABSENT : MAY_WAIT;
}

int ctl_schedule_cancel_run(const ctl *c, const chronik_config *node) {
    const int64_t offset = ctl_number(c, CTL_RECORD_OFFSET, -1, 0, INT64_MAX);
    const char *key = c->count > 1 ? c->words[1] : NULL;
    if ((offset >= 0) == (key != NULL))
        ctl_die(CTL_USAGE, "name the record by its key or by --offset, but not by both");

    const char *topic = ctl_member_text(fetch_list(c, node, 0), "topic");
    const char *record =
        key ? ctl_text("the record with key %s", key) : ctl_text("the record at offset %" PRId64, offset);
    ctl_confirm(c, "Cancel %s in topic %s", record, topic);

    const presence found = key ? look_for(node, topic, key) : WAITS;
    cnk_writer json = ctl_object();
    const char *path = path_of(topic, "/cancel");
    if (key) {
        path = ctl_text("/_topics/%s/records?envelope=true&raw=true", topic);
        cnk_json_string(&json, "key", key);
        cnk_json_null(&json, "value");
    } else {
        cnk_json_int(&json, "offset", offset);
    }

    int status;
    const char *body = ask(node, "POST", path, ctl_object_text(&json), &status);
    if (status != 200) ctl_die(CTL_FAILED, "%s", ctl_member_text(body, "error"));

    if (found == IS_ABSENT)
        ctl_die(CTL_FAILED, "no record with key %s waited; it may have been copied or cancelled", key);
    if (found == MAY_WAIT)
        ctl_note("cancelled %s, if it was waiting", record);
    else
        ctl_done("cancelled %s", record);
    return CTL_OK;
}
