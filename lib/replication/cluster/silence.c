/* Silence counts from the last byte, not from the last whole frame. So no frame is too large for a slow line, and each step of a greeting has
 * the whole time for itself.
 *
 * A large answer comes on `bulk`, and is lost only with that connection. The limit on silence is for one that has died unnoticed.
 *
 * Owner: the shard's thread. */
#include "replication/cluster/internal.h"

#define ANSWER_SILENT_TICKS 300u

void cnk_peer_link_heard(cnk_peer_link *l) {
    cnk_peer *p = l->peer;
    l->ungreeted = 0;
    if (p == NULL) return;
    if (l == p->in[CNK_PEER_LINK_BULK]) p->bulk_tick = p->cluster->ticks;
    if (l->class_ == CNK_PEER_LINK_FAST) p->quiet = 0;
    /* The node's beats wait behind a frame that is still arriving. */
    if (l == p->in[CNK_PEER_LINK_FAST] && l->begin < l->end && !p->of && p->up &&
        p->missed < CNK_CLUSTER_SILENT_BEATS) {
        p->heard_ns = cnk_cluster_run_ns(p->cluster);
        p->missed = 0;
    }
}

bool cnk_cluster_answer_is_lost(const cnk_cluster_call *call) {
    const cnk_peer *p = call->peer;
    const uint32_t now = p->cluster->ticks;
    return p->bulk_link != call->bulk_link ||
           (now - call->tick > ANSWER_SILENT_TICKS && now - p->bulk_tick > ANSWER_SILENT_TICKS);
}
