/* Keeps the target of a consumer or share group up to date. Owner: the instance's shard. */
#ifndef CNK_COORD_TARGET_H
#define CNK_COORD_TARGET_H

#include "broker/coord/parts.h"

/* Takes one step: writes the epoch for changed topics, or writes the target, or starts the job that makes it. */
int cnk_target_advance(cnk_part *part, cnk_coord_out *out);

/* These serve streams groups as well. */
uint64_t cnk_target_topics_hash(const cnk_part *part);        /* of the ids and sizes of part->topics */
bool cnk_target_is_due(const cnk_part *part, int64_t now_ms); /* it is behind, and the assignment interval is over */
/* Writes the topics' hash, with the next epoch if this one has a target or is getting one. */
int cnk_target_put_epoch(const cnk_part *part, uint64_t hash, cnk_coord_out *out);
/* Takes an assignor's job, whose `part` is set. A small one runs and finishes in this step. */
int cnk_target_run(cnk_part_job *job, uint64_t work, cnk_coord_out *out);

#endif
