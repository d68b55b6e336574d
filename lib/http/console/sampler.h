/* Fills the history: once in console.history.interval.ms it asks for all topics, then for all groups, as the page does.
 * It begins with the first request for the history, and ends a week after the last. So a node whose page nobody opens
 * does no such work. Shard 0's thread. */
#ifndef CNK_CONSOLE_SAMPLER_H
#define CNK_CONSOLE_SAMPLER_H

#include "http/console/console.h"
#include "http/console/history.h"

typedef struct console_sampler { /* zeroed at first */
    cnk_runtime *rt;
    chronik_timer *timer; /* NULL: it has not begun */
    bool running;
    uint64_t asked_ns;
    page_ask ask; /* of the round under way */
    bool at_groups;
    console_history history;
} console_sampler;

void cnk_console_history(page_ask *ask);            /* answers /_page/history */
void cnk_console_sampler_close(console_sampler *s); /* no round is under way, and the loop still exists */

#endif
