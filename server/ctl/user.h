/* The commands `user …`. */
#ifndef CTL_USER_H
#define CTL_USER_H

#include "commands.h"

int ctl_user_list(const ctl *c);
int ctl_user_add(const ctl *c);
int ctl_user_delete(const ctl *c);

#endif
