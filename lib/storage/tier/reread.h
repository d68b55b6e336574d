/* Reads payloads for consumers: directly, or through the page cache while they read the same data. Any thread. */
#ifndef CNK_TIER_REREAD_H
#define CNK_TIER_REREAD_H

#include "storage/tier/internal.h"

/* Notes that so many bytes with the offsets [from, to) were read from packs on the disk. */
void cnk_tier_reread_note(cnk_tier *t, uint64_t stream, int64_t from, int64_t to, uint64_t bytes);
/* Reads as cnk_pack_read does. The pack is in use and open. */
int cnk_tier_payloads_read(cnk_tier *t, const cnk_pack *pack, uint64_t pos, size_t len, void *buf, chronik_error *err,
                           size_t *ret_skew);

#endif
