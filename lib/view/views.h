/* view: runs the materialized views whose topics this node leads. Shard 0's thread. */
#ifndef CNK_VIEW_VIEWS_H
#define CNK_VIEW_VIEWS_H

#include "executor/answer.h"
#include "executor/executor.h"
#include "view/crash_note.h"

typedef struct cnk_views {
    cnk_runtime *rt;
    cnk_executor *executor;
    cnk_list runners;
    chronik_timer *timer; /* looks for new leaders; NULL until there is a view */
    bool stopping;
    view_crash_note note;
} cnk_views;

void cnk_views_init(cnk_views *views, cnk_runtime *rt, cnk_executor *executor);
void cnk_views_changed(cnk_views *views); /* the node is ready, or has new metadata */
void cnk_views_stop(cnk_views *views);    /* the node's stop waits for the runners */
void cnk_views_close(cnk_views *views);   /* any thread, once the loops rest */

/* CREATE, DROP, ALTER or SHOW. It checks the caller's ACLs. */
void cnk_views_command(cnk_views *views, cnk_executor_command *command);
void cnk_views_metrics_put(const cnk_views *views, cnk_writer *to);

#endif
