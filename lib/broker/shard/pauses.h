/* The pauses of a shard's loop: its run clock (io/run_clock.h), the last pauses, and their line in the log. */
#ifndef CNK_SHARD_PAUSES_H
#define CNK_SHARD_PAUSES_H

#include "broker/shard/context.h"
#include "platform/io/run_clock.h"

#define CNK_PAUSE_LONG_MS 1000u /* such a pause is logged */

typedef struct cnk_pause {
    uint64_t ms;       /* 0: there was none */
    uint64_t ended_ns; /* by the loop's clock */
} cnk_pause;

typedef struct cnk_shard_pauses {
    cnk_run_clock clock;
    cnk_pause longest[2];            /* of the recent ones */
    _Atomic uint64_t quiet_until_ns; /* on shard 0: no shard logs a pause before */
} cnk_shard_pauses;

/* Opens the shard's run clock. Returns 0 or ENOMEM. */
int cnk_shard_pauses_open(cnk_shard *shard);
/* Returns the shard's run clock. Any thread. */
cnk_run_clock *cnk_shard_run_clock(cnk_shard *shard);
/* Returns the time of that clock. */
uint64_t cnk_shard_run_ns(const cnk_shard *shard);
/* Returns the run clock of the shard that owns the stream. Any thread. */
const cnk_run_clock *cnk_broker_run_clock_of(const cnk_broker *broker, uint64_t stream);
/* Returns the length that two recent pauses have reached, or 0. A single pause predicts no further one. */
uint32_t cnk_shard_recurring_pause_ms(const cnk_shard *shard);

#endif
