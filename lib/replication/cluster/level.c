/* A node that lacks the required level cannot apply the metadata, so it must neither lead nor count as a replica. Only beats
 * tell a node's level. So its links stay open, and its frames are dropped until a beat has the level. */
#include "replication/cluster/level.h"

#include <stdio.h>

#include "replication/cluster/internal.h"

void cnk_cluster_level_set(cnk_cluster *c, uint16_t level) { c->level = level; }

bool cnk_cluster_is_outdated(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && p->outdated && p->in[CNK_PEER_LINK_FAST];
}

void cnk_peer_level_heard(cnk_peer *p, uint16_t level) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    const bool was_outdated = p->outdated;
    char text[sizeof "node -2147483648 " CNK_CLUSTER_OUTDATED_TEXT];
    p->outdated = level < p->cluster->level;
    if (!p->outdated || was_outdated) return;

    snprintf(text, sizeof text, "node %d " CNK_CLUSTER_OUTDATED_TEXT, (int)p->who.node);
    h->notice(h->arg, CHRONIK_EPROTO, text);
}
