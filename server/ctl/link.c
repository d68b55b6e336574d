/* The commands `link …` call the routes below /admin/links. With --json they print the node's answer. A command that
 * may leave records out, or send them twice, asks first. */
#include "link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin.h"
#include "common/http_client.h"
#include "common/text.h"
#include "daemon.h"
#include "locate.h"
#include "options.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "preview.h"
#include "print.h"
#include "retention.h"

#define NO_LINKS "this broker has no links; they need a recent release of chronikd"
#define WARNING_HEADER "\nChronik-Warning: "
#define TOPIC_PREFIX "topic."

enum { HAS_STOPPED = 3 }; /* the exit code of `status` */
enum { UNAVAILABLE_TRIES = 30, REASONS_MAX = 20, NAMES_MAX = 5, TRY_TIMEOUT_S = 7, ARENA_CHUNK_BYTES = 65536 };

typedef struct answer {
    int status;
    const char *body;
    const cnk_json_value *json;
} answer;

static const char *text_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && (value->type == CNK_JSON_STRING || value->type == CNK_JSON_NUMBER) ? value->text.p : "";
}

static bool is_true(const cnk_json_value *object, const char *name) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && value->type == CNK_JSON_TRUE;
}

static const cnk_json_value *first_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *array = cnk_json_member(object, name);
    return array ? array->first : NULL;
}

static const char *element_text(const cnk_json_value *value) { return value->text.p ? value->text.p : ""; }

static void print_line(const char *text) {
    text_put_shown(stdout, text, strlen(text), false);
    putchar('\n');
}

/* Asks about the link in the first word, or about all. The answer lives until the next call. */
static answer ask(const ctl *c, const chronik_config *node, const char *method, const char *suffix, const char *json) {
    static http_response response;
    static cnk_arena arena;
    const char *path = c->count ? ctl_text("/admin/links/%s%s", ctl_url_encoded(c->words[0]), suffix) : "/admin/links";
    answer a = {0};
    free(response.all);
    response = (http_response){0};
    cnk_arena_free(&arena);
    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);
    ctl_locate_refusal = NO_LINKS;
    if (http_send_json(node, method, path, json, &response)) {
        if (strcmp(suffix, "/promote") == 0)
            ctl_note("the topics may be promoted or not. Repeat the command on a node that runs; that is safe");
        exit(CTL_FAILED);
    }

    a.status = response.status;
    a.body = response.body;
    if (a.status == 404 && !strstr(a.body, "link")) ctl_die(CTL_FAILED, NO_LINKS);
    if (cnk_json_tree(a.body, strlen(a.body), &arena, NULL, &a.json))
        ctl_die(CTL_FAILED, "the node's answer is not JSON");

    const char *warning = strcasestr(response.all, WARNING_HEADER);
    if (warning && warning < a.body && a.status == 200) {
        warning += strlen(WARNING_HEADER);
        ctl_note("%.*s", (int)strcspn(warning, "\r"), warning);
    }
    return a;
}

/* Ends the program unless the request has succeeded. */
static const cnk_json_value *accepted(answer a) {
    if (a.status != 200) ctl_die(CTL_FAILED, "%s", text_of(a.json, "error"));
    if (ctl_json) text_print(stdout, "%s", a.body);
    return a.json;
}

static const char *topics_query(const ctl *c) {
    return c->count > 1 ? ctl_text("?topics=%s", ctl_url_encoded(c->words[1])) : "";
}

/* ---- status --------------------------------------------------------------------------------------------------------- */

static const cnk_json_value *next_with_reason(const cnk_json_value *row, const char *reason) {
    while (row && strcmp(text_of(row, "reason"), reason) != 0) row = row->next;
    return row;
}

/* Reasons stand below the table, where no terminal cuts them. Partitions with the same reason share a line. */
static void print_reasons(const cnk_json_value *link) {
    int lines = 0;
    for (const cnk_json_value *row = first_of(link, "partitions"); row; row = row->next) {
        const char *reason = text_of(row, "reason");
        int more = 0;
        if (!reason[0] || next_with_reason(first_of(link, "partitions"), reason) != row) continue;
        if (lines++ == REASONS_MAX) {
            puts("More partitions have reasons; name a topic, or use --json.");
            return;
        }
        for (const cnk_json_value *other = row; (other = next_with_reason(other->next, reason));) more++;
        print_line(ctl_text("%s/%s%s: %s", text_of(row, "topic"), text_of(row, "partition"),
                            more ? ctl_text(" and %d more", more) : "", reason));
    }
}

/* Only a mirror that is following knows the source's present end. */
static bool has_stale_lag(const cnk_json_value *row) {
    return !cnk_json_member(row, "backlog_bytes") && strcmp(text_of(row, "state"), "following") != 0;
}

static const char *lag_text(const cnk_json_value *link_or_row, bool is_stale) {
    const char *lag = text_of(link_or_row, "lag");
    if (!lag[0] || (is_stale && strcmp(lag, "0") == 0)) return "unknown";
    return is_stale ? ctl_text("%s+", lag) : lag;
}

/* Names the later elements whose member `key` is the same. Returns NULL if an earlier element stands for this one. */
static const char *others_like(const cnk_json_value *first, const cnk_json_value *element, const char *key,
                               const char *name) {
    const char *value = text_of(element, key), *names = "";
    int count = 0;

    for (const cnk_json_value *other = first; other && value[0]; other = other->next) {
        if (strcmp(text_of(other, key), value) != 0) continue;
        if (count++ == 0 && other != element) return NULL;
        if (count > 1 && count <= NAMES_MAX)
            names = ctl_text("%s%s %s", names, count > 2 ? "," : "", text_of(other, name));
    }

    if (count > NAMES_MAX) names = ctl_text("%s and %d more, which --json lists", names, count - NAMES_MAX);
    return count > 1 ? ctl_text(" (Likewise%s.)", names) : "";
}

static void print_notes(const cnk_json_value *link) {
    for (const cnk_json_value *note = first_of(link, "notes"); note; note = note->next) {
        const char *subject = text_of(note, "subject");
        const char *others = others_like(first_of(link, "notes"), note, "reason", "subject");
        if (others && !is_true(note, "repeats"))
            print_line(ctl_text("%s: %s%s", subject[0] ? subject : "problem", text_of(note, "reason"), others));
    }
}

static void print_partitions(const cnk_json_value *link) {
    static const char *const members[] = {"topic", "partition", "node",   "state",        "position",
                                          "lag",   "lost",      "resent", "backlog_bytes"};
    if (!first_of(link, "partitions")) return;
    const bool forwards = cnk_json_member(first_of(link, "partitions"), "backlog_bytes") != NULL;
    const size_t columns = sizeof members / sizeof *members - (forwards ? 0 : 2);
    ctl_table *t = ctl_table_new(
        ctl_text("topic|#partition|#node|state|#position|#lag|#lost%s", forwards ? "|#resent|#backlog bytes" : ""));
    for (const cnk_json_value *row = first_of(link, "partitions"); row; row = row->next)
        for (size_t i = 0; i < columns; i++)
            ctl_cell(t, "%s",
                     strcmp(members[i], "lag") == 0 ? lag_text(row, has_stale_lag(row)) : text_of(row, members[i]));
    ctl_table_print(t, NULL);
    print_reasons(link);
}

static void print_differences(const cnk_json_value *link) {
    const char *age_ms = text_of(link, "compared_ms_ago");
    int open = 0, accepted = 0;
    if (!cnk_json_member(link, "differences") || !first_of(link, "partitions")) return;

    for (const cnk_json_value *d = first_of(link, "differences"); d; d = d->next) {
        accepted += is_true(d, "accepted");
        if (is_true(d, "accepted")) continue;

        open++;
        const char *others = others_like(first_of(link, "differences"), d, "cause_id", "name");
        if (others)
            print_line(ctl_text("difference %s%s: %s%s", text_of(d, "name"),
                                is_true(d, "blocks") ? " (blocks a promotion)" : "", text_of(d, "reason"), others));
    }

    if (!age_ms[0])
        puts("Both sides are not compared yet.");
    else
        printf("Compared with the source %lld s ago: %s%s.\n", strtoll(age_ms, NULL, 10) / 1000,
               ctl_counted(open, "difference"),
               accepted ? ctl_text(", and %d accepted, which --json lists", accepted) : "");
    if (open > 0)
        print_line(ctl_text("To accept some: chronik-ctl link set %s accept=NAME,NAME", text_of(link, "link")));
}

static void print_link(const cnk_json_value *link) {
    const char *name = text_of(link, "link"), *options = "";
    const bool has_topics = first_of(link, "partitions") != NULL;
    bool is_stale = false;
    for (const cnk_json_value *row = first_of(link, "partitions"); row; row = row->next) is_stale |= has_stale_lag(row);

    for (const cnk_json_value *option = first_of(link, "options"); option; option = option->next)
        options = ctl_text("%s %s=%s", options, option->name.p, element_text(option));

    const char *failover = text_of(link, "failover"), *lag = lag_text(link, is_stale);
    const bool shows_lag = has_topics && (!failover[0] || strcmp(lag, "0") != 0 || is_true(link, "failover_is_safe"));
    print_line(ctl_text("link %s: %s%s%s%s", name, text_of(link, "state"), shows_lag ? ctl_text(", lag %s", lag) : "",
                        failover[0] ? ". " : "", failover));
    if (options[0]) print_line(ctl_text("options:%s", options));
    for (const cnk_json_value *warning = first_of(link, "warnings"); warning; warning = warning->next)
        print_line(ctl_text("warning: %s", element_text(warning)));
    if (!has_topics && !first_of(link, "notes"))
        print_line(
            text_of(link, "direction")[0]
                ? "No topic is linked at present."
                : ctl_text("Choose its topics: chronik-ctl link set %s follow=PATTERN, or forward=PATTERN", name));
    print_partitions(link);
    print_notes(link);
    for (const cnk_json_value *group = first_of(link, "groups"); group; group = group->next)
        print_line(
            ctl_text("group %s: %s. %s", text_of(group, "group"), text_of(group, "state"), text_of(group, "reason")));
    print_differences(link);
}

static int status(const ctl *c, const chronik_config *node) {
    const cnk_json_value *json = accepted(ask(c, node, "GET", topics_query(c), NULL));
    bool stopped = false;
    for (const cnk_json_value *link = first_of(json, "links"); link; link = link->next) {
        stopped |= strcmp(text_of(link, "state"), "stopped") == 0;
        if (!ctl_json) print_link(link);
        if (!ctl_json && link->next) putchar('\n');
    }
    if (!ctl_json && !first_of(json, "links"))
        puts("There are no links. A node gets one by starting with --link-NAME-bootstrap-servers HOST:PORT.");
    for (const cnk_json_value *silent = first_of(json, "silent_nodes"); silent; silent = silent->next)
        ctl_note("node %s has not answered", element_text(silent));
    return stopped && !ctl_value(c, CTL_WATCH) ? HAS_STOPPED : CTL_OK;
}

static const char *try_status(const ctl *c, const chronik_config *node, const char *topic) {
    const char *path = topic ? ctl_text("/admin/links?topics=%s", ctl_url_encoded(topic)) : "/admin/links";
    if (node == NULL) return ctl_node_try_get(c, path, TRY_TIMEOUT_S);

    http_response response = {0};
    const char *body = http_request(node, "GET", path, &response) ? NULL : ctl_text("%s", response.body);
    free(response.all);
    return body;
}

void ctl_link_warn_of_return(const ctl *c, const chronik_config *node, const char *topic) {
    static bool is_needless; /* an earlier call has found no link */
    const char *body = is_needless ? NULL : try_status(c, node, topic);
    const cnk_json_value *json = NULL, *link = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);

    if (body && cnk_json_tree(body, strlen(body), &arena, NULL, &json) == 0) link = first_of(json, "links");
    is_needless = link == NULL;

    for (; link; link = link->next) {
        if (topic ? !is_true(link, "follows_topic") : strcmp(text_of(link, "direction"), "follow") != 0) continue;

        ctl_note(
            "the link %s copies %s again if the source still has it. Delete it there too, or add !%s to the link's "
            "option follow",
            text_of(link, "link"), topic ? topic : "a purged topic", topic ? topic : "TOPIC");
    }
    cnk_arena_free(&arena);
}

static bool is_managed(const cnk_json_value *link, cnk_text option) {
    for (const cnk_json_value *managed = first_of(link, "managed_options"); managed; managed = managed->next)
        if (cnk_text_is(option, element_text(managed))) return true;
    return false;
}

void ctl_link_warn_of_undo(const ctl *c, const char *topic, char *const *words, int count) {
    const char *body = try_status(c, NULL, topic);
    const cnk_json_value *json = NULL, *link = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);

    if (body && cnk_json_tree(body, strlen(body), &arena, NULL, &json) == 0) link = first_of(json, "links");
    while (link && !first_of(link, "managed_options")) link = link->next;

    for (int i = 0; link && i < count; i++) {
        const cnk_text option = {words[i], strcspn(words[i], "=")};
        if (!is_managed(link, option)) continue;

        const char *name = text_of(link, "link");
        const char *remedy = ctl_text(", or for all its mirrors: chronik-ctl link set %s " TOPIC_PREFIX "%s%s", name,
                                      words[i], words[i][option.len] ? "" : "=VALUE");
        ctl_note(
            "%s is a mirror, and the link %s can undo this change of %.*s within seconds. Change it at the source%s",
            topic, name, (int)option.len, option.p, strcmp(topic, "_schemas") == 0 ? "" : remedy);
    }
    cnk_arena_free(&arena);
}

/* ---- changes -------------------------------------------------------------------------------------------------------- */

/* A link has no id, so its direction and its options stand for it. */
static void require_link(const ctl *c, const chronik_config *node) {
    if (!ctl_preview_is_asked(c)) return;

    const answer a = ask(c, node, "GET", "", NULL);
    const char *link = cnk_json_view_next(cnk_json_view_member(a.body, "links"), NULL);
    if (a.status != 200 && a.status != 404) return;

    cnk_writer same = ctl_object();
    if (link) {
        cnk_json_array(&same, "links");
        cnk_json_object(&same, NULL);
        ctl_preview_copy(&same, link, "direction");
        ctl_preview_copy(&same, link, "options");
        cnk_json_object_end(&same);
        cnk_json_array_end(&same);
    }
    ctl_preview_require(c, ctl_text("/admin/links/%s", ctl_url_encoded(c->words[0])), a.status, &same);
}

/* Returns a topic option's value without its unit. It asks if the option may delete copied records. */
static const char *topic_value(const ctl *c, const chronik_config *node, const char *word) {
    const char *name, *value, *warning = ctl_retention_lacks_unit(word);
    ctl_config_split(word, &name, &value);
    if (warning) ctl_note("%s", warning);
    if (strcmp(name, "cleanup.policy") != 0 && (strncmp(name, "retention.", 10) != 0 || strcmp(value, "-1") == 0))
        return value;
    const cnk_json_value *link = first_of(ask(c, node, "GET", "", NULL).json, "links");
    if (!link || !first_of(link, "partitions")) return value;

    if (!http_previews) require_link(c, node);
    ctl_confirm(c, "Set %s on the topics of link %s, which may delete copied records", word, c->words[0]);
    return value;
}

static int set(const ctl *c, const chronik_config *node) {
    cnk_writer body = ctl_object();
    cnk_json_object(&body, "options");
    for (int i = 1; i < c->count; i++) {
        const char *word = c->words[i], *equals = strchr(word, '=');
        if (!equals) ctl_die(CTL_USAGE, "'%s' has no value; type OPTION=VALUE, and put a pattern in quotes", word);
        const char *value = equals[1] ? equals + 1 : NULL;
        if (value && strncmp(word, TOPIC_PREFIX, strlen(TOPIC_PREFIX)) == 0)
            value = topic_value(c, node, word + strlen(TOPIC_PREFIX));
        cnk_json_key_text(&body, (cnk_text){word, (size_t)(equals - word)});
        cnk_json_string(&body, NULL, value);
    }
    cnk_json_object_end(&body);
    accepted(ask(c, node, "PATCH", "", ctl_object_text(&body)));
    ctl_done("link %s is changed; see: chronik-ctl link status", c->words[0]);
    return CTL_OK;
}

static cnk_writer selection(const ctl *c) {
    cnk_writer body = ctl_object();
    cnk_json_string(&body, "topics", c->words[1]);
    if (ctl_value(c, CTL_PARTITION)) cnk_json_int(&body, "partition", ctl_number(c, CTL_PARTITION, 0, 0, INT32_MAX));
    return body;
}

/* Some partitions may have changed though the answer is an error. */
static int print_outcomes(answer a) {
    int changed = 0;
    for (const cnk_json_value *row = first_of(a.json, "partitions"); row; row = row->next) {
        if (!is_true(row, "changed")) continue;
        changed++;
        if (!ctl_json)
            print_line(
                ctl_text("%s/%s: %s", text_of(row, "topic"), text_of(row, "partition"), text_of(row, "outcome")));
    }
    if (ctl_json && a.status != 200) text_print(stdout, "%s", a.body);
    const cnk_json_value *first = first_of(accepted(a), "partitions");
    if (changed == 0) ctl_die(CTL_FAILED, "nothing was changed: %s", first ? text_of(first, "outcome") : "");
    return CTL_OK;
}

static int skip(const ctl *c, const chronik_config *node) {
    cnk_writer body = selection(c);
    require_link(c, node);
    ctl_confirm(c, "Leave out the records at which %s has stopped", c->words[1]);
    return print_outcomes(ask(c, node, "POST", "/skip", ctl_object_text(&body)));
}

static int reset(const ctl *c, const chronik_config *node) {
    const char *to = ctl_value(c, CTL_TO) ? ctl_value(c, CTL_TO) : "";
    cnk_writer body = selection(c);
    ctl_position position;
    if (strcmp(to, "start") == 0 || strcmp(to, "earliest") == 0)
        cnk_json_string(&body, "to", "earliest");
    else if (strcmp(to, "end") == 0 || strcmp(to, "latest") == 0)
        cnk_json_string(&body, "to", "latest");
    else if (to[0] && !to[strspn(to, "0123456789")])
        cnk_json_int(&body, "offset", ctl_number(c, CTL_TO, 0, 0, INT64_MAX));
    else if (to[0] && (position = ctl_position_read("--to", to)).kind == CTL_TIME && position.number >= 0)
        cnk_json_int(&body, "timestamp", position.number);
    else
        ctl_die(CTL_USAGE, "link reset takes --to start, --to end, --to OFFSET, or a time such as --to 10m");
    require_link(c, node);
    ctl_confirm(c, "Move the position of %s to %s, so that records are sent twice or left out", c->words[1], to);
    return print_outcomes(ask(c, node, "POST", "/reset", ctl_object_text(&body)));
}

/* Prints what the promotion waits for, if that differs from `told`. */
static const char *tell_waiting(const cnk_json_value *json, const char *told) {
    const char *all = "";
    for (const cnk_json_value *line = first_of(json, "waiting"); line; line = line->next)
        all = ctl_text("%s\n%s", all, element_text(line));
    if (strcmp(all, told) == 0) return told;
    for (const cnk_json_value *line = first_of(json, "waiting"); line; line = line->next)
        ctl_note("waiting: %s", element_text(line));
    return all;
}

static void tell_failover(const ctl *c, const chronik_config *node) {
    const cnk_json_value *link = first_of(ask(c, node, "GET", "", NULL).json, "links");
    if (link && text_of(link, "failover")[0]) ctl_note("%s", text_of(link, "failover"));
}

static int promote(const ctl *c, const chronik_config *node) {
    const bool force = ctl_value(c, CTL_FORCE) != NULL;
    cnk_writer body = selection(c);
    cnk_json_bool(&body, "force", force);
    const char *request = ctl_object_text(&body), *told = "";
    if (force) require_link(c, node);
    if (force) tell_failover(c, node);
    if (force) ctl_confirm(c, "Promote %s, and give up the records that are not copied yet", c->words[1]);
    for (int unavailable = 0;; sleep(1)) {
        const answer a = ask(c, node, "POST", "/promote", request);
        if (a.status == 503 && unavailable == 0) ctl_note("waiting: %s", text_of(a.json, "error"));
        if (a.status == 503 && ++unavailable < UNAVAILABLE_TRIES) continue;
        if (a.status != 200 || is_true(a.json, "done")) {
            for (const cnk_json_value *line = first_of(accepted(a), "report"); line; line = line->next)
                if (!ctl_json) print_line(element_text(line));
            return CTL_OK;
        }
        http_previews = NULL; /* the promotion has begun, and may change the link */
        unavailable = 0;
        told = tell_waiting(a.json, told);
    }
}

static int remove_link(const ctl *c, const chronik_config *node) {
    const char *query = topics_query(c);
    if (ctl_value(c, CTL_FORCE)) query = ctl_text("%s%cforce=true", query, query[0] ? '&' : '?');
    require_link(c, node);
    ctl_confirm(c, "Remove %slink %s", c->count > 1 ? ctl_text("%s from ", c->words[1]) : "", c->words[0]);
    const answer a = ask(c, node, "DELETE", query, NULL);
    if (a.status == 409 && strstr(a.body, "force the removal"))
        ctl_die(CTL_FAILED, "%s with --force", text_of(a.json, "error"));
    const char *unsent = text_of(accepted(a), "unsent");
    if (ctl_json) return CTL_OK;
    for (const cnk_json_value *topic = first_of(a.json, "released"); topic; topic = topic->next)
        print_line(ctl_text("%s is not forwarded any more.", element_text(topic)));
    if (strcmp(unsent, "0") != 0)
        print_line(
            ctl_text("Records that were not sent: %s. Retention may delete them.", unsent[0] ? unsent : "unknown"));
    for (const cnk_json_value *topic = first_of(a.json, "read_only"); topic; topic = topic->next)
        print_line(ctl_text("%s stays read-only. Promote it with --force, or delete it.", element_text(topic)));
    return CTL_OK;
}

int ctl_link_run(const ctl *c, const chronik_config *node) {
    static const struct {
        const char *name;
        int (*run)(const ctl *c, const chronik_config *node);
    } changes[] = {{"set", set}, {"skip", skip}, {"reset", reset}, {"promote", promote}, {"remove", remove_link}};
    if (c->count > 0 && (!c->words[0][0] || strchr(c->words[0], '=')))
        ctl_die(CTL_USAGE, "the link's name comes first: chronik-ctl link %s %s", c->command->name, c->command->words);
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        if (strcmp(changes[i].name, c->command->name) == 0) return changes[i].run(c, node);
    return status(c, node);
}
