/* The tables of Elasticsearch's routes, and their handlers. Shard 0's thread; _bulk runs on any. */
#ifndef CNK_ELASTIC_ROUTES_H
#define CNK_ELASTIC_ROUTES_H

#include "node/dispatch/call.h"

/* The variants of cnk_elastic_write_handler. */
enum { ELASTIC_INDEX_PUT, ELASTIC_INDEX_DELETE, ELASTIC_MAPPING_PUT, ELASTIC_DOCUMENT_PUT, ELASTIC_DOCUMENT_DELETE };

extern const cnk_api_table cnk_elastic_routes, cnk_elastic_lenient_routes, cnk_elastic_bulk_routes;
extern const cnk_api_handler cnk_elastic_write_handler, cnk_elastic_bulk_handler;

/* Returns whether the request's path is below /_documents. */
static inline bool cnk_elastic_is_of_documents(const cnk_http_request *r) { return r->arguments->prefix.len > 0; }

/* Runs a search. The row's variant is its search_answer. Returns the status, or CNK_HTTP_LATER. */
int cnk_elastic_search(cnk_http_request *request);
/* Describes a topic's fields. A user who may not read it gets the 404 of an unknown path. */
int cnk_elastic_topic_get(cnk_http_request *request);
/* Describes the node. */
int cnk_elastic_info(cnk_http_request *request);
/* Describes the cluster's health. */
int cnk_elastic_health(cnk_http_request *request);
/* Describes an index's shards and replicas. */
int cnk_elastic_settings(cnk_http_request *request);
/* Does nothing, since all that is acknowledged is found. */
int cnk_elastic_refresh(cnk_http_request *request);

#endif
