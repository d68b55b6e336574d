/* Stands in for the admin API and the probes, after `configure --without-http`. The node opens no port for HTTP, and chronik_request takes
 * only the routes of links, which have no calls of their own. */
#include "http/rest/routes.h"
#include "assembly/stubs/refuse.h"

const cnk_api_table cnk_rest_admin_routes = CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/admin/links*", HTTP)});
const cnk_api_table cnk_rest_probe_routes = CNK_ABSENT_NO_ROUTES;
const cnk_api_table cnk_rest_openapi_routes = CNK_ABSENT_NO_ROUTES;
