/* The node's status. */
#ifndef CNK_CONSOLE_NODE_H
#define CNK_CONSOLE_NODE_H

#include "http/console/console.h"
#include "platform/http/server.h"

int cnk_console_node(cnk_http_request *r); /* the status */

#endif
