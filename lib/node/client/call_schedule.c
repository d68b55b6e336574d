/* Counts the waiting records of a scheduling topic, for a job queue. See queue_calls.h. */
#include "broker/schedule/op_schedule.h"
#include "node/client/call.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"

static bool is_restorable(const client_call *call) {
    const cnk_meta_image *image = call->shard->broker->image;

    for (size_t i = 0; i < image->deleted_count; i++) {
        const cnk_meta_topic *topic = image->by_deletion[i];
        if (topic->settings.schedules && strcmp(topic->name, call->topic) == 0) return true;
    }
    return false;
}

static void counted(cnk_schedule_call *op) {
    client_call *call = op->arg;
    if (op->error == CHRONIK_EUNKNOWNTOPIC && is_restorable(call)) {
        call->event.a = CNK_SCHEDULE_RESTORABLE;
        cnk_call_answer(call, 0, NULL);
        return;
    }

    call->event.a = op->waiting;
    call->event.b = op->refused;
    if (op->late_ms > 0) call->event.text = op->blocked; /* it is in the call's arena */
    cnk_call_answer(call, op->error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : op->error, NULL);
}

static void cancel(client_call *call) { cnk_broker_schedule_cancel(call->u.request.owner); }

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (!cnk_call_begin(call)) return;

    cnk_schedule_call *op = call->u.request.owner = cnk_arena_alloc(&call->arena, sizeof *op);
    if (!op) {
        cnk_call_answer(call, CHRONIK_ENOMEM, NULL);
        return;
    }

    *op = (cnk_schedule_call){.context = &call->context,
                              .route = {.topic = cnk_text_of(call->topic)},
                              .kind = CNK_SCHEDULE_LIST,
                              .done = counted,
                              .arg = call};
    call->cancel = cancel;
    CNK_CALL_STARTED(call, cnk_broker_schedule(call->shard->broker, op), counted, op);
}

int cnk_client_schedule_count(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque) {
    if (!topic) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, SCHEDULE_COUNT, {topic});

    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, topic, -1, queue, opaque, &call);
    if (rc) return rc;

    call->waits = true;
    return cnk_call_send(call, run);
}
