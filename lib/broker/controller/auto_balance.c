/* Only a node knows the sizes of its replicas, so each looks for itself, once in cluster.balance.interval.ms.
 *
 *     a node offers its largest replicas that have a better place ─► the metadata's leader checks each again, and records the moves
 *     ─► reassignment.c carries them out
 *
 * Free space is measured late, and comes back late. So a node offers only at the second look in a row that finds nothing moving.
 * Nodes that share one disk are equally full, so they give nothing for size.
 *
 * Moves cannot go in circles: one for racks spreads the partition further, and one for size leaves the taker emptier than the giver.
 *
 * An offer: u8 1 if the node sheds · for each replica, the largest first: u64 stream · u64 bytes
 *
 * Owner: shard 0's thread. */
#include "broker/controller/auto_balance.h"

#include "broker/admin/placement.h"
#include "broker/controller/controller.h"
#include "broker/shard/features.h"
#include "broker/shard/rpc_client.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/roles.h"

#define SHED_FILL 0.85            /* a fuller node begins to shed replicas */
#define SHED_GAP 0.15             /* to nodes that are so much emptier, until there is none */
#define REST_MS INT64_C(86400000) /* between two moves of a partition for size */
enum { OFFER_MAX = 32, ROW_BYTES = 16 };

typedef struct plan {
    const cnk_nodes *nodes;
    cnk_placer placer; /* as after the moves so far */
    cnk_placer_node *giver;
    bool sheds, racks; /* racks: every node has one */
} plan;

typedef struct offer {
    size_t count;
    struct offered {
        uint64_t stream, bytes;
    } at[OFFER_MAX + 1];
} offer;

/* ---- the better place ---- */

/* No node comes or goes, and no partition moves. */
static bool is_calm(const cnk_meta_image *image) {
    if (image->nodes == NULL) return false;
    for (size_t i = 0; i < image->nodes->count; i++)
        if (image->nodes->at[i].flags != 0) return false;
    for (size_t t = 0; t < image->held_count; t++)
        for (size_t m = 0; m < image->by_id[t]->move_count; m++)
            if (image->by_id[t]->moves[m].previous.count > 0) return false;
    return true;
}

/* False: the giver's role has no partitions. */
static bool plan_begin(plan *p, const cnk_nodes *n, const cnk_meta_image *image, int32_t giver, bool sheds) {
    *p = (plan){.nodes = n, .placer = cnk_admin_placer_of(n->broker, image), .sheds = sheds, .racks = true};
    p->giver = cnk_admin_placer_find(&p->placer, giver);
    for (size_t i = 0; i < p->placer.count; i++) p->racks &= p->placer.node[i].rack != 0;
    return p->giver != NULL;
}

static bool has_replica(const cnk_meta_partition *mp, int32_t node) {
    for (unsigned r = 0; r < mp->replica_count; r++)
        if (mp->replicas[r] == node) return true;
    return false;
}

/* The giver's own replica may lag, since its disk may be full. */
static bool may_move(const plan *p, const cnk_meta_topic *topic, const cnk_meta_move *move) {
    const cnk_meta_partition *mp = &topic->partitions[move->partition];
    if (mp->state != CNK_PARTITION_ONLINE || cnk_meta_is_machine(topic) || !has_replica(mp, p->giver->id)) return false;
    if (move->pinned) return false;
    for (unsigned r = 0; r < mp->replica_count; r++)
        if (mp->replicas[r] != p->giver->id && !cnk_broker_in_sync(p->nodes->broker, mp, mp->replicas[r])) return false;
    return cnk_broker_node_up(p->nodes->broker, cnk_leader_of(mp->leader).id);
}

/* The partition's replicas in the node's rack, without the giver's. */
static unsigned rack_mates(plan *p, const cnk_meta_partition *mp, const cnk_placer_node *node) {
    unsigned count = 0;
    for (unsigned r = 0; r < mp->replica_count && node->rack != 0; r++) {
        const cnk_placer_node *other = cnk_admin_placer_find(&p->placer, mp->replicas[r]);
        count += other && other != p->giver && other->rack == node->rack;
    }
    return count;
}

static double fill_with(const cnk_placer_node *node, double bytes) {
    return node->disk.bytes > 0 ? node->disk.fill + bytes / (double)node->disk.bytes : 0;
}

static bool evens_out(const cnk_placer_node *from, const cnk_placer_node *to, double bytes) {
    return bytes > 0 && to->disk.bytes > 0 && from->disk.fill - to->disk.fill >= SHED_GAP &&
           fill_with(to, bytes) <= SHED_FILL && fill_with(to, bytes) <= fill_with(from, -bytes);
}

/* A node in a free rack with the fewest replicas, else the emptiest node. NULL: the replica stays. */
static cnk_placer_node *taker_of(plan *p, const cnk_meta_topic *topic, int32_t number, uint64_t bytes) {
    const cnk_meta_partition *mp = &topic->partitions[number];
    const cnk_meta_move move = cnk_meta_move_begin(topic, number);
    const unsigned before = rack_mates(p, mp, p->giver);
    const bool for_racks = p->racks && before > 0;
    const bool for_size = p->sheds && move.balanced_ms <= cnk_shard_wall_ms(p->nodes->shard) - REST_MS;
    cnk_placer_node *apart = NULL, *emptiest = NULL;
    if (!(for_racks || for_size) || !may_move(p, topic, &move)) return NULL;
    for (cnk_placer_node *to = p->placer.node; to < p->placer.node + p->placer.count; to++) {
        if (has_replica(mp, to->id) || !cnk_shard_peers_well(p->nodes, to->id)) continue;
        const unsigned after = rack_mates(p, mp, to);
        if (for_racks && after == 0 && fill_with(to, (double)bytes) <= CNK_PLACE_FILL_MAX &&
            (apart == NULL || to->replicas < apart->replicas))
            apart = to;
        if (for_size && after <= before && evens_out(p->giver, to, (double)bytes) &&
            (emptiest == NULL || to->disk.fill < emptiest->disk.fill))
            emptiest = to;
    }
    return apart ? apart : emptiest;
}

/* ---- the metadata's leader ---- */

static bool add_move(plan *p, uint64_t stream, uint64_t bytes, cnk_meta_command *command) {
    int32_t number = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(cnk_nodes_head(p->nodes), stream, &number);
    cnk_placer_node *taker = topic ? taker_of(p, topic, number, bytes) : NULL;
    if (taker == NULL) return false;
    cnk_meta_move move = cnk_meta_move_begin(topic, number);
    cnk_meta_list to = cnk_meta_replicas_of(&topic->partitions[number]);
    move.previous = to;
    move.balanced_ms = cnk_shard_wall_ms(p->nodes->shard);
    for (unsigned r = 0; r < to.count; r++)
        if (to.node[r] == p->giver->id) to.node[r] = taker->id;
    cnk_meta_command_target(command, &topic->id, &to, &move);
    p->giver->disk.fill = fill_with(p->giver, -(double)bytes);
    taker->disk.fill = fill_with(taker, (double)bytes);
    taker->replicas++;
    return true;
}

static void take_offer(const cnk_nodes *n, int32_t giver, cnk_reader r) {
    cnk_publisher *pub = n->broker->publisher;
    cnk_meta_command command;
    uint64_t index;
    size_t moves = 0;
    plan p;
    if (cnk_replica_role_of(cnk_publisher_replica(pub)) != CNK_ROLE_LEADER || !is_calm(cnk_nodes_head(n)) ||
        !plan_begin(&p, n, cnk_nodes_head(n), giver, cnk_read_u8(&r) != 0))
        return;
    const double percent = p.giver->disk.fill * 100;
    cnk_meta_command_init(&command);
    cnk_shard_feature_add_members(n->broker, &command);
    while (cnk_reader_left(&r) >= ROW_BYTES) {
        const uint64_t stream = cnk_read_le64(&r), bytes = cnk_read_le64(&r);
        moves += add_move(&p, stream, bytes, &command);
    }
    const bool proposed =
        moves > 0 && cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index) == 0;
    cnk_meta_command_free(&command);
    if (proposed && p.sheds)
        cnk_shard_notice(n->shard, 0, "replicas that leave node %d, since its disk is %.0f %% full: %zu", (int)giver,
                         percent, moves);
    else if (proposed)
        cnk_shard_notice(n->shard, 0, "replicas that leave node %d for a free rack: %zu", (int)giver, moves);
}

int cnk_controller_auto_balance_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const size_t len = cnk_reader_left(&question);
    if (len % ROW_BYTES != 1 || len / ROW_BYTES > OFFER_MAX) return CHRONIK_EPROTO;
    take_offer(n, asked->from, question);
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

/* ---- every node ---- */

static void keep_largest(offer *o, struct offered replica) {
    size_t at = o->count;
    for (; at > 0 && o->at[at - 1].bytes < replica.bytes; at--) o->at[at] = o->at[at - 1];
    o->at[at] = replica;
    o->count += o->count < OFFER_MAX;
}

/* True: a replica here shares its rack with another one. */
static bool collect(plan *p, const cnk_meta_topic *topic, offer *o) {
    cnk_tier *tier = p->nodes->broker->options.tier;
    bool any = false;
    for (int32_t i = 0; i < topic->partition_total; i++) {
        const cnk_meta_partition *mp = &topic->partitions[i];
        if (!has_replica(mp, p->giver->id)) continue;
        const bool shares = rack_mates(p, mp, p->giver) > 0;
        any |= shares;
        if (!shares && !p->sheds) continue;
        const uint64_t bytes = tier ? cnk_tier_kept_of(tier, mp->stream).bytes : 0;
        if (taker_of(p, topic, i, bytes)) keep_largest(o, (struct offered){mp->stream, bytes});
    }
    return any;
}

/* Unless it is heard, a later look offers again. */
static void send_offer(const plan *p, const offer *o) {
    const int32_t leader = cnk_broker_controller(p->nodes->broker);
    uint8_t bytes[1 + OFFER_MAX * ROW_BYTES];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, p->sheds);
    for (size_t i = 0; i < o->count; i++) {
        cnk_write_le64(&w, o->at[i].stream);
        cnk_write_le64(&w, o->at[i].bytes);
    }
    if (leader == p->giver->id)
        take_offer(p->nodes, leader, cnk_reader_of(w.data, w.len));
    else
        cnk_shard_rpc_notify(p->nodes, leader, CNK_ASK_OFFER, &w);
}

static void make_offer(const cnk_nodes *n, cnk_auto_balance *state) {
    const cnk_meta_image *image = n->shard->image;
    offer o = {.count = 0};
    bool shares = false;
    plan p;
    if (!plan_begin(&p, n, image, n->broker->options.node_id, state->sheds)) return;
    for (size_t t = 0; t < image->held_count; t++) shares |= collect(&p, image->by_id[t], &o);
    if (!shares) state->spread_version = image->version;
    if (o.count > 0)
        send_offer(&p, &o);
    else
        state->sheds = false;
}

void cnk_controller_auto_balance_round(cnk_nodes *n) {
    const cnk_broker_options *o = &n->broker->options;
    const cnk_meta_image *image = n->shard->image;
    cnk_auto_balance *state = &n->controller->auto_balance;
    if (o->balance_ms == 0 || cnk_shard_now_ns(n->shard) < state->due_ns) return;
    state->due_ns = cnk_shard_now_ns(n->shard) + (uint64_t)o->balance_ms * 1000000u;
    const double fill = cnk_admin_place_disk(n->broker, o->node_id).fill;
    const bool shed = state->sheds;
    state->sheds = (shed || fill > SHED_FILL) && fill - cnk_admin_place_least_fill(n->broker, image) >= SHED_GAP;
    const bool due = (state->sheds || (o->self.rack[0] && state->spread_version != image->version)) && is_calm(image);
    const bool offers = due && state->armed && state->sheds == shed;
    state->armed = due && !offers;
    if (offers) make_offer(n, state);
}
