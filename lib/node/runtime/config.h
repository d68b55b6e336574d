/* Gives other modules the options behind a public chronik_config. */
#ifndef CNK_RUNTIME_CONFIG_H
#define CNK_RUNTIME_CONFIG_H

#include "node/runtime/runtime.h"

struct chronik_config {
    cnk_conf *conf;
    char left_out[512]; /* the warning about a test's options that only Kafka has; the node logs it */
};

/* Returns the config's options for reading, borrowed. */
const cnk_conf *cnk_config_conf(const chronik_config *config);
/* Returns the config's options for changing, borrowed. */
cnk_conf *cnk_config_edit(chronik_config *config);
/* Makes a checked copy of the options, with this host's number in its patterns. The caller frees *ret_conf, also after
 * a failure. */
int cnk_config_for_host(const chronik_config *config, chronik_error *err, cnk_conf **ret_conf);

#endif
