/* The ages of jobs on the library's own lanes. A job's age is the time since its step began, or last showed progress. */
#ifndef CNK_IO_STALLS_H
#define CNK_IO_STALLS_H

#include <stdbool.h>

#include <chronik/io.h>

/* Sets the age of the calling thread's job to 0. A step that may rightly take long calls it as it goes. Any thread. */
void cnk_job_progress(void);
/* Sets whether the calling thread's job has an age for the rest of its step, and returns the setting before. A step that computes
 * for minutes turns it off, and on around its calls of the disk. Any thread. */
bool cnk_job_watch(bool is_watched);
/* Returns the age of a lane's oldest job, counted from the first call that saw it; 0 for a host's lanes. The time between two calls
 * counts up to `gap_ns`, since a paused process knows nothing about its disk. Any thread. */
uint64_t cnk_jobs_oldest_ns(const chronik_io *io, unsigned lane, uint64_t gap_ns);

#endif
