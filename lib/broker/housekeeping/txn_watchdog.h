/* Measures how long an open transaction blocks readers. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_TXN_WATCHDOG_H
#define CNK_HOUSEKEEPING_TXN_WATCHDOG_H

#include "broker/shard/shard.h"

/* Notes since when the oldest open transaction has held readers back. Call it when the high watermark moves. */
void cnk_housekeeping_watchdog_moved(cnk_partition *p);
/* Raises a problem for each topic in which a transaction holds readers back beyond the longest timeout. On shard 0. */
void cnk_housekeeping_watchdog_survey(cnk_shard *first);

#endif
