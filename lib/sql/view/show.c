/* The counts of a view come from its runner if this node has it, and else from the checkpoint in its group (V15). */
#include "sql/view/show.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "sql/view/counts.h"
#include "sql/view/gaps.h"
#include "sql/view/round.h"
#include "sql/view/runner.h"
#include "storage/backup/read_only.h"

enum { PATIENCE_MS = 3000 }; /* then no further coordinator is asked */

typedef struct view_show {
    view_task task;
    cnk_views *views;
    cnk_executor_command *asked;
    cnk_executor_view_notes *question; /* in place of `asked` */
    cnk_view topics;                   /* holds its image */
    size_t it;
    int64_t until_ms;
    /* of the view at hand */
    const cnk_meta_topic *topic;
    bool is_open; /* the caller may see its details */
    view_definition definition;
    view_state state;
    view_progress progress;
} view_show;

static void show_next(view_task *t);

static cnk_sql_value text(const char *s) {
    return (cnk_sql_value){.type = s && *s ? CNK_SQL_TEXT : CNK_SQL_NULL, .text = cnk_text_of(s)};
}

static cnk_sql_value number(bool known, int64_t n) {
    return (cnk_sql_value){.type = known ? CNK_SQL_INTEGER : CNK_SQL_NULL, .integer = n};
}

static cnk_sql_value option(const view_show *s, const char *name) {
    return text(s->is_open ? cnk_meta_topic_config(s->topic, name) : NULL);
}

static void warn(void *answer, const char *sentence) { cnk_executor_answer_warning(answer, sentence); }

static void warn_of_dialect(const view_show *s) {
    char sentence[VIEW_SENTENCE_BYTES];
    snprintf(sentence, sizeof sentence,
             "The view %s computes as in the release that stored it, so its rows may differ from those of the same "
             "SELECT. CREATE OR REPLACE gives it the present rules.",
             s->topic->name);
    warn(s->asked->answer, sentence);
}

/* A runner on this node knows its wait better than the group. A paused view does not wait. `known` may be NULL. */
static view_counts present_counts(const cnk_views *v, const cnk_meta_topic *view, const view_counts *known) {
    const view_runner *r = cnk_view_runner_find(v, &view->id);
    view_counts counts = {0};

    if (known) counts = *known;
    if (r) cnk_view_runner_note_wait(r, &counts);
    if (cnk_meta_topic_config(view, CNK_VIEW_PAUSED)) cnk_view_gap_end(&counts, VIEW_GAP_WAIT);
    return counts;
}

/* `counts` is NULL if they are unknown. */
static void put_row(view_show *s, int64_t closed_ms, const view_counts *counts) {
    const view_counts present = present_counts(s->views, s->topic, counts), *c = &present;
    const int32_t node = cnk_leader_of(s->topic->partitions[0].leader).id;
    const bool runs = node >= 0 && !cnk_backup_is_read_only(s->views->rt->store.ops);
    chronik_error room = CHRONIK_ERROR_INIT;
    const char *reason = cnk_view_pause_reason(s->topic, &s->definition, s->topics.image, &room);
    const char *state = reason ? "paused" : runs ? "running" : "offline";
    const cnk_sql_value row[] = {text(s->topic->name),
                                 text(state),
                                 text(s->is_open ? reason : NULL),
                                 number(node >= 0, node),
                                 option(s, VIEW_OWNER),
                                 option(s, VIEW_GRACE),
                                 option(s, VIEW_IDLE),
                                 option(s, CNK_VIEW_QUERY),
                                 number(closed_ms > -VIEW_NEVER, closed_ms),
                                 number(counts, (int64_t)c->late),
                                 number(counts, (int64_t)c->untimed),
                                 number(counts, (int64_t)c->unreadable),
                                 number(counts, (int64_t)c->left_out)};
    if (cnk_executor_answer_row(s->asked->answer, row) && s->is_open) {
        cnk_view_counts_tell(c, s->topic->name, &s->definition.rules, warn, s->asked->answer);
        if (s->definition.is_pinned) warn_of_dialect(s);
    }
    cnk_view_task_continue(&s->task, 0, show_next);
}

static void on_peeked(view_task *t) {
    view_show *s = CNK_CONTAINER(t, view_show, task);
    const bool has_counts = s->state.version == 2;
    const int rc = t->err.code ? t->err.code : cnk_view_succeed(&s->state, &s->definition.lineage);
    if (rc != 0 && rc != CHRONIK_ENOTFOUND) {
        char sentence[VIEW_SENTENCE_BYTES];
        snprintf(sentence, sizeof sentence, "The counts of the view %s cannot be read now: %s.", s->topic->name,
                 t->err.code ? t->err.text : chronik_strerror(rc));
        warn(s->asked->answer, sentence);
    }
    put_row(s, rc == 0 ? s->state.closed_ms : -VIEW_NEVER, rc == 0 && has_counts ? &s->state.counts : NULL);
}

static void show_view(view_show *s) {
    view_task *t = &s->task;
    const view_runner *r = cnk_view_runner_find(s->views, &s->topic->id);
    s->is_open = cnk_shard_may(&s->asked->caller->context, CNK_RIGHT_DESCRIBE_CONFIGS, s->topic) == 0;
    cnk_view_progress_init(&s->progress, t, &s->topic->id, &s->definition, &s->state);
    if (!s->is_open || cnk_view_definition_of_topic(&s->definition, s->topic, &t->err) != 0)
        put_row(s, -VIEW_NEVER, NULL);
    else if (r && r->has_shown)
        put_row(s, r->closed_ms, &r->shown);
    else if (s->views->stopping || cnk_view_task_now_ms(t) >= s->until_ms)
        cnk_view_task_continue(t, CHRONIK_ETIMEDOUT, on_peeked);
    else
        cnk_view_progress_peek(&s->progress, on_peeked);
}

static view_show *show_new(cnk_views *v) {
    view_show *s = cnk_calloc(1, sizeof *s);
    if (!s || cnk_view_task_open(&s->task, v->rt) != 0) {
        cnk_free(s);
        return NULL;
    }

    s->views = v;
    cnk_view_definition_init(&s->definition);
    cnk_view_state_init(&s->state, &s->definition.rules);
    return s;
}

static void forget_view(view_show *s) {
    cnk_view_progress_free(&s->progress);
    cnk_view_state_free(&s->state);
    cnk_arena_free(&s->definition.arena);
}

static void show_next(view_task *t) {
    view_show *s = CNK_CONTAINER(t, view_show, task);
    cnk_executor_command *asked = s->asked;
    t->err = (chronik_error)CHRONIK_ERROR_INIT;
    forget_view(s);
    cnk_view_definition_init(&s->definition);
    while ((s->topic = cnk_shard_view_next(&s->topics, &s->it)) && !s->topic->settings.view) continue;
    if (s->topic && !asked->answer->truncated) {
        show_view(s);
        return;
    }
    cnk_meta_image_unref((cnk_meta_image *)s->topics.image);
    cnk_view_task_close(t);
    cnk_free(s);
    asked->done(asked, 0);
}

void cnk_view_show(cnk_views *v, cnk_executor_command *asked) {
    static const char *const columns[] = {"name",  "state",      "reason", "node",    "owner",      "grace",   "idle",
                                          "query", "window_end", "late",   "untimed", "unreadable", "left_out"};
    view_show *s = show_new(v);
    if (!s) {
        asked->done(asked, cnk_error(asked->err, CHRONIK_ENOMEM, 0, "out of memory"));
        return;
    }
    for (size_t i = 0; i < sizeof columns / sizeof columns[0]; i++)
        cnk_executor_answer_column(asked->answer, columns[i]);
    s->asked = asked;
    s->topics = cnk_shard_view_of(s->task.shard, &asked->caller->context);
    (void)cnk_meta_image_ref((cnk_meta_image *)s->topics.image);
    s->until_ms = cnk_view_task_now_ms(&s->task) + PATIENCE_MS;
    show_next(&s->task);
}

/* ---- the notes of a SELECT ------------------------------------------------------------------------------------------ */

/* `known` is NULL if the counts cannot be read. */
static void answer_notes(const cnk_views *v, cnk_executor_view_notes *question, const view_counts *known) {
    _Static_assert(VIEW_SUMMARY_MAX + 2 <= CNK_EXECUTOR_VIEW_NOTES_MAX, "all notes fit");
    const view_counts counts = present_counts(v, question->view, known);

    if (cnk_meta_topic_config(question->view, CNK_VIEW_PAUSED))
        question->texts[question->count++] = "is paused, so it may lack rows. SHOW VIEWS gives the reason";
    if (!known) question->texts[question->count++] = "may be incomplete, since its counts cannot be read now";
    question->count += cnk_view_counts_summarize(&counts, question->texts + question->count);
    question->refusal = cnk_view_gaps_refusal(&counts);
    question->done(question);
}

static void on_notes_peeked(view_task *t) {
    view_show *s = CNK_CONTAINER(t, view_show, task);
    const int rc = t->err.code ? t->err.code : cnk_view_succeed(&s->state, &s->definition.lineage);
    answer_notes(s->views, s->question, rc == 0 || rc == CHRONIK_ENOTFOUND ? &s->state.counts : NULL);

    forget_view(s);
    cnk_view_task_close(t);
    cnk_free(s);
}

void cnk_view_find_notes(cnk_views *v, cnk_executor_view_notes *question) {
    const view_runner *r = cnk_view_runner_find(v, &question->view->id);
    const bool is_known = r && r->has_shown;
    view_show *s = is_known ? NULL : show_new(v);
    if (!s) {
        answer_notes(v, question, is_known ? &r->shown : NULL);
        return;
    }

    s->question = question;
    cnk_view_progress_init(&s->progress, &s->task, &question->view->id, &s->definition, &s->state);
    const int rc = cnk_view_definition_of_topic(&s->definition, question->view, &s->task.err);
    if (rc == 0)
        cnk_view_progress_peek(&s->progress, on_notes_peeked);
    else
        cnk_view_task_continue(&s->task, rc, on_notes_peeked);
}
