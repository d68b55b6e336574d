/* Measures how long an open transaction blocks readers. For the shard's thread. */
#ifndef CNK_BROKER_HELD_H
#define CNK_BROKER_HELD_H

#include "broker/internal.h"

void cnk_held_moved(cnk_partition *p); /* the high watermark has */
void cnk_held_check(cnk_partition *p); /* now and then */

#endif
