/* Defines a view, for the first time or anew. Shard 0's thread. */
#ifndef CNK_VIEW_CREATE_H
#define CNK_VIEW_CREATE_H

#include "sql/view/progress.h"
#include "sql/view/views.h"

typedef struct view_command { /* a statement that changes a view */
    view_task task;
    cnk_views *views;
    cnk_executor_command *asked;
    char name[CNK_TOPIC_NAME_MAX + 1];
    view_step *finish;
    /* create.c's and alter.c's */
    cnk_context context;
    const cnk_runtime_caller *reader; /* inspects the query: the caller, or `owner` */
    cnk_runtime_caller owner, host;
    view_definition definition;
    view_state start;
    bool has_start, from_latest; /* the statement has the option `start`; its value */
    bool binds_anew;             /* it has a query, `dialect` or `strict`, so the fields are sampled anew */
    bool reads_history;          /* its query names history() */
    bool has_own_key;            /* without windows, its _key is not that of its source */
    int64_t until_ms;
    cnk_topic_setting settings[VIEW_SETTINGS_MAX];
    size_t setting_count;
    cnk_writer warnings; /* each with a NUL */
    /* if the view exists */
    bool alters, begins_anew;
    cnk_uuid id;
    view_definition old;
    view_progress progress;
} view_command;

/* An operation as in task.h; its next step is `finish`. `view` is the view to change, or NULL. */
void cnk_view_create(view_command *command, const cnk_meta_topic *view);

static inline view_command *cnk_view_command_of(view_task *t) { return CNK_CONTAINER(t, view_command, task); }

/* Borrows the value. NULL deletes the option. */
static inline void cnk_view_command_set(view_command *c, const char *name, cnk_text value) {
    c->settings[c->setting_count++] = (cnk_topic_setting){cnk_text_of(name), value};
}

static inline void cnk_view_command_warn(view_command *c, const char *sentence) {
    cnk_write_bytes(&c->warnings, sentence, strlen(sentence) + 1);
}

#endif
