/* The commands `config …`. */
#ifndef CTL_CONFIG_H
#define CTL_CONFIG_H

#include "commands.h"

int ctl_config_get(const ctl *c);
int ctl_config_set(const ctl *c);
int ctl_config_unset(const ctl *c);

#endif
