/* Lets one of two voters go on when the other is gone for good. For shard 0's thread. */
#ifndef CNK_BROKER_PAIRS_H
#define CNK_BROKER_PAIRS_H

#include "broker/others.h"

void cnk_pairs_look(cnk_nodes *nodes);

#endif
