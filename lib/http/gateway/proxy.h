/* The form of the answers of Confluent's REST Proxy, version 2 (N19). */
#ifndef CNK_GATEWAY_PROXY_H
#define CNK_GATEWAY_PROXY_H

#include "node/dispatch/call.h"

#define CNK_GATEWAY_PROXY_TYPE "application/vnd.kafka.v2+json"

/* A style's `put_error`. It gives each status the error code that Confluent's proxy has for it. */
void cnk_gateway_proxy_error_put(cnk_writer *to, int status, const char *why);

#endif
