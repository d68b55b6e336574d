/* Slack: disk space that packs take so that their bytes need not be written again. It is the padding in sources, and the trimmed
 * entries of packs that expire soon. The tier gives it back as the disk fills. */
#ifndef CNK_TIER_SLACK_H
#define CNK_TIER_SLACK_H

#include "storage/tier/tier.h"

/* Returns the bytes of slack. Any thread. */
uint64_t cnk_tier_slack_bytes(cnk_tier *tier);

#endif
