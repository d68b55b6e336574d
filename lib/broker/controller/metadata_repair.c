/* This node's replica of the metadata is replaced by a copy of the leader's state: where it is damaged, or needs entries that the leader lacks.
 *
 *     ask for the state ─► the old replica retires ─► the copy, with its vote ─► a checkpoint ─► the old stream is dropped ─► the copy starts
 *
 * The state says all there is to know, so no entries are copied. The node stays a voter throughout. Damage takes only payloads, never votes
 * or indexes, so a damaged stream still tells what this node has promised. The copy has to hold all of that.
 *
 * A start that cannot recover the replica begins with it retired. Until the copy is there, the node knows little, and parks its streams.
 *
 * fsck leaves lost entries empty. Metadata without them would delete topics, so the node avoids such gaps while another node may have the entries:
 *
 *     WAITING ── a minute with a majority up, but no leader ─► VOTING ── 20 s with leaders, but no copy ─► NONE: it goes on with the gaps
 *
 *     WAITING   the replica gets no messages. So it commits nothing, and the next start finds the gaps again
 *     VOTING    the others need its vote. It hands over if it leads, gives no snapshot, and does not confirm its metadata
 *
 * A copy ends both states. The replica counts as damaged until then, so the nodes end with the same metadata in any case.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/metadata_repair.h"
#include "broker/controller/snapshot_send.h"
#include "broker/shard/damage.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"

#define LOOK_TICKS 2u
#define WAITING_NS UINT64_C(60000000000)
#define VOTING_NS UINT64_C(20000000000)

static cnk_replica *replica_of(const cnk_nodes *n) { return cnk_publisher_replica(n->broker->publisher); }

/* ---- gaps that fsck has left ---- */

/* fsck puts a LEADER entry in the place of a lost one. A true one begins a new term. Returns the last gap's index, or 0. */
static uint64_t find_last_gap(const cnk_wal_stream *stream) {
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    uint32_t term = state->released_term;
    uint64_t gap = 0;
    cnk_wal_place place;

    for (uint64_t index = state->released_index + 1; cnk_wal_find_index(stream, index, &place) == 0; index++) {
        if (place.entry.kind == CNK_ENTRY_LEADER && place.entry.term == term) gap = index;
        term = place.entry.term;
    }
    return gap;
}

static bool has_other_voter(const cnk_nodes *n) {
    const cnk_voters *voters = &cnk_replica_config_of(replica_of(n))->new_;
    return voters->count > 1 || (voters->count == 1 && voters->voter[0].node != n->broker->options.node_id);
}

static bool is_majority_up(const cnk_nodes *n) {
    const cnk_voters *voters = &cnk_replica_config_of(replica_of(n))->new_;
    size_t up = 0;
    for (size_t i = 0; i < voters->count; i++) up += cnk_cluster_up(n->cluster, voters->voter[i].node);
    return up > voters->count / 2u;
}

static void set_gaps(cnk_nodes *n, cnk_metadata_gaps gaps) {
    n->renewal.gaps = gaps;
    n->renewal.has_seen_leader = false;
    n->renewal.gaps_ns = cnk_shard_run_ns(n->shard);
}

/* An unclean recovery may leave this node as the only voter, and then nobody has anything to give. */
static void end_wait_if_due(cnk_nodes *n) {
    const cnk_metadata_gaps gaps = n->renewal.gaps;
    if (gaps == CNK_GAPS_NONE) return;

    /* Each hand-over has a moment without a leader, so in VOTING only the first leader starts the time. */
    n->renewal.has_seen_leader |= cnk_replica_leader(replica_of(n)) >= 0;
    if (!is_majority_up(n) || (gaps == CNK_GAPS_VOTING && !n->renewal.has_seen_leader)) set_gaps(n, gaps);

    const bool is_alone = !has_other_voter(n);
    const uint64_t waited_ns = cnk_shard_run_ns(n->shard) - n->renewal.gaps_ns;
    if (!is_alone && waited_ns < (gaps == CNK_GAPS_WAITING ? WAITING_NS : VOTING_NS)) return;

    if (!is_alone && gaps == CNK_GAPS_WAITING) {
        set_gaps(n, CNK_GAPS_VOTING);
        cnk_shard_notice(n->shard, CHRONIK_ETIMEDOUT,
                         "the metadata has had no leader for a minute, so this node helps to elect one. If no running "
                         "node has the entries that fsck has lost, check topics, options, users and ACLs");
        return;
    }

    set_gaps(n, CNK_GAPS_NONE);
    n->renewal.damaged = !is_alone;
    cnk_shard_notice(n->shard, CHRONIK_ECORRUPT,
                     "no other node has given the metadata, so this node goes on without the entries that fsck has "
                     "lost. Check topics, options, users and ACLs");
}

/* A checkpoint's state may cover the gaps. The replica is replaced all the same, since it would send them to its followers. */
void cnk_controller_meta_repair_find_gaps(cnk_broker *broker) {
    cnk_nodes *n = broker->nodes;
    const uint64_t gap = find_last_gap(cnk_replica_stream(replica_of(n)));
    if (gap == 0 || !has_other_voter(n)) return;

    if (gap > cnk_replica_commit_index(replica_of(n))) set_gaps(n, CNK_GAPS_WAITING);
    cnk_shard_damage_found(broker, CNK_META_STREAM);
    cnk_shard_notice(n->shard, CHRONIK_ECORRUPT,
                     "fsck has lost entries of the metadata here: this node asks the leader for a snapshot");
}

/* ---- the copy ---- */

/* Unlike a partition's, this copy may end where the old log does: else a cluster at rest would never repair it. */
static bool prepare_replacement(const cnk_nodes *n, cnk_wal_origin *origin, const cnk_wal_stream *old) {
    return origin->last_index >= cnk_meta_image_now(cnk_publisher_meta(n->broker->publisher))->version &&
           (cnk_replica_origin_prepare(origin, old) || cnk_wal_stream_state(old)->last_index == origin->last_index);
}

static void on_state(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_nodes *n = CNK_CONTAINER(call, cnk_nodes, renewal.call);
    cnk_publisher *pub = n->broker->publisher;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_wal_origin origin;
    uint32_t term;
    n->renewal.asks = false;
    if (code != 0 || cnk_nodes_shard(n)->stopping || cnk_controller_snapshot_origin_read(&answer, &term, &origin) != 0)
        return;
    origin.first_index = origin.last_index + 1;
    set_gaps(n, n->renewal.gaps); /* there is a leader, so the wait begins anew */
    cnk_wal_stream *old = n->renewal.retired ? n->renewal.retired : cnk_replica_stream(replica_of(n));
    if (!prepare_replacement(n, &origin, old) || (n->renewal.retired == NULL && cnk_publisher_retire(pub) != 0)) return;
    n->renewal.retired = old;
    set_gaps(n, CNK_GAPS_NONE);
    const int rc = cnk_publisher_copy(pub, &origin, answer.p, cnk_reader_left(&answer), &why);
    n->renewal.copied = rc == 0;
    if (rc == 0 || rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC || rc == CHRONIK_EFENCED || rc == n->renewal.told)
        return;
    n->renewal.told = rc;
    cnk_shard_notice(cnk_nodes_shard(n), rc, "a snapshot of the metadata cannot be used: %s",
                     why.text[0] ? why.text : chronik_strerror(rc));
}

/* Without a replica, or with one from before the leader came, this node cannot name the leader. So all are asked in turn. */
static int32_t whom_to_ask(cnk_nodes *n) {
    const int32_t leader = n->renewal.from >= 0 ? n->renewal.from : cnk_broker_controller(n->broker);
    n->renewal.from = -1;
    if (leader >= 0) return leader;
    int32_t others[CNK_CLUSTER_NODES_MAX];
    const size_t count = cnk_cluster_others(n->cluster, others);
    return count > 0 ? others[n->renewal.turn++ % count] : -1;
}

static void ask(cnk_nodes *n) {
    n->renewal.call.done = on_state;
    n->renewal.asks = cnk_shard_rpc_state(n, whom_to_ask(n), CNK_META_STREAM, &n->renewal.call) == 0;
}

static void start(cnk_nodes *n) {
    if (n->renewal.retired && cnk_replica_succeed(replica_of(n), n->renewal.retired) != 0) return;
    n->renewal.retired = NULL;
    if (cnk_replica_start(replica_of(n), cnk_shard_epoch_floor(n->broker), NULL) != 0) return;
    if (n->renewal.damaged)
        cnk_shard_notice(cnk_nodes_shard(n), 0, "the metadata is repaired: it was copied from another node");
    n->damage.repaired += n->renewal.damaged;
    n->renewal.copied = n->renewal.damaged = false;
    n->renewal.told = 0;
}

static bool is_wanted(const cnk_nodes *n) { return n->renewal.damaged || n->renewal.retired || n->renewal.from >= 0; }

static void on_due(cnk_deadline *deadline) {
    cnk_nodes *n = CNK_CONTAINER(deadline, cnk_nodes, renewal.due);
    const bool leads = cnk_replica_leads(replica_of(n));
    if (cnk_nodes_shard(n)->stopping || cnk_nodes_shard(n)->fenced) return;
    end_wait_if_due(n);
    if (n->renewal.copied) {
        start(n);
    } else if (n->renewal.asks) {
        n->renewal.asks = !cnk_cluster_answer_is_lost(&n->renewal.call);
        if (!n->renewal.asks) cnk_list_remove(&n->renewal.call.node);
    } else if (leads) {
        n->renewal.from = -1;
        if (n->renewal.damaged) (void)cnk_shard_peers_step_back(n, replica_of(n), n->renewal.turn++);
    } else if (is_wanted(n)) {
        ask(n);
    }
    if (is_wanted(n) || n->renewal.copied || n->renewal.asks)
        cnk_shard_meta_repair_after(n, leads ? CNK_NODES_MEMBERS_TICKS : LOOK_TICKS);
}

void cnk_controller_meta_repair_asked(cnk_nodes *n, int32_t from, uint64_t has) {
    if (n->renewal.due.slot != 0 || cnk_replica_commit_index(replica_of(n)) > has) return;
    n->renewal.from = from;
    cnk_shard_meta_repair_after(n, 0);
}

void cnk_controller_meta_repair_begin(cnk_broker *broker, cnk_wal_stream *damaged) {
    cnk_replica_leave(broker->shards[0].replicas, damaged);
    cnk_publisher_vacate(broker->publisher);
    broker->nodes->renewal.retired = damaged;
    cnk_shard_damage_found(broker, CNK_META_STREAM);
    cnk_shard_notice(&broker->shards[0], CHRONIK_ECORRUPT,
                     "the metadata is damaged here: this node waits for a snapshot from the leader. If no other node "
                     "has the metadata, see chronikd fsck");
}

void cnk_controller_meta_repair_open(cnk_broker *broker) {
    broker->nodes->renewal.due.fire = on_due;
    broker->nodes->renewal.from = -1;
}
