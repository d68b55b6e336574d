/* Retries or skips the stopped keys of an ordered job queue (J18). See queue_calls.h. */
#include <stdio.h>

#include "broker/service/queue_survey.h"
#include "node/client/call.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "replication/meta/group_config.h"
#include "replication/meta/group_settings.h"

static void fail_at(client_call *call, const cnk_queue_row *row) {
    char text[sizeof call->error.text];
    snprintf(text, sizeof text, "the key may still be stopped in partition %d: %s", (int)row->partition,
             row->counts.trouble.p ? row->counts.trouble.p : chronik_strerror(row->error));
    cnk_call_answer(call, row->error, text);
}

static void surveyed(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const cnk_queue_survey *survey = call->u.request.owner;
    const cnk_queue_row *failed = NULL;

    call->event.a = 0;
    for (size_t i = 0; i < survey->count; i++) {
        const cnk_queue_row *row = &survey->rows[i];
        if (!cnk_text_is(row->topic, call->topic)) continue;

        if (row->error)
            failed = row;
        else
            call->event.a += row->keys_found;
    }

    if (survey->error == CHRONIK_ECANCELED)
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
    else if (failed)
        fail_at(call, failed);
    else
        cnk_call_answer(call, survey->error == CHRONIK_EGROUPNOTFOUND ? 0 : survey->error, NULL);
}

static void run(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_queue_survey *survey = call->u.request.owner;

    if (!cnk_meta_group_settings(cnk_shard_image(task->shard), survey->group).ordered)
        cnk_call_answer(call, CHRONIK_EINVAL,
                        "only a queue with " CNK_GROUP_ORDER "=key stops keys. This one has dead letters instead, "
                        "which 'chronik-ctl group retry' sends again");
    else if (cnk_broker_group_partitions(task->shard) == 0) /* there has never been a group */
        surveyed(task);
    else
        cnk_service_queue_survey(task, survey, surveyed);
}

int cnk_client_queue_keys(chronik_node *node, const char *name, const void *key, size_t key_len, bool skips,
                          chronik_queue *queue, void *opaque) {
    if (!name || (skips && !key) || key_len > INT32_MAX) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, QUEUE_KEYS, {name}, {key}, {.n = (int64_t)key_len}, {.n = skips});

    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, name, -1, queue, opaque, &call);
    if (rc) return rc;

    cnk_queue_survey *survey = call->u.request.owner = cnk_arena_alloc(&call->arena, sizeof *survey);
    const cnk_text own_key = {key ? cnk_call_text(call, key, key_len) : NULL, key ? key_len : 0};
    if (!survey || (key && !own_key.p)) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }

    *survey = (cnk_queue_survey){.context = &call->context,
                                 .patience_ms = CALL_TIMEOUT_MS,
                                 .arena = &call->arena,
                                 .group = cnk_text_of(call->topic),
                                 .keys = {.action = skips ? CNK_KEYS_SKIP : CNK_KEYS_RETRY, .key = own_key},
                                 .keys_topic = cnk_text_of(call->topic),
                                 .keys_partition = -1};
    call->waits = true;
    return cnk_call_start(call, run);
}
