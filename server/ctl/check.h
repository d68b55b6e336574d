/* chronik-ctl check. */
#ifndef CTL_CHECK_H
#define CTL_CHECK_H

#include <chronik/node.h>

#include "commands.h"

/* Prints the problems of all nodes, and what is unfit for production. Returns the exit code. */
int ctl_check_run(const ctl *c, const chronik_config *config);

#endif
