/* Other names of node.role. A value that names no role is noted and passed over: it may be meant for another program. Pure. */
#ifndef CNK_CONF_ROLE_H
#define CNK_CONF_ROLE_H

#include "conf/conf.h"

/* CHRONIK_ROLE, or Kafka's process.roles. Both yield to node.role from the same source. `where` begins a note. ENOMEM. */
int cnk_conf_role_set(cnk_conf *conf, const char *value, cnk_conf_source source, const char *where, chronik_error *err);

#endif
