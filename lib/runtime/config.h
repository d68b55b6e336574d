/* The options behind a chronik_config. */
#ifndef CNK_RUNTIME_CONFIG_H
#define CNK_RUNTIME_CONFIG_H

#include "runtime/runtime.h"

const cnk_conf *cnk_config_conf(const chronik_config *config);
cnk_conf *cnk_config_edit(chronik_config *config);

#endif
