/* See shares.h. A view counts for its owner. A group's options name no owner, so they count for each user who may change them. */
#include "broker/admin/shares.h"

#include <stdio.h>

#include "replication/meta/group_config.h"
#include "replication/meta/view_topic.h"

enum { PRINCIPAL_BYTES = 1024 };

static cnk_holder holder_of(const cnk_admin *admin) {
    return cnk_holder_of_tenant(admin->home->broker->options.authorizer, admin->asker.tenant);
}

int cnk_admin_check_view_share(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_image *head) {
    const cnk_holder holder = holder_of(admin);
    size_t own = 0, all = 0;
    for (size_t i = 0; i < head->topic_count; i++) {
        if (!head->by_name[i]->settings.view) continue;

        const char *owner = cnk_meta_topic_config(head->by_name[i], CNK_VIEW_PREFIX "owner");
        own += owner && cnk_tenant_of(cnk_text_of(owner), NULL) == holder;
        all++;
    }

    if (!cnk_holder_exceeds(holder, own, all, 1, CNK_VIEWS_MAX)) return 0;
    return cnk_admin_refuse(item, CHRONIK_EPOLICY, CNK_SHARE_USED_UP("the views") "; drop one first");
}

/* The leader does not know the user's address. If the user's ACL needs one, all groups count. */
static void count_groups(const cnk_admin *admin, cnk_text asked, const cnk_meta_groups *all, cnk_group_growth *growth) {
    const cnk_broker *broker = admin->home->broker;
    char principal[PRINCIPAL_BYTES];
    cnk_asker asker;
    snprintf(principal, sizeof principal, "User:%.*s", (int)admin->asker.user.len, admin->asker.user.p);
    cnk_shard_asker_init(&asker, broker->options.authorizer, broker->shards, cnk_text_of(principal), cnk_text_of(""));

    const cnk_context user = {.asker = &asker};
    const bool is_known = cnk_shard_may_use(&user, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_GROUP, asked);
    for (size_t i = 0; i < all->count; i++) {
        const cnk_meta_group *g = all->at[i];
        if (is_known && !cnk_shard_may_use(&user, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_GROUP, g->id)) continue;

        growth->own_groups++;
        growth->own_bytes += cnk_meta_group_bytes(g->id, g->configs, g->config_count);
    }
    growth->is_counted = true;
}

int cnk_admin_check_group_share(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_image *head,
                                cnk_group_growth *g) {
    static const cnk_meta_groups none;
    const cnk_meta_groups *all = head->groups ? head->groups : &none;
    const cnk_holder holder = holder_of(admin);
    if (!cnk_holder_is_tenant(holder)) return 0;

    if (!g->is_counted) count_groups(admin, item->name, all, g);
    if (!cnk_holder_exceeds(holder, g->own_groups + g->groups, all->count + g->groups, 0, CNK_META_GROUPS_MAX) &&
        !cnk_holder_exceeds(holder, g->own_bytes + g->bytes, all->bytes + g->bytes, 0, CNK_META_GROUPS_BYTES_MAX))
        return 0;
    return cnk_admin_refuse(item, CHRONIK_EPOLICY, CNK_SHARE_USED_UP("the groups' options") "; delete old ones");
}
