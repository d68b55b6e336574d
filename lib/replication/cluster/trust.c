/* Applies the rules of channel.h and the keyring to a link whose greeting has come. */
#include "platform/base/assert.h"
#include "replication/cluster/internal.h"

static bool is_dialled_pair(const cnk_peer_link *l) { return l->dialled && l->peer->of; }

/* A pair is dialled on the channel that shard 0 has found, and must reach the key that shard 0 has believed. */
static bool fits_pair(const cnk_peer_link *l) {
    const cnk_peer_claim *own = &l->cluster->options.claim;
    if (!cnk_uuid_equal(&l->claim.key, &l->peer->of->claim.key)) return false;
    if (l->protection.channel == CNK_CHANNEL_KEYS) return cnk_uuid_equal(&l->claim.key, &l->protection.shown);

    return l->protection.channel == cnk_channel_agreed(own, &l->claim);
}

bool cnk_trust_channel(const cnk_peer_link *l) {
    CNK_ASSERT(l->has_claimed);
    if (is_dialled_pair(l)) return fits_pair(l);

    const cnk_peer_claim own = cnk_cluster_own_claim(l->cluster);
    return cnk_channel_fits(&own, &l->claim, &l->protection, l->dialled);
}

/* On the other channels the secret and the certificates decide. There a node records a new key by itself. */
bool cnk_trust_key(const cnk_peer_link *l) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    if (l->protection.channel != CNK_CHANNEL_KEYS || is_dialled_pair(l)) return true;

    return !cnk_cluster_own_claim(l->cluster).has_keyring ||
           h->knows_key(h->arg, &l->from.who.directory, &l->protection.shown);
}

void cnk_peer_link_protection_set(cnk_peer_link *l, cnk_protection protection) {
    CNK_ASSERT(!l->has_claimed);
    l->protection = protection;
}

cnk_channel cnk_peer_link_next_channel(const cnk_peer_link *l) {
    const cnk_peer_claim own = cnk_cluster_own_claim(l->cluster);
    CNK_ASSERT(l->dialled);

    if (l->has_claimed) return cnk_channel_agreed(&own, &l->claim);
    return cnk_channel_after_silence(&own, l->protection.channel);
}

cnk_peer_claim cnk_cluster_claim(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    if (node == c->options.self.node) return cnk_cluster_own_claim(c);
    return p ? p->claim : (cnk_peer_claim){.choice = CNK_CHANNEL_CLEAR};
}

bool cnk_cluster_speaks_clear_text(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    for (int l = 0; p && l < CNK_PEER_LINK_CLASSES; l++) {
        if (p->in[l] && p->in[l]->protection.channel == CNK_CHANNEL_CLEAR) return true;
        if (p->out[l] && p->out[l]->protection.channel == CNK_CHANNEL_CLEAR) return true;
    }
    return false;
}
