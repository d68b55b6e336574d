/* A group's lag in time, its gaps, and its cause. */
#ifndef CTL_LAG_H
#define CTL_LAG_H

#include "admin.h"
#include "platform/base/lag.h"

/* Sets `answer` of each spot to the age of the record at `at`, in milliseconds. 0: none waits; -1: unknown. The spots need their ends. */
void ctl_lag_find_ages(const ctl_spots *own);
/* Returns the lag of a spot with its ends. A partition that is gone has none. */
cnk_lag ctl_lag_of(const ctl_spot *spot);
/* Says on standard error how much of the lag is deleted, and how much a recovery has skipped. The latter needs READ on the topics. */
void ctl_lag_note_parts(const char *group, const ctl_spots *own);
const char *ctl_lag_cause(const ctl *c,
                          const char *group); /* the sentences of chronikd's page; NULL: it does not tell */

#endif
