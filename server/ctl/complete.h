/* Completion in shells. */
#ifndef CTL_COMPLETE_H
#define CTL_COMPLETE_H

#include "commands.h"

int ctl_complete(const ctl *c);   /* `complete LINE`: the words that may follow */
int ctl_completion(const ctl *c); /* `completion SHELL`: the shell's script */

#endif
