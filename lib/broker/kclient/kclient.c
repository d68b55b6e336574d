/* The client's calls, and its turn: it moves the connections that are due, and then calls `done` for the finished calls.
 * A call is busy from its send to its `done` or cancel; meanwhile its request is in one connection's list, or it is in `finished`.
 * The loop's thread. */
#include <stdio.h>

#include "broker/kclient/connection.h"
#include "platform/base/assert.h"

enum {
    SETUP_TIMEOUT_MS = 15000,
    METADATA_SOURCE_MS =
        60000, /* then another broker is asked, since one that is cut off may give old leaders for ever */
};

/* ---- the turn ----------------------------------------------------------------------------------------------------- */

/* Makes the call idle, and returns its request, which may be NULL. */
static cnk_kclient_request *release(cnk_kclient *k, cnk_kclient_call *call) {
    cnk_kclient_request *r = call->request;
    cnk_list_remove(&call->link);
    call->request = NULL;
    call->busy = false;
    k->call_count--;
    if (r) r->call = NULL;
    return r;
}

static void deliver(cnk_kclient *k, cnk_kclient_call *call) {
    cnk_kclient_request *r = k->delivered = release(k, call);
    call->response = !call->status && r && r->response ? r->response->value : NULL;
    call->why = call->status ? k->why : "";
    call->failure = call->status ? &k->failure : NULL;
    if (call->status) {
        k->failure = r && r->failure ? *r->failure : cnk_kclient_failure_other(call->status, NULL);
        cnk_kclient_failure_print(&k->failure, k->why, sizeof k->why);
    }
    call->done(call);
    k->delivered = NULL;
    cnk_kclient_request_free(r);
}

static void turn(chronik_post *post) {
    cnk_kclient *k = CNK_CONTAINER(post, cnk_kclient, turn);
    for (cnk_list *it; (it = cnk_list_pop_front(&k->due));) {
        cnk_kclient_conn *c = CNK_CONTAINER(it, cnk_kclient_conn, due_link);
        if (c->state == CNK_KCLIENT_DEAD)
            cnk_kclient_conn_reap(c);
        else
            cnk_kclient_exchange(c);
    }
    k->turn_posted = false;
    /* Calls that these callbacks begin have asked for another turn. */
    for (size_t left = k->call_count; left > 0 && !cnk_list_empty(&k->finished); left--)
        deliver(k, CNK_CONTAINER(k->finished.next, cnk_kclient_call, link));
    if (!k->closing || k->turn_posted || !cnk_list_empty(&k->connections)) return;
    void (*closed)(void *arg) = k->closed;
    void *arg = k->closed_arg;
    cnk_kclient_metadata_free(&k->metadata);
    cnk_map_free(&k->lanes);
    cnk_free(k);
    if (closed) closed(arg);
}

/* ---- opening and closing ------------------------------------------------------------------------------------------ */

int cnk_kclient_new(const cnk_kclient_options *options, cnk_kclient **ret_client) {
    const chronik_net_ops *net = options->io->net_ops;
    const cnk_kclient_config *config = options->config;
    CNK_ASSERT(config->server_count > 0);
    if (!net || net->size <= offsetof(chronik_net_ops, connect) || !net->connect) return CHRONIK_EUNSUPPORTED;
    cnk_kclient *k = cnk_calloc(1, sizeof *k);
    if (!k) return CHRONIK_ENOMEM;
    cnk_kclient_options *o = &k->options;
    *o = *options;
    if (config->response_bytes_max) o->response_bytes_max = config->response_bytes_max;
    if (!o->client_id) o->client_id = "chronik";
    if (!o->response_bytes_max) o->response_bytes_max = CNK_KCLIENT_RESPONSE_BYTES;
    if (!o->setup_timeout_ms) o->setup_timeout_ms = SETUP_TIMEOUT_MS;
    k->any.id = k->metadata.controller = CNK_KCLIENT_ANY_NODE;
    k->turn.run = turn;
    cnk_list_init(&k->connections);
    cnk_list_init(&k->due);
    cnk_list_init(&k->finished);
    *ret_client = k;
    return 0;
}

static void hang_up(cnk_kclient_conn *c) {
    cnk_kclient_conn_end(c, cnk_kclient_failure_other(CHRONIK_ECLOSED, "the client has closed the connection"));
}

void cnk_kclient_close(cnk_kclient *k, void (*closed)(void *arg), void *arg) {
    k->closing = true;
    k->closed = closed;
    k->closed_arg = arg;
    CNK_LIST_EACH (it, &k->connections) {
        cnk_kclient_conn *c = CNK_CONTAINER(it, cnk_kclient_conn, link);
        if (c->state != CNK_KCLIENT_DEAD) hang_up(c);
    }
    CNK_LIST_EACH (it, &k->finished) cnk_kclient_cancel(k, CNK_CONTAINER(it, cnk_kclient_call, link));
    cnk_kclient_wake(k);
}

/* ---- connections -------------------------------------------------------------------------------------------------- */

static cnk_kclient_conn *conn_of(const cnk_kclient *k, int32_t node, uint32_t lane) {
    return cnk_map_get(&k->lanes, cnk_kclient_lane_key(node, lane));
}

uint64_t cnk_kclient_connection(const cnk_kclient *k, int32_t node, uint32_t lane) {
    const cnk_kclient_conn *c = conn_of(k, node, lane);
    return c ? c->number : 0;
}

void cnk_kclient_disconnect(cnk_kclient *k, int32_t node, uint32_t lane) {
    cnk_kclient_conn *c = conn_of(k, node, lane);
    if (c) hang_up(c);
}

int cnk_kclient_version(const cnk_kclient *k, int32_t node, uint32_t lane, const cnk_kafka_message *message) {
    const cnk_kclient_conn *c = conn_of(k, node, lane);
    return c && c->number ? cnk_kclient_conn_version(c, message, 0, INT16_MAX) : -1;
}

int cnk_kclient_offered(const cnk_kclient *k, int32_t node, uint32_t lane, int api_key, int *ret_oldest) {
    const cnk_kclient_conn *c = conn_of(k, node, lane);
    const bool known = c && c->number && api_key >= 0 && api_key < CNK_KCLIENT_APIS;
    *ret_oldest = known ? c->versions[api_key].min : 0;
    return known ? c->versions[api_key].max : -1;
}

const cnk_kclient_address *cnk_kclient_address_of(const cnk_kclient *k, int32_t node) {
    const cnk_kclient_conn *c = node == CNK_KCLIENT_ANY_NODE ? conn_of(k, node, 0) : NULL;
    const cnk_kclient_node *n = cnk_kclient_metadata_node(&k->metadata, node);
    return c ? &c->address : n ? &n->address : NULL;
}

/* ---- requests ----------------------------------------------------------------------------------------------------- */

static void begin(cnk_kclient *k, cnk_kclient_call *call) {
    CNK_ASSERT(!call->busy && !k->closing);
    call->busy = true;
    call->sent = false;
    call->connection = 0;
    call->request = NULL;
    cnk_list_init(&call->link);
    k->call_count++;
}

static void refuse(cnk_kclient *k, cnk_kclient_call *call, int status, const char *sentence) {
    const cnk_kclient_failure failure = cnk_kclient_failure_other(status, sentence);
    cnk_kclient_finish(k, call, &failure);
}

/* Returns the call's connection. NULL: the call is refused. */
static cnk_kclient_conn *route(cnk_kclient *k, cnk_kclient_call *call) {
    cnk_kclient_conn *c = conn_of(k, call->node, call->lane);
    cnk_kclient_node *node =
        call->node == CNK_KCLIENT_ANY_NODE ? &k->any : cnk_kclient_metadata_node(&k->metadata, call->node);
    char text[CNK_KCLIENT_DETAIL_BYTES];
    if (call->only_connection && (!c || c->number != call->only_connection)) {
        refuse(k, call, CHRONIK_ECLOSED, "the connection to the broker was lost");
    } else if (!node) {
        snprintf(text, sizeof text, "the cluster gives no address for its broker %d; check that it runs",
                 (int)call->node);
        refuse(k, call, CHRONIK_ENOTFOUND, text);
    } else if (k->call_count > CNK_KCLIENT_REQUESTS_MAX || (!c && k->lanes.count == CNK_KCLIENT_CONNECTIONS_MAX)) {
        refuse(k, call, CHRONIK_EAGAIN, "the client has too many requests or connections");
    } else if (!call->request || (!c && !(c = cnk_kclient_conn_new(k, node, call->lane)))) {
        refuse(k, call, CHRONIK_ENOMEM, NULL);
    } else {
        return c;
    }
    return NULL;
}

void cnk_kclient_send(cnk_kclient *k, cnk_kclient_call *call, const cnk_kafka_message *message, const void *request) {
    begin(k, call);
    cnk_kclient_request *r = call->request = cnk_kclient_request_new(message, call->version_min, call->version_max);
    cnk_kclient_conn *c = route(k, call);
    if (!c) return;
    if (message && !c->number && cnk_kclient_request_hold(r, request)) {
        refuse(k, call, CHRONIK_ENOMEM, NULL);
        return;
    }
    const uint64_t now = cnk_kclient_now(k), from = now > c->throttled_ns ? now : c->throttled_ns;
    r->call = call;
    r->response_message = call->response_message;
    r->of_all_topics =
        message == &cnk_metadata_request_message && ((const cnk_metadata_request *)request)->topics.count < 0;
    r->deadline_ns = from + (call->timeout_ms ? call->timeout_ms : CNK_KCLIENT_TIMEOUT_MS) * CNK_KCLIENT_MS;
    if (r->deadline_ns < c->expiry_ns) c->expiry_ns = r->deadline_ns;
    cnk_list_push_back(&c->waiting, &r->link);
    if (message && c->number) (void)cnk_kclient_conn_encode(c, r, request);
    cnk_kclient_conn_wake(c);
}

void cnk_kclient_connect(cnk_kclient *k, cnk_kclient_call *call) { cnk_kclient_send(k, call, NULL, NULL); }

/* A request on the wire keeps its place, since its response will come. */
void cnk_kclient_cancel(cnk_kclient *k, cnk_kclient_call *call) {
    if (!call->busy) return;
    cnk_kclient_request *r = release(k, call);
    if (r && !(r->sent && cnk_list_linked(&r->link))) cnk_kclient_request_free(r);
}

cnk_kclient_response *cnk_kclient_keep(cnk_kclient *k) {
    CNK_ASSERT(k->delivered && k->delivered->response);
    cnk_kclient_response *response = k->delivered->response;
    k->delivered->response = NULL;
    return response;
}

/* ---- metadata ----------------------------------------------------------------------------------------------------- */

static void ask_any(cnk_kclient *k, cnk_kclient_call *call, const cnk_kafka_message *message, int version_max,
                    const void *request) {
    cnk_kclient_conn *c = conn_of(k, CNK_KCLIENT_ANY_NODE, call->lane);
    const bool idle = c && c->state == CNK_KCLIENT_OPEN && cnk_list_empty(&c->waiting) && cnk_list_empty(&c->sent);
    if (idle && k->metadata.nodes.count > 1 && cnk_kclient_now(k) - c->opened_ns > METADATA_SOURCE_MS * CNK_KCLIENT_MS)
        hang_up(c);
    call->node = CNK_KCLIENT_ANY_NODE;
    call->only_connection = 0;
    call->version_min = 1;
    call->version_max = version_max;
    cnk_kclient_send(k, call, message, request);
}

void cnk_kclient_refresh(cnk_kclient *k, cnk_kclient_call *call, const char *const *topics, int32_t count) {
    cnk_metadata_request request = {.topics.count = count, .allow_auto_topic_creation = false};
    if (count > 0 && !(request.topics.items = cnk_calloc((size_t)count, sizeof *request.topics.items))) {
        begin(k, call);
        refuse(k, call, CHRONIK_ENOMEM, NULL);
        return;
    }
    for (int32_t i = 0; i < count; i++) request.topics.items[i].name = cnk_kafka_string_of(topics[i]);
    ask_any(k, call, &cnk_metadata_request_message, 0, &request);
    cnk_free(request.topics.items);
}

bool cnk_kclient_claim_refresh(cnk_kclient *k, const char *topic, uint64_t period_ns) {
    cnk_kclient_topic *t = cnk_map_get_bytes(&k->metadata.topics, topic, strlen(topic));
    const uint64_t now = cnk_kclient_now(k);
    if (!t || now < t->claimed_until_ns) return false;

    t->claimed_until_ns = now + period_ns;
    return true;
}

/* From version 4 on, the keys are a list. */
void cnk_kclient_find_coordinator(cnk_kclient *k, cnk_kclient_call *call, cnk_kclient_key_type type, const char *key) {
    const cnk_find_coordinator_request request = {.key = cnk_kafka_string_of(key), .key_type = (int8_t)type};
    ask_any(k, call, &cnk_find_coordinator_request_message, 3, &request);
}

const cnk_kclient_topic *cnk_kclient_topic_find(const cnk_kclient *k, const char *name) {
    return cnk_map_get_bytes(&k->metadata.topics, name, strlen(name));
}

const char *cnk_kclient_cluster_id(const cnk_kclient *k) { return k->metadata.cluster_id; }

int32_t cnk_kclient_controller(const cnk_kclient *k) {
    return cnk_kclient_metadata_node(&k->metadata, k->metadata.controller) ? k->metadata.controller
                                                                           : CNK_KCLIENT_ANY_NODE;
}
