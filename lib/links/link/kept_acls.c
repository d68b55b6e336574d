/* See kept_acls.h. An operator who retires a topic deletes its ACLs too, but its mirror, the orphan, keeps the records.
 *
 * A deleted denial by name or prefix stays, as a local ACL. Any other deletion is copied, since it may revoke a user, unless
 * allow.everyone.if.no.acl.found would then open the orphan. In that case:
 *
 *     an ACL by name     stays until the orphan has another one or is deleted, so no later topic inherits it
 *     a pattern          is replaced by an ACL for the orphan's name
 *
 * A pattern is deleted one round after its replacements are added, so an orphan is never without its ACL. */
#include "links/link/kept_acls.h"

#include <stdlib.h>

#include "links/link/sync_round.h"

typedef struct acl_list {
    cnk_sync *sync;
    cnk_sync_acl *at;
    size_t count, added; /* `at` has space for CNK_SYNC_COPIED_MAX more than `count` */
} acl_list;

static bool is_deleted(const cnk_sync_acl *a) { return a->is_changed && a->is_here && !a->is_frozen; }

/* A round lacks the topics that were promoted long ago. Their ACLs are frozen while the source has them. */
static bool is_orphan(const cnk_sync *s, const cnk_meta_topic *topic) {
    const char *link = cnk_meta_topic_config(topic, CNK_LINK_MARK_FOLLOW);
    const cnk_sync_topic *t = cnk_map_get_bytes(&s->round.by_name, topic->name, topic->name_len);
    if (link == NULL || strcmp(link, s->link->name) != 0) return false;

    return t ? t->source_partitions == 0 : topic->settings.link != CNK_TOPIC_FOLLOWING;
}

static bool would_open(const acl_list *list, const char *orphan) {
    const cnk_authorizer *authorizer = list->sync->link->broker_options->authorizer;
    if (!authorizer || !authorizer->open) return false;

    for (const cnk_sync_acl *a = list->at; a < list->at + list->count; a++)
        if (a->is_here && !a->is_changed && cnk_sync_acl_covers(&a->acl, orphan)) return false;
    return true;
}

/* Returns whether the ACL for the orphan's name is here. Otherwise it has that added, as far as the limit allows. */
static bool replace(acl_list *list, const cnk_acl *pattern, const char *orphan) {
    cnk_sync_acl named = {.acl = *pattern, .is_changed = true};
    named.acl.pattern = CNK_PATTERN_LITERAL;
    named.acl.name = cnk_text_of(orphan);
    if (!cnk_sync_acl_tag(&named.acl, named.tag)) return false;

    const cnk_sync_acl *known = bsearch(&named, list->at, list->count, sizeof named, cnk_sync_acl_by_tag);
    if (known && known->is_here) return true;

    if (list->added < CNK_SYNC_COPIED_MAX) list->at[list->count + list->added++] = named;
    return false;
}

static void hold_back(acl_list *list, cnk_sync_acl *a) {
    const cnk_sync *s = list->sync;
    const cnk_meta_image *image = s->round.image;
    const bool is_for_all = cnk_text_is(a->acl.name, "*");
    bool stays = false;

    for (size_t i = 0; i < image->topic_count; i++) {
        const char *name = image->by_name[i]->name;
        if (!cnk_sync_acl_covers(&a->acl, name) || !is_orphan(s, image->by_name[i])) continue;

        if (a->acl.permission == CNK_PERMISSION_DENY && !is_for_all) {
            cnk_link_log(s->link, true, "a denial on %s stays here, though the source has deleted both", name);
            a->is_copied = a->is_changed = false;
            return;
        }

        if (would_open(list, name)) stays |= !cnk_sync_acl_is_pattern(&a->acl) || !replace(list, &a->acl, name);
    }
    a->is_frozen = stays;
}

cnk_sync_acl *cnk_kept_acls_hold_back(cnk_sync *s, cnk_sync_acl *acls, size_t *count) {
    acl_list list = {.sync = s, .count = *count};
    size_t first = 0;
    while (first < list.count && !is_deleted(&acls[first])) first++;
    if (first == list.count) return acls;

    list.at = cnk_arena_alloc(&s->arena, (list.count + CNK_SYNC_COPIED_MAX) * sizeof *acls);
    if (list.at == NULL) return NULL;
    memcpy(list.at, acls, list.count * sizeof *acls);

    for (cnk_sync_acl *a = list.at + first; a < list.at + list.count; a++)
        if (is_deleted(a) && a->acl.resource == CNK_RESOURCE_TOPIC) hold_back(&list, a);

    *count += list.added;
    return list.at;
}
