/* See create.h. The steps: read the options, prepare the SELECT, find the first offsets, create the topic. */
#include "view/create.h"

#include <strings.h>

#include "base/ascii.h"
#include "base/error.h"
#include "executor/host.h"
#include "view/checkpoint.h"
#include "view/sources.h"

enum { RETRY_MS = 20 };

/* The broker's defaults must neither delete rows nor refuse them. WITH is stronger. */
static const char *const defaults[][2] = {{"cleanup.policy", "delete"},
                                          {"retention.ms", "-1"},
                                          {"retention.bytes", "-1"},
                                          {"max.message.bytes", "50331648"},
                                          {"message.timestamp.type", "CreateTime"},
                                          {"message.timestamp.before.max.ms", "9223372036854775807"},
                                          {"message.timestamp.after.max.ms", "9223372036854775807"}};

static view_command *command_of(view_task *t) { return CNK_CONTAINER(t, view_command, task); }

static bool finish_on_error(view_command *c, int error) {
    if (error != 0) cnk_view_task_continue(&c->task, error, c->finish);
    return error != 0;
}

static void set(view_command *c, const char *name, cnk_text value) {
    c->settings[c->setting_count++] = (cnk_topic_setting){cnk_text_of(name), value};
}

/* Frees the writer. */
static int set_written(view_command *c, const char *name, cnk_writer *w) {
    const char *value =
        w->error ? NULL : cnk_view_definition_copy(&c->definition, (cnk_text){(const char *)w->data, w->len});
    cnk_writer_free(w);
    set(c, name, cnk_text_of(value));
    return value ? 0 : CHRONIK_ENOMEM;
}

static bool is_word(cnk_text text, const char *word) {
    return text.len == strlen(word) && strncasecmp(text.p, word, text.len) == 0;
}

static int read_options(view_command *c, chronik_error *err) {
    const cnk_sql_command *command = &c->asked->command;
    cnk_text grace = cnk_text_of("2s"), idle = cnk_text_of("10s"), start = cnk_text_of("earliest");
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++)
        set(c, defaults[i][0], cnk_text_of(defaults[i][1]));
    for (size_t i = 0; i < command->option_count; i++) {
        const cnk_text name = command->options[i].name, value = command->options[i].value;
        const cnk_topic_option *of_topic = cnk_topic_option_find(name.p, name.len);
        cnk_text *own = is_word(name, "grace")   ? &grace
                        : is_word(name, "idle")  ? &idle
                        : is_word(name, "start") ? &start
                                                 : NULL;
        if (own)
            *own = value;
        else if (of_topic)
            set(c, of_topic->name, value);
        else
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "'%.*s' is no option of a view. Use grace, idle, start, or an option of topics",
                             (int)name.len, name.p);
    }
    c->from_latest = is_word(start, "latest");
    if (!c->from_latest && !is_word(start, "earliest"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "start must be 'earliest' or 'latest'");
    set(c, CNK_VIEW_QUERY, command->select);
    set(c, VIEW_GRACE, grace);
    set(c, VIEW_IDLE, idle);
    set(c, VIEW_OWNER, c->context.peer ? c->context.principal : cnk_text_of(""));
    set(c, VIEW_OWNER_HOST, cnk_text_of(c->context.peer ? c->context.peer->host : ""));
    return cnk_view_rules_read_times(&c->definition.rules, grace, idle, err);
}

static void create_topic(view_task *t);

/* The first view waits until the feature is in force. */
static void on_created(view_task *t) {
    view_command *c = command_of(t);
    if (t->err.code == CHRONIK_EAGAIN && !c->views->stopping && cnk_view_task_now_ms(t) < c->until_ms)
        cnk_view_task_sleep(t, RETRY_MS, create_topic);
    else
        c->finish(t);
}

static void create_topic(view_task *t) {
    view_command *c = command_of(t);
    const cnk_create_topic topic = {.name = cnk_text_of(c->name),
                                    .partitions = 1,
                                    .replication = -1,
                                    .settings = c->settings,
                                    .setting_count = c->setting_count};
    cnk_view_task_create(t, &c->context, &topic, on_created);
}

static void on_bounds(view_task *t) {
    view_command *c = command_of(t);
    cnk_writer w;
    if (finish_on_error(c, cnk_view_sources_error(&c->definition, &c->start, &t->bounds, &t->err))) return;
    for (size_t i = 0; i < c->start.input_count; i++) {
        view_input *in = &c->start.inputs[i];
        in->position = in->cut = c->from_latest ? t->bounds.parts[i].end : t->bounds.parts[i].start;
    }
    cnk_writer_growing(&w, 0);
    cnk_view_checkpoint_write(&c->start, &w);
    if (finish_on_error(c, set_written(c, VIEW_START, &w))) return;
    cnk_writer_growing(&w, 0);
    cnk_view_definition_put_tables(&c->definition, &w);
    c->until_ms = cnk_view_task_now_ms(t) + VIEW_CALL_TIMEOUT_MS;
    if (!finish_on_error(c, set_written(c, VIEW_TABLES, &w))) create_topic(t);
}

static int find_sources(view_definition *d, const cnk_meta_image *image, chronik_error *err) {
    const int64_t needed_ms = d->rules.kind == VIEW_PLAIN ? 0 : d->rules.size_ms + d->rules.grace_ms;
    for (view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(image, t->topic, strlen(t->topic));
        if (!topic) return CHRONIK_EUNKNOWNTOPIC;
        const cnk_topic_settings *s = &topic->settings;
        t->id = topic->id;
        if (t->followed && s->delete_ && s->retention_ms >= 0 && s->retention_ms < needed_ms)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "'%s' deletes records before their window closes. Set its retention.ms well above %lld",
                             t->topic, (long long)needed_ms);
    }
    return 0;
}

static void on_inspected(view_task *t) {
    view_command *c = command_of(t);
    const cnk_meta_image *image = cnk_shard_image(t->shard);
    int rc = t->err.code;
    t->bounds.context = &c->context;
    if (rc == 0) rc = find_sources(&c->definition, image, &t->err);
    if (rc == 0) rc = cnk_view_sources_list(&c->definition, image, &c->start, &t->bounds, &t->err);
    if (!finish_on_error(c, rc)) cnk_view_task_bounds(t, on_bounds);
}

static int inspect(cnk_execution *x, chronik_error *err) {
    view_command *c = CNK_CONTAINER(x, view_command, task.execution);
    cnk_sql *sql = NULL;
    int rc = cnk_executor_prepare(x, (cnk_sql_request){.text = c->asked->command.select, .dialect = CNK_SQL_UNTYPED},
                                  err, &sql);
    if (rc == 0) rc = cnk_view_definition_of_statement(&c->definition, sql, err);
    cnk_sql_free(sql);
    return rc;
}

void cnk_view_create(view_command *c) {
    view_task *t = &c->task;
    c->context = c->asked->caller->context;
    c->context.view = true;
    int rc = read_options(c, &t->err);
    if (rc == 0 && !cnk_meta_feature_allowed(cnk_shard_image(t->shard)->features, CNK_FEATURE_VIEWS, 1))
        rc = cnk_error(&t->err, CHRONIK_EINVAL, 0,
                       "views need this release on all nodes. Upgrade them, then run `chronikd cluster upgrade`");
    t->execution = (cnk_execution){.caller = c->asked->caller, .work = inspect};
    if (!finish_on_error(c, rc)) cnk_view_task_execute(t, c->views->executor, on_inspected);
}
