/* The command `get`. */
#ifndef CTL_GET_H
#define CTL_GET_H

#include "commands.h"

int ctl_get(const ctl *c);

#endif
