/* pgwire: answers PostgreSQL's clients at sql.port. Shard 0's thread. */
#ifndef CNK_PGWIRE_PGWIRE_H
#define CNK_PGWIRE_PGWIRE_H

#include "node/dispatch/api.h"

typedef struct cnk_pgwire {
    cnk_api *rest;      /* has the logins, the executor and the transport */
    cnk_list strangers; /* connections before their login, the oldest first */
    cnk_list sessions;
    size_t stranger_count;
    uint32_t last_process; /* the number by which a client cancels a session's statement */
} cnk_pgwire;

/* Initializes the service, and registers it with the transport for the connections of sql.port. It allocates
 * nothing. */
void cnk_pgwire_init(cnk_pgwire *port, cnk_api *rest);
/* Calls `visit` for each connection. */
void cnk_pgwire_each_client(const cnk_pgwire *port, cnk_net_client_visit *visit, void *arg);
/* Closes all connections. Their statements end with the executor's stop. */
void cnk_pgwire_stop(cnk_pgwire *port);

#endif
