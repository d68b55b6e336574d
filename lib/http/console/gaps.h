/* The page's answers wait briefly for other nodes, and list the partitions that they lack as "gaps". dispatch/missing.h has
 * the form. Shard 0's thread. */
#ifndef CNK_CONSOLE_GAPS_H
#define CNK_CONSOLE_GAPS_H

#include "http/console/console.h"

/* The user's context, with the deadline for one more operation. */
const cnk_context *cnk_console_step(page_ask *ask);
/* Notes a partition's error, which may be 0. Returns true if it leaves a gap. */
bool cnk_console_gap(page_ask *ask, const char *topic, int32_t partition, int error, int32_t node);
/* Closes the answer's object, and calls ask->done. */
void cnk_console_finish(page_ask *ask);

#endif
