/* A shard's pairs: which there are, and whether they live. See pairs.h.
 *
 * A pair is for one process of the other node. It begins only when shard 0 has heard that process beat. So its own first beat
 * tells how far that node's log was synced in its last life, ahead of any vote. */
#include "replication/cluster/pairs.h"

#include "platform/base/mem.h"
#include "replication/cluster/internal.h"

/* No shards: the node can have no pairs yet. */
static cnk_range range_at(const cnk_peer *node, unsigned shard) {
    return (cnk_range){(uint8_t)shard, node->incarnation != 0 ? node->range.shards : 0};
}

static void close_pair(cnk_peer *pair) {
    pair->range.shards = 0;
    cnk_peer_links_end(pair);
    for (int l = 0; l < CNK_PEER_LINK_CLASSES; l++)
        if (pair->dialled[l]) cnk_peer_link_end(pair->dialled[l]);
    pair->heard_ns = 0;
    cnk_peer_check(pair);
}

/* Without memory, the next tick tries again. */
static void open_pair(cnk_peer *node, cnk_range range) {
    cnk_peer **at = &node->pairs;
    while (*at && (*at)->range.shard != range.shard) at = &(*at)->next;
    if (*at == NULL) {
        *at = cnk_calloc(1, sizeof **at);
        if (*at == NULL) return;
        cnk_peer_init(*at, node->cluster);
    }
    cnk_peer *pair = *at;
    pair->of = node;
    pair->range = range;
    pair->who = node->who;
    pair->member = node->member;
    pair->incarnation = node->incarnation;
    pair->synced_once = node->synced_once;
    pair->missed = pair->timeouts = 0;
}

void cnk_pairs_update(cnk_peer *node) {
    for (cnk_peer *pair = node->pairs; pair; pair = pair->next)
        if (pair->range.shards > 0 &&
            (pair->incarnation != node->incarnation || pair->range.shards != node->range.shards))
            close_pair(pair);
    for (unsigned shard = 0; shard < node->range.shards; shard++)
        if (cnk_peer_at(node, shard) == NULL && cnk_range_overlaps(node->cluster->options.range, range_at(node, shard)))
            open_pair(node, range_at(node, shard));
    for (cnk_peer *pair = node->pairs; pair; pair = pair->next) {
        cnk_peer_check(pair);
        if (pair->missed == 0) cnk_pair_dial(pair); /* else at the next tick */
    }
}

/* One shard or one link may be dead while the node beats. */
static void miss(cnk_peer *pair) {
    const cnk_cluster_hooks *h = &pair->cluster->options.hooks;
    if (++pair->missed < CNK_PAIR_SILENT_TICKS) return;
    if (pair->missed % CNK_PAIR_BEAT_TICKS == 0 && pair->of->missed < CNK_CLUSTER_SILENT_BEATS)
        h->pair_silent(h->arg, pair->member, pair->range, pair->missed == CNK_PAIR_SILENT_TICKS);
    if (pair->missed % cnk_peer_patience(pair) != 0) return;
    cnk_peer_links_end(pair);
    pair->timeouts += pair->of->up;
}

static bool is_linked(const cnk_peer *pair) {
    return pair->out[CNK_PEER_LINK_FAST] && pair->out[CNK_PEER_LINK_BULK] &&
           pair->dialled[CNK_PEER_LINK_CALLS] == pair->out[CNK_PEER_LINK_CALLS];
}

void cnk_pairs_tick(cnk_cluster *c) {
    const bool beats = ++c->ticks % CNK_PAIR_BEAT_TICKS == 0;
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL;) {
        if (p->of == NULL) cnk_pairs_update(p);
        if (p->of == NULL || p->range.shards == 0) continue;
        if (p->missed == 0 && is_linked(p)) p->timeouts = 0;
        miss(p);
        cnk_pair_dial(p);
        if (!beats) continue;
        cnk_peer_beat(p);
        cnk_peer_link_rest(p->in[CNK_PEER_LINK_BULK]);
    }
}

size_t cnk_pairs_links_max(const cnk_cluster *c) {
    size_t pairs = 0;
    for (const cnk_peer *p = c->peers; p < c->peers + c->peer_count; p++)
        pairs += c->options.range.shards + (p->range.shards > 0 ? p->range.shards - 1u : 0u);
    return pairs * CNK_PEER_LINK_CLASSES;
}

bool cnk_pairs_settled(cnk_cluster *c) {
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL;)
        if (p->of && p->of->up && p->range.shards > 0 && p->heard_ns == 0 && p->missed < CNK_PAIR_SILENT_TICKS)
            return false;
    return true;
}

void cnk_pair_dialler_set(cnk_cluster *c, cnk_pair_dialler *dial, void *arg) {
    c->dial_pair = dial;
    c->dial_pair_arg = arg;
}

unsigned cnk_pair_shard_of(cnk_cluster *c, int32_t node, uint64_t stream) {
    const cnk_peer *p = cnk_cluster_peer(c, node);
    return p ? cnk_range_owner(stream, p->range.shards) : 0;
}

void cnk_pairs_hold(const cnk_cluster *c, bool hold) {
    (hold ? c->options.hooks.hold : c->options.hooks.release)(c->options.hooks.arg);
}
