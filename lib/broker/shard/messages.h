/* Sends signals between the shards of a cluster's node. op_shard.h has the tours. */
#ifndef CNK_SHARD_MESSAGES_H
#define CNK_SHARD_MESSAGES_H

#include "broker/shard/shard.h"

/* A signal has no data, and needs no memory. Equal ones that wait count as one. A stopping shard ignores them. */
typedef enum cnk_signal {
    CNK_SIGNAL_BULLETIN = 1,   /* to shard 0: a bulletin or a report is due (controller/bulletin.h) */
    CNK_SIGNAL_LED = 2,        /* to shard 0: a partition of a new topic has a leader */
    CNK_SIGNAL_READ_INDEX = 4, /* to shard 0: a shard waits for current metadata */
    CNK_SIGNAL_LEADERS = 8,    /* a partition has a new leader */
    CNK_SIGNAL_HAND_OVER = 16  /* the node is about to stop */
} cnk_signal;

/* Sends a signal to a shard. It never fails. Any thread. */
void cnk_shard_signal(cnk_shard *to, cnk_signal signal);
/* Sends a signal to all shards but `from`. */
void cnk_shard_signal_others(const cnk_shard *from, cnk_signal signal);

#endif
