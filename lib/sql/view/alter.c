/* A change is one record of the metadata, which the broker refuses unless its number is the next one. The runner then loads
 * its checkpoint again, and succession.c carries it over. */
#include "sql/view/alter.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "sql/view/counts.h"
#include "sql/view/round.h"
#include "sql/view/runner.h"

enum { TAKE_UP_MS = 3000, PEEK_MS = 50 };

static int name_owner(view_command *c, chronik_error *err) {
    const cnk_text name = c->asked->command.owner;
    const cnk_runtime_caller *caller = c->asked->caller;
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES];
    const int len = snprintf(principal, sizeof principal, "%s%.*s",
                             memchr(name.p, ':', name.len) ? "" : "User:", (int)name.len, name.p);
    if ((size_t)len >= sizeof principal || strncmp(principal, "User:", strlen("User:")) != 0 ||
        !principal[strlen("User:")])
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "write the owner as a user's name, such as 'User:bob', or as CURRENT_USER");
    const bool is_caller = caller->context.peer && strcmp(principal, caller->principal) == 0;
    if (!is_caller &&
        !cnk_shard_may_use(&caller->context, CNK_RIGHT_ALTER, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME)))
        return cnk_error(err, CHRONIK_ECLUSTERAUTH, 0,
                         "%s needs the permission ALTER on the cluster to give a view to another user%s",
                         caller->principal,
                         cnk_shard_is_restricted(&caller->context) ? ". " CNK_RESTRICTED_REFUSAL : "");
    cnk_view_owner_init(&c->owner, c->task.rt, principal, is_caller ? caller->peer.host : NULL);
    c->reader = &c->owner;
    return 0;
}

/* `start`, `dialect` and `strict` make the view show other records or fields, so the caller must be allowed to read them, too. */
int cnk_view_alter_choose_owner(view_command *c, const cnk_meta_topic *view, chronik_error *err) {
    const cnk_sql_command *command = &c->asked->command;
    if (command->verb == CNK_SQL_SET_OWNER) return command->owner.len > 0 ? name_owner(c, err) : 0;
    cnk_view_owner_init(&c->owner, c->task.rt, cnk_meta_topic_config(view, VIEW_OWNER),
                        cnk_meta_topic_config(view, VIEW_OWNER_HOST));
    if (!c->has_start && !c->binds_anew) c->reader = &c->owner;
    return 0;
}

static const view_table *next_followed(const view_definition *d, const view_table *t) {
    while (t < d->tables + d->table_count && !t->followed) t++;
    return t < d->tables + d->table_count ? t : NULL;
}

static bool follows_the_same(const view_definition *a, const view_definition *b) {
    const view_table *x = next_followed(a, a->tables), *y = next_followed(b, b->tables);
    for (; x && y; x = next_followed(a, x + 1), y = next_followed(b, y + 1))
        if (strcmp(x->topic, y->topic) != 0 ||
            (x->shape ? strcmp(x->shape, y->shape) : strcmp(a->query, b->query)) != 0)
            return false;
    return !x && !y;
}

/* The name of a run to skip would mean other records now. */
static void forget_failures(view_command *c) {
    cnk_view_command_set(c, VIEW_SKIP, (cnk_text){0});
    cnk_view_command_set(c, VIEW_FAILED, (cnk_text){0});
}

static bool is_restored(const view_command *c, const view_table *t) {
    return cnk_meta_topic_by_id(cnk_shard_image(c->task.shard), &t->id)->restored_ms != 0;
}

/* An earlier definition may have read the restored topic, and its position is gone. Closed windows get no rows again,
 * so only a view without windows would double them (V21). */
static int refuse_doubles(const view_command *c, chronik_error *err) {
    const view_table *t = next_followed(&c->definition, c->definition.tables),
                     *old = next_followed(&c->old, c->old.tables);
    if (c->definition.rules.kind != VIEW_PLAIN || c->old.lineage.number == 0 || !t || !old ||
        cnk_uuid_equal(&t->id, &old->id) || !is_restored(c, t))
        return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "the source is a restored topic. Records that the view has read from it before would get rows "
                     "again. To avoid that, drop the view and create it again. Or ALTER it with SET "
                     "(start='earliest') or 'latest', and RESUME");
}

static void keep_slots(view_command *c) {
    view_definition *d = &c->definition;
    const view_table *old = next_followed(&c->old, c->old.tables);
    bool has_new_source = false;
    for (view_table *t = d->tables; old && t < d->tables + d->table_count; t++) {
        if (!t->followed) continue;
        const bool is_new = !cnk_uuid_equal(&t->id, &old->id);
        char sentence[VIEW_SENTENCE_BYTES];
        t->slot = old->slot;
        d->lineage.since[t->slot] = is_new ? d->lineage.number : c->old.lineage.since[t->slot];
        old = next_followed(&c->old, old + 1);
        if (!is_new) continue;
        snprintf(sentence, sizeof sentence,
                 "'%s' was %s, and the view reads it from its beginning. Unread records of the deleted topic are "
                 "lost, and so are the windows that were open. SHOW VIEWS and each SELECT warn of that.",
                 t->topic, is_restored(c, t) ? "restored" : "made anew");
        cnk_view_command_warn(c, sentence);
        has_new_source = true;
    }
    if (has_new_source) forget_failures(c);
}

int cnk_view_alter_compare(view_command *c, chronik_error *err) {
    const bool same = follows_the_same(&c->old, &c->definition);
    if (!same && !c->has_start)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the query has other sources or windows than before, so the view cannot go on at its "
                         "checkpoint. Give the option "
                         "start='earliest' or start='latest'. The view keeps its rows");
    c->begins_anew = !same || (c->has_start && c->asked->command.verb == CNK_SQL_SET_OPTIONS);
    const int rc = c->begins_anew ? 0 : refuse_doubles(c, err);
    if (c->begins_anew)
        forget_failures(c);
    else if (rc == 0)
        keep_slots(c);
    return rc;
}

static void tell_gap(view_command *c, int64_t from_ms) {
    char sentence[VIEW_SENTENCE_BYTES], from[VIEW_TIME_TEXT_BYTES], to[VIEW_TIME_TEXT_BYTES];
    const view_rules *rules = &c->definition.rules;
    const int64_t to_ms =
        rules->kind == VIEW_SESSIONS ? from_ms + rules->size_ms : cnk_view_step_after(rules, from_ms - 1);
    const int len = snprintf(sentence, sizeof sentence,
                             "The view keeps its windows up to %s, and writes those that begin at %s or later.",
                             cnk_view_time_text(from_ms, from), cnk_view_time_text(to_ms, to));
    if (to_ms > from_ms)
        snprintf(sentence + len, sizeof sentence - (size_t)len, " The records in between get no rows.");
    cnk_view_command_warn(c, sentence);
}

static void on_loaded(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    if (t->err.code != 0 || cnk_view_succeed(&c->start, &c->definition.lineage) != 0)
        cnk_view_command_warn(
            c, "The view writes only windows that begin behind its last closed one. SHOW VIEWS names that one.");
    else if (c->start.from_ms > -VIEW_NEVER)
        tell_gap(c, c->start.from_ms);
    cnk_view_task_continue(t, 0, c->finish);
}

static void load_anew(view_command *c, void (*load)(view_progress *progress, view_step *next), view_step *next) {
    cnk_view_state_free(&c->start);
    cnk_view_state_init(&c->start, &c->definition.rules);
    load(&c->progress, next);
}

/* The old definition writes no more windows now, so the checkpoint tells where the gap begins. */
static void find_gap(view_command *c) {
    if (c->begins_anew && c->definition.rules.kind != VIEW_PLAIN)
        load_anew(c, cnk_view_progress_load, on_loaded);
    else
        cnk_view_task_continue(&c->task, 0, c->finish);
}

static void peek(view_task *t);

static void on_peeked(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    const bool is_taken_up = t->err.code == 0 && c->start.number >= c->definition.lineage.number;
    if (is_taken_up || c->views->stopping || cnk_view_task_now_ms(t) >= c->until_ms)
        find_gap(c);
    else
        cnk_view_task_sleep(t, PEEK_MS, peek);
}

static void peek(view_task *t) { load_anew(cnk_view_command_of(t), cnk_view_progress_peek, on_peeked); }

/* The node that runs the view may learn of the change later than this one. Its next checkpoint shows that it has. */
void cnk_view_alter_tell(view_command *c) {
    view_task *t = &c->task;
    const cnk_meta_topic *view = cnk_meta_topic_by_id(cnk_shard_image(t->shard), &c->id);
    const bool is_paused = view && cnk_meta_topic_config(view, CNK_VIEW_PAUSED);
    if (is_paused) cnk_view_command_warn(c, "The view is still paused. RESUME lets it go on.");
    if (c->begins_anew && c->from_latest)
        cnk_view_command_warn(c, "The view ignores the records that exist now, also those that it has not read yet.");
    else if (c->begins_anew && c->definition.rules.kind == VIEW_PLAIN)
        cnk_view_command_warn(c, "The view keeps its rows, and reads its source from the beginning. Records that it "
                                 "has read before get rows again.");
    cnk_view_progress_init(&c->progress, t, &c->id, &c->definition, &c->start);
    cnk_runtime_caller_init(&c->host, t->rt, NULL, NULL);
    c->progress.context = &c->host.context;
    c->until_ms = cnk_view_task_now_ms(t) + TAKE_UP_MS;
    if (view && !is_paused && !cnk_view_runner_find(c->views, &c->id))
        peek(t);
    else
        find_gap(c);
}

bool cnk_view_has_new_source(const cnk_meta_image *image, const cnk_meta_topic *view) {
    view_definition d;
    bool found = false;
    cnk_view_definition_init(&d);
    const int rc = cnk_view_definition_of_topic(&d, view, &(chronik_error)CHRONIK_ERROR_INIT);
    for (const view_table *t = d.tables; rc == 0 && t < d.tables + d.table_count; t++)
        found |= !cnk_meta_topic_by_id(image, &t->id) && cnk_meta_topic_by_name(image, t->topic, strlen(t->topic));
    cnk_arena_free(&d.arena);
    return found;
}
