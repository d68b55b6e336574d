/* POST /admin/nodes?add=4, remove=4, replace=4, cancel=4, cancel=all, rebalance or upgrade: what becomes of the cluster's nodes. The answer says what has begun: {"status":"…"}; GET
 * /admin/status shows how far it is. One at a time. Instead of an id it takes the address of a node that waits.
 * &force and &accept-loss may follow an id: controller/change_rules.c.
 * begin=ADDRESS makes a single node the first of a cluster (node/wiring/grow.c).
 *
 * POST /admin/shrink?nodes=3 takes one step: 202 {"done":false,"status":"…"}. The caller repeats it until 200 {"done":true,…}.
 *
 * Owner: shard 0's thread. */
#include "node/manage/nodes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/api/api.h"
#include "node/api/host_request.h"
#include "node/runtime/runtime.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

/* An escaped byte takes up to six. */
enum { BODY_BYTES = 6 * CNK_NODE_REASON_BYTES + 40 };

static void end_change(cnk_api *rest, int status, cnk_writer *body) {
    cnk_write_u8(body, 0);
    rest->nodes_change = false;
    if (rest->nodes_waiter)
        cnk_http_answer(rest->nodes_waiter, status, body->error ? "{}\n" : (const char *)body->data);
    rest->nodes_waiter = NULL;
}

static int status_of(int code) { return code == 0 ? 202 : code == CHRONIK_EINVAL ? 409 : 503; }

static void on_done(void *arg, int code, const char *text) {
    cnk_api *rest = arg;
    char room[BODY_BYTES];
    cnk_writer body;
    cnk_writer_fixed(&body, room, sizeof room);
    cnk_json_message(&body, code ? "error" : "status", text ? text : "");
    cnk_api_host_cause(rest->nodes_waiter, code);
    end_change(rest, status_of(code), &body);
}

static void on_shrink_step(void *arg, int code, const char *text) {
    cnk_api *rest = arg;
    char room[BODY_BYTES];
    cnk_writer body;
    if (code != 0 && code != CHRONIK_EBUSY) {
        on_done(rest, code, text);
        return;
    }
    cnk_writer_fixed(&body, room, sizeof room);
    cnk_json_object(&body, NULL);
    cnk_json_bool(&body, "done", code == 0);
    cnk_json_string(&body, "status", text);
    cnk_json_finish(&body);
    end_change(rest, code ? 202 : 200, &body);
}

static int refuse(const cnk_http_request *r, int status, int cause, const char *text) {
    cnk_api_host_cause(r->waiter, cause);
    cnk_json_message(r->body, "error", text);
    return status;
}

/* -1: it is neither a number nor the address of a node that waits. */
static long id_of(const cnk_broker *broker, const char *text) {
    char *end, host[256];
    const long id = strtol(text, &end, 10);
    cnk_conf_peer wanted;
    size_t count;
    int32_t node;
    uint16_t port;
    if (*end == 0 && end > text) return id <= INT32_MAX ? id : -1;
    const bool read = cnk_conf_peers_read(text, "", &wanted, 1, &count, NULL) == 0 && count == 1;
    for (size_t it = 0; cnk_broker_waits(broker, &it, &node, host, &port);)
        if (strcmp(host, text) == 0 || (read && strcmp(host, wanted.host) == 0 && port == wanted.kafka)) return node;
    return -1;
}

/* Reads the parameters behind the change, each with its ampersand. False: one is unknown or unclear. */
static bool read_words(const char *text, unsigned *ret_words) {
    for (const char *at = text; *at; at += 1 + strcspn(at + 1, "&")) {
        const cnk_text name = {at + 1, strcspn(at + 1, "=&")};
        if (!cnk_text_is(name, "force") && !cnk_text_is(name, "accept-loss")) return false;
    }

    bool forces, accepts_loss;
    if (cnk_http_flag(text, "force", &forces) != 0) return false;
    if (cnk_http_flag(text, "accept-loss", &accepts_loss) != 0) return false;

    *ret_words = 0;
    if (forces) *ret_words |= CNK_CHANGE_FORCE;
    if (accepts_loss) *ret_words |= CNK_CHANGE_ACCEPT_LOSS;
    return true;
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

static int change(const cnk_http_request *r, cnk_node_change what, int32_t id, unsigned words) {
    cnk_api *rest = cnk_api_of(r);
    const bool shrinks = what == CNK_NODE_SHRINK;
    if (rest->nodes_change)
        return refuse(r, shrinks ? 503 : 409, CHRONIK_EBUSY, "another change is being committed; try again");
    rest->nodes_change = true;
    cnk_http_keep(r->waiter, &rest->nodes_waiter);
    const int rc = cnk_broker_change_node(rest->rt->broker, what, id, words, shrinks ? on_shrink_step : on_done, rest);
    if (rc == 0) return CNK_HTTP_LATER;
    rest->nodes_change = false;
    rest->nodes_waiter = NULL;
    return refuse(r, 503, rc,
                  "the nodes have no leader at the moment; try again. If half of the voters or more are lost for good, "
                  "'chronikd cluster recover --lost ID,ID' goes on without them, and may lose acknowledged records");
}

static int change_one(const cnk_http_request *r, cnk_node_change what, const char *value) {
    const size_t len = strcspn(value, "&");
    char node[CNK_HTTP_TARGET_MAX];
    unsigned words;
    snprintf(node, sizeof node, "%.*s", (int)len, value);
    if (!read_words(value + len, &words))
        return refuse(r, 400, CHRONIK_EINVAL,
                      "only the parameters force and accept-loss may follow the node, each either true or false");
    if (what == CNK_NODE_CANCEL && strcmp(node, "all") == 0) return change(r, what, -1, 0);
    const long id = id_of(cnk_api_of(r)->rt->broker, node);
    if (id < 0)
        return refuse(r, 400, CHRONIK_EINVAL, "give the id of a node, or the host of a node that is waiting to join");
    return change(r, what, (int32_t)id, words);
}

/* The first parameter names the change. A name without '=' is a flag, which must say yes. */
static bool asks_for(const char *query, const char *name) {
    if (strncmp(query, name, strlen(name)) != 0) return false;
    if (strchr(name, '=')) return true;

    /* Released programs may send these. Most URL encoders write a bare name as `name=`. */
    const char *rest = query + strlen(name);
    if (strcmp(rest, "=") == 0 || strcmp(rest, "=yes") == 0) return true;

    bool on;
    return cnk_http_flag(query, name, &on) == 0 && on;
}

int cnk_rest_admin_nodes(cnk_http_request *r) {
    static const struct {
        const char *name;
        cnk_node_change what;
    } all[] = {{"add=", CNK_NODE_ADD},       {"remove=", CNK_NODE_REMOVE},      {"replace=", CNK_NODE_REPLACE},
               {"cancel=", CNK_NODE_CANCEL}, {"rebalance", CNK_NODE_REBALANCE}, {"upgrade", CNK_NODE_UPGRADE}};
    size_t i = 0;
    if (strncmp(r->query, "begin=", 6) == 0) return begin(r, r->query + 6);
    while (i < sizeof all / sizeof all[0] && !asks_for(r->query, all[i].name)) i++;
    if (i == sizeof all / sizeof all[0])
        return refuse(r, 400, CHRONIK_EINVAL,
                      "give one of add=ID, remove=ID, replace=ID, cancel=ID, rebalance, upgrade or begin=ADDRESS");
    if (cnk_api_of(r)->rt->peer_count == 0)
        return refuse(r, 409, CHRONIK_EUNSUPPORTED,
                      "this is a single node; 'chronikd cluster add-node HOST' begins a cluster");
    if (strchr(all[i].name, '=') == NULL) return change(r, all[i].what, 0, 0);
    return change_one(r, all[i].what, r->query + strlen(all[i].name));
}

int cnk_rest_admin_shrink(cnk_http_request *r) {
    char *end = NULL;
    const long size = strncmp(r->query, "nodes=", 6) == 0 ? strtol(r->query + 6, &end, 10) : 0;
    if (size < 1 || size > INT32_MAX || *end)
        return refuse(r, 400, CHRONIK_EINVAL, "give the number of nodes that stay, as in nodes=3");
    if (cnk_api_of(r)->rt->peer_count > 0) return change(r, CNK_NODE_SHRINK, (int32_t)size, 0);
    cnk_put(r->body, "{\"done\":true,\"status\":\"this is a single node\"}\n");
    return 200;
}
