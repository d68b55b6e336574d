/* See schedule.h. Each command takes a scheduling topic, or its target. `produce` speaks Kafka's
 * protocol, and the others use the HTTP port. */
#include "schedule.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "common/http_client.h"
#include "common/text.h"
#include "daemon.h"
#include "key_type.h"
#include "lines.h"
#include "locate.h"
#include "options.h"
#include "platform/base/base64.h"
#include "platform/base/due.h"
#include "platform/base/json_view.h"
#include "preview.h"
#include "print.h"
#include "response.h"
#include "topic.h"

#define TARGET "schedule.target"
#define NO_SCHEDULER "this broker schedules no records; that needs a recent release of chronikd"
#define COLUMNS "#Offset|Due|In|State|#Bytes|"
enum { TRY_TIMEOUT_S = 5, LISTED_DEFAULT = 20, PAGE_MAX = 100 };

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
    if (error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED && error_of(*ret_target) == error)
        ctl_die(CTL_FAILED, "you need the permission WRITE on topic %s, and on its scheduling topic %s", *ret_target,
                topic);
    if (error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        ctl_die(CTL_FAILED, "you need the permission WRITE on topic %s; to create it, also CREATE and READ", topic);
    if (error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) create(c, topic, *ret_target);

    if (strcmp(target_of(c, topic), *ret_target) != 0)
        ctl_die(CTL_FAILED,
                "topic %s lacks " TARGET "=%s, or you may not write to it. If it is unused, delete it, and try again",
                topic, *ret_target);
    return topic;
}

/* Returns "" if the option is not set, and NULL if the options cannot be read. */
static const char *option_of(bool of_group, const char *name, const char *option) {
    int count;
    const ctl_setting *settings = ctl_settings_try(of_group ? CTL_RESOURCE_GROUP : CTL_RESOURCE_TOPIC, name, &count);
    for (int i = 0; i < count; i++)
        if (strcmp(settings[i].name, option) == 0 && settings[i].value) return settings[i].value;
    return count > 0 ? "" : NULL;
}

static ctl_key_role role_in_group(const char *group) {
    const char *order = option_of(true, group, "share.order");
    if (!order) return CTL_KEY_IS_UNKNOWN;
    return strcmp(order, "key") == 0 ? CTL_KEY_IS_ORDER : CTL_KEY_IS_ID;
}

/* The node decides. Without its HTTP port or the scheduling topic, the same options are read over Kafka's protocol. */
ctl_key_role ctl_schedule_key_role(const ctl *c, const char *topic, const char *target) {
    const char *list = ctl_node_try_get(c, path_of(topic, "?limit=0"), TRY_TIMEOUT_S);
    const bool is_listed = list && cnk_json_view_member(list, "target"); /* an error has a body too */
    if (is_listed) return cnk_json_view_member(list, "ordered") ? CTL_KEY_IS_ORDER : CTL_KEY_IS_ID;

    const ctl_key_role own = role_in_group(target);
    if (own == CTL_KEY_IS_ORDER) return own;

    const char *keeper = option_of(false, target, "retention.group");
    if (!keeper) return CTL_KEY_IS_UNKNOWN;

    const ctl_key_role kept = keeper[0] ? role_in_group(keeper) : CTL_KEY_IS_ID;
    return kept == CTL_KEY_IS_ID ? own : kept;
}

/* ---- for other commands ------------------------------------------------------------------------------------------- */

bool ctl_schedule_is_topic(const char *topic) {
    int count;
    const ctl_setting *settings = ctl_settings_try(CTL_RESOURCE_TOPIC, topic, &count);
    for (int i = 0; i < count; i++)
        if (strcmp(settings[i].name, TARGET) == 0) return settings[i].value && settings[i].value[0];
    return false;
}

static const char *description_path(const char *topic) {
    return ctl_text("/admin/topics/%s?partial=true", ctl_url_encoded(topic));
}

typedef struct topics {
    const char **at;
    int count;
} topics;

/* Returns the scheduling topics in a target's description, which may be NULL or an error. There is room for one more. */
static topics topics_in(const char *description) {
    const char *names = description ? cnk_json_view_member(description, "scheduling_topics") : NULL;
    topics found = {0};
    for (const char *one = NULL; names && (one = cnk_json_view_next(names, one));) found.count++;

    found.at = (const char **)ctl_alloc((size_t)found.count + 1, sizeof *found.at);
    found.count = 0;
    for (const char *one = NULL; names && (one = cnk_json_view_next(names, one));)
        found.at[found.count++] = ctl_value_text(one);
    return found;
}

static bool is_named(const ctl *c, const char *topic) {
    for (int i = 0; i < c->count; i++)
        if (strcmp(c->words[i], topic) == 0) return true;
    return false;
}

/* A description leaves out the scheduling topics that the user may not describe, and these may have any name. */
static bool may_have_hidden_topics(const ctl *c, const char *target) {
    const char *node = ctl_node_try_get(c, "/_page/node", TRY_TIMEOUT_S);
    const char *is_limited = cnk_json_view_member(cnk_json_view_member(node, "limits"), "topics");
    if (!is_limited || is_limited[0] != 't') return false;

    const char *own_list = ctl_node_try_get(c, path_of(target, "?limit=0"), TRY_TIMEOUT_S);
    return !cnk_json_view_member(own_list, "target"); /* a scheduling topic is no target */
}

void ctl_schedule_warn_of_waiting(const ctl *c, const char *target) {
    const char *description = ctl_node_try_get(c, description_path(target), TRY_TIMEOUT_S);
    const topics found = topics_in(description);
    if (description && may_have_hidden_topics(c, target))
        ctl_note("scheduled records that you may not see can wait for topic %s, and a new topic of that name would get "
                 "them",
                 target);

    for (int i = 0; i < found.count; i++) {
        const char *topic = found.at[i];
        const char *list = is_named(c, topic) ? NULL : ctl_node_try_get(c, path_of(topic, "?limit=0"), TRY_TIMEOUT_S);
        const int64_t waiting = list ? ctl_member_number(list, "waiting") : 0;
        if (waiting > 0)
            ctl_note(
                "topic %s keeps %s for topic %s, and a new topic of that name would get them. Delete %s to drop them",
                topic, ctl_counted(waiting, "waiting record"), target, topic);
    }
    free((void *)found.at);
}

/* ---- list, get, cancel -------------------------------------------------------------------------------------------- */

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

static _Noreturn void die_of(const char *body) { ctl_die(CTL_FAILED, "%s", ctl_member_text(body, "error")); }

static const char *fetch(const chronik_config *node, const char *topic, const char *query) {
    int status;
    const char *body = ask(node, "GET", path_of(topic, query), NULL, &status);
    if (status != 200) die_of(body);
    return body;
}

/* Returns the command's topic if it schedules, and otherwise all that schedule for it. A target that is deleted, or hidden from
 * the user, has no description. NAME.scheduled is asked then, and counts if it has that target. */
static topics topics_of(const ctl *c, const chronik_config *node) {
    const char *named = c->words[0], *usual = ctl_text("%s" CNK_DUE_TOPIC_SUFFIX, named);
    int status, other;
    const char *body = ask(node, "GET", path_of(named, "?limit=0"), NULL, &status);
    if (status != 200 && status != 400 && status != 403 && status != 404) die_of(body);

    topics found = topics_in(status == 400 ? ask(node, "GET", description_path(named), NULL, &other) : NULL);
    if (status == 200) found.at[found.count++] = named;
    if (found.count > 0) return found;

    const char *second = ask(node, "GET", path_of(usual, "?limit=0"), NULL, &other);
    if (other == 200 && strcmp(ctl_member_text(second, "target"), named) == 0) {
        found.at[found.count++] = usual;
        return found;
    }

    if (other == 403 && status != 403) die_of(second);
    if (status != 400) die_of(body);
    if (other != 200 && other != 400 && other != 404) die_of(second);
    ctl_die(CTL_FAILED,
            "nothing is scheduled for topic %s in the topics that you may describe: none has " TARGET "=%s. If one was "
            "deleted, a restore brings its records back, so cancel them after the restore",
            named, named);
}

/* Ends the program if the command names a target, and has not reached all of its scheduling topics. */
static void require_all(const ctl *c, const chronik_config *node, const topics *asked, const char *outcome) {
    if (strcmp(asked->at[0], c->words[0]) == 0) return;

    const int64_t missing = ctl_member_number(fetch(node, asked->at[0], "?limit=0"), "other_topics") + 1 - asked->count;
    if (missing <= 0) return;

    ctl_die(CTL_FAILED,
            "%s is incomplete: topic %s has %s that could not be asked. Such a topic is deleted and can be restored, "
            "you may not describe it, or its target is missing. Try again after the restore or as another user, or "
            "name a scheduling topic instead of the target",
            outcome, c->words[0], ctl_counted(missing, "more scheduling topic"));
}

/* Returns a key or a value as text, or as "base64:…". */
static const char *bytes_text(const char *record, const char *name) {
    const char *coded = ctl_member_text(record, ctl_text("%s_base64", name));
    if (coded[0]) return ctl_text("base64:%s", coded);

    size_t len = 0, shown_len = 0;
    char *bytes = text_from_json(cnk_json_view_member(record, name), &len), *shown = NULL;
    if (!bytes) return "";

    FILE *to = open_memstream(&shown, &shown_len);
    if (to) text_put_shown(to, bytes, len, false);
    if (!to || fclose(to) != 0) ctl_die(CTL_FAILED, "out of memory");

    const char *kept = ctl_text("%s", shown);
    free(shown);
    free(bytes);
    return kept;
}

/* A record without an id shows the key of its copy. */
static const char *key_cell(const char *record) {
    const char *id = bytes_text(record, "key");
    if (id[0] || !cnk_json_view_member(record, "copy_key")) return id;
    return ctl_text("%s (no id)", bytes_text(record, "copy_key"));
}

static int64_t add_rows(ctl_table *t, const char *page, bool has_values) {
    int64_t count = 0;
    for (const char *one = NULL; (one = cnk_json_view_next(cnk_json_view_member(page, "records"), one)); count++) {
        if (!t) continue;

        const int64_t due_ms = ctl_member_number(one, "due_ms");
        ctl_cell_number(t, true, ctl_member_number(one, "offset"));
        ctl_cell(t, "%s", ctl_time_text(due_ms));
        ctl_cell_age(t, due_ms - ctl_wall_ms());
        ctl_cell(t, "%s", ctl_member_text(one, "state"));
        ctl_cell_number(t, true, ctl_member_number(one, "bytes"));
        ctl_cell(t, "%s", has_values ? bytes_text(one, "value") : key_cell(one));
    }
    return count;
}

static void print_json(const char *page) { printf("%.*s\n", (int)(cnk_json_view_end(page) - page), page); }

/* With --json, each page is one object. */
static void list_topic(const chronik_config *node, const char *topic, int64_t left) {
    const char *page = fetch(node, topic, ctl_text("?limit=%" PRId64, left < PAGE_MAX ? left : PAGE_MAX));
    const char *blocked = ctl_member_text(page, "blocked");
    const int64_t waiting = ctl_member_number(page, "waiting");
    ctl_table *t = ctl_json || left == 0 || waiting == 0 ? NULL : ctl_table_new(COLUMNS "Key");
    if (!ctl_json)
        printf("%s %s in %s for topic %s\n", ctl_counted(waiting, "record"), waiting == 1 ? "waits" : "wait", topic,
               ctl_member_text(page, "target"));

    for (;;) {
        const char *next = ctl_member_text(page, "next");
        if (ctl_json) print_json(page);
        left -= add_rows(t, page, false);
        if (left == 0 || !next[0]) break;

        page = fetch(node, topic, ctl_text("?limit=%" PRId64 "&after=%s", left < PAGE_MAX ? left : PAGE_MAX, next));
    }

    if (t) ctl_table_print(t, NULL);
    if (blocked[0] && !ctl_json) ctl_note("nothing is copied: %s", blocked);
}

int ctl_schedule_list_run(const ctl *c, const chronik_config *node) {
    const int64_t count = ctl_number(c, CTL_COUNT, LISTED_DEFAULT, 0, INT32_MAX);
    const topics found = topics_of(c, node);

    for (int i = 0; i < found.count; i++) list_topic(node, found.at[i], count);
    require_all(c, node, &found, "the list");
    free((void *)found.at);
    return CTL_OK;
}

typedef struct key {
    const char *name, *text; /* of the parameter or member. The node applies key schemas only to "key" */
} key;

static key key_of(const ctl *c) {
    const ctl_key_type type = ctl_key_type_of(c);
    const cnk_text bytes = ctl_key_from_text(type, cnk_text_of(c->words[1]));
    if (!bytes.p) ctl_die(CTL_USAGE, "the key does not fit --key-type %s", ctl_key_type_names[type]);
    if (bytes.len == 0) ctl_die(CTL_USAGE, "the key is empty, so it names no record");
    if (type == CTL_KEY_TEXT && ctl_is_utf8(bytes)) return (key){"key", c->words[1]};

    char *coded = ctl_alloc((bytes.len + 2) / 3 * 4 + 1, 1);
    const size_t len = cnk_base64_encode(CNK_BASE64_STANDARD, bytes.p, bytes.len, coded);
    const key kept = {"key_base64", ctl_text("%.*s", (int)len, coded)};
    free(coded);
    return kept;
}

static const char *lookup_query(key k) { return ctl_text("?%s=%s", k.name, ctl_url_encoded(k.text)); }

/* Prints the records that a lookup has found, and returns their number. */
static int64_t print_found(const char *page) {
    const int64_t count = add_rows(NULL, page, true);
    if (count > 0 && ctl_json) print_json(page);
    if (count == 0 || ctl_json) return count;

    ctl_table *t = ctl_table_new(COLUMNS "Value");
    (void)add_rows(t, page, true);
    printf("In %s for topic %s\n", ctl_member_text(page, "topic"), ctl_member_text(page, "target"));
    ctl_table_print(t, NULL);
    return count;
}

/* Ends the program if the target is an ordered queue, where records with the key may wait that have no id. */
static void die_if_ordered(const ctl *c, const chronik_config *node, const char *topic, const char *outcome) {
    int status;
    const char *list = ask(node, "GET", path_of(topic, "?limit=0"), NULL, &status);
    if (status != 200 || !cnk_json_view_member(list, "ordered")) return;

    ctl_die(CTL_FAILED,
            "%s the id %s. Topic %s is an ordered queue, so records with that key may still wait. Find them with "
            "'chronik-ctl schedule list %s', and cancel one with --offset",
            outcome, c->words[1], ctl_member_text(list, "target"), c->words[0]);
}

int ctl_schedule_get_run(const ctl *c, const chronik_config *node) {
    const key k = key_of(c);
    const topics found = topics_of(c, node);
    int64_t count = 0;

    for (int i = 0; i < found.count; i++) count += print_found(fetch(node, found.at[i], lookup_query(k)));

    require_all(c, node, &found, "the answer");
    if (count == 0) die_if_ordered(c, node, found.at[0], "no waiting record has");
    free((void *)found.at);
    if (count == 0)
        ctl_die(CTL_FAILED, "no record with key %s waits; it may have been copied or cancelled", c->words[1]);
    return CTL_OK;
}

typedef enum outcome { WAS_ABSENT, MAY_HAVE_WAITED, IS_CANCELLED } outcome;

static const char *post_key(const chronik_config *node, const char *path, key k, bool is_tombstone, int *ret_status) {
    cnk_writer json = ctl_object();
    cnk_json_string(&json, k.name, k.text);
    if (is_tombstone) cnk_json_null(&json, "value");

    char *request = ctl_object_text(&json);
    const char *body = ask(node, "POST", path, request, ret_status);
    free(request);
    return body;
}

/* An open transaction hides the outcome, and a node of 0.1.6 cannot tell it. A tombstone cancels the record all the same. */
static outcome cancel_key(const chronik_config *node, const char *topic, key k) {
    int status;
    const char *body = post_key(node, path_of(topic, "/cancel"), k, false, &status);
    const char *cancelled = status == 200 ? cnk_json_view_member(body, "cancelled") : NULL;
    if (cancelled) return cancelled[0] == 't' ? IS_CANCELLED : WAS_ABSENT;
    if (status != 400 && status != 501 && status != 503) die_of(body);

    const char *path = ctl_text("/_topics/%s/records?envelope=true", topic);
    body = post_key(node, path, k, true, &status);
    if (status == 422) body = post_key(node, ctl_text("%s&raw=true", path), k, true, &status);
    if (status != 200) die_of(body);
    return MAY_HAVE_WAITED;
}

/* A replacement has another offset, and a later topic has another id. So this reaches one record only. */
static void cancel_offset(const chronik_config *node, const char *topic, const char *id, int64_t offset) {
    cnk_writer w = ctl_object();
    cnk_json_int(&w, "offset", offset);
    char *request = ctl_object_text(&w);

    int status;
    const char *body =
        ask(node, "POST", path_of(topic, ctl_text("/cancel%s%s", id[0] ? "?id=" : "", id)), request, &status);
    free(request);
    if (status != 200) die_of(body);
}

/* An offset that is not in the log yet could get its record during the question. */
static void run_by_offset(const ctl *c, const chronik_config *node, const char *topic, int64_t offset) {
    const char *id = ctl_member_text(fetch(node, topic, "?limit=0"), "id");

    if (ctl_preview_is_asked(c)) {
        int status;
        const char *body = ask(node, "GET", ctl_text("/admin/topics/%s", ctl_url_encoded(topic)), NULL, &status);
        if (status != 200) die_of(body);

        const int64_t end =
            ctl_member_number(cnk_json_view_next(cnk_json_view_member(body, "partitions"), NULL), "end");
        if (offset >= end)
            ctl_die(CTL_FAILED, "no record with this offset waits; topic %s ends before offset %" PRId64, topic, end);
    }

    ctl_confirm(c, "Cancel the record at offset %" PRId64 " in topic %s", offset, topic);
    cancel_offset(node, topic, id, offset);
    ctl_done("cancelled the record at offset %" PRId64, offset);
}

typedef struct lookup { /* of a key in one scheduling topic */
    const chronik_config *node;
    const char *topic, *query;
    const char *page; /* that the question shows; NULL: it shows none */
} lookup;

static const char *next_record(const char *page, const char *one) {
    return cnk_json_view_next(cnk_json_view_member(page, "records"), one);
}

static const char *look_at_records(const void *arg) {
    const lookup *l = arg;
    const char *page = fetch(l->node, l->topic, l->query), *text = ctl_member_text(page, "id");

    for (const char *one = NULL; (one = next_record(page, one));)
        text = ctl_text("%s %" PRId64, text, ctl_member_number(one, "offset"));
    return text;
}

/* Shows the key's records, and asks unless there are none. A lookup needs more than a cancel does: READ, no open
 * transaction, and a leader after 0.1.6. Without it, the question can only be about the key. */
static void confirm_key(const ctl *c, lookup *lookups, int count, const char *names) {
    int64_t shown = 0;
    bool is_blind = false;

    for (lookup *l = lookups; l < lookups + count; l++) {
        int status;
        const char *body = ask(l->node, "GET", path_of(l->topic, l->query), NULL, &status);
        if (status != 200) {
            ctl_note("the record in topic %s cannot be shown: %s", l->topic, ctl_member_text(body, "error"));
            is_blind = true;
            continue;
        }

        l->page = body;
        shown += print_found(body);
        ctl_preview_watch(c, ctl_text("the record with key %s in topic %s", c->words[1], l->topic), look_at_records, l);
    }

    if (is_blind)
        ctl_confirm(c, "Cancel any record with key %s in topic %s, also one that is scheduled before you answer",
                    c->words[1], names);
    else if (shown > 0)
        ctl_confirm(c, "Cancel %s", shown == 1 ? "this record" : "these records");
}

static outcome cancel_shown(const lookup *l) {
    outcome result = WAS_ABSENT;
    for (const char *one = NULL; (one = next_record(l->page, one)); result = IS_CANCELLED)
        cancel_offset(l->node, l->topic, ctl_member_text(l->page, "id"), ctl_member_number(one, "offset"));
    return result;
}

static void run_by_key(const ctl *c, const chronik_config *node, const topics *found, const char *names, key k) {
    lookup *lookups = ctl_alloc((size_t)found->count, sizeof *lookups);
    for (int i = 0; i < found->count; i++) lookups[i] = (lookup){node, found->at[i], lookup_query(k), NULL};

    if (ctl_preview_is_asked(c))
        confirm_key(c, lookups, found->count, names);
    else
        ctl_confirm(c, "Cancel the record with key %s in topic %s", c->words[1], names);

    outcome best = WAS_ABSENT;
    for (const lookup *l = lookups; l < lookups + found->count; l++) {
        const outcome one = l->page ? cancel_shown(l) : cancel_key(node, l->topic, k);
        if (one > best) best = one;
    }
    require_all(c, node, found, best == IS_CANCELLED ? "one record is cancelled, but the cancel" : "the cancel");

    if (best != IS_CANCELLED)
        die_if_ordered(c, node, found->at[0], best == WAS_ABSENT ? "no waiting record has" : "the cancel covers only");
    if (best == WAS_ABSENT)
        ctl_die(CTL_FAILED, "no record with key %s waited; it may have been copied or cancelled", c->words[1]);
    if (best == MAY_HAVE_WAITED) ctl_note("cancelled the record with key %s, if it was waiting", c->words[1]);
    if (best == IS_CANCELLED) ctl_done("cancelled the record with key %s", c->words[1]);
}

int ctl_schedule_cancel_run(const ctl *c, const chronik_config *node) {
    const int64_t offset = ctl_number(c, CTL_RECORD_OFFSET, -1, 0, INT64_MAX);
    if ((offset >= 0) == (c->count > 1))
        ctl_die(CTL_USAGE, "name the record by its key or by --offset, but not by both");

    const key k = offset < 0 ? key_of(c) : (key){0};
    const topics found = topics_of(c, node);
    const char *names = found.at[0];
    for (int i = 1; i < found.count; i++) names = ctl_text("%s, %s", names, found.at[i]);

    if (offset < 0)
        run_by_key(c, node, &found, names, k);
    else if (found.count == 1)
        run_by_offset(c, node, names, offset);
    else
        ctl_die(CTL_USAGE, "an offset belongs to one scheduling topic; name one of these: %s", names);

    free((void *)found.at);
    return CTL_OK;
}

/* A node of 0.1.6 ignores kept.encoding. With raw=true it cancels no encoded key, so the new records stay there too. */
const char *ctl_schedule_cancel_keys(const chronik_config *node, const char *topic, const cnk_text *keys, size_t count,
                                     int32_t kept_id) {
    cnk_writer lines;
    cnk_writer_growing(&lines, 0);
    for (size_t i = 0; i < count; i++) {
        if (!keys[i].p) continue;

        cnk_writer line = ctl_object();
        cnk_json_text(&line, "key", keys[i]);
        cnk_json_null(&line, "value");
        char *text = ctl_object_text(&line);
        cnk_write_bytes(&lines, text, strlen(text));
        cnk_write_u8(&lines, '\n');
        free(text);
    }

    int status = 200;
    const char *path = ctl_text("/_topics/%s/records?envelope=true&raw=true&kept.encoding=%" PRId32, topic, kept_id);
    const char *body = NULL;
    cnk_write_u8(&lines, 0);
    if (lines.error) ctl_die(CTL_FAILED, "out of memory");
    if (lines.len > 1) body = ask(node, "POST", path, (const char *)lines.data, &status);

    cnk_writer_free(&lines);
    return status == 200 ? NULL : ctl_member_text(body, "error");
}
