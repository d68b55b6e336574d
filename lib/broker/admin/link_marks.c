/* The rules of a topic's link marks. The metadata's leader checks them against its head, so two links that race for a
 * topic cannot both get it.
 *
 * Owner: shard 0. */
#include "broker/admin/link_marks.h"

#include <stdio.h>

#include "broker/admin/schedule_topics.h"
#include "broker/shard/link_hooks.h"
#include "platform/conf/link_settings.h"
#include "replication/meta/producer_floor.h"
#include "replication/meta/promotion.h"

static const cnk_meta_image *head_of(const cnk_admin *admin) {
    return cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
}

static const char *value_of(const cnk_meta_config *configs, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(configs[i].name, name) == 0) return configs[i].value;
    return NULL;
}

static bool replaces(const cnk_meta_topic *old, const char *name, const char *value) {
    const char *before = cnk_meta_topic_config(old, name);
    return before && value && strcmp(before, value) != 0;
}

/* Returns why the marks cannot be, or NULL. */
static const char *objection_to(const cnk_meta_topic *old, const char *follow, const char *forward,
                                const char *promoted) {
    if (follow && forward && !promoted) return "A topic cannot be forwarded while it follows. Promote it first.";
    if (old == NULL) return NULL;
    if (replaces(old, CNK_LINK_MARK_FOLLOW, follow) || replaces(old, CNK_LINK_MARK_FORWARD, forward))
        return "The topic belongs to another link.";
    if (old->settings.link == CNK_TOPIC_FOLLOWING)
        return follow ? NULL : "The topic still follows its source. Promote it, or delete it.";
    if (replaces(old, CNK_LINK_MARK_PROMOTED, promoted)) return "The topic is promoted already.";
    if (follow && !(promoted && cnk_meta_topic_config(old, CNK_LINK_MARK_FOLLOW)))
        return "A link cannot follow into an existing topic. Delete it first.";
    return NULL;
}

int cnk_admin_link_marks_check(cnk_admin_item *item, const cnk_meta_config *configs, size_t count) {
    const char *follow = value_of(configs, count, CNK_LINK_MARK_FOLLOW);
    const char *forward = value_of(configs, count, CNK_LINK_MARK_FORWARD);
    if ((follow || forward) && cnk_coord_topic_is_internal(item->name.p, item->name.len))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, "An internal topic cannot have a link.");
    const char *why = objection_to(item->topic, follow, forward, value_of(configs, count, CNK_LINK_MARK_PROMOTED));
    return why ? cnk_admin_refuse(item, CHRONIK_EPOLICY, "%s", why) : 0;
}

void cnk_admin_link_marks_add(const cnk_admin *admin, const cnk_meta_config *configs, size_t count,
                              int64_t *next_producer, cnk_meta_command *command) {
    const cnk_meta_image *head = head_of(admin);
    const char *promoted = value_of(configs, count, CNK_LINK_MARK_PROMOTED);
    if (head->features[CNK_FEATURE_LINKS] == 0 &&
        (value_of(configs, count, CNK_LINK_MARK_FOLLOW) || value_of(configs, count, CNK_LINK_MARK_FORWARD)))
        cnk_meta_command_feature(command, CNK_FEATURE_LINKS, 1);
    if (promoted == NULL) return;
    if (*next_producer == 0)
        *next_producer = cnk_meta_producer_next(head->next_producer_id, cnk_shard_producer_floor(admin->home->broker));
    const int64_t next =
        cnk_meta_promotion_next_producer(*next_producer, cnk_meta_promotion_parse(promoted).producer_id);
    if (next > *next_producer) cnk_meta_command_producer_block(command, next);
    *next_producer = next;
}

static const char *stored_option(const cnk_admin *admin, const char *link, const char *option) {
    char name[2 * CNK_LINK_NAME_MAX];
    snprintf(name, sizeof name, "link.%s.%s", link, option);
    return cnk_meta_broker_config(head_of(admin), CNK_META_ALL_BROKERS, name);
}

/* After the promotion of its last mirror, a link's source may be gone. */
static bool has_ended(const cnk_admin *admin, const char *link) {
    const cnk_meta_image *head = head_of(admin);
    bool has_promoted = stored_option(admin, link, "promoting") != NULL;

    for (size_t i = 0; i < head->topic_count; i++) {
        const char *owner = cnk_meta_topic_config(head->by_name[i], CNK_LINK_MARK_FOLLOW);
        if (!owner || strcmp(owner, link) != 0) continue;

        if (head->by_name[i]->settings.link == CNK_TOPIC_FOLLOWING) return false;
        has_promoted = true;
    }
    return has_promoted;
}

/* `discovered` stands in for a `follow` among the node's own options. */
bool cnk_admin_link_awaits(const cnk_admin *admin, const char *topic, char ret_link[CNK_LINK_NAME_MAX + 1]) {
    const cnk_meta_broker *all = cnk_meta_broker_find(head_of(admin), CNK_META_ALL_BROKERS);

    for (size_t i = 0; all && i < all->config_count; i++) {
        if (!cnk_link_option_split(all->configs[i].name, ret_link)) continue;

        const char *patterns = stored_option(admin, ret_link, "follow");
        const char *promoting = stored_option(admin, ret_link, "promoting");
        if (patterns == NULL) patterns = stored_option(admin, ret_link, "discovered");
        if (!patterns || !cnk_link_matches(patterns, topic)) continue;
        if (!(promoting && cnk_link_matches(promoting, topic)) && !has_ended(admin, ret_link)) return true;
    }
    return false;
}

const char *cnk_admin_link_forwarder(const cnk_admin *admin, const cnk_admin_item *item) {
    const cnk_link_hooks *hooks = admin->home->broker->links;
    if (hooks == NULL || hooks->forwarder == NULL || admin->link || admin->machine ||
        cnk_admin_schedule_target(item).p || cnk_coord_topic_is_internal(item->name.p, item->name.len))
        return NULL;
    return hooks->forwarder(hooks->arg, item->name.p);
}
