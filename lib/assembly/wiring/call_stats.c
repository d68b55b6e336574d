/* The node's figures, those of /metrics, as an event. */
#include <string.h>

#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "node/telemetry/metrics.h"
#include "assembly/wiring/node.h"

static void stats_free(client_call *call) { cnk_writer_free(&call->u.stats); }

/* Each line but comments is a name, with labels maybe, a blank, and the number. */
static int find_values(client_call *call) {
    const char *text = (const char *)call->u.stats.data;
    size_t lines = 0;
    for (const char *p = text; (p = strchr(p, '\n')); p++) lines++;
    call->values = cnk_arena_alloc(&call->arena, (lines + 1) * sizeof *call->values);
    if (!call->values) return CHRONIK_ENOMEM;
    for (const char *line = text, *end; (end = strchr(line, '\n')); line = end + 1) {
        const char *blank = end;
        while (blank > line && *blank != ' ') blank--;
        if (line[0] == '#' || blank == line) continue;
        const char *name = cnk_call_text(call, line, (size_t)(blank - line));
        const char *value = cnk_call_text(call, blank + 1, (size_t)(end - blank - 1));
        if (!name || !value) return CHRONIK_ENOMEM;
        call->values[call->value_count++] = (client_value){name, value};
    }
    return 0;
}

static void stats_run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (!cnk_call_begin(call)) return;
    cnk_writer_growing(&call->u.stats, 0);
    cnk_telemetry_metrics_put(&cnk_runtime_node(call->rt)->telemetry, &call->u.stats);
    cnk_write_bytes(&call->u.stats, "", 1);
    const int rc = call->u.stats.error ? call->u.stats.error : find_values(call);
    if (!rc) call->event.text = (const char *)call->u.stats.data;
    cnk_call_answer(call, rc, NULL);
}

int chronik_stats(chronik_node *node, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, STATS, {0});
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_STATS, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    call->free = stats_free;
    call->shard = &node->rt.shards[0];
    return cnk_call_send(call, stats_run);
}

int chronik_stats_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_stats(node, queue, NULL), err, ret_event);
}
