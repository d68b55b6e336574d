/* The guards of Kafka's listeners for controllers and between brokers. Nodes have their own ports, where those do not hold. */
#ifndef CNK_CONF_NODES_H
#define CNK_CONF_NODES_H

#include "platform/conf/conf.h"

/* The key of a cnk_conf_guard whose value is such a listener, as NAME:PROTOCOL. */
#define CNK_CONF_NODES_LISTENER "listener between nodes"

/* Returns EUNSUPPORTED with the remedy if no option of Chronik stands in for such a listener's login, certificates or
 * TLS. */
int cnk_conf_check_nodes(const cnk_conf *conf, chronik_error *err);

#endif
