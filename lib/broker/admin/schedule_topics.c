/* See schedule_topics.h. The target is set only at the creation, so the log has no record that escaped the scheduler's checks. */
#include "broker/admin/schedule_topics.h"

#include <stdlib.h>

#include "broker/admin/queue_topics.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/problems.h"
#include "platform/base/ascii.h"
#include "platform/base/due.h"
#include "replication/meta/features.h"
#include "replication/meta/option_text.h"
#include "replication/meta/schedule_topic.h"

#define SIZE_LIMIT "max.message.bytes"

static const cnk_meta_image *head_of(const cnk_admin *admin) {
    return cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
}

static cnk_meta_config config_of(const char *name, const char *value) {
    return (cnk_meta_config){(char *)(uintptr_t)name, (char *)(uintptr_t)value};
}

cnk_text cnk_admin_schedule_target(const cnk_admin_item *item) {
    for (size_t i = item->setting_count; i-- > 0;) { /* the last value holds */
        const cnk_topic_setting *s = &item->settings[i];
        if (!cnk_text_is(s->name, CNK_SCHEDULE_TARGET)) continue;

        const bool is_set = !item->changes || item->changes[i] == CNK_CHANGE_SET;
        const cnk_text value = is_set && s->value.p ? cnk_meta_option_trim(s->value) : (cnk_text){0};
        return value.len > 0 ? value : (cnk_text){0};
    }
    return (cnk_text){0};
}

/* Returns the target of the scheduling topic that writers expect under this name. Without one, p is NULL. */
static cnk_text expected_target(const cnk_admin *admin, cnk_text name) {
    const char *former = cnk_admin_queue_topic_former_target(admin, name.p);
    if (former) return cnk_text_of(former);

    const size_t suffix = strlen(CNK_DUE_TOPIC_SUFFIX);
    if (name.len <= suffix || strcmp(name.p + name.len - suffix, CNK_DUE_TOPIC_SUFFIX) != 0) return (cnk_text){0};

    const cnk_text stem = {name.p, name.len - suffix};
    return cnk_meta_topic_any(head_of(admin), stem.p, stem.len) ? stem : (cnk_text){0};
}

/* A Kafka client gets only the error's code, so the list of problems has the text too. */
static int check_automatic(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_text target = expected_target(admin, item->name);
    if (!target.p) return 0;

    cnk_shard_problem(admin->home, CNK_PROBLEM_SCHEDULE_UNSET, item->name.p,
                      "a client uses topic %s, which is not created automatically, since its records would never reach "
                      "topic %.*s",
                      item->name.p, (int)target.len, target.p);
    return cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC,
                            "Such a topic is not created automatically. Create it with " CNK_SCHEDULE_TARGET
                            "=%.*s, or without that option for an ordinary topic.",
                            (int)target.len, target.p);
}

static int inherit_size_limit(cnk_admin *admin, cnk_admin_item *item, cnk_text target_name) {
    const cnk_meta_image *head = head_of(admin);
    const cnk_meta_topic *target = cnk_meta_topic_any(head, target_name.p, target_name.len);
    const char *limit = target ? cnk_meta_topic_config(target, SIZE_LIMIT) : NULL;
    if (!limit) return 0;

    const char *usual = cnk_meta_option_value(head, cnk_publisher_meta_options(admin->home->broker->publisher), NULL, 0,
                                              cnk_topic_option_find(SIZE_LIMIT, strlen(SIZE_LIMIT)));
    if (strtoll(limit, NULL, 10) <= strtoll(usual, NULL, 10)) return 0;

    return cnk_admin_inherit(admin, item, &(cnk_topic_setting){cnk_text_of(SIZE_LIMIT), cnk_text_of(limit)}, 1);
}

int cnk_admin_schedule_prepare(cnk_admin *admin, cnk_admin_item *item) {
    const cnk_text target = cnk_admin_schedule_target(item);
    if (admin->link) return 0;
    if (!target.p) return admin->automatic ? check_automatic(admin, item) : 0;

    if (cnk_meta_schedule_restorable(head_of(admin), target, item->name))
        return cnk_admin_refuse(item, CHRONIK_EPOLICY,
                                "The deleted scheduling topic '%.100s' may still have waiting records. Keep them with "
                                "'chronik-ctl topic restore', or discard them with 'chronik-ctl topic purge'.",
                                item->name.p);
    return inherit_size_limit(admin, item, target);
}

/* A link sets the options of its own choice on all mirrors. They have no effect here. */
static int check_fixed(const cnk_admin *admin, cnk_admin_item *item) {
    for (size_t i = 0; i < item->setting_count && !admin->link; i++) {
        const cnk_topic_setting *s = &item->settings[i];
        const char *fixed = s->name.p && s->value.p ? cnk_meta_schedule_fixed(s->name.p) : NULL;
        if (!fixed || (item->changes && item->changes[i] == CNK_CHANGE_DELETE)) continue;

        const cnk_text value = cnk_meta_option_trim(s->value);
        if (value.len != strlen(fixed) || strncasecmp(value.p, fixed, value.len) != 0)
            return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                    "A topic with " CNK_SCHEDULE_TARGET " always has %s=%s. Leave that option out.",
                                    s->name.p, fixed);
    }
    return 0;
}

int cnk_admin_schedule_check_new(const cnk_admin *admin, cnk_admin_item *item) {
    const cnk_text target = cnk_admin_schedule_target(item);
    if (!target.p) return 0;

    const cnk_meta_image *head = head_of(admin);
    if (admin->view || admin->machine || admin->index || cnk_coord_topic_is_internal(item->name.p, item->name.len))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "Only an ordinary topic can have " CNK_SCHEDULE_TARGET);

    if (item->partitions == -1 && item->assignment_count == 0) item->partitions_made = 1;
    if (item->partitions_made != 1)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDPARTITIONS,
                                "A topic with " CNK_SCHEDULE_TARGET " has one partition. Its target may have more.");

    const cnk_meta_topic *other = cnk_meta_topic_by_name(head, target.p, target.len);
    if (cnk_topic_name_check(target.p, target.len, NULL) != 0 || cnk_text_equal(item->name, target) ||
        cnk_coord_topic_is_internal(target.p, target.len) || !cnk_meta_schedule_may_target(target, other))
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                CNK_SCHEDULE_TARGET
                                " must name another topic that is not internal, _schemas, a view, or a "
                                "scheduling topic itself.");
    return check_fixed(admin, item);
}

void cnk_admin_schedule_add(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_config *configs, size_t *count,
                            cnk_meta_command *command) {
    static const cnk_feature needed[] = {CNK_FEATURE_SCHEDULE, CNK_FEATURE_IDEMPOTENCY_KEYS};
    if (!cnk_admin_schedule_target(item).p) return;

    if (admin->letter_owner.len > 0) configs[(*count)++] = config_of(CNK_SCHEDULE_OWNER, admin->letter_owner.p);
    for (size_t i = 0; i < sizeof needed / sizeof *needed; i++)
        if (head_of(admin)->features[needed[i]] == 0) cnk_meta_command_feature(command, needed[i], 1);
}

int cnk_admin_schedule_check_change(const cnk_admin *admin, cnk_admin_item *item, cnk_meta_config *configs,
                                    size_t *count) {
    const char *before = item->topic->settings.schedules ? cnk_meta_schedule_target_name(item->topic).p : "";
    const char *after = item->changes ? "" : before; /* a request that replaces all options may leave it out */
    const char *owner = admin->link ? NULL : cnk_meta_topic_config(item->topic, CNK_SCHEDULE_OWNER);

    for (size_t i = *count; i-- > 0;) {
        const bool is_target = strcmp(configs[i].name, CNK_SCHEDULE_TARGET) == 0;
        const bool is_owner = strcmp(configs[i].name, CNK_SCHEDULE_OWNER) == 0;
        if (is_target) after = configs[i].value;
        if (is_owner && admin->link) owner = configs[i].value; /* it copies the source's */
        if (is_target || is_owner) configs[i] = configs[--*count];
    }
    if (strcmp(before, after) != 0)
        return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG,
                                CNK_SCHEDULE_TARGET " is set when a topic is created, and never changes. Create "
                                                    "another topic, or delete this one first.");
    if (!before[0]) return 0;

    if (cnk_admin_schedule_target(item).p && admin->letter_owner.p && !admin->link) owner = admin->letter_owner.p;
    configs[(*count)++] = config_of(CNK_SCHEDULE_TARGET, before);
    if (owner && owner[0]) configs[(*count)++] = config_of(CNK_SCHEDULE_OWNER, owner);
    return check_fixed(admin, item);
}
