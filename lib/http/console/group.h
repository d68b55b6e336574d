/* One group, and the survey that it shares with groups.c. The response goes to ask->done, perhaps from inside the call. */
#ifndef CNK_CONSOLE_GROUP_H
#define CNK_CONSOLE_GROUP_H

#include "http/console/console.h"

/* The head of ask->state in both files. */
typedef struct page_survey {
    cnk_service_task task;
    page_ask *ask;
    cnk_group_call op;
    cnk_lag_survey lag; /* its rows are page_offset */
} page_survey;

void cnk_console_group(page_ask *ask);
/* Creates ask->state with `size` bytes, and opens its task, which the caller closes before the response. Without memory,
 * it responds with 503 and returns NULL. */
void *cnk_console_survey_open(page_ask *ask, size_t size);
/* Returns the state that has this task. */
static inline void *cnk_console_survey_of(cnk_service_task *task) { return CNK_CONTAINER(task, page_survey, task); }
/* Asks the coordinator to describe the group. `next` calls cnk_broker_group_end for `op`. */
void cnk_console_describe(page_survey *survey, cnk_text group, cnk_service_step *next);
/* Lists the measured rows whose leaders did not answer as gaps. */
void cnk_console_note_gaps(page_survey *survey);
/* Writes the lag with its parts, uncommitted and uncommitted_messages; as null unless they are `known`. */
void cnk_console_lag_put(cnk_writer *to, bool known, const page_lag *sum);

#endif
