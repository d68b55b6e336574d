/* A setting of one function, outside the option table, which is spelled and parsed like an option. Any thread. */
#ifndef CNK_CONF_SETTING_H
#define CNK_CONF_SETTING_H

#include "platform/conf/conf.h"

/* Returns whether `name` is a spelling of the setting's name. */
bool cnk_conf_setting_is(const cnk_conf_option *setting, const char *name);
/* Parses a value of the setting. Returns 0, or EINVAL with the values that it takes. */
int cnk_conf_setting_parse(const cnk_conf_option *setting, const char *value, chronik_error *err, int64_t *ret_number);

#endif
