/* Keeps the target of a consumer or share group up to date. Owner: the instance's shard. */
#ifndef CNK_COORD_TARGET_H
#define CNK_COORD_TARGET_H

#include "coord/parts.h"

/* Takes one step: writes the epoch for changed topics, or writes the target, or starts the job that makes it. */
int cnk_target_advance(cnk_part *part, cnk_coord_out *out);

/* These two serve streams groups as well. */
uint64_t cnk_target_topics_hash(const cnk_part *part);        /* of the ids and sizes of part->topics */
bool cnk_target_is_due(const cnk_part *part, int64_t now_ms); /* it is behind, and the assignment interval is over */

#endif
