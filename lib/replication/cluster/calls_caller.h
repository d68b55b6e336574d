/* This node's calls to one other node. They travel on the connection that this node dials. */
#ifndef CNK_CLUSTER_CALLS_CALLER_H
#define CNK_CLUSTER_CALLS_CALLER_H

#include "replication/cluster/calls_window.h"
#include "replication/cluster/calls_wire.h"

struct cnk_peer;

typedef struct cnk_calls_caller {
    cnk_calls_wire wire;
    cnk_calls_window window;
    cnk_list requests; /* the open ones, oldest first */
    cnk_map by_id;
    uint64_t last_id;
    uint64_t member;             /* for which the requests are meant; the peer's place may go to another node */
    uint32_t waited_ms, idle_ms; /* with requests but no link; with a link but no requests */
} cnk_calls_caller;

void cnk_calls_caller_init(cnk_calls_caller *caller);
void cnk_calls_caller_open(struct cnk_peer *peer, cnk_peer_link *link); /* the link is greeted */
/* Lets go of the link, and ends all calls with ECLOSED. */
void cnk_calls_caller_end(cnk_calls_caller *caller);
/* Takes a RESPONSE. Returns 0, or EPROTO if no such call was sent. */
int cnk_calls_caller_response(cnk_calls_caller *caller, uint64_t id, int code, cnk_calls_message *answer);
void cnk_calls_caller_tick(struct cnk_peer *peer); /* every CNK_CLUSTER_BEAT_MS */

#endif
