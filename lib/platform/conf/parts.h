/* The options of a node that ask for a part which `configure` can leave out. */
#ifndef CNK_CONF_PARTS_H
#define CNK_CONF_PARTS_H

#include "platform/conf/conf.h"

/* Returns 0, or EUNSUPPORTED with a sentence. Options that only tune a missing part are accepted. */
int cnk_conf_check_parts(const cnk_conf *conf, chronik_error *err);

#endif
