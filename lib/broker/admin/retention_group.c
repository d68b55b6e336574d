/* See retention_group.h. An earlier release would ignore the option, and delete unfinished jobs. Cluster level 8 includes
 * such releases, so each node's beats must have said that it knows the feature. */
#include "broker/admin/retention_group.h"

#include "broker/admin/op_configs.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "replication/cluster/level.h"
#include "replication/meta/retention_group.h"

static const cnk_meta_image *head_of(const cnk_admin *admin) {
    return cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
}

bool cnk_admin_retention_group_is_first(const cnk_admin *admin, const cnk_admin_item *item) {
    if (head_of(admin)->features[CNK_FEATURE_SHARE_GROUPS] >= CNK_RETENTION_GROUP_LEVEL) return false;

    for (size_t i = 0; i < item->setting_count; i++) {
        const cnk_topic_setting *s = &item->settings[i];
        if (item->changes && item->changes[i] != CNK_CHANGE_SET) continue;
        if (s->name.p && s->value.len > 0 && strcmp(s->name.p, CNK_RETENTION_GROUP) == 0) return true;
    }
    return false;
}

int cnk_admin_retention_group_check(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_meta_image *head = head_of(admin);
    const cnk_cluster *cluster = cnk_shard_cluster(&admin->home->broker->shards[0]);
    if (!cnk_admin_retention_group_is_first(admin, item)) return 0;

    if (!cnk_meta_feature_allowed(head->features, CNK_FEATURE_SHARE_GROUPS, CNK_RETENTION_GROUP_LEVEL))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                "%s needs this release on all nodes, and 'chronikd cluster upgrade'.",
                                CNK_RETENTION_GROUP);

    for (size_t i = 0; cluster && head->nodes && i < head->nodes->count; i++) {
        const int32_t node = head->nodes->at[i].who.node;
        if (!cnk_cluster_knows_retention_group(cluster, node))
            return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                    "The first use of %s needs this release on all nodes. Start or upgrade node %d.",
                                    CNK_RETENTION_GROUP, (int)node);
    }
    return 0;
}

void cnk_admin_retention_group_add(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_command *command) {
    if (cnk_admin_retention_group_is_first(admin, item))
        cnk_meta_command_feature(command, CNK_FEATURE_SHARE_GROUPS, CNK_RETENTION_GROUP_LEVEL);
}
