/* Windows: long pieces of scattered packs' sources, which are read once for all readers. Any thread, unless noted.
 *
 * All sources lie on one line, in the order of their packs. A place is a position on that line. No place is used twice. */
#ifndef CNK_TIER_WINDOWS_H
#define CNK_TIER_WINDOWS_H

#include "storage/tier/internal.h"

/* Returns a reference to the window at the place `start` of the pack's source, which begins at `base`. Blocks. Without
 * *ret_is_lent, the reference must end with the read. NULL: the caller reads its own bytes, so that a bad sector fails only its entry. */
cnk_rope_pages *cnk_tier_window_get(cnk_tier *t, const cnk_pack *pack, uint64_t base, uint64_t start,
                                    bool *ret_is_lent);
/* Reads the first window between the two places that is missing. Blocks. Returns false if it has read none. */
bool cnk_tier_windows_read_ahead(cnk_tier *t, const cnk_pack *pack, uint64_t base, uint64_t from, uint64_t to);
/* Home: frees the windows that have not been used for a while. Returns the milliseconds until the next call is due; 0: none is. */
uint64_t cnk_tier_windows_expire(cnk_tier *t);
void cnk_tier_windows_free(cnk_tier *t); /* with no read under way */

#endif
