/* Finds a view's checkpoint, and keeps a copy in its consumer group (V7). These are operations as in task.h. */
#ifndef CNK_VIEW_PROGRESS_H
#define CNK_VIEW_PROGRESS_H

#include "view/runner.h"

void cnk_view_progress_load(view_runner *runner, view_step *next); /* into a new state */
void cnk_view_progress_commit(view_runner *runner, view_step *next);
void cnk_view_progress_delete(view_runner *runner, view_step *next);

#endif
