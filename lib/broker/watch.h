/* The events that fire watches. For the shard's thread. */
#ifndef CNK_BROKER_WATCH_H
#define CNK_BROKER_WATCH_H

#include "broker/internal.h"

void cnk_watch_moved(cnk_partition *p);
void cnk_watch_flush(cnk_shard *shard);

#endif
