/* A node's copy of the topic _schemas. It is read only when a caller asks (G2). For the thread of the shard that it was
 * opened on, unless a function says otherwise. */
#ifndef CNK_REGISTRY_REGISTRY_H
#define CNK_REGISTRY_REGISTRY_H

#include "broker/shard/context.h"
#include "schemas/registry/image.h"

enum { CNK_REGISTRY_LEADER_WAIT_MS = 3000 };
enum { CNK_REGISTRY_LINK_WAIT_MS = 3000 }; /* for a link that copies _schemas to catch up (G11) */
#define CNK_REGISTRY_LINK_LAGS "the copy of " CNK_REGISTRY_TOPIC " lags behind its source; see chronik-ctl link status"

typedef struct cnk_registry cnk_registry;

/* Makes a registry that has loaded nothing yet, and borrows all arguments. Work under way counts itself in
 * `calls_open`. 0 or ENOMEM. */
int cnk_registry_open(cnk_shard *shard, const chronik_io *io, _Atomic uint64_t *calls_open,
                      cnk_registry **ret_registry);
/* Cancels the current read, so that syncs end with ESHUTDOWN. NULL-safe. */
void cnk_registry_stop(cnk_registry *registry);
/* Frees the registry. No work may be under way, but images that were taken stay valid. NULL-safe. */
void cnk_registry_free(cnk_registry *registry);

/* Returns a reference to the newest image that this node has loaded; NULL: none. Any thread. */
cnk_registry_image *cnk_registry_image_take(cnk_registry *registry);

typedef struct cnk_registry_sync { /* zeroed at first */
    bool confirm;                  /* if this node knows no _schemas, it asks the leader of the metadata */
    void (*done)(struct cnk_registry_sync *sync);
    int error; /* answered; the image may be behind then */
    /* Answered: if a link copies _schemas, the image has all that its source had at this time of the loop; else UINT64_MAX. */
    uint64_t caught_up_ns;
    cnk_list link;
} cnk_registry_sync;

/* Brings the image up to all that was committed before this call. Returns CNK_DONE if there is no _schemas or the node
 * stops. Otherwise it returns CNK_PENDING, and `done` follows, never from inside. Callers share rounds. */
int cnk_registry_sync_begin(cnk_registry *registry, cnk_registry_sync *sync);
/* Withdraws a sync without calling `done`. It accepts an idle one. */
void cnk_registry_sync_cancel(cnk_registry_sync *sync);

/* Appends the registry's metrics in Prometheus' format. Any thread; NULL-safe. */
void cnk_registry_metrics_put(cnk_registry *registry, cnk_writer *to);

#endif
