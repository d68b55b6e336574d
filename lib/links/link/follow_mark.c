/* Reads the marks of a followed topic. Any thread. */
#include "links/link/follow_mark.h"

#include <stdlib.h>

#include "replication/meta/deleted.h"

cnk_uuid cnk_follow_mark_id(const cnk_meta_topic *copy) {
    const char *text = cnk_meta_topic_config(copy, CNK_LINK_MARK_SOURCE);
    cnk_uuid id;
    return text && cnk_uuid_parse(text, &id) == 0 ? id : (cnk_uuid){{0}};
}

int64_t cnk_follow_mark_start_ms(const cnk_meta_topic *copy, int32_t partition) {
    const char *ms = cnk_meta_topic_config(copy, FOLLOW_MARK_START_MS);
    const char *partitions = cnk_meta_topic_config(copy, FOLLOW_MARK_START_PARTITIONS);
    if (!ms || !partitions || partition >= strtol(partitions, NULL, 10)) return -1;
    return strtoll(ms, NULL, 10);
}

bool cnk_follow_mark_is_cluster(const cnk_meta_topic *copy, const cnk_kclient *client) {
    const char *id = cnk_meta_topic_config(copy, FOLLOW_MARK_CLUSTER);
    return !id || strcmp(id, cnk_kclient_cluster_id(client)) == 0;
}

bool cnk_follow_mark_is_topic(const cnk_meta_topic *copy, const cnk_uuid *id) {
    const cnk_uuid marked = cnk_follow_mark_id(copy);
    return cnk_uuid_is_zero(&marked) || cnk_uuid_is_zero(id) || cnk_uuid_equal(&marked, id);
}

bool cnk_follow_mark_is_restorable(const cnk_link *link, const char *name, const cnk_uuid *id) {
    const cnk_meta_topic *copy = cnk_meta_deleted_next(cnk_shard_image(link->shard), cnk_text_of(name), &(size_t){0});
    return copy && cnk_meta_topic_config(copy, CNK_LINK_MARK_PROMOTED) &&
           cnk_follow_mark_is_cluster(copy, link->client) && cnk_follow_mark_is_topic(copy, id);
}

bool cnk_follow_mark_is_in(const cnk_meta_topic *topic, const cnk_link *link, int state) {
    const char *owner = (int)topic->settings.link == state ? cnk_meta_link_of(topic) : NULL;
    return owner && strcmp(owner, link->name) == 0;
}

bool cnk_follow_mark_has_any(const cnk_link *link, int state) {
    const cnk_meta_image *image = cnk_shard_image(link->shard);
    for (size_t i = 0; i < image->topic_count; i++)
        if (cnk_follow_mark_is_in(image->by_name[i], link, state)) return true;
    return false;
}

bool cnk_follow_mark_is_matched(const char *copy, const cnk_link_settings *settings) {
    return cnk_link_matches(settings->follow, copy) || strcmp(copy, FOLLOW_SCHEMAS) == 0;
}

bool cnk_follow_mark_has_retention(const cnk_link_settings *settings) {
    for (size_t i = 0; i < settings->topic_option_count; i++)
        if (strncmp(settings->topic_options[i].name, "retention.", strlen("retention.")) == 0) return true;
    return false;
}

bool cnk_follow_mark_is_archive(const cnk_meta_topic *copy, const cnk_link_settings *settings) {
    return !settings->sync_retention || cnk_follow_mark_has_retention(settings) ||
           (copy && cnk_meta_topic_config(copy, CNK_LINK_MARK_ARCHIVE));
}

bool cnk_follow_mark_trims_after_commits(const cnk_meta_topic *copy, const cnk_link_settings *settings) {
    return settings->sync_groups && copy->settings.delete_ && !copy->settings.schedules &&
           !cnk_follow_mark_is_archive(copy, settings);
}
