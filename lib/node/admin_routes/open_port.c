/* See open_port.h. The verdict covers the cluster, so it does not depend on the node that is asked.
 *
 * The metadata says which listeners have a login. It lacks their bind addresses and whether they require certificates, so each
 * node tells its open port itself, with its connections. A node that does not respond counts as open if it advertises a
 * PLAINTEXT listener beyond loopback.
 *
 *     the caller's shard ─► shard 0: gather, describe ─► the caller's shard: `done` */
#include "node/admin_routes/open_port.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/admin_routes/connections.h"
#include "node/transport/listener_security.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/conf/bind.h"

enum { ROWS_MAX = 1000, NAMED_MAX = 5, NAME_BYTES_MAX = 40 };
#define ANONYMOUS "User:ANONYMOUS"

typedef struct search {
    chronik_post post;
    cnk_service_task task;
    cnk_api *api;
    const chronik_loop *home;
    cnk_kafka_open_port *port;
    cnk_connections anonymous;
} search;

/* ---- the listeners -------------------------------------------------------------------------------------------------- */

/* Returns whether any Kafka listener of the cluster has a login, or lacks one. This node knows its own best. */
static bool has_listener(const cnk_api *api, const cnk_shard *shard, bool with_login) {
    const cnk_transport *transport = api->transport;
    const cnk_meta_nodes *nodes = cnk_shard_image(shard)->nodes;

    for (size_t i = 0; i < transport->listener_count; i++)
        if (transport->listeners[i].kind == LISTENER_KAFKA && transport->listeners[i].door.login == with_login)
            return true;

    for (size_t n = 0; nodes && n < nodes->count; n++)
        for (size_t i = 0; nodes->at[n].who.node != api->rt->identity.node_id && i < nodes->at[n].listener_count; i++)
            if (((nodes->at[n].listeners[i].protocol & CNK_CONF_SASL_PLAINTEXT) != 0) == with_login) return true;
    return false;
}

static uint16_t open_port_of(const search *s, const cnk_connections_node *n) {
    if (n->id == s->api->rt->identity.node_id) return cnk_transport_open_port(s->api->transport);
    if (!n->error) return n->open_port;

    const cnk_meta_node *known = cnk_meta_node_find(cnk_shard_image(s->task.shard), n->id);
    for (size_t i = 0; known && i < known->listener_count; i++) {
        const cnk_meta_listener *l = &known->listeners[i];
        if (l->protocol == CNK_CONF_PLAINTEXT && !cnk_conf_is_loopback(l->host, strlen(l->host))) return l->port;
    }
    return 0;
}

/* ---- the clients ---------------------------------------------------------------------------------------------------- */

/* Kafka's tools print the message as it is, so it has only printable ASCII. */
static void put_shown(cnk_writer *to, cnk_text text) {
    const size_t begin = to->len;
    size_t at = 0;

    for (; at < text.len && to->len - begin < NAME_BYTES_MAX; at++) {
        const uint8_t c = (uint8_t)text.p[at];
        cnk_putf(to, c < ' ' || c > '~' || c == '\'' || c == '\\' ? "\\x%02x" : "%c", c);
    }
    if (at < text.len) cnk_put(to, "...");
}

static bool is_asker(const search *s, const cnk_connection_row *row) {
    const chronik_address *asker = &s->port->asker;
    return row->node == s->api->rt->identity.node_id && asker->port != 0 && row->client.port == asker->port &&
           cnk_text_is(row->client.host, asker->host);
}

static bool is_among(const cnk_net_client *client, const cnk_net_client *const *named, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (cnk_text_equal(client->host, named[i]->host) && cnk_text_equal(client->client_id, named[i]->client_id))
            return true;
    return false;
}

/* Names the busiest clients. One that has several connections is named once. */
static void put_clients(const search *s, cnk_writer *to) {
    const cnk_connections *all = &s->anonymous;
    const cnk_net_client *named[NAMED_MAX];
    size_t named_count = 0;
    uint64_t others = all->match_count - all->row_count;

    for (const cnk_connection_row *row = all->rows; row < all->rows + all->row_count; row++) {
        if (is_asker(s, row) || is_among(&row->client, named, named_count)) continue;
        if (named_count == NAMED_MAX) {
            others++;
            continue;
        }

        cnk_put(to, named_count == 0 ? ". Anonymous now: '" : ", '");
        put_shown(to, row->client.client_id);
        cnk_put(to, "' at ");
        put_shown(to, row->client.host);
        named[named_count++] = &row->client;
    }

    if (others > 0) cnk_putf(to, ", and %" PRIu64 " more; see 'chronik-ctl connections --user ANONYMOUS'", others);

    for (size_t i = 0; i < all->node_count; i++)
        if (all->nodes[i].error) {
            cnk_putf(to, ". The clients of node %d are unknown", (int)all->nodes[i].id);
            return;
        }
    if (named_count == 0) cnk_put(to, ". No other anonymous client is connected now");
}

/* The C API cuts an error's text, so the remedy comes before the clients. */
static void describe(const search *s) {
    const cnk_connections_node *n = s->anonymous.nodes, *end = n + s->anonymous.node_count;
    cnk_kafka_open_port *port = s->port;
    cnk_writer to;

    while (n < end && !open_port_of(s, n)) n++;
    if (n == end) return;

    port->bars_users = !has_listener(s->api, s->task.shard, true);
    cnk_writer_fixed(&to, port->text, sizeof port->text - 1);
    cnk_putf(&to, "port %u", open_port_of(s, n));
    if (s->anonymous.node_count > 1) cnk_putf(&to, " of node %d", (int)n->id);
    cnk_put(&to, " admits anonymous clients from other machines");
    cnk_put(&to, port->bars_users
                     ? ", and no listener has a login. Name the first user in sasl.users, or add a SASL listener"
                     : ". Remove its listener once they all log in");

    if (port->names_clients) put_clients(s, &to);
    port->text[to.len] = '\0';
}

/* ---- the steps ------------------------------------------------------------------------------------------------------ */

static void arrive_home(chronik_post *post) {
    search *s = CNK_CONTAINER(post, search, post);
    cnk_kafka_open_port *port = s->port;

    cnk_free(s);
    port->done(port);
}

static void go_home(search *s, int error) {
    s->port->error = error;
    s->post.run = arrive_home;
    s->home->ops->post(s->home->self, &s->post);
}

static void on_gathered(cnk_service_task *task) {
    search *s = CNK_CONTAINER(task, search, task);
    const int rc = task->error ? task->error : cnk_connections_merge(&s->anonymous);
    if (!rc) describe(s);

    cnk_connections_free(&s->anonymous);
    cnk_service_task_close(task);
    go_home(s, rc);
}

static void gather(chronik_post *post) {
    search *s = CNK_CONTAINER(post, search, post);
    cnk_runtime *rt = s->api->rt;

    const int rc = cnk_service_task_open(&s->task, rt->shards[0].broker, &rt->calls_open);
    if (rc)
        go_home(s, rc);
    else
        cnk_connections_gather(&s->anonymous, s->api, &s->task, on_gathered);
}

int cnk_manage_find_open_port(void *arg, cnk_shard *home, cnk_kafka_open_port *port) {
    cnk_api *api = arg;
    const cnk_meta_nodes *nodes = cnk_shard_image(home)->nodes;
    const bool is_alone = !nodes || nodes->count < 2;
    if (is_alone ? !cnk_transport_open_port(api->transport) : !has_listener(api, home, false)) return CNK_DONE;

    search *s = cnk_malloc(sizeof *s);
    if (!s) return CHRONIK_ENOMEM;

    *s = (search){.post.run = gather, .api = api, .home = cnk_shard_loop(home), .port = port};
    s->anonymous.only_node = -1;
    s->anonymous.query = (cnk_connection_query){.user = cnk_text_of(ANONYMOUS), .only_kafka = true, .limit = ROWS_MAX};

    const chronik_loop *first = api->rt->shards[0].loop;
    first->ops->post(first->self, &s->post);
    return CNK_PENDING;
}
