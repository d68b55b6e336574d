/* Keeps a node's options link.NAME.*, by the rules of all options: the stronger source wins, and a source gives one
 * value. No message repeats the value of a connection's option. Owned by the maker of the cnk_conf. */
#include "platform/conf/link_options.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/internal.h"
#include "platform/conf/link_settings.h"

static const cnk_conf_option text_row = {.id = CNK_CONF_COUNT, .type = CNK_CONF_TEXT, .unit = ""};
static const cnk_conf_option path_row = {.id = CNK_CONF_COUNT, .type = CNK_CONF_TEXT, .unit = "path"};
static const cnk_conf_option switch_row = {.id = CNK_CONF_COUNT, .type = CNK_CONF_BOOL, .unit = ""};

const cnk_conf_option *cnk_conf_links_row(const char *name) {
    char dotted[CNK_CONF_NAME_BYTES];
    if (!cnk_conf_fold(name, dotted) || strncmp(dotted, "link.", 5) != 0) return NULL;
    const char *last = strrchr(dotted, '.') + 1;
    if (strcmp(last, "paused") == 0) return &switch_row;
    return strcmp(last, "config") == 0 || strcmp(last, "location") == 0 ? &path_row : &text_row;
}

cnk_conf_link_option *cnk_conf_links_find(const cnk_conf_links *links, const char *name) {
    char dotted[CNK_CONF_NAME_BYTES];
    if (!cnk_conf_fold(name, dotted)) return NULL;
    for (size_t i = 0; i < links->count; i++)
        if (strcmp(links->at[i].name, dotted) == 0) return &links->at[i];
    return NULL;
}

static int put(cnk_conf_links *links, const char *name, const char *value, const char *origin, cnk_conf_source source) {
    const size_t name_size = strlen(name) + 1, value_size = strlen(value) + 1, origin_size = strlen(origin) + 1;
    void *items = links->at;
    if (cnk_array_reserve(&items, &links->capacity, links->count + 1, sizeof *links->at)) return CHRONIK_ENOMEM;
    links->at = items;
    char *texts = cnk_malloc(name_size + value_size + origin_size);
    if (!texts) return CHRONIK_ENOMEM;
    memcpy(texts, name, name_size);
    memcpy(texts + name_size, value, value_size);
    memcpy(texts + name_size + value_size, origin, origin_size);
    cnk_conf_link_option *option = cnk_conf_links_find(links, name);
    if (option)
        cnk_free(option->name);
    else
        option = &links->at[links->count++];
    *option = (cnk_conf_link_option){texts, texts + name_size, texts + name_size + value_size, source};
    return 0;
}

int cnk_conf_links_set(cnk_conf_links *links, const char *name, const char *value, cnk_conf_source source,
                       const char *where, chronik_error *err) {
    const cnk_conf_link_option *old = cnk_conf_links_find(links, name);
    const char *at = where ? where : name;
    chronik_error why = CHRONIK_ERROR_INIT;
    char dotted[CNK_CONF_NAME_BYTES];
    (void)cnk_conf_fold(name, dotted);
    if (cnk_link_option_check(dotted, value, &why)) return cnk_error(err, CHRONIK_EINVAL, 0, "%s: %s", at, why.text);
    if (!old && links->count == CNK_CONF_LINK_OPTIONS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: links have at most %d options", at, CNK_CONF_LINK_OPTIONS_MAX);
    if (old && source < old->source) return 0;
    if (old && source == old->source && source != CNK_CONF_FROM_PROGRAM && strcmp(old->value, value) != 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: %s has been given already; give it once", at, dotted);
    const int rc = put(links, dotted, value, where ? where : "program", source);
    return rc ? cnk_error(err, rc, 0, "%s: out of memory", at) : 0;
}

int cnk_conf_links_copy(const cnk_conf_links *from, cnk_conf_links *to) {
    int rc = 0;
    for (size_t i = 0; !rc && i < from->count; i++)
        rc = put(to, from->at[i].name, from->at[i].value, from->at[i].origin, from->at[i].source);
    return rc;
}

void cnk_conf_links_free(cnk_conf_links *links) {
    for (size_t i = 0; i < links->count; i++) cnk_free(links->at[i].name);
    cnk_free(links->at);
}
