/* Lets the due windows of unsorted records share one pass (V19). The runner fetches and probes; this file keeps the spool.
 *
 *     plan ─► fetch, add ─► seal ─► the windows' runs read the spool ─► plan, or end
 *                ▲           │
 *                └───────────┘
 *
 * A spool lives within one round, in which no window gets new records. */
#ifndef CNK_VIEW_PASS_H
#define CNK_VIEW_PASS_H

#include "sql/view/runner.h"

void cnk_view_pass_init(view_runner *runner);
/* Decides about the next due windows, unless it has done so. Returns true if the spool must be filled. The query thread. */
bool cnk_view_pass_plan(view_runner *runner);
view_input *cnk_view_pass_unread(const view_runner *runner); /* NULL: the pass has read all */
/* Takes a record of the input that the runner is reading. ENOMEM. */
int cnk_view_pass_add(view_runner *runner, const cnk_record *record, int64_t ms);
void cnk_view_pass_seal(view_runner *runner, view_step *next); /* an operation as in task.h */
/* Drops the spool. Returns true if it has begun an operation for that, whose next step is `next`. Shard 0's thread. */
bool cnk_view_pass_end(view_runner *runner, view_step *next);

#endif
