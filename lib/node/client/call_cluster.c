/* chronik_cluster_describe: the nodes and their states. It runs on shard 0, which hears from the other nodes. */
#include <inttypes.h>
#include <stdio.h>

#include <chronik/admin.h>

#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"

static bool next_waiting(const cnk_broker *broker, size_t *it, int32_t *ret_node) {
    cnk_stranger waiting;
    if (!cnk_broker_waits(broker, it, &waiting)) return false;

    *ret_node = waiting.who.node;
    return true;
}

/* Each id stands once: a node that waits to replace a lost one has the same id. */
static int set_state(client_call *call, int32_t node, const char *state) {
    char id[16];
    size_t i = 0;
    snprintf(id, sizeof id, "%" PRId32, node);
    const char *name = cnk_call_text(call, id, strlen(id));
    if (!name) return CHRONIK_ENOMEM;
    while (i < call->value_count && strcmp(call->values[i].name, name) != 0) i++;
    call->values[i] = (client_value){name, state};
    call->value_count += i == call->value_count;
    return 0;
}

static int list_nodes(client_call *call) {
    const cnk_broker *broker = call->rt->broker;
    const cnk_meta_nodes *nodes = cnk_shard_image(call->shard->broker)->nodes;
    const size_t members = nodes ? nodes->count : 1;
    size_t room = members;
    int32_t id;
    for (size_t it = 0; next_waiting(broker, &it, &id);) room++;
    call->values = cnk_arena_alloc(&call->arena, room * sizeof *call->values);
    int rc = call->values ? 0 : CHRONIK_ENOMEM;
    for (size_t i = 0; !rc && i < members; i++) {
        id = nodes ? nodes->at[i].who.node : call->rt->identity.node_id;
        rc = set_state(call, id, cnk_broker_node_state(broker, id));
    }
    for (size_t it = 0; !rc && next_waiting(broker, &it, &id);) rc = set_state(call, id, "waiting");
    return rc;
}

static void describe_run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (!cnk_call_begin(call)) return;
    call->event.a = cnk_broker_controller(call->rt->broker);
    call->event.b = call->rt->identity.node_id;
    cnk_call_answer(call, list_nodes(call), NULL);
}

int chronik_cluster_describe(chronik_node *node, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, CLUSTER_DESCRIBE, {0});
    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    call->shard = &call->rt->shards[0];
    return cnk_call_send(call, describe_run);
}

int chronik_cluster_describe_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_cluster_describe(node, queue, NULL), err, ret_event);
}
