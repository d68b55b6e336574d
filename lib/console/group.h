/* One group, and committed offsets. The response goes to ask->done, perhaps from inside the call. */
#ifndef CNK_CONSOLE_GROUP_H
#define CNK_CONSOLE_GROUP_H

#include "console/console.h"

void cnk_console_group(page_ask *ask);
/* Those of the topic and the partition that are asked for; ENOMEM. Texts are copied. */
int cnk_console_offsets_take(page_ask *ask, page_offsets *to, const cnk_group_request *from, size_t group);
/* Fills in the partitions' starts and ends, then calls `then`, perhaps from inside. */
void cnk_console_offsets_ends(page_ask *ask, page_offsets *offsets, void (*then)(page_ask *ask));
/* Prepares a question to the group's coordinator. */
void cnk_console_group_ask(page_ask *ask, cnk_group_call *op, int kind, cnk_text group);

#endif
