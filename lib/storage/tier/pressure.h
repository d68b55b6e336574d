/* Pressure: sealed files come faster than they are copied. For the home port's thread, unless noted. */
#ifndef CNK_TIER_PRESSURE_H
#define CNK_TIER_PRESSURE_H

#include "storage/tier/internal.h"

void cnk_tier_pressure_sealed(cnk_tier *t);            /* a new file is in the queue */
uint64_t cnk_tier_pressure_left_ms(const cnk_tier *t); /* unless more files come; 0: there is none */
/* Decides whether the first sealed file stays beside its pack: sets stay_bytes, may_stay, stays_unsorted and file_used. */
void cnk_tier_pressure_choose(cnk_tier *t);
/* Whether a file with so many bytes, payload bytes and streams is left scattered until somebody needs it sorted. Any thread. */
bool cnk_tier_may_stay_unsorted(const cnk_tier *t, uint64_t bytes, uint64_t payload_bytes, uint64_t sections);
/* Whether the file that the ports have listed stays without pressure. `stay_bytes` of its payloads would not be copied. */
bool cnk_tier_listed_may_stay(const cnk_tier *t, uint64_t stay_bytes);
bool cnk_tier_is_small(const cnk_tier *t, uint64_t bytes); /* packs of this size can be merged */
static inline bool cnk_tier_is_padded(uint64_t bytes, uint64_t payload_bytes) { return payload_bytes < bytes / 8 * 7; }
/* Whether the pack's source mixes short entries of several streams, so that sorting would make one stream's reads faster. */
bool cnk_tier_is_scattered(const cnk_tier *t, const cnk_pack *pack);

#endif
