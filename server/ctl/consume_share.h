/* `consume --share`: a member of a share group. */
#ifndef CTL_CONSUME_SHARE_H
#define CTL_CONSUME_SHARE_H

#include "range.h"

/* The reader prints the records. Returns the exit status. */
int ctl_consume_share(const ctl *c, ctl_range_reader *reader);

#endif
