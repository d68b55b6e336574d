/* Ends a deletion by retention before the first record that the topic's retention.group has not finished. For the shard's
 * thread. */
#ifndef CNK_HOUSEKEEPING_UNFINISHED_H
#define CNK_HOUSEKEEPING_UNFINISHED_H

#include "broker/shard/shard.h"

typedef struct cnk_unfinished {
    /* Gets the part of a deletion that has only finished records, which may be empty. `is_blocked`: others had to stay.
     * This node still leads the partition. */
    void (*allowed)(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *deletion, bool is_blocked);
    cnk_map calls; /* under way, by stream; each holds the shard */
} cnk_unfinished;

/* Asks the group's coordinator, unless a call for the partition is under way. A failure allows nothing. */
void cnk_housekeeping_unfinished_check(cnk_unfinished *u, cnk_partition *p, const char *group,
                                       const cnk_log_keeper *deletion);

#endif
