/* Serves the other processes of a shared directory. It is an ordinary user of the C API, on shard 0's thread. */
#ifndef CNK_MULTIPROCESS_SERVER_H
#define CNK_MULTIPROCESS_SERVER_H

#include "node/runtime/runtime.h"
#include "platform/net/client.h"

typedef struct cnk_shared_server cnk_shared_server;

enum {
    CNK_SHARED_STOP_MS_MIN = 2000
}; /* for the calls under way, after jobs or a second signal have ended the deadline */

/* Listens, once the node has the directory's lock and before its threads run. Clients wait until the start. Free
 * *ret_server after a failure too. */
int cnk_shared_server_open(cnk_runtime *rt, chronik_error *err, cnk_shared_server **ret_server);

/* The rest is NULL-safe. */

/* Begins the grace period, before the broker opens. Returns the flag that is true while it lasts, or NULL. */
const _Atomic bool *cnk_shared_server_grace_begin(cnk_shared_server *server);
/* Begins to accept clients. `addresses` is the text of the event READY. Returns 0 or ENOMEM. */
int cnk_shared_server_start(cnk_shared_server *server, const char *addresses);
/* Calls `visit` for each program that has the directory open. */
void cnk_shared_server_each_client(const cnk_shared_server *server, cnk_net_client_visit *visit, void *arg);
/* Returns true if a stop must wait for the clients' jobs. The server then asks for the stop again itself. */
bool cnk_shared_server_drain(cnk_shared_server *server, int deadline_ms);
/* Returns whether programs wait for the end of this stop, to go on with the next server. */
bool cnk_shared_server_is_replaced(const cnk_shared_server *server);
/* Ends the sessions of a stopping node once their replies are sent; if `is_late`, once they are ready. Returns true when
 * all have ended. */
bool cnk_shared_server_stop(cnk_shared_server *server, bool is_late);
/* Removes the socket's name, while the node still has the lock. */
void cnk_shared_server_unlink(cnk_shared_server *server);
/* Closes the sockets, which tells the clients that the lock is free. */
void cnk_shared_server_free(cnk_shared_server *server);

#endif
