/* One group, and committed offsets. The response goes to ask->done, perhaps from inside the call. */
#ifndef CNK_CONSOLE_GROUP_H
#define CNK_CONSOLE_GROUP_H

#include "http/console/console.h"
#include "node/client/queue_survey.h"

void cnk_console_group(page_ask *ask);
/* Takes the offsets of the topic and the partition that are asked for. A topic with a commit gets a row for each of its
 * partitions. ENOMEM. Texts are copied. */
int cnk_console_offsets_take(page_ask *ask, page_offsets *to, const cnk_group_request *from, size_t group);
/* The same for a share group. */
int cnk_console_queue_take(page_ask *ask, page_offsets *to, const cnk_queue_survey *from, size_t group);
/* Writes the members lag, uncommitted and uncommitted_messages; as null unless they are `known`. A gap adds skipped. */
void cnk_console_lag_put(cnk_writer *to, bool known, const page_lag *sum);
/* Prepares the survey of a share group, but for its `done`. */
void cnk_console_queue_ask(page_ask *ask, cnk_queue_survey *queue, cnk_text group);
/* Fills in the partitions' starts and ends, then calls `then`, perhaps from inside. */
void cnk_console_offsets_ends(page_ask *ask, page_offsets *offsets, void (*then)(page_ask *ask));
/* Prepares a question to the group's coordinator. */
void cnk_console_group_ask(page_ask *ask, cnk_group_call *op, int kind, cnk_text group);

#endif
