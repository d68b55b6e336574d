/* Locks the heads of an ordered queue's keys for a fetch (J11 to J13). For the partition's shard. */
#ifndef CNK_DELIVERY_HEADS_H
#define CNK_DELIVERY_HEADS_H

#include "broker/delivery/call.h"

/* Counts the part's holder among those that share the keys. */
void cnk_delivery_heads_note_fetch(const cnk_delivery_part *part);
/* Fills the part's answer as cnk_delivery_acquire does, with at most one job of each key. */
void cnk_delivery_acquire_heads(cnk_delivery_part *part);

#endif
