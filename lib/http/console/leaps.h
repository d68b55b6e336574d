/* Finds the part of a lag that is a gap: the offsets that a recovery has skipped. Shard 0's thread. */
#ifndef CNK_CONSOLE_LEAPS_H
#define CNK_CONSOLE_LEAPS_H

#include "http/console/console.h"

/* Sets `skipped` in rows whose ends are known, and calls `then`, perhaps from inside. Unread gaps do not count. */
void cnk_console_leaps_find(page_ask *ask, page_offsets *offsets, void (*then)(page_ask *ask));

#endif
