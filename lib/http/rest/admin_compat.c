/* Paths below /admin that existing scripts use. The three changes are other spellings of POST /admin/nodes.
 *
 *     GET  /admin/health        {"status":"ok","node_id":1,"is_leader":true,"cluster_nodes":3}; the status is that of /health
 *     POST /admin/add-node      {"node_id":4,"kafka_addr":"…","wal_addr":"…","raft_addr":"…"}
 *     POST /admin/remove-node   {"node_id":4,"force":false}
 *     POST /admin/rebalance
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/dispatch/api.h"
#include "node/admin_routes/handlers.h"
#include "node/runtime/disk_status.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

int cnk_rest_admin_health(cnk_http_request *r) {
    const cnk_meta_nodes *nodes = cnk_shard_image(cnk_broker_shard(cnk_api_of(r)->rt->broker, 0))->nodes;
    const int32_t self = cnk_api_of(r)->rt->identity.node_id;
    const char *status = cnk_runtime_health(cnk_api_of(r)->rt);
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "status", status);
    cnk_json_int(r->body, "node_id", self);
    cnk_json_bool(r->body, "is_leader", cnk_broker_controller(cnk_api_of(r)->rt->broker) == self);
    cnk_json_uint(r->body, "cluster_nodes", nodes ? nodes->count : 1);
    cnk_json_finish(r->body);
    return strcmp(status, "fenced") == 0 ? 503 : 200;
}

static bool is_allowed(const cnk_json_value *member, bool adds) {
    if (cnk_text_is(member->name, "node_id")) return true;
    if (!adds)
        return cnk_text_is(member->name, "force") && (member->type == CNK_JSON_TRUE || member->type == CNK_JSON_FALSE);
    return member->type == CNK_JSON_STRING &&
           (cnk_text_is(member->name, "kafka_addr") || cnk_text_is(member->name, "wal_addr") ||
            cnk_text_is(member->name, "raft_addr"));
}

/* -1: the body does not have the path's form. */
static int64_t id_of(const cnk_json_value *body, bool adds) {
    const cnk_json_value *id = cnk_json_member(body, "node_id");
    if (!id || id->type != CNK_JSON_NUMBER || strspn(id->text.p, "0123456789") != id->text.len) return -1;
    for (const cnk_json_value *member = body->first; member; member = member->next)
        if (!is_allowed(member, adds)) return -1;
    const int64_t number = strtoll(id->text.p, NULL, 10);
    return number <= INT32_MAX ? number : -1;
}

/* The row's variant is the change. */
static int change_run(cnk_api_call *call, cnk_http_request *r) {
    const cnk_node_change what = (cnk_node_change)r->variant;
    const bool adds = what == CNK_NODE_ADD;
    if (what == CNK_NODE_REBALANCE) return cnk_manage_change_nodes(call, what, 0, 0);

    const cnk_json_value *body = NULL;
    const int rc = cnk_json_tree_unique(r->content.p, r->content.len, &call->arena, NULL, &body);
    const int64_t id = rc ? -1 : id_of(body, adds);
    if (rc == CHRONIK_ENOMEM) return cnk_http_refuse(r, 503, "out of memory");
    if (id < 0)
        return cnk_http_refuse(
            r, 400,
            adds ? "send an object with the number node_id; the strings kafka_addr, wal_addr and raft_addr are optional"
                 : "send an object with the number node_id; force is optional, and true or false");

    const cnk_json_value *force = cnk_json_member(body, "force");
    return cnk_manage_change_nodes(call, what, (int32_t)id,
                                   force && force->type == CNK_JSON_TRUE ? CNK_CHANGE_FORCE : 0);
}

const cnk_api_handler cnk_rest_node_change = {
    .size = sizeof(cnk_api_call), .run = change_run, .cancel = cnk_manage_change_cancel};
