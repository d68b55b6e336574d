/* The values of CHRONIK_ROLE and of Kafka's process.roles. Pure. */
#ifndef CNK_CONF_ROLE_H
#define CNK_CONF_ROLE_H

/* The value of node.role for this list of words. NULL: it names no role. That stops no start, since it may be meant for another program. */
const char *cnk_conf_role_of(const char *list);

#endif
