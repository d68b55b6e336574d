/* See witness.h. */
#include "replication/cluster/witness.h"

#include "replication/cluster/internal.h"

#define WITNESSED_NS UINT64_C(3000000000)

bool cnk_cluster_hears(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && p->up && p->missed < CNK_CLUSTER_SILENT_BEATS && !p->condition.stopping;
}

void cnk_cluster_witness_set(cnk_cluster *c, int32_t node, int32_t witness) {
    cnk_peer *p = cnk_cluster_peer(c, node);
    if (p == NULL) return;

    p->witness.node = witness;
    p->witness.until_ns = cnk_cluster_run_ns(c) + WITNESSED_NS;
}

int32_t cnk_cluster_witness(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && !p->up && cnk_cluster_run_ns(c) < p->witness.until_ns ? p->witness.node : -1;
}
