/* See group_keys.h. A skip first lists its job, and then names that by its offset. So it cannot reach the key's next job, however
 * long its question stands open. */
#include "group_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "common/http_client.h"
#include "common/text.h"
#include "daemon.h"
#include "group.h"
#include "key_type.h"
#include "locate.h"
#include "members.h"
#include "options.h"
#include "platform/base/base64.h"
#include "platform/base/json_view.h"
#include "preview.h"
#include "print.h"
#include "response.h"

#define NO_KEYS "this broker has no ordered share groups; that needs a recent release of chronikd"
#define BY_PLACE "--topic, --partition and --offset"
enum { TRY_TIMEOUT_S = 5, REASON_BYTES_MAX = 200, KEY_CELL_BYTES_MAX = 200, KEPT_COLUMNS = 24 };
enum { CODED_KEY_BYTES_MAX = 1500 }; /* the node takes addresses of 2 kB */

typedef struct choice {
    const ctl *c;
    const char *group;
    const chronik_config *node;
    const char *coded_key, *topic; /* NULL: any */
    int64_t partition, offset;     /* -1: any */
} choice;

/* ---- the group ------------------------------------------------------------------------------------------------------ */

static const char *try_describe(const ctl *c, const char *group) {
    return ctl_node_try_get(c, ctl_text("/admin/groups/%s?partial=true", ctl_url_encoded(group)), TRY_TIMEOUT_S);
}

/* A mere worker may not read the group's options, but its description tells. */
static bool is_ordered(const ctl *c, const char *group) {
    int count;
    const ctl_setting *settings = ctl_settings_try(CTL_RESOURCE_GROUP, group, &count);
    for (const ctl_setting *s = settings; s < settings + count; s++)
        if (strcmp(s->name, "share.order") == 0) return s->value && strcmp(s->value, "key") == 0;

    return count == 0 && cnk_json_view_member(try_describe(c, group), "stopped") != NULL;
}

bool ctl_keys_are_meant(const ctl *c) {
    if (ctl_value(c, CTL_KEY) || ctl_value(c, CTL_RECORD_OFFSET)) return true;
    return ctl_members_ask(c->words[0]).share && is_ordered(c, c->words[0]);
}

void ctl_keys_print_counts(const ctl *c, const char *group) {
    static const char *const names[] = {"stopped", "behind", "keyless"};
    if (!is_ordered(c, group)) return;

    const char *body = try_describe(c, group);
    const int64_t stopped = ctl_member_number(body, "stopped");
    for (size_t i = 0; ctl_json && i < sizeof names / sizeof *names; i++)
        ctl_json_plain(names[i], stopped < 0 ? "null" : ctl_text("%" PRId64, ctl_member_number(body, names[i])));

    if (stopped < 0)
        ctl_note("group %s may have stopped keys; their number needs all partitions, and chronikd's HTTP port", group);
    else if (!ctl_json)
        printf("ordered by key: %s, %s behind another of the same key, %" PRId64 " without a key\n",
               ctl_counted(stopped, "stopped key"), ctl_counted(ctl_member_number(body, "behind"), "job"),
               ctl_member_number(body, "keyless"));
}

/* ---- requests ------------------------------------------------------------------------------------------------------- */

static const char *coded_key_of(const ctl *c) {
    const ctl_key_type type = ctl_key_type_of(c);
    if (!ctl_value(c, CTL_KEY)) return NULL;

    const cnk_text bytes = ctl_key_from_text(type, cnk_text_of(ctl_value(c, CTL_KEY)));
    if (!bytes.p) ctl_die(CTL_USAGE, "the key does not fit --key-type %s", ctl_key_type_names[type]);

    char *coded = ctl_alloc((bytes.len + 2) / 3 * 4 + 1, 1);
    (void)cnk_base64_encode(CNK_BASE64_STANDARD, bytes.p, bytes.len, coded);
    if (strlen(ctl_url_encoded(coded)) > CODED_KEY_BYTES_MAX)
        ctl_die(CTL_USAGE, "the key is too long for a request; find its job with 'group keys', and give " BY_PLACE);
    return coded;
}

static choice choice_of(const ctl *c) {
    choice k = {.c = c,
                .group = c->words[0],
                .coded_key = coded_key_of(c),
                .topic = ctl_value(c, CTL_TOPIC),
                .partition = ctl_number(c, CTL_PARTITION, -1, 0, INT32_MAX),
                .offset = ctl_number(c, CTL_RECORD_OFFSET, -1, 0, INT64_MAX)};

    int keys, topics;
    free((void *)ctl_values(c, CTL_KEY, &keys));
    free((void *)ctl_values(c, CTL_TOPIC, &topics));
    if (keys > 1 || topics > 1) ctl_die(CTL_USAGE, "give --key and --topic only once");
    if (k.offset >= 0 && (k.partition < 0 || !k.topic)) ctl_die(CTL_USAGE, "--offset needs --topic and --partition");
    if (k.partition >= 0 && !k.topic) ctl_die(CTL_USAGE, "--partition needs --topic");

    const ctl_group g = ctl_members_ask(k.group);
    if (!g.share && ctl_members_gone(&g)) ctl_group_tell_missing(k.group);
    if (!g.share) ctl_die(CTL_FAILED, "%s is a %s group; only an ordered share group has keys", k.group, g.type);

    k.node = ctl_node_config(c);
    return k;
}

/* Names the partitions that the response lacks. Returns true if it is whole. */
static bool is_whole(const char *body) {
    const char *missing = cnk_json_view_member(body, "missing");
    for (const char *one = NULL; (one = cnk_json_view_next(missing, one));)
        ctl_note("%s/%" PRId64 " is missing, and may have stopped keys: %s", ctl_member_text(one, "topic"),
                 ctl_member_number(one, "partition"), ctl_member_text(one, "reason"));
    return missing == NULL;
}

/* Returns the body of a success, or of a response that lacks some partitions. */
static const char *ask(const choice *k, const char *rest, const char *json) {
    const char *path = ctl_text("/admin/groups/%s/keys%s", ctl_url_encoded(k->group), rest);
    http_response a = {0};
    ctl_locate_refusal = NO_KEYS;
    if (http_send_json(k->node, json ? "POST" : "GET", path, json, &a)) exit(CTL_FAILED);

    const char *body = ctl_text("%s", a.body);
    free(a.all);
    if (a.status != 200 && !cnk_json_view_member(body, "missing"))
        ctl_die(CTL_FAILED, "group %s: %s", k->group, ctl_member_text(body, "error"));
    return body;
}

static const char *list(const choice *k) {
    const char *query = "?partial=true";
    if (k->coded_key) query = ctl_text("%s&key_base64=%s", query, ctl_url_encoded(k->coded_key));
    if (k->topic) query = ctl_text("%s&topic=%s", query, ctl_url_encoded(k->topic));
    if (k->partition >= 0) query = ctl_text("%s&partition=%" PRId64, query, k->partition);
    if (k->offset >= 0) query = ctl_text("%s&offset=%" PRId64, query, k->offset);
    return ask(k, query, NULL);
}

static const char *change(const choice *k, const char *rest) {
    cnk_writer w = ctl_object();
    if (k->coded_key) cnk_json_string(&w, "key_base64", k->coded_key);
    if (k->topic) cnk_json_string(&w, "topic", k->topic);
    if (k->partition >= 0) cnk_json_int(&w, "partition", k->partition);
    if (k->offset >= 0) cnk_json_int(&w, "offset", k->offset);

    char *json = ctl_object_text(&w);
    const char *body = ask(k, rest, json);
    free(json);
    return body;
}

/* ---- the table ------------------------------------------------------------------------------------------------------ */

static const char *next_key(const char *body, const char *key) {
    return cnk_json_view_next(cnk_json_view_member(body, "keys"), key);
}

static bool has_failed(const char *key) {
    const char *state = ctl_member_text(key, "state");
    return strcmp(state, "stopped") == 0 || strcmp(state, "skipping") == 0;
}

/* Returns a user's bytes as one line that commands no terminal. */
static const char *shown(cnk_text bytes, size_t most, bool is_cut) {
    size_t len = 0, shown_len = 0;
    while (len < bytes.len && len < most) {
        const size_t n = text_char(bytes.p + len, bytes.len - len);
        len += n ? n : 1;
    }

    char *text = NULL;
    FILE *to = open_memstream(&text, &shown_len);
    if (to) text_put_shown(to, bytes.p, len, false);
    if (!to || fclose(to) != 0) ctl_die(CTL_FAILED, "out of memory");

    const char *kept = ctl_text("%s%s", text, is_cut || len < bytes.len ? "…" : "");
    free(text);
    return kept;
}

static const char *key_cell(const ctl *c, const char *key) {
    const char *coded = cnk_json_view_member(key, "key_base64");
    size_t len = 0;
    char *bytes = text_from_json(coded ? coded : cnk_json_view_member(key, "key"), &len);
    if (bytes && coded && !cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){bytes, len}, bytes, &len)) len = 0;

    const cnk_text raw = {bytes, len}, typed = ctl_key_to_text(ctl_key_type_of(c), raw);
    const bool is_cut = ctl_member_number(key, "key_bytes") > (int64_t)len;
    const char *cell = "(unreadable)";
    if (bytes) cell = len == 0 ? "\"\"" : shown(typed.p ? typed : raw, KEY_CELL_BYTES_MAX, is_cut);
    free(bytes);
    return cell;
}

static const char *reason_cell(const char *key) {
    const char *reason = ctl_member_text(key, "reason");
    reason += strspn(reason, " \r\n");
    const size_t len = strcspn(reason, "\r\n");
    return shown((cnk_text){reason, len}, REASON_BYTES_MAX, reason[len + strspn(reason + len, "\r\n")] != 0);
}

static void print_table(const ctl *c, const char *body, bool only_failed) {
    ctl_table *t = ctl_table_new("topic|#partition|key|state|#offset|#attempts|#behind|#age|reason");
    ctl_table_keep(t, KEPT_COLUMNS);

    for (const char *key = NULL; (key = next_key(body, key)) && (!only_failed || has_failed(key));) {
        const int64_t timestamp = ctl_member_number(key, "timestamp"), age = ctl_wall_ms() - timestamp;
        ctl_cell(t, "%s", ctl_member_text(key, "topic"));
        ctl_cell_number(t, true, ctl_member_number(key, "partition"));
        ctl_cell(t, "%s", key_cell(c, key));
        ctl_cell(t, "%s", ctl_member_text(key, "state"));
        ctl_cell_number(t, true, ctl_member_number(key, "offset"));
        ctl_cell_number(t, true, ctl_member_number(key, "attempts"));
        ctl_cell_number(t, true, ctl_member_number(key, "behind"));
        ctl_cell_age(t, timestamp < 0 ? -1 : age > 0 ? age : 0);
        ctl_cell(t, "%s", reason_cell(key));
    }
    ctl_table_print(t, NULL);
}

/* ---- the commands --------------------------------------------------------------------------------------------------- */

/* A partition in trouble may not have looked as far as the key's jobs. */
static void note_unknown_key(const choice *k) {
    ctl_note("group %s knows no unfinished job of this key", k->group);

    const char *body = try_describe(k->c, k->group);
    const char *partitions = body ? cnk_json_view_member(body, "partitions") : NULL;
    for (const char *one = NULL; partitions && (one = cnk_json_view_next(partitions, one));) {
        const char *topic = ctl_member_text(one, "topic"), *trouble = ctl_member_text(one, "trouble");
        const int64_t partition = ctl_member_number(one, "partition");
        if ((k->topic && strcmp(k->topic, topic) != 0) || (k->partition >= 0 && k->partition != partition)) continue;

        if (trouble[0]) ctl_note("%s/%" PRId64 ": %s", topic, partition, trouble);
    }
}

int ctl_group_keys(const ctl *c) {
    const choice k = choice_of(c);
    const char *body = list(&k);
    int64_t listed = 0;
    for (const char *key = NULL; (key = next_key(body, key));) listed++;

    if (ctl_json)
        text_print(stdout, "%s", body);
    else if (listed == 0 && k.coded_key && k.offset < 0)
        note_unknown_key(&k);
    else
        print_table(c, body, false);

    if (!ctl_json && ctl_member_number(body, "count") > listed)
        ctl_note("these are the first %" PRId64 " of %" PRId64 " keys; stopped: %" PRId64, listed,
                 ctl_member_number(body, "count"), ctl_member_number(body, "stopped"));
    return is_whole(body) ? CTL_OK : CTL_FAILED;
}

/* Returns the list of a choice that names a job, and begins with a failed one. Otherwise it ends the program. */
static const char *find_stopped(const choice *k) {
    const char *body = list(k), *key = next_key(body, NULL);
    if (key && has_failed(key)) return body;

    if (!is_whole(body)) ctl_die(CTL_FAILED, "nothing was changed");
    if (key)
        ctl_die(CTL_FAILED, "key %s is not stopped: its job at offset %" PRId64 " is %s", key_cell(k->c, key),
                ctl_member_number(key, "offset"), ctl_member_text(key, "state"));
    if (k->offset >= 0)
        ctl_die(CTL_FAILED, "no key is stopped at offset %" PRId64 "; the job may be finished or skipped already",
                k->offset);
    ctl_die(
        CTL_FAILED,
        "key %s is not stopped, and group %s knows no unfinished job of it; 'chronik-ctl group keys %s' lists the keys",
        ctl_value(k->c, CTL_KEY), k->group, k->group);
}

static int show_preview(const choice *k, const char *body) {
    if (ctl_json)
        text_print(stdout, "%s", body);
    else
        print_table(k->c, body, true);
    return is_whole(body) ? CTL_OK : CTL_FAILED;
}

int ctl_keys_retry(const ctl *c) {
    const choice k = choice_of(c);
    const char *found = k.coded_key || k.offset >= 0 ? find_stopped(&k) : NULL;
    if (ctl_value(c, CTL_DRY_RUN)) return show_preview(&k, found ? found : list(&k));

    const char *body = change(&k, "/retry");
    const int64_t count = ctl_member_number(body, "retried");
    if (ctl_json) text_print(stdout, "%s", body);
    if (!ctl_json && count > 0) printf("retried %s\n", ctl_counted(count, "stopped key"));
    if (!is_whole(body)) return CTL_FAILED;

    if (count == 0)
        ctl_note(
            "no key is stopped. The group is ordered, so its dead letters are sent again only with --out-of-order");
    return CTL_OK;
}

int ctl_keys_skip(const ctl *c) {
    if (ctl_value(c, CTL_BY)) ctl_die(CTL_USAGE, "a stopped key is skipped one job at a time; leave --by out");
    if (!ctl_value(c, CTL_KEY) && !ctl_value(c, CTL_RECORD_OFFSET))
        ctl_die(CTL_USAGE,
                "group %s is ordered, so name a stopped job by --key, or by " BY_PLACE
                "; 'chronik-ctl group keys %s' lists them",
                c->words[0], c->words[0]);

    choice k = choice_of(c);
    const char *found = find_stopped(&k), *job = next_key(found, NULL), *second = next_key(found, job);
    if (ctl_value(c, CTL_DRY_RUN)) return show_preview(&k, found);
    if (!ctl_json) print_table(c, found, true);
    if (second && has_failed(second))
        ctl_die(CTL_USAGE, "the key is stopped in several partitions; choose with --topic and --partition");

    k.topic = ctl_member_text(job, "topic");
    k.partition = ctl_member_number(job, "partition");
    k.offset = ctl_member_number(job, "offset");
    const char *place = ctl_text("%s/%" PRId64 "/%" PRId64, k.topic, k.partition, k.offset);
    const char *keeps = cnk_json_view_member(found, "dead_letters");

    ctl_preview_watch_spots(c, &(ctl_spots){&(ctl_spot){.topic = k.topic}, 1});
    ctl_confirm(c, "%s, and let its key go on without it",
                keeps && *keeps == 't'
                    ? ctl_text("Make job %s a dead letter", place)
                    : ctl_text("Drop job %s for good, since the group has no dead-letter topic", place));

    const char *body = change(&k, "/skip");
    if (ctl_json)
        text_print(stdout, "%s", body);
    else
        printf("skipped job %s\n", place);
    return CTL_OK;
}
