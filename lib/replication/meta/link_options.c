/* The checks of links' dynamic options. The metadata never holds an address, a file's name or a password of a link,
 * so no request chooses one, and no backup has one (L15). Pure. */
#include "replication/meta/link_options.h"

#include "platform/base/error.h"
#include "platform/conf/link_settings.h"

#define REFUSE(err, ...) cnk_error(err, CHRONIK_EINVALIDREQUEST, 0, __VA_ARGS__)

int cnk_meta_link_option_check(const char *name, cnk_text value, int32_t node, chronik_error *err) {
    char link[CNK_LINK_NAME_MAX + 1];
    if (strlen(value.p) != value.len || value.len > CNK_META_CONFIG_VALUE_MAX)
        return REFUSE(err, "a link's option has at most %d bytes, and no NUL", CNK_META_CONFIG_VALUE_MAX);
    if (cnk_link_option_check(name, value.p, err) != 0) return CHRONIK_EINVALIDREQUEST;
    const char *option = cnk_link_option_split(name, link);
    if (cnk_link_option_connects(option))
        return REFUSE(err, "%.100s cannot change while the node runs; put it into each node's options, and restart",
                      name);
    if (node != CNK_META_ALL_BROKERS)
        return REFUSE(err, "a link's options hold for all brokers; use 'chronik-ctl link set', or --entity-default");
    if (strncmp(option, "topic.", strlen("topic.")) != 0) return 0;
    option += strlen("topic.");
    const cnk_topic_option *row = cnk_topic_option_find(option, strlen(option));
    if (!row) return REFUSE(err, "a topic has no option '%.100s'", option);
    return cnk_topic_option_check(row, value.p, value.len, err) != 0 ? CHRONIK_EINVALIDREQUEST : 0;
}

int cnk_meta_link_options_agree(const cnk_meta_config *configs, size_t count, chronik_error *err) {
    char names[CNK_LINKS_MAX + 1][CNK_LINK_NAME_MAX + 1];
    int directions[CNK_LINKS_MAX] = {0};
    size_t links = 0;
    for (size_t i = 0; i < count; i++) {
        const char *option = cnk_link_option_split(configs[i].name, names[links]);
        size_t at = 0;
        if (!option) continue;
        while (strcmp(names[at], names[links]) != 0) at++;
        if (at == CNK_LINKS_MAX) return REFUSE(err, "there are at most %d links; remove one", CNK_LINKS_MAX);
        links += at == links;
        directions[at] += configs[i].value[0] && (strcmp(option, "follow") == 0 || strcmp(option, "forward") == 0);
        if (directions[at] > 1)
            return REFUSE(err, "link %s cannot both follow and forward; give each direction a link of its own",
                          names[at]);
    }
    return 0;
}
