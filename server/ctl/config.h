/* The commands `config …`. */
#ifndef CTL_CONFIG_H
#define CTL_CONFIG_H

#include "commands.h"

int ctl_config_get(const ctl *c);
int ctl_config_set(const ctl *c);
int ctl_config_unset(const ctl *c);

/* The value of one option. "": the broker does not tell it. */
const char *ctl_config_try(int resource, const char *name, const char *option);

#endif
