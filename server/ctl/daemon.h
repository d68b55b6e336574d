/* The commands that use chronikd's HTTP port and options. */
#ifndef CTL_DAEMON_H
#define CTL_DAEMON_H

#include <chronik/node.h>

#include "commands.h"

chronik_config *ctl_node_config(const ctl *c); /* for the HTTP requests of another command */

int ctl_cluster(const ctl *c);
int ctl_backup(const ctl *c);
int ctl_schema(const ctl *c);
int ctl_search(const ctl *c);
int ctl_sql(const ctl *c);

#endif
