/* Options that are set, and that another option overrides. Pure; any thread. */
#ifndef CNK_CONF_PRECEDENCE_H
#define CNK_CONF_PRECEDENCE_H

#include "platform/conf/conf.h"

/* Calls `warn` once for each such option, with a sentence that names both sources and the remedy. */
void cnk_conf_precedence_warn(const cnk_conf *conf, void (*warn)(void *arg, const char *text), void *arg);

#endif
