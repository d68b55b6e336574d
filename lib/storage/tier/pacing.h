/* How fast the tier's jobs go. For the job's thread. */
#ifndef CNK_TIER_PACING_H
#define CNK_TIER_PACING_H

#include "storage/tier/internal.h"

size_t cnk_tier_pacing_step(const tier_job *j); /* bytes that the next step reads or writes at once */
/* Pays for the job's moved_bytes. Returns the nanoseconds until its next step. */
int64_t cnk_tier_pacing_wait(tier_job *j, uint64_t begun_ns);
/* Whether the job is to be abandoned, because sealed files pile up. */
bool cnk_tier_pacing_gives_way(const tier_job *j);

#endif
