/* The names of the metadata's features, and the level of an upgraded cluster. features.c has their rules. Any thread. */
#ifndef CNK_META_FEATURES_H
#define CNK_META_FEATURES_H

#include "replication/meta/meta.h"

/* A founding, an upgrade and a recovery give `cluster` this level. Level 9 comes only with the first scheduling topic, so
 * until then nodes can go back to a release of level 8. */
enum { CNK_META_UPGRADE_LEVEL = 8 };

/* Returns the level of `cluster` after an upgrade, which never lowers it. */
static inline uint16_t cnk_meta_upgraded_level(const cnk_meta_image *image) {
    const uint16_t level = image->features[CNK_FEATURE_CLUSTER];
    return level > CNK_META_UPGRADE_LEVEL ? level : CNK_META_UPGRADE_LEVEL;
}

/* Returns the feature's name, a static string. */
const char *cnk_meta_feature_name(cnk_feature feature);

#endif
