/* See housekeeping.h. */
#include "broker/housekeeping/housekeeping.h"

#include "broker/housekeeping/retention.h"
#include "broker/housekeeping/state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

const size_t cnk_housekeeping_partition_bytes = sizeof(cnk_housekeeping_partition);

int cnk_housekeeping_open(cnk_shard *shard) {
    cnk_housekeeping_shard *h = shard->housekeeping = cnk_calloc(1, sizeof *h);
    if (h == NULL) return CHRONIK_ENOMEM;
    h->shard = shard;
    cnk_list_init(&h->expiry.partitions);

    int rc = cnk_housekeeping_clock_new(shard);
    if (rc == 0) rc = cnk_housekeeping_expiry_log_new(shard);
    if (rc == 0) rc = cnk_housekeeping_retention_new(shard);
    if (rc == 0) rc = cnk_housekeeping_compaction_new(shard);
    if (rc == 0) rc = cnk_housekeeping_archive_new(shard);
    return rc;
}

void cnk_housekeeping_close(cnk_shard *shard) {
    if (shard->housekeeping == NULL) return;

    CNK_ASSERT(cnk_list_empty(&shard->housekeeping->expiry.partitions));
    cnk_housekeeping_clock_free(shard);
    cnk_housekeeping_expiry_log_free(shard);
    cnk_housekeeping_retention_free(shard);
    cnk_housekeeping_compaction_free(shard);
    cnk_housekeeping_archive_free(shard);
}

void cnk_housekeeping_stats(const cnk_shard *shard, cnk_shard_stats *ret) {
    cnk_housekeeping_shard *h = shard->housekeeping;
    ret->producers = cnk_counter_get(&h->stats.producers);
    ret->producers_evicted = cnk_counter_get(&h->stats.producers_evicted);
    ret->expired_bytes = cnk_counter_get(&h->stats.expired_bytes);
    ret->dirty_permille = cnk_counter_get(&h->stats.dirty_permille);
    for (int i = 0; i < CNK_LIMITS; i++) ret->expired[i] = cnk_counter_get(&h->stats.expired[i]);
}

void cnk_housekeeping_partition_init(cnk_partition *p) {
    cnk_housekeeping_shard *h = p->shard->housekeeping;
    p->housekeeping->partition = p;
    p->housekeeping->held.first = -1;
    p->housekeeping->expiry.round = h->expiry.round; /* its first look is in the next one */
    cnk_list_push_back(&h->expiry.partitions, &p->housekeeping->expiry.node);
}

void cnk_housekeeping_partition_close(cnk_partition *p) {
    cnk_list_remove(&p->housekeeping->expiry.node);
    cnk_list_remove(&p->housekeeping->archive.again_node);
    cnk_housekeeping_retention_unblock(p);
}
