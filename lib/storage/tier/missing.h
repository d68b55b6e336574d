/* Tells what the packs lack of a stream, and how far they reach. Any thread. */
#ifndef CNK_TIER_MISSING_H
#define CNK_TIER_MISSING_H

#include "storage/tier/tier.h"

/* Returns ECORRUPT if an attached stream has wanted offsets that no pack has. `err` names them, and the file if that is known. */
int cnk_tier_missing_check(cnk_tier *t, uint64_t group, chronik_error *err);
/* Returns the offset after the stream's last one in packs, or 0. */
int64_t cnk_tier_packed_end(cnk_tier *t, uint64_t stream);
/* Returns an entry's term, even if its payload is damaged or compacted away; 0 if that is unknown. It blocks. */
uint32_t cnk_tier_term_at(cnk_tier *t, uint64_t stream, uint64_t index);

#endif
