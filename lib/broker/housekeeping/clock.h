/* The time by which data expires: the wall clock, less its recent jumps. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_CLOCK_H
#define CNK_HOUSEKEEPING_CLOCK_H

#include "broker/shard/shard.h"

/* A daily or weekly run always doubts the clock, which deserves no warning. */
#define CNK_CLOCK_USUAL_LAG_MS (8 * INT64_C(86400000))

typedef struct cnk_clock_doubt {
    int64_t lag_ms;  /* the trusted time is so far behind the wall clock; 0: the clock is trusted */
    int64_t left_ms; /* until the doubt ends, at the latest */
    int64_t jump_ms; /* the clock just after its last jump in either direction; 0: there was none */
} cnk_clock_doubt;

/* Compares the clock with its stored reading. Shard 0 must start first, before the loops run. */
void cnk_housekeeping_clock_start(cnk_shard *shard);
/* Reads the wall clock. Returns it, or the majority's if it is ahead of that, and the doubt for a limit of `span_ms`. */
int64_t cnk_housekeeping_clock_judge(cnk_shard *shard, int64_t span_ms, cnk_clock_doubt *ret_doubt);
/* Returns the wall clock less that doubt. It is 0 before the start, when nothing is known of the clock. */
int64_t cnk_housekeeping_clock_trusted_ms(cnk_shard *shard, int64_t span_ms);
/* Returns the time by which scheduled records are due: the majority's, less a jump of over CNK_CLOCK_USUAL_LAG_MS that this
 * run has seen and still doubts. `ret_doubted_ms` gets that jump, and may be NULL. */
int64_t cnk_housekeeping_clock_schedule_ms(cnk_shard *shard, int64_t *ret_doubted_ms);
/* Returns whether a date that is over `span_ms` ahead may be moved to then. What it protects still lasts for the span,
 * whichever clock was wrong. */
bool cnk_housekeeping_clock_may_redate(const cnk_shard *shard, int64_t span_ms);
/* Raises the clock's problems. On shard 0. */
void cnk_housekeeping_clock_survey(cnk_shard *first);
/* Sets a function that shard 0 calls every ten minutes, and when the clock has jumped back. */
void cnk_housekeeping_clock_on_reading(cnk_shard *shard, void (*on_reading)(cnk_shard *shard));
/* Returns the Unix time at which a stop last did overdue work, or else that of the first start. On shard 0. */
int64_t cnk_housekeeping_clock_caught_up_ms(const cnk_shard *shard);
/* Stores that a stop has done the overdue work. On shard 0. */
void cnk_housekeeping_clock_caught_up(cnk_shard *shard);

#endif
