/* See roster.h. */
#include "replication/cluster/roster.h"

#include "replication/cluster/internal.h"

void cnk_roster_get(const cnk_cluster *c, cnk_roster *ret) {
    ret->own = c->condition;
    ret->proofs = c->options.proofs;
    ret->count = 0;
    for (const cnk_peer *p = c->peers; p < c->peers + c->peer_count; p++)
        if (!cnk_uuid_is_zero(&p->who.directory))
            ret->rows[ret->count++] = (cnk_roster_row){.who = p->who,
                                                       .condition = p->condition,
                                                       .guards = p->guards,
                                                       .claim = p->claim,
                                                       .incarnation = p->incarnation,
                                                       .synced_once = p->synced_once,
                                                       .heard_ns = p->heard_ns,
                                                       .missed = p->missed,
                                                       .shards = p->range.shards,
                                                       .up = p->up,
                                                       .gone = p->gone};
}

bool cnk_roster_has(const cnk_roster *roster, int32_t node) {
    for (size_t i = 0; i < roster->count; i++)
        if (roster->rows[i].who.node == node) return true;
    return false;
}

static void take_row(cnk_peer *p, const cnk_roster_row *row) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    const uint32_t was_silent = p->missed / CNK_CLUSTER_SILENT_BEATS, silent = row->missed / CNK_CLUSTER_SILENT_BEATS;
    const bool was_up = p->up, was_gone = p->gone, has_restarted = cnk_peer_has_restarted(p, row->incarnation);
    p->condition = row->condition;
    p->guards = row->guards;
    p->claim = row->claim;
    p->incarnation = row->incarnation;
    p->synced_once = row->synced_once;
    p->heard_ns = row->heard_ns;
    p->missed = row->missed;
    p->range.shards = row->shards;
    p->up = row->up;
    p->gone = row->gone;
    cnk_pairs_update(p);
    if (p->up != was_up) h->up(h->arg, p->who.node, p->up);
    if (has_restarted) h->gone(h->arg, p->member);
    if (p->gone && !was_gone)
        h->gone(h->arg, p->member);
    else if (silent > was_silent)
        h->silent(h->arg, p->member, was_silent == 0);
    else if (silent < was_silent)
        h->back(h->arg, p->member);
}

void cnk_roster_apply(cnk_cluster *c, const cnk_roster *roster) {
    c->condition = roster->own;
    c->options.proofs = roster->proofs;
    for (cnk_peer *p = c->peers; p < c->peers + c->peer_count; p++) {
        if (cnk_roster_has(roster, p->who.node)) continue;
        p->up = false;
        (void)cnk_cluster_node_set(c, &(cnk_voter){.node = p->who.node});
    }
    for (const cnk_roster_row *row = roster->rows; row < roster->rows + roster->count; row++) {
        cnk_peer *p = cnk_cluster_node_set(c, &row->who) == 0 ? cnk_cluster_peer(c, row->who.node) : NULL;
        if (p) take_row(p, row);
    }
}
