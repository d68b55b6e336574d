/* A notice is a heartbeat that only tells a follower of a commit. It waits a moment, since the next APPEND says the same. */
#ifndef CNK_REPLICA_NOTICES_H
#define CNK_REPLICA_NOTICES_H

#include "replica/replica.h"

typedef struct cnk_notices {
    cnk_list node; /* in shard->notices while some wait */
    struct cnk_notice *first;
    uint8_t prompt; /* acknowledgements until notices may wait again */
} cnk_notices;

/* True: the notice is sent later, unless another message makes it needless. */
bool cnk_replica_notice_delay(cnk_replica *replica, const chronik_raft_message *notice);
/* For every message that leaves, and every one that arrives. */
void cnk_replica_notices_sending(cnk_replica *replica, chronik_raft_message *message);
void cnk_replica_notices_heard(cnk_replica *replica, const chronik_raft_message *message);
void cnk_replica_notices_drop(cnk_replica *replica);

#endif
