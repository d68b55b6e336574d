/* CREATE MATERIALIZED VIEW. Shard 0's thread. */
#ifndef CNK_VIEW_CREATE_H
#define CNK_VIEW_CREATE_H

#include "view/definition.h"
#include "view/task.h"
#include "view/views.h"

enum { VIEW_SETTINGS_MAX = CNK_SQL_OPTIONS_MAX + 16 };

typedef struct view_command { /* a statement that changes a view */
    view_task task;
    cnk_views *views;
    cnk_executor_command *asked;
    char name[CNK_TOPIC_NAME_MAX + 1];
    view_step *finish;
    /* create.c's */
    cnk_context context;
    view_definition definition;
    view_state start;
    bool from_latest;
    int64_t until_ms;
    cnk_topic_setting settings[VIEW_SETTINGS_MAX];
    size_t setting_count;
} view_command;

void cnk_view_create(view_command *command); /* an operation as in task.h; its next step is `finish` */

#endif
