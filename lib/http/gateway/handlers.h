/* Declares the handlers of the gateway's routes, for the table in routes.c. */
#ifndef CNK_GATEWAY_HANDLERS_H
#define CNK_GATEWAY_HANDLERS_H

#include "node/api/call.h"

/* Appends the request's records to a topic. */
extern const cnk_api_handler cnk_gateway_produce_handler;

/* Reads a topic's records, at once or as a stream of events. */
extern const cnk_api_handler cnk_gateway_read_handler;

/* Locks jobs of a share group; acknowledges them. */
extern const cnk_api_handler cnk_gateway_take_handler, cnk_gateway_ack_handler;

/* Elasticsearch's _bulk. */
extern const cnk_api_handler cnk_gateway_bulk_handler;

/* Confluent's REST Proxy: appends records; describes topics. */
extern const cnk_api_handler cnk_gateway_proxy_produce_handler, cnk_gateway_proxy_topics_handler;

#endif
