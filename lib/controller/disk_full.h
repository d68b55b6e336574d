/* Keeps deletion at work while disks are full. For the shard's thread. */
#ifndef CNK_CONTROLLER_DISK_FULL_H
#define CNK_CONTROLLER_DISK_FULL_H

#include "shard/peers.h"

void cnk_controller_disk_full_look(cnk_nodes *nodes);
int cnk_controller_disk_full_cut_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif
