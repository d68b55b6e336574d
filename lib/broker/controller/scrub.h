/* Reads all replicas periodically, so that damage is found while other nodes still have the records. For the shard's
 * thread. */
#ifndef CNK_CONTROLLER_SCRUB_H
#define CNK_CONTROLLER_SCRUB_H

#include "broker/shard/peers.h"

/* Schedules the first scrub at a random time within the interval, unless scrubbing is off. */
void cnk_controller_scrub_open(cnk_nodes *nodes);

#endif
