/* The calls of one other node that this node serves. They travel on the connection that the other node dials. */
#ifndef CNK_CLUSTER_CALLS_SERVER_H
#define CNK_CLUSTER_CALLS_SERVER_H

#include "platform/base/map.h"
#include "replication/cluster/calls_wire.h"

typedef struct cnk_calls_server {
    const cnk_calls_hooks *hooks;
    cnk_calls_wire wire;
    cnk_list calls;     /* until they are released, oldest first */
    cnk_map unanswered; /* by id */
} cnk_calls_server;

void cnk_calls_server_init(cnk_calls_server *server, const cnk_calls_hooks *hooks); /* borrows the hooks */
/* Ends the calls of the link before, and serves this greeted one. */
void cnk_calls_server_open(cnk_calls_server *server, cnk_peer_link *link);
/* Lets go of the link, cancels its unanswered calls, and releases the others. */
void cnk_calls_server_end(cnk_calls_server *server);
/* Takes a REQUEST. Returns 0, ENOMEM, or EPROTO if the id is in use or the node has too many open calls. */
int cnk_calls_server_request(cnk_calls_server *server, uint64_t id, uint16_t kind, cnk_calls_message *question);
void cnk_calls_server_cancel(cnk_calls_server *server, uint64_t id); /* the call may have been answered */

#endif
