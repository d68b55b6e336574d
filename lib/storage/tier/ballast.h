/* Keeps the room that a deletion needs on a full disk.
 *
 * A pack that several streams share goes only after its live entries were copied. So on a disk that is running out, the tier holds
 * the space for one such copy in the file `ballast`, which has no data. Thinning out takes that space, and the deleted pack returns it.
 *
 * Crash rule: the file is never read, so it may have any length, or be missing. */
#ifndef CNK_TIER_BALLAST_H
#define CNK_TIER_BALLAST_H

#include "storage/tier/tier.h"

/* Makes the tier keep a ballast. Call it before any port is open. It blocks. */
void cnk_tier_ballast_enable(cnk_tier *t);
/* Returns whether the ballast should change for this space. Any thread. */
bool cnk_tier_ballast_is_due(cnk_tier *t, const chronik_disk_space *space);
/* Grows or removes the ballast, and corrects `space` by that. It blocks, so only jobs call it. */
void cnk_tier_ballast_fit(cnk_tier *t, chronik_disk_space *space);
/* Frees up to so many bytes of the ballast, and returns whether it had any. It blocks, so only jobs call it. */
bool cnk_tier_ballast_lend(cnk_tier *t, uint64_t bytes);

#endif
