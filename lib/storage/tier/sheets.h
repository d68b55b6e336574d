/* Sheets: aligned pieces of 4 KiB of a pack, which the readers of neighbouring small sections share. Any thread. */
#ifndef CNK_TIER_SHEETS_H
#define CNK_TIER_SHEETS_H

#include "storage/tier/internal.h"

/* Copies [pos, pos + len) of an open pack to `to`, unchecked. Blocks. Returns false if the caller has to read the bytes itself: they
 * are many, the pack has few sections, or a read has failed. */
bool cnk_tier_sheets_read(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint64_t pos, size_t len, uint8_t *to);
/* Drops the pack's sheets. Call it after a failed checksum, so that the next try reads the disk. */
void cnk_tier_sheets_forget(cnk_tier *t, const cnk_pack *pack, uint32_t instance);
void cnk_tier_sheets_forget_locked(cnk_tier *t, const cnk_pack *pack, uint32_t instance);

#endif
