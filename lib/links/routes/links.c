/* Shows and changes links. chronik-links(7) explains the members. Each command can be repeated after a failure.
 *
 * Owner: shard 0's thread. */
#include "links/routes/links.h"

#include <stdarg.h>
#include <stdio.h>

#include "links/link/commands.h"
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/conf/link_settings.h"
#include "platform/http/text.h"
#include "replication/meta/link_topic.h"

#define NO_LINK "there is no link %s; a node gets one by starting with --link-%s-bootstrap-servers HOST:PORT"

enum { CHANGES_MAX = 128, OPTION_BYTES = 160 };

typedef struct link_request {
    cnk_api_call call;
    cnk_links *links;
    cnk_link_survey survey;
    const char *topics;      /* of the query; "": all */
    cnk_list_offsets lookup; /* of a reset to a time: a part for each row of `survey` */
    cnk_link_survey reset;   /* of the row `reset_count` */
    size_t reset_count;
    cnk_alter_configs op;
    cnk_alter_topic brokers;
    cnk_topic_setting settings[CHANGES_MAX];
    uint8_t changes[CHANGES_MAX];
    char names[CHANGES_MAX][OPTION_BYTES];
} link_request;

static int refuse(link_request *q, int status, const char *format, ...) CHRONIK_PRINTF(3, 4);

static int refuse(link_request *q, int status, const char *format, ...) {
    char why[2 * CNK_LINK_REASON_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    cnk_api_refuse(&q->call, status, "%s", why);
    return CNK_HTTP_LATER;
}

static void fail(link_request *q) {
    const cnk_service_task *task = &q->call.task;
    cnk_api_fail(&q->call, task->error, task->text && task->text[0] ? task->text : chronik_strerror(task->error));
}

static void succeed(link_request *q) {
    cnk_json_finish(&q->call.body);
    cnk_api_answer(&q->call, 200);
}

static void release(cnk_api_call *call) {
    cnk_link_survey_end(&((link_request *)call)->survey);
    cnk_link_survey_end(&((link_request *)call)->reset);
}

static link_request *prepare(cnk_api_call *call) {
    link_request *q = (link_request *)call;
    q->links = call->rt->links;
    q->survey.command.link = call->name[0] ? call->name : NULL;
    q->survey.command.omits_groups = true;
    q->brokers = (cnk_alter_topic){.broker = true, .settings = q->settings, .changes = q->changes};
    q->topics = cnk_http_arg_string(&call->arguments, "topics");
    return q;
}

/* Refuses a change if no link can run here. Returns whether it did. */
static bool refuse_if_blocked(link_request *q) {
    const char *obstacle = cnk_links_obstacle(q->links);
    if (obstacle) refuse(q, 409, "%s", obstacle);
    return obstacle != NULL;
}

static int survey(link_request *q, cnk_service_step *next) {
    const char *topics = q->survey.command.topics;
    cnk_link_settings unused = cnk_link_settings_default();
    if (topics && (!topics[0] || cnk_link_settings_set(&unused, "follow", topics, NULL) != 0))
        return refuse(q, 400, "give topic names with commas between them, where * stands for any characters");
    cnk_link_survey_run(&q->call.task, q->links, &q->survey, next);
    return CNK_HTTP_LATER;
}

static void alter(link_request *q, cnk_alter_topic *items, size_t count, cnk_service_step *next) {
    q->op = (cnk_alter_configs){
        .context = &q->call.caller.context, .timeout_ms = CNK_API_CHANGE_MS, .topics = items, .topic_count = count};
    cnk_service_alter_configs(&q->call.task, &q->op, next);
}

/* Adds a change of a dynamic option, or replaces it. A NULL value deletes the option. Returns the whole name. */
static const char *change(link_request *q, const char *option, cnk_text value) {
    size_t at = 0;
    char *name = q->names[q->brokers.setting_count];
    const char separator = strcmp(option, "accept") == 0 ? '-' : '.'; /* see cnk_link_option_split */
    snprintf(name, OPTION_BYTES, "link.%.32s%c%.120s", q->call.name, separator, option);
    while (strcmp(q->names[at], name) != 0) at++;
    q->settings[at] = (cnk_topic_setting){cnk_text_of(q->names[at]), value};
    q->changes[at] = value.p ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    q->brokers.setting_count += at == q->brokers.setting_count;
    return q->names[at];
}

/* ---- status --------------------------------------------------------------------------------------------------------- */

static void put_status(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    if (task->error) {
        fail(q);
        return;
    }
    cnk_json_object(&q->call.body, NULL);
    if (cnk_link_survey_put(&q->survey, cnk_shard_image(task->shard), &q->call.body) == 0 && q->call.name[0])
        refuse(q, 404, NO_LINK, q->call.name, q->call.name);
    else
        succeed(q);
}

static int status_begin(link_request *q) {
    if (q->topics[0]) q->survey.command.topics = q->topics;
    q->survey.command.omits_groups = false;
    return survey(q, put_status);
}

/* ---- options -------------------------------------------------------------------------------------------------------- */

static void on_set(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    if (task->error)
        fail(q);
    else
        cnk_api_end(&q->call, 0, -1);
}

/* Returns whether the link will have this pattern after the change. */
static bool will_have(const link_request *q, const cnk_json_value *options, const char *direction, const char *now) {
    const cnk_json_value *v = cnk_json_member(options, direction);
    if (v) now = v->type == CNK_JSON_STRING ? v->text.p : cnk_links_own_option(q->links, q->call.name, direction);
    return now[0] != '\0';
}

static int set_begin(link_request *q) {
    const cnk_json_value *options = cnk_json_member(q->call.asked, "options");
    const cnk_link_settings *now = cnk_links_settings(q->links, q->call.task.shard, q->call.name);
    chronik_error err = CHRONIK_ERROR_INIT;
    if (refuse_if_blocked(q)) return CNK_HTTP_LATER;
    if (!now) return refuse(q, 404, NO_LINK, q->call.name, q->call.name);
    if (options->count == 0 || options->count > CHANGES_MAX) return refuse(q, 400, "give 1 to %d options", CHANGES_MAX);
    const bool follows = will_have(q, options, "follow", now->follow);
    const bool forwards = will_have(q, options, "forward", now->forward);
    for (const cnk_json_value *v = options->first; v; v = v->next) {
        const char *name = change(q, v->name.p, v->type == CNK_JSON_STRING ? v->text : (cnk_text){NULL, 0});
        if (cnk_link_option_check(name, NULL, &err) != 0) return refuse(q, 400, "%s", err.text);
        const bool is_valid = v->type == CNK_JSON_STRING && cnk_link_option_check(name, v->text.p, NULL) == 0;
        if (is_valid && cnk_link_option_check_direction(v->name.p, follows, forwards, &err) != 0)
            return refuse(q, 400, "%s", err.text);
    }
    if (follows && forwards)
        return refuse(q, 400, "link %s cannot both follow and forward; give each direction a link of its own",
                      q->call.name);

    alter(q, &q->brokers, 1, on_set);
    return CNK_HTTP_LATER;
}

/* ---- removing: a survey, then the options, so that nothing is marked again, then the marks ---------------------------- */

/* Returns the forwarded offsets that the target lacks, or -1 if that is not known. */
static int64_t unsent_of(const cnk_link_survey *s) {
    int64_t unsent = 0;
    for (size_t i = 0; i < s->row_count; i++)
        if (s->rows[i].forwards && (s->rows[i].lag < 0 || __builtin_add_overflow(unsent, s->rows[i].lag, &unsent)))
            return -1;
    return unsent;
}

static void put_topics(const cnk_link_survey *s, const char *member, bool forwards, cnk_writer *w) {
    cnk_json_array(w, member);
    for (size_t i = 0; i < s->row_count; i++)
        if (s->rows[i].forwards == forwards && s->rows[i].partition == 0) cnk_json_string(w, NULL, s->rows[i].topic);
    cnk_json_array_end(w);
}

static void put_removal(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    cnk_writer *w = &q->call.body;
    const int64_t unsent = unsent_of(&q->survey);
    if (task->error) {
        fail(q);
        return;
    }
    cnk_json_object(w, NULL);
    put_topics(&q->survey, "released", true, w);
    cnk_json_int_or_null(w, "unsent", unsent >= 0, unsent);
    put_topics(&q->survey, "read_only", false, w);
    succeed(q);
}

static void clear_marks(cnk_service_task *task) {
    static const cnk_topic_setting mark = {.name = {CNK_LINK_MARK_FORWARD, sizeof CNK_LINK_MARK_FORWARD - 1}};
    static const uint8_t deletes = CNK_CHANGE_DELETE;
    link_request *q = cnk_api_call_of(task);
    cnk_alter_topic *topics = cnk_api_array(&q->call, q->survey.row_count + 1, sizeof *topics);
    size_t count = 0;
    if (!topics) task->error = CHRONIK_ENOMEM;
    for (size_t i = 0; !task->error && i < q->survey.row_count; i++) {
        const cnk_link_row *row = &q->survey.rows[i];
        if (row->forwards && row->partition == 0)
            topics[count++] = (cnk_alter_topic){.name = cnk_text_of(row->topic),
                                                .settings = &mark,
                                                .changes = &deletes,
                                                .setting_count = 1,
                                                .view_id = row->topic_id};
    }
    q->call.caller.context.link = true;
    if (count > 0)
        alter(q, topics, count, put_removal);
    else
        put_removal(task);
}

/* A pattern in the node's own options cannot be deleted, so an empty one overrides it. */
static void plan_removal(link_request *q) {
    const cnk_meta_broker *all = cnk_meta_broker_find(cnk_shard_image(q->call.task.shard), CNK_META_ALL_BROKERS);
    for (size_t i = 0; all && i < all->config_count && q->brokers.setting_count < CHANGES_MAX - 2; i++) {
        char link[CNK_LINK_NAME_MAX + 1];
        const char *option = cnk_link_option_split(all->configs[i].name, link);
        if (option && strcmp(link, q->call.name) == 0) change(q, option, (cnk_text){NULL, 0});
    }
    if (cnk_links_own_option(q->links, q->call.name, "follow")[0]) change(q, "follow", cnk_text_of(""));
    if (cnk_links_own_option(q->links, q->call.name, "forward")[0]) change(q, "forward", cnk_text_of(""));
}

/* Returns a chosen topic that cannot be released alone, or NULL. */
static const cnk_link_row *bound_topic(const link_request *q, const cnk_link_settings *settings) {
    for (size_t i = 0; q->topics[0] && i < q->survey.row_count; i++) {
        const cnk_link_row *row = &q->survey.rows[i];
        if (!row->forwards || (settings && cnk_link_matches(settings->forward, row->topic))) return row;
    }
    return NULL;
}

static void remove_options(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    const char *name = q->call.name;
    const cnk_link_settings *settings = cnk_links_settings(q->links, task->shard, name);
    const cnk_link_row *bound = bound_topic(q, settings);
    const int64_t unsent = q->survey.command.force ? 0 : unsent_of(&q->survey);
    if (!q->topics[0]) plan_removal(q);
    if (task->error)
        fail(q);
    else if (q->survey.row_count == 0 && q->topics[0])
        refuse(q, 404, "link %s has no such topic", name);
    else if (q->survey.row_count == 0 && q->brokers.setting_count == 0 && !settings)
        refuse(q, 404, "there is no link %s", name);
    else if (bound)
        refuse(q, 409, "the topic %s %s", bound->topic,
               bound->forwards ? "still matches the link's pattern; change `forward` first"
                               : "follows; promote it, or take it out of `follow` and delete it");
    else if (unsent < 0)
        refuse(q, 409, "some partitions have not reported their backlog; try again, or force the removal");
    else if (unsent > 0)
        refuse(q, 409, "%lld records are not forwarded yet; wait for them, or force the removal", (long long)unsent);
    else if (q->brokers.setting_count > 0)
        alter(q, &q->brokers, 1, clear_marks);
    else
        clear_marks(task);
}

/* An empty list of topics must not remove the whole link. */
static int remove_begin(link_request *q) {
    if (refuse_if_blocked(q)) return CNK_HTTP_LATER;

    q->survey.command.topics = cnk_http_arg_text(&q->call.arguments, "topics").p;
    q->survey.command.force = cnk_http_arg_number(&q->call.arguments, "force", 0);
    return survey(q, remove_options);
}

/* ---- commands ------------------------------------------------------------------------------------------------------- */

static void put_outcome(const cnk_link_row *row, cnk_writer *w) {
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", row->topic);
    cnk_json_int(w, "partition", row->partition);
    cnk_json_bool(w, "changed", row->error == 0);
    cnk_json_string(w, "outcome", row->outcome[0] || !row->error ? row->outcome : chronik_strerror(row->error));
    cnk_json_object_end(w);
}

/* A partition with nothing to do is no failure. A failure's answer still lists all outcomes. */
static void put_outcomes(link_request *q) {
    cnk_writer *w = &q->call.body;
    const cnk_link_row *failed = NULL;
    cnk_json_object(w, NULL);
    cnk_json_array(w, "partitions");
    for (const cnk_link_row *row = q->survey.rows; row < q->survey.rows + q->survey.row_count; row++) {
        put_outcome(row, w);
        if (!failed && row->error != 0 && row->error != CHRONIK_ENOTFOUND) failed = row;
    }
    cnk_json_array_end(w);
    if (failed)
        cnk_json_stringf(w, "error", "partition %d of topic %s: %s", (int)failed->partition, failed->topic,
                         failed->outcome);
    cnk_json_finish(w);
    cnk_api_answer(&q->call, !failed ? 200 : cnk_api_status_of(failed->error) == 503 ? 503 : 409);
}

static void put_promotion(link_request *q) {
    cnk_json_object(&q->call.body, NULL);
    for (const cnk_link_fact *f = q->survey.facts; f < q->survey.facts + q->survey.fact_count; f++)
        if (f->kind == CNK_LINK_FACT_MEMBERS) cnk_json_splice(&q->call.body, f->text, strlen(f->text));
    succeed(q);
}

static void on_commanded(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    if (task->error)
        fail(q);
    else if (q->survey.command.verb == CNK_LINK_PROMOTE)
        put_promotion(q);
    else if (q->survey.row_count == 0)
        refuse(q, 404, "link %s has no such partition; its status lists them", q->call.name);
    else
        put_outcomes(q);
}

static void reset_next(cnk_service_task *task);

static void on_reset(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    cnk_link_row *row = &q->survey.rows[q->reset_count++];
    char *outcome = cnk_api_array(&q->call, CNK_LINK_REASON_BYTES, 1);
    if (!outcome) task->error = CHRONIK_ENOMEM;
    if (task->error) {
        fail(q);
        return;
    }

    const bool exists = q->reset.row_count > 0;
    snprintf(outcome, CNK_LINK_REASON_BYTES, "%s", exists ? q->reset.rows[0].outcome : "");
    row->error = exists ? q->reset.rows[0].error : CHRONIK_ENOTFOUND;
    row->outcome = outcome;

    cnk_link_survey_end(&q->reset);
    reset_next(task);
}

/* A time stands for another offset in each partition, so each gets a command of its own. Without a record from that time
 * on, the end from before the lookup counts: records that arrive meanwhile must not be left out. */
static void reset_next(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    if (task->error || q->reset_count == q->survey.row_count) {
        on_commanded(task);
        return;
    }

    const cnk_link_row *row = &q->survey.rows[q->reset_count];
    const int64_t offset = q->lookup.parts[q->reset_count].offset;
    q->reset.command = (cnk_link_command){.verb = CNK_LINK_RESET,
                                          .link = q->call.name,
                                          .topics = row->topic,
                                          .one_partition = true,
                                          .partition = row->partition,
                                          .offset = offset >= 0 ? offset : row->end};
    cnk_link_survey_run(task, q->links, &q->reset, on_reset);
}

static void look_up_time(cnk_service_task *task) {
    link_request *q = cnk_api_call_of(task);
    const size_t count = q->survey.row_count;
    cnk_list_offsets_part *parts = cnk_api_array(&q->call, count + 1, sizeof *parts);
    if (!parts) task->error = CHRONIK_ENOMEM;

    for (size_t i = 0; !task->error && i < count; i++) {
        const cnk_link_row *row = &q->survey.rows[i];
        if (row->forwards && row->end < 0) task->error = CHRONIK_ENOTLEADER;
        parts[i] = (cnk_list_offsets_part){.route = {.topic_id = row->topic_id, .partition = row->partition},
                                           .leader_epoch = -1,
                                           .timestamp = cnk_api_number(q->call.asked, "timestamp")};
    }

    q->lookup = (cnk_list_offsets){.context = &q->call.caller.context, .parts = parts, .part_count = count};
    if (task->error)
        fail(q);
    else
        cnk_service_list_offsets(task, &q->lookup, reset_next);
}

/* The route's type has checked which members the body may have. */
static int command_begin(link_request *q, cnk_link_verb verb) {
    cnk_link_command *c = &q->survey.command;
    const cnk_json_value *force = cnk_json_member(q->call.asked, "force"), *to = cnk_json_member(q->call.asked, "to");
    const cnk_text topics = cnk_api_text(q->call.asked, "topics");
    if (refuse_if_blocked(q)) return CNK_HTTP_LATER;
    c->verb = verb;
    c->topics = strlen(topics.p) == topics.len ? topics.p : "";
    c->partition = (int32_t)cnk_api_number(q->call.asked, "partition");
    c->one_partition = c->partition >= 0;
    c->offset = cnk_api_number(q->call.asked, "offset");
    c->force = force && force->type == CNK_JSON_TRUE;
    const bool is_end = to && (cnk_json_is(to, "earliest") || cnk_json_is(to, "latest"));
    const bool has_time = cnk_api_number(q->call.asked, "timestamp") >= 0;
    if (c->verb == CNK_LINK_RESET && ((to && !is_end) || is_end + has_time + (c->offset >= 0) != 1))
        return refuse(q, 400, "give either an offset, or `to` with earliest or latest, or a timestamp");

    if (has_time && c->verb == CNK_LINK_RESET) {
        c->verb = CNK_LINK_STATUS;
        return survey(q, look_up_time);
    }

    if (to) c->offset = cnk_json_is(to, "earliest") ? CNK_LINK_EARLIEST : CNK_LINK_LATEST;
    return survey(q, on_commanded);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    if (strlen(r->name) > CNK_LINK_NAME_MAX || r->name[strspn(r->name, "abcdefghijklmnopqrstuvwxyz0123456789")])
        return cnk_http_refuse(r, 400, "a link's name has up to 32 small letters and digits");

    link_request *q = prepare(call);
    switch (r->variant) {
    case LINKS_SET: return set_begin(q);
    case LINKS_REMOVE: return remove_begin(q);
    case LINKS_SKIP: return command_begin(q, CNK_LINK_SKIP);
    case LINKS_RESET: return command_begin(q, CNK_LINK_RESET);
    case LINKS_PROMOTE: return command_begin(q, CNK_LINK_PROMOTE);
    default: return status_begin(q);
    }
}

const cnk_api_handler cnk_links_handler = {.size = sizeof(link_request), .run = run, .free = release};
