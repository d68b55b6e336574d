/* Makes the relative paths among the options absolute, since their files are opened again after the host may have called chdir. */
#ifndef CNK_CONF_PATHS_H
#define CNK_CONF_PATHS_H

#include "platform/conf/conf.h"

/* Puts the directory `base` before each relative path, also in the options of listeners. data.dir stays, for its lock holds it.
 * With `host_disk`, the paths that are given to the host's disk_ops stay too. Errors: ENOMEM. */
int cnk_conf_paths_anchor(cnk_conf *conf, const char *base, bool host_disk);

/* Returns whether the URL of a store is a relative path. */
bool cnk_conf_store_is_relative(const char *url);

#endif
