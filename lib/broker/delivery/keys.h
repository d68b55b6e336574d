/* Lists, retries and skips the keys of an ordered queue (J18). For the partition's shard. */
#ifndef CNK_DELIVERY_KEYS_H
#define CNK_DELIVERY_KEYS_H

#include "broker/delivery/call.h"

/* Takes the next step of the operation's `keys`, in a queue that is ready. Returns the list in which the part must wait, or NULL. */
cnk_list *cnk_delivery_keys_turn(cnk_delivery_part *part);
/* Lets the keys go on whose stopped jobs a trim or retention has deleted. Nothing could retry these (J23). */
void cnk_delivery_keys_skip_deleted(cnk_share_queue *q);
/* Frees the keys of an answer. Any thread. */
void cnk_delivery_keys_free(cnk_share_part *part);

#endif
