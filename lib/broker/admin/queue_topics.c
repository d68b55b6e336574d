/* See queue_topics.h. The options are stored as those of the group `__deleted_queue.TOPIC`, where no request can set them.
 * They change in the same command as the topic, so no record can reach the new topic before them. */
#include "broker/admin/queue_topics.h"

#include <stdio.h>

#include "broker/admin/schedule_topics.h"
#include "broker/shard/publish.h"
#include "replication/meta/group_config.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/schedule_topic.h"

#define PREFIX "__deleted_queue."
enum { ID_SIZE = sizeof PREFIX + CNK_TOPIC_NAME_MAX };

/* None of them makes a topic delete records. */
static const struct {
    const char *name, *value; /* NULL: any value */
} protections[] = {{"cleanup.policy", "delete"}, {CNK_TOPIC_TAKES_LETTERS, NULL}, {"max.message.bytes", NULL},
                   {"retention.bytes", "-1"},    {CNK_RETENTION_GROUP, NULL},     {"retention.ms", "-1"}};
enum { PROTECTIONS = sizeof protections / sizeof *protections };

static const cnk_meta_image *head_of(const cnk_admin *admin) {
    return cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
}

static cnk_text id_of(const char *topic, char buffer[ID_SIZE]) {
    snprintf(buffer, ID_SIZE, PREFIX "%.*s", (int)CNK_TOPIC_NAME_MAX, topic);
    return cnk_text_of(buffer);
}

static bool protects(const cnk_meta_config *config) {
    for (size_t i = 0; i < PROTECTIONS; i++)
        if (strcmp(config->name, protections[i].name) == 0)
            return !protections[i].value || strcmp(config->value, protections[i].value) == 0;
    return false;
}

static bool is_of_queue(const cnk_meta_image *head, const cnk_meta_topic *topic) {
    if (head->features[CNK_FEATURE_SHARE_GROUPS] == 0) return false;
    return cnk_meta_retention_group(topic) || (topic->settings.dead_letters && topic->settings.retention_ms < 0);
}

/* The other half is reserved for real groups. */
static bool is_half_full(const cnk_meta_groups *groups) {
    return groups && (groups->count >= CNK_META_GROUPS_MAX / 2 || groups->bytes >= CNK_META_GROUPS_BYTES_MAX / 2);
}

void cnk_admin_queue_topic_remember(const cnk_admin *admin, const cnk_meta_topic *topic, cnk_meta_command *command) {
    const cnk_meta_image *head = head_of(admin);
    cnk_admin_queue_topic_forget(admin, topic->name, command); /* a restore leaves the record */
    if (!is_of_queue(head, topic) && !topic->settings.schedules) return;

    if (is_half_full(head->groups)) {
        cnk_shard_notice(admin->home, CHRONIK_EPOLICY,
                         "too many groups have options, so a new topic %s will not inherit the options that keep its "
                         "jobs. Stop the programs that use this queue",
                         topic->name);
        return;
    }

    cnk_meta_config kept[PROTECTIONS] = {{0}};
    size_t count = 0;
    for (size_t i = 0; i < topic->config_count && count < PROTECTIONS; i++)
        if (topic->settings.schedules ? strcmp(topic->configs[i].name, CNK_SCHEDULE_TARGET) == 0
                                      : protects(&topic->configs[i]))
            kept[count++] = topic->configs[i];

    char id[ID_SIZE];
    if (head->features[CNK_FEATURE_GROUP_CONFIGS] == 0) cnk_meta_command_feature(command, CNK_FEATURE_GROUP_CONFIGS, 1);
    cnk_meta_command_group_configs(command, id_of(topic->name, id), kept, count);
}

static bool has_other_purpose(const cnk_admin *admin, const cnk_admin_item *item) {
    for (size_t i = 0; i < item->setting_count; i++) {
        const cnk_topic_setting *s = &item->settings[i];
        if (cnk_text_is(s->name, "cleanup.policy") && s->value.p && strstr(s->value.p, "compact")) return true;
    }
    return admin->link || admin->view || admin->index || cnk_admin_schedule_target(item).p;
}

int cnk_admin_queue_topic_inherit(cnk_admin *admin, cnk_admin_item *item) {
    char id[ID_SIZE];
    const cnk_meta_group *kept = cnk_meta_group_find(head_of(admin), id_of(item->name.p, id));
    if (!kept || has_other_purpose(admin, item)) return 0;

    cnk_topic_setting inherited[PROTECTIONS];
    size_t count = 0;
    for (const cnk_meta_config *c = kept->configs; c < kept->configs + kept->config_count && count < PROTECTIONS; c++)
        if (protects(c)) inherited[count++] = (cnk_topic_setting){cnk_text_of(c->name), cnk_text_of(c->value)};
    return cnk_admin_inherit(admin, item, inherited, count);
}

const char *cnk_admin_queue_topic_former_target(const cnk_admin *admin, const char *name) {
    char id[ID_SIZE];
    const cnk_meta_group *kept = cnk_meta_group_find(head_of(admin), id_of(name, id));
    const bool has = kept && kept->config_count == 1 && strcmp(kept->configs[0].name, CNK_SCHEDULE_TARGET) == 0;
    return has ? kept->configs[0].value : NULL;
}

void cnk_admin_queue_topic_forget(const cnk_admin *admin, const char *name, cnk_meta_command *command) {
    char buffer[ID_SIZE];
    const cnk_text id = id_of(name, buffer);
    if (cnk_meta_group_find(head_of(admin), id)) cnk_meta_command_group_configs(command, id, NULL, 0);
}
