/* Calls to the coordinators of consumer groups. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_GROUPS_H
#define CNK_REQUEST_OP_GROUPS_H

#include "broker/coord/group_request.h"
#include "broker/request/op_coordinators.h"

/* ---- groups ----------------------------------------------------------------------------------------------------- */

/* One request for one group, at its coordinator: the partition of __consumer_offsets that the group's id hashes to. */
typedef struct cnk_group_call cnk_group_call;
struct cnk_group_call {
    /* asked */
    const cnk_context *context;
    cnk_group_request
        call;          /* what it asks; `error` and what else is answered stand there, too. Its done, arg and arena are
                            the broker's */
    cnk_claim claim;   /* OFFSET_COMMIT with a transaction, which has to include the group's partition */
    int32_t partition; /* of the topic, for what asks a partition rather than a group; -1: the group's */
    bool by_owner;     /* it may change a reserved group; other calls that try get EGROUPAUTH */
    void (*done)(cnk_group_call *op);
    void *arg;
    /* answered */
    int32_t node; /* with `anywhere`: the node that was asked last; -1: none */
    /* the broker's */
    struct cnk_forward *forward; /* NULL: the call is not at another node */
    cnk_coordinator_trip trip;
    cnk_claimant claimant;
    uint64_t image_version; /* of the image that its topics' ids are from */
};

/* Returns whether the call's type of group is switched off, and then gives the call that error. */
bool cnk_broker_group_refuse_type(const cnk_shard *shard, cnk_group_request *call);
/* Sends a call to the group's coordinator. The call gets ENOTCOORDINATOR where there is no such topic, or the partition
 * is not led here. OFFSET_FETCH: topics that are asked for without their ids are those that have the names now, and so
 * are all of a group's; the ids are filled in. */
int cnk_broker_group(cnk_shard *shard, cnk_group_call *op);
/* Cancels the call, on this node or another; `done` still follows. */
void cnk_broker_group_cancel(cnk_group_call *op);
/* Gives the answer's memory back. Once, after CNK_DONE or `done`. */
void cnk_broker_group_end(cnk_group_call *op);
/* Returns the number of partitions of __consumer_offsets, or 0 if it does not exist yet. */
int32_t cnk_broker_group_partitions(cnk_shard *shard);

#endif
