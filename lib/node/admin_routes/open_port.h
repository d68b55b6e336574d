/* Finds the ports of the cluster that admit anonymous clients from other machines, and names these clients. */
#ifndef CNK_ADMIN_ROUTES_OPEN_PORT_H
#define CNK_ADMIN_ROUTES_OPEN_PORT_H

#include "node/dispatch/api.h"

/* Fills `port` in, as cnk_kafka_options.find_open_port describes. `api` is the node's cnk_api. The thread of `home`. */
int cnk_manage_find_open_port(void *api, cnk_shard *home, cnk_kafka_open_port *port);

#endif
