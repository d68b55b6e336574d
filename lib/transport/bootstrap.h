/* Bootstraps a cluster, or waits to join one. */
#ifndef CNK_TRANSPORT_BOOTSTRAP_H
#define CNK_TRANSPORT_BOOTSTRAP_H

#include "transport/transport.h"

/* Blocks until the cluster has begun; ESHUTDOWN. */
int cnk_transport_bootstrap(cnk_transport *transport, chronik_error *err);
/* Of a single node. */
int cnk_transport_bootstrap_alone(cnk_transport *transport, cnk_founding *ret_founding, chronik_error *err);

#endif
