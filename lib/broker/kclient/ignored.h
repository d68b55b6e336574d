/* The properties of a configuration's file that the client has no use for. */
#ifndef CNK_KCLIENT_IGNORED_H
#define CNK_KCLIENT_IGNORED_H

#include "broker/kclient/config.h"

/* Returns their names, each with a comma behind it. A malformed line may have a secret in its name. */
const char *cnk_kclient_config_ignored(const cnk_kclient_config *config);

#endif
