/* See schedule_topic.h. */
#include "replication/meta/schedule_topic.h"

cnk_text cnk_meta_schedule_target_name(const cnk_meta_topic *topic) {
    return topic->settings.schedules ? cnk_text_of(cnk_meta_topic_config(topic, CNK_SCHEDULE_TARGET)) : (cnk_text){0};
}

const cnk_meta_topic *cnk_meta_schedule_target(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    const cnk_text name = cnk_meta_schedule_target_name(topic);
    return name.p ? cnk_meta_topic_by_name(image, name.p, name.len) : NULL;
}

/* The registry's topic has guards of its own, which a copy would pass. */
bool cnk_meta_schedule_may_target(cnk_text name, const cnk_meta_topic *target) {
    return !cnk_text_is(name, "_schemas") &&
           !(target && (target->settings.schedules || target->settings.view || target->internal));
}

const char *cnk_meta_schedule_target_obstacle(cnk_text name, const cnk_meta_topic *target) {
    if (!target) return CNK_SCHEDULE_THE_TARGET "does not exist. Create or restore it";
    if (target->settings.link == CNK_TOPIC_FOLLOWING) return CNK_SCHEDULE_THE_TARGET "is a mirror. Promote it";
    if (!cnk_meta_schedule_may_target(name, target))
        return CNK_SCHEDULE_THE_TARGET "is no ordinary topic. Delete it, and create an ordinary one";
    return NULL;
}

/* A target that is being created counts, since its creator may have been answered by another node. */
const char *cnk_meta_schedule_obstacle(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    const cnk_text name = cnk_meta_schedule_target_name(topic);
    return cnk_meta_schedule_target_obstacle(name, cnk_meta_topic_any(image, name.p, name.len));
}

bool cnk_meta_schedules_for(const cnk_meta_topic *topic, cnk_text target) {
    return topic->settings.schedules && cnk_text_equal(cnk_meta_schedule_target_name(topic), target);
}

const cnk_meta_topic *cnk_meta_schedule_next(const cnk_meta_image *image, cnk_text target, size_t *it) {
    while (*it < image->topic_count) {
        const cnk_meta_topic *topic = image->by_name[(*it)++];
        if (topic->online && cnk_meta_schedules_for(topic, target)) return topic;
    }
    return NULL;
}

const cnk_meta_topic *cnk_meta_schedule_restorable(const cnk_meta_image *image, cnk_text target, cnk_text name) {
    for (size_t i = 0; i < image->deleted_count; i++) {
        const cnk_meta_topic *topic = image->by_deletion[i];
        if (cnk_meta_schedules_for(topic, target) && (!name.p || cnk_text_is(name, topic->name))) return topic;
    }
    return NULL;
}
