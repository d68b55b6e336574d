/* A notice is a heartbeat that only tells a follower of a commit. It needs no answer. It waits a moment, since the next APPEND says the same. */
#ifndef CNK_REPLICA_NOTICES_H
#define CNK_REPLICA_NOTICES_H

#include "replication/replica/replica.h"

enum { CNK_NOTICE_FLAG = 128 }; /* in a HEARTBEAT's flags; Raft's core ignores it */

typedef struct cnk_notices {
    struct cnk_notice *first;
    uint8_t prompt; /* acknowledgements until notices may wait again */
    bool heard;     /* the last message that arrived was a notice */
} cnk_notices;

/* Sends a heartbeat of the core as a notice: now, later, or never if another message makes it needless. */
void cnk_replica_notice_send(cnk_replica *replica, const chronik_raft_message *heartbeat, uint64_t lsn);
/* Sends the notices that wait for this member. The caller has a message for it, so they cost no frame of their own. */
void cnk_replica_notices_flush(cnk_replica_shard *shard, uint64_t member);
/* Sees every message that leaves. Returns false if it is needless: it answers a notice, and has no news. */
bool cnk_replica_notices_pass(cnk_replica *replica, chronik_raft_message *message);
/* Sees every message that arrives. */
void cnk_replica_notices_heard(cnk_replica *replica, const chronik_raft_message *message);
/* Drops the replica's waiting notices. */
void cnk_replica_notices_drop(cnk_replica *replica);
/* Frees the shard's timer and queues, after all notices are dropped. */
void cnk_replica_notices_close(cnk_replica_shard *shard);

#endif
