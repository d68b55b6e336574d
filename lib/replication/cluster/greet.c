/* How two nodes get to know each other.
 *
 *     who dials                                                who listens
 *     HELLO: who I am, whom I mean, a random number   ──►
 *                                                     ◄──      WELCOME: who I am, a random number
 *     PROOF, for both of them                         ──►      right? Then it is who it says
 *                                                     ◄──      PROOF
 *     right? Then messages                            ──►
 *
 * Who dials proves first: else a stranger could have this node make the proof that he needs elsewhere. Nothing that an unproven node says is
 * believed, or kept.
 *
 * Each greeting has the sender's claim (channel.h). Who dials gives no proof unless channel and key count (trust.c). Who listens
 * judges them after the proof, so that a member with a new key can wait to be let in.
 *
 * A cluster that was founded at level 1 may have no secret. Its nodes are let in with an empty PROOF until all have proved who they are; from
 * then on (`proofs`) that is refused.
 *
 * A greeting may lack its incarnation. The beat of such a node then shows that it is outdated, which the operator is told (level.c). */
#include <stdio.h>

#include "replication/cluster/internal.h"

typedef enum verdict { RIGHT, MISSING, WRONG } verdict;

/* The other node tries again soon, so each reason is logged once a minute. True: now, which is noted. */
static bool take_turn_in_log(cnk_cluster *c, int32_t node, const char *why) {
    const uint64_t now = c->options.loop->ops->now_ns(c->options.loop->self);
    const size_t count = sizeof c->refused / sizeof c->refused[0];
    size_t at = 0, oldest = 0;
    while (at < count && (c->refused[at].why != why || c->refused[at].node != node)) at++;
    for (size_t i = 0; i < count; i++)
        if (c->refused[i].ns < c->refused[oldest].ns) oldest = i;
    if (at < count && now - c->refused[at].ns < UINT64_C(60000000000)) return false;
    if (at == count) at = oldest;
    c->refused[at].why = why;
    c->refused[at].node = node;
    c->refused[at].ns = now;
    return true;
}

/* `node` -1: it is not known. */
static int refuse(const cnk_peer_link *l, int32_t node, const char *why) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    char text[256];
    if (!take_turn_in_log(l->cluster, node, why)) return CHRONIK_EPROTO;
    if (node < 0)
        snprintf(text, sizeof text, "%s", why);
    else
        snprintf(text, sizeof text, "node %d %s", (int)node, why);
    h->notice(h->arg, CHRONIK_EPROTO, text);
    return CHRONIK_EPROTO;
}

/* ---- what the other one says ------------------------------------------------------------------------------------------ */

static verdict judge(const cnk_peer_link *l, const cnk_proofs *given) {
    const cnk_secrets *secrets = &l->cluster->options.secrets;
    if (given->count == 0 || secrets->count == 0) return MISSING;
    return l->said.error == 0 && cnk_proofs_right(secrets, cnk_greet_part(!l->dialled), cnk_greet_said(l), given)
               ? RIGHT
               : WRONG;
}

/* The node with this directory. What the metadata says of it may be newer than what this node began with. */
static cnk_peer *known_as(cnk_cluster *c, const cnk_voter *who) {
    const cnk_cluster_hooks *h = &c->options.hooks;
    const cnk_peer *p = cnk_cluster_peer(c, who->node);
    if (who->node < 0 || cnk_uuid_is_zero(&who->directory)) return NULL; /* zero marks a node that has left */
    if (cnk_cluster_is_dismissed(c, who)) return NULL;
    if (p && cnk_uuid_equal(&p->who.directory, &who->directory)) return cnk_cluster_peer(c, who->node);
    if (!h->knows(h->arg, who) || cnk_cluster_node_set(c, who) != 0) return NULL;
    return cnk_cluster_peer(c, who->node);
}

/* What was under way on the connection that was there is lost, and so are questions and answers. */
static void put(cnk_peer_link **place, cnk_peer_link *l) {
    cnk_peer_link *old = *place;
    *place = l;
    if (old) cnk_peer_link_end(old);
    if (old && l->class_ == CNK_PEER_LINK_FAST) cnk_peer_calls_end(l->peer);
}

static void attach(cnk_peer_link *l, cnk_peer *p) {
    cnk_cluster *c = l->cluster;
    l->peer = p;
    put(&p->in[l->class_], l);
    if (l->class_ == CNK_PEER_LINK_BULK) p->bulk_link++;
    if (l->class_ == CNK_PEER_LINK_CALLS) cnk_calls_server_open(&p->server, l);
    if (l->class_ != CNK_PEER_LINK_FAST) return;
    const uint64_t now = cnk_cluster_run_ns(c);
    p->link = ++c->next_link;
    p->heard_ns = p->of ? 0 : now - CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000); /* it counts when it beats */
    p->condition.delay.pause_ms = 0;                                            /* and no pause excuses it until then */
    cnk_peer_check(p);
}

/* Either roster may be a moment behind. The other shard dials again. */
void cnk_pair_adopt(cnk_cluster *c, cnk_peer_link *l) {
    cnk_peer *p = cnk_peer_at(cnk_cluster_peer(c, l->from.who.node), l->pair.from.shard);
    l->cluster = c;
    l->pair.moves = false;
    if (p == NULL || p->of == NULL || c->stopping || p->incarnation != l->pair.from_incarnation ||
        p->range.shards != l->pair.from.shards || !cnk_uuid_equal(&p->who.directory, &l->from.who.directory)) {
        cnk_peer_link_end(l);
        return;
    }
    attach(l, p);
    cnk_pair_dial(p);
    l->wake(l->arg);
}

/* The shard that is meant sends this node's PROOF, so no message comes before the link is there. */
static int admit_pair(cnk_peer_link *l) {
    const cnk_cluster *c = l->cluster;
    if (l->pair.to_incarnation != c->incarnation || l->pair.to.shards != c->options.range.shards ||
        !cnk_range_overlaps(l->pair.from, l->pair.to))
        return CHRONIK_EPROTO;
    l->pair.moves = true;
    if (l->pair.to.shard == 0) cnk_pair_adopt(l->cluster, l);
    return 0;
}

static int refuse_unknown(const cnk_peer_link *l) {
    return refuse(l, -1, "a node came here that is not in the cluster, or has another data directory than it had");
}

/* It is believed who has dialled. */
static int admit(cnk_peer_link *l, bool proven) {
    cnk_cluster *c = l->cluster;
    if (l->pair.so) return admit_pair(l);
    cnk_peer *p = known_as(c, &l->from.who);
    if (p == NULL) return refuse_unknown(l);
    if (l->from.host[0]) {
        c->options.hooks.says(c->options.hooks.arg, &l->from);
        p = cnk_cluster_peer(c, l->from.who.node);
    }
    p->proven = l->from.proven = proven;
    attach(l, p);
    return 0;
}

static int refuse_other(const cnk_peer_link *l) {
    return refuse(l, -1,
                  "another node answers at an address in cluster.peers than the one that is meant; the list must "
                  "have the same order on each node, and nodes that were removed must be stopped");
}

static int refuse_dismissed(const cnk_peer_link *l) {
    return refuse(l, l->from.who.node,
                  "was refused: a replacement or a recovery has given up its data directory. Move that aside");
}

/* A cloned machine names the same address as its original, so the log has the connections' sources too. */
static void tell_twin(const cnk_peer_link *l, const cnk_peer_link *known) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    char text[1024];
    if (!take_turn_in_log(l->cluster, l->from.who.node, __func__)) return;
    snprintf(text, sizeof text,
             "two nodes have the id %d, on copies of one data directory. The one at %s:%u (from %s) stays; the one at "
             "%s:%u (from %s) was refused",
             (int)l->from.who.node, known->from.host, known->from.raft, known->source ? known->source : "?",
             l->from.host, l->from.raft, l->source ? l->source : "?");
    h->notice(h->arg, CHRONIK_EPROTO, text);
}

/* It has proved the secret. A process that may be a twin is closed out without a word, and dials again. */
static int admit_unless_twin(cnk_peer_link *l, bool proven) {
    cnk_peer *p = cnk_cluster_peer(l->cluster, l->from.who.node);
    const bool known = p && cnk_uuid_equal(&p->who.directory, &l->from.who.directory);
    const cnk_twin twin = known ? cnk_probe_twin(p, l->incarnation) : CNK_TWIN_NO;
    if (twin != CNK_TWIN_YES) return twin == CNK_TWIN_NO ? admit(l, proven) : CHRONIK_EPROTO;
    l->refuses = true;
    l->ends = CNK_FRAME_TWIN;
    tell_twin(l, p->in[CNK_PEER_LINK_FAST]);
    return 0;
}

static int refuse_key(const cnk_peer_link *l) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    if (!h->names(h->arg, &l->from.who)) return l->dialled ? refuse_other(l) : refuse_unknown(l);

    return refuse(
        l, l->from.who.node,
        "was refused: its key is not the recorded one. If it has lost its file identity.pem, 'chronikd cluster "
        "replace-node' records the new key, and keeps the node's data");
}

static int refuse_old(const cnk_peer_link *l) {
    return refuse(l, -1, "a node of 0.1.6 or earlier was refused, since this cluster requires TLS: upgrade that node");
}

/* Two nodes of this release only dial again, on the right channel. */
static int refuse_channel(const cnk_peer_link *l) {
    const bool shows_other_key =
        l->protection.channel == CNK_CHANNEL_KEYS && !cnk_uuid_equal(&l->claim.key, &l->protection.shown);
    if (shows_other_key)
        return refuse(l, -1, "a node was refused: a machine on the way ends its TLS, and shows another key");
    if (cnk_peer_claim_has_key(&l->claim) || !cnk_cluster_own_claim(l->cluster).has_keyring) return CHRONIK_EPROTO;

    return refuse_old(l);
}

/* A member that has proved the secret waits with its new key, until the operator or cluster.admit lets it in. */
static void note_new_key(const cnk_peer_link *l, bool proven) {
    cnk_cluster *c = l->cluster;
    cnk_stranger waiting = l->from;
    if (!c->options.hooks.names(c->options.hooks.arg, &l->from.who)) return;

    waiting.key = l->claim.key;
    waiting.proven = proven && cnk_uuid_is_zero(&c->options.secrets.drawn);
    cnk_cluster_stranger_heard(c, &waiting);
}

/* It is believed who has answered: from now on messages are sent. */
static int begin(cnk_peer_link *l, bool proven) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    cnk_peer *p = l->peer;
    if (cnk_cluster_is_dismissed(l->cluster, &l->from.who)) return refuse_dismissed(l);
    if (p->of && !cnk_uuid_equal(&p->who.directory, &l->from.who.directory)) return CHRONIK_EPROTO;
    if (!p->of && known_as(l->cluster, &l->from.who) != p) return refuse_other(l);
    if (!p->of) p->range.shards = (uint8_t)((l->bits >> CNK_FRAME_SHARDS_SHIFT) + 1);
    if (!p->of) p->claim = l->claim;
    l->welcomed = true;
    p->welcomed_ns = 0;
    p->proven = proven;
    put(&p->out[l->class_], l);
    if (l->class_ == CNK_PEER_LINK_CALLS) cnk_calls_caller_open(p, l);
    cnk_peer_check(p);
    if (!p->of) cnk_pairs_update(p);
    cnk_cluster_changed(l->cluster);
    if (l->class_ == CNK_PEER_LINK_FAST) {
        cnk_peer_beat(p);
        h->back(h->arg, p->member);
        h->met(h->arg, p->who.node);
    }
    cnk_writer_free(&l->said);
    l->wake(l->arg);
    return 0;
}

static uint64_t read_shard(cnk_reader *r, cnk_range *ret) {
    ret->shard = cnk_read_u8(r);
    ret->shards = cnk_read_u8(r);
    return cnk_read_le64(r);
}

static int on_hello(cnk_peer_link *l, cnk_reader r) {
    const cnk_cluster *c = l->cluster;
    const uint8_t *from = r.p;
    const size_t len = cnk_reader_left(&r);
    const uint16_t version = cnk_read_le16(&r);
    const uint8_t class_ = cnk_read_u8(&r);
    l->pair.so = cnk_read_u8(&r) != 0;
    const cnk_uuid cluster = cnk_read_uuid(&r);
    l->from.who.node = (int32_t)cnk_read_le32(&r);
    l->from.who.directory = cnk_read_uuid(&r);
    l->to = (int32_t)cnk_read_le32(&r);
    cnk_stranger_read(&r, &l->from);
    (void)cnk_read_uuid(&r);
    if (l->pair.so) {
        l->pair.from_incarnation = read_shard(&r, &l->pair.from);
        l->pair.to_incarnation = read_shard(&r, &l->pair.to);
    } else if (cnk_reader_left(&r) > 0) {
        l->incarnation = cnk_read_le64(&r);
    }
    l->claim = cnk_peer_claim_read(&r);
    if (r.error != 0 || class_ >= CNK_PEER_LINK_CLASSES) return CHRONIK_EPROTO;
    if (class_ == CNK_PEER_LINK_CALLS && c->calls_hooks.serve == NULL) return CHRONIK_EPROTO;
    if (version != CNK_FRAME_VERSION) return refuse(l, -1, "a node of another version wants to talk to this one");
    if (!cnk_uuid_equal(&cluster, &c->options.cluster_id)) return refuse(l, -1, "a node of another cluster came here");
    l->class_ = (cnk_peer_link_class)class_;
    l->greeted = l->proves = l->has_claimed = true;
    cnk_greet_remember(l, from, len);
    l->wake(l->arg);
    return 0; /* if it means another node, the answer tells it whom it has reached */
}

static int on_welcome(cnk_peer_link *l, cnk_reader r) {
    const uint8_t *from = r.p;
    const size_t len = cnk_reader_left(&r);
    const uint16_t version = cnk_read_le16(&r);
    const uint16_t bits = cnk_read_le16(&r);
    l->from.who.node = (int32_t)cnk_read_le32(&r);
    l->from.who.directory = cnk_read_uuid(&r);
    (void)cnk_read_uuid(&r);
    if (cnk_reader_left(&r) > 0) l->incarnation = cnk_read_le64(&r);
    l->claim = cnk_peer_claim_read(&r);
    if (r.error != 0 || version != CNK_FRAME_VERSION) return CHRONIK_EPROTO;
    if ((unsigned)bits >> CNK_FRAME_SHARDS_SHIFT >= CNK_RANGE_SHARDS_MAX) return CHRONIK_EPROTO;
    l->bits = bits;
    l->has_claimed = true;
    if (l->from.who.node != l->peer->who.node) return refuse_other(l);
    const chronik_loop *loop = l->cluster->options.loop;
    if (cnk_uuid_equal(&l->from.who.directory, &l->peer->who.directory))
        l->peer->welcomed_ns = loop->ops->now_ns(loop->self);

    if (!cnk_trust_channel(l)) return refuse_channel(l);
    if (!cnk_trust_key(l))
        return cnk_cluster_is_dismissed(l->cluster, &l->from.who) ? refuse_dismissed(l) : refuse_key(l);

    cnk_greet_remember(l, from, len);
    l->proves = l->proof_due = true;
    l->wake(l->arg);
    return 0;
}

/* Of who has dialled. What is wrong with it is said before the connection ends. */
static int on_dialler_proof(cnk_peer_link *l, const cnk_proofs *given) {
    if (!cnk_trust_channel(l)) return refuse_channel(l);

    const verdict v = judge(l, given);
    l->refuses = v == WRONG || (v == MISSING && l->cluster->options.proofs);
    l->proof_due = true;
    l->wake(l->arg);
    if (v == WRONG) (void)refuse(l, l->from.who.node, "was refused: it has another cluster.secret than this one");
    if (v == MISSING && l->refuses) (void)refuse(l, l->from.who.node, "was refused: it has no cluster.secret");
    if (!l->refuses && cnk_cluster_is_dismissed(l->cluster, &l->from.who)) {
        l->refuses = true;
        l->ends = CNK_FRAME_DISMISSED;
        (void)refuse_dismissed(l);
    }
    if (!l->refuses && !cnk_trust_key(l)) {
        l->refuses = true;
        l->ends = CNK_FRAME_UNKNOWN_KEY;
        note_new_key(l, v == RIGHT);
        (void)refuse_key(l);
    }
    return l->refuses ? 0 : admit_unless_twin(l, v == RIGHT);
}

static int on_listener_proof(cnk_peer_link *l, const cnk_proofs *given, uint8_t refuses) {
    const cnk_cluster_hooks *h = &l->cluster->options.hooks;
    const verdict v = judge(l, given);
    const int32_t node = l->peer->who.node;
    const bool believed = v == RIGHT || (v == MISSING && !l->cluster->options.proofs);
    if (refuses == CNK_FRAME_DISMISSED && believed && h->dismissed) {
        h->dismissed(h->arg, node);
        return CHRONIK_EPROTO;
    }
    if (refuses == CNK_FRAME_TWIN && believed && h->twin) {
        h->twin(h->arg, node);
        return CHRONIK_EPROTO;
    }
    if (refuses == CNK_FRAME_UNKNOWN_KEY && believed)
        return refuse(l, node, "refuses this one, since it does not know its key");
    if (refuses && l->cluster->options.secrets.count > 0)
        return refuse(l, node,
                      "refuses this one: they have not the same cluster.secret. To set or change it, see 'The first "
                      "contact' in chronik-cluster(7)");
    if (refuses) return refuse(l, node, "refuses this one, which has no cluster.secret: give it the one of the others");
    if (v == WRONG) return refuse(l, node, "is not spoken to: it has another cluster.secret than this one");
    if (v == MISSING && l->cluster->options.proofs)
        return refuse(l, node, "is not spoken to: it has no cluster.secret");
    return begin(l, v == RIGHT);
}

static int on_proof(cnk_peer_link *l, cnk_reader r) {
    cnk_proofs given;
    const uint8_t refuses = cnk_read_u8(&r);
    cnk_proofs_read(&r, &given);
    if (r.error != 0 || l->refuses) return CHRONIK_EPROTO;
    return l->dialled ? on_listener_proof(l, &given, refuses) : on_dialler_proof(l, &given);
}

/* ---- a node that looks for its cluster --------------------------------------------------------------------------------- */

/* The secret is for whoever has a directory that belongs to the cluster. */
static bool may_know(const cnk_cluster *c, const cnk_found_say *asks, const cnk_founding *founding) {
    const cnk_cluster_hooks *h = &c->options.hooks;
    const cnk_uuid directory = cnk_directory_of_key(&asks->key);
    const cnk_voter who = {(int32_t)asks->place - 1, asks->directory};
    int32_t id;
    if (cnk_uuid_is_zero(&asks->key) || !cnk_uuid_equal(&directory, &asks->directory)) return false;
    return cnk_founding_has(founding, &directory, &id) || h->names(h->arg, &who);
}

/* It is told what this node knows (found.h). */
static int on_founding(cnk_peer_link *l, cnk_reader r) {
    cnk_cluster *c = l->cluster;
    const cnk_cluster_hooks *h = &c->options.hooks;
    const bool given = c->options.secrets.count > 0 && cnk_uuid_is_zero(&c->options.secrets.drawn);
    cnk_found_say says;
    if (cnk_found_read(&r, &says) != 0) return CHRONIK_EPROTO;
    const cnk_peer_claim own = cnk_cluster_own_claim(c);
    says.binds_key = l->protection.channel == CNK_CHANNEL_KEYS;
    const bool fits = cnk_channel_fits_first_contact(&own, &says.claim, &l->protection, false);
    const bool proven = given && fits && cnk_found_proves(&says, &c->options.secrets, true, &says.nonce);
    const bool refused = !fits || (given && c->options.proofs && !proven);

    const cnk_voter who = {(int32_t)(says.place - 1), says.directory};
    const bool known = who.node >= 0 && !refused && h->names(h->arg, &who);
    says.stranger.who = who;
    says.stranger.proven = proven;
    says.stranger.role = says.bits >> CNK_FOUND_ROLE_SHIFT & 3;
    if (own.has_keyring) says.stranger.key = says.claim.key;
    if (!fits && !cnk_peer_claim_has_key(&says.claim) && says.place > 0) (void)refuse_old(l);
    if (fits && refused)
        (void)refuse(l, -1, "a node that wants to be let in was refused: it has not the cluster.secret of this one");
    cnk_found_say answer = {.directory = c->options.self.directory,
                            .founding = h->founding(h->arg),
                            .place = known ? says.place : 0,
                            .bits = (uint8_t)(CNK_FOUND_ALWAYS | (refused ? CNK_FOUND_REFUSES : 0u)),
                            .claim = own,
                            .binds_key = says.binds_key};
    int32_t founder;
    if (who.node >= 0 && !known && !refused && !cnk_founding_has(&answer.founding, &who.directory, &founder))
        cnk_cluster_stranger_heard(c, &says.stranger);
    answer.founding.proofs = c->options.proofs;
    if (fits && may_know(c, &says, &answer.founding)) answer.founding.secret = c->options.secrets.drawn;
    if (proven) cnk_found_prove(&answer, &c->options.secrets, false, &says.nonce);
    l->said.len = 0;
    cnk_found_write(&answer, &l->said);
    l->answer_due = l->said.error == 0; /* else it asks again */
    l->wake(l->arg);
    return 0;
}

int cnk_greet_take(cnk_peer_link *l, const cnk_frame *f) {
    if (l->dialled && l->greeted && f->type == CNK_FRAME_WELCOME && l->said.len > 0 && !l->proves)
        return on_welcome(l, f->head);
    if (!l->dialled && !l->greeted && f->type == CNK_FRAME_FOUND) return on_founding(l, f->head);
    if (!l->dialled && !l->greeted && !l->answer_due && f->type == CNK_FRAME_HELLO) return on_hello(l, f->head);
    /* Who was looking for another node has nothing to prove here. */
    const bool asked =
        l->proves && !l->proof_due && (l->dialled || (l->welcomed && l->to == l->cluster->options.self.node));
    return asked && f->type == CNK_FRAME_PROOF ? on_proof(l, f->head) : CHRONIK_EPROTO;
}
