/* The commands `group …`. */
#ifndef CTL_GROUP_H
#define CTL_GROUP_H

#include "commands.h"
#include "members.h"

int ctl_group_list(const ctl *c);
int ctl_group_describe(const ctl *c);
int ctl_group_reset(const ctl *c);
int ctl_group_delete(const ctl *c);
void ctl_groups_each(void (*tell)(const char *name, const char *state));

ctl_spots ctl_group_committed(const char *group, int32_t node); /* `at` is the committed offset */
void ctl_group_commit(const ctl_group *g, const ctl_spots *to); /* `to` is sorted */

#endif
