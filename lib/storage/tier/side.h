/* The job that works on old packs beside conversions. For the home port's thread. */
#ifndef CNK_TIER_SIDE_H
#define CNK_TIER_SIDE_H

#include "storage/tier/internal.h"

/* Moves the filled tier->job to the side if it may run there; the tier is idle then. Returns the job's place. */
tier_job *cnk_tier_side_place(cnk_tier *t);
/* If the side's job waits and no other one runs, it becomes tier->job again, and is submitted for its end. Returns whether it was. */
bool cnk_tier_side_finish(cnk_tier *t);
/* Notes that the job at the side has come as far as it may. */
void cnk_tier_side_ended(cnk_tier *t);
bool cnk_tier_side_uses(const cnk_tier *t, const cnk_pack *pack);

#endif
