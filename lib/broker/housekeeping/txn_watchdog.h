/* Measures how long an open transaction blocks readers. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_TXN_WATCHDOG_H
#define CNK_HOUSEKEEPING_TXN_WATCHDOG_H

#include "broker/shard/shard.h"

/* Notes since when the oldest open transaction has held readers back. Call it when the high watermark moves. */
void cnk_housekeeping_watchdog_moved(cnk_partition *p);
/* Warns, once for each transaction, if it holds readers back well beyond the longest timeout. Call it periodically. */
void cnk_housekeeping_watchdog_check(cnk_partition *p);

#endif
