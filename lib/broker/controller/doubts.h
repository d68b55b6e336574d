/* Tells the other nodes when this one's replicas may lack records. For shard 0's thread. */
#ifndef CNK_CONTROLLER_DOUBTS_H
#define CNK_CONTROLLER_DOUBTS_H

#include "broker/shard/peers.h"

/* At the start: takes up the doubts that the data directory is marked with. */
void cnk_controller_doubts_recall(cnk_nodes *nodes);
/* Begins to make the marks agree with the doubts. */
void cnk_controller_doubts_mark(cnk_nodes *nodes);
/* Returns true while a new mark is being written, unless one has failed before. */
bool cnk_controller_doubts_are_unmarked(const cnk_nodes *nodes);
void cnk_controller_doubts_look(cnk_nodes *nodes);

#endif
