/* Lists the entries of takings for their pack. An intake is a pack that several takings fill, one after the other. */
#ifndef CNK_TIER_INTAKE_H
#define CNK_TIER_INTAKE_H

#include "storage/tier/internal.h"

/* Home: gives the job of a taking its number, and its intake if it needs one. Returns 0 or ENOMEM. */
int cnk_tier_intake_begin(cnk_tier *t, tier_job *j);
/* Home: frees the job's intake, unless another taking is to follow. */
void cnk_tier_intake_end(cnk_tier *t, tier_job *j);
/* Any thread: marks the stream's intake as unwanted. Returns false if there is none. */
bool cnk_tier_intake_drop_locked(cnk_tier *t, uint64_t stream);
struct tier_intake *cnk_tier_intake_dropped(cnk_tier *t); /* home: such an intake, or NULL */
bool cnk_tier_intake_exists_locked(cnk_tier *t, uint64_t stream);
void cnk_tier_intakes_free(cnk_tier *t); /* the next start removes their files */

/* The job's first steps. EAGAIN: there is more. After the last taking of a pack, the job has its list. */
int cnk_tier_intake_step(tier_job *j);
/* The job: copies payloads of that list into its buffer. Returns their length. */
size_t cnk_tier_intake_read(tier_job *j, uint64_t source, uint64_t pos, size_t len);
void cnk_tier_intake_remove(tier_job *j); /* the job, after a failure: removes the unfinished file */

#endif
