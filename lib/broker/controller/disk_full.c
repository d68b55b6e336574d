/* Keeps deletion at work while disks are full, since that is how they get room again.
 *
 * A deletion is an entry of the log, so it cannot pass data for which a member has no room. Hence:
 *  - while a majority of a group is full, its leader takes no data;
 *  - one that has taken too much already steps down (lib/replication/raft), until somebody is elected whose log ends where a majority's does;
 *  - a full node is sent no data, which would hold up its connection (lib/replication/cluster);
 *  - a full member is told where the log begins, and deletes up to there without the entry;
 *  - with a voter down, there may be no such log. Then the leader is blocked (replica/blocked.c), and tells where the log is to begin.
 *
 * A disk that copies on write may refuse even votes and deletions, and a hung one stores none. If every majority needs such a disk, the leader
 * stays, since no other could be elected.
 *
 * For the partitions of consumer groups, a node counts as full only once its WAL's headroom is used up, too.
 *
 * Owner: the shard's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/disk_full.h"
#include "broker/shard/peers.h"
#include "broker/shard/rpc_client.h"
#include "replication/cluster/pairs.h"
#include "broker/request/delete_records.h"
#include "broker/request/produce.h"
#include "broker/shard/publish.h"
#include "replication/replica/blocked.h"

#define TELL_LOOKS 25u
#define BLOCKED_TELL_LOOKS 5u
#define START_BYTES 16u
#define STARTS_MAX 4096u /* in one message */

static bool is_full_or_hung(const cnk_nodes *n, int32_t node) {
    const uint8_t disk = cnk_cluster_condition(n->cluster, node).disk;
    return cnk_cluster_up(n->cluster, node) && (disk == CNK_DISK_FULL || disk == CNK_DISK_HUNG);
}

static bool is_any_full_or_hung(const cnk_nodes *n) {
    for (size_t i = 0; i < n->known_count; i++)
        if (is_full_or_hung(n, n->known[i].id)) return true;
    return is_full_or_hung(n, n->broker->options.node_id);
}

/* Without a majority that is up, the disks are not the cause. */
static cnk_majority majority_of_voters(const cnk_nodes *n, const cnk_voters *voters) {
    size_t up = 0, unwritable = 0, hung = 0;
    for (size_t i = 0; i < voters->count; i++) {
        const cnk_condition its = cnk_cluster_condition(n->cluster, voters->voter[i].node);
        if (!cnk_cluster_up(n->cluster, voters->voter[i].node)) continue;

        up++;
        if (its.unwritable)
            unwritable++;
        else if (its.disk == CNK_DISK_HUNG)
            hung++;
    }

    const size_t needed = voters->count / 2u + 1;
    if (up < needed || up - unwritable - hung >= needed) return CNK_MAJORITY_WRITES;
    return up - unwritable >= needed ? CNK_MAJORITY_HUNG : CNK_MAJORITY_UNWRITABLE;
}

/* Counts the full nodes with at most this headroom. A sole voter's own log refuses. */
static bool is_majority_full(const cnk_nodes *n, const cnk_replica *r, cnk_headroom at_most) {
    const cnk_voters *voters = &cnk_replica_config_of(r)->new_;
    size_t full = 0;
    for (size_t i = 0; i < voters->count; i++) {
        const int32_t node = voters->voter[i].node;
        full += cnk_cluster_full(n->cluster, node) && cnk_cluster_condition(n->cluster, node).headroom <= at_most;
    }
    return voters->count > 1 && full * 2 >= voters->count;
}

/* For a leader: returns whether no voter could both win an election and commit. The shortest log that can win has the best chance,
 * since the longer ones are truncated to it. Members that have not answered count as empty. */
static bool needs_full_member(const cnk_nodes *n, const cnk_replica *r, const cnk_voters *voters) {
    uint64_t has[CNK_REPLICA_VOTERS_MAX], shortest = UINT64_MAX;
    bool is_full[CNK_REPLICA_VOTERS_MAX];
    const size_t needed = voters->count / 2u + 1;
    size_t up = 0, able = 0;
    for (const cnk_voter *v = voters->voter; v < voters->voter + voters->count; v++) {
        if (!cnk_cluster_up(n->cluster, v->node) || !cnk_shard_peers_among(n, &(cnk_voters){1, {*v}}, v->node))
            continue;

        if (cnk_replica_match(r, cnk_replica_member(v), &has[up]) != 0) has[up] = 0;
        is_full[up++] = cnk_cluster_full(n->cluster, v->node);
    }

    for (size_t i = 0; i < up; i++) {
        size_t votes = 0;
        for (size_t k = 0; k < up; k++) votes += has[k] <= has[i];
        if (votes >= needed && has[i] < shortest) shortest = has[i];
    }

    for (size_t i = 0; i < up; i++) able += has[i] >= shortest || !is_full[i];
    return up >= needed && able < needed;
}

/* ---- where logs begin ---- */

static void send_starts(const cnk_nodes *n, int32_t node, cnk_writer *w) {
    if (w->error == 0 && w->len > 0) cnk_shard_rpc_notify_about(n, node, cnk_load_le64(w->data), CNK_ASK_CUT, w);
    w->len = 0;
}

/* For each partition: u64 stream · i64 its start. One message is for one shard of the node. */
static void tell_starts(const cnk_nodes *n, int32_t node) {
    const uint64_t member = cnk_shard_peers_member(n, node);
    const cnk_partition *p;
    cnk_writer w;
    uint64_t has;
    unsigned to = 0;
    cnk_writer_growing(&w, 0);
    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;) {
        if (!cnk_partition_has_replica(p) || cnk_replica_match(p->replica, member, &has) != 0) continue;
        const int64_t start = cnk_replica_start_for_full(p->replica);
        if (start == 0 || (has >= cnk_replica_commit_index(p->replica) && !cnk_replica_is_blocked(p->replica)))
            continue;
        const unsigned shard = cnk_pair_shard_of(n->cluster, node, p->stream);
        if (shard != to || w.len >= STARTS_MAX * START_BYTES) send_starts(n, node, &w);
        to = shard;
        cnk_write_le64(&w, p->stream);
        cnk_write_le64(&w, (uint64_t)start);
    }
    send_starts(n, node, &w);
    cnk_writer_free(&w);
}

/* What fails is told again. */
int cnk_controller_disk_full_cut_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    if (cnk_reader_left(&question) % START_BYTES != 0) return CHRONIK_EPROTO;
    while (cnk_reader_left(&question) > 0) {
        const cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), cnk_read_le64(&question));
        const int64_t start = (int64_t)cnk_read_le64(&question);
        if (cnk_partition_has_replica(p)) (void)cnk_replica_trim_ahead(p->replica, start);
    }
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

/* ---- looking ---- */

static void tell_majority(const cnk_nodes *n, cnk_replica *r) {
    const cnk_replica_config *config = cnk_replica_config_of(r);
    const cnk_majority next = majority_of_voters(n, &config->new_), old = majority_of_voters(n, &config->old);
    cnk_replica_majority_set(r, next > old ? next : old);
}

/* Returns whether the partition's leader is here, and blocked. A log without records holds no member up. */
static bool look_if_blocked(const cnk_nodes *n, cnk_partition *p) {
    cnk_replica *r = p->replica;
    const cnk_replica_config *config = cnk_replica_config_of(r);
    const bool may_be = cnk_replica_leads(r) && !cnk_replica_is_unwritable(r) && cnk_log_end(cnk_replica_log(r)) > 0;
    cnk_replica_blocked_look(r, may_be &&
                                    (needs_full_member(n, r, &config->new_) || needs_full_member(n, r, &config->old)));

    if (cnk_replica_trim_is_overdue(r)) cnk_delete_records_gone(p, CHRONIK_ETIMEDOUT);
    return cnk_replica_is_blocked(r);
}

/* Followers are told, too, since they may lead at any moment. Returns whether a leader is blocked. */
static bool tell_replicas(const cnk_nodes *n) {
    cnk_partition *p;
    bool writable = false, is_any_blocked = false;
    if (cnk_nodes_is_first(n)) tell_majority(n, cnk_publisher_replica(n->broker->publisher));

    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;) {
        if (p->replica == NULL) continue;

        tell_majority(n, p->replica);
        const bool unwritable = cnk_replica_is_unwritable(p->replica);
        if (unwritable) {
            cnk_produce_abandon(p);
            cnk_delete_records_gone(p, CHRONIK_ESTORAGE);
        }

        const bool blocked = look_if_blocked(n, p);
        is_any_blocked |= blocked;

        const bool priority = cnk_wal_stream_has_priority(cnk_replica_stream(p->replica));
        const bool full = (unwritable || blocked ||
                           is_majority_full(n, p->replica, priority ? CNK_HEADROOM_NONE : CNK_HEADROOM_AMPLE));
        const cnk_headroom usual = p->schedules ? CNK_HEADROOM_AMPLE : CNK_HEADROOM_LOW; /* for its ordinary appends */
        if (priority) cnk_replica_nearly_full_set(p->replica, is_majority_full(n, p->replica, usual));
        writable |= cnk_replica_full_set(p->replica, full) && !full;
    }
    if (writable) cnk_replica_shard_writable(cnk_nodes_shard(n)->replicas);
    return is_any_blocked;
}

void cnk_controller_disk_full_look(cnk_nodes *n) {
    const bool was = n->controller->full_looks > 0;
    n->controller->full_looks = is_any_full_or_hung(n) ? n->controller->full_looks + 1 : 0;
    const bool is_any_blocked = (was || n->controller->full_looks > 0) && tell_replicas(n);

    const uint32_t interval = is_any_blocked ? BLOCKED_TELL_LOOKS : TELL_LOOKS;
    for (size_t i = 0; n->controller->full_looks % interval == 1 && i < n->known_count; i++)
        if (cnk_cluster_full(n->cluster, n->known[i].id)) tell_starts(n, n->known[i].id);
}
