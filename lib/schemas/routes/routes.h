/* The routes of Confluent's API for a schema registry, and the one that encodes JSON by a schema. */
#ifndef CNK_SCHEMAS_ROUTES_ROUTES_H
#define CNK_SCHEMAS_ROUTES_ROUTES_H

#include "node/dispatch/call.h"
#include "schemas/registry/call.h"

#define CNK_SCHEMAS_MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

extern const cnk_api_table cnk_schemas_routes, cnk_schemas_encode_routes;
extern const cnk_api_handler cnk_schemas_handler;

/* Fills in a request of the registry, which has its `content`, from a row and its arguments. Returns 0, or the result of a refusal. */
int cnk_schemas_request_read(cnk_registry_request *q, const cnk_api_route *route, const cnk_http_arguments *arguments);

#endif
