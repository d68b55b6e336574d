/* The module's state in a partition. For the shard's thread. */
#ifndef CNK_CONTROLLER_STATE_H
#define CNK_CONTROLLER_STATE_H

#include "broker/shard/shard.h"

typedef struct cnk_controller_partition {
    cnk_partition *partition;
    cnk_list rounds_node; /* in a list of the shard's rounds */
    uint64_t copy_bytes;  /* of the snapshot that it waits for; 0: small, or not known */
    uint64_t backup_due;  /* on the leader: the try of a backup that a former member waits for; 0: none */
    uint64_t overtaken;   /* on the leader: the query replica whose copy compaction has not waited for; 0: none */
    int32_t renew_from;   /* while it is RENEWING: the node that has asked for the copy; -1: the copy has begun */
    bool was_lost;        /* its only replica was missing when the node halted (halt.c) */
    bool unwanted;        /* the metadata gives it to other nodes (reassignment.c) */
    struct {
        uint64_t shared; /* the leader has said that all members have the entries up to here */
        uint32_t round;  /* when it was asked last */
    } refill;
} cnk_controller_partition;

#endif
