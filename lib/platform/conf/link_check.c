/* Checks a node's options link.NAME.* together. lib/links/link checks the client's properties, and reads their files. Pure. */
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/link_settings.h"

static bool has(const cnk_conf *conf, const char *link, const char *option) {
    char name[CNK_CONF_NAME_BYTES];
    snprintf(name, sizeof name, "link.%s.%s", link, option);
    const cnk_conf_link_option *found = cnk_conf_link_option_find(conf, name);
    return found && found->value[0];
}

int cnk_conf_check_links(const cnk_conf *conf, chronik_error *err) {
    const cnk_conf_link_option *o;
    for (size_t i = 0; (o = cnk_conf_link_option_at(conf, i)); i++) {
        char link[CNK_LINK_NAME_MAX + 1];
        if (cnk_conf_is_among("discovered promoting copied.acls", cnk_link_option_split(o->name, link)))
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s is the link's own record; leave it out", o->name);
        if (!has(conf, link, "bootstrap.servers") && !has(conf, link, "config"))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s is set, but the link has no address; give link.%s.bootstrap.servers", o->name, link);
        if (has(conf, link, "follow") && has(conf, link, "forward"))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "link %s has both follow and forward; give each direction a link of its own", link);
    }
    return 0;
}
