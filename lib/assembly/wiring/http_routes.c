/* Joins the HTTP server, the dispatcher and the tables of routes. */
#include "http/console/routes.h"
#include "http/gateway/gateway.h"
#include "http/rest/routes.h"
#include "links/routes/links.h"
#include "node/dispatch/dispatch.h"
#include "node/admin_routes/handlers.h"
#include "node/transport/conn.h"
#include "assembly/wiring/node.h"
#include "schemas/routes/routes.h"
#include "search/elastic/routes.h"
#include "sql/routes/routes.h"
#include "testkit/controls/testkit.h"

/* The first table that has a request's path serves it. Any first segment may be the name of an index, so the searches come last. */
const cnk_api_table *const cnk_node_http_tables[] = {&cnk_rest_probe_routes,
                                                     &cnk_gateway_routes,
                                                     &cnk_gateway_proxy_routes,
                                                     &cnk_elastic_bulk_routes,
                                                     &cnk_manage_routes,
                                                     &cnk_links_routes,
                                                     &cnk_schemas_encode_routes,
                                                     &cnk_rest_admin_routes,
                                                     &cnk_rest_openapi_routes,
                                                     &cnk_console_login_routes,
                                                     &cnk_console_file_routes,
                                                     &cnk_console_routes,
                                                     &cnk_sql_routes,
                                                     &cnk_schemas_routes,
                                                     &cnk_testkit_routes,
                                                     &cnk_elastic_lenient_routes,
                                                     &cnk_elastic_routes,
                                                     NULL};

static cnk_net_tls_group *net_of(void *arg, size_t shard) {
    return &((chronik_node *)arg)->transport.shards[shard].tls;
}
static size_t deal(void *arg) { return cnk_transport_shard_next(&((chronik_node *)arg)->transport)->base->index; }
static size_t room(void *arg) { return cnk_transport_http_room(&((chronik_node *)arg)->transport); }
static void style(void *arg, cnk_http_request *r) { cnk_api_dispatch_style(&((chronik_node *)arg)->rest, r); }

const cnk_http_hooks cnk_node_http_hooks = {.state_bytes = sizeof(cnk_api_dispatch),
                                            .net = net_of,
                                            .deal = deal,
                                            .room = room,
                                            .style = style,
                                            .classify = cnk_api_dispatch_classify,
                                            .head = cnk_api_dispatch_head,
                                            .request = cnk_api_dispatch_request,
                                            .ended = cnk_api_dispatch_ended};
