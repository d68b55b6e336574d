/* view: runs the materialized views whose topics this node leads. Shard 0's thread. */
#ifndef CNK_VIEW_VIEWS_H
#define CNK_VIEW_VIEWS_H

#include "sql/executor/answer.h"
#include "sql/executor/executor.h"
#include "sql/view/crash_note.h"

typedef struct cnk_views {
    cnk_runtime *rt;
    cnk_executor *executor;
    cnk_list runners;
    chronik_timer *timer; /* looks for new leaders; NULL until there is a view */
    bool stopping;
    view_crash_note note;
} cnk_views;

/* Initializes the struct. It allocates nothing, and starts no view. */
void cnk_views_init(cnk_views *views, cnk_runtime *rt, cnk_executor *executor);
/* Brings the runners in line with the metadata. Call it when the node gets ready, or has a new image. It does nothing
 * on a read-only node. */
void cnk_views_changed(cnk_views *views);
/* Tells all runners to end. The node's stop waits for them. */
void cnk_views_stop(cnk_views *views);
/* Closes the file of the crash note. Any thread, once the loops rest. */
void cnk_views_close(cnk_views *views);

/* Runs CREATE, DROP, ALTER or SHOW, and checks the caller's ACLs. `done` may be called before this returns. */
void cnk_views_command(cnk_views *views, cnk_executor_command *command);
/* Appends the metrics of each view that runs here, in Prometheus' format. */
void cnk_views_metrics_put(const cnk_views *views, cnk_writer *to);

#endif
