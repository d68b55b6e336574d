/* Stands in for records over HTTP. They are encoded by their schemas, so a build without the registry lacks them too. */
#include "http/gateway/gateway.h"
#include "node/absent/refuse.h"

const cnk_api_table cnk_gateway_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/_topics/*", REGISTRY)}, {CNK_ABSENT_ROUTE("/_queues/*", REGISTRY)});
const cnk_api_table cnk_gateway_proxy_routes = CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/_rest/*", REGISTRY)});
