/* The topic of a materialized view (lib/sql/view). Its options `view.*` hold the definition. Only a context with `view` sets
 * them, or writes to the topic. */
#ifndef CNK_META_VIEW_TOPIC_H
#define CNK_META_VIEW_TOPIC_H

#include <string.h>

#include "replication/meta/meta.h"

#define CNK_VIEW_PREFIX "view."
#define CNK_VIEW_QUERY "view.query"
#define CNK_VIEW_TABLES "view.tables" /* these four tell of the sources; sql/view/definition.h has their forms */
#define CNK_VIEW_DECIMALS "view.decimals"
#define CNK_VIEW_COLUMNS "view.columns"
#define CNK_VIEW_START "view.start"
#define CNK_VIEW_PAUSED "view.paused" /* the reason */
#define CNK_VIEW_NUMBER "view.number" /* of the definition; each change adds 1. It needs level 2 of `views` */

enum { CNK_VIEWS_MAX = 100 };

/* Returns whether an option's name begins with CNK_VIEW_PREFIX. */
static inline bool cnk_meta_is_view_option(const char *name) {
    return strncmp(name, CNK_VIEW_PREFIX, sizeof CNK_VIEW_PREFIX - 1) == 0;
}

#endif
