/* The status of a copy beyond its state: its losses, and the checks that were not possible (L21). The partition's shard. */
#ifndef CNK_LINK_FOLLOW_STATUS_H
#define CNK_LINK_FOLLOW_STATUS_H

#include "links/link/follow_queue.h"

/* Completes a follower's row. It writes the warnings of a following partition into the worker's reason. */
void cnk_follow_status_describe(const cnk_link_worker *worker, cnk_link_row *row);

#endif
