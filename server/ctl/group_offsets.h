/* The commands that change a group's offsets: reset, skip, copy and delete. */
#ifndef CTL_GROUP_OFFSETS_H
#define CTL_GROUP_OFFSETS_H

#include "commands.h"

int ctl_group_reset(const ctl *c);
int ctl_group_skip(const ctl *c);
int ctl_group_copy(const ctl *c);
int ctl_group_delete(const ctl *c);

#endif
