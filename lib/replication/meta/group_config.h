/* The options that users set for single groups: their table, and those in an image. They outlive the group. Any thread. */
#ifndef CNK_META_GROUP_CONFIG_H
#define CNK_META_GROUP_CONFIG_H

#include "replication/meta/meta.h"

#define CNK_META_GROUPS_MAX 100000           /* that have options of their own */
#define CNK_META_GROUPS_BYTES_MAX (8u << 20) /* of their ids, names and values */
#define CNK_GROUP_DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define CNK_GROUP_DEAD_LETTER_COPY "errors.deadletterqueue.copy.record.enable"
#define CNK_GROUP_ORDER "share.order"
#define CNK_GROUP_ORDER_LEVEL 3 /* of the feature `share-groups`: an earlier release would ignore share.order=key */
#define CNK_GROUP_ORDER_ON_FAILURE "share.order.on.failure"
#define CNK_TOPIC_TAKES_LETTERS "errors.deadletterqueue.group.enable"

/* ---- the table (group_settings.c) ---- */

/* Gives the next option of the table, or returns false at its end. *it is 0 at first. */
bool cnk_group_option_next(size_t *it, cnk_topic_option *ret_option);
/* Gives the option of this name. Returns false if there is none. */
bool cnk_group_option_find(const char *name, cnk_topic_option *ret_option);
/* Checks one value, also against the broker's bounds. Returns 0, or EINVALIDCONFIG with a message. */
int cnk_group_option_check(const cnk_meta_image *image, const cnk_meta_options *options, const char *name,
                           const char *value, chronik_error *err);
/* Checks that a group's options fit together: each session must outlast its heartbeat. Returns 0, or EINVALIDCONFIG
 * with a message. */
int cnk_group_options_agree(const cnk_meta_image *image, const cnk_meta_config *configs, size_t count,
                            chronik_error *err);
/* Returns whether these options of a group need CNK_GROUP_ORDER_LEVEL. */
bool cnk_group_options_are_ordered(const cnk_meta_image *image, const cnk_meta_config *configs, size_t count);
/* Checks whether the group's dead-letter topic takes letters, or the broker may make it. Returns 0, or an error with a
 * constant clause in *ret_why. */
int cnk_group_letter_topic_check(const cnk_meta_image *image, const cnk_group_settings *settings, const char **ret_why);
/* Sets image->group_defaults from the broker's options. */
void cnk_meta_group_defaults_resolve(cnk_meta_image *image, const cnk_meta_options *options);

/* ---- in an image (group_config.c) ---- */

typedef struct cnk_meta_group { /* immutable */
    atomic_uint refs;
    cnk_text id;
    size_t config_count;
    cnk_meta_config configs[]; /* sorted by name */
} cnk_meta_group;

typedef struct cnk_meta_groups { /* immutable, once the image is published */
    atomic_uint refs;
    size_t count, capacity, bytes;
    cnk_meta_group *at[]; /* sorted by id */
} cnk_meta_groups;

/* Returns a group's own options, borrowed from the image, or NULL if it has none. */
const cnk_meta_group *cnk_meta_group_find(const cnk_meta_image *image, cnk_text id);
/* Returns the group's share of CNK_META_GROUPS_BYTES_MAX. */
size_t cnk_meta_group_bytes(cnk_text id, const cnk_meta_config *configs, size_t count);
/* Adds a record that replaces all options of the group. They must be checked, and sorted by name. It needs the feature
 * `group-configs`. */
void cnk_meta_command_group_configs(cnk_meta_command *command, cnk_text id, const cnk_meta_config *configs,
                                    size_t count);

/* Makes a group with one reference, whose options the caller fills in. Returns NULL if there is no memory. */
cnk_meta_group *cnk_meta_group_new(cnk_text id, size_t configs);
/* Gives a reference back; the last one frees the group. NULL-safe. */
void cnk_meta_group_unref(cnk_meta_group *group);
/* Gives a reference back; the last one frees the list, and releases its groups. NULL-safe. */
void cnk_meta_groups_unref(cnk_meta_groups *groups);
/* Replaces the group's options, and adds a reference. Returns 0 or ENOMEM. */
int cnk_meta_image_group_set(cnk_meta_image *image, cnk_meta_group *group);

#endif
