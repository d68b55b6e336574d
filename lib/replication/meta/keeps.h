/* A node's options that say how long records are kept, where a topic has none of its own. Any thread. */
#ifndef CNK_META_KEEPS_H
#define CNK_META_KEEPS_H

#include "replication/meta/meta.h"

typedef enum cnk_keep { /* Beats have them in this order, so new ones come last. */
                        CNK_KEEP_MS,
                        CNK_KEEP_BYTES,
                        CNK_KEEP_POLICY,
                        CNK_KEEP_TOMBSTONES_MS,
                        CNK_KEEP_LAG_MS,
                        CNK_KEEP_CLEANER,
                        CNK_KEEP_OFFSETS_MINUTES,
                        CNK_KEEP_BACKUP_MS,
                        CNK_KEEP_COUNT
} cnk_keep;

#define CNK_KEEP_BACKUP_MS_MAX (INT64_MAX / 2)

enum { CNK_KEEP_DELETES = 1, CNK_KEEP_COMPACTS = 2, CNK_KEEPS_TEXT_BYTES = 768 };

typedef struct cnk_keeps {
    int64_t value[CNK_KEEP_COUNT];
} cnk_keeps;

/* Returns the values that the node was started with, or else their defaults. */
cnk_keeps cnk_keeps_started_with(const cnk_meta_options *options);
/* Returns the same, with the data directory's defaults before the built-in ones. */
cnk_keeps cnk_keeps_of_node(const cnk_meta_image *image, const cnk_meta_options *options);
/* Returns values that stand for unknown ones: they delete and compact nothing. */
cnk_keeps cnk_keeps_unknown(cnk_keeps own);
/* Changes each value to the other's, where that keeps more. */
void cnk_keeps_raise(cnk_keeps *keeps, const cnk_keeps *other, bool stores);
/* Returns the option's name. */
const char *cnk_keeps_name(cnk_keep keep);
/* Returns a value that keeps all that `named` and the built-in default keep, or NULL if the default does. A policy has none. */
const char *cnk_keeps_default_for(cnk_keep keep, const char *named);
/* Returns these values, overridden by those that were set at run time for the node or for all nodes. */
cnk_keeps cnk_keeps_in_force(const cnk_meta_image *image, int32_t node, cnk_keeps started_with);
/* Returns the settings that the topic has on a node with these options. `stores`: the node has an object store. */
cnk_topic_settings cnk_keeps_settings(const cnk_meta_image *image, int32_t node, const cnk_keeps *keeps, bool stores,
                                      const cnk_meta_topic *topic);
/* Returns the matching value of cleanup.policy, a static string. */
const char *cnk_keeps_policy_text(bool deletes, bool compacts);
/* Returns whether `node`, which has `its`, differs from this node. If so, ret_text names the values and the remedy. */
bool cnk_keeps_differ(const cnk_keeps *own, const cnk_keeps *its, int32_t node, char ret_text[CNK_KEEPS_TEXT_BYTES]);

/* Sets the image's backup_keep_ms. */
void cnk_meta_command_backup_keep(cnk_meta_command *command, int64_t keep_ms);

#endif
