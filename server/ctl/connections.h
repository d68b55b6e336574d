/* `connections`: who is connected to the cluster. */
#ifndef CTL_CONNECTIONS_H
#define CTL_CONNECTIONS_H

#include <chronik/node.h>

#include "commands.h"

extern const char *const ctl_connection_keys[]; /* of --sort; NULL ends them */

int ctl_connections_run(const ctl *c, const chronik_config *node);

#endif
