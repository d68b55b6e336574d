/* Keeps deletion at work while disks are full.  While a majority of a group is full, its leader takes no data. For the
 * shard's thread. */
#ifndef CNK_CONTROLLER_DISK_FULL_H
#define CNK_CONTROLLER_DISK_FULL_H

#include "broker/shard/peers.h"

/* Tells each replica whether a majority of its nodes is full, and at intervals tells the full nodes where the logs
 * start. */
void cnk_controller_disk_full_look(cnk_nodes *nodes);
/* Trims this node's replicas to the starts that their leader has sent, and answers. Returns 0, or EPROTO without an
 * answer. */
int cnk_controller_disk_full_cut_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif
