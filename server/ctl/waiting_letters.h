/* Counts the dead letters that a share group has yet to write. A reset or a deletion discards them. */
#ifndef CTL_WAITING_LETTERS_H
#define CTL_WAITING_LETTERS_H

#include "admin.h"

/* `own` has the group's offsets in the partitions that change, sorted. Returns words for a question, such as
 * "3 waiting dead letters of group jobs", or NULL if none waits. */
const char *ctl_waiting_letters(const ctl *c, const char *group, const ctl_spots *own);

#endif
