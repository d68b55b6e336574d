/* Files in the syntax of java.util.Properties, for other modules. kafka.c reads them. Pure. */
#ifndef CNK_CONF_PROPERTIES_H
#define CNK_CONF_PROPERTIES_H

#include <chronik/error.h>

#include "platform/base/bytes.h"

typedef int cnk_conf_pair_taker(void *arg, const char *name, const char *value, chronik_error *err);

/* Gives each property of a decoded file to `take`, untrimmed, until that fails. Then the message begins with the path and the line. */
int cnk_conf_properties_each(const char *text, const char *path, cnk_conf_pair_taker *take, void *arg,
                             chronik_error *err);

/* Appends a line for each property: the number of its line, its key and its value, with tabs between them. Backslashes and control
 * characters are escaped, as in the variables of Kafka's images. EINVAL, ENOMEM. */
int cnk_conf_properties_list(const char *text, const char *path, cnk_writer *out, chronik_error *err);

#endif
