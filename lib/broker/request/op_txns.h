/* Calls to the coordinators of transactions. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_TXNS_H
#define CNK_REQUEST_OP_TXNS_H

#include "broker/coord/txn_request.h"
#include "broker/request/op_coordinators.h"
#include "broker/request/op_producer_ids.h"

/* One request for one transactional id, at its coordinator: the partition of __transaction_state that the id hashes to. */
typedef struct cnk_txn_call cnk_txn_call;
struct cnk_txn_call {
    /* asked */
    const cnk_context *context;
    cnk_txn_request
        call; /* `error` and what else is answered stand there, too. Its done, arg and arena are the broker's */
    int32_t partition; /* of the topic, for what asks a partition rather than an id; -1: the id's */
    void (*done)(cnk_txn_call *op);
    void *arg;
    /* answered */
    int32_t node; /* with `anywhere`: the node that was asked last; -1: none */
    /* the broker's */
    struct cnk_forward *forward; /* NULL: the call is not at another node */
    cnk_coordinator_trip trip;
    cnk_init_producer ids; /* a new producer id, where the coordinator needs one */
    cnk_shard *shard;
};

/* Sends a call to the transactional id's coordinator. The call gets ENOTCOORDINATOR where there is no such topic, or
 * the partition is not led here. The first INIT of all brings transactions into force, and gets ECOORDINATORLOADING
 * until they are. */
int cnk_broker_txn(cnk_shard *shard, cnk_txn_call *op);
/* Cancels the call, on this node or another; `done` still follows. */
void cnk_broker_txn_cancel(cnk_txn_call *op);
/* Gives the answer's memory back. Once, after CNK_DONE or `done`. */
void cnk_broker_txn_end(cnk_txn_call *op);
/* Brings transactions into force ahead of their use, so that the first INIT need not wait. */
void cnk_broker_txn_expected(cnk_shard *shard);
/* Returns the number of partitions of __transaction_state, or 0 if it does not exist yet. */
int32_t cnk_broker_txn_partitions(cnk_shard *shard);

/* Markers that an administrator, or another node's coordinator, has partitions write. */
typedef struct cnk_write_marker cnk_write_marker;
struct cnk_write_marker {
    /* asked; kept by the caller until it is over */
    cnk_marker marker;
    const cnk_txn_partition *partitions;
    size_t count;
    /* answered: 0, or EUNKNOWNTOPIC, EPRODUCEREPOCH, ETXNCOORDINATOR, … */
    int *errors;
    void (*done)(cnk_write_marker *op);
    void *arg;
    struct cnk_coord_marks *marks; /* the broker's */
};

/* Writes the marker to each partition. Returns CNK_PENDING, ESHUTDOWN or ENOMEM. A marker is tried again for as long as
 * it takes, also after the cancel. */
int cnk_broker_write_marker(cnk_shard *shard, cnk_write_marker *op);
/* Ends the wait, with ECANCELED for each partition. The markers are written all the same. */
void cnk_broker_write_marker_cancel(cnk_write_marker *op);

#endif
