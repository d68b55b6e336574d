/* POST /admin/nodes?add=4, remove=4, replace=4, cancel=4, cancel=all, rebalance or upgrade: what becomes of the cluster's nodes. The answer says what has begun: {"status":"…"}; GET
 * /admin/status shows how far it is. One at a time. Instead of an id it takes the address of a node that waits.
 * force and accept-loss go with an id: controller/change_rules.c.
 * begin=ADDRESS makes a single node the first of a cluster (assembly/wiring/grow.c).
 *
 * POST /admin/shrink?nodes=3 takes one step: 202 {"done":false,"status":"…"}. The caller repeats it until 200 {"done":true,…}.
 *
 * Owner: shard 0's thread. */
#include "node/admin_routes/handlers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/dispatch/api.h"
#include "node/dispatch/host_request.h"
#include "node/runtime/runtime.h"
#include "platform/base/assert.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

/* ---- one change at a time ------------------------------------------------------------------------------------------- */

void cnk_manage_change_begin(cnk_api_call *call) {
    CNK_ASSERT(!call->rest->nodes_change);
    call->rest->nodes_change = true;
    call->rest->nodes_call = call;
}

cnk_api_call *cnk_manage_change_end(cnk_api *api, int code, const char *why) {
    cnk_api_call *call = api->nodes_call;
    api->nodes_change = false;
    api->nodes_call = NULL;
    if (!call || code == 0) return call;

    cnk_api_host_cause(call->waiter, code);
    cnk_api_refuse(call, code == CHRONIK_EINVAL ? 409 : 503, "%s", why ? why : "");
    return NULL;
}

void cnk_manage_change_cancel(cnk_api_call *call) {
    CNK_ASSERT(call->rest->nodes_call == call);
    call->rest->nodes_call = NULL;
    cnk_api_close(call);
}

/* ---- the routes ----------------------------------------------------------------------------------------------------- */

static void on_done(void *api, int code, const char *text) {
    cnk_api_call *call = cnk_manage_change_end(api, code, text);
    if (!call) return;

    cnk_json_message(&call->body, "status", text ? text : "");
    cnk_api_answer(call, 202);
}

static void on_shrink_step(void *api, int code, const char *text) {
    cnk_api_call *call = cnk_manage_change_end(api, code == CHRONIK_EBUSY ? 0 : code, text);
    if (!call) return;

    cnk_json_object(&call->body, NULL);
    cnk_json_bool(&call->body, "done", code == 0);
    cnk_json_string(&call->body, "status", text);
    cnk_json_finish(&call->body);
    cnk_api_answer(call, code ? 202 : 200);
}

static int refuse(const cnk_http_request *r, int status, int cause, const char *text) {
    cnk_api_host_cause(r->waiter, cause);
    cnk_json_message(r->body, "error", text);
    return status;
}

/* -1: it is neither a number nor the address of a node that waits. */
static long id_of(const cnk_broker *broker, const char *text) {
    char *end;
    const long id = strtol(text, &end, 10);
    cnk_conf_peer wanted;
    size_t count;
    cnk_stranger s;
    if (*end == 0 && end > text) return id <= INT32_MAX ? id : -1;
    const bool read = cnk_conf_peers_read(text, "", &wanted, 1, &count, NULL) == 0 && count == 1;
    for (size_t it = 0; cnk_broker_waits(broker, &it, &s);)
        if (strcmp(s.host, text) == 0 || (read && strcmp(s.host, wanted.host) == 0 && s.kafka == wanted.kafka))
            return s.who.node;
    return -1;
}

static int begin(const cnk_http_request *r, const char *list) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_api *rest = cnk_api_of(r);
    if (rest->grow(cnk_runtime_node(rest->rt), list, &err) == 0) {
        cnk_json_message(r->body, "status", "this node is the first of a cluster");
        return 202;
    }
    for (char *p = err.text; *p; p++)
        if (*p == '"' || *p == '\\' || (unsigned char)*p < ' ' || (unsigned char)*p > '~') *p = '?';
    return refuse(r, 409, CHRONIK_EINVAL, err.text);
}

static int refuse_single(const cnk_http_request *r) {
    return refuse(r, 409, CHRONIK_EUNSUPPORTED,
                  "this is a single node; 'chronikd cluster add-node HOST' begins a cluster");
}

int cnk_manage_change_nodes(cnk_api_call *call, cnk_node_change what, int32_t id, unsigned words) {
    const cnk_http_request *r = call->request;
    const bool shrinks = what == CNK_NODE_SHRINK;
    if (call->rt->peer_count == 0) return refuse_single(r);
    if (call->rest->nodes_change)
        return refuse(r, shrinks ? 503 : 409, CHRONIK_EBUSY, "another change is being committed; try again");

    cnk_http_wait(call->waiter, 0);
    cnk_manage_change_begin(call);
    const int rc =
        cnk_broker_change_node(call->rt->broker, what, id, words, shrinks ? on_shrink_step : on_done, call->rest);
    if (rc == 0) return CNK_HTTP_LATER;

    (void)cnk_manage_change_end(call->rest, 0, NULL);
    return refuse(r, 503, rc,
                  "the nodes have no leader at the moment; try again. If half of the voters or more are lost for good, "
                  "'chronikd cluster recover --lost ID,ID' goes on without them, and may lose acknowledged records");
}

static int change_one(cnk_api_call *call, cnk_node_change what, const char *node, unsigned words) {
    const cnk_http_request *r = call->request;
    if (call->rt->peer_count == 0) return refuse_single(r);
    if (what == CNK_NODE_CANCEL && strcmp(node, "all") == 0) return cnk_manage_change_nodes(call, what, -1, 0);

    const long id = id_of(call->rt->broker, node);
    if (id < 0)
        return refuse(r, 400, CHRONIK_EINVAL, "give the id of a node, or the host of a node that is waiting to join");
    return cnk_manage_change_nodes(call, what, (int32_t)id, words);
}

static int nodes_run(cnk_api_call *call, cnk_http_request *r) {
    static const struct change {
        const char *name;
        cnk_node_change what;
        bool names_node;
    } changes[] = {{"add", CNK_NODE_ADD, true},
                   {"remove", CNK_NODE_REMOVE, true},
                   {"replace", CNK_NODE_REPLACE, true},
                   {"cancel", CNK_NODE_CANCEL, true},
                   {"rebalance", CNK_NODE_REBALANCE, false},
                   {"upgrade", CNK_NODE_UPGRADE, false}};
    const cnk_http_arguments *a = r->arguments;
    const char *address = cnk_http_arg_text(a, "begin").p;
    const struct change *chosen = NULL;
    size_t count = address != NULL;

    for (const struct change *c = changes; c < changes + sizeof changes / sizeof *changes; c++) {
        if (c->names_node ? !cnk_http_arg_text(a, c->name).p : !cnk_http_arg_number(a, c->name, 0)) continue;
        chosen = c;
        count++;
    }
    if (count != 1)
        return refuse(r, 400, CHRONIK_EINVAL,
                      "give one of add=ID, remove=ID, replace=ID, cancel=ID, rebalance, upgrade or begin=ADDRESS");

    unsigned words = 0;
    if (cnk_http_arg_number(a, "force", 0)) words |= CNK_CHANGE_FORCE;
    if (cnk_http_arg_number(a, "accept-loss", 0)) words |= CNK_CHANGE_ACCEPT_LOSS;
    if (chosen && chosen->names_node)
        return change_one(call, chosen->what, cnk_http_arg_string(a, chosen->name), words);

    if (words) return refuse(r, 400, CHRONIK_EINVAL, "force and accept-loss go with a node, as in remove=ID");
    return chosen ? cnk_manage_change_nodes(call, chosen->what, 0, 0) : begin(r, address);
}

static int shrink_run(cnk_api_call *call, cnk_http_request *r) {
    const int64_t size = cnk_http_arg_number(r->arguments, "nodes", 0);
    if (size == 0) return refuse(r, 400, CHRONIK_EINVAL, "give the number of nodes that stay, as in nodes=3");
    if (call->rt->peer_count > 0) return cnk_manage_change_nodes(call, CNK_NODE_SHRINK, (int32_t)size, 0);

    cnk_put(r->body, "{\"done\":true,\"status\":\"this is a single node\"}\n");
    return 200;
}

const cnk_api_handler cnk_manage_nodes = {
    .size = sizeof(cnk_api_call), .run = nodes_run, .cancel = cnk_manage_change_cancel};
const cnk_api_handler cnk_manage_shrink = {
    .size = sizeof(cnk_api_call), .run = shrink_run, .cancel = cnk_manage_change_cancel};
