/* Values that Kafka starts with, and that lie outside the range of our option. Private to conf. */
#ifndef CNK_CONF_FIT_H
#define CNK_CONF_FIT_H

#include "platform/conf/conf.h"

enum { CNK_CONF_FIT_BYTES = 24 };

/* Returns the value to use: `value` itself, or the nearest that the option takes, which may be in `buf`. NULL: the default. */
const char *cnk_conf_fit(const cnk_conf_option *option, const char *value, char buf[CNK_CONF_FIT_BYTES]);

#endif
