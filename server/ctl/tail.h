/* Finds the last records of a partition, whose offsets may have gaps. */
#ifndef CTL_TAIL_H
#define CTL_TAIL_H

#include "admin.h"

/* Moves `at` of each sorted spot back, until as many records follow it as offsets did. Sets a spot's error if it cannot. */
void ctl_tail_find(ctl_spot *spots, int count);

#endif
