/* Lets one retry of a queue run at a time. The lock is the membership in the group GROUP.retry, with a random protocol.
 * The coordinator then refuses every other member, and every commit from outside. That holds on Kafka too. */
#ifndef CTL_RETRY_LOCK_H
#define CTL_RETRY_LOCK_H

#include "members.h"

/* Waits for another retry's end, and sets the group's `own_id` and `own_generation`. ctl_die releases the lock. */
void ctl_retry_lock(ctl_group *keeper, const char *letter_topic);
/* Sends a heartbeat if one is due. It ends the program if the lock is lost, and does nothing without a lock. */
void ctl_retry_lock_keep(void);
void ctl_retry_unlock(void);

#endif
