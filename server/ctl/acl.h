/* The commands `acl …`. */
#ifndef CTL_ACL_H
#define CTL_ACL_H

#include "commands.h"

int ctl_acl_list(const ctl *c);
int ctl_acl_add(const ctl *c);
int ctl_acl_remove(const ctl *c);

#endif
