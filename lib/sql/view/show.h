/* Reports the counts and gaps of views, to SHOW VIEWS and to a SELECT. Shard 0's thread. */
#ifndef CNK_VIEW_SHOW_H
#define CNK_VIEW_SHOW_H

#include "sql/view/views.h"

/* Fills the answer, and calls `done`. */
void cnk_view_show(cnk_views *views, cnk_executor_command *asked);
void cnk_view_find_notes(cnk_views *views, cnk_executor_view_notes *question);

#endif
