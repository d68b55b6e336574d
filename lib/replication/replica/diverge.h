/* Notices logs that have diverged. README.md has the rules. */
#ifndef CNK_REPLICA_DIVERGE_H
#define CNK_REPLICA_DIVERGE_H

#include "replication/replica/replica.h"

typedef struct cnk_divergence {
    uint64_t leader; /* the member that is ignored in `term`; 0: none */
    uint32_t term;
    uint32_t tick;   /* of its last heartbeat */
    uint16_t beats;  /* ticks in which one came; UINT16_MAX once they were enough */
    bool voter_told; /* a voter's log differs, and that has been reported */
} cnk_divergence;

typedef enum cnk_diverge_action {
    CNK_DIVERGE_TAKE,     /* Raft's core gets the message */
    CNK_DIVERGE_DISCOUNT, /* the same, but its sender must not count for a majority */
    CNK_DIVERGE_IGNORE,   /* it does not; nor with the next two */
    CNK_DIVERGE_TRUNCATE, /* the entries after *ret_kept differ from the leader's, and are not committed here */
    CNK_DIVERGE_OUTVOTED  /* committed entries differ, and the sender keeps a majority */
} cnk_diverge_action;

cnk_diverge_action cnk_diverge_check(cnk_replica *replica, const chronik_raft_message *message, uint64_t *ret_kept);
/* The leader's message contradicts committed entries. Reports that, and ignores the leader for the rest of its term. */
void cnk_diverge_found(cnk_replica *replica, const chronik_raft_message *message);

#endif
