/* A runner's work on other threads. These are operations as in task.h. */
#ifndef CNK_VIEW_STATEMENT_H
#define CNK_VIEW_STATEMENT_H

#include "sql/view/runner.h"

void cnk_view_statement_inspect(view_runner *runner,
                                view_step *next); /* finds the rules of its windows, and the probes */
void cnk_view_statement_probe(view_runner *runner, view_step *next); /* notes the times of the fetched records */
void cnk_view_statement_run(view_runner *runner, view_step *next);   /* closes some due windows, and fills `batch` */
void cnk_view_statement_decoding_end(
    view_runner *runner); /* before new offsets are probed, since they may name new schemas */

#endif
