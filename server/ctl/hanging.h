/* Transactions as their partitions know them (KIP-664). txn.c compares them with the coordinators' lists. */
#ifndef CTL_HANGING_H
#define CTL_HANGING_H

#include "admin.h"

typedef struct ctl_open_txn { /* a transaction in one partition */
    const char *topic;
    int32_t partition, leader, epoch, coordinator_epoch;
    int64_t producer, first_offset;
} ctl_open_txn;

typedef struct ctl_open_txns {
    ctl_open_txn *at; /* by producer, topic and partition; the caller frees it */
    int count;
} ctl_open_txns;

/* Asks the nodes for the open transactions of the partitions that they lead. Partitions that give an error are left out. */
ctl_open_txns ctl_open_txns_find(const ctl_topics *cluster);
/* Whether the list has the same transaction in the same partition. */
bool ctl_open_txns_have(const ctl_open_txns *list, const ctl_open_txn *t);
/* Aborts the transaction in its partition, without its coordinator. Returns Kafka's error code. */
int ctl_open_txn_abort(const ctl_open_txn *t);

#endif
