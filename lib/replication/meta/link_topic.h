/* The mark of a topic that a link follows or forwards (L2): its options `link.*`. Only a context with `link` sets or
 * clears them, and clients do not see them. cnk_topic_settings has them resolved. Any thread. */
#ifndef CNK_META_LINK_TOPIC_H
#define CNK_META_LINK_TOPIC_H

#include <string.h>

#include "replication/meta/meta.h"

#define CNK_LINK_MARK_PREFIX "link."
#define CNK_LINK_MARK_FOLLOW "link.follow"   /* the link's name; set at the creation, cleared only after promotion */
#define CNK_LINK_MARK_FORWARD "link.forward" /* the link's name */
#define CNK_LINK_MARK_ARCHIVE "link.archive" /* with any value: local retention applies to a following topic (L5) */
#define CNK_LINK_MARK_SOURCE "link.source.topic" /* the id of the followed topic, if it has one */
#define CNK_LINK_MARK_CLOSED "link.closed"       /* only administrators may read the topic, or remove this mark (L29) */
#define CNK_LINK_MARK_PROMOTED "link.promoted"   /* a cnk_meta_promotion; it never changes */

/* The client id of a link. It also gets the owners of scheduling topics, and the groups with producers' positions. */
#define CNK_LINK_CLIENT_ID "chronik-link"

/* Returns whether an option's name begins with CNK_LINK_MARK_PREFIX. */
static inline bool cnk_meta_is_link_option(const char *name) {
    return strncmp(name, CNK_LINK_MARK_PREFIX, sizeof CNK_LINK_MARK_PREFIX - 1) == 0;
}

/* Returns the name of the topic's link, or NULL. It is borrowed from the topic. */
static inline const char *cnk_meta_link_of(const cnk_meta_topic *topic) {
    if (topic->settings.link == CNK_TOPIC_UNLINKED) return NULL;
    return cnk_meta_topic_config(topic, topic->settings.link == CNK_TOPIC_FORWARDED ? CNK_LINK_MARK_FORWARD
                                                                                    : CNK_LINK_MARK_FOLLOW);
}

#endif
