/* The trip of a call to its coordinator's shard and back. Every operation that calls a coordinator has one as a member.
 * coordinators.c carries it out. */
#ifndef CNK_REQUEST_OP_COORDINATORS_H
#define CNK_REQUEST_OP_COORDINATORS_H

#include "broker/shard/context.h"

/* Who waits for an answer of the coordinator of transactions (txn_verify.c). On the partition's shard. */
#define CNK_CLAIM_ANEW 1 /* the answer was about another epoch */
typedef struct cnk_claimant {
    cnk_list node;
    int16_t epoch;
    void (*run)(struct cnk_claimant *claimant, int code); /* 0: the transaction includes the partition */
} cnk_claimant;

typedef struct cnk_claim {
    cnk_text transactional_id; /* p NULL: none */
    int64_t producer_id;
    int16_t producer_epoch;
    bool add; /* it shall include the partition from now on; else only whether it does */
} cnk_claim;

struct cnk_partition;
typedef struct cnk_coordinator_trip cnk_coordinator_trip;
struct cnk_coordinator_trip {
    cnk_coord_call *call; /* its done, arg and arena are the trip's */
    /* On the coordinator's shard: is the call refused for what its caller's shard has not heard yet? NULL: never. */
    bool (*outdated)(const cnk_shard *owner, const cnk_coordinator_trip *trip);
    void (*over)(cnk_coordinator_trip *trip); /* on the caller's shard */
    /* On the coordinator's shard, before the call: cnk_request_coordinator_go_on follows, perhaps from inside. NULL: nothing is. */
    void (*first)(struct cnk_partition *p, cnk_coordinator_trip *trip);
    cnk_claimant *claimant; /* in which `first` waits; a cancel ends that wait. NULL: none */
    /* coordinators.c's */
    chronik_post post, cancel_post;
    cnk_list node; /* in home->request->coordinators.calls */
    cnk_shard *home;
    uint64_t stream;
    int32_t partition;
    bool back, canceling;
    bool canceled; /* the coordinator's shard has been told */
};

#endif
