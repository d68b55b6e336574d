/* Tries a node's certificate as the other nodes would, by a handshake of the node with itself, in memory. */
#ifndef CNK_NET_TLS_TRIAL_H
#define CNK_NET_TLS_TRIAL_H

#include "platform/net/certificates.h"

/* Connects a client's context to a server's, whose certificate must name `host`. Returns 0, ENOMEM, or EPROTO with the reason.
 * It takes milliseconds. Any thread. */
int cnk_net_tls_try(const cnk_net_tls *client, const cnk_net_tls *server, const char *host, chronik_error *err);

#endif
