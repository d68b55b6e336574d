/* Mistakes that sim_view puts back, to show that it finds them. */
#ifndef CNK_VIEW_BUGS_H
#define CNK_VIEW_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_view_bug {
    CNK_VIEW_BUG_NONE,
    CNK_VIEW_BUG_GROUP_ONLY,       /* the checkpoint of the last batch is ignored */
    CNK_VIEW_BUG_LATE_REOPENS,     /* a late record opens its window again */
    CNK_VIEW_BUG_NO_CLOCK,         /* windows close by the records' times alone */
    CNK_VIEW_BUG_FIRST_IS_CUT,     /* a checkpoint forgets the records of open windows */
    CNK_VIEW_BUG_NO_COMPARE,       /* rows are appended wherever the log ends */
    CNK_VIEW_BUG_LATE_UNLISTED,    /* a checkpoint lacks the late offsets */
    CNK_VIEW_BUG_AHEAD_COUNTS,     /* a single record that is ahead of the clock moves its partition's time */
    CNK_VIEW_BUG_IDLE_AT_ONCE,     /* idle partitions close a window whose records are still arriving */
    CNK_VIEW_BUG_CLOSED_FORGOTTEN, /* a definition with other windows begins before the last closed one */
    CNK_VIEW_BUG_SPOOL_UNSORTED    /* a hopping window gets its spooled records by their times */
};
extern enum cnk_view_bug cnk_view_bug;
#define VIEW_BUG(b) (cnk_view_bug == CNK_VIEW_BUG_##b)
#else
#define VIEW_BUG(b) 0
#endif

#endif
