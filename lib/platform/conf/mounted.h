/* The files with logins and keys that Kafka's images find in their container. Private to conf. Both functions read through list->read_file. */
#ifndef CNK_CONF_MOUNTED_H
#define CNK_CONF_MOUNTED_H

#include "platform/conf/variables.h"

/* Adds the variables that files of passwords and Bitnami's directory of certificates stand for. EINVAL with the remedy, ENOMEM. */
int cnk_conf_mounted_secrets(cnk_conf_variables *list, cnk_conf *conf, chronik_error *err);

/* Gives each listener with logins the JAAS line that its section of the JAAS file amounts to. Call it once the listeners are set. EINVAL
 * and EUNSUPPORTED with the remedy, ENOMEM. */
int cnk_conf_mounted_jaas(const cnk_conf_variables *list, cnk_conf *conf, char *const *environment, chronik_error *err);

#endif
