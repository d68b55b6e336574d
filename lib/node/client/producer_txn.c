/* A producer's calls to coordinators.
 *
 *   start:   the coordinators' topics ─► InitProducerId ─► read the position ─► rewind the consumer
 *   commit:  the consumer's offsets ─► the position ─► EndTxn ─► wait for the markers
 *   abort:   EndTxn ─► wait for the markers ─► rewind the consumer
 *
 * The position is an offset of partition 0 of __consumer_offsets itself, since offsets are deleted with their topic.
 *
 * Owner: the producer's shard. */

#include <stdio.h>

#include "broker/coord/txn_local.h"
#include "node/client/consumer_parts.h"
#include "node/client/producer_queue.h"
#include "platform/base/error.h"
#include "replication/meta/deleted.h"

static producer_step read_position, store_offsets, store_position, end_txn, await_markers;

/* ---- operations ---------------------------------------------------------------------------------------------------- */

static void ask_txn(chronik_producer *p, cnk_txn_kind kind, producer_step *next) {
    const bool local = kind == CNK_TXN_INIT && !cnk_broker_cluster(p->rt->broker);
    p->txn = (cnk_txn_call){.context = &cnk_client_producer_call(p)->context,
                            .call = {.head = {.kind = (int)kind, .key = p->id},
                                     .client_version = local ? CNK_TXN_INIT_LOCAL : CNK_TXN_VERSION_2,
                                     .producer_id = p->producer_id,
                                     .producer_epoch = p->epoch,
                                     .timeout_ms = p->timeout_ms,
                                     .commit = p->state == PRODUCER_COMMITTING},
                            .partition = -1};
    cnk_service_txn(&p->queue.task, &p->txn, cnk_client_producer_resume);
    cnk_client_producer_await(p, next);
}

static int txn_result(chronik_producer *p) {
    cnk_broker_txn_end(&p->txn);
    return p->txn.call.head.error;
}

static void ask_group(chronik_producer *p, const cnk_group_request *request, producer_step *next) {
    cnk_group_call *op = &p->offsets;
    *op = (cnk_group_call){
        .context = &cnk_client_producer_call(p)->context, .call = *request, .partition = -1, .by_owner = true};
    if (request->head.kind == CNK_GROUP_OFFSET_COMMIT) {
        op->claim = (cnk_claim){p->id, p->producer_id, p->epoch, .add = true};
        op->call.transactional = true;
        op->call.producer_id = p->producer_id;
        op->call.producer_epoch = p->epoch;
        cnk_client_producer_move(p, PRODUCER_OPEN);
    }
    cnk_service_group(&p->queue.task, op, cnk_client_producer_resume);
    cnk_client_producer_await(p, next);
}

static int group_result(chronik_producer *p) {
    const cnk_group_request *r = &p->offsets.call;
    int error = r->head.error;
    for (size_t i = 0; i < r->topic_count && !error; i++) error = r->topics[i].offsets[0].error;
    cnk_broker_group_end(&p->offsets);
    return error;
}

/* A deleted position is stored as "no offset", and expires at once. */
static void ask_position(chronik_producer *p, cnk_group_kind kind, int64_t position, producer_step *next) {
    p->position = (cnk_coord_offset){
        .offset = position < 0 ? -1 : position, .leader_epoch = -1, .timestamp_ms = -1, .metadata = {"", 0}};
    p->position_topic =
        (cnk_coord_topic){.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .offsets = &p->position, .offset_count = 1};
    const cnk_group_request request = {.head = {.kind = (int)kind, .key = cnk_text_of(p->group)},
                                       .member_id = {"", 0},
                                       .generation = -1,
                                       .topics = &p->position_topic,
                                       .topic_count = 1,
                                       .stable = true,
                                       .retention_ms = position < 0 ? 0 : INT64_MAX};
    ask_group(p, &request, next);
}

/* ---- answers ------------------------------------------------------------------------------------------------------- */

/* `node` was asked last; -1: none. A single node's coordinator can only wait for the disk. */
static const char *explain(const chronik_producer *p, int error, int32_t node, char why[CNK_FORWARD_WHY_BYTES]) {
    if (cnk_client_producer_retriable(error) && !cnk_broker_cluster(p->rt->broker))
        return "the coordinator cannot write. Check that the disk works and has room";
    return cnk_broker_forward_why(error == CHRONIK_ECANCELED ? CHRONIK_ETIMEDOUT : error, node, why);
}

static void succeed(chronik_producer *p, bool rewinds) {
    cnk_client_producer_move(p, PRODUCER_READY);
    p->sent = false;
    p->cause.code = 0;
    cnk_client_producer_sends_clear(p);
    if (rewinds && p->consumer) cnk_client_consumer_rewind(p->consumer, p);
    cnk_call_answer(cnk_client_producer_pop(p), 0, NULL);
}

/* Tries `step` again, or ends the call without a change of the state. */
static void retry_or_give_up(chronik_producer *p, int error, int32_t node, producer_step *step) {
    char room[CNK_FORWARD_WHY_BYTES], text[CNK_FORWARD_WHY_BYTES + 60];
    if (cnk_client_producer_retry(p, error, step)) return;
    const bool open = p->state == PRODUCER_COMMITTING;
    client_call *call = cnk_client_producer_pop(p);
    const char *why = explain(p, error, node, room);
    snprintf(text, sizeof text, "%s: %s",
             open ? "The outcome is open, so commit again" : "The call has timed out, so repeat it", why);
    if (p->queue.stopping)
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
    else if (open || cnk_client_producer_retriable(error))
        cnk_call_answer(call, CHRONIK_ETIMEDOUT, text);
    else if (error == CHRONIK_ETXNTIMEOUT)
        cnk_call_answer(call, error, "transaction.timeout.ms is above the node's transaction.max.timeout.ms");
    else
        cnk_call_answer(call, error, why);
}

/* ---- start --------------------------------------------------------------------------------------------------------- */

static void position_read(chronik_producer *p) {
    const int error = group_result(p);
    if (error) {
        retry_or_give_up(p, error, p->offsets.node, read_position);
        return;
    }
    cnk_client_producer_call(p)->event.a = p->position.offset;
    succeed(p, true);
}

static void read_position(chronik_producer *p) { ask_position(p, CNK_GROUP_OFFSET_FETCH, -1, position_read); }

static void initialised(chronik_producer *p) {
    const int error = txn_result(p);
    if (error) {
        retry_or_give_up(p, error, p->txn.node, cnk_client_producer_start);
        return;
    }
    p->producer_id = p->txn.call.ret_producer_id;
    p->epoch = p->txn.call.ret_producer_epoch;
    read_position(p);
}

/* A new coordinator needs a moment, too. */
static void created(chronik_producer *p) {
    const int error = p->create.topic.error;
    retry_or_give_up(p, error ? error : CHRONIK_ECOORDINATORLOADING, -1, cnk_client_producer_start);
}

void cnk_client_producer_start(chronik_producer *p) {
    cnk_shard *shard = p->shard->broker;
    cnk_client_producer_move(p, PRODUCER_NEW);
    p->cause.code = 0;
    p->producer_id = p->epoch = -1;
    cnk_broker_txn_expected(shard);
    if (cnk_broker_txn_partitions(shard) == 0)
        cnk_client_producer_create(p, CNK_COORD_TXN_TOPIC, CNK_FOR_INTERNAL, created);
    else if (cnk_broker_group_partitions(shard) == 0)
        cnk_client_producer_create(p, CNK_COORD_GROUPS_TOPIC, CNK_FOR_INTERNAL, created);
    else
        ask_txn(p, CNK_TXN_INIT, initialised);
}

/* ---- the end of a transaction -------------------------------------------------------------------------------------- */

/* The outcome is decided, so no error changes the answer. */
static void markers_written(chronik_producer *p) {
    const client_call *call = cnk_client_producer_call(p);
    if (cnk_client_producer_retry(p, txn_result(p), await_markers)) return;
    p->producer_id = call->u.txn.next_id;
    p->epoch = call->u.txn.next_epoch;
    succeed(p, p->state != PRODUCER_COMMITTING);
}

/* The coordinator holds a repeated EndTxn until the transaction is complete. */
static void await_markers(chronik_producer *p) { ask_txn(p, CNK_TXN_END, markers_written); }

static void ended(chronik_producer *p) {
    client_call *call = cnk_client_producer_call(p);
    const int error = txn_result(p);
    if (!error) {
        call->u.txn.next_id = p->txn.call.ret_producer_id;
        call->u.txn.next_epoch = p->txn.call.ret_producer_epoch;
        await_markers(p);
    } else if (error == CHRONIK_ETXNSTATE && p->state == PRODUCER_COMMITTING) { /* the coordinator has aborted it */
        cnk_client_producer_fail(p, "The commit", CHRONIK_EPRODUCEREPOCH, NULL);
        cnk_client_producer_refuse(p);
    } else if (error == CHRONIK_ETXNABORTABLE) {
        cnk_client_producer_fail(p, "The commit", CHRONIK_EUNKNOWNTOPIC, "a restore has replaced one of its topics");
        cnk_client_producer_refuse(p);
    } else if (error == CHRONIK_EPRODUCERFENCED || error == CHRONIK_EPRODUCERMAPPING) {
        cnk_client_producer_move(p, PRODUCER_NEW);
        cnk_error(&p->cause, error, 0, "%s. End this producer, or start it again to take the id back: %s",
                  error == CHRONIK_EPRODUCERFENCED ? "A newer producer has the id" : "The id has expired", p->id.p);
        cnk_client_producer_refuse(p);
    } else {
        retry_or_give_up(p, error, p->txn.node, end_txn);
    }
}

static void end_txn(chronik_producer *p) { ask_txn(p, CNK_TXN_END, ended); }

void cnk_client_producer_abort(chronik_producer *p) {
    if (p->state == PRODUCER_NEW || p->state == PRODUCER_COMMITTING) {
        cnk_client_producer_refuse(p);
    } else if (p->state == PRODUCER_READY) {
        succeed(p, true);
    } else {
        cnk_client_producer_fail(p, "The last abort", CHRONIK_ETIMEDOUT, NULL); /* until this one succeeds */
        end_txn(p);
    }
}

/* ---- commit -------------------------------------------------------------------------------------------------------- */

static void decide(chronik_producer *p) {
    if (p->state == PRODUCER_READY) { /* the transaction is empty */
        succeed(p, false);
        return;
    }
    const char *deleted = cnk_client_producer_deleted_topic(p);
    if (deleted) {
        char why[CNK_TOPIC_NAME_MAX + 80];
        snprintf(why, sizeof why, "records of the transaction were deleted with the topic %s", deleted);
        cnk_client_producer_fail(p, "The commit", CHRONIK_EUNKNOWNTOPIC, why);
        cnk_client_producer_refuse(p);
        return;
    }
    cnk_client_producer_move(p, PRODUCER_COMMITTING);
    end_txn(p);
}

static void stored(chronik_producer *p, const char *part, producer_step *again, producer_step *next) {
    char why[CNK_FORWARD_WHY_BYTES];
    const int error = group_result(p);
    if (!error) {
        next(p);
    } else if (!cnk_client_producer_retry(p, error, again)) {
        cnk_client_producer_fail(p, part, error, explain(p, error, p->offsets.node, why));
        cnk_client_producer_refuse(p);
    }
}

static void position_stored(chronik_producer *p) { stored(p, "Storing the position", store_position, decide); }

static void store_position(chronik_producer *p) {
    const int64_t position = cnk_client_producer_call(p)->u.txn.position;
    if (position == CHRONIK_POSITION_NONE)
        decide(p);
    else
        ask_position(p, CNK_GROUP_OFFSET_COMMIT, position, position_stored);
}

static void offsets_stored(chronik_producer *p) { stored(p, "Storing the offsets", store_offsets, store_position); }

/* Returns the name of a topic that the transaction has read, and that is deleted and can be restored; or NULL. */
static const char *restorable_topic(const chronik_producer *p, const client_call *call) {
    const cnk_coord_topic *read = call->u.txn.read;
    for (size_t i = 0; i < call->u.txn.read_count; i++)
        if (cnk_meta_deleted_by_id(cnk_shard_image(p->shard->broker), &read[i].id)) return read[i].name.p;
    return NULL;
}

/* A deleted topic takes no offsets. Results without them would be written again after its restore. */
static void store_offsets(chronik_producer *p) {
    client_call *call = cnk_client_producer_call(p);
    cnk_group_request *offsets = &call->u.txn.offsets;
    const char *deleted = p->state == PRODUCER_OPEN ? restorable_topic(p, call) : NULL;
    if (deleted) {
        char why[CNK_TOPIC_NAME_MAX + 80];
        snprintf(why, sizeof why, "the consumer has read the topic %s, which is deleted", deleted);
        cnk_client_producer_fail(p, "The commit", CHRONIK_EUNKNOWNTOPIC, why);
        cnk_client_producer_refuse(p);
        return;
    }

    cnk_client_commit_drop_deleted(call, offsets);
    if (offsets->topic_count == 0)
        store_position(p);
    else
        ask_group(p, offsets, offsets_stored);
}

void cnk_client_producer_commit(chronik_producer *p) {
    const client_call *call = cnk_client_producer_call(p);
    if (p->state == PRODUCER_COMMITTING) {
        end_txn(p);
        return;
    }
    if (call->u.txn.send_error) cnk_client_producer_fail(p, "A send", call->u.txn.send_error, NULL);
    if (call->u.txn.revoked)
        cnk_client_producer_fail(p, "The commit", CHRONIK_EREBALANCE,
                                 "the consumer has lost its partitions, or the program has skipped records");
    if (p->state == PRODUCER_READY || p->state == PRODUCER_OPEN)
        store_offsets(p);
    else
        cnk_client_producer_refuse(p);
}
