/* An earlier release opens a directory that has missed `cluster upgrade`. It cannot apply the metadata, so it serves no
 * client, and must neither lead nor count as a copy. Only beats tell a node's level. So its links stay open, and its
 * frames are dropped until a beat has the level. */
#include "replication/cluster/level.h"

#include <stdio.h>

#include "replication/cluster/internal.h"

void cnk_cluster_level_set(cnk_cluster *c, uint16_t level) { c->level = level; }

bool cnk_cluster_is_outdated(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && p->outdated && p->in[CNK_PEER_LINK_FAST];
}

bool cnk_cluster_knows_retention_group(const cnk_cluster *c, int32_t node) {
    return node == c->options.self.node || cnk_cluster_condition(c, node).knows_retention_group;
}

void cnk_peer_level_heard(cnk_peer *p, uint16_t level) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    const bool was_outdated = p->outdated;
    char text[160];
    p->outdated = (level > 0 ? level : 1) < p->cluster->level; /* The releases of level 1 tell none. */
    if (!p->outdated || was_outdated) return;
    snprintf(text, sizeof text, "node %d " CNK_CLUSTER_OUTDATED_TEXT, (int)p->who.node);
    h->notice(h->arg, CHRONIK_EPROTO, text);
}
