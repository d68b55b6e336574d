/* Chooses the nodes for a new replication factor. */
#ifndef CTL_PLACEMENT_H
#define CTL_PLACEMENT_H

#include "admin.h"

/* The topic's partitions with `count` replicas each. Ends the program if too few nodes are up. */
ctl_partition *ctl_placement_of(const ctl_topic *topic, int count);

#endif
