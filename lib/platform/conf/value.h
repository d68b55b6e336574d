/* What a value says. Private to conf. */
#ifndef CNK_CONF_VALUE_H
#define CNK_CONF_VALUE_H

#include <stddef.h>
#include <stdint.h>

#include "platform/conf/conf.h"

/* The number that `text` means for the option: bytes, milliseconds, 0 or 1, a choice's place; -1 for TEXT. EINVAL. */
int cnk_value_parse(const cnk_conf_option *o, const char *text, int64_t *ret_number);

/* What the option accepts, to go behind "give". */
void cnk_value_describe(const cnk_conf_option *o, char *buf, size_t size);

#endif
