/* Brings a cluster whose stored level is too low to a level at which this node serves. Shard 0's thread. */
#ifndef CNK_CONTROLLER_UPGRADE_H
#define CNK_CONTROLLER_UPGRADE_H

#include "broker/controller/controller.h"

/* Returns whether the committed level keeps this node from serving. */
bool cnk_controller_upgrade_is_awaited(const cnk_nodes *nodes);
/* Takes the next step towards a higher level, if one is due. Call it again and again while the node starts. */
void cnk_controller_upgrade_retry(cnk_nodes *nodes);

#endif
