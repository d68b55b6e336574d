/* The module's parts of a shard and of a partition, and the turns of conversions. For the shard's thread. */
#ifndef CNK_REQUEST_REQUEST_H
#define CNK_REQUEST_REQUEST_H

#include "broker/shard/shard.h"

#define CNK_PRODUCE_DECOMPRESSED_MAX (UINT64_C(256) << 20) /* bound on opening one batch */

/* Makes shard->request, which cnk_free frees. Returns 0 or ENOMEM. */
int cnk_request_open(cnk_shard *shard);
/* Frees the shard's codecs and its pool for cold reads, also after an open that has failed. */
void cnk_request_close(cnk_shard *shard);
/* Fills in the module's figures. Any thread. */
void cnk_request_stats(const cnk_shard *shard, cnk_shard_stats *ret_stats);

extern const size_t cnk_request_partition_bytes; /* of p->request */
/* Initializes p->request, which is zeroed, and the partition's wait lists. */
void cnk_request_partition_init(cnk_partition *p);
/* Asserts that no request waits for the partition. */
void cnk_request_check_no_waiters(const cnk_partition *p);

typedef struct cnk_turn { /* a conversion's job, that is submitted in its turn */
    chronik_job job;
    cnk_list node; /* in the shard's waiting conversions, until then */
} cnk_turn;
/* Submits the job, as soon as fewer than CNK_CONVERSIONS_MAX run. */
void cnk_turn_take(cnk_shard *shard, cnk_turn *turn);
/* Gives the turn to the next job. Call it from the job's `done`. */
void cnk_turn_end(cnk_shard *shard);

#endif
