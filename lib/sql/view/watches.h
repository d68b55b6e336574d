/* Tells a view that a source has changed (E15). Shard 0's thread. */
#ifndef CNK_VIEW_WATCHES_H
#define CNK_VIEW_WATCHES_H

#include "broker/core/broker.h"
#include "broker/service/bounds.h"

typedef struct view_watches {
    cnk_watcher watcher;
    void (*changed)(struct view_watches *watches); /* a watch has fired, or has ended */
    struct view_watch **at;
    size_t count, capacity;
} view_watches;

void cnk_view_watches_init(view_watches *watches, cnk_shard *shard, void (*changed)(view_watches *watches));
/* Watches each part for a change from these bounds, and borrows their context. False: some are not watched. */
bool cnk_view_watches_arm(view_watches *watches, const cnk_service_bounds *bounds);
bool cnk_view_watches_close(view_watches *watches); /* false: call it again after `changed` */

#endif
