/* The statements about views. Each is a change of the metadata or a look at it, so any node serves it. */
#include <stdio.h>

#include "base/error.h"
#include "view/create.h"
#include "view/round.h"

static const struct {
    const char *action, *outcome;
    cnk_right right;
} verbs[] = {[CNK_SQL_CREATE_VIEW] = {"CREATE VIEW", "created", CNK_RIGHT_CREATE},
             [CNK_SQL_DROP_VIEW] = {"DROP VIEW", "dropped", CNK_RIGHT_DELETE},
             [CNK_SQL_PAUSE_VIEW] = {"PAUSE VIEW", "paused", CNK_RIGHT_ALTER_CONFIGS},
             [CNK_SQL_RESUME_VIEW] = {"RESUME VIEW", "resumed", CNK_RIGHT_ALTER_CONFIGS},
             [CNK_SQL_SKIP_WINDOW] = {"SKIP WINDOW", "resumed", CNK_RIGHT_ALTER_CONFIGS}};

static cnk_sql_value text(const char *s) {
    return (cnk_sql_value){.type = s && *s ? CNK_SQL_TEXT : CNK_SQL_NULL, .text = cnk_text_of(s)};
}

static void show(const cnk_views *v, cnk_executor_command *asked) {
    static const char *const columns[] = {"name", "state", "reason", "node", "owner", "grace", "idle", "query"};
    const cnk_view topics = cnk_shard_view_of(v->rt->shards[0].broker, &asked->caller->context);
    const cnk_meta_topic *t;
    for (size_t i = 0; i < sizeof columns / sizeof columns[0]; i++)
        cnk_executor_answer_column(asked->answer, columns[i]);
    for (size_t it = 0; (t = cnk_shard_view_next(&topics, &it));) {
        if (!t->settings.view) continue;
        const bool open = cnk_shard_may(&asked->caller->context, CNK_RIGHT_DESCRIBE_CONFIGS, t) == 0;
        const char *paused = cnk_meta_topic_config(t, CNK_VIEW_PAUSED);
        const int32_t node = cnk_leader_of(t->partitions[0].leader).id;
        const cnk_sql_value row[] = {text(t->name),
                                     text(paused     ? "paused"
                                          : node < 0 ? "offline"
                                                     : "running"),
                                     text(open ? paused : NULL),
                                     {.type = node < 0 ? CNK_SQL_NULL : CNK_SQL_INTEGER, .integer = node},
                                     text(open ? cnk_meta_topic_config(t, VIEW_OWNER) : NULL),
                                     text(open ? cnk_meta_topic_config(t, VIEW_GRACE) : NULL),
                                     text(open ? cnk_meta_topic_config(t, VIEW_IDLE) : NULL),
                                     text(open ? cnk_meta_topic_config(t, CNK_VIEW_QUERY) : NULL)};
        if (!cnk_executor_answer_row(asked->answer, row)) break;
    }
    asked->done(asked, 0);
}

/* NULL: no view has the command's name. */
static const cnk_meta_topic *view_of(const view_command *c) {
    const cnk_meta_topic *topic = cnk_meta_topic_any(cnk_shard_image(c->task.shard), c->name, strlen(c->name));
    return topic && topic->settings.view ? topic : NULL;
}

static bool is_excused(const view_command *c, int error) {
    if (!c->asked->command.lenient) return false;
    if (c->asked->command.verb == CNK_SQL_CREATE_VIEW) return error == CHRONIK_ETOPICEXISTS && view_of(c);
    return error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID;
}

static void finish(view_task *t) {
    view_command *c = CNK_CONTAINER(t, view_command, task);
    cnk_executor_command *asked = c->asked;
    const cnk_sql_command *command = &asked->command;
    int error = t->err.code;
    if (error == 0)
        cnk_shard_audit_change(&asked->caller->context, verbs[command->verb].action, "topic", command->name,
                               command->select);
    if (error == 0 || is_excused(c, error)) {
        const cnk_sql_value row[] = {text(c->name), text(error ? "unchanged" : verbs[command->verb].outcome)};
        cnk_executor_answer_column(asked->answer, "view");
        cnk_executor_answer_column(asked->answer, "outcome");
        (void)cnk_executor_answer_row(asked->answer, row);
        error = 0;
    } else {
        error = cnk_error_because(asked->err, error == CHRONIK_EINVALIDREQUEST ? CHRONIK_EINVAL : error, &t->err);
    }
    cnk_view_state_free(&c->start);
    cnk_arena_free(&c->definition.arena);
    cnk_view_task_close(t);
    cnk_free(c);
    asked->done(asked, error);
}

static int check(view_command *c, chronik_error *err) {
    const cnk_sql_command *command = &c->asked->command;
    const cnk_runtime_caller *caller = c->asked->caller;
    const bool creates = command->verb == CNK_SQL_CREATE_VIEW;
    char why[CNK_RUNTIME_WHY_BYTES];
    if (cnk_topic_name_check(command->name.p, command->name.len, err) != 0) return CHRONIK_EINVALIDTOPIC;
    memcpy(c->name, command->name.p, command->name.len);
    if (!(creates &&
          cnk_shard_may_use(&caller->context, CNK_RIGHT_CREATE, CNK_RESOURCE_CLUSTER, cnk_text_of("kafka-cluster"))) &&
        !cnk_runtime_caller_may(caller, verbs[command->verb].right, CNK_RESOURCE_TOPIC, c->name, why))
        return cnk_error(err, CHRONIK_ETOPICAUTH, 0, "%s", why);
    const cnk_meta_topic *view = view_of(c);
    if (creates) return view ? cnk_error(err, CHRONIK_ETOPICEXISTS, 0, "the view '%s' already exists", c->name) : 0;
    if (!view) return cnk_error(err, CHRONIK_EUNKNOWNTOPIC, 0, "there is no view '%s'. SHOW VIEWS lists them", c->name);
    if (command->verb == CNK_SQL_SKIP_WINDOW && !cnk_meta_topic_config(view, VIEW_FAILED))
        return cnk_error(err, CHRONIK_EINVAL, 0, "no window of '%s' has failed, so there is none to skip", c->name);
    return 0;
}

static void change(view_command *c, const cnk_meta_topic *view) {
    const char *paused = cnk_meta_topic_config(view, CNK_VIEW_PAUSED),
               *failed = cnk_meta_topic_config(view, VIEW_FAILED);
    const cnk_sql_verb verb = c->asked->command.verb;
    if (verb == CNK_SQL_DROP_VIEW)
        cnk_view_task_drop(&c->task, &c->asked->caller->context, &view->id, finish);
    else if (verb == CNK_SQL_PAUSE_VIEW)
        cnk_view_task_mark(&c->task, view, paused ? paused : "a user asked for it", failed, NULL, finish);
    else
        cnk_view_task_mark(&c->task, view, NULL, NULL, verb == CNK_SQL_SKIP_WINDOW ? failed : NULL, finish);
}

void cnk_views_command(cnk_views *v, cnk_executor_command *asked) {
    if (v->stopping) {
        asked->done(asked, cnk_error(asked->err, CHRONIK_ECANCELED, 0, "the node stops"));
        return;
    }
    if (asked->command.verb == CNK_SQL_SHOW_VIEWS) {
        show(v, asked);
        return;
    }
    view_command *c = cnk_calloc(1, sizeof *c);
    if (!c || cnk_view_task_open(&c->task, v->rt) != 0) {
        cnk_free(c);
        asked->done(asked, cnk_error(asked->err, CHRONIK_ENOMEM, 0, "out of memory"));
        return;
    }
    c->views = v;
    c->asked = asked;
    c->finish = finish;
    cnk_view_definition_init(&c->definition);
    cnk_view_state_init(&c->start, &c->definition.rules);
    const int rc = check(c, &c->task.err);
    if (rc != 0)
        cnk_view_task_continue(&c->task, rc, finish);
    else if (asked->command.verb == CNK_SQL_CREATE_VIEW)
        cnk_view_create(c);
    else
        change(c, view_of(c));
}
