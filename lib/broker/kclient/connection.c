/* The beginning and the end of connections and of their calls. A request moves to another connection only while nothing of it has been
 * encoded, so none is sent twice. The client's thread. */
#include "broker/kclient/connection.h"

#include "platform/base/assert.h"
#include "platform/base/backoff.h"

enum { PAUSE_FIRST_MS = 50, PAUSE_MAX_MS = 1000 };

void cnk_kclient_wake(cnk_kclient *k) {
    if (k->turn_posted) return;
    k->turn_posted = true;
    k->options.loop->ops->defer(k->options.loop->self, &k->turn);
}

void cnk_kclient_conn_wake(cnk_kclient_conn *c) {
    if (!cnk_list_linked(&c->due_link)) cnk_list_push_back(&c->client->due, &c->due_link);
    cnk_kclient_wake(c->client);
}

/* ---- calls -------------------------------------------------------------------------------------------------------- */

void cnk_kclient_finish(cnk_kclient *k, cnk_kclient_call *call, const cnk_kclient_failure *failure) {
    CNK_ASSERT(call->busy && !cnk_list_linked(&call->link));
    call->status = failure ? failure->status : 0;
    if (failure && call->request) call->request->failure = cnk_memdup(failure, sizeof *failure);
    cnk_list_push_back(&k->finished, &call->link);
    cnk_kclient_wake(k);
}

void cnk_kclient_conn_finish(cnk_kclient_conn *c, cnk_kclient_request *r, const cnk_kclient_failure *failure) {
    if (!r->call) {
        cnk_kclient_request_free(r);
        return;
    }
    cnk_list_remove(&r->link);
    r->call->sent = r->sent;
    r->call->version = r->version;
    r->call->connection = c->number;
    cnk_kclient_finish(c->client, r->call, failure);
    if (r->failure) r->failure->address = c->address;
}

int cnk_kclient_conn_version(const cnk_kclient_conn *c, const cnk_kafka_message *m, int min, int max) {
    CNK_ASSERT(m->api_key >= 0 && m->api_key < CNK_KCLIENT_APIS);
    if (max > m->version_max) max = m->version_max;
    if (max > c->versions[m->api_key].max) max = c->versions[m->api_key].max;
    return max < min || max < m->version_min || max < c->versions[m->api_key].min ? -1 : max;
}

/* Chronik shows its own programs more of the topics, and knows them by their ids. */
static const char *client_id_of(const cnk_kclient_conn *c, const cnk_kclient_request *r) {
    const cnk_kclient_options *o = &c->client->options;
    const char *chosen = o->config->values[CNK_KCLIENT_CLIENT_ID];
    const bool lists_topics =
        r->message->api_key == CNK_KAFKA_API_METADATA || r->message->api_key == CNK_KAFKA_API_DESCRIBE_CONFIGS;
    return chosen && !lists_topics ? chosen : o->client_id;
}

bool cnk_kclient_conn_encode(cnk_kclient_conn *c, cnk_kclient_request *r, const void *value) {
    r->version = cnk_kclient_conn_version(c, r->message, r->version_min, r->version_max);
    r->correlation = ++c->correlation & INT32_MAX;
    const int rc = cnk_kclient_request_encode(r, client_id_of(c, r), value);
    if (!rc) return true;
    const cnk_kclient_failure failure =
        rc == CHRONIK_EUNSUPPORTEDVERSION
            ? cnk_kclient_failure_of(CNK_KCLIENT_NO_VERSION, cnk_kclient_request_api(r))
            : cnk_kclient_failure_other(
                  rc, rc == CHRONIK_EINVAL ? "a name in the request is missing, or longer than 32767 bytes" : NULL);
    if (r->of_setup)
        cnk_kclient_conn_fail(c, failure);
    else
        cnk_kclient_conn_finish(c, r, &failure);
    return false;
}

/* ---- addresses for any node: bootstrap.servers, and then the brokers of the last Metadata -------------------------- */

static size_t address_count(const cnk_kclient *k) {
    size_t count = k->options.config->server_count, it = 0;
    for (const cnk_kclient_node *n; (n = cnk_map_next(&k->metadata.nodes, &it));) count += n->listed;
    return count;
}

void cnk_kclient_conn_aim(cnk_kclient_conn *c) {
    const cnk_kclient *k = c->client;
    c->address = c->node->address;
    if (c->node != &k->any) return;
    size_t index = k->options.config->server_count, it = 0;
    c->any_index %= address_count(k);
    c->to_bootstrap = c->any_index < index;
    if (c->to_bootstrap) c->address = k->options.config->servers[c->any_index];
    for (const cnk_kclient_node *n; (n = cnk_map_next(&k->metadata.nodes, &it));)
        if (n->listed && index++ == c->any_index) c->address = n->address;
}

/* ---- connections -------------------------------------------------------------------------------------------------- */

/* After a stall of the loop, a response may wait in the socket. It is read before its request counts as late. */
static void on_time(void *arg) {
    cnk_kclient_conn *c = arg;
    c->readable = true;
    cnk_kclient_conn_wake(c);
}

cnk_kclient_conn *cnk_kclient_conn_new(cnk_kclient *k, cnk_kclient_node *node, uint32_t lane) {
    const chronik_loop *loop = k->options.loop;
    cnk_kclient_conn *c = cnk_calloc(1, sizeof *c);
    if (!c) return NULL;
    if (loop->ops->timer_new(loop->self, on_time, c, &c->timer) ||
        cnk_map_put(&k->lanes, cnk_kclient_lane_key(node->id, lane), c)) {
        loop->ops->timer_free(loop->self, c->timer);
        cnk_free(c);
        return NULL;
    }
    c->client = k;
    c->node = node;
    c->lane = lane;
    c->any_index = k->any_index;
    c->setup_deadline_ns = c->renewal_ns = UINT64_MAX;
    cnk_list_init(&c->waiting);
    cnk_list_init(&c->sent);
    cnk_list_push_back(&k->connections, &c->link);
    cnk_kclient_conn_aim(c);
    cnk_kclient_conn_wake(c);
    return c;
}

static void shut(cnk_kclient_conn *c) {
    cnk_kclient *k = c->client;
    CNK_ASSERT(c->state != CNK_KCLIENT_DEAD);
    c->state = CNK_KCLIENT_DEAD;
    cnk_map_remove(&k->lanes, cnk_kclient_lane_key(c->node->id, c->lane));
    k->options.loop->ops->timer_free(k->options.loop->self, c->timer);
    if (c->has_socket) cnk_net_socket_close(&c->socket);
    c->has_socket = false;
    if (c->node == &k->any) k->any_index = c->any_index + 1;
    cnk_kclient_conn_wake(c);
}

static void fail_calls(cnk_kclient_conn *c, const cnk_kclient_failure *failure) {
    CNK_LIST_EACH (it, &c->sent) cnk_kclient_conn_finish(c, CNK_CONTAINER(it, cnk_kclient_request, link), failure);
    CNK_LIST_EACH (it, &c->waiting) cnk_kclient_conn_finish(c, CNK_CONTAINER(it, cnk_kclient_request, link), failure);
}

void cnk_kclient_conn_end(cnk_kclient_conn *c, cnk_kclient_failure failure) {
    shut(c);
    fail_calls(c, &failure);
}

static bool try_next_address(cnk_kclient_conn *c) {
    cnk_kclient *k = c->client;
    if (c->node != &k->any || c->any_tries + 1 >= address_count(k)) return false;
    cnk_kclient_conn *next = cnk_kclient_conn_new(k, c->node, c->lane);
    if (!next) return false;
    next->any_tries = c->any_tries + 1;
    CNK_LIST_EACH (it, &c->waiting) {
        if (CNK_CONTAINER(it, cnk_kclient_request, link)->of_setup) continue;
        cnk_list_remove(it);
        cnk_list_push_back(&next->waiting, it);
    }
    return true;
}

/* The other brokers would refuse a login as well, and one that is down would hide the reason. */
void cnk_kclient_conn_fail(cnk_kclient_conn *c, cnk_kclient_failure failure) {
    const bool of_login = failure.status == CHRONIK_ECLUSTERAUTH && c->has_received;
    shut(c);
    if (c->number == 0 && (of_login || !try_next_address(c)) && !c->client->options.interactive)
        c->node->retry_ns = cnk_kclient_now(c->client) +
                            cnk_backoff(PAUSE_FIRST_MS, c->node->failures++, PAUSE_MAX_MS) * CNK_KCLIENT_MS;
    fail_calls(c, &failure);
}

void cnk_kclient_conn_reap(cnk_kclient_conn *c) {
    if (c->working || c->tls.count > 0) return;
    CNK_ASSERT(cnk_list_empty(&c->waiting) && cnk_list_empty(&c->sent));
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->due_link);
    cnk_kclient_response_free(c->response);
    cnk_kclient_sasl_free(&c->sasl);
    cnk_net_tls_drop(c->context);
    cnk_free(c);
}
