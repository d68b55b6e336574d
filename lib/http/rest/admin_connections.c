/* GET /admin/connections: the clients' connections on all nodes. Shard 0's thread; a job merges the rows and writes them. */
#include "http/rest/handlers.h"

#include <inttypes.h>

#include "node/admin_routes/connections.h"
#include "node/transport/tool.h"
#include "node/transport/transport.h"
#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"

enum { BODY_BYTES_MAX = 64 << 20 };

typedef struct connections_call {
    cnk_api_call call;
    cnk_connections all;
    cnk_writer list; /* the job's */
} connections_call;

static void put_known(cnk_writer *to, const char *name, cnk_text text) {
    if (text.len > 0)
        cnk_json_text(to, name, text);
    else
        cnk_json_null(to, name);
}

static void put_row(cnk_writer *to, const cnk_connection_row *row) {
    static const char *const protocols[CNK_NET_PROTOCOLS] = {"kafka", "http", "postgresql", "library"};
    const cnk_net_client *c = &row->client;
    const uint64_t *rates = row->rates.per_100_s;
    char buffer[CNK_CONNECTION_ADDRESS_BYTES];

    cnk_json_line(to);
    cnk_json_object(to, NULL);
    cnk_json_int(to, "node_id", row->node);
    cnk_json_text(to, "address", cnk_connection_address(c, buffer));
    cnk_json_text(to, "listener", c->listener);
    cnk_json_string(to, "protocol", protocols[c->protocol]);
    cnk_json_bool(to, "tls", c->tls);

    put_known(to, "user", c->user);
    put_known(to, "client_id", c->client_id);
    put_known(to, "software", c->software);
    put_known(to, "version", c->version);

    cnk_json_uint(to, "age_ms", row->rates.age_ms);
    cnk_json_uint(to, "received_bytes_per_s", (rates[CNK_NET_RECEIVED] + 50) / 100);
    cnk_json_uint(to, "sent_bytes_per_s", (rates[CNK_NET_SENT] + 50) / 100);
    cnk_json_key(to, "requests_per_s");
    cnk_putf(to, "%" PRIu64 ".%02" PRIu64, rates[CNK_NET_REQUESTS] / 100, rates[CNK_NET_REQUESTS] % 100);
    cnk_json_object_end(to);
}

static int write_list(cnk_service_task *task) {
    connections_call *c = cnk_api_call_of(task);
    const int rc = cnk_connections_merge(&c->all);
    if (rc) return rc;

    cnk_json_object(&c->list, NULL);
    cnk_json_uint(&c->list, "count", c->all.match_count);
    cnk_json_array(&c->list, "connections");
    for (size_t i = 0; i < c->all.row_count && !c->list.error; i++) put_row(&c->list, &c->all.rows[i]);
    cnk_json_array_end(&c->list);
    return c->list.error;
}

static bool is_named(cnk_text wanted, const char *name) {
    return wanted.len == strlen(name) && strncasecmp(wanted.p, name, wanted.len) == 0;
}

/* An empty list would say that a port can be closed, although its name was only mistyped. */
static bool has_listener(const cnk_api_call *call, cnk_text wanted) {
    const cnk_transport *transport = call->rest->transport;
    const cnk_meta_nodes *nodes = cnk_shard_image(call->task.shard)->nodes;

    for (const transport_listener *l = transport->listeners; l < transport->listeners + transport->listener_count; l++)
        if (l->kind != LISTENER_PEERS && is_named(wanted, l->kind == LISTENER_KAFKA ? l->title : l->name)) return true;

    for (size_t n = 0; nodes && n < nodes->count; n++)
        for (size_t i = 0; i < nodes->at[n].listener_count; i++)
            if (is_named(wanted, nodes->at[n].listeners[i].name)) return true;

    return is_named(wanted, "host") || is_named(wanted, "shared") || is_named(wanted, cnk_transport_tool_listener);
}

static void finish(cnk_service_task *task) {
    connections_call *c = cnk_api_call_of(task);
    cnk_api_call *call = &c->call;
    char why[CNK_CONNECTIONS_WHY_BYTES];

    if (task->error == CHRONIK_ENOTFOUND) {
        cnk_api_refuse(call, 404, "the cluster has no node %" PRId32, c->all.only_node);
    } else if (task->error == CHRONIK_ETOOLARGE) {
        cnk_api_refuse(call, 400, "the list is larger than %d MiB; lower the limit, or filter it",
                       BODY_BYTES_MAX >> 20);
    } else if (task->error) {
        cnk_api_end(call, task->error, -1);
    } else if (c->all.match_count == 0 && c->all.query.listener.p && !has_listener(call, c->all.query.listener)) {
        cnk_api_refuse(call, 404, "no listener has that name; the unfiltered list shows each connection's listener");
    } else {
        for (const cnk_connections_node *n = c->all.nodes; n < c->all.nodes + c->all.node_count; n++)
            if (n->error) cnk_api_missing_add(&call->missing, NULL, -1, n->id, cnk_connections_why(n, why));

        c->list.limit = call->body.limit; /* so that its end always fits */
        cnk_writer_free(&call->body);
        call->body = c->list;
        c->list = (cnk_writer){0};
        cnk_api_answer(call, cnk_api_missing_close(&call->missing, "missing", 200, &call->body));
    }
}

static void on_gathered(cnk_service_task *task) {
    connections_call *c = cnk_api_call_of(task);

    if (!c->call.waiter)
        cnk_api_close(&c->call);
    else if (task->error)
        finish(task);
    else
        cnk_service_compute(task, c->call.rt->io, write_list, finish);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    connections_call *c = (connections_call *)call;
    const cnk_http_arguments *a = r->arguments;

    c->all.only_node = (int32_t)cnk_http_arg_number(a, "node", -1);
    c->all.query =
        (cnk_connection_query){.host = cnk_http_arg_text(a, "ip"),
                               .listener = cnk_http_arg_text(a, "listener"),
                               .user = cnk_http_arg_text(a, "user"),
                               .client_id = cnk_http_arg_text(a, "client-id"),
                               .text = cnk_http_arg_text(a, "text"),
                               .key = cnk_connection_key_of(cnk_http_arg_string(a, "sort")),
                               .reverse = cnk_http_arg_number(a, "reverse", 0) != 0,
                               .limit = (uint32_t)cnk_http_arg_number(a, "limit", CNK_CONNECTIONS_LIMIT_MAX)};

    cnk_writer_growing(&c->list, BODY_BYTES_MAX);
    cnk_connections_gather(&c->all, call->rest, &call->task, on_gathered);
    return CNK_HTTP_LATER;
}

static void cancel(cnk_api_call *call) { cnk_service_task_cancel(&call->task); }

static void release(cnk_api_call *call) {
    connections_call *c = (connections_call *)call;

    cnk_connections_free(&c->all);
    cnk_writer_free(&c->list);
}

const cnk_api_handler cnk_rest_connections_get = {
    .size = sizeof(connections_call), .run = run, .cancel = cancel, .free = release};
