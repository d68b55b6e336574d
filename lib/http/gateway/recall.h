/* Asks all partitions of a topic what an idempotency key has stored, and stores nothing (N14). The call's shard. */
#ifndef CNK_GATEWAY_RECALL_H
#define CNK_GATEWAY_RECALL_H

#include "http/gateway/append.h"

typedef struct cnk_gateway_recall { /* zeroed at first */
    /* asked */
    const char *topic;
    size_t partition_count;
    uint64_t key, deadline_ns;
    uint16_t tag;
    /* answered; in the call's arena */
    cnk_gateway_outcome **batches; /* a list for each partition, without records */
    uint64_t count;                /* of the records in all lists */
    bool has_other_tag;
    /* recall.c's */
    cnk_service_step *next;
    cnk_gateway_outcome ***ends; /* of the lists */
    uint64_t round;
    cnk_produce produce;
    cnk_writer batch;
} cnk_gateway_recall;

/* Derives the key of a partition's batch with this number, from 0. Returns 0 or ENOMEM. */
int cnk_gateway_key_of_round(uint64_t key, uint64_t round, uint64_t *ret_key);
/* Runs on the call's task, and then `next`, never from inside. With an error in the task, the lists may lack batches. */
void cnk_gateway_recall_run(cnk_gateway_call *call, cnk_gateway_recall *recall, cnk_service_step *next);

#endif
