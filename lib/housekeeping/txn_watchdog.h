/* Measures how long an open transaction blocks readers. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_TXN_WATCHDOG_H
#define CNK_HOUSEKEEPING_TXN_WATCHDOG_H

#include "shard/shard.h"

void cnk_housekeeping_watchdog_moved(cnk_partition *p); /* the high watermark has */
void cnk_housekeeping_watchdog_check(cnk_partition *p); /* now and then */

#endif
