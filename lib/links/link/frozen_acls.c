/* See frozen_acls.h. Once a promotion waits, operators fence the source's clients with ACLs, which must not come here.
 *
 * A promoted topic has its mark. The option `promoting` also names the topics whose promotion has only begun, each with
 * a comma behind it. A value without the last comma was stored by 0.1.4 or earlier, and has only the patterns of the first
 * promotion. Any copy may then be fenced. */
#include "links/link/frozen_acls.h"

#include "links/link/follow_mark.h"
#include "links/link/sync_round.h"
#include "replication/meta/promotion.h"

static bool names_all(const char *promoting) { return !promoting[0] || promoting[strlen(promoting) - 1] == ','; }

static bool is_named(const cnk_link *link, const cnk_meta_topic *topic) {
    return cnk_meta_topic_config(topic, CNK_LINK_MARK_FOLLOW) &&
           cnk_link_matches(link->settings.promoting, topic->name);
}

/* Returns false, and appends nothing, if the option would be too long. */
static bool append(char *value, const char *word) {
    const size_t len = strlen(value);
    if (len + strlen(word) >= CNK_LINK_PATTERNS_BYTES_MAX) return false;

    stpcpy(stpcpy(value + len, word), ",");
    return true;
}

const char *cnk_frozen_acls_promoting(cnk_sync *s) {
    const cnk_meta_image *image = s->round.image;
    char *value = cnk_sync_array(s, CNK_LINK_PATTERNS_BYTES_MAX + 1, 1);
    bool fits = true, has_others = false;
    if (value == NULL) return NULL;

    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *topic = image->by_name[i];
        const cnk_sync_topic *t = cnk_map_get_bytes(&s->round.by_name, topic->name, topic->name_len);
        if (!(t && t->ordered) && !is_named(s->link, topic)) continue;

        fits = fits && append(value, topic->name);
        has_others |= t && t->follows && !cnk_link_matches(s->promotion.topics, topic->name);
    }

    /* Patterns with exclusions cannot be joined. */
    if (!fits) value[0] = '\0';
    if (!fits && (has_others || !append(value, s->promotion.topics))) append(value, "*,_*");

    if (!names_all(s->link->settings.promoting)) value[strlen(value) - 1] = '\0';
    return value;
}

bool cnk_frozen_acls_is_promoted(const cnk_link *link, const cnk_meta_topic *topic) {
    return cnk_meta_topic_config(topic, CNK_LINK_MARK_PROMOTED) && cnk_follow_mark_is_cluster(topic, link->client);
}

/* Returns whether the link has promoted the topic, whichever cluster responds now. */
static bool is_promoted_by(const cnk_link *link, const cnk_meta_topic *topic) {
    const char *name = cnk_meta_topic_config(topic, CNK_LINK_MARK_FOLLOW);
    return name && strcmp(name, link->name) == 0 && cnk_meta_topic_config(topic, CNK_LINK_MARK_PROMOTED);
}

/* The last list may be from another cluster that has responded meanwhile. */
static bool knows_source_topics(const cnk_link *link) {
    return link->listed_cluster && strcmp(link->listed_cluster, cnk_kclient_cluster_id(link->client)) == 0;
}

static const cnk_link_source_topic *source_of(const cnk_link *link, const cnk_meta_topic *topic) {
    const cnk_link_source_topic *source = link->source_topics;
    while (source && strcmp(source->name, topic->name) != 0) source = source->next;
    return source;
}

/* A standby's drill leaves a deleted topic, and its rescue of a `gone` copy leaves one that the source lacks. Once
 * `promoting` is emptied, these freeze no ACL that they share with other topics. */
static bool freezes(const cnk_link *link, const cnk_meta_topic *topic, bool is_shared) {
    if (!cnk_frozen_acls_is_promoted(link, topic))
        return !topic->deleted && (is_named(link, topic) || (!is_shared && is_promoted_by(link, topic)));

    const bool is_resumed = is_shared && !link->settings.promoting[0];
    if (!topic->deleted)
        return !is_resumed || !cnk_meta_promotion_of(topic).forced || !knows_source_topics(link) ||
               source_of(link, topic);
    if (is_resumed || cnk_meta_topic_any(cnk_shard_image(link->shard), topic->name, topic->name_len)) return false;

    const cnk_link_source_topic *source = source_of(link, topic);
    return !knows_source_topics(link) || !source || cnk_follow_mark_is_topic(topic, &source->id);
}

static bool is_frozen(const cnk_link *link, const cnk_sync_acl *a) {
    const cnk_meta_image *image = cnk_shard_image(link->shard);
    const cnk_acl *acl = &a->acl;
    const bool is_of_topic = acl->resource == CNK_RESOURCE_TOPIC;
    if (!is_of_topic && link->settings.promoting[0]) return true;
    if (!is_of_topic && (a->is_here || acl->permission != CNK_PERMISSION_DENY)) return false;

    const bool is_shared = !is_of_topic || cnk_sync_acl_is_pattern(acl);
    const bool may_be_fence = !names_all(link->settings.promoting) && cnk_sync_acl_restricts(a) &&
                              (acl->right == CNK_RIGHT_WRITE || acl->right == CNK_RIGHT_ALL);

    for (size_t i = 0; i < image->deleted_count; i++)
        if (cnk_sync_acl_covers(acl, image->by_deletion[i]->name) && freezes(link, image->by_deletion[i], is_shared))
            return true;

    if (!is_shared) {
        const cnk_meta_topic *topic = cnk_meta_topic_any(image, acl->name.p, acl->name.len);
        return topic && (may_be_fence || freezes(link, topic, false));
    }

    for (size_t i = 0; i < image->topic_count; i++) {
        if (is_of_topic && !cnk_sync_acl_covers(acl, image->by_name[i]->name)) continue;
        if (may_be_fence || freezes(link, image->by_name[i], true)) return true;
    }
    return false;
}

void cnk_frozen_acls_mark(const cnk_link *link, cnk_sync_acl *acls, size_t count) {
    for (cnk_sync_acl *a = acls; a < acls + count; a++) a->is_frozen = a->is_changed && is_frozen(link, a);

    /* The source may have replaced a denial by a frozen change. Half of that would let in a user whom it never has. */
    for (cnk_sync_acl *a = acls; a < acls + count; a++) {
        if (!a->is_changed || !a->is_here || a->acl.permission != CNK_PERMISSION_DENY) continue;

        for (const cnk_sync_acl *b = acls; b < acls + count && !a->is_frozen; b++)
            a->is_frozen = b->is_frozen && cnk_sync_acl_restricts(b) && cnk_sync_acls_overlap(&a->acl, &b->acl);
    }
}
