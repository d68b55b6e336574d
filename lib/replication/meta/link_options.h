/* The options link.NAME.* as dynamic options of all brokers. Any thread. */
#ifndef CNK_META_LINK_OPTIONS_H
#define CNK_META_LINK_OPTIONS_H

#include "replication/meta/meta.h"

/* Checks an option that is to be set for `node`, also against the table of topic options. It refuses the options of a
 * connection. Returns EINVALIDREQUEST with the remedy. */
int cnk_meta_link_option_check(const char *name, cnk_text value, int32_t node, chronik_error *err);
/* Checks the links among the options that all brokers are to have. Returns EINVALIDREQUEST with the remedy. */
int cnk_meta_link_options_agree(const cnk_meta_config *configs, size_t count, chronik_error *err);

#endif
