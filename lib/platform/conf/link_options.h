/* The options link.NAME.* among a node's own. They stand outside the table, so no list of options shows them. */
#ifndef CNK_CONF_LINK_OPTIONS_H
#define CNK_CONF_LINK_OPTIONS_H

#include "platform/conf/conf.h"

enum { CNK_CONF_LINK_OPTIONS_MAX = 2048 };

typedef struct cnk_conf_link_option {
    char *name; /* dotted; the three texts are one allocation */
    char *value, *origin;
    cnk_conf_source source;
} cnk_conf_link_option;

/* Returns an option, or NULL past the end. It is borrowed until the next change. */
const cnk_conf_link_option *cnk_conf_link_option_at(const cnk_conf *conf, size_t index);
/* Returns the option of this name, in any spelling, or NULL if it is not set. */
const cnk_conf_link_option *cnk_conf_link_option_find(const cnk_conf *conf, const char *name);

#endif
