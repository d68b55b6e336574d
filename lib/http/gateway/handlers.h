/* Declares the handlers of the gateway's routes, for the table in routes.c. */
#ifndef CNK_GATEWAY_HANDLERS_H
#define CNK_GATEWAY_HANDLERS_H

#include "node/dispatch/call.h"

/* Appends the request's records to a topic. */
extern const cnk_api_handler cnk_gateway_produce_handler;

/* Reads a topic's records, at once or as a stream of events. */
extern const cnk_api_handler cnk_gateway_read_handler;

/* Locks jobs of a share group; acknowledges them. */
extern const cnk_api_handler cnk_gateway_take_handler, cnk_gateway_ack_handler;

/* Confluent's REST Proxy: appends records; describes topics. */
extern const cnk_api_handler cnk_gateway_proxy_produce_handler, cnk_gateway_proxy_topics_handler;

extern const cnk_http_param cnk_gateway_produce_parameters[], cnk_gateway_read_parameters[];
extern const cnk_http_param cnk_gateway_take_parameters[], cnk_gateway_ack_parameters[];

/* Checks that the name in the path is a topic's that the client may produce to. Returns true, or has ended the call with a refusal. */
bool cnk_gateway_require_topic(cnk_api_call *call);

#endif
