/* The command `consume`. */
#ifndef CTL_CONSUME_H
#define CTL_CONSUME_H

#include "commands.h"

int ctl_consume(const ctl *c);

#endif
