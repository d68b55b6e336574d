/* Connections of tools that have logged in at a shared directory's socket. They have the host's rights. */
#ifndef CNK_TRANSPORT_TOOL_H
#define CNK_TRANSPORT_TOOL_H

#include "node/runtime/runtime.h"

/* The `listener` of their HTTP requests. Compare the address, since a user may give a listener any name. */
extern const char cnk_transport_tool_listener[];

/* Takes a socket that speaks HTTP. Shard 0's thread, while the node is ready. */
void cnk_transport_tool_serve_http(cnk_runtime *rt, int fd);
/* Takes a socket that speaks Kafka's protocol. The broker advertises `address` on it. */
void cnk_transport_tool_serve_kafka(cnk_runtime *rt, int fd, const char *address);

#endif
