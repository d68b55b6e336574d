/* Refuses records that break their topic's schema (U9 to U11). It gives the broker the functions of request/produce_guard.h. */
#ifndef CNK_DECODE_GUARD_H
#define CNK_DECODE_GUARD_H

#include "schemas/decode/decode.h"

typedef struct cnk_guard cnk_guard;

/* Makes the guard and installs it in the broker, before the loops run. It borrows `decode`. Returns 0 or ENOMEM. */
int cnk_guard_open(cnk_decode *decode, cnk_guard **ret_guard);
/* Frees the guard, after the broker has stopped. NULL-safe. */
void cnk_guard_free(cnk_guard *guard);
/* Appends the guard's metrics in Prometheus' format, with zeros if it is NULL. Any thread. */
void cnk_guard_metrics_put(cnk_guard *guard, cnk_writer *to);

#endif
