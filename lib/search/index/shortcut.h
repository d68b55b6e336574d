/* Answers that follow from the directory and the dictionary. These functions read nothing. */
#ifndef CNK_INDEX_SHORTCUT_H
#define CNK_INDEX_SHORTCUT_H

#include "search/index/finder.h"

typedef enum time_cover { TIMES_SOME, TIMES_NONE, TIMES_ALL } time_cover;

/* Which of these timestamps meet the condition? TIMES_SOME also if it is no range of timestamps. */
time_cover cnk_shortcut_times(const search_leaf *leaf, cnk_query_times times);
/* Which of them lie within the query's times? */
time_cover cnk_shortcut_query_times(const finder *f, cnk_query_times times);

/* False: no row of the run at hand meets the node, unless it has MARK_UNKNOWN. */
bool cnk_shortcut_may_match(const finder *f, const found_node *node);
/* The run at hand has no match, and its unreadable records count all or not at all. */
bool cnk_shortcut_skips_run(const finder *f);
/* The taker's collector wants the matches of the run at hand. A page in the order of time wants none that are behind its last hit.
 * That hit only improves, so a run that is not wanted before a fetch is not wanted after it. */
bool cnk_shortcut_collects(const finder *f);

/* The split has no record within the question's offsets and the query's times. */
bool cnk_shortcut_skips_split(const finder *f);
/* True: the question has no range to scan, and the taker needs only this number of matches. */
bool cnk_shortcut_count(const finder *f, uint64_t *ret_matches);

#endif
