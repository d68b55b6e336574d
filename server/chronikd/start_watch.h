/* Reports a start that makes no progress. The node cannot, since its own threads wait for the disk then. */
#ifndef CHRONIKD_START_WATCH_H
#define CHRONIKD_START_WATCH_H

/* Starts a thread that calls `warn` after ten seconds without progress. It borrows `data_dir` until the end. */
void start_watch_begin(const char *data_dir, void (*warn)(const char *text));
/* Notes progress. */
void start_watch_progress(void);
/* Ends the thread, if it runs. */
void start_watch_end(void);

#endif
