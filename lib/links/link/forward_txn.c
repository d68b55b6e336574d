/* The producers and transactions of a forwarded partition (L10, L12, L14).
 *
 * InitProducerId is the only abort, so each abort ends its epoch. An epoch's requests to the coordinator all use the
 * connection of its InitProducerId. With at-least-once, each leader gives a producer for its own connection.
 * The versions are those before KIP-890, in which an epoch lasts for many transactions, and so does a receipt's key.
 * Owner: the partition's shard. */
#include "links/link/forward.h"
#include "links/link/frame.h"
#include "platform/base/assert.h"

#define ABORT_WAIT_NS UINT64_C(2000000000) /* for the response to a stopped worker's abort */

enum { INIT_VERSION_MAX = 4, ADD_VERSION_MAX = 3, END_VERSION_MAX = 3, TIMEOUT_MS_MIN = 1000 };

static void ask_coordinator(cnk_forward *f, const cnk_kafka_message *message, int version_max, const void *request,
                            void (*done)(cnk_kclient_call *call)) {
    cnk_kclient_call *call = cnk_forward_call(f, f->coordinator, done);
    call->version_max = version_max;
    call->only_connection = f->producer.valid ? f->producer.connection : 0;
    cnk_kclient_send(f->link->client, call, message, request);
}

/* Returns whether the request has succeeded. Otherwise it has the request repeated, or fails. */
static bool accept_code(cnk_forward *f, const char *api, const char *topic, int16_t code) {
    if (code == 0)
        f->repeats = 0;
    else if (code != CNK_KAFKA_CONCURRENT_TRANSACTIONS || !cnk_forward_repeat(f))
        cnk_forward_fail_code(f, api, topic, code);
    return code == 0;
}

/* ---- producers ------------------------------------------------------------------------------------------------------ */

static cnk_init_producer_id_request init_request(const cnk_forward *f, cnk_kafka_string id) {
    return (cnk_init_producer_id_request){.transactional_id = id,
                                          .transaction_timeout_ms = (int32_t)f->pace.timeout_ms,
                                          .producer_id = -1,
                                          .producer_epoch = -1};
}

static cnk_forward_producer take_producer(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_init_producer_id_response *r = cnk_forward_take_response(call);
    if (!r) return (cnk_forward_producer){0};
    int16_t code = r->error_code;
    if (code == 0 && (r->producer_id < 0 || r->producer_epoch < 0)) code = CNK_KAFKA_UNKNOWN_PRODUCER_ID;
    if (code == CNK_KAFKA_INVALID_TRANSACTION_TIMEOUT && f->pace.timeout_ms > TIMEOUT_MS_MIN) {
        f->pace.timeout_ms /= 2;
        f->pace.long_timeout_ms = 0;
    }
    return (cnk_forward_producer){accept_code(f, "InitProducerId", NULL, code), r->producer_id, r->producer_epoch,
                                  call->connection};
}

static void on_epoch(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    f->producer = take_producer(call);
    if (!f->producer.valid) return;
    memset(f->targets, 0, (size_t)f->target_count * sizeof *f->targets);
    f->last_coordinator = call->node;
    f->receipt_sequence = 0;
    f->abandoned = false;
}

static void on_coordinator(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_find_coordinator_response *r = cnk_forward_take_response(call);
    if (!r) return;
    int16_t code = r->error_code;
    if (code == 0 && r->node_id < 0) code = CNK_KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (accept_code(f, "FindCoordinator", NULL, code)) f->coordinator = r->node_id;
}

void cnk_forward_begin_epoch(cnk_forward *f) {
    const cnk_init_producer_id_request request = init_request(f, cnk_kafka_string_of(f->state.id));
    if (f->coordinator >= 0)
        ask_coordinator(f, &cnk_init_producer_id_request_message, INIT_VERSION_MAX, &request, on_epoch);
    else
        cnk_kclient_find_coordinator(f->link->client, cnk_forward_call(f, CNK_KCLIENT_ANY_NODE, on_coordinator),
                                     CNK_KCLIENT_TRANSACTION, f->state.id);
}

static void on_leaders_producer(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_forward_producer producer = take_producer(call);
    const cnk_kclient_topic *t = cnk_kclient_topic_find(f->link->client, f->to);
    for (int32_t p = 0; t && p < t->partition_count && p < f->target_count; p++)
        if (t->partitions[p].leader == call->node && !f->targets[p].producer.valid) f->targets[p].producer = producer;
}

/* A broker takes any sequence from a producer that it does not know. So a second batch could overtake a failed first. */
static bool prepare_producers(cnk_forward *f, const cnk_forward_chunk *chunk) {
    for (size_t i = 0; i < chunk->batch_count; i++) {
        const cnk_forward_target *target = &f->targets[chunk->batches[i].partition];
        if (target->written && !target->acknowledged) return false;
        if (target->producer.valid) continue;
        const cnk_init_producer_id_request request = init_request(f, CNK_KAFKA_STRING_NULL);
        const int32_t leader = cnk_forward_need_leader(f, f->to, chunk->batches[i].partition);
        if (leader < 0) return false;
        cnk_kclient_call *call = cnk_forward_call(f, leader, on_leaders_producer);
        call->lane += CNK_FORWARD_LANES;
        call->version_max = INIT_VERSION_MAX;
        cnk_kclient_send(f->link->client, call, &cnk_init_producer_id_request_message, &request);
        return false;
    }
    return true;
}

/* ---- transactions --------------------------------------------------------------------------------------------------- */

static void on_added(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_add_partitions_to_txn_response *r = cnk_forward_take_response(call);
    if (!r) return;
    const char *topic = NULL;
    int16_t code = r->results_by_topic_v3_and_below.count > 0 ? 0 : CNK_KAFKA_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < r->results_by_topic_v3_and_below.count; i++) {
        const cnk_add_partitions_to_txn_response_add_partitions_to_txn_topic_result *t =
            &r->results_by_topic_v3_and_below.items[i];
        for (int32_t j = 0; j < t->results_by_partition.count; j++) {
            const int16_t its = t->results_by_partition.items[j].partition_error_code;
            if (its == 0 || (code != 0 && code != CNK_KAFKA_OPERATION_NOT_ATTEMPTED)) continue;
            code = its;
            topic = cnk_text_is((cnk_text){t->name.data, (size_t)t->name.len}, f->to) ? f->to : CNK_LINK_RECEIPTS;
        }
    }
    if (!accept_code(f, "AddPartitionsToTxn", topic, code)) return;
    CNK_ASSERT(!cnk_list_empty(&f->ready));
    const cnk_forward_chunk *chunk = CNK_CONTAINER(f->ready.next, cnk_forward_chunk, node);
    for (size_t i = 0; i < chunk->batch_count; i++) f->targets[chunk->batches[i].partition].added_in = f->round_number;
}

static bool prepare_transaction(cnk_forward *f, const cnk_forward_chunk *chunk) {
    int32_t *partitions = cnk_calloc(chunk->batch_count + 1, sizeof *partitions), count = 0;
    if (!partitions) {
        cnk_forward_fail_memory(f);
        return false;
    }
    for (size_t i = 0; i < chunk->batch_count; i++)
        if (f->targets[chunk->batches[i].partition].added_in != f->round_number)
            partitions[count++] = chunk->batches[i].partition;
    cnk_add_partitions_to_txn_request_add_partitions_to_txn_topic topics[] = {
        {cnk_kafka_string_of(f->to), {partitions, count}},
        {CNK_KAFKA_STRING(CNK_LINK_RECEIPTS), {&f->round.receipt.partition, 1}}};
    const cnk_add_partitions_to_txn_request request = {.v3_and_below_transactional_id =
                                                           cnk_kafka_string_of(f->state.id),
                                                       .v3_and_below_producer_id = f->producer.id,
                                                       .v3_and_below_producer_epoch = f->producer.epoch,
                                                       .v3_and_below_topics = {topics, f->round.records ? 1 : 2}};
    if (count) ask_coordinator(f, &cnk_add_partitions_to_txn_request_message, ADD_VERSION_MAX, &request, on_added);
    cnk_free(partitions);
    return count == 0;
}

bool cnk_forward_prepare(cnk_forward *f, const cnk_forward_chunk *chunk) {
    return f->exactly_once ? prepare_transaction(f, chunk) : prepare_producers(f, chunk);
}

static void on_ended(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_end_txn_response *r = cnk_forward_take_response(call);
    if (r && accept_code(f, "EndTxn", NULL, r->error_code)) cnk_forward_confirm(f, f->state.doubt);
}

void cnk_forward_commit(cnk_forward *f) {
    CNK_ASSERT(f->round.records > 0 && cnk_list_empty(&f->requests) && !f->failed);
    if (!f->exactly_once) {
        cnk_forward_confirm(f, cnk_forward_range_to(f, f->round.end));
        return;
    }
    if (!f->state.doubt.end) {
        CNK_ASSERT(f->round.receipt.offset >= 0);
        f->state.doubt = cnk_forward_range_to(f, f->round.end);
        f->store_by_ns = 0;
    }
    if (!cnk_forward_is_stored(f)) return;
    const cnk_end_txn_request request = {cnk_kafka_string_of(f->state.id), f->producer.id, f->producer.epoch, true};
    ask_coordinator(f, &cnk_end_txn_request_message, END_VERSION_MAX, &request, on_ended);
}

/* ---- the abort at a stop -------------------------------------------------------------------------------------------- */

typedef struct last_call {
    cnk_kclient_call call;
    const cnk_link *link;
    chronik_timer *timer; /* The call's own timeout would end a shared connection, and a quota extends it. */
} last_call;

static void end_last_call(void *arg) {
    last_call *last = arg;
    const cnk_link *link = last->link;
    cnk_kclient_cancel(link->client, &last->call);
    link->loop->ops->timer_free(link->loop->self, last->timer);
    cnk_free(last);
    cnk_link_client_release(link);
}

/* CONCURRENT_TRANSACTIONS means that the transaction is ending, so the request is not repeated. */
static void on_aborted(cnk_kclient_call *call) { end_last_call(call->arg); }

/* An EndTxn that has left is ahead on the same connection. The stored state stays, so the next worker settles a range in
 * doubt by its receipt (L11). If the request comes late, it only fences that worker, as a clone does. */
void cnk_forward_abort(const cnk_forward *f) {
    const chronik_loop *loop = f->link->loop;
    if (!f->abandoned || f->fenced || !cnk_kclient_connection(f->link->client, f->last_coordinator, f->lane)) return;
    last_call *last = cnk_calloc(1, sizeof *last);
    if (!last || loop->ops->timer_new(loop->self, end_last_call, last, &last->timer) != 0) {
        cnk_free(last);
        return;
    }
    const cnk_init_producer_id_request request = init_request(f, cnk_kafka_string_of(f->state.id));
    last->link = f->link;
    last->call = (cnk_kclient_call){
        .node = f->last_coordinator, .lane = f->lane, .version_max = INIT_VERSION_MAX, .done = on_aborted, .arg = last};
    if (cnk_link_line_take(cnk_link_local_of(f->link)))
        cnk_link_log(f->link, false,
                     "partition %d of topic %s stops in a transaction, whose records stay in the backlog",
                     (int)f->worker->number, f->worker->topic);
    cnk_link_client_hold(f->link);
    cnk_kclient_send(f->link->client, &last->call, &cnk_init_producer_id_request_message, &request);
    loop->ops->timer_set(loop->self, last->timer, cnk_forward_now_ns(f) + ABORT_WAIT_NS);
}
