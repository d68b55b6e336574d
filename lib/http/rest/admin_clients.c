/* GET /admin/clients: the metrics that clients have pushed. Shard 0's thread. */
#include "http/rest/handlers.h"

#include "broker/kafka/instances.h"
#include "node/dispatch/api.h"
#include "platform/base/json_writer.h"

int cnk_rest_clients_get(cnk_http_request *r) {
    const cnk_api *rest = cnk_api_of(r);
    const chronik_loop *loop = rest->rt->shards[0].loop;
    cnk_json_object(r->body, NULL);
    cnk_json_int(r->body, "node_id", rest->rt->identity.node_id);
    cnk_json_key(r->body, "clients");
    cnk_instances_json(rest->transport->instances, loop->ops->now_ns(loop->self), r->body);
    cnk_json_finish(r->body);
    return 200;
}
