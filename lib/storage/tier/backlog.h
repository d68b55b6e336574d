/* Each start leaves a file of the WAL, and a short run ends before it is converted, or before small packs are merged. So a start
 * that finds many of them works them off first. The home port's thread. */
#ifndef CNK_TIER_BACKLOG_H
#define CNK_TIER_BACKLOG_H

#include "storage/tier/tier.h"

/* Returns true if there is such a backlog, and then lets small files share their packs. Call it before cnk_tier_start. */
bool cnk_tier_backlog_take(cnk_tier *t);
/* Returns true while files are being converted, merged or freed; false also if that has failed. */
bool cnk_tier_backlog_lasts(cnk_tier *t);

#endif
