/* Reads the users in Kafka's JAAS line for PLAIN, and in its JAAS files. */
#ifndef CNK_CONF_JAAS_H
#define CNK_CONF_JAAS_H

#include <chronik/error.h>

#include "platform/conf/properties.h"

/* Writes the users as sasl.users spells them, "" if there are none, or "," if PLAIN is to admit nobody.
 * `ret_users` has room for twice the line, with its NUL. `at` begins a message;
 * none repeats the line. EINVAL: it is malformed. EUNSUPPORTED: it names another login module. */
int cnk_conf_jaas_users(const char *line, const char *at, chronik_error *err, char *ret_users);

/* Returns the line that the listener's section of a file amounts to, for cnk_free. That section is NAME.KafkaServer, or else KafkaServer.
 * ENOTFOUND: the file has neither. EINVAL: it is malformed. EUNSUPPORTED: the section would not hold. ENOMEM. No message repeats the text. */
int cnk_conf_jaas_line_of_file(const char *text, const char *path, const char *listener, chronik_error *err,
                               char **ret_line);

/* Gives each option of a client's sasl.jaas.config to `take`, until that fails. EINVAL: the line is malformed, or its module is not
 * Kafka's for PLAIN, SCRAM or OAUTHBEARER. ENOMEM. No message repeats the line. */
int cnk_conf_jaas_client_options(const char *line, cnk_conf_pair_taker *take, void *arg, chronik_error *err);

#endif
