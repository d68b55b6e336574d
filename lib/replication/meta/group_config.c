/* The groups of an image that have options of their own. Images share the array until one of them changes it. */
#include "replication/meta/group_config.h"

#include "platform/base/mem.h"

cnk_meta_group *cnk_meta_group_new(cnk_text id, size_t configs) {
    cnk_meta_group *group = cnk_calloc(1, sizeof *group + configs * sizeof group->configs[0] + id.len + 1);
    if (group == NULL) return NULL;
    atomic_init(&group->refs, 1);
    group->id = (cnk_text){memcpy(group->configs + configs, id.p, id.len), id.len};
    group->config_count = configs;
    return group;
}

void cnk_meta_group_unref(cnk_meta_group *group) {
    if (group == NULL || atomic_fetch_sub_explicit(&group->refs, 1, memory_order_acq_rel) != 1) return;
    for (size_t i = 0; i < group->config_count; i++) {
        cnk_free(group->configs[i].name);
        cnk_free(group->configs[i].value);
    }
    cnk_free(group);
}

void cnk_meta_groups_unref(cnk_meta_groups *groups) {
    if (groups == NULL || atomic_fetch_sub_explicit(&groups->refs, 1, memory_order_acq_rel) != 1) return;
    for (size_t i = 0; i < groups->count; i++) cnk_meta_group_unref(groups->at[i]);
    cnk_free(groups);
}

static bool precedes(cnk_text a, cnk_text b) {
    const size_t shorter = a.len < b.len ? a.len : b.len;
    const int order = shorter > 0 ? memcmp(a.p, b.p, shorter) : 0;
    return order != 0 ? order < 0 : a.len < b.len;
}

/* Where the group is, or would be. */
static size_t position(const cnk_meta_groups *groups, cnk_text id) {
    size_t low = 0, high = groups->count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (precedes(groups->at[middle]->id, id))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const cnk_meta_group *cnk_meta_group_find(const cnk_meta_image *image, cnk_text id) {
    const cnk_meta_groups *groups = image->groups;
    if (groups == NULL) return NULL;
    const size_t at = position(groups, id);
    return at < groups->count && !precedes(id, groups->at[at]->id) ? groups->at[at] : NULL;
}

size_t cnk_meta_group_bytes(cnk_text id, const cnk_meta_config *configs, size_t count) {
    size_t bytes = count > 0 ? id.len : 0;
    for (size_t i = 0; i < count; i++) bytes += strlen(configs[i].name) + strlen(configs[i].value);
    return bytes;
}

/* Gives the image an array of its own, with room for one more. */
static int make_room(cnk_meta_image *image) {
    cnk_meta_groups *old = image->groups;
    const size_t count = old ? old->count : 0, capacity = count + count / 2 + 4;
    if (old && count < old->capacity && atomic_load(&old->refs) == 1) return 0;
    cnk_meta_groups *groups = cnk_malloc(sizeof *groups + capacity * sizeof(cnk_meta_group *));
    if (groups == NULL) return CHRONIK_ENOMEM;
    atomic_init(&groups->refs, 1);
    groups->count = count;
    groups->capacity = capacity;
    groups->bytes = old ? old->bytes : 0;
    for (size_t i = 0; i < count; i++) {
        groups->at[i] = old->at[i];
        atomic_fetch_add_explicit(&old->at[i]->refs, 1, memory_order_relaxed);
    }
    cnk_meta_groups_unref(old);
    image->groups = groups;
    return 0;
}

int cnk_meta_image_group_set(cnk_meta_image *image, cnk_meta_group *group) {
    if (make_room(image) != 0) return CHRONIK_ENOMEM;
    cnk_meta_groups *groups = image->groups;
    const size_t at = position(groups, group->id);
    const cnk_meta_group *old = cnk_meta_group_find(image, group->id);
    cnk_meta_group **here = &groups->at[at];
    if (old) {
        groups->bytes -= cnk_meta_group_bytes(old->id, old->configs, old->config_count);
        cnk_meta_group_unref(*here);
        memmove(here, here + 1, (--groups->count - at) * sizeof(cnk_meta_group *));
    }
    if (group->config_count == 0) return 0;
    memmove(here + 1, here, (groups->count++ - at) * sizeof(cnk_meta_group *));
    *here = group;
    atomic_fetch_add_explicit(&group->refs, 1, memory_order_relaxed);
    groups->bytes += cnk_meta_group_bytes(group->id, group->configs, group->config_count);
    return 0;
}
