/* A group's lag in time, and its cause. */
#ifndef CTL_LAG_H
#define CTL_LAG_H

#include "admin.h"

/* Sets `answer` of each spot to the age of the record at `at`, in milliseconds. 0: none waits; -1: unknown. The spots need their ends. */
void ctl_lag_find_ages(const ctl_spots *own);
const char *ctl_lag_cause(const ctl *c,
                          const char *group); /* the sentences of chronikd's page; NULL: it does not tell */

#endif
