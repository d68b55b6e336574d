/* The offsets of a share group. `node` is its coordinator. */
#ifndef CTL_QUEUE_H
#define CTL_QUEUE_H

#include "admin.h"

/* `at` is the oldest unfinished offset, or -1. Also fills in `topic_id`, `lag` and `queue_error`. */
ctl_spots ctl_queue_offsets(const char *group, int32_t node);
void ctl_queue_reset(const char *group, int32_t node, const ctl_spots *to); /* `to` is sorted */
int ctl_queue_forget(const char *group, const char *topic); /* deletes its offsets there; Kafka's error code */

#endif
