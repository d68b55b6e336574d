/* See undo.h. Topics are deleted over Kafka's protocol, which cannot tell whether that is final. So a deletion also asks
 * the HTTP port, in a child process that may fail, and says only what it has heard there. Its messages go to standard error. */
#include "undo.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "child.h"
#include "common/http_client.h"
#include "common/text.h"
#include "daemon.h"
#include "link.h"
#include "locate.h"
#include "options.h"
#include "platform/base/json_view.h"
#include "preview.h"
#include "print.h"
#include "response.h"
#include "retention.h"

#define DELETED_PATH "/admin/deleted-topics"
#define NO_UNDO "this broker keeps no deleted topics; that needs chronikd"
#define SEND_KEY                                                                                                       \
    "Send the key in the variable CHRONIK_ADMIN_API_KEY: it is admin.api.key, or the content of the file admin.key "   \
    "in the data directory"
#define STOP_READERS "stop these consumers first; nothing was changed. --accept-skips restores in spite of them"

enum { TRY_TIMEOUT_S = 5, TOPICS_A_SECOND = 50 };

/* ---- answers ------------------------------------------------------------------------------------------------------ */

static const char *span_text(int64_t ms) {
    if (ms >= INT64_C(172800000)) return ctl_counted(ms / 86400000, "day");
    if (ms >= 7200000) return ctl_counted(ms / 3600000, "hour");
    return ms >= 120000 ? ctl_counted(ms / 60000, "minute") : ctl_counted(ms / 1000, "second");
}

/* Names on standard error what an answer lacks. Returns true if it is whole. */
static bool is_whole(const char *body) {
    const char *first = cnk_json_view_next(cnk_json_view_member(body, "missing"), NULL);
    if (first) ctl_note("the answer is incomplete: %s", ctl_member_text(first, "reason"));
    return !first;
}

/* Returns the body, and its status. Ends the program if no node answers, or if it lacks the route. Beside Apache Kafka,
 * the default HTTP port may be another broker's, whose topics must not be purged. */
static const char *ask(const chronik_config *node, const char *method, const char *path, const char *json,
                       int *ret_status) {
    http_response a = {0};
    ctl_locate_refusal = NO_UNDO;
    if (http_send_json(node, method, path, json, &a)) exit(CTL_FAILED);
    const char *body = ctl_text("%s", a.body);
    free(a.all);
    *ret_status = a.status;
    if (a.status == 404 && !strstr(body, "no such deleted topic") && strncmp(path, "/admin/topics/", 14) != 0)
        ctl_die(CTL_FAILED, NO_UNDO);
    return body;
}

static const char *ask_or_die(const chronik_config *node, const char *method, const char *path, const char *json) {
    int status;
    const char *body = ask(node, method, path, json, &status);
    if (status != 200) ctl_die(CTL_FAILED, "%s", ctl_member_text(body, "error"));
    return body;
}

/* `name` NULL: all deleted topics. */
static const char *list_path(const char *name) {
    return name ? ctl_text(DELETED_PATH "?partial=true&topic=%s", ctl_url_encoded(name)) : DELETED_PATH "?partial=true";
}

static _Noreturn void die_as_unknown(const char *name, bool by_id) {
    ctl_die(CTL_FAILED,
            "there is no deleted topic %s%s. Its deletion may have been final, or it has expired or was purged; the "
            "broker's log says which. See: chronik-ctl topic list --deleted",
            name, by_id ? " with that id" : "");
}

/* ---- hints -------------------------------------------------------------------------------------------------------- */

static ctl line; /* Its `command` is NULL in the stand-ins for Kafka's tools, which give no hints. */

void ctl_undo_init(const ctl *c) { line = *c; }

/* Returns NULL unless the broker names its HTTP port, and that answers. */
static const char *try_list(const char *name) {
    return line.command ? ctl_node_try_get(&line, list_path(name), TRY_TIMEOUT_S) : NULL;
}

static int count_deletions(const char *answer, const char *name) {
    const char *list = answer ? cnk_json_view_member(answer, "topics") : NULL;
    int count = 0;
    for (const char *one = NULL; list && (one = cnk_json_view_next(list, one));)
        count += strcmp(ctl_member_text(one, "topic"), name) == 0;
    return count;
}

bool ctl_undo_tell_deleted(const char *topic) {
    if (count_deletions(try_list(topic), topic) == 0) return false;
    if (ctl_value(&line, CTL_PURGE))
        ctl_note("topic %s is deleted already, but can be restored. To remove it for good: chronik-ctl topic purge %s",
                 topic, topic);
    else
        ctl_note("there is no topic %s, since it was deleted. To undo that: chronik-ctl topic restore %s", topic,
                 topic);
    return true;
}

void ctl_undo_tell_older(const ctl_topics *topics, const ctl_outlook *outlooks) {
    const char *answer = outlooks->known ? try_list(topics->count == 1 ? topics->topics->name : NULL) : NULL;
    for (int i = 0; i < topics->count; i++) {
        const char *name = topics->topics[i].name;
        const int count = count_deletions(answer, name);
        if (count > 0)
            ctl_note("%s of %s can still be restored. To remove all for good: chronik-ctl topic purge %s",
                     ctl_counted(count, "older deletion"), name, name);
    }
}

/* ---- deleting ----------------------------------------------------------------------------------------------------- */

typedef struct question {
    const ctl *c;
    const ctl_topics *topics;
} question;

static bool get_outlooks(const void *arg, void *result) {
    const question *q = arg;
    ctl_locate_checks_always = true;
    const chronik_config *node = ctl_node_config(q->c);
    for (int i = 0; i < q->topics->count; i++) {
        ctl_outlook *o = (ctl_outlook *)result + i;
        const char *name = ctl_url_encoded(q->topics->topics[i].name);
        int status;
        const char *body = ask(node, "GET", ctl_text("/admin/topics/%s/deletion?partial=true", name), NULL, &status);
        o->known = status == 200;
        o->anonymous = !http_has_credentials(node);
        o->restorable_for_ms = cnk_json_view_member(body, "final") ? 0 : ctl_member_number(body, "restorable_for_ms");
        snprintf(o->id, sizeof o->id, "%s", ctl_member_text(body, "id"));
        snprintf(o->final, sizeof o->final, "%s", ctl_member_text(body, "final"));
    }
    return true;
}

const ctl_outlook *ctl_undo_outlooks(const ctl *c, const ctl_topics *topics) {
    const size_t count = (size_t)topics->count;
    const int64_t timeout_s = ctl_number(c, CTL_TIMEOUT, TRY_TIMEOUT_S + topics->count / TOPICS_A_SECOND, 1, 86400);
    const ctl_outlook *all =
        ctl_child_try(get_outlooks, &(question){c, topics}, (count + 1) * sizeof *all, (unsigned)timeout_s);
    return all ? all : ctl_alloc(count, sizeof *all);
}

void ctl_undo_foretell(const ctl_topics *topics, const ctl_outlook *outlooks) {
    for (int i = 0; i < topics->count; i++) {
        const ctl_outlook *o = &outlooks[i];
        if (o->known && o->restorable_for_ms > 0)
            ctl_note("topic %s can be restored for %s, unless a disk runs short of room", topics->topics[i].name,
                     span_text(o->restorable_for_ms));
        else if (o->known)
            ctl_note("topic %s cannot be restored: %s", topics->topics[i].name, o->final);
    }
}

/* The list decides, since the options may have changed after the outlook, and a full disk purges at once. */
static void tell_one(const char *name, const ctl_outlook *o, const char *answer) {
    const char *list = answer ? cnk_json_view_member(answer, "topics") : NULL, *found = NULL;
    while (o->known && (found = cnk_json_view_next(list, found)) && strcmp(ctl_member_text(found, "id"), o->id) != 0) {
    }
    if (found)
        ctl_note("deleted topic %s. To undo that until %s: chronik-ctl topic restore %s --id=%s", name,
                 ctl_time_text(ctl_member_number(found, "until_ms")), name, o->id);
    else if (o->known && o->restorable_for_ms == 0)
        ctl_note("deleted topic %s for good: %s", name, o->final);
    else if (o->known && list && !cnk_json_view_member(answer, "missing"))
        ctl_note("deleted topic %s for good: it exceeds the room or the limit for deleted topics; the broker's log "
                 "says which",
                 name);
    else if (o->known)
        ctl_note("deleted topic %s. To see whether it can be restored: chronik-ctl topic list --deleted", name);
    else
        ctl_note("deleted topic %s. The broker has not told whether that can be undone", name);
}

void ctl_undo_tell(const ctl *c, const ctl_change *changes, const ctl_outlook *outlooks, int count) {
    bool asks = false, needs_key = false;
    for (int i = 0; i < count; i++) asks |= !changes[i].error && outlooks[i].known;
    const char *answer = asks ? ctl_node_try_get(c, list_path(count == 1 ? changes->name : NULL), TRY_TIMEOUT_S) : NULL;
    for (int i = 0; i < count; i++)
        if (!changes[i].error) tell_one(changes[i].name, &outlooks[i], answer);

    for (int i = 0; i < count; i++)
        needs_key |= !changes[i].error && outlooks[i].anonymous && outlooks[i].restorable_for_ms > 0;
    if (needs_key) ctl_note("a restore needs the admin key. " SEND_KEY);
}

/* A broker without the option undo.ms, or with 0, deletes for good in any case. */
bool ctl_undo_needs_purge(const char *topic, const ctl_outlook *outlook) {
    int count;
    if (outlook->known) return outlook->restorable_for_ms > 0;
    const ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_TOPIC, topic, &count);
    for (const ctl_setting *s = settings; s < settings + count; s++)
        if (strcmp(s->name, "undo.ms") == 0 && s->value && strcmp(s->value, "0") != 0)
            ctl_die(CTL_FAILED,
                    "--purge needs the broker's HTTP port, which does not answer or admit you; nothing was "
                    "deleted. " SEND_KEY ". Or first type: chronik-ctl config set %s undo.ms=0",
                    topic);
    return false;
}

bool ctl_undo_delete_for_good(const ctl *c, const char *topic, const char *id) {
    static const chronik_config *node;
    int status;
    ctl_locate_checks_always = true;
    if (!node) node = ctl_node_config(c);
    const char *path = ctl_text("/admin/topics/%s?purge=true&id=%s", ctl_url_encoded(topic), id);
    const char *body = ask(node, "DELETE", path, NULL, &status);
    if (status == 200)
        ctl_done("deleted topic %s for good", topic);
    else
        ctl_note("topic %s: %s", topic, ctl_member_text(body, "error"));
    return status == 200;
}

void ctl_undo_tell_expiry(const ctl *c, const char *topic, const char *query) {
    const char *path = ctl_text("/admin/topics/%s/expiry?%s", ctl_url_encoded(topic), query);
    const char *body = ctl_node_try_get(c, path, TRY_TIMEOUT_S);
    if (body && ctl_member_number(body, "messages") > 0)
        ctl_note("with these options, retention deletes about %" PRId64 " of %s in topic %s",
                 ctl_member_number(body, "messages"), ctl_counted(ctl_member_number(body, "messages_total"), "offset"),
                 topic);
}

/* ---- listing and purging ------------------------------------------------------------------------------------------ */

static void put_time(ctl_table *t, int64_t ms) {
    if (ctl_json)
        ctl_cell_number(t, true, ms);
    else
        ctl_cell(t, "%s", ctl_time_text(ms));
}

static void put_row(ctl_table *t, const char *one) {
    const int64_t offsets = ctl_member_number(one, "messages"), bytes = ctl_member_number(one, "bytes");
    ctl_cell(t, "%s", ctl_member_text(one, "topic"));
    ctl_cell(t, "%s", ctl_member_text(one, "id"));
    ctl_cell(t, "%s", ctl_member_text(one, "user"));
    put_time(t, ctl_member_number(one, "deleted_ms"));
    put_time(t, ctl_member_number(one, "until_ms"));
    ctl_cell_number(t, true, ctl_member_number(one, "partitions"));
    ctl_cell_number(t, offsets >= 0, offsets);
    ctl_cell_number(t, bytes >= 0, bytes);
}

static ctl_table *table_new(void) {
    return ctl_table_new(ctl_json ? "topic|id|user|#deleted ms|#until ms|#partitions|#offsets|#bytes"
                                  : "topic|id|user|deleted|until|#partitions|#offsets|#bytes");
}

/* Returns the next deleted topic that the command's names or patterns, and its --id, choose. */
static const char *next_chosen(const ctl *c, const char *answer, const char *one) {
    const char *id = ctl_value(c, CTL_TOPIC_ID), *list = cnk_json_view_member(answer, "topics");
    while ((one = cnk_json_view_next(list, one)))
        if (ctl_matches(c->words, c->count, ctl_member_text(one, "topic")) &&
            (!id || strcmp(id, ctl_member_text(one, "id")) == 0))
            break;
    return one;
}

int ctl_topic_list_deleted(const ctl *c) {
    const char *answer = ask_or_die(ctl_node_config(c), "GET", list_path(NULL), NULL);
    ctl_table *t = table_new();
    int count = 0;
    for (const char *one = NULL; (one = next_chosen(c, answer, one)); count++) put_row(t, one);
    ctl_table_print(t, NULL);
    if (!count && !ctl_json) ctl_note("no deleted topic%s can be restored", c->count ? " of that name" : "");
    return is_whole(answer) ? CTL_OK : CTL_FAILED;
}

static void check_all_found(const ctl *c, const char *answer) {
    for (int i = 0; i < c->count; i++) {
        ctl one = *c;
        one.words = &c->words[i];
        one.count = 1;
        if (!next_chosen(&one, answer, NULL) && !ctl_value(c, CTL_IF_EXISTS))
            die_as_unknown(c->words[i], ctl_value(c, CTL_TOPIC_ID) != NULL);
    }
}

/* Each request names an id, so a topic that is deleted during the question stays. */
int ctl_topic_purge_run(const ctl *c, const chronik_config *node) {
    const char *answer = ask_or_die(node, "GET", list_path(NULL), NULL);
    ctl_table *t = table_new(), *done = table_new();
    int count = 0, failed = 0, status;
    check_all_found(c, answer);
    for (const char *one = NULL; (one = next_chosen(c, answer, one)); count++) {
        put_row(t, one);
        ctl_link_warn_of_return(c, node, ctl_member_text(one, "topic"));
    }
    if (count && !ctl_json && !ctl_value(c, CTL_YES)) ctl_table_print(t, NULL);
    if (count) ctl_confirm(c, "Remove %s for good", ctl_counted(count, "deleted topic"));
    for (const char *one = NULL; (one = next_chosen(c, answer, one));) {
        const char *name = ctl_member_text(one, "topic"), *id = ctl_member_text(one, "id");
        const char *body = ask(node, "DELETE", ctl_text(DELETED_PATH "/%s?id=%s", name, id), NULL, &status);
        failed += status != 200;
        if (status != 200) ctl_note("topic %s: %s", name, ctl_member_text(body, "error"));
        if (status == 200) ctl_done("purged topic %s, id %s", name, id);
        if (status == 200) put_row(done, one);
    }
    if (ctl_json) ctl_table_print(done, NULL);
    return failed ? CTL_FAILED : CTL_OK;
}

void ctl_deleted_each(const ctl *c, bool ids, void (*offer)(const char *word, const char *doc)) {
    const char *answer = ctl_node_try_get(c, list_path(NULL), 1);
    const ctl chosen = {.words = c->words, .count = ids ? c->count : 0};
    for (const char *one = NULL; answer && (one = next_chosen(&chosen, answer, one));)
        offer(ctl_member_text(one, ids ? "id" : "topic"),
              ctl_text("deleted %s", ctl_time_text(ctl_member_number(one, "deleted_ms"))));
}

/* ---- restoring ---------------------------------------------------------------------------------------------------- */

static const char *request_of(const ctl *c, const char *id, bool dry_run) {
    cnk_writer w = ctl_object();
    const char *word, *name, *value;
    if (id) cnk_json_string(&w, "id", id);
    cnk_json_bool(&w, "replace", ctl_value(c, CTL_REPLACE) != NULL);
    cnk_json_bool(&w, "accept_skips", ctl_value(c, CTL_ACCEPT_SKIPS) != NULL);
    cnk_json_bool(&w, "dry_run", dry_run);
    cnk_json_object(&w, "config");
    for (int it = 0; (word = ctl_next(c, CTL_CONFIG, &it));) {
        ctl_config_split(word, &name, &value);
        cnk_json_key_text(&w, cnk_text_of(name));
        cnk_json_string(&w, NULL, value);
    }
    cnk_json_object_end(&w);
    char *text = ctl_object_text(&w);
    const char *kept = ctl_text("%s", text);
    free(text);
    return kept;
}

static const char *size_text(int64_t offsets) {
    return offsets < 0 ? "" : ctl_text(" with %s", ctl_counted(offsets, "offset"));
}

/* Names the groups of an answer's member, and counts the hidden ones. Returns "" if there are none. */
static const char *groups_text(const char *answer, const char *member) {
    const char *groups = cnk_json_view_member(answer, member);
    const int64_t hidden = ctl_member_number(answer, ctl_text("hidden_%s", member));
    const char *names = hidden > 0 ? ctl_text(", %s that you may not see", ctl_counted(hidden, "group")) : "";
    for (const char *one = NULL; groups && (one = cnk_json_view_next(groups, one));)
        names = ctl_text(", group %s%s", ctl_value_text(one), names);
    return names[0] ? names + 2 : names;
}

/* Names the groups whose running consumers would skip or repeat records. Returns whether there are any. */
static bool tell_readers(const char *answer) {
    const char *names = groups_text(answer, "groups_reading");
    if (names[0])
        ctl_note(
            "running consumers may hold positions of another topic of this name, and would skip or repeat records: %s",
            names);
    return names[0] != '\0';
}

static bool exists(const chronik_config *node, const char *name) {
    int status;
    (void)ask(node, "GET", ctl_text("/admin/topics/%s/deletion?partial=true", ctl_url_encoded(name)), NULL, &status);
    return status == 200;
}

static const char *ask_restore(const ctl *c, const chronik_config *node, const char *id, bool dry_run) {
    const char *name = c->words[0];
    int status;
    const char *body = ask(node, "POST", ctl_text(DELETED_PATH "/%s/restore", ctl_url_encoded(name)),
                           request_of(c, id, dry_run), &status);
    if (status == 409 && cnk_json_view_member(body, "id"))
        ctl_die(CTL_FAILED,
                "another topic%s has the name %s now; a client may have created it. --replace deletes that one first",
                size_text(ctl_member_number(body, "messages")), name);
    if (status == 409 && tell_readers(body)) ctl_die(CTL_FAILED, STOP_READERS);
    if (status == 404 && !id && exists(node, name))
        ctl_die(CTL_FAILED, "topic %s exists, and no deleted topic has that name. It may have been restored already",
                name);
    if (status == 404) die_as_unknown(name, id != NULL);
    if (status != 200) ctl_die(CTL_FAILED, "topic %s: %s", name, ctl_member_text(body, "error"));
    return body;
}

/* The broker cannot see whether such readers run, so every restore says this. */
static void tell_restart(const char *answer) {
    const char *names = groups_text(answer, "groups_to_restart");
    ctl_note("after the restore, restart the readers that began since the deletion. They were not told their groups' "
             "offsets, so they skip or repeat records%s%s",
             names[0] ? ". Such readers may be in: " : "", names);
    if (cnk_json_view_member(answer, "groups_reading"))
        ctl_note("another topic has had this name. So also restart older readers that assign their own partitions or "
                 "have no group");
}

/* A repeated command must not swap two topics back. */
static void check_choice(const char *name, const char *plan) {
    const int64_t restored_ms = ctl_member_number(plan, "replaced_restored_ms"),
                  others = ctl_member_number(plan, "other_deletions");
    if (restored_ms > 0)
        ctl_die(CTL_FAILED,
                "topic %s was restored already, at %s. To replace it with the newest deletion, add: --id=%s", name,
                ctl_time_text(restored_ms), ctl_member_text(plan, "id"));
    if (others > 0)
        ctl_note("this takes the newest deletion of %s, with the id %s. The name has %s; see: chronik-ctl topic list "
                 "--deleted %s",
                 name, ctl_member_text(plan, "id"), ctl_counted(others, "older deletion"), name);
}

/* Warns of the options as `config set` does. Returns the end of a question, or "". */
static const char *tell_options(const ctl *c, const char *name, const char *plan) {
    const char *word, *asks = "";
    for (int it = 0; (word = ctl_next(c, CTL_CONFIG, &it));) {
        const char *bare = ctl_retention_lacks_unit(word);
        const bool compacts = strncmp(word, "cleanup.policy=", 15) == 0 && strstr(word, "compact") &&
                              ctl_member_number(plan, "messages") != 0;
        if (bare) ctl_note("%s", bare);
        if (compacts) ctl_note("compaction keeps only the newest record of each key in topic %s", name);
        if (bare || (compacts && ctl_can_ask())) asks = " with these options";
    }
    return asks;
}

/* Returns the losses as the end of a question, or "" if there is none. */
static const char *tell_losses(const char *name, const char *plan, bool dry_run) {
    const int64_t expiring = ctl_member_number(plan, "expiring_messages");
    const bool replaces = cnk_json_view_member(plan, "replaced_id") != NULL;
    (void)is_whole(plan);
    if (expiring > 0)
        ctl_note("retention deletes about %" PRId64 " of the %s of topic %s once it is restored. To keep them, add: "
                 "--config retention.ms=-1 --config retention.bytes=-1",
                 expiring, ctl_counted(ctl_member_number(plan, "messages"), "offset"), name);
    if (expiring < 0) ctl_note("it is unknown how much of topic %s its retention deletes once it is restored", name);
    if (replaces)
        ctl_note("the topic%s that has the name now %s deleted. Its id is %s",
                 size_text(ctl_member_number(plan, "replaced_messages")), dry_run ? "would be" : "is",
                 ctl_member_text(plan, "replaced_id"));
    return ctl_text("%s%s", replaces ? ", in the place of the present one" : "",
                    expiring != 0 ? ", and let its retention delete records" : "");
}

/* --replace must not delete a topic that has taken the name during the question. */
static void require_name(const ctl *c, const char *name, const char *plan) {
    const char *path = ctl_text("/admin/topics/%s/deletion?partial=true", ctl_url_encoded(name));
    const bool replaces = cnk_json_view_member(plan, "replaced_id") != NULL;
    if (!replaces && !ctl_value(c, CTL_REPLACE)) return;

    cnk_writer same = ctl_object();
    if (replaces) cnk_json_string(&same, "id", ctl_member_text(plan, "replaced_id"));
    ctl_preview_require(c, path, replaces ? 200 : 404, &same);
}

static bool has_grown(const char *shown, const char *now, const char *member) {
    const int64_t before = ctl_member_number(shown, member), after = ctl_member_number(now, member);
    return before >= 0 && (after < 0 || after > before);
}

/* Returns after a yes that still holds. As for a deletion, a topic that is being written takes two answers. */
static void confirm_restore(const ctl *c, const chronik_config *node, const char *plan, const char *options,
                            const char *losses) {
    const char *name = c->words[0];
    require_name(c, name, plan);
    ctl_confirm(c, "Restore topic %s%s%s", name, options, losses);
    if (!ctl_preview_is_asked(c)) return;

    const char *now = ask_restore(c, node, ctl_member_text(plan, "id"), true);
    const bool has_sum = cnk_json_view_member(plan, "replaced_end_offset_sum") != NULL; /* 0.1.6 tells only the count */
    const bool is_written = has_grown(plan, now, has_sum ? "replaced_end_offset_sum" : "replaced_messages");
    if (!is_written && !has_grown(plan, now, "expiring_messages")) return;

    if (is_written)
        ctl_note("the present topic %s %s", name,
                 ctl_member_number(now, "replaced_messages") < 0 ? "cannot be counted now" : "is being written");
    ctl_confirm(c, "Restore topic %s%s%s%s", name, options, tell_losses(name, now, false),
                is_written ? ". Delete the records that still arrive too" : "");
}

int ctl_topic_restore_run(const ctl *c, const chronik_config *node) {
    const char *name = c->words[0], *answer = ask_restore(c, node, ctl_value(c, CTL_TOPIC_ID), true);
    const bool dry_run = ctl_value(c, CTL_DRY_RUN) != NULL;
    if (!ctl_value(c, CTL_TOPIC_ID)) check_choice(name, answer);
    if (tell_readers(answer) && !dry_run && !ctl_value(c, CTL_ACCEPT_SKIPS)) ctl_die(CTL_FAILED, STOP_READERS);
    const char *options = tell_options(c, name, answer);
    const char *losses = tell_losses(name, answer, dry_run), *id = ctl_member_text(answer, "id");
    if (!dry_run && (options[0] || losses[0])) confirm_restore(c, node, answer, options, losses);
    if (!dry_run) {
        answer = ask_restore(c, node, id, false);
        (void)is_whole(answer);
        if (tell_readers(answer)) ctl_note("restart these consumers now, and check their groups' offsets");
    }
    tell_restart(answer);
    if (ctl_json) text_print(stdout, "%s", answer);
    if (dry_run && !ctl_json)
        printf("would restore topic %s%s, id %s\n", name, size_text(ctl_member_number(answer, "messages")), id);
    if (!dry_run) ctl_done("restored topic %s%s", name, size_text(ctl_member_number(answer, "messages")));
    return CTL_OK;
}
