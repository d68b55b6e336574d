/* The statements about views. Each is a change of the metadata or a look at it, so any node serves it. */
#include "platform/base/error.h"
#include "sql/view/alter.h"
#include "sql/view/round.h"
#include "sql/view/show.h"

typedef struct view_verb {
    const char *action, *outcome;
    cnk_right right;
} view_verb;

static const view_verb verbs[] = {[CNK_SQL_CREATE_VIEW] = {"CREATE VIEW", "created", CNK_RIGHT_CREATE},
                                  [CNK_SQL_DROP_VIEW] = {"DROP VIEW", "dropped", CNK_RIGHT_DELETE},
                                  [CNK_SQL_PAUSE_VIEW] = {"PAUSE VIEW", "paused", CNK_RIGHT_ALTER_CONFIGS},
                                  [CNK_SQL_RESUME_VIEW] = {"RESUME VIEW", "resumed", CNK_RIGHT_ALTER_CONFIGS},
                                  [CNK_SQL_SKIP_WINDOW] = {"SKIP WINDOW", "resumed", CNK_RIGHT_ALTER_CONFIGS},
                                  [CNK_SQL_SET_OPTIONS] = {"ALTER VIEW", "altered", CNK_RIGHT_ALTER_CONFIGS},
                                  [CNK_SQL_SET_OWNER] = {"ALTER VIEW OWNER", "altered", CNK_RIGHT_ALTER_CONFIGS}},
                       replace = {"REPLACE VIEW", "replaced", CNK_RIGHT_ALTER_CONFIGS};

static cnk_sql_value text(const char *s) { return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = cnk_text_of(s)}; }

/* NULL: no view has the command's name. */
static const cnk_meta_topic *view_of(const view_command *c) {
    const cnk_meta_topic *topic = cnk_meta_topic_any(cnk_shard_image(c->task.shard), c->name, strlen(c->name));
    return topic && topic->settings.view ? topic : NULL;
}

static const view_verb *verb_of(const cnk_sql_command *command, bool exists) {
    return command->replaces && exists ? &replace : &verbs[command->verb];
}

/* Returns the part of the statement that the audit log gets. */
static cnk_text detail_of(const view_command *c) {
    const cnk_sql_command *command = &c->asked->command;
    if (command->verb == CNK_SQL_SET_OWNER) return c->reader->context.principal;
    if (command->verb != CNK_SQL_SET_OPTIONS) return command->select;
    const cnk_text first = command->options[0].name, last = command->options[command->option_count - 1].value;
    return (cnk_text){first.p, (size_t)(last.p - first.p) + last.len};
}

static bool is_excused(const view_command *c, int error) {
    if (!c->asked->command.lenient) return false;
    if (c->asked->command.verb == CNK_SQL_CREATE_VIEW) return error == CHRONIK_ETOPICEXISTS && view_of(c);
    return error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID;
}

static void audit(const view_command *c, const view_verb *verb, int error) {
    if (is_excused(c, error) || error == CHRONIK_ETOPICAUTH) return;

    cnk_audit entry = {.action = verb->action, .resource = "topic", .name = c->asked->command.name};
    if (error == 0) entry.detail = detail_of(c);
    cnk_shard_audit_outcome(error, &entry);
    cnk_shard_audit(c->asked->caller->shard, &c->asked->caller->context, entry);
}

static void finish(view_task *t) {
    view_command *c = CNK_CONTAINER(t, view_command, task);
    cnk_executor_command *asked = c->asked;
    const cnk_sql_command *command = &asked->command;
    const view_verb *verb = verb_of(command, c->alters);
    int error = t->err.code;
    audit(c, verb, error);
    if (error == 0 || is_excused(c, error)) {
        const cnk_sql_value row[] = {text(c->name), text(error ? "unchanged" : verb->outcome)};
        cnk_executor_answer_column(asked->answer, "view");
        cnk_executor_answer_column(asked->answer, "outcome");
        (void)cnk_executor_answer_row(asked->answer, row);
        for (size_t at = 0; error == 0 && !c->warnings.error && at < c->warnings.len;
             at += strlen((char *)c->warnings.data + at) + 1)
            cnk_executor_answer_warning(asked->answer, (char *)c->warnings.data + at);
        error = 0;
    } else {
        error = cnk_error_because(asked->err, error == CHRONIK_EINVALIDREQUEST ? CHRONIK_EINVAL : error, &t->err);
    }
    cnk_view_state_free(&c->start);
    cnk_view_progress_free(&c->progress);
    cnk_arena_free(&c->definition.arena);
    cnk_arena_free(&c->old.arena);
    cnk_writer_free(&c->warnings);
    cnk_view_task_close(t);
    cnk_free(c);
    asked->done(asked, error);
}

/* To other users, CREATE OR REPLACE is a CREATE, so that its refusal does not tell whether the view exists. */
static bool may_know(const cnk_runtime_caller *caller, cnk_text view) {
    return cnk_runtime_caller_sees(caller, CNK_RESOURCE_TOPIC, view) ||
           cnk_shard_may_create_topic(&caller->context, view) ||
           cnk_shard_may_use(&caller->context, replace.right, CNK_RESOURCE_TOPIC, view);
}

static int check(view_command *c, chronik_error *err) {
    const cnk_sql_command *command = &c->asked->command;
    const cnk_runtime_caller *caller = c->asked->caller;
    char why[CNK_RUNTIME_WHY_BYTES];
    if (cnk_topic_name_check(command->name.p, command->name.len, err) != 0) return CHRONIK_EINVALIDTOPIC;
    memcpy(c->name, command->name.p, command->name.len);
    const cnk_meta_topic *view = view_of(c);
    const view_verb *verb = verb_of(command, view && may_know(caller, command->name));
    const bool creates = verb == &verbs[CNK_SQL_CREATE_VIEW];
    if (!(creates && cnk_shard_may_create_topic(&caller->context, command->name)) &&
        !cnk_runtime_caller_may(caller, verb->right, CNK_RESOURCE_TOPIC, c->name, why))
        return cnk_error(err, CHRONIK_ETOPICAUTH, 0, "%s", why);
    if (creates) return view ? cnk_error(err, CHRONIK_ETOPICEXISTS, 0, "the view '%s' already exists", c->name) : 0;
    if (!view) return cnk_error(err, CHRONIK_EUNKNOWNTOPIC, 0, "there is no view '%s'. SHOW VIEWS lists them", c->name);
    if (command->verb == CNK_SQL_SKIP_WINDOW && !cnk_meta_topic_config(view, VIEW_FAILED))
        return cnk_error(err, CHRONIK_EINVAL, 0, "no window of '%s' has failed, so there is none to skip", c->name);
    return 0;
}

static bool defines(const view_command *c) {
    const cnk_sql_verb verb = c->asked->command.verb;
    if (verb == CNK_SQL_RESUME_VIEW) return cnk_view_has_new_source(cnk_shard_image(c->task.shard), view_of(c));
    return verb == CNK_SQL_CREATE_VIEW || verb == CNK_SQL_SET_OPTIONS || verb == CNK_SQL_SET_OWNER;
}

static void change(view_command *c, const cnk_meta_topic *view) {
    const char *paused = cnk_meta_topic_config(view, CNK_VIEW_PAUSED),
               *failed = cnk_meta_topic_config(view, VIEW_FAILED);
    const cnk_sql_verb verb = c->asked->command.verb;
    if (verb == CNK_SQL_DROP_VIEW)
        cnk_view_task_drop(&c->task, &c->asked->caller->context, &view->id, finish);
    else if (verb == CNK_SQL_PAUSE_VIEW)
        cnk_view_task_mark(&c->task, view, paused && !cnk_view_awaits_restore(view) ? paused : "a user asked for it",
                           failed, NULL, finish);
    else
        cnk_view_task_mark(&c->task, view, NULL, NULL, verb == CNK_SQL_SKIP_WINDOW ? failed : NULL, finish);
}

void cnk_views_command(cnk_views *v, cnk_executor_command *asked) {
    if (v->stopping) {
        asked->done(asked, cnk_error(asked->err, CHRONIK_ECANCELED, 0, "the node stops"));
        return;
    }
    if (asked->command.verb == CNK_SQL_SHOW_VIEWS) {
        cnk_view_show(v, asked);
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
    cnk_view_definition_init(&c->old);
    cnk_writer_growing(&c->warnings, 0);
    cnk_view_state_init(&c->start, &c->definition.rules);
    const int rc = check(c, &c->task.err);
    if (rc != 0)
        cnk_view_task_continue(&c->task, rc, finish);
    else if (defines(c))
        cnk_view_create(c, view_of(c));
    else
        change(c, view_of(c));
}
