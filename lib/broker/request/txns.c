/* Calls for transactional ids. Where the coordinator needs a new producer id, the caller's shard gets one, and asks again with it.
 *
 * Owner of an operation: the caller's shard. */
#include "broker/request/coordinators.h"
#include "broker/request/forward_txns.h"
#include "broker/request/op_producer_ids.h"
#include "broker/request/op_txns.h"
#include "broker/shard/features.h"
#include "broker/shard/holder.h"

static void over(cnk_coordinator_trip *trip);
static void id_given(cnk_init_producer *ids);

static void ask(cnk_txn_call *op) {
    op->trip.call = &op->call.head;
    op->trip.over = over;
    op->call.ret_needs_id = false;
    op->call.until_ns = 0;
    cnk_list_init(&op->call.held);
}

int cnk_broker_txn(cnk_shard *shard, cnk_txn_call *op) {
    if (op->call.head.kind == CNK_TXN_INIT) op->call.head.holder = cnk_holder_of(op->context);
    cnk_coord_call *head = &op->call.head;
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    op->shard = shard;
    op->node = -1;
    op->forward = NULL;
    op->call.spare_id = -1;
    head->while_loading = CHRONIK_ECOORDINATORLOADING;
    head->current = shard->broker->nodes && head->kind != CNK_TXN_LIST;
    cnk_list_init(&op->ids.node);
    ask(op);
    const bool found = cnk_request_coordinator_find(shard, CNK_COORD_TXN_TOPIC, op->partition, &op->trip);
    if (found && cnk_request_forwards(shard, op->context)) return cnk_request_forward_txn(shard, op);
    if (found && head->kind == CNK_TXN_INIT && !cnk_shard_feature_ready(shard, CNK_FEATURE_TRANSACTIONS)) {
        head->error = CHRONIK_ECOORDINATORLOADING;
        return CNK_DONE;
    }
    if (!found) return CNK_DONE;
    cnk_request_coordinator_ask(&op->trip);
    return CNK_PENDING;
}

void cnk_broker_txn_cancel(cnk_txn_call *op) {
    if (op->forward)
        cnk_request_forward_cancel(op->forward);
    else if (cnk_list_linked(&op->ids.node))
        cnk_broker_init_producer_cancel(&op->ids);
    else
        cnk_request_coordinator_cancel(&op->trip);
}

void cnk_broker_txn_end(cnk_txn_call *op) { cnk_arena_free(&op->call.head.arena); }

void cnk_broker_txn_expected(cnk_shard *shard) { (void)cnk_shard_feature_ready(shard, CNK_FEATURE_TRANSACTIONS); }

int32_t cnk_broker_txn_partitions(cnk_shard *shard) {
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(shard->image, CNK_COORD_TXN_TOPIC, sizeof CNK_COORD_TXN_TOPIC - 1);
    return topic ? topic->partition_count : 0;
}

static void over(cnk_coordinator_trip *trip) {
    cnk_txn_call *op = CNK_CONTAINER(trip, cnk_txn_call, trip);
    if (op->call.head.error != 0 || !op->call.ret_needs_id) {
        op->done(op);
        return;
    }
    op->ids = (cnk_init_producer){.context = op->context, .producer_id = -1, .producer_epoch = -1, .done = id_given};
    const int rc = cnk_broker_init_producer(op->shard, &op->ids);
    if (rc < 0) op->ids.error = rc;
    if (rc != CNK_PENDING) id_given(&op->ids);
}

static void id_given(cnk_init_producer *ids) {
    cnk_txn_call *op = CNK_CONTAINER(ids, cnk_txn_call, ids);
    cnk_coord_call *head = &op->call.head;
    op->call.spare_id = ids->ret_producer_id;
    head->error = ids->error;
    if (ids->error == 0) {
        ask(op);
        cnk_arena_free(&head->arena);
        if (cnk_request_coordinator_find(op->shard, CNK_COORD_TXN_TOPIC, op->partition, &op->trip)) {
            cnk_request_coordinator_ask(&op->trip);
            return;
        }
    }
    op->done(op);
}
