/* The tables that a view reads whole, and that a link copies (V23). Shard 0's thread. */
#ifndef CNK_VIEW_COPIES_H
#define CNK_VIEW_COPIES_H

#include "broker/service/bounds.h"
#include "sql/view/definition.h"

#define VIEW_AWAITS_COPY_FORMAT "waits for '%s', a copy that lags. 'chronik-ctl link status' has its state."

typedef struct view_copies {
    cnk_service_bounds bounds;
    int64_t needed_ms; /* monotonic: the copies need all records that their sources had by then */
    int64_t asked_ms;
    bool are_current;
    char awaited[CNK_TOPIC_NAME_MAX + 1]; /* after a long wait; else "" */
} view_copies;

/* Fills `bounds` with the partitions of these tables. Returns ENOMEM. */
int cnk_view_copies_list(view_copies *copies, const view_definition *definition, const cnk_meta_image *image);
/* Returns the first partition that the found bounds do not prove current, or NULL. */
const cnk_service_bound *cnk_view_copies_lagging(const view_copies *copies);

#endif
