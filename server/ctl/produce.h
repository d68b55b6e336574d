/* The command `produce`. */
#ifndef CTL_PRODUCE_H
#define CTL_PRODUCE_H

#include "commands.h"

int ctl_produce(const ctl *c);

#endif
