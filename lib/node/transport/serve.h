/* Connections that the host has accepted. Any thread. */
#ifndef CNK_TRANSPORT_SERVE_H
#define CNK_TRANSPORT_SERVE_H

#include "node/transport/conn.h"
#include "node/transport/transport.h"

/* A connection of the host's: counts it, reads the settings, and sends it to `arrival`'s shard. `arrival` has the addresses, as far as
 * they are known; io NULL: a socket's. On failure nothing has been taken. */
int cnk_transport_host_conn_arrive(cnk_transport *transport, const char *const *settings, chronik_error *err,
                                   transport_arrival *arrival);

#endif
