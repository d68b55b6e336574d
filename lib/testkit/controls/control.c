/* See control.h. */
#include "testkit/controls/control.h"

#include "broker/service/metadata.h"
#include "node/dispatch/origin.h"
#include "platform/http/text.h"

static void answer_roll_call(testkit_job *job) { cnk_testkit_job_end(job, 0); }

const testkit_job_kind cnk_testkit_roll_call_job = {sizeof(testkit_job), answer_roll_call};

/* A node with controls may have joined a cluster that has real data. So one node without them stops each control. */
static void on_roll_call(cnk_service_task *task) {
    testkit_control *c = cnk_api_call_of(task);

    for (size_t i = 0; i < c->relay.count; i++) {
        if (c->relay.replies[i].error != CHRONIK_EUNSUPPORTED) continue;

        cnk_api_refuse(&c->call, 409,
                       "node %d runs without test.controls, so this is not a test's cluster. Start all nodes with "
                       "that option, on new data directories",
                       (int)c->relay.replies[i].node);
        return;
    }

    if (!cnk_testkit_control_has_failed(c)) c->first(task);
}

int cnk_testkit_control_begin(cnk_api_call *call, cnk_http_request *r, cnk_service_step *first) {
    static const cnk_json_value no_members = {.type = CNK_JSON_OBJECT};
    testkit_control *c = (testkit_control *)call;

    if (!cnk_api_shows_key(r))
        return cnk_http_refuse(r, 403, "a login may not use the controls for tests: send the admin key as X-API-Key");
    if (!r->from_host && !cnk_api_origin_is_local(r))
        return cnk_http_refuse(r, 403, "the controls for tests serve only this machine. Connect without a proxy");

    c->kit = call->rt->testkit;
    if (c->kit->refusal.code) return cnk_http_refuse(r, 409, c->kit->refusal.text);

    if (!call->asked) call->asked = &no_members;
    c->first = first;
    c->begun_ns = cnk_testkit_now_ns(c->kit);
    cnk_testkit_control_relay(c, &cnk_testkit_roll_call_job, cnk_text_of("{}"), on_roll_call);
    return CNK_HTTP_LATER;
}

void cnk_testkit_control_free(cnk_api_call *call) { cnk_testkit_relay_free(&((testkit_control *)call)->relay); }

void cnk_testkit_control_relay(testkit_control *c, const testkit_job_kind *kind, cnk_text question,
                               cnk_service_step *next) {
    cnk_testkit_relay(&c->relay, c->kit, &c->call.task, kind, question, next);
}

bool cnk_testkit_control_has_failed(testkit_control *c) {
    if (!c->call.waiter)
        cnk_api_close(&c->call);
    else if (c->call.task.error)
        cnk_api_end(&c->call, c->call.task.error, -1);
    else
        return false;
    return true;
}

bool cnk_testkit_control_has_time(const testkit_control *c, int64_t ms) {
    return c->call.waiter && cnk_testkit_now_ns(c->kit) < c->begun_ns + (uint64_t)ms * TESTKIT_MS_NS;
}

bool cnk_testkit_control_is_current(testkit_control *c, cnk_service_step *again) {
    if (cnk_service_metadata_is_current(c->kit->shard, &c->metadata_asked)) return true;

    if (cnk_testkit_control_has_time(c, TESTKIT_PATIENCE_MS))
        cnk_service_sleep(&c->call.task, 1, again);
    else if (c->call.waiter)
        cnk_api_refuse(&c->call, 503, "the cluster has no controller. Start the nodes that are down");
    else
        cnk_api_close(&c->call);
    return false;
}

void cnk_testkit_control_cancel(cnk_api_call *call) { cnk_service_task_cancel(&call->task); }

uint64_t cnk_testkit_now_ns(const cnk_testkit *kit) {
    const chronik_loop *loop = cnk_shard_loop(kit->shard);
    return loop->ops->now_ns(loop->self);
}
