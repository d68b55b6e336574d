/* The names of the metadata's features, and the levels of a cluster. features.c has their rules. Any thread. */
#ifndef CNK_META_FEATURES_H
#define CNK_META_FEATURES_H

#include "replication/meta/meta.h"

/* Levels of the feature `cluster`. The newest is CNK_META_CLUSTER_LEVEL, which a founding and `cluster upgrade` commit. */
enum {
    CNK_META_PINS_LEVEL = 7,    /* from this one on, partitions that are placed by hand are pinned */
    CNK_META_SERVING_LEVEL = 8, /* below it, a node serves no client */
    CNK_META_BASE_LEVEL = 9,    /* 0.1.6's. Nodes that lack it are ignored, so a leader commits it unasked */
    CNK_META_KEYS_LEVEL = 10    /* from this one on, each node's key is recorded */
};

/* Returns whether the image is a cluster's, and has less than this level. */
static inline bool cnk_meta_level_is_below(const cnk_meta_image *image, uint16_t level) {
    return image->features[CNK_FEATURE_CLUSTER] > 0 && image->features[CNK_FEATURE_CLUSTER] < level;
}

/* Returns whether the image is a cluster's that records the keys of its nodes. */
static inline bool cnk_meta_has_keys(const cnk_meta_image *image) {
    return image->features[CNK_FEATURE_CLUSTER] >= CNK_META_KEYS_LEVEL;
}

/* Returns the level that every node of the cluster must know. */
static inline uint16_t cnk_meta_level_required(const cnk_meta_image *image) {
    const uint16_t level = image->features[CNK_FEATURE_CLUSTER];
    return level > CNK_META_BASE_LEVEL ? level : CNK_META_BASE_LEVEL;
}

/* Adds the raise of a cluster to CNK_META_BASE_LEVEL. Below CNK_META_PINS_LEVEL nothing records which partitions were
 * placed by hand, so all are pinned first. If the pins fill the command, the level is left to a later one. */
void cnk_meta_command_raise(cnk_meta_command *command, const cnk_meta_image *head);

/* Adds the salt of the console's cookies, which ends all sessions. It needs CNK_META_KEYS_LEVEL. */
void cnk_meta_command_salt(cnk_meta_command *command, const cnk_uuid *cluster_id, const cnk_uuid *salt);

/* Returns the feature's name, a static string. */
const char *cnk_meta_feature_name(cnk_feature feature);

#endif
