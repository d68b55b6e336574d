/* Stands in for records over HTTP. They are encoded by their schemas, so a build without the registry lacks them too. */
#include "http/gateway/gateway.h"
#include "http/gateway/key_forms.h"
#include "assembly/stubs/refuse.h"

const cnk_api_table cnk_gateway_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/_topics/*", REGISTRY)}, {CNK_ABSENT_ROUTE("/_queues/*", REGISTRY)});
const cnk_api_table cnk_gateway_proxy_routes = CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/_rest/*", REGISTRY)});

/* No subject exists, so the routes of schedules take a key as it is given, and look no schema up. */
bool cnk_gateway_schemas_may_exist(const cnk_api_call *call) { return (void)call, false; }
void cnk_gateway_schemas_find(cnk_api_call *call, cnk_gateway_schemas *schemas, cnk_service_step *next) {
    (void)call, (void)schemas, (void)next;
}
void cnk_gateway_schemas_free(cnk_gateway_schemas *schemas) { (void)schemas; }
size_t cnk_gateway_key_versions(const cnk_gateway_schema *schema) { return (void)schema, 0; }
int cnk_gateway_key_forms(const cnk_gateway_schema *schema, cnk_text key, cnk_arena *arena, cnk_text *ret_forms,
                          size_t *ret_count) {
    return (void)schema, (void)key, (void)arena, (void)ret_forms, (void)ret_count, CHRONIK_EUNSUPPORTED;
}
