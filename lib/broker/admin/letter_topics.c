/* See letter_topics.h. Only a change that begins compaction is refused, so a compacted topic can still be altered. */
#include "broker/admin/letter_topics.h"

#include <stdio.h>

#include "broker/admin/op_configs.h"
#include "broker/shard/publish.h"
#include "replication/meta/letter_owner.h"

#define POLICY "cleanup.policy"
#define DEFAULT_POLICY "log.cleanup.policy"
enum { SHOWN_BYTES = 60 }; /* of a name, so that the remedy fits into the answer */

static bool compacts(const char *policy) { return policy && strstr(policy, "compact"); }

/* NULL: the option is not among them. */
static const char *value_among(const cnk_meta_config *configs, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(configs[i].name, name) == 0) return configs[i].value;
    return NULL;
}

/* The cut splits no UTF-8 character. */
static int shown(cnk_text name) {
    size_t len = name.len < SHOWN_BYTES ? name.len : SHOWN_BYTES;
    while (len > 0 && len < name.len && ((uint8_t)name.p[len] & 0xc0) == 0x80) len--;
    return (int)len;
}

/* NULL: the group names no dead-letter topic that exists. */
static const cnk_meta_topic *letter_topic_of(const cnk_meta_image *head, const cnk_meta_group *group) {
    const char *name = value_among(group->configs, group->config_count, CNK_GROUP_DEAD_LETTER_TOPIC);
    return name ? cnk_meta_topic_any(head, name, strlen(name)) : NULL;
}

static bool asks_for(const cnk_admin_item *group, const cnk_meta_topic *topic) {
    for (size_t i = 0; i < group->setting_count; i++)
        if (cnk_text_is(group->settings[i].name, CNK_GROUP_DEAD_LETTER_TOPIC) &&
            cnk_text_is(group->settings[i].value, topic->name) &&
            (group->changes == NULL || group->changes[i] == CNK_CHANGE_SET))
            return true;
    return false;
}

/* A group that names the topic in the head, or in this request. NULL: there is none. */
static const cnk_text *group_of(const cnk_admin *admin, const cnk_meta_image *head, const cnk_meta_topic *topic) {
    for (size_t i = 0; head->groups && i < head->groups->count; i++)
        if (letter_topic_of(head, head->groups->at[i]) == topic) return &head->groups->at[i]->id;
    for (const cnk_admin_item *item = admin->items; item < admin->items + admin->item_count; item++)
        if (item->group && item->error == 0 && asks_for(item, topic)) return &item->name;
    return NULL;
}

int cnk_admin_check_letter_topic(const cnk_admin *admin, cnk_admin_item *topic, const cnk_meta_config *configs,
                                 size_t count) {
    cnk_publisher *pub = admin->home->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    const char *policy = value_among(configs, count, POLICY);
    if (policy == NULL) policy = cnk_meta_broker_value(head, cnk_publisher_meta_options(pub), DEFAULT_POLICY);
    if (topic->topic->settings.compact || !compacts(policy)) return 0;
    const cnk_text *group = group_of(admin, head, topic->topic);
    if (group == NULL) return 0;
    return cnk_admin_refuse(topic, CHRONIK_EINVALIDCONFIG,
                            "Compaction would delete the dead letters of group %.*s. Keep " POLICY
                            "=delete, or first set the group's " CNK_GROUP_DEAD_LETTER_TOPIC " to another topic.",
                            shown(*group), group->p);
}

/* The default on the node if it has no option of its own; for all brokers, the one that this node has started with. */
static const char *inherited_policy(const cnk_meta_image *head, const cnk_meta_options *options, int32_t node) {
    const char *policy =
        node == CNK_META_ALL_BROKERS ? NULL : cnk_meta_broker_config(head, CNK_META_ALL_BROKERS, DEFAULT_POLICY);
    return policy || !options->broker_value ? policy : options->broker_value(options->arg, DEFAULT_POLICY);
}

int cnk_admin_check_letter_defaults(const cnk_admin *admin, cnk_admin_item *broker, int32_t node,
                                    const cnk_meta_config *configs, size_t count) {
    cnk_publisher *pub = admin->home->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    const char *inherited = inherited_policy(head, cnk_publisher_meta_options(pub), node);
    const char *before = cnk_meta_broker_config(head, node, DEFAULT_POLICY);
    const char *after = value_among(configs, count, DEFAULT_POLICY);
    if (compacts(before ? before : inherited) || !compacts(after ? after : inherited)) return 0;
    for (size_t i = 0; head->groups && i < head->groups->count; i++) {
        const cnk_text *group = &head->groups->at[i]->id;
        const cnk_meta_topic *topic = letter_topic_of(head, head->groups->at[i]);
        if (topic && !cnk_meta_topic_config(topic, POLICY))
            return cnk_admin_refuse(broker, CHRONIK_EINVALIDCONFIG,
                                    "Compaction would delete the dead letters of group %.*s. First set " POLICY
                                    "=delete on topic %.*s.",
                                    shown(*group), group->p, shown(cnk_text_of(topic->name)), topic->name);
    }
    return 0;
}

static bool names_option(const cnk_admin_item *group, const char *name) {
    for (const cnk_topic_setting *s = group->settings; s < group->settings + group->setting_count; s++)
        if (s->name.p && strcmp(s->name.p, name) == 0) return true;
    return false;
}

/* The owner comes from `configs` only if a link copies it, since another request may have deleted it there. */
int cnk_admin_put_letter_owner(cnk_admin *admin, cnk_admin_item *group, cnk_meta_config *configs, size_t *count) {
    const char *name = CNK_GROUP_LETTER_OWNER;
    if (admin->link && names_option(group, name)) return 0;

    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    const char *topic = value_among(configs, *count, CNK_GROUP_DEAD_LETTER_TOPIC);
    for (size_t i = *count; i-- > 0;)
        if (strcmp(configs[i].name, name) == 0) configs[i] = configs[--*count];
    if (!topic || !topic[0]) return 0;

    cnk_text owner = names_option(group, CNK_GROUP_DEAD_LETTER_TOPIC) ? admin->letter_owner : (cnk_text){0};
    cnk_letter_owner before;
    if (!owner.p && cnk_meta_letter_owner(head, group->name, topic, &before)) owner = before.both;
    if (owner.len == 0) return 0;

    const size_t size = strlen(topic) + owner.len + sizeof " ";
    char *value = cnk_arena_alloc(&admin->arena, size);
    if (!value) return cnk_admin_refuse(group, CHRONIK_ENOMEM, "Out of memory.");

    snprintf(value, size, "%s %.*s", topic, (int)owner.len, owner.p);
    configs[(*count)++] = (cnk_meta_config){(char *)(uintptr_t)name, value};
    return 0;
}

void cnk_admin_warn_of_old_letters(const cnk_admin *admin, const cnk_admin_item *group, const cnk_meta_config *configs,
                                   size_t count) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    const cnk_meta_group *before = cnk_meta_group_find(head, group->name);
    const cnk_meta_topic *old = before ? letter_topic_of(head, before) : NULL;
    const char *name = value_among(configs, count, CNK_GROUP_DEAD_LETTER_TOPIC);
    if (!old || (name && strcmp(name, old->name) == 0)) return;

    cnk_shard_notice(admin->home, CHRONIK_EINVALIDCONFIG,
                     "group %.*s changes its dead-letter topic. Any letters in %s are not counted or retried "
                     "until " CNK_GROUP_DEAD_LETTER_TOPIC " names that topic again",
                     shown(group->name), group->name.p, old->name);
}
