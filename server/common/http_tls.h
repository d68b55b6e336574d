/* Decides by the options of chronikd whether a request goes over TLS, and whom it trusts. */
#ifndef SERVER_HTTP_TLS_H
#define SERVER_HTTP_TLS_H

#include <chronik/node.h>

#include "connection.h"

/* Whether the request goes over TLS: where the node's port has it and the connection leads to another machine, or where the options name nothing but
 * whom to trust. */
bool http_tls_wanted(const chronik_config *config, const connection *c);
/* Reads the files that the options name. Free the result after a failure too. false: `why` has the cause. */
bool http_tls_read(const chronik_config *config, connection_tls *tls, char why[CONNECTION_WHY_BYTES]);
void http_tls_free(connection_tls *tls); /* it may be zeroed */

#endif
