/* Stands in for a link that has copies here, and that the node's options lack. It has no client and no patterns, so its only
 * work is a forced promotion.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "links/link/frame.h"
#include "platform/base/mem.h"

typedef struct link_orphan {
    struct link_orphan *next;
    link_local local;
    link_shared shared;
} link_orphan;

static bool has_copies(const cnk_meta_image *image, const char *link) {
    for (size_t i = 0; i < image->topic_count; i++) {
        const char *owner = cnk_meta_topic_config(image->by_name[i], CNK_LINK_MARK_FOLLOW);
        if (owner && strcmp(owner, link) == 0) return true;
    }
    return false;
}

static link_orphan *orphan_new(cnk_links *links, const char *name) {
    link_orphan *o = cnk_calloc(1, sizeof *o);
    if (o == NULL) return NULL;

    snprintf(o->shared.name, sizeof o->shared.name, "%s", name);
    o->local.shared = &o->shared;
    o->local.link = links->shards[0].locals[links->count].link;
    o->local.link.name = o->shared.name;

    o->next = links->orphans;
    links->orphans = o;
    return o;
}

link_local *cnk_link_orphan(cnk_links *links, const char *name) {
    link_orphan *o = links->orphans;
    while (o && strcmp(o->shared.name, name) != 0) o = o->next;

    if (o == NULL && has_copies(cnk_shard_image(links->shards[0].shard), name)) o = orphan_new(links, name);
    if (o == NULL) return NULL;

    cnk_link_duties_update(&o->local, true, false);
    return &o->local;
}

void cnk_link_orphans_stop(cnk_links *links) {
    for (link_orphan *o = links->orphans; o; o = o->next) cnk_link_duties_update(&o->local, false, false);
}

void cnk_link_orphans_free(cnk_links *links) {
    while (links->orphans) {
        link_orphan *o = links->orphans;
        links->orphans = o->next;
        cnk_free(o);
    }
}
