/* The users in Kafka's JAAS line for PLAIN. */
#ifndef CNK_CONF_JAAS_H
#define CNK_CONF_JAAS_H

#include <chronik/error.h>

/* Writes the users as sasl.users spells them, "" if there are none. `ret_users` has room for twice the line, with its NUL. `at` begins a
 * message; none repeats the line. EINVAL: it is malformed. EUNSUPPORTED: it names another login module. */
int cnk_conf_jaas_users(const char *line, const char *at, chronik_error *err, char *ret_users);

#endif
