/* Bootstraps a cluster, or waits to join one, before the node's storage is opened. Shard 0's thread. */
#ifndef CNK_TRANSPORT_BOOTSTRAP_H
#define CNK_TRANSPORT_BOOTSTRAP_H

#include "node/transport/transport.h"

/* The caller's side of a bootstrap that has to wait. */
typedef struct cnk_bootstrap_wait {
    const chronik_io *io;                          /* runs the jobs */
    const chronik_loop *loop;                      /* takes their results */
    void (*turn)(struct cnk_bootstrap_wait *wait); /* runs that loop for a moment */
    char reason[448];                              /* set by the bootstrap; it needs no escapes in JSON */
} cnk_bootstrap_wait;

/* Blocks until the cluster has begun; ESHUTDOWN. `wait` may be NULL if it has begun already, or on a single node. */
int cnk_transport_bootstrap(cnk_transport *transport, cnk_bootstrap_wait *wait, chronik_error *err);
/* Makes the founding of a cluster that begins with this single node. It draws a secret if none is configured. */
int cnk_transport_bootstrap_alone(cnk_transport *transport, cnk_founding *ret_founding, chronik_error *err);
/* Makes and stores the keyring of such a cluster. Call it before the founding is written. */
int cnk_transport_bootstrap_keyring_alone(cnk_transport *transport, chronik_error *err);

#endif
