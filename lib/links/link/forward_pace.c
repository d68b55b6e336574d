/* See forward_pace.h. */
#include "links/link/forward_pace.h"

enum {
    SLOW_BYTES_PER_MS = 4,  /* a record that has timed out alone gets the time for this rate */
    SMALL_BYTES = 16 << 10, /* such a transaction may be slow from its round trips alone */
    GROWTH_MAX = 8,
    TIMEOUT_MS_MAX = 900000 /* the default of Kafka's transaction.max.timeout.ms */
};

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t most(uint64_t a, uint64_t b) { return a > b ? a : b; }

cnk_forward_pace cnk_forward_pace_first(void) {
    return (cnk_forward_pace){.bytes = CNK_FORWARD_FIRST_BYTES, .timeout_ms = CNK_FORWARD_TIMEOUT_MS};
}

bool cnk_forward_pace_extend(cnk_forward_pace *pace, uint64_t record_bytes) {
    if (record_bytes <= most(2 * pace->bytes, SMALL_BYTES) || pace->timeout_ms >= pace->long_timeout_ms) return false;
    pace->timeout_ms = pace->long_timeout_ms;
    return true;
}

void cnk_forward_pace_succeeded(cnk_forward_pace *pace, uint64_t bytes, uint64_t took_ms) {
    const uint64_t usual_ms = least(pace->timeout_ms, CNK_FORWARD_TIMEOUT_MS);
    const uint64_t fitting = most(bytes * (usual_ms / 4) / most(took_ms, 1), 1);
    if (took_ms > usual_ms / 2) {
        pace->bytes = least(fitting, pace->bytes);
        pace->long_timeout_ms = (uint32_t)most(pace->long_timeout_ms, pace->timeout_ms);
        return;
    }
    const uint64_t wanted = took_ms > usual_ms / 4 ? fitting : most(pace->bytes, least(fitting, bytes * GROWTH_MAX));
    pace->bytes = least(most(wanted, least(2 * pace->bytes, SMALL_BYTES)), CNK_FORWARD_ROUND_BYTES_MAX);
    pace->timeout_ms = (uint32_t)usual_ms;
}

void cnk_forward_pace_failed(cnk_forward_pace *pace, uint64_t bytes, uint64_t records, uint64_t took_ms) {
    if (records == 1 && took_ms >= pace->timeout_ms)
        pace->timeout_ms =
            (uint32_t)least(most(2 * (uint64_t)pace->timeout_ms, bytes / SLOW_BYTES_PER_MS), TIMEOUT_MS_MAX);
    else if (took_ms >= pace->timeout_ms) /* the line's rate is unknown again */
        pace->bytes = most(least(least(bytes, pace->bytes) / 2, CNK_FORWARD_FIRST_BYTES), 1);
    else
        pace->bytes = most((took_ms > pace->timeout_ms / 4 ? least(bytes, pace->bytes) : pace->bytes) / 2, 1);
}
