/* Mistakes that sim_view puts back, to show that it finds them. */
#ifndef CNK_VIEW_BUGS_H
#define CNK_VIEW_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_view_bug {
    CNK_VIEW_BUG_NONE,
    CNK_VIEW_BUG_GROUP_ONLY,   /* the checkpoint of the last batch is ignored */
    CNK_VIEW_BUG_LATE_REOPENS, /* a late record opens its window again */
    CNK_VIEW_BUG_NO_CLOCK,     /* windows close by the records' times alone */
    CNK_VIEW_BUG_FIRST_IS_CUT, /* a checkpoint forgets the records of open windows */
    CNK_VIEW_BUG_NO_COMPARE,   /* rows are appended wherever the log ends */
    CNK_VIEW_BUG_LATE_UNLISTED /* a checkpoint lacks the late offsets */
};
extern enum cnk_view_bug cnk_view_bug;
#define VIEW_BUG(b) (cnk_view_bug == CNK_VIEW_BUG_##b)
#else
#define VIEW_BUG(b) 0
#endif

#endif
