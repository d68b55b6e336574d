/* See retention_group.h. */
#include "broker/admin/retention_group.h"

#include "broker/admin/op_configs.h"
#include "broker/shard/publish.h"
#include "replication/meta/retention_group.h"

static bool sets_option(const cnk_admin_item *item) {
    for (size_t i = 0; i < item->setting_count; i++) {
        const cnk_topic_setting *s = &item->settings[i];
        if (item->changes && item->changes[i] != CNK_CHANGE_SET) continue;
        if (s->name.p && s->value.len > 0 && strcmp(s->name.p, CNK_RETENTION_GROUP) == 0) return true;
    }
    return false;
}

void cnk_admin_retention_group_add(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_command *command) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    if (head->features[CNK_FEATURE_SHARE_GROUPS] < CNK_RETENTION_GROUP_LEVEL && sets_option(item))
        cnk_meta_command_feature(command, CNK_FEATURE_SHARE_GROUPS, CNK_RETENTION_GROUP_LEVEL);
}
