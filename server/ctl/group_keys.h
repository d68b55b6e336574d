/* The keys of an ordered share group: `group keys`, and `group retry` and `skip` for stopped keys. They use the HTTP port. */
#ifndef CTL_GROUP_KEYS_H
#define CTL_GROUP_KEYS_H

#include "commands.h"

int ctl_group_keys(const ctl *c);
bool ctl_keys_are_meant(const ctl *c); /* the command names a key or an offset, or its group is ordered */
int ctl_keys_retry(const ctl *c);
int ctl_keys_skip(const ctl *c);
/* Adds an ordered group's counts to its description. It prints nothing for another share group. */
void ctl_keys_print_counts(const ctl *c, const char *group);

#endif
