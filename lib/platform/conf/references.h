/* ${file:PATH:KEY} in the options of TLS and JAAS: a value from a file of properties (KIP-421). */
#ifndef CNK_CONF_REFERENCES_H
#define CNK_CONF_REFERENCES_H

#include "platform/conf/conf.h"

/* Returns the file's bytes with a NUL behind them, for cnk_free. */
typedef int cnk_conf_file_reader(void *arg, const char *path, chronik_error *err, char **ret_bytes, size_t *ret_len);

/* Replaces the references in a TEXT option. Values from files are not searched for further ones. EINVAL: a reference is malformed, or its key
 * is missing. EUNSUPPORTED: it names another provider. ENOMEM, errors of `read_file`. */
int cnk_conf_resolve(cnk_conf *conf, cnk_conf_id id, cnk_conf_file_reader *read_file, void *arg, chronik_error *err);

#endif
