/* A partition whose only replica has lost records would give their offsets to new ones. So it halts until the operator has decided.
 *
 *     NONE ── another node, the log or the mark tells of the loss ───► HALTED ── cluster recover --accept-loss ──► ACCEPTED
 *                                                                        │ no partition is halted                     │ all have leapt
 *                                                                        └──────────────► ENDED ◄─────────────────────┘
 *
 * A repair that may cut off a partition's end leaves the mark, with the operator's consent in it.
 *
 * Invariants
 *  - A halted replica appends nothing and begins no term. So the right directory can come back, and nothing is lost by that.
 *  - The node stays the partition's leader in Metadata, so that clients come and are told the cause.
 *  - No partition leaps before the transactional producers are fenced, since their open transactions may have lost records.
 *    The same change of the metadata gives the recovery its number (log/leap.c).
 *  - A replica that was lost as a whole leaps too, even if it is made anew only after the consent.
 *  - So does one that has lost the end of its move to this node, and no longer knows that it is the only voter.
 *  - The mark (doubts.c) goes only in ENDED, when the batches that leave the lost offsets out are durable.
 *  - The node makes no backup until ENDED, since the last one may have the lost records (housekeeping/backup.c).
 *  - The node vouches for its log only in NONE and ENDED. Until then the others compare each start with the last whole directory.
 *
 * Owner: each shard's thread for its replicas. Only shard 0 changes the state. */
#include "broker/controller/halt.h"

#include "broker/controller/controller.h"
#include "broker/controller/doubts.h"
#include "broker/controller/op_unclean.h"
#include "broker/controller/state.h"
#include "broker/request/link_events.h"
#include "platform/base/assert.h"
#include "replication/meta/machine_topic.h"

static cnk_halt_state state_of(const cnk_nodes *n) { return atomic_load(&cnk_controller_shared(n)->halt); }

static cnk_producer_fence *fence_of(const cnk_nodes *n) { return &n->broker->nodes->controller->halt.fence; }

static void move_to(cnk_nodes *n, cnk_halt_state state) {
    static const unsigned from[] = {
        [CNK_HALT_HALTED] = 1u << CNK_HALT_NONE,
        [CNK_HALT_ACCEPTED] = 1u << CNK_HALT_HALTED | 1u << CNK_HALT_ACCEPTED,
        [CNK_HALT_ENDED] = ~(1u << CNK_HALT_NONE),
    };
    CNK_ASSERT(from[state] >> state_of(n) & 1);
    atomic_store(&cnk_controller_shared(n)->halt, state);
    atomic_store(&n->lacks_data, state != CNK_HALT_ENDED);
    cnk_controller_doubts_mark(n);
    cnk_shard_peers_changed(n);
}

static bool is_only_here(const cnk_nodes *n, const cnk_meta_partition *mp) {
    return mp->replica_count == 1 && mp->replicas[0] == n->broker->options.node_id;
}

/* The partition has got other replicas since the copy was made. */
static bool is_led_elsewhere(const cnk_partition *p) {
    const int32_t leader = cnk_leader_of(p->leader).id;
    return leader >= 0 && leader != p->shard->broker->options.node_id;
}

/* A new partition goes online when it has a leader, so it must not seem to have one. */
static bool is_online(const cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    return topic && topic->partitions[p->number].state == CNK_PARTITION_ONLINE;
}

/* The log may have lost the configuration that ended a move, and would wait for the former voters for ever. The confirmed metadata
 * still knows of that end. Without consent, such a replica is left to `cluster recover`. */
static bool has_moved_here(const cnk_partition *p) {
    const cnk_nodes *n = p->shard->nodes;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    if (topic == NULL || !n->confirmed || !atomic_load(&n->broker->nodes->accepts_loss)) return false;

    const cnk_meta_move *move = cnk_meta_move_of(topic, p->number);
    return move && move->previous.count == 0 && is_only_here(n, &topic->partitions[p->number]);
}

static void halt(cnk_partition *p) {
    if (is_led_elsewhere(p)) return;
    if (!cnk_replica_is_halted(p->replica)) {
        if (!cnk_replica_halt(p->replica, has_moved_here(p))) return;
        p->shard->nodes->halted++;
    }
    if (cnk_leader_of(p->leader).id >= 0 || !is_online(p)) return;
    const int32_t term = (int32_t)cnk_wal_stream_state(cnk_replica_stream(p->replica))->term;
    cnk_leader_set(p->leader, (cnk_leader){p->shard->broker->options.node_id, term});
    cnk_shard_peers_lead(p->shard, p->stream, term);
    cnk_publisher_tell_up(p);
}

/* Clients may know later terms than this directory does. */
static int leap(cnk_partition *p, const cnk_meta_topic *topic, uint32_t floor) {
    const cnk_wal_state *state = cnk_wal_stream_state(cnk_replica_stream(p->replica));
    const int64_t end = state->next_offset;
    const uint32_t own = (state->term > floor ? state->term : floor) + CNK_LOG_RECOVERY_TERMS;
    const uint32_t numbered = fence_of(p->shard->nodes)->epoch_floor;
    const cnk_log_recovery recovery = {own > numbered ? own : numbered, p->shard->broker->options.recoveries};

    const bool leaves_gaps = cnk_meta_offsets_are_public(topic, p->number) && !cnk_request_link_refetches(p, topic);
    const int rc = cnk_replica_leap(p->replica, recovery, leaves_gaps);
    if (rc != 0) return rc;

    p->shard->nodes->controller->halt.leapt_rows = cnk_wal_port_appended(cnk_shard_port(p->shard));
    cnk_shard_notice(p->shard, CHRONIK_ENOTENOUGHREPLICAS,
                     "recovery: partition %d of topic %s gives up any records from offset %lld on", (int)p->number,
                     topic->name, (long long)end);
    return 0;
}

/* After a failure the next look tries again. */
static void resume(cnk_partition *p, const cnk_meta_topic *topic, bool leaps) {
    const uint32_t common = cnk_shard_epoch_floor(p->shard->broker);
    const uint32_t floor = common > p->epoch_floor ? common : p->epoch_floor;
    const bool follows = is_led_elsewhere(p);
    if (leaps && is_online(p) && !follows && leap(p, topic, floor) != 0) return;
    (void)cnk_replica_resume(p->replica, floor, follows);
}

bool cnk_controller_halt_covers_missing(const cnk_nodes *n, const cnk_partition *p) {
    if (p->replica || p->life == CNK_LIFE_DROPPING || state_of(n) != CNK_HALT_HALTED) return false;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(n->shard->image, &p->topic_id);
    return topic && is_only_here(n, &topic->partitions[p->number]);
}

/* Returns true if the partition waits for the operator, or for its leap. */
static bool tend(cnk_nodes *n, cnk_partition *p, cnk_halt_state state) {
    const cnk_meta_topic *topic =
        p->life == CNK_LIFE_DROPPING ? NULL : cnk_meta_topic_any_by_id(n->shard->image, &p->topic_id);
    if (topic == NULL) return false;

    const bool halts = state == CNK_HALT_HALTED || (state == CNK_HALT_ACCEPTED && !n->controller->halt.swept);
    if (p->replica == NULL) {
        if (halts) p->controller->was_lost = is_only_here(n, &topic->partitions[p->number]) && cnk_shard_bootstraps(p);
        return cnk_controller_halt_covers_missing(n, p) ||
               (p->controller->was_lost && cnk_list_linked(&p->starting_node));
    }

    if (halts) halt(p);
    const bool waits = state == CNK_HALT_HALTED || (state == CNK_HALT_ACCEPTED && !atomic_load(&fence_of(n)->done));
    if (cnk_replica_is_halted(p->replica) && n->confirmed && (!waits || is_led_elsewhere(p)))
        resume(p, topic, state == CNK_HALT_ACCEPTED);
    return cnk_replica_is_halted(p->replica);
}

static void tell_or_end(cnk_nodes *n, cnk_halt_state state) {
    bool settled = true;
    for (size_t i = 0; i < n->broker->shard_count; i++)
        settled &= atomic_load(&n->broker->shards[i].nodes->controller->halt.settled);

    const bool needs_consent = state == CNK_HALT_HALTED && n->confirmed && cnk_controller_halt_count(n) > 0;
    if (settled) {
        if (state == CNK_HALT_ACCEPTED) cnk_shard_notice(n->shard, CHRONIK_ENOTENOUGHREPLICAS, CNK_OFFSET_GAP_ADVICE);
        move_to(n, CNK_HALT_ENDED);
    } else if (needs_consent && atomic_load(&n->accepts_loss)) {
        move_to(n, CNK_HALT_ACCEPTED);
    } else if (needs_consent && !n->controller->halt.told) {
        n->controller->halt.told = true;
        cnk_shard_notice(n->shard, CHRONIK_ECORRUPT,
                         "partitions whose only replica is here are halted, since this data directory lacks synced "
                         "data. Start this node on the right directory. If that is gone, this gives up their newest "
                         "records for ever: chronikd cluster recover --accept-loss");
    }
}

void cnk_controller_halt_look(cnk_nodes *n) {
    const cnk_halt_state state = state_of(n);
    cnk_controller *c = n->controller;
    uint64_t halted = 0;
    cnk_partition *p;
    if (state == CNK_HALT_NONE || (state == CNK_HALT_ENDED && n->halted == 0) || n->shard->stopping) return;
    if (state == CNK_HALT_ACCEPTED && cnk_nodes_is_first(n)) cnk_producer_fence_try(n->broker, fence_of(n));
    for (size_t it = 0; (p = cnk_map_next(&n->shard->partitions, &it)) != NULL;) halted += tend(n, p, state);
    n->halted = halted;
    c->halt.swept = n->confirmed;
    atomic_store(&c->halt.settled,
                 n->confirmed && halted == 0 && cnk_wal_port_durable(cnk_shard_port(n->shard)) >= c->halt.leapt_rows);
    if (cnk_nodes_is_first(n) && state != CNK_HALT_ENDED) tell_or_end(n, state);
}

void cnk_controller_halt_begin(cnk_nodes *n) {
    if (n->broker->options.release == 0 || state_of(n) != CNK_HALT_NONE) return;
    move_to(n, CNK_HALT_HALTED);
    cnk_controller_halt_look(n);
}

void cnk_controller_halt_if_due(cnk_partition *p) {
    const cnk_halt_state state = p->shard->nodes ? state_of(p->shard->nodes) : CNK_HALT_NONE;
    if (state == CNK_HALT_HALTED || (state == CNK_HALT_ACCEPTED && p->controller->was_lost)) halt(p);
}

static bool has_only_replicas(const cnk_nodes *n) {
    const cnk_meta_image *image = n->shard->image;
    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++)
            if (is_only_here(n, &image->by_id[t]->partitions[i])) return true;
    return false;
}

/* The majority that has confirmed the metadata may have restarted, and know nothing of this node's last life. */
bool cnk_controller_halt_await_peers(cnk_nodes *n) {
    uint64_t *until_ns = &n->controller->halt.wait_ns;
    if (n->broker->options.release == 0 || cnk_cluster_all_compared(n->cluster) || !has_only_replicas(n)) return false;
    if (*until_ns == 0) *until_ns = cnk_shard_run_ns(n->shard) + CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000);
    return cnk_shard_run_ns(n->shard) < *until_ns;
}

bool cnk_controller_halt_is_whole(const cnk_nodes *n) {
    const cnk_halt_state state = state_of(n);
    return state == CNK_HALT_NONE || state == CNK_HALT_ENDED;
}

uint64_t cnk_controller_halt_count(const cnk_nodes *n) {
    uint64_t count = n->halted;
    for (size_t i = 1; i < n->broker->shard_count; i++) count += n->broker->shards[i].nodes->report.stats.halted;
    return count;
}

int cnk_broker_accept_loss(cnk_broker *broker) {
    cnk_nodes *n = broker->nodes;
    if (n == NULL || cnk_controller_halt_is_whole(n)) return CHRONIK_ENOTFOUND;
    if (!n->confirmed) return CHRONIK_EAGAIN;

    atomic_store(&n->accepts_loss, true); /* producers retry until the recovery has its number */
    move_to(n, CNK_HALT_ACCEPTED);
    cnk_controller_halt_look(n);
    return 0;
}
