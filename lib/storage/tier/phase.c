/* The phases of the tier, and the one function that changes them.
 *
 *   IDLE ─► WALKING ─► WRITING ─► RELEASING ─► REWRITING ─► IDLE
 *     │       │  └ nothing to write ──────────────►│
 *     │       ▲                       │ entries were left over: walk again
 *     │       └───────────────────────┘
 *     └► COLLECTING, COMPACTING, TAKING ─► IDLE  a failure ─► PAUSED ─ timer ─► IDLE (the file is walked afresh)
 *
 * A stop ends a conversion early, unless it is RELEASING: its pack is durable by then. A job that has run beside the others
 * comes back as COLLECTING or COMPACTING, even during a pause (side.c). A failed compaction or taking pauses nothing, since
 * its caller gets the error.
 *
 * Owner: the home port's thread. */
#include "storage/tier/internal.h"

#define TO(phase) (1u << TIER_##phase)

static const uint16_t allowed[] = {
    [TIER_IDLE] = TO(WALKING) | TO(COLLECTING) | TO(COMPACTING) | TO(TAKING) | TO(PAUSED),
    [TIER_WALKING] = TO(WALKING) | TO(WRITING) | TO(REWRITING) | TO(PAUSED) | TO(IDLE),
    [TIER_WRITING] = TO(WALKING) | TO(RELEASING) | TO(PAUSED) | TO(IDLE),
    [TIER_RELEASING] = TO(WALKING) | TO(REWRITING),
    [TIER_REWRITING] = TO(REWRITING) | TO(PAUSED) | TO(IDLE),
    [TIER_COLLECTING] = TO(PAUSED) | TO(IDLE),
    [TIER_COMPACTING] = TO(IDLE),
    [TIER_TAKING] = TO(IDLE),
    [TIER_PAUSED] = TO(COLLECTING) | TO(COMPACTING) | TO(IDLE),
};

void cnk_tier_phase_set(cnk_tier *t, tier_phase next) {
    CNK_ASSERT(allowed[t->phase] & 1u << next);
    CNK_ASSERT(t->asked_count == 0); /* no port still works for the old phase */
    t->phase = next;
}
