/* Names the metadata's features for messages. features.c has their rules. Any thread. */
#ifndef CNK_META_FEATURES_H
#define CNK_META_FEATURES_H

#include "replication/meta/meta.h"

/* Returns the feature's name, a static string. */
const char *cnk_meta_feature_name(cnk_feature feature);

#endif
