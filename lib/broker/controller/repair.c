/* A damaged replica is replaced by a copy of a sound one.
 *
 *     here                                      the leader
 *     damage is found (shard/damage.c)
 *     hand the lead over
 *     ask to be taken out, once a round ──────► reads all of its own replica (snapshot_send.c)
 *                                               sound, and the others are well: takes this member out (reassignment.c)
 *     delete the replica ◄───────────────────── a majority confirms that it is no member
 *     copy the partition anew (snapshot_receive.c)
 *
 * So a damaged replica stays until another one is known to be whole, and its votes count until the group does without them.
 * A leader that finds damage of its own hands over, too. If no replica is whole, none is deleted.
 *
 * Nothing of this is written down. After a restart the damage is found again.
 *
 * Owner: the shard's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/repair.h"
#include "broker/shard/damage.h"
#include "broker/shard/peers.h"
#include "broker/shard/rpc_client.h"

#define REPAIRS_MAX 32u  /* that ask in one round */
#define EAGER_TURNS 4u   /* hand-overs without a pause */
#define PAUSE_ROUNDS 60u /* between later ones: every replica may be damaged */

/* False: the log cannot take that now. */
static bool drop_offline(cnk_damage *d) {
    if (d->offline && cnk_replica_drop_left(cnk_nodes_shard(d->nodes)->replicas, d->offline) != 0) return false;
    d->offline = NULL;
    return true;
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_damage *d = CNK_CONTAINER(call, cnk_damage, call);
    cnk_shard *shard = cnk_nodes_shard(d->nodes);
    cnk_partition *p = cnk_shard_partition(shard, d->stream);
    const uint8_t member = cnk_read_u8(&answer);
    if (code == CHRONIK_ECORRUPT || code == CHRONIK_ENOTLEADER) { /* others have their turn first */
        cnk_list_remove(&d->node);
        cnk_list_push_back(&d->nodes->damage.all, &d->node);
    }
    if (code != 0 || answer.error != 0 || member != 0 || p == NULL || p->life == CNK_LIFE_DROPPING || !p->damaged ||
        shard->stopping || cnk_shard_bootstraps(p) || !drop_offline(d))
        return;
    p->shard->broker->hooks->partition_leave(p);
}

/* An answer may take several rounds. Meanwhile the question is repeated without one, since the leader's check ends when nobody asks. */
static bool ask(cnk_damage *d, const cnk_partition *p) {
    if (cnk_list_linked(&d->call.node) && !cnk_cluster_answer_is_lost(&d->call))
        return cnk_shard_rpc_member(d->nodes, p, CNK_ASK_DISMISS, false, NULL) == 0;
    d->call.done = on_answer;
    cnk_list_remove(&d->call.node);
    return cnk_shard_rpc_member(d->nodes, p, CNK_ASK_DISMISS, false, &d->call) == 0;
}

/* Also before its first commit, which may need entries that it cannot give. */
static bool leads(const cnk_partition *p) { return p->replica && cnk_replica_leads(p->replica); }

static void hand_over(cnk_nodes *n, cnk_damage *d, cnk_replica *r) {
    if (d->turn >= EAGER_TURNS && n->round - d->turn_round < PAUSE_ROUNDS) return;
    if (!cnk_shard_peers_step_back(n, r, d->turn)) return;
    d->turn++;
    d->turn_round = n->round;
}

/* The damaged replica is gone: deleted with its topic, moved away, or replaced. */
static bool try_finish(cnk_nodes *n, cnk_damage *d, const cnk_partition *p) {
    if (p == NULL) return drop_offline(d);
    if (p->damaged || p->replica == NULL || cnk_replica_leader(p->replica) < 0) return false;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    if (topic)
        cnk_shard_notice(p->shard, 0, "partition %d of topic %s is repaired: it was copied from another node",
                         (int)p->number, topic->name);
    n->damage.repaired++;
    atomic_store(&p->leader->damage_stays, false);
    return true;
}

/* The tier finds damage while it starts, converts and merges. */
static void ask_tier(cnk_nodes *n) {
    cnk_tier *tier = n->broker->options.tier;
    const cnk_partition *p;
    const uint64_t found = tier ? cnk_tier_damage_count(tier) : 0;
    if (found == n->damage.tier_found) return;
    n->damage.tier_found = found;
    if (cnk_nodes_is_first(n) && cnk_tier_stream_damaged(tier, CNK_META_STREAM))
        cnk_shard_damage_found(n->broker, CNK_META_STREAM);
    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;)
        if (p->replica && cnk_tier_stream_damaged(tier, p->stream)) cnk_shard_damage_found(n->broker, p->stream);
}

static void on_due(cnk_deadline *deadline) {
    cnk_nodes *n = CNK_CONTAINER(deadline, cnk_nodes, damage.due);
    unsigned asked = 0;
    if (cnk_nodes_shard(n)->stopping) return;
    cnk_shard_peers_after(n, deadline, CNK_NODES_MEMBERS_TICKS);
    if (!n->confirmed || cnk_nodes_shard(n)->image_incomplete) return;
    ask_tier(n);
    CNK_LIST_EACH (node, &n->damage.all) {
        cnk_damage *d = CNK_CONTAINER(node, cnk_damage, node);
        cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), d->stream);
        if (p && d->offline && !p->damaged) cnk_shard_damage_confirm_offline(p);
        if (try_finish(n, d, p))
            cnk_shard_damage_free(n, d);
        else if (p == NULL || p->life == CNK_LIFE_DROPPING || !p->damaged)
            continue;
        else if (leads(p))
            hand_over(n, d, p->replica);
        else if (asked < REPAIRS_MAX)
            asked += ask(d, p);
    }
}

void cnk_controller_repair_open(cnk_nodes *n) {
    n->damage.due.fire = on_due;
    cnk_shard_peers_after(n, &n->damage.due, CNK_NODES_MEMBERS_TICKS);
}
