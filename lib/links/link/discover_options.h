/* Chooses the options of a followed topic (L4, L5). The link's shard. */
#ifndef CNK_LINK_DISCOVER_OPTIONS_H
#define CNK_LINK_DISCOVER_OPTIONS_H

#include "links/link/follow_mark.h"

enum { DISCOVER_COPIED = 14, DISCOVER_MARKS_MAX = 6 };
enum { DISCOVER_SETTINGS_MAX = DISCOVER_COPIED + CNK_LINK_TOPIC_OPTIONS_MAX + DISCOVER_MARKS_MAX };

/* The options that a copy takes from its source. */
extern const char *const cnk_discover_copied[DISCOVER_COPIED];

typedef struct discover_topic { /* of the source */
    const char *name;
    cnk_uuid id;
    int32_t partitions;
    bool is_described;
} discover_topic;

typedef struct discover_options {
    cnk_link_duty *duty;
    const discover_topic *topic;
    const cnk_meta_topic *copy; /* NULL: it is to be created */
    cnk_arena *arena;           /* takes the settings and their texts */
    /* answered */
    cnk_topic_setting *settings;
    size_t count;
    int error; /* ENOMEM */
} discover_options;

/* Lists the options and marks of a new copy, or those that an existing one has to change. */
void cnk_discover_options(discover_options *o, const cnk_describe_configs_response_describe_configs_result *source);
/* Returns a copy of the text with a NUL, or NULL without memory. */
const char *cnk_discover_keep(cnk_arena *arena, cnk_text text);

#endif
