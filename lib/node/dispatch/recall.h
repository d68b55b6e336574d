/* Asks the partitions of a topic what an idempotency key has stored, and stores nothing (N14). The call's shard. */
#ifndef CNK_DISPATCH_RECALL_H
#define CNK_DISPATCH_RECALL_H

#include "node/dispatch/append.h"

typedef struct cnk_api_recall { /* zeroed at first */
    /* asked */
    const char *topic;
    size_t partition_count;
    uint64_t key, deadline_ns;
    uint16_t tag;
    const bool *only; /* for each partition, whether it is asked; NULL: all are */
    /* answered; in the call's arena */
    cnk_api_outcome **batches; /* a list for each partition, without records */
    uint64_t count;            /* of the records in all lists */
    bool has_other_tag;
    /* recall.c's */
    cnk_service_step *next;
    cnk_api_outcome ***ends; /* of the lists */
    uint64_t round;
    cnk_produce produce;
    cnk_writer batch;
} cnk_api_recall;

/* Derives the key of a partition's batch with this number, from 0. Returns 0 or ENOMEM. */
int cnk_api_key_of_round(uint64_t key, uint64_t round, uint64_t *ret_key);
/* Runs on the call's task, and then `next`, never from inside. With an error in the task, the lists may lack batches. */
void cnk_api_recall_run(cnk_api_call *call, cnk_api_recall *recall, cnk_service_step *next);

#endif
