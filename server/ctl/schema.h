/* chronik-ctl schema: the registry's API, below /registry at the HTTP port. */
#ifndef CTL_SCHEMA_H
#define CTL_SCHEMA_H

#include <chronik/node.h>

#include "commands.h"

/* `c` has only the command's own words; `config` leads to the node. */
int ctl_schema_run(const ctl *c, const chronik_config *config);

#endif
