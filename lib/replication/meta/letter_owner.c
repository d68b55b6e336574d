/* See letter_owner.h. Only the principal may contain a blank. */
#include "replication/meta/letter_owner.h"

#include <string.h>

bool cnk_meta_letter_owner(const cnk_meta_image *image, cnk_text id, const char *topic, cnk_letter_owner *ret) {
    const cnk_meta_group *group = cnk_meta_group_find(image, id);
    const size_t len = strlen(topic);
    const char *stored = NULL;
    for (size_t i = 0; group && i < group->config_count; i++)
        if (strcmp(group->configs[i].name, CNK_GROUP_LETTER_OWNER) == 0) stored = group->configs[i].value;
    if (!stored || strncmp(stored, topic, len) != 0 || stored[len] != ' ') return false;

    const char *host = stored + len + 1, *blank = strchr(host, ' ');
    if (blank) *ret = (cnk_letter_owner){cnk_text_of(blank + 1), {host, (size_t)(blank - host)}, cnk_text_of(host)};
    return blank != NULL;
}
