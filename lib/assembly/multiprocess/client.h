/* A node with shared=true or attach: it has no broker, and sends its calls to the directory's server. Any thread. */
#ifndef CNK_MULTIPROCESS_CLIENT_H
#define CNK_MULTIPROCESS_CLIENT_H

#include "node/runtime/runtime.h"

/* Gives a new node its proxy. `copy_node` makes another new node with these options, for a forked child.
 * EUNSUPPORTED: the options are a cluster's. ENOMEM. */
int cnk_shared_client_new(cnk_runtime *rt, int (*copy_node)(const cnk_conf *conf, chronik_node **ret_node),
                          chronik_error *err);
/* Frees the proxy's memory with the node's. */
void cnk_shared_client_free(cnk_runtime *rt);

/* Does the work of chronik_node_start. */
int cnk_shared_client_start(cnk_runtime *rt, chronik_error *err);
/* Does the work of chronik_node_stop. */
void cnk_shared_client_stop(cnk_runtime *rt, int deadline_ms);
/* Does the work of chronik_node_free. */
void cnk_shared_client_close(cnk_runtime *rt);

#endif
