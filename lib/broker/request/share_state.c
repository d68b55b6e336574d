/* Calls for the state of share-partitions. In a cluster they are forwarded (E2), and only the broker may ask (E8).
 *
 * Owner: the caller's shard; at the leader, the shard that serves the call. */
#include "broker/admin/op_ensure_topic.h"
#include "broker/request/coordinators.h"
#include "broker/request/op_share_state.h"
#include "broker/request/state.h"

typedef struct far_state {
    cnk_forward call;
    cnk_route route;
    cnk_share_state_call *op;
} far_state;

static const cnk_context as_broker = {.anywhere = CNK_ANYWHERE_BROKER};

static void over(cnk_coordinator_trip *trip) {
    cnk_share_state_call *op = CNK_CONTAINER(trip, cnk_share_state_call, trip);
    op->done(op);
}

/* False: the state topic does not exist yet, and the call has its error. */
static bool find(cnk_shard *shard, cnk_share_state_call *op) {
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(shard->image, CNK_COORD_SHARE_TOPIC, sizeof CNK_COORD_SHARE_TOPIC - 1);
    op->forward = NULL;
    op->trip = (cnk_coordinator_trip){.call = &op->call.head, .over = over};
    op->call.ret = (cnk_share_stored){0};
    op->call.head.while_loading = CHRONIK_ECOORDINATORLOADING;
    op->call.head.current = shard->broker->nodes != NULL;
    const int32_t partition = topic ? cnk_share_state_partition_of(&op->call, topic->partition_count) : 0;
    return cnk_request_coordinator_find(shard, CNK_COORD_SHARE_TOPIC, partition, &op->trip);
}

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

static void on_answer(cnk_forward *call) {
    far_state *f = CNK_CONTAINER(call, far_state, call);
    cnk_share_state_call *op = f->op;
    op->call.head.error = call->error;
    op->call.head.arena = cnk_request_forward_take_arena(call);
    if (call->error == 0 && !cnk_share_ranges_are_sound(op->call.ret.ranges, op->call.ret.range_count))
        op->call.head.error = CHRONIK_EPROTO;
    op->forward = NULL;
    cnk_request_forward_end(call);
    cnk_free(f);
    op->done(op);
}

static int forward(cnk_shard *shard, cnk_share_state_call *op) {
    far_state *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    f->op = op;
    f->route = (cnk_route){.topic = cnk_text_of(CNK_COORD_SHARE_TOPIC), .partition = op->trip.partition};
    f->call = (cnk_forward){.row = &cnk_request_share_state_row,
                            .context = &as_broker,
                            .route = &f->route,
                            .question = op,
                            .answer = op,
                            .done = on_answer};
    const int rc = cnk_request_forward(shard, &f->call);
    if (rc == 0)
        op->forward = &f->call;
    else
        cnk_free(f);
    return rc;
}

int cnk_broker_share_state(cnk_shard *shard, cnk_share_state_call *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (!find(shard, op)) return CNK_DONE;
    if (cnk_request_forwards(shard, &as_broker)) {
        op->call.head.error = forward(shard, op);
        return op->call.head.error == 0 ? CNK_PENDING : CNK_DONE;
    }
    cnk_request_coordinator_ask(&op->trip);
    return CNK_PENDING;
}

void cnk_broker_share_state_cancel(cnk_share_state_call *op) {
    if (op->forward)
        cnk_request_forward_cancel(op->forward);
    else
        cnk_request_coordinator_cancel(&op->trip);
}

void cnk_broker_share_state_end(cnk_share_state_call *op) { cnk_arena_free(&op->call.head.arena); }

/* ---- orders of a group's coordinator ---------------------------------------------------------------------------- */

enum { CREATE_TIMEOUT_MS = 10000 };

typedef struct order {
    cnk_share_state_call op;
    cnk_shard *shard;
    cnk_ensure_topic ensure;
    void (*done)(void *arg, int code);
} order;

static void order_end(order *o, int code) {
    cnk_shard *shard = o->shard;
    o->done(o->op.arg, code);
    cnk_broker_share_state_end(&o->op);
    cnk_free(o);
    cnk_shard_release(shard);
}

static void order_answered(cnk_share_state_call *op) { order_end(CNK_CONTAINER(op, order, op), op->call.head.error); }

static int order_send(order *o) {
    const int rc = cnk_broker_share_state(o->shard, &o->op);
    return rc == CNK_DONE ? o->op.call.head.error : rc;
}

static void topic_created(cnk_ensure_topic *ensure) {
    order *o = CNK_CONTAINER(ensure, order, ensure);
    const int code = ensure->topic.error ? ensure->topic.error : order_send(o);
    if (code != 0) order_end(o, code);
}

static int create_topic(order *o) {
    static const cnk_context in_process = {0};
    o->ensure = (cnk_ensure_topic){.context = &in_process,
                                   .purpose = CNK_FOR_INTERNAL,
                                   .topic.name = cnk_text_of(CNK_COORD_SHARE_TOPIC),
                                   .timeout_ms = CREATE_TIMEOUT_MS,
                                   .done = topic_created};
    return cnk_broker_ensure_topic(o->shard, &o->ensure);
}

int cnk_request_share_order(cnk_shard *shard, const cnk_share_state_request *request, void (*done)(void *arg, int code),
                            void *arg) {
    order *o = cnk_malloc(sizeof *o);
    if (o == NULL) return CHRONIK_ENOMEM;
    *o = (order){.op = {.call = *request, .done = order_answered, .arg = arg}, .shard = shard, .done = done};
    int rc = order_send(o);
    if (rc == CHRONIK_ENOTCOORDINATOR) rc = create_topic(o);
    if (rc == 0)
        cnk_shard_hold(shard);
    else
        cnk_free(o);
    return rc;
}

/* ---- the leader's end ------------------------------------------------------------------------------------------- */

static int may(const cnk_context *context, const cnk_meta_topic *topic, const void *args) {
    (void)args;
    if (context->principal.p) return CHRONIK_EGROUPAUTH;
    return strcmp(topic->name, CNK_COORD_SHARE_TOPIC) == 0 ? 0 : CHRONIK_EINVALIDTOPIC;
}

static void served(cnk_share_state_call *op) { cnk_request_forward_answer(op->arg, op->call.head.error, NULL, 0); }

static void serve(cnk_forwarded *call) {
    cnk_share_state_call *op = call->args;
    op->done = served;
    op->arg = call;
    if (find(call->shard, op))
        cnk_request_coordinator_ask(&op->trip);
    else
        served(op);
}

static void cancel(cnk_forwarded *call) { cnk_broker_share_state_cancel(call->args); }
static void end(cnk_forwarded *call) { cnk_broker_share_state_end(call->args); }

/* ---- the row ---------------------------------------------------------------------------------------------------- */

static const cnk_field range_fields[] = {
    {CNK_FIELD(1, INT, cnk_share_range, first)},
    {CNK_FIELD(2, INT, cnk_share_range, last)},
    {CNK_FIELD(3, INT, cnk_share_range, due_ms)},
    {CNK_FIELD(4, INT, cnk_share_range, count)},
    {CNK_FIELD(5, UINT, cnk_share_range, state), .limit = CNK_SHARE_ARCHIVED + 1},
    {CNK_FIELD(6, UINT, cnk_share_range, cause)},
    {CNK_FIELD(7, INT, cnk_share_range, left_ms)},
    {0},
};

static const cnk_field asked[] = {
    {CNK_FIELD(1, UINT, cnk_share_state_call, call.head.kind), .limit = CNK_SHARE_STATE_KINDS},
    {CNK_FIELD(2, TEXT, cnk_share_state_call, call.head.key)},
    {CNK_FIELD(3, UUID, cnk_share_state_call, call.topic_id)},
    {CNK_FIELD(4, INT, cnk_share_state_call, call.partition)},
    {CNK_FIELD(5, INT, cnk_share_state_call, call.stamp)},
    {CNK_FIELD(6, INT, cnk_share_state_call, call.leader_epoch)},
    {CNK_FIELD(7, UINT, cnk_share_state_call, call.opener)},
    {CNK_FIELD(8, UINT, cnk_share_state_call, call.number)},
    {CNK_FIELD(9, BOOL, cnk_share_state_call, call.snapshot)},
    {CNK_FIELD(10, INT, cnk_share_state_call, call.start)},
    {CNK_FIELD_ITEMS(11, cnk_share_state_call, call.ranges, call.range_count, range_fields)},
    {0},
};

static const cnk_field answered[] = {
    {CNK_FIELD(1, INT, cnk_share_state_call, call.ret.start)},
    {CNK_FIELD(2, INT, cnk_share_state_call, call.ret.state_epoch)},
    {CNK_FIELD(3, INT, cnk_share_state_call, call.ret.leader_epoch)},
    {CNK_FIELD(4, UINT, cnk_share_state_call, call.ret.opener)},
    {CNK_FIELD(5, UINT, cnk_share_state_call, call.ret.number)},
    {CNK_FIELD(6, INT, cnk_share_state_call, call.ret.finished)},
    {CNK_FIELD(7, INT, cnk_share_state_call, call.ret.archiving)},
    {CNK_FIELD(8, INT, cnk_share_state_call, call.ret.delayed)},
    {CNK_FIELD(9, INT, cnk_share_state_call, call.ret.deliveries_max)},
    {CNK_FIELD_ITEMS(10, cnk_share_state_call, call.ret.ranges, call.ret.range_count, range_fields)},
    {0},
};

const cnk_forward_row cnk_request_share_state_row = {.kind = CNK_FORWARD_SHARE_STATE,
                                                     .asked = asked,
                                                     .answered = answered,
                                                     .args_size = sizeof(cnk_share_state_call),
                                                     .coordinator = true,
                                                     .repeats = true,
                                                     .may = may,
                                                     .serve = serve,
                                                     .cancel = cancel,
                                                     .end = end};
