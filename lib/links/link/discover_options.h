/* Chooses the options of a followed topic (L4, L5). The link's shard. */
#ifndef CNK_LINK_DISCOVER_OPTIONS_H
#define CNK_LINK_DISCOVER_OPTIONS_H

#include "links/link/follow_mark.h"

#define DISCOVER_MARK_OPTIONS "link.options" /* the options that the copy has because the source's topic sets them */
#define DISCOVER_MARK_VIEW "link.view"       /* the query, if the source's topic is a view */

/* Where an option of a copy comes from. */
typedef enum discover_origin {
    DISCOVER_LOCAL,  /* the link leaves it alone */
    DISCOVER_CHOSEN, /* the link's options ask for another value than the source's */
    DISCOVER_ALWAYS, /* the value in force at the source */
    DISCOVER_IF_SET  /* the source's value, while its topic sets one */
} discover_origin;

typedef struct discover_topic { /* of the source */
    const char *name;
    cnk_uuid id;
    int32_t partitions;
    bool is_described;
    bool is_closed, is_unproven, is_unguarded; /* the marks of a new copy */
} discover_topic;

typedef struct discover_options {
    cnk_link_duty *duty;
    const discover_topic *topic;
    const cnk_meta_topic *copy; /* NULL: it is to be created */
    cnk_arena *arena;           /* takes the settings and their texts */
    /* answered */
    cnk_topic_setting *settings;
    uint8_t *changes;
    size_t count;
    int error; /* ENOMEM */
} discover_options;

/* Returns the source's option of this name, or NULL unless that has a value. */
const cnk_describe_configs_response_describe_configs_resource_result *
cnk_discover_find(const cnk_describe_configs_response_describe_configs_result *source, const char *name);
/* Returns the origin of an option that has this value at the source. `copy` is NULL for a new topic. */
discover_origin cnk_discover_origin(const cnk_link *link, const cnk_meta_topic *copy, const char *name,
                                    const char *value);
/* Returns whether the link has copied a topic from the source's topic with this id. It may be promoted. */
bool cnk_discover_is_copy(const cnk_link *link, const cnk_meta_topic *topic, const cnk_uuid *id);
/* Lists the options and marks of a new copy, or those that an existing one has to change. */
void cnk_discover_options(discover_options *o, const cnk_describe_configs_response_describe_configs_result *source);
/* Writes the member "managed_options" if the link follows into this topic: the options whose changes here it undoes. */
void cnk_discover_put_managed(const cnk_link *link, const char *topic, cnk_writer *json);
/* Returns a copy of the text with a NUL, or NULL without memory. */
const char *cnk_discover_keep(cnk_arena *arena, cnk_text text);

#endif
