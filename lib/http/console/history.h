/* The recent ends of topics and the lag of groups, for the page's charts. They are kept in memory only.
 *
 *     cnk_console_history_begin ─► cnk_console_history_add … ─► cnk_console_history_end
 *
 * A group has a series for each of its topics, so that an answer can leave out those that the user may not describe.
 * Shard 0's thread. */
#ifndef CNK_CONSOLE_HISTORY_H
#define CNK_CONSOLE_HISTORY_H

#include "node/runtime/caller.h"
#include "platform/base/map.h"

enum {
    HISTORY_POINTS = 120,
    HISTORY_SLOTS = HISTORY_POINTS + 1, /* with the round under way */
    HISTORY_SERIES_MAX = 20000,
    HISTORY_GROUP_BYTES_MAX = 255,
    HISTORY_UNKNOWN = -1
};

typedef enum history_kind { HISTORY_END, HISTORY_LAG, HISTORY_NEXT } history_kind;

typedef struct console_history { /* zeroed at first */
    cnk_map by_key;
    struct history_series *first;
    uint64_t rounds; /* that have ended */
    int64_t times_ms[HISTORY_SLOTS];
    bool full; /* the last round had no room for a series */
} console_history;

void cnk_console_history_begin(console_history *h, int64_t now_ms);
/* Adds to this round's figure. HISTORY_UNKNOWN makes it unknown. For HISTORY_END the group is "". */
void cnk_console_history_add(console_history *h, history_kind kind, cnk_text group, cnk_text topic, int64_t figure);
void cnk_console_history_end(console_history *h);
/* Appends the members "full" and "times", with "end" for a topic, and "lag" and "next" for a group. p NULL: not asked. */
void cnk_console_history_put(const console_history *h, const cnk_runtime_caller *user, cnk_text group, cnk_text topic,
                             cnk_writer *to);
void cnk_console_history_free(console_history *h);

#endif
