/* The bytes that the tier has written to packs and their sources, by cause. Abandoned packs count too. Any thread. */
#ifndef CNK_TIER_WRITTEN_H
#define CNK_TIER_WRITTEN_H

#include "storage/tier/tier.h"

typedef enum cnk_tier_cause {
    CNK_CAUSE_CONVERSION,
    CNK_CAUSE_MERGING,
    CNK_CAUSE_SPREADING,
    CNK_CAUSE_THINNING,
    CNK_CAUSE_SORTING,
    CNK_CAUSE_ERASURE,
    CNK_CAUSE_COMPACTION,
    CNK_CAUSE_SNAPSHOT,
    CNK_TIER_CAUSES
} cnk_tier_cause;

/* Returns the cause's label in metrics. */
const char *cnk_tier_cause_name(cnk_tier_cause cause);
/* Returns the bytes written for the cause since the tier was opened. */
uint64_t cnk_tier_written_bytes(cnk_tier *tier, cnk_tier_cause cause);

#endif
