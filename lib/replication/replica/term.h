/* Moves a running group to a later term. Owner: the shard's thread. */
#ifndef CNK_REPLICA_TERM_H
#define CNK_REPLICA_TERM_H

#include "replication/replica/replica.h"

/* Raises the term of a replica that has started to the floor, if it is lower. The group then elects a leader above the
 * floor; a sole voter does so at once. After EAGAIN, ENOSPC or ENOMEM, call cnk_replica_start and this again. */
int cnk_replica_raise_term(cnk_replica *replica, uint32_t term_floor);

#endif
