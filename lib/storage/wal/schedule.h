/* Decides when the log's work is done: wake-ups, the background job, and the timer. Private to the log.
 *
 * The functions need the log's mutex, unless they say otherwise. */
#ifndef CNK_WAL_SCHEDULE_H
#define CNK_WAL_SCHEDULE_H

#include "storage/wal/wal.h"

typedef struct cnk_wal_schedule cnk_wal_schedule;

cnk_wal_schedule *cnk_wal_schedule_new(cnk_wal *wal); /* cnk_free frees it */
void cnk_wal_schedule_check(const cnk_wal *wal);

/* Returns true once no job may start any more. */
bool cnk_wal_is_drained(const cnk_wal *wal);
void cnk_wal_port_post_wake(cnk_wal_port *port);
void cnk_wal_ports_wake(cnk_wal *wal);

void cnk_wal_background_wake(cnk_wal *wal);
bool cnk_wal_background_is_idle(const cnk_wal *wal);
/* Recovery has left work for the job. It starts with the first port, so that an opening that fails need not wait for it. */
void cnk_wal_background_defer(cnk_wal *wal);
void cnk_wal_background_start(cnk_wal *wal);

/* Makes sure that the timer is looked after by this time. */
void cnk_wal_timer_need(cnk_wal *wal, uint64_t by_ns);
/* The timer has to look for a hang (hang.h) once a commit begins. Before any port is open, without the mutex. */
void cnk_wal_watch_enable(cnk_wal *wal);
void cnk_wal_watch_wake(cnk_wal_port *port); /* a commit begins */

/* These take the mutex themselves. The first port's thread. */
void cnk_wal_timer_arm(cnk_wal_port *port);
void cnk_wal_timer_fire(void *port);

#endif
