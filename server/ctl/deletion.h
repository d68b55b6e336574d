/* The preview and the question of `topic delete`. */
#ifndef CTL_DELETION_H
#define CTL_DELETION_H

#include "undo.h"

typedef struct ctl_loss { /* of one topic; -1: unknown */
    int64_t offsets;
    int64_t end_sum;     /* of the end offsets. It shows new records, which a trim can hide in `offsets` */
    int64_t waiting;     /* scheduled records, in the topic itself or in its scheduling topics */
    int64_t own_waiting; /* those in the topic itself */
} ctl_loss;

/* Prints what the deletion of these topics would remove, and returns one loss for each. The next yes holds only
 * while their retention stays the same. */
const ctl_loss *ctl_deletion_show(const ctl *c, const ctl_topics *topics);
/* Asks, and returns after a yes that still holds. If a topic was written meanwhile, it shows the new figures and asks once
 * more, then also for later records. So a topic that is being written takes two answers, and never more. */
void ctl_deletion_confirm(const ctl *c, const ctl_topics *topics, const ctl_outlook *outlooks, const ctl_loss *shown);

#endif
