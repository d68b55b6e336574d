/* Tells whether the schema ids in a copy's records are those of another registry. Any thread. */
#ifndef CNK_META_FOREIGN_SCHEMAS_H
#define CNK_META_FOREIGN_SCHEMAS_H

#include "replication/meta/link_topic.h"

/* With any value: they were at its promotion. On a mirror of _schemas: the source has created that topic anew. */
#define CNK_LINK_MARK_FOREIGN_SCHEMAS "link.foreign.schemas"

/* Returns whether a link copies the topic but not the schemas, or did so until the topic's promotion. */
static inline bool cnk_meta_has_foreign_schemas(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    if (topic->settings.link != CNK_TOPIC_FOLLOWING)
        return cnk_meta_topic_config(topic, CNK_LINK_MARK_FOREIGN_SCHEMAS) != NULL;

    const cnk_meta_topic *schemas = cnk_meta_topic_by_name(image, "_schemas", strlen("_schemas"));
    return schemas && (schemas->settings.link != CNK_TOPIC_FOLLOWING ||
                       cnk_meta_topic_config(schemas, CNK_LINK_MARK_FOREIGN_SCHEMAS) ||
                       strcmp(cnk_meta_link_of(schemas), cnk_meta_link_of(topic)) != 0);
}

#endif
