/* See admin_clients.h. */
#include "rest/admin_clients.h"

#include "base/put.h"
#include "kafka/instances.h"
#include "rest/rest.h"

int cnk_rest_clients_get(cnk_http_request *r) {
    const cnk_rest *rest = cnk_rest_of(r);
    const chronik_loop *loop = rest->rt->shards[0].loop;
    cnk_putf(r->body, "{\"node_id\":%d,\"clients\":", (int)rest->rt->identity.node_id);
    cnk_instances_json(rest->transport->instances, loop->ops->now_ns(loop->self), r->body);
    cnk_put(r->body, "}\n");
    return 200;
}
