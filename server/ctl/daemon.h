/* The commands that use chronikd's HTTP port and options. */
#ifndef CTL_DAEMON_H
#define CTL_DAEMON_H

#include <chronik/node.h>

#include "commands.h"

chronik_config *ctl_node_config(const ctl *c); /* for the HTTP requests of another command */
/* For a command that can do without HTTP: the body of an answer with any status, or NULL. --timeout overrides timeout_s. */
const char *ctl_node_try_get(const ctl *c, const char *target, int timeout_s);

int ctl_cluster(const ctl *c);
int ctl_backup(const ctl *c);
int ctl_check_nodes(const ctl *c);
int ctl_connections(const ctl *c);
int ctl_erase(const ctl *c);
int ctl_link(const ctl *c);
int ctl_schedule_list(const ctl *c);
int ctl_schedule_get(const ctl *c);
int ctl_schedule_cancel(const ctl *c);
int ctl_schema(const ctl *c);
int ctl_topic_restore(const ctl *c);
int ctl_topic_purge(const ctl *c);
int ctl_search(const ctl *c);
int ctl_sql(const ctl *c);

#endif
