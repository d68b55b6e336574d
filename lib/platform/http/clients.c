/* Describes the server's connections for the list of clients. The thread of each connection's shard. */
#include "platform/http/state.h"

/* "curl/8.5.0" and "Mozilla/5.0 (X11; …)" begin with a product and its version (RFC 9110, 10.1.5). */
static void split_agent(cnk_text agent, cnk_net_client *client) {
    const char *slash = agent.len > 0 ? memchr(agent.p, '/', agent.len) : NULL;
    client->software = agent;
    if (!slash) return;

    const char *end = agent.p + agent.len, *blank = memchr(slash, ' ', (size_t)(end - slash));
    client->software.len = (size_t)(slash - agent.p);
    client->version = (cnk_text){slash + 1, (size_t)((blank ? blank : end) - slash - 1)};
}

void cnk_http_each_client(const cnk_http_server *server, size_t shard, cnk_net_client_visit *visit, void *arg) {
    CNK_LIST_EACH (l, &server->shards[shard].connections) {
        const http_connection *c = CNK_CONTAINER(l, http_connection, link);
        if (c->local) continue;

        cnk_net_client client = {.protocol = CNK_NET_HTTP,
                                 .host = cnk_text_of(c->peer.host),
                                 .port = c->peer.port,
                                 .listener = cnk_text_of(c->listener),
                                 .tls = c->secure != NULL,
                                 .user = cnk_net_label_text(&c->user),
                                 .serial = c->serial};
        split_agent(cnk_net_label_text(&c->agent), &client);
        visit(arg, &client, &c->traffic);
    }
}

void cnk_http_name_user(http_exchange *x, const char *principal) {
    if (x->connection && !x->connection->local) cnk_net_label_set(&x->connection->user, cnk_text_of(principal));
}
