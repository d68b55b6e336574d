/* Ends a deletion by retention before the first record that the topic's workers have not finished. These are its
 * retention.group. Under an age limit that nobody has chosen, they are also all share groups that had a member within
 * a week. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_UNFINISHED_H
#define CNK_HOUSEKEEPING_UNFINISHED_H

#include "broker/request/group_list.h"
#include "broker/shard/shard.h"

/* The share groups that had a member lately, as all coordinators have told. One for each shard; zeroed at first. */
typedef struct cnk_workers {
    cnk_group_list list;
    cnk_arena arena;
    cnk_context context;
    cnk_list waiting; /* checks; it is set up while `is_asking` */
    bool is_asking;
    uint64_t asked_ns;
} cnk_workers;

typedef struct cnk_unfinished {
    /* Gets the part of a deletion that has only finished records, which may be empty. `blocker` is NULL, or the group for
     * which others had to stay; it is "" if a coordinator has not told its groups. This node still leads the partition. */
    void (*allowed)(cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *deletion, const char *blocker);
    cnk_workers *workers;
    cnk_map calls; /* under way, by stream; each holds the shard */
} cnk_unfinished;

/* Returns whether the topic's age limit must ask for its workers. */
bool cnk_housekeeping_age_waits_for_workers(const cnk_shard *shard, const cnk_meta_topic *topic);
/* Returns whether this deletion needs cnk_housekeeping_unfinished_check. */
bool cnk_housekeeping_may_be_unfinished(const cnk_partition *p, const cnk_meta_topic *topic,
                                        const cnk_log_keeper *deletion);
/* Asks the groups' coordinators, unless a call for the partition is under way. A failure allows nothing. */
void cnk_housekeeping_unfinished_check(cnk_unfinished *u, cnk_partition *p, const cnk_meta_topic *topic,
                                       const cnk_log_keeper *deletion);
/* Frees the last list of workers. No check may be under way. */
void cnk_housekeeping_workers_free(cnk_workers *workers);

#endif
