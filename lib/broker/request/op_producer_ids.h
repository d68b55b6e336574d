/* Gives out producer ids, from blocks that are committed first. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_PRODUCER_IDS_H
#define CNK_REQUEST_OP_PRODUCER_IDS_H

#include "broker/shard/context.h"

typedef struct cnk_init_producer cnk_init_producer;
struct cnk_init_producer {
    const cnk_context *context;
    cnk_text transactional_id; /* not null: ETXNIDAUTH, since cnk_broker_txn serves transactional producers */
    int64_t producer_id;       /* KIP-360: what the client has; -1: none */
    int16_t producer_epoch;
    void (*done)(cnk_init_producer *op);
    void *arg;
    int error;
    int64_t ret_producer_id;
    int16_t ret_producer_epoch;
    /* the broker's */
    cnk_list node;
    cnk_shard *shard;
};

/* Gives an idempotent producer an id. Ids come from durable blocks (CNK_META_PRODUCER_BLOCK) that each shard holds:
 * mostly done at once. */
int cnk_broker_init_producer(cnk_shard *shard, cnk_init_producer *op);
/* Ends a wait for ids with ECANCELED, and calls `done` from inside. */
void cnk_broker_init_producer_cancel(cnk_init_producer *op);

#endif
