/* Checks that each listener can be served as its options say. */
#ifndef CNK_CONF_LISTENER_CHECK_H
#define CNK_CONF_LISTENER_CHECK_H

#include "platform/conf/conf.h"

/* EINVAL or EUNSUPPORTED with the remedy; ENOMEM. */
int cnk_conf_check_listeners(const cnk_conf *conf, chronik_error *err);

#endif
