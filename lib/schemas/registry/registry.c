/* The registry's memory and metrics. load.c has the rest of registry.h. */
#include "schemas/registry/registry.h"

#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "schemas/registry/state.h"

int cnk_registry_open(cnk_shard *shard, const chronik_io *io, _Atomic uint64_t *calls_open,
                      cnk_registry **ret_registry) {
    cnk_registry *r = cnk_calloc(1, sizeof *r);
    if (!r || pthread_mutex_init(&r->mutex, NULL) != 0) {
        cnk_free(r);
        return CHRONIK_ENOMEM;
    }
    r->shard = shard;
    r->loop = cnk_shard_loop(shard);
    r->io = io;
    r->calls_open = calls_open;
    cnk_list_init(&r->served);
    cnk_list_init(&r->waiting);
    cnk_list_init(&r->changes);
    *ret_registry = r;
    return 0;
}

void cnk_registry_free(cnk_registry *r) {
    if (!r) return;
    cnk_registry_image_unref(r->image);
    pthread_mutex_destroy(&r->mutex);
    cnk_free(r);
}

cnk_registry_image *cnk_registry_image_take(cnk_registry *r) {
    pthread_mutex_lock(&r->mutex);
    cnk_registry_image *image = cnk_registry_image_ref(r->image);
    pthread_mutex_unlock(&r->mutex);
    return image;
}

void cnk_registry_metrics_put(cnk_registry *r, cnk_writer *to) {
    if (!r) return;
    cnk_registry_image *image = cnk_registry_image_take(r);
    cnk_prometheus_one(to, "chronik_registry_versions", "gauge", "Versions of schemas that this node has loaded.",
                       image ? image->count : 0);
    cnk_prometheus_one(to, "chronik_registry_bytes", "gauge", "Size of the loaded versions.", image ? image->bytes : 0);
    cnk_prometheus_one(to, "chronik_registry_skipped_records", "gauge",
                       "Records in _schemas that this node could not use.", image ? image->skipped : 0);
    cnk_prometheus_one(to, "chronik_registry_load_failures_total", "counter",
                       "Failed attempts to read _schemas to its end.", r->load_failures);
    cnk_prometheus_one(to, "chronik_registry_requests_total", "counter", "Admitted requests to the schema registry.",
                       r->requests);
    cnk_prometheus_one(to, "chronik_registry_failures_total", "counter",
                       "Admitted requests that ended with a status of 500 or above.", r->failures);
    cnk_prometheus_one(to, "chronik_registry_changes_total", "counter",
                       "Changes that this node has written to _schemas.", r->appends);
    cnk_prometheus_one(to, "chronik_registry_conflicts_total", "counter",
                       "Changes that began again because another node wrote first.", r->conflicts);
    cnk_registry_image_unref(image);
}
