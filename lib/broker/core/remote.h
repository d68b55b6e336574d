/* Serves other nodes' requests, and forwards administrative operations. For shard 0's thread. */
#ifndef CNK_BROKER_REMOTE_H
#define CNK_BROKER_REMOTE_H

#include "broker/shard/shard.h"

/* Sends the operation to the metadata's leader. False: this node carries it out. */
bool cnk_remote_forward_admin(struct cnk_admin *admin);

/* Answers another node's request, at once or later. */
void cnk_remote_serve(struct cnk_nodes *nodes, const struct cnk_asked *asked, cnk_reader question);

#endif
