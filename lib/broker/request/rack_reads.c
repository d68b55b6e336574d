/* The leader names a follower, and the follower decides for itself whether it still may serve (K13, K14).
 *
 * Only the leader looks at replica.selector.class. So nodes that differ in it send no reader in a circle.
 *
 * Owner: the partition's shard. */
#include "broker/request/rack_reads.h"

#include "broker/request/state.h"
#include "broker/shard/damage.h"
#include "broker/shard/peers.h"
#include "broker/shard/route.h"
#include "replication/meta/addresses.h"

#define READ_LATELY_NS UINT64_C(1000000000)

static const cnk_meta_partition *meta_of(const cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    return topic && p->number < topic->partition_total ? &topic->partitions[p->number] : NULL;
}

static bool is_in_sync(const cnk_partition *p, const cnk_meta_partition *mp, int32_t node) {
    return cnk_shard_peers_among(p->shard->nodes, &cnk_replica_config_of(p->replica)->new_, node) &&
           cnk_shard_peers_may_lead(p->shard->nodes, node) && cnk_shard_in_sync(p->shard, mp, node);
}

/* ---- the leader ---- */

/* Has the member synced all records before the offset? */
static bool reaches(const cnk_replica *r, const cnk_voter *who, int64_t offset) {
    uint64_t has;
    cnk_wal_place next;
    if (cnk_replica_match(r, cnk_replica_member(who), &has) != 0) return false;
    return has >= cnk_replica_commit_index(r) ||
           (cnk_wal_find_index(cnk_replica_stream(r), has + 1, &next) == 0 && next.entry.base_offset >= offset);
}

static bool has_listener(const cnk_shard *shard, const cnk_meta_node *node, cnk_text listener) {
    const char *host;
    uint16_t port;
    return cnk_meta_node_address(cnk_meta_node_find(shard->image, shard->broker->options.node_id), listener, node,
                                 &host, &port);
}

static uint64_t bit_of(int32_t node) { return UINT64_C(1) << (uint32_t)node % 64; }

static uint64_t named(const cnk_partition *p) {
    return p->request->rack_reads.named_term == cnk_replica_term(p->replica) ? p->request->rack_reads.named : 0;
}

static int32_t name(cnk_partition *p, int32_t node) {
    p->request->rack_reads.named = named(p) | bit_of(node);
    p->request->rack_reads.named_term = cnk_replica_term(p->replica);
    return node;
}

bool cnk_request_rack_strands(const cnk_partition *p, const cnk_meta_partition *mp) {
    for (unsigned i = 0; named(p) != 0 && i < mp->replica_count; i++)
        if ((named(p) & bit_of(mp->replicas[i])) && !cnk_cluster_up(p->shard->nodes->cluster, mp->replicas[i]))
            return true;
    return false;
}

int32_t cnk_request_rack_choose(cnk_partition *p, const char *rack, cnk_text listener, int64_t offset) {
    const cnk_shard *shard = p->shard;
    const cnk_broker_options *o = &shard->broker->options;
    if (!o->rack_reads || shard->nodes == NULL || strcmp(rack, o->self.rack) == 0) return -1;
    if (cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER ||
        offset > cnk_log_high_watermark(cnk_replica_log(p->replica)))
        return -1;
    const cnk_meta_partition *mp = meta_of(p);
    for (unsigned i = 0; mp && i < mp->replica_count; i++) {
        const int32_t id = mp->replicas[i];
        const cnk_meta_node *node = cnk_meta_node_find(shard->image, id);
        if (node && id != o->node_id && strcmp(node->rack, rack) == 0 && is_in_sync(p, mp, id) &&
            !cnk_shard_damage_is_shunned(p, id) && reaches(p->replica, &node->who, offset) &&
            has_listener(shard, node, listener))
            return name(p, id);
    }
    return -1;
}

/* ---- a follower ---- */

static bool may_serve(const cnk_partition *p) {
    const cnk_meta_partition *mp = meta_of(p);
    if (mp == NULL || cnk_replica_role_of(p->replica) != CNK_ROLE_FOLLOWER || !cnk_shard_has(p->shard, mp))
        return false;
    const int32_t leader = cnk_replica_leader(p->replica);
    return leader >= 0 && leader == cnk_shard_route_leader(p).id && !cnk_replica_is_deserted(p->replica) &&
           !p->damaged && p->life != CNK_LIFE_RENEWING && is_in_sync(p, mp, p->shard->broker->options.node_id);
}

int cnk_request_rack_admit(cnk_partition *p, const char *rack, int32_t leader_epoch, int64_t offset) {
    const cnk_broker *broker = p->shard->broker;
    if (p->shard->nodes == NULL || strcmp(rack, broker->options.self.rack) != 0 || !may_serve(p))
        return CHRONIK_ENOTLEADER;
    const int32_t epoch = cnk_shard_route_leader(p).epoch;
    if (leader_epoch != -1 && leader_epoch != epoch)
        return leader_epoch < epoch ? CHRONIK_EFENCEDEPOCH : CHRONIK_EUNKNOWNEPOCH;
    const cnk_log *log = cnk_replica_log(p->replica);
    if (offset < cnk_log_start(log) || offset > cnk_log_end(log)) return CHRONIK_ENOTLEADER;
    p->request->rack_reads.serving = true;
    cnk_request_follower_read(p);
    return 0;
}

/* franz-go stays at a follower after any error, until it is named another node. A reader that knows the leader's epoch has not
 * come by mistake. */
void cnk_request_rack_send_back(const cnk_shard *home, cnk_fetch_part *part) {
    int32_t number = 0;
    if (part->error != CHRONIK_ENOTLEADER && part->error != CHRONIK_ESTORAGE && part->error != CHRONIK_ESHUTDOWN)
        return;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_stream(home->image, part->route.stream, &number);
    if (topic == NULL) return;
    const cnk_leader leader = cnk_leader_of(topic->partitions[number].leader);
    part->redirected =
        leader.id >= 0 && leader.id != home->broker->options.node_id && leader.epoch == part->leader_epoch;
    part->read_replica = leader.id;
}

bool cnk_request_rack_expire(cnk_partition *p) {
    if (!p->request->rack_reads.serving || p->replica == NULL) return false;
    p->request->rack_reads.serving = !cnk_replica_leads(p->replica) && cnk_request_follower_has_readers(p);
    return p->request->rack_reads.serving && !may_serve(p);
}

void cnk_request_follower_read(cnk_partition *p) { p->request->rack_reads.read_ns = cnk_shard_now_ns(p->shard); }

bool cnk_request_follower_has_readers(void *partition) {
    const cnk_partition *p = partition;
    return cnk_partition_is_awaited(p) ||
           (p->request->rack_reads.read_ns != 0 &&
            cnk_shard_now_ns(p->shard) - p->request->rack_reads.read_ns < READ_LATELY_NS);
}
