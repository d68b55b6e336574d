/* Streams that refuse proposals, as those of a leader do that hands over. */
#ifndef REFUSE_H
#define REFUSE_H

#include "broker/shard/shard.h"
#include "broker/core/broker.h"
#include "broker/shard/publish.h"

/* On the shard's thread: all its streams with the code, the metadata's among them; 0: they take proposals again. */
static inline void refuse_all(const cnk_shard *shard, int code) {
    const cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;)
        if (p->replica) cnk_replica_refuse(p->replica, code);
    if (shard->index == 0) cnk_replica_refuse(cnk_publisher_replica(shard->broker->publisher), code);
}

#endif
