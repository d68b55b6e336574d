/* What a followed topic remembers of its source, beside the marks of meta/link_topic.h. Discovery sets these options at
 * the topic's creation, and they never change. Any thread, but the link's shard with a link or its client. */
#ifndef CNK_LINK_FOLLOW_MARK_H
#define CNK_LINK_FOLLOW_MARK_H

#include "links/link/worker.h"

#define FOLLOW_MARK_CLUSTER "link.source.cluster"
#define FOLLOW_MARK_START_MS "link.start.ms"                 /* the copy begins at this Unix time */
#define FOLLOW_MARK_START_PARTITIONS "link.start.partitions" /* in so many partitions; later ones are copied whole */
/* These three marks change; see closed.c. */
#define FOLLOW_MARK_UNGUARDED "link.source.unguarded" /* the source had no authorizer */
#define FOLLOW_MARK_EXPOSED "link.exposed.ms"         /* the link deleted a protecting ACL at this Unix time */
#define FOLLOW_MARK_UNPROVEN "link.source.unproven"   /* the source had lost the topics of all earlier mirrors */
#define FOLLOW_SCHEMAS "_schemas"
#define FOLLOW_FOREIGN_SCHEMAS                                                                                         \
    "The schemas here do not follow the source's, so a copied record's schema id may be unknown or name another "      \
    "schema"

/* Returns the id of the source's topic; zero if it had none. */
cnk_uuid cnk_follow_mark_id(const cnk_meta_topic *copy);
/* Returns the time at which a partition's copy begins, or -1 if it has all records. */
int64_t cnk_follow_mark_start_ms(const cnk_meta_topic *copy, int32_t partition);
/* Returns whether the client talks to the cluster that the copy was made from. */
bool cnk_follow_mark_is_cluster(const cnk_meta_topic *copy, const cnk_kclient *client);
/* Returns whether a topic of that cluster, with the copy's name and this id, is the copy's source. */
bool cnk_follow_mark_is_topic(const cnk_meta_topic *copy, const cnk_uuid *id);
/* Returns whether a promoted copy of the source's topic is deleted, and can be restored. The link then makes no new copy. */
bool cnk_follow_mark_is_restorable(const cnk_link *link, const char *name, const cnk_uuid *id);
/* Returns whether the topic is the link's, and is CNK_TOPIC_FOLLOWING or CNK_TOPIC_PROMOTED as given. */
bool cnk_follow_mark_is_in(const cnk_meta_topic *topic, const cnk_link *link, int state);
/* Returns whether the link has such a topic. */
bool cnk_follow_mark_has_any(const cnk_link *link, int state);
/* Returns whether the link's patterns still cover an existing copy. */
bool cnk_follow_mark_is_matched(const char *copy, const cnk_link_settings *settings);
/* Returns whether the link has topic.retention.ms or topic.retention.bytes. */
bool cnk_follow_mark_has_retention(const cnk_link_settings *settings);
/* Returns whether only local retention holds, as it does by default (L5). An archive stays one. `copy` is NULL for a new topic. */
bool cnk_follow_mark_is_archive(const cnk_meta_topic *copy, const cnk_link_settings *settings);
/* Returns whether the rounds that copy commits trim the copy, in place of its partitions' leaders. */
bool cnk_follow_mark_trims_after_commits(const cnk_meta_topic *copy, const cnk_link_settings *settings);

#endif
