/* The broker as one of several.
 *
 *   replicas ─ messages ─► cluster ─► other nodes        who leads, what each knows, what is asked: the hooks below
 *
 * A start: the metadata that was recovered may be old, for others have gone on meanwhile. So streams that it does not know are parked, not
 * dropped; the metadata's leader is asked up to which index all is committed; once that is applied here, what is still parked is garbage, and
 * the node is ready. A low level of the cluster is raised before that (upgrade.c).
 *
 * Owner: the shard's thread. */
#include "broker/controller/bulletin.h"
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/doubts.h"
#include "broker/controller/halt.h"
#include "broker/controller/keys.h"
#include "broker/controller/observers.h"
#include "broker/controller/op_readiness.h"
#include "broker/controller/preferred_leader.h"
#include "broker/controller/reassignment.h"
#include "broker/controller/snapshot_receive.h"
#include "broker/controller/upgrade.h"
#include "broker/request/forward_events.h"
#include "broker/request/forward_rows.h"
#include "broker/shard/damage.h"
#include "broker/shard/isr.h"
#include "broker/shard/messages.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/read_index.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/backoff.h"
#include "platform/problem/list.h"
#include "replication/cluster/level.h"

#include <stdio.h>

#include "broker/shard/rules.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/addresses.h"
#include "replication/meta/features.h"
#include "replication/replica/blocked.h"
#include "replication/replica/unsure.h"

typedef struct parked {   /* a stream that was recovered, and that the metadata does not know, or not yet */
    cnk_replica *replica; /* NULL: it is damaged */
    uint8_t *state;       /* a coordinator's, from the checkpoint; NULL: none */
    size_t state_len;
    uint64_t applied;
    cnk_tier *tier;
    uint64_t stream;
    cnk_manifest *manifest;
} parked;

typedef struct early {
    uint64_t stream;
    cnk_leader leader;
    cnk_meta_list out_of_sync;
} early;

static void on_registered(cnk_cluster_call *call, int code, cnk_reader answer);

static cnk_shard *first(const void *nodes) { return cnk_nodes_shard(nodes); }
static uint64_t now_ns(const cnk_nodes *n) { return cnk_shard_now_ns(first(n)); }

/* ---- hooks ---------------------------------------------------------------------------------------------------------- */

static cnk_replica *on_replica(void *arg, uint64_t stream) {
    const cnk_nodes *n = arg;
    return stream == CNK_META_STREAM && n->renewal.gaps == CNK_GAPS_WAITING ? NULL : cnk_controller_replica(n, stream);
}

static void on_unreachable(void *arg, uint64_t member) { cnk_replica_shard_unreachable(first(arg)->replicas, member); }
static void on_gone(void *arg, uint64_t member) { cnk_replica_shard_gone(first(arg)->replicas, member); }
static void on_silent(void *arg, uint64_t member, bool since_now) {
    cnk_replica_shard_silent(first(arg)->replicas, member, since_now);
}
static void on_pair_unreachable(void *arg, uint64_t member, cnk_range range) {
    cnk_replica_range_unreachable(first(arg)->replicas, member, range);
}
static void on_pair_silent(void *arg, uint64_t member, cnk_range range, bool since_now) {
    cnk_replica_range_silent(first(arg)->replicas, member, range, since_now);
}
static uint64_t on_down_ns(const void *arg, int32_t node) { return cnk_shard_peers_down_ns(arg, node); }
static void on_changed(void *arg) { cnk_shard_peers_changed(arg); }
static void on_back(void *arg, uint64_t member) { cnk_replica_shard_back(first(arg)->replicas, member); }

/* Most partitions of a small cluster are here: there are thousands to be told of at once when a node has died. */
static bool set_leader(cnk_nodes *n, uint64_t stream, cnk_leader leader, const cnk_meta_list *out) {
    const cnk_partition *p = cnk_shard_partition(first(n), stream);
    int32_t partition = p ? p->number : 0;
    const cnk_meta_topic *topic = p ? cnk_meta_topic_any_by_id(first(n)->image, &p->topic_id)
                                    : cnk_shard_peers_topic(first(n)->image, stream, &partition);
    if (topic == NULL) return false;
    cnk_meta_leader *now = topic->partitions[partition].leader;
    if (leader.epoch == CNK_CLUSTER_RESIGNED) {
        if (cnk_leader_of(now).id == leader.id) cnk_leader_set(now, (cnk_leader){-1, cnk_leader_of(now).epoch});
        return true;
    }
    if (leader.epoch >= cnk_leader_of(now).epoch) cnk_shard_isr_heard(n, &topic->partitions[partition], *out);
    if (leader.epoch > cnk_leader_of(now).epoch) {
        cnk_leader_set(now, leader);
        cnk_request_forward_wake(first(n));
        cnk_shard_signal_others(n->shard, CNK_SIGNAL_LEADERS);
    }
    if (cnk_nodes_is_first(n))
        cnk_publisher_led(n->broker->publisher, topic);
    else if (!cnk_meta_topic_whole(topic))
        cnk_shard_signal(n->broker->shards, CNK_SIGNAL_LED);
    return true;
}

/* The metadata may not have come so far yet. */
static void on_led(void *arg, uint64_t stream, cnk_leader leader, const cnk_meta_list *out) {
    cnk_nodes *n = arg;
    if (stream == CNK_META_STREAM || set_leader(n, stream, leader, out) ||
        n->controller->early.count >= CNK_NODES_EARLY_MAX)
        return;
    early *kept = cnk_map_get(&n->controller->early, stream);
    if (leader.epoch == CNK_CLUSTER_RESIGNED || (kept && kept->leader.epoch > leader.epoch)) return;
    if (kept == NULL) {
        kept = cnk_malloc(sizeof *kept);
        if (kept && cnk_map_put(&n->controller->early, stream, kept) != 0) {
            cnk_free(kept);
            kept = NULL;
        }
    }
    if (kept) *kept = (early){stream, leader, *out};
}

static void on_met(void *arg, int32_t node) {
    const cnk_nodes *n = arg;
    const cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&first(n)->partitions, &it)) != NULL;)
        if (p->replica && (cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER || cnk_replica_is_blocked(p->replica)))
            cnk_shard_isr_tell(n, node, p->stream, (int32_t)cnk_replica_term(p->replica));
        else if (cnk_shard_peers_halted(p) && cnk_leader_of(p->leader).id == n->broker->options.node_id)
            cnk_shard_isr_tell(n, node, p->stream, cnk_leader_of(p->leader).epoch);
}

static bool has_left(const cnk_nodes *n, int32_t node) {
    return n->confirmed && first(n)->image->nodes && cnk_meta_node_find(first(n)->image, node) == NULL;
}

/* A test's cluster does not wait out an election timeout at its start. A pre-vote disturbs no leader. */
static void hasten_election(const cnk_nodes *n) {
    const cnk_broker *broker = n->broker;
    if (!broker->test || !cnk_nodes_is_first(n) || n->confirmed || n->shard->stopping) return;

    cnk_replica *metadata = cnk_publisher_replica(broker->publisher);
    if (metadata && broker->options.nodes.voter[0].node == broker->options.node_id) cnk_replica_stand(metadata);
}

static void on_up(void *arg, int32_t node, bool up) {
    cnk_nodes *n = arg;
    for (size_t i = 0; i < n->known_count; i++)
        if (n->known[i].id == node) n->known[i].down_ns = up ? 0 : cnk_shard_run_ns(n->shard);
    if (cnk_nodes_is_first(n) && !has_left(n, node) && !n->shard->stopping)
        cnk_shard_notice(first(n), up ? 0 : CHRONIK_ECLOSED, "node %d is %s", (int)node, up ? "up" : "down");
    if (up) hasten_election(n);
    cnk_shard_retry_later(first(n));
}

static void on_beat(void *arg, int32_t node, uint64_t version) {
    cnk_nodes *n = arg;
    for (size_t i = 0; i < n->known_count; i++)
        if (n->known[i].id == node) n->known[i].version = version;
    cnk_controller_keys_tell(n, node, version);
    (void)cnk_shard_rules_record(n->broker); /* or with the next beat */
    cnk_publisher_look(n->broker->publisher);
}

static cnk_founding on_founding(void *arg) {
    const cnk_broker_options *o = &((const cnk_nodes *)arg)->broker->options;
    return (cnk_founding){
        .stage = CNK_FOUND_BEGUN, .number = o->founding_number, .cluster_id = o->cluster_id, .nodes = o->nodes};
}

static bool on_names(void *arg, const cnk_voter *who) {
    const cnk_meta_node *known = cnk_meta_node_find(first(arg)->image, who->node);
    return known && cnk_uuid_equal(&known->who.directory, &who->directory);
}

static void forget(cnk_nodes *n, size_t at) {
    (void)cnk_cluster_node_set(n->cluster, &(cnk_voter){.node = n->known[at].id});
    n->known[at] = n->known[--n->known_count];
}

/* The founders and old metadata may fill the table with nodes that have left. The one that is down longest makes room; it is met again if it comes. */
static void make_place(cnk_nodes *n, int32_t node) {
    while (n->known_count >= CNK_CLUSTER_NODES_MAX - 1 && !cnk_cluster_has(n->cluster, node)) {
        size_t at = n->known_count;
        for (size_t i = 0; i < n->known_count; i++)
            if (!cnk_cluster_up(n->cluster, n->known[i].id) &&
                (at == n->known_count || n->known[i].down_ns < n->known[at].down_ns))
                at = i;
        if (at == n->known_count) return;
        forget(n, at);
    }
}

static bool may_be_outdated(const cnk_nodes *n) { return !n->confirmed || cnk_controller_observers_outdated(n); }

/* Until it knows all that is committed, a node believes whoever shows the cluster's id: what it has may be old, or nothing at all. */
static bool on_greeting(void *arg, const cnk_voter *who) {
    cnk_nodes *n = arg;
    if (!may_be_outdated(n)) return on_names(arg, who);
    make_place(n, who->node);
    return true;
}

/* There may be nodes that this one does not know yet. */
static bool on_proved(void *arg) {
    const cnk_nodes *n = arg;
    const cnk_broker_options *o = &n->broker->options;
    if (!n->confirmed) return false;
    if (o->proved) o->proved(o->hook_arg);
    return true;
}

/* What only the node's old directory had, nobody leads any more. */
static void forget_lost(const cnk_nodes *n, int32_t node) {
    const cnk_meta_image *image = first(n)->image;
    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &image->by_id[t]->partitions[i];
            const cnk_leader leader = cnk_leader_of(p->leader);
            if (p->replica_count == 1 && p->replicas[0] == node && leader.id == node && cnk_nodes_owns(n, p->stream))
                cnk_leader_set(p->leader, (cnk_leader){-1, leader.epoch});
        }
}

static size_t place_of(const cnk_nodes *n, int32_t node) {
    size_t at = 0;
    while (at < n->known_count && n->known[at].id != node) at++;
    return at;
}

static void know(cnk_nodes *n, size_t at, const cnk_voter *who) {
    if (at == n->known_count) {
        memset(&n->known[at], 0, sizeof n->known[at]);
        n->known[n->known_count].down_ns = cnk_shard_run_ns(n->shard);
        n->known[n->known_count++].id = who->node;
    }
    if (!cnk_uuid_is_zero(&n->known[at].directory) && !cnk_uuid_equal(&n->known[at].directory, &who->directory)) {
        forget_lost(n, who->node);
        n->known[at].moved.host[0] = 0;
    }
    n->known[at].directory = who->directory;
}

/* Nodes come, and get other directories. What an old image says of one that is known already is not taken. */
static void meet(cnk_nodes *n, const cnk_meta_node *node) {
    const cnk_broker_options *o = &n->broker->options;
    const size_t at = place_of(n, node->who.node);
    if (node->who.node == o->node_id || (at < n->known_count && !n->confirmed) || at == CNK_CLUSTER_NODES_MAX ||
        cnk_cluster_node_set(n->cluster, &node->who) != 0)
        return;
    know(n, at, &node->who);
    const cnk_meta_link *link = n->known[at].moved.host[0] ? &n->known[at].moved : &node->link;
    if (o->met) o->met(o->hook_arg, &(cnk_meta_node){.who = node->who, .link = *link, .own = node->own});
}

static bool is_founder(const cnk_broker_options *o, const cnk_voter *who) {
    for (size_t i = 0; i < o->nodes.count; i++)
        if (cnk_uuid_equal(&o->nodes.voter[i].directory, &who->directory)) return true;
    return false;
}

/* A node cannot register a new address before it is dialled there, so its greeting counts. True: it has moved. */
static bool note_move(cnk_nodes *n, const cnk_meta_node *says) {
    const cnk_meta_node *known = cnk_meta_node_find(first(n)->image, says->who.node);
    for (size_t i = 0; known && i < n->known_count; i++) {
        cnk_meta_link *moved = &n->known[i].moved;
        if (n->known[i].id != says->who.node) continue;
        if (moved->host[0] || cnk_meta_node_has_moved(known, &says->link)) *moved = says->link;
        return moved->host[0] != 0;
    }
    return false;
}

/* What this node has may be from before the other one came, or came back at another address. */
static void on_says(void *arg, const cnk_stranger *at) {
    cnk_nodes *n = arg;
    const cnk_broker_options *o = &n->broker->options;
    cnk_meta_node node = {.who = at->who};
    memcpy(node.link.host, at->host, sizeof node.link.host);
    node.link.wal = at->wal;
    node.link.raft = at->raft;
    const bool moved = note_move(n, &node);
    const bool believes = !n->confirmed || !on_names(n, &at->who); /* on_greeting has let it in */
    if (believes) meet(n, &node);
    if (o->met && (moved || (believes && !is_founder(o, &at->who))))
        o->met(o->hook_arg, &node);
    else if (o->met && first(n)->image->nodes == NULL) /* a new node's list may lack this founder */
        o->met(o->hook_arg, &(cnk_meta_node){.who = node.who, .own = node.link});
}

/* Nodes that have left go first, since new ones may need their places. */
static void meet_all(cnk_nodes *n) {
    const cnk_meta_nodes *nodes = first(n)->image->nodes;
    for (size_t i = n->known_count; i-- > 0;) {
        if (!has_left(n, n->known[i].id)) continue;
        if (!cnk_uuid_is_zero(&n->known[i].directory)) /* else it is a founder that had left before this start */
            cnk_shard_notice(first(n), 0, "node %d has left the cluster; stop it if it still runs",
                             (int)n->known[i].id);
        forget(n, i);
    }
    for (size_t i = 0; nodes && i < nodes->count; i++) meet(n, &nodes->at[i]);
}

/* In the same turn of the loop as the commit, so before any checkpoint has the level. */
static void note_level(const cnk_nodes *n) {
    const cnk_broker_options *o = &n->broker->options;
    const uint16_t level = first(n)->image->features[CNK_FEATURE_CLUSTER];
    cnk_cluster_level_set(n->cluster, cnk_meta_level_required(first(n)->image));
    if (level <= n->controller->level_noted) return;
    n->controller->level_noted = level;
    if (o->upgraded) o->upgraded(o->hook_arg, level);
}

/* A start knows of no commit since its checkpoint, but Raft goes by the newest configuration in the log. So an election may need
 * voters that only the head names. */
static void meet_newest(cnk_nodes *n) {
    const cnk_meta_nodes *nodes = n->confirmed ? NULL : cnk_nodes_head(n)->nodes;
    for (size_t i = 0; nodes && i < nodes->count; i++) meet(n, &nodes->at[i]);
}

void cnk_controller_begin(cnk_broker *broker) {
    if (broker->nodes == NULL) return;
    note_level(broker->nodes);
    meet_all(broker->nodes);
    meet_newest(broker->nodes);
    cnk_controller_bulletins_begin(broker);
    cnk_shard_retry_later(first(broker->nodes));
}

void cnk_controller_grown(cnk_broker *broker) {
    broker->nodes->confirmed = true;
    for (size_t i = 0; i < broker->shard_count; i++) broker->shards[i].nodes->controller->caught_up.reached = true;
    cnk_broker_accepts_clients(broker);
    cnk_controller_preferred_leader_begin(broker->nodes);
    cnk_controller_begin(broker);
}

static uint64_t on_synced(void *arg) { return cnk_wal_durable_lsn(((const cnk_nodes *)arg)->broker->wal); }

void cnk_controller_doubt(cnk_nodes *n) {
    if (n->controller->older || !atomic_load(&cnk_controller_shared(n)->older)) return;
    n->controller->older = true;
    cnk_replica_shard_unsure(n->shard->replicas);
    cnk_wal_torn_release(n->broker->wal);
    if (!cnk_nodes_is_first(n)) return;
    n->controller->doubts.older = true;
    cnk_controller_doubts_mark(n);
}

/* Any shard may hear it first. That one holds the log's mark for each shard, until all have made their replicas unsure. */
static void on_older(void *arg, int32_t node) {
    cnk_nodes *n = arg;
    if (n->controller->older) return;
    for (size_t i = 0; i < n->broker->shard_count; i++) cnk_wal_torn_hold(n->broker->wal);
    const bool known = atomic_exchange(&cnk_controller_shared(n)->older, true);
    for (size_t i = 0; known && i < n->broker->shard_count; i++) cnk_wal_torn_release(n->broker->wal);
    cnk_controller_doubt(n);
    if (known) return;
    cnk_shard_peers_changed(n);
    cnk_shard_notice(
        first(arg), CHRONIK_ECORRUPT,
        "node %d reports that this node has lost synced data: was this node started on an older copy of its data? "
        "Partitions with other replicas catch up from these",
        (int)node);
}

static bool on_vouches(void *arg) {
    const cnk_nodes *n = arg;
    return n->confirmed && cnk_controller_halt_is_whole(n);
}

static void on_lacks(void *arg) { cnk_controller_halt_begin(arg); }

/* A recovery counts by the head, since a node that has just started knows of no commit. A replacement counts once it is committed. */
static bool on_is_dismissed(void *arg, const cnk_voter *who) {
    const cnk_meta_image *image = cnk_nodes_is_first(arg) ? cnk_nodes_head(arg) : first(arg)->image;
    const cnk_meta_node *node = first(arg)->image ? cnk_meta_node_find(first(arg)->image, who->node) : NULL;
    if (node && !cnk_uuid_is_zero(&node->former) && cnk_uuid_equal(&node->former, &who->directory)) return true;
    return image && cnk_meta_is_dismissed(image, who);
}

static void on_dismissed(void *arg, int32_t node) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(
        &why, CHRONIK_EFENCED, 0,
        "node %d says that this node was replaced, or the cluster was recovered without this data directory. It "
        "cannot join again, but may have the last copy of records. Move it aside, start with an empty one, and see "
        "'chronikd cluster status'",
        (int)node);
    cnk_wal_fence(((const cnk_nodes *)arg)->broker->wal, &why);
}

static void on_twin(void *arg, int32_t node) {
    const cnk_broker *broker = ((const cnk_nodes *)arg)->broker;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(
        &why, CHRONIK_EFENCED, 0,
        "node %d says that another process already runs as node %d, on a copy of this data directory; its log has "
        "the address. A further node needs its own id and an empty data.dir",
        (int)node, (int)broker->options.node_id);
    cnk_wal_fence(broker->wal, &why);
}

static void on_resumed(void *arg) { cnk_replica_shard_writable(first(arg)->replicas); }

static void on_acknowledged(void *arg, uint64_t stream) {
    cnk_nodes *n = arg;
    if (n->controller->acknowledged) n->controller->acknowledged(n, stream);
}

static void on_notice(void *arg, int code, const char *text) { cnk_shard_notice(first(arg), code, "%s", text); }
static void on_damaged(void *arg, uint64_t stream) { cnk_shard_damage_found(((cnk_nodes *)arg)->broker, stream); }
static void on_hold(void *arg) { cnk_shard_hold(first(arg)); }
static void on_release(void *arg) { cnk_shard_release(first(arg)); }
static uint32_t on_message_bytes(void *arg) { return cnk_replica_message_bytes(first(arg)->replicas); }
static void on_asked(void *arg, const cnk_asked *asked, cnk_reader question) {
    ((cnk_nodes *)arg)->broker->hooks->serve_rpc(arg, asked, question);
}

/* ---- life ------------------------------------------------------------------------------------------------------------ */

static int controller_new(cnk_shard *shard) {
    cnk_broker *broker = shard->broker;
    const cnk_broker_options *o = &broker->options;
    cnk_controller *controller = cnk_calloc(1, sizeof *controller);
    if (controller == NULL) return CHRONIK_ENOMEM;
    cnk_nodes *n = &controller->nodes;
    n->controller = controller;
    n->broker = broker;
    n->shard = shard;
    for (size_t i = 0; i < o->nodes.count; i++)
        if (o->nodes.voter[i].node != o->node_id) {
            n->known[n->known_count].down_ns = cnk_shard_run_ns(n->shard);
            n->known[n->known_count++].id = o->nodes.voter[i].node;
        }
    cnk_list_init(&n->controller->refills);
    cnk_list_init(&n->controller->copies);
    cnk_controller_rounds_init(&n->controller->rounds);
    cnk_list_init(&n->behind.all);
    cnk_list_init(&n->damage.all);
    n->controller->register_call.done = on_registered;
    cnk_cluster_options c = {.io = broker->io,
                             .loop = shard->loop,
                             .range = {(uint8_t)shard->index, (uint8_t)broker->shard_count},
                             .first = cnk_broker_cluster(broker),
                             .clock = cnk_shard_run_clock(shard),
                             .wal = broker->wal,
                             .cluster_id = o->cluster_id,
                             .self = {o->node_id, o->directory_id},
                             .nodes = o->nodes,
                             .at = {.wal = o->self.link.wal, .raft = o->self.link.raft},
                             .hooks = {on_replica,
                                       on_unreachable,
                                       on_gone,
                                       on_silent,
                                       on_back,
                                       on_asked,
                                       on_led,
                                       on_met,
                                       on_up,
                                       on_beat,
                                       on_founding,
                                       on_greeting,
                                       on_names,
                                       on_proved,
                                       on_says,
                                       on_notice,
                                       on_damaged,
                                       on_synced,
                                       on_older,
                                       on_acknowledged,
                                       on_hold,
                                       on_release,
                                       on_message_bytes,
                                       n,
                                       on_is_dismissed,
                                       on_dismissed,
                                       on_pair_unreachable,
                                       on_pair_silent,
                                       on_changed,
                                       on_twin,
                                       on_resumed,
                                       o->release != 0 ? on_vouches : NULL,
                                       on_lacks,
                                       cnk_controller_keys_are_recorded,
                                       cnk_controller_key_is_known},
                             .has_store = o->store != NULL,
                             .starting = o->release != 0,
                             .doubts = o->release != 0 ? CNK_DOUBT_UNSURE : 0,
                             .secrets = o->secrets,
                             .proofs = o->proofs,
                             .claim = o->claim};
    memcpy(c.at.host, o->self.link.host, sizeof c.at.host);
    const int rc = cnk_cluster_new(&c, &n->cluster);
    if (rc != 0) {
        cnk_free(n->controller);
        return rc;
    }
    cnk_request_forward_offer(first(n), n->cluster);
    cnk_replica_shard_watch_nodes(shard->replicas, on_down_ns, n);
    shard->nodes = n;
    return shard->index > 0 ? cnk_controller_bulletin_new(n) : 0;
}

int cnk_controller_new(cnk_broker *broker, chronik_error *err) {
    int rc = 0;
    if (broker->options.nodes.count == 0) return 0;
    if (broker->shard_count > 1 && !broker->options.by_range)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "a host's event loops cannot be the shards of a cluster's node");
    for (size_t i = 0; rc == 0 && i < broker->shard_count; i++) rc = controller_new(&broker->shards[i]);
    broker->nodes = broker->shards[0].nodes;
    if (rc == 0) {
        cnk_controller_doubts_recall(broker->nodes);
        return 0;
    }
    cnk_controller_free(broker);
    return cnk_error(err, rc, 0, "out of memory for the cluster");
}

static void free_early(cnk_nodes *n) {
    void *leader;
    for (size_t it = 0; (leader = cnk_map_next(&n->controller->early, &it)) != NULL;) cnk_free(leader);
    cnk_map_free(&n->controller->early);
}

void cnk_controller_stop(cnk_shard *shard) {
    if (shard->nodes == NULL) return;
    cnk_list_remove(&shard->nodes->current.confirm.node);
    cnk_list_remove(&shard->nodes->controller->admission.confirm.node);
    cnk_cluster_stop(shard->nodes->cluster);
}

static void parked_free(parked *p) {
    cnk_replica_manifest_free(p->manifest);
    cnk_free(p->state);
    cnk_free(p);
}

static void controller_free(cnk_nodes *n) {
    if (n == NULL) return;
    cnk_controller_catch_up_free(n);
    cnk_controller_snapshots_free(n);
    cnk_controller_reassign_forget_news(n);
    cnk_shard_isr_free(n);
    cnk_shard_damages_free(n);
    cnk_cluster_free(n->cluster);
    cnk_free(n->controller->observers.feed);
    cnk_map_free(&n->controller->room.sizes.kib_by_stream);
    free_early(n);
    parked *p;
    for (size_t it = 0; (p = cnk_map_next(&n->controller->parked, &it)) != NULL;) parked_free(p);
    cnk_map_free(&n->controller->parked);
    cnk_free(n->controller->bulletin);
    n->shard->nodes = NULL;
    cnk_free(n->controller);
}

void cnk_controller_free(cnk_broker *broker) {
    for (size_t i = broker->shards_open; i-- > 0;) controller_free(broker->shards[i].nodes);
    broker->nodes = NULL;
}

/* ---- a start ---------------------------------------------------------------------------------------------------------- */

/* What a coordinator's snapshot is to it, it stays to whoever the stream belongs to. */
static int parked_snapshot(void *arg, cnk_writer *out) {
    const parked *p = arg;
    if (p->manifest) return cnk_replica_manifest_snapshot(p->manifest, out);
    cnk_write_bytes(out, p->state, p->state_len);
    return out->error;
}

static int parked_restore(void *arg, const uint8_t *state, size_t len, uint64_t applied_index) {
    parked *p = arg;
    if (cnk_replica_manifest_is(state, len))
        return cnk_replica_manifest_restore(&p->manifest, p->tier, p->stream, state, len);
    p->state = cnk_memdup(state, len);
    p->state_len = len;
    p->applied = applied_index;
    return p->state ? 0 : CHRONIK_ENOMEM;
}

static int parked_apply(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len) {
    parked *p = arg;
    (void)replica;
    return cnk_replica_manifest_apply(&p->manifest, p->tier, p->stream, index, command, len);
}

static int parked_received(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len) {
    parked *p = arg;
    (void)replica;
    return cnk_replica_manifest_received(&p->manifest, p->tier, p->stream, index, command, len);
}

/* A parked replica is never started, so nothing is appended or taken back. */
static const cnk_replica_events parked_events = {
    .snapshot = parked_snapshot, .restore = parked_restore, .apply = parked_apply, .received = parked_received};

int cnk_controller_park(cnk_broker *broker, cnk_wal_stream *stream) {
    const uint64_t id = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
    cnk_nodes *n = cnk_nodes_of(broker, id);
    chronik_error why = CHRONIK_ERROR_INIT;
    parked *p = cnk_calloc(1, sizeof *p);
    int rc = p ? cnk_map_put(&n->controller->parked, id, p) : CHRONIK_ENOMEM;
    if (rc != 0) {
        cnk_free(p);
        return rc;
    }
    p->tier = broker->options.tier;
    p->stream = id;
    rc = cnk_wal_stream_state(stream)->damaged
             ? CHRONIK_ECORRUPT
             : cnk_replica_recover(first(n)->replicas, stream, &parked_events, p, &why, &p->replica);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    cnk_replica_leave(first(n)->replicas, stream);
    if (rc == CHRONIK_ECORRUPT) cnk_shard_damage_offline(broker, stream);
    cnk_shard_notice(first(n), rc, "stream %llu is offline: %s", (unsigned long long)id,
                     why.text[0] ? why.text : "synced entries are corrupt");
    return 0;
}

bool cnk_controller_parked(const cnk_broker *broker, uint64_t stream) {
    return broker->nodes && cnk_map_get(&cnk_nodes_of(broker, stream)->controller->parked, stream) != NULL;
}

int cnk_controller_unpark(cnk_partition *partition) {
    cnk_nodes *n = partition->shard->nodes;
    parked *p = n ? cnk_map_get(&n->controller->parked, partition->stream) : NULL;
    if (p == NULL) return CHRONIK_ENOTFOUND;
    const cnk_replica_events *events = partition->shard->broker->hooks->partition_events;
    const int rc = p->state_len > 0 ? events->restore(partition, p->state, p->state_len, p->applied) : 0;
    if (rc != 0) return rc;
    if (p->replica) cnk_replica_adopt(p->replica, events, partition);
    partition->replica = p->replica;
    partition->manifest = p->manifest;
    p->manifest = NULL;
    cnk_map_remove(&n->controller->parked, partition->stream);
    parked_free(p);
    return 0;
}

/* What the metadata does not know now, though it has come so far, was deleted. What cannot be dropped now has its turn after the next start. */
static void drop_parked(cnk_nodes *n) {
    parked *p;
    for (size_t it = 0; (p = cnk_map_next(&n->controller->parked, &it)) != NULL;) {
        const uint64_t id = p->replica ? cnk_replica_stream_id(p->replica) : 0;
        if (cnk_meta_stream_left_out(first(n)->image, id)) continue;
        if (p->replica == NULL || cnk_replica_drop(p->replica) != 0) continue; /* checkpoints still ask for its state */
        p->replica = NULL;
        if (n->broker->options.dropped) n->broker->options.dropped(n->broker->options.hook_arg, id);
    }
}

/* The listener of `self` whose clients are told the same address for `other`. NULL: none. */
static const cnk_meta_listener *shared_listener(const cnk_meta_node *self, const cnk_meta_node *other) {
    for (size_t i = 0; i < self->listener_count; i++) {
        const cnk_meta_listener *l = &self->listeners[i];
        const char *host = "";
        uint16_t port = 0;
        if (cnk_meta_node_address(self, (cnk_text){l->name, strlen(l->name)}, other, &host, &port) && port == l->port &&
            strcmp(host, l->host) == 0)
            return l;
    }
    return NULL;
}

/* Only a warning: two nodes that swap their addresses share one between their restarts. */
static void warn_of_shared_address(const cnk_nodes *n) {
    const cnk_meta_nodes *all = first(n)->image->nodes;
    const cnk_broker_options *o = &n->broker->options;

    for (size_t i = 0; all && i < all->count; i++) {
        const cnk_meta_listener *l = all->at[i].who.node != o->node_id ? shared_listener(&o->self, &all->at[i]) : NULL;
        if (l == NULL) continue;

        cnk_problem_raise(o->problems, CNK_PROBLEM_ADDRESS_SHARED, "",
                          "node %d also advertises %s port %d, so clients cannot reach both nodes",
                          (int)all->at[i].who.node, l->host, (int)l->port);
        return;
    }
    cnk_problem_clear(o->problems, CNK_PROBLEM_ADDRESS_SHARED, "");
}

void cnk_controller_confirm(cnk_nodes *n) {
    const cnk_replica *meta = cnk_publisher_replica(n->broker->publisher);
    if (n->confirmed || n->current.answered == 0) return;
    /* A log that has diverged may be long enough, but it has no entry of the leader's term. */
    const bool caught_up = cnk_replica_commit_index(meta) >= n->current.index &&
                           cnk_wal_stream_state(cnk_replica_stream(meta))->last_term >= n->current.term;
    if (!caught_up || cnk_controller_upgrade_is_awaited(n) || cnk_controller_halt_await_peers(n)) return;
    if (cnk_controller_doubts_are_unmarked(n) || n->renewal.gaps != CNK_GAPS_NONE) return;
    n->confirmed = true;
    cnk_controller_keys_update(n);
    meet_all(n);
    drop_parked(n);
    cnk_controller_preferred_leader_begin(n);
    cnk_shard_peers_changed(n);
    warn_of_shared_address(n);
    cnk_publisher_look(n->broker->publisher);
}

/* ---- further shards: they go by shard 0 ------------------------------------------------------------------------------ */

/* An older image may lack the topic of a parked stream. */
static void confirm_further(cnk_nodes *n) {
    const uint64_t version = n->progress.confirmed_version;
    if (n->confirmed || version == 0 || n->shard->stopping) return;
    if (n->shard->image->version < version) return;
    n->confirmed = true;
    drop_parked(n);
    cnk_controller_preferred_leader_begin(n);
    cnk_shard_peers_changed(n);
}

void cnk_controller_roster(cnk_nodes *n, const cnk_roster *roster) {
    for (size_t i = n->known_count; i-- > 0;)
        if (!cnk_roster_has(roster, n->known[i].id)) n->known[i] = n->known[--n->known_count];
    for (size_t i = 0; i < roster->count; i++) know(n, place_of(n, roster->rows[i].who.node), &roster->rows[i].who);
    cnk_roster_apply(n->cluster, roster);
    confirm_further(n);
}

/* ---- where this node is reached ---------------------------------------------------------------------------------------- */

static void on_registered(cnk_cluster_call *call, int code, cnk_reader answer) {
    (void)answer;
    (void)code;
    CNK_CONTAINER(call, cnk_controller, register_call)->registering = false;
}

int cnk_controller_enroll(cnk_nodes *n, const cnk_meta_node *says, uint64_t *ret_index) {
    cnk_publisher *pub = n->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    const cnk_meta_node *known = cnk_meta_node_find(head, says->who.node);
    if (known == NULL || !cnk_uuid_equal(&known->who.directory, &says->who.directory)) return CHRONIK_ENOTFOUND;
    cnk_meta_node node = *known;
    cnk_meta_command command;
    cnk_meta_node_update(&node, says);
    if (cnk_meta_has_keys(head) && !cnk_uuid_is_zero(&says->key)) node.key = says->key;
    cnk_meta_command_init(&command);
    cnk_meta_command_node(&command, &node);
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, ret_index);
    cnk_meta_command_free(&command);
    return rc;
}

static bool is_registered(const cnk_nodes *n) {
    const cnk_meta_node *self = &n->broker->options.self,
                        *now = cnk_meta_node_find(first(n)->image, n->broker->options.node_id);
    if (now == NULL || !cnk_meta_node_is_current(now, self)) return false;

    return !cnk_meta_has_keys(first(n)->image) || cnk_uuid_equal(&now->key, &n->broker->options.claim.key);
}

static void enroll(cnk_nodes *n) {
    const cnk_broker_options *o = &n->broker->options;
    const int32_t leader = cnk_broker_controller(n->broker);
    if (cnk_meta_node_find(first(n)->image, o->node_id) == NULL || n->controller->registering || leader < 0) return;
    n->controller->registered = is_registered(n);
    if (n->controller->registered) return;
    cnk_meta_node self = o->self;
    self.who = (cnk_voter){o->node_id, o->directory_id};
    if (cnk_meta_has_keys(first(n)->image)) self.key = o->claim.key;
    memset(&self.link, 0, sizeof self.link); /* somebody let it in, and knows that */
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    cnk_meta_command_node(&command, &self);
    uint64_t index;
    if (leader == o->node_id)
        (void)cnk_controller_enroll(n, &self, &index);
    else
        n->controller->registering =
            cnk_cluster_ask(n->cluster, leader, CNK_ASK_NODE, &command.bytes, &n->controller->register_call) == 0;
    cnk_meta_command_free(&command);
}

/* ---- news of the metadata ---------------------------------------------------------------------------------------------- */

static void take_early(cnk_nodes *n) {
    cnk_map all = n->controller->early;
    early *e;
    if (all.count == 0) return;
    n->controller->early = (cnk_map){0};
    for (size_t it = 0; (e = cnk_map_next(&all, &it)) != NULL;) {
        on_led(n, e->stream, e->leader, &e->out_of_sync);
        cnk_free(e);
    }
    cnk_map_free(&all);
}

/* Who is to lead a new partition stands soon, when the others have it, too, and again until somebody leads. */
static bool stand(const cnk_nodes *n) {
    const cnk_shard *shard = first(n);
    bool again = false;
    for (size_t t = 0; t < shard->image->held_count; t++) {
        const cnk_meta_topic *topic = shard->image->by_id[t];
        if (cnk_meta_topic_whole(topic)) continue;
        for (int32_t i = 0; i < topic->partition_total; i++) {
            const cnk_meta_partition *mp = &topic->partitions[i];
            if (mp->state == CNK_PARTITION_ONLINE || mp->replicas[0] != n->broker->options.node_id) continue;
            const cnk_partition *p = cnk_shard_partition(shard, mp->stream);
            if (p == NULL || p->replica == NULL || cnk_replica_leader(p->replica) >= 0) continue;
            cnk_replica_stand(p->replica);
            again = true;
        }
    }
    return again;
}

static void on_stand(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, stand)->nodes;
    if (!stand(n) || first(n)->stopping) return;
    n->controller->stand_ms = cnk_backoff(n->controller->stand_ms, 1, CNK_RETRY_MS);
    cnk_shard_deadline_set_reserved(first(n), deadline, now_ns(n) + n->controller->stand_ms * UINT64_C(1000000));
}

static void stand_soon(cnk_nodes *n) {
    n->controller->stand_ms = CNK_NODES_STAND_MS;
    n->controller->stand.fire = on_stand;
    if (n->controller->stand.slot != 0) cnk_shard_deadline_clear(first(n), &n->controller->stand);
    cnk_shard_deadline_set_reserved(first(n), &n->controller->stand,
                                    now_ns(n) + n->controller->stand_ms * UINT64_C(1000000));
}

static void metadata_changed_first(cnk_nodes *n) {
    note_level(n);
    cnk_controller_keys_update(n);
    meet_all(n);
    take_early(n);
    cnk_cluster_version(n->cluster, cnk_publisher_version(n->broker->publisher));
    cnk_controller_confirm(n);
    cnk_controller_observers_feed(n);
    if (n->confirmed) warn_of_shared_address(n);
    if (n->controller->registered && !is_registered(n)) { /* what an earlier start has said is committed only now */
        n->controller->registered = false;
        cnk_shard_retry_later(first(n));
    }
    cnk_shard_peers_changed(n);
}

void cnk_controller_metadata_changed(cnk_nodes *n) {
    if (cnk_nodes_is_first(n)) {
        metadata_changed_first(n);
    } else {
        take_early(n);
        confirm_further(n);
    }
    cnk_shard_isr_image(n);
    if (!first(n)->stopping) stand_soon(n);
}

bool cnk_controller_retry(cnk_broker *broker) {
    cnk_nodes *n = broker->nodes;
    if (n == NULL) return false;
    if (n->current.answered == 0) cnk_shard_read_index_ask(n);
    cnk_controller_confirm(n);
    if (!n->confirmed) cnk_controller_upgrade_retry(n);

    char obstacle[CNK_UPGRADE_OBSTACLE_BYTES]; /* the list of problems logs it */
    if (!n->confirmed && !cnk_broker_upgrade_obstacle(broker, obstacle)) cnk_shard_read_index_tell_wait(n);
    if (!n->controller->registered && !cnk_controller_upgrade_is_awaited(n)) enroll(n);
    return !n->confirmed || !n->controller->registered;
}
