/* SHOW VIEWS. Shard 0's thread. */
#ifndef CNK_VIEW_SHOW_H
#define CNK_VIEW_SHOW_H

#include "sql/view/views.h"

/* Fills the answer, and calls `done`. */
void cnk_view_show(cnk_views *views, cnk_executor_command *asked);

#endif
