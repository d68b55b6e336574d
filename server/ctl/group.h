/* The commands `group …`. */
#ifndef CTL_GROUP_H
#define CTL_GROUP_H

#include "commands.h"

int ctl_group_list(const ctl *c);
int ctl_group_describe(const ctl *c);
int ctl_group_reset(const ctl *c);
int ctl_group_delete(const ctl *c);
void ctl_groups_each(void (*tell)(const char *name, const char *state));

#endif
