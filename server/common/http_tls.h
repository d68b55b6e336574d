/* TLS for http_client.c, by the options of chronikd. */
#ifndef SERVER_HTTP_TLS_H
#define SERVER_HTTP_TLS_H

#include "http_client.h"

/* Whether the question goes over TLS: where the node's port has it and the socket leads to another machine, or where the options name nothing but
 * whom to trust. */
bool http_tls_wanted(const chronik_config *config, int fd);
/* As http_transport, on a connected socket, which stays the caller's. */
char *http_tls_exchange(const chronik_config *config, int fd, const char *host, const char *request,
                        char why[HTTP_WHY_BYTES]);

#endif
