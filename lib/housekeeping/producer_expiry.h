/* Forgets idle producers. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_PRODUCER_EXPIRY_H
#define CNK_HOUSEKEEPING_PRODUCER_EXPIRY_H

#include "shard/shard.h"

void cnk_expiry_watch(cnk_shard *shard); /* there may be producers */
void cnk_expiry_led(cnk_partition *p);   /* it leads now */

#endif
