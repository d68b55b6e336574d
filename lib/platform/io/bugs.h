/* Bugs that a test can put back into the loop's inline jobs, to see that the simulation finds them. */
#ifndef CNK_IO_BUGS_H
#define CNK_IO_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_io_bug {
    CNK_IO_BUG_NONE,
    CNK_IO_BUG_JOB_DROPPED,      /* a job that the stand-in has cut short never reaches its lane */
    CNK_IO_BUG_REPORT_UNHEARD,   /* the loop sleeps after a job, although the job's report has sent no wake-up */
    CNK_IO_BUG_STANDIN_KEEPS_JOB /* the stand-in keeps a job for the loop, and so ends its own run */
};
extern enum cnk_io_bug cnk_io_bug;
#define IO_BUG(b) (cnk_io_bug == CNK_IO_BUG_##b)
#else
#define IO_BUG(b) 0
#endif

#endif
