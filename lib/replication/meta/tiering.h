/* Decides whether old records move to the object store. */
#ifndef CNK_META_TIERING_H
#define CNK_META_TIERING_H

#include "replication/meta/meta.h"

/* Returns true if a store is recorded, though perhaps not its id yet. */
static inline bool cnk_meta_knows_store(const cnk_meta_image *image) {
    return image->store_tiers || !cnk_uuid_is_zero(&image->store_id);
}

/* Returns true if the recorded store has been used for backups alone. */
static inline bool cnk_meta_is_backups_only(const cnk_meta_image *image) {
    return !cnk_uuid_is_zero(&image->store_id) && !image->store_tiers && image->features[CNK_FEATURE_SEGMENTS] == 0;
}

/* Returns true if this node has a store with tiering. The recorded mode holds unless object.store.tiering is given. */
static inline bool cnk_meta_has_tiering(const cnk_meta_image *image, const cnk_meta_options *options) {
    return options->stores && !(options->tiering_unset && cnk_meta_is_backups_only(image));
}

#endif
