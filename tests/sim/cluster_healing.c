/* The end of a run of sim_cluster: the faults stop, and all must be well within a bounded time. */
#include "sim/cluster_world.h"

int cluster_leader_of(const sim *t, const lane *l) {
    for (int i = 0; i < t->count; i++) {
        if (!alive(&t->nodes[i]) || !t->nodes[i].ready) continue;
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(
            cnk_shard_image(shard_of(&t->nodes[i])), cluster_topics[l->topic], strlen(cluster_topics[l->topic]));
        if (topic == NULL) return -1;
        const cnk_partition *p = partition_on(&t->nodes[i], topic->partitions[l->partition].stream);
        if (p && p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER) return i;
    }
    return -1;
}

/* Each group has the members that it is to have, and the metadata says so. */
static bool has_members(const cnk_replica *r, const cnk_meta_image *image, const int32_t *nodes, size_t count) {
    const cnk_replica_config *c = cnk_replica_config_of(r);
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        const cnk_meta_node *known = cnk_meta_node_find(image, nodes[i]);
        for (size_t v = 0; known && v < c->new_.count; v++)
            found += cnk_uuid_equal(&c->new_.voter[v].directory, &known->who.directory);
    }
    return cnk_replica_settled(r) && c->learners.count == 0 && c->new_.count == count && found == count;
}

/* A node that died before its copy was durable gets it anew. Until then it counts as one that has failed, and another one may not. */
static bool all_have(const sim *t, const cnk_meta_partition *mp, const cnk_replica *leader) {
    for (unsigned i = 0; i < mp->replica_count; i++) {
        const node *n = &t->nodes[mp->replicas[i] - 1];
        const cnk_partition *p = alive(n) ? partition_on(n, mp->stream) : NULL;
        if (p == NULL || p->replica == NULL || p->replica->raft == NULL || p->damaged) return false;
        if (p->replica->commit_index < cnk_replica_first_index(leader)) return false; /* what it lacks is deleted */
    }
    return true;
}

static bool all_moved(const sim *t) {
    int32_t all[NODES] = {1, 2, 3, 4};
    bool led = false;
    for (int i = 0; i < t->count; i++) {
        const cnk_replica *meta = cnk_publisher_replica(t->nodes[i].broker->publisher);
        if (cnk_replica_role_of(meta) != CNK_ROLE_LEADER) continue;
        if (!has_members(meta, cnk_shard_image(shard_of(&t->nodes[i])), all, (size_t)t->count)) return false;
        led = true;
    }
    if (!led) return false;
    for (int i = 0; i < (t->txns ? 2 * LANES : LANES); i++) {
        static lane place;
        const lane *l = &place;
        place.topic = i / PARTITIONS;
        place.partition = i % PARTITIONS;
        const int leader = cluster_leader_of(t, l);
        if (leader < 0) return false;
        const cnk_meta_image *image = cnk_shard_image(shard_of(&t->nodes[leader]));
        const cnk_meta_topic *topic =
            cnk_meta_topic_by_name(image, cluster_topics[l->topic], strlen(cluster_topics[l->topic]));
        const cnk_meta_partition *mp = &topic->partitions[l->partition];
        const cnk_meta_move *m = cnk_meta_move_of(topic, l->partition);
        const cnk_partition *p = partition_on(&t->nodes[leader], mp->stream);
        if ((m && m->previous.count > 0) || mp->replica_count != REPLICAS ||
            !has_members(p->replica, image, mp->replicas, mp->replica_count) || !all_have(t, mp, p->replica))
            return false;
    }
    return true;
}

static bool all_well(const sim *t, int without) {
    for (int i = 0; i < t->count; i++)
        if (i != without && !(alive(&t->nodes[i]) && t->nodes[i].ready)) return false;
    for (int i = 0; i < TOPICS; i++)
        if (!t->makers[i].there) return false;
    for (int i = 0; i < LANES; i++)
        if (cluster_leader_of(t, &t->lanes[i]) < 0) return false;
    return without >= 0 || all_moved(t);
}

static void tell_replica(const sim *t, const char *what, const cnk_replica *r) {
    char members[200] = "";
    size_t n = 0;
    chronik_raft_status raft = {0};
    const cnk_replica_config *c = r ? cnk_replica_config_of(r) : NULL;
    const cnk_voters *const sets[] = {c ? &c->old : NULL, c ? &c->new_ : NULL, c ? &c->learners : NULL};
    if (r == NULL) {
        trace(t, "%s: no replica", what);
        return;
    }
    if (r->raft) chronik_raft_status_get(r->raft, &raft);
    for (int s = 0; s < 3; s++) {
        for (size_t v = 0; v < sets[s]->count; v++)
            n += (size_t)snprintf(members + n, sizeof members - n, " %d.%d", sets[s]->voter[v].node,
                                  sets[s]->voter[v].directory.bytes[0] / 16);
        n += (size_t)snprintf(members + n, sizeof members - n, s < 2 ? " |" : "");
    }
    trace(t, "%s: %s, role %d, term %u, leader %llx, entries %llu to %llu, committed %llu, here %llu, members%s", what,
          r->raft ? "core" : "no core", (int)raft.role, raft.term, (unsigned long long)raft.leader,
          (unsigned long long)raft.first_index, (unsigned long long)raft.last_index,
          (unsigned long long)raft.commit_index, (unsigned long long)r->commit_index, members);
}

static void tell_replicas(const sim *t, const lane *l) {
    for (int i = 0; i < t->count; i++) {
        if (!alive(&t->nodes[i])) continue;
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(
            cnk_shard_image(shard_of(&t->nodes[i])), cluster_topics[l->topic], strlen(cluster_topics[l->topic]));
        const cnk_meta_move *m = topic ? cnk_meta_move_of(topic, l->partition) : NULL;
        const int32_t *to = topic ? topic->partitions[l->partition].replicas : NULL;
        if (m)
            trace(t, "topic %s, partition %d: is to be on %d, %d, %d; comes from %d others", cluster_topics[l->topic],
                  l->partition, to[0], to[1], to[2], m->previous.count);
        break;
    }
    for (int i = 0; i < t->count; i++) {
        if (!alive(&t->nodes[i])) continue;
        const cnk_meta_image *image = cnk_shard_image(shard_of(&t->nodes[i]));
        const cnk_meta_topic *topic =
            cnk_meta_topic_by_name(image, cluster_topics[l->topic], strlen(cluster_topics[l->topic]));
        const cnk_partition *p = topic ? partition_on(&t->nodes[i], topic->partitions[l->partition].stream) : NULL;
        char what[80];
        snprintf(what, sizeof what, "topic %s, partition %d, node %d", cluster_topics[l->topic], l->partition, i + 1);
        tell_replica(t, what, p ? p->replica : NULL);
    }
}

/* For whoever looks for the reason. */
void cluster_tell_state(const sim *t, const int32_t *before) {
    for (int i = 0; i < t->count; i++) {
        cnk_wal_stats w;
        if (!alive(&t->nodes[i])) continue;
        cnk_wal_stats_get(t->nodes[i].wal, &w);
        trace(t, "node %d: %s, room %llu of %llu, %llu files and %llu spare ones%s", i + 1,
              t->nodes[i].ready ? "ready" : "not ready", (unsigned long long)w.room_bytes,
              (unsigned long long)w.budget_bytes, (unsigned long long)w.files_live, (unsigned long long)w.files_spare,
              w.full ? ", full" : "");
        const cnk_nodes *own = t->nodes[i].broker->nodes;
        const cnk_replica *meta = cnk_publisher_replica(t->nodes[i].broker->publisher);
        tell_replica(t, "    its metadata", meta);
        trace(t, "node %d: metadata up to %llu of %llu, %s, %zu members to refill", i + 1,
              (unsigned long long)cnk_replica_commit_index(meta), (unsigned long long)own->current.index,
              own->confirmed ? "confirmed" : "an old one", own->controller->refill_count);
    }
    for (int i = 0; i < LANES; i++) tell_replicas(t, &t->lanes[i]);
    for (int i = 0; i < LANES; i++)
        trace(t, "topic %s, partition %d: leader %d, %d batches since, asks node %d, %s",
              cluster_topics[t->lanes[i].topic], t->lanes[i].partition, cluster_leader_of(t, &t->lanes[i]) + 1,
              t->lanes[i].sequence - before[i], t->lanes[i].at + 1,
              t->lanes[i].busy ? "waits" : chronik_error_name(t->lanes[i].part.error));
}

void cluster_until_well(sim *t, int without, const char *what) {
    const uint64_t until = t->step + HEALING_STEPS;
    int32_t before[LANES];
    for (int i = 0; i < LANES; i++) before[i] = t->lanes[i].sequence;
    for (bool well = false; !well && !t->failed;) {
        cluster_step(t);
        well = all_well(t, without);
        for (int i = 0; i < LANES; i++) /* each is answered again */
            well = well && (t->lanes[i].sequence > before[i] + 2 || t->lanes[i].sequence + 1 >= BATCHES_MAX);
        if (t->step > until) {
            cluster_tell_state(t, before);
            violation(t, "%s: the cluster does not come together", what);
        }
    }
}

static void check_batch(sim *t, const lane *l, int at, const cnk_batch *b, int32_t *next) {
    if (!cnk_batch_crc_valid(b)) violation(t, "node %d serves a damaged batch", at + 1);
    if (t->unclean && b->producer_id < 0 && b->len == CNK_BATCH_HEADER_BYTES) return; /* offsets that were left out */
    if (b->base_sequence != *next || (b->base_sequence < l->sequence && l->acked[b->base_sequence] != b->base_offset))
        violation(t, "node %d, topic %s, partition %d: batch %d is at offset %lld, where %d belongs", at + 1,
                  cluster_topics[l->topic], l->partition, b->base_sequence, (long long)b->base_offset, *next);
    ++*next;
}

void cluster_take_batches(sim *t, const reader *r, int64_t *offset, int32_t *next) {
    cnk_writer bytes;
    cnk_batch b;
    cnk_writer_growing(&bytes, 0);
    for (size_t i = 0; i < r->part.slice_count; i++)
        cnk_write_bytes(&bytes, r->part.slices[i].iov_base, r->part.slices[i].iov_len);
    for (size_t done = 0; done < bytes.len && cnk_batch_parse(bytes.data + done, bytes.len - done, &b) == 0;
         done += b.len) {
        if (next)
            check_batch(t, r->lane, r->at, &b, next);
        else if (r->lane->topic == SENDERS)
            cluster_senders_read(t, &b);
        else if (r->lane->topic == KEYS)
            cluster_keys_read(t, &b);
        else
            cluster_txns_read(t, r->lane->partition, &b);
        *offset = b.base_offset + b.last_offset_delta + 1;
    }
    cnk_writer_free(&bytes);
}

/* Reads a partition of transactions until none is open in it. */
static void read_transactions(sim *t, int partition) {
    static lane l = {.topic = TOPICS};
    const uint64_t until = t->step + HEALING_STEPS;
    reader *r = &t->reader;
    int64_t offset = 0;
    l.partition = partition;
    for (bool all = false; !all && !t->failed; cluster_step(t)) {
        const int at = cluster_leader_of(t, &l);
        if (t->step > until) violation(t, "partition %d: a transaction stays open", partition);
        if (at < 0 || t->failed) continue;
        cluster_ask(t, r, &l, at, offset);
        while (r->busy && !t->failed) cluster_step(t);
        if (r->part.error == 0) cluster_take_batches(t, r, &offset, NULL);
        all = r->part.error == 0 && offset == r->part.high_watermark && offset == r->part.last_stable_offset;
        sim_world_on(t->nodes[at].world, t->nodes[at].home, run_fetch_end, r);
    }
}

static void until_transactions_end(sim *t) {
    const uint64_t until = t->step + HEALING_STEPS;
    while (!t->failed && !cluster_txns_end(t)) {
        cluster_step(t);
        if (t->step > until) violation(t, "a transaction does not end");
    }
}

/* First a coordinator stands still, and producers go on with the next one. */
static void end_transactions(sim *t) {
    until_transactions_end(t);
    node *n = cluster_txns_go_on(t);
    n->still_until = t->step + 300;
    for (t->quiet_until = t->step + 150; t->step <= n->still_until && !t->failed;) cluster_step(t);
    if (!t->failed && !t->nodes[0].rots && t->run->seed % 16 == 10) cluster_txns_lose_decision(t);
    until_transactions_end(t);
    for (int p = 0; p < PARTITIONS; p++) read_transactions(t, p);
    cluster_txns_judge(t);
}

void cluster_read_all(sim *t, lane *l) {
    int32_t next = l->cut;
    int64_t offset = l->acked[l->cut];
    const int32_t acked = l->sequence;
    int at = -1;
    for (int i = 0; at < 0 && !t->failed; i++) { /* it may be handed over at this moment */
        if (i > HEALING_STEPS)
            violation(t, "topic %s, partition %d: nobody leads", cluster_topics[l->topic], l->partition);
        cluster_step(t);
        at = cluster_leader_of(t, l);
    }
    for (int rounds = 0; next < acked && !t->failed; rounds++) {
        reader *r = &t->reader;
        cluster_ask(t, r, l, at, offset);
        while (r->busy && !t->failed) cluster_step(t);
        if (r->busy) return; /* ending it would abort, and hide the violation */

        if (r->part.error == 0) cluster_take_batches(t, r, &offset, &next);
        sim_world_on(t->nodes[at].world, t->nodes[at].home, run_fetch_end, r);
        if (r->part.error != 0) cluster_step(t);
        if (r->part.error == CHRONIK_ENOTLEADER && cluster_leader_of(t, l) >= 0) at = cluster_leader_of(t, l);
        if (rounds > 5000)
            violation(t, "node %d, topic %s, partition %d: %d batches were acknowledged, and %d can be read (%s)",
                      at + 1, cluster_topics[l->topic], l->partition, acked, next, chronik_error_name(r->part.error));
    }
}

/* The first replica of each partition leads it again. */
static bool at_home(const sim *t) {
    for (int i = 0; i < LANES; i++) {
        const lane *l = &t->lanes[i];
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(
            cnk_shard_image(shard_of(&t->nodes[0])), cluster_topics[l->topic], strlen(cluster_topics[l->topic]));
        if (cluster_leader_of(t, l) != topic->partitions[l->partition].replicas[0] - 1) return false;
    }
    return true;
}

/* Each has had a start at which it got the secret. */
static bool all_prove(const sim *t) {
    bool all = true;
    for (int i = 0; i < t->count; i++) all = all && (t->secrets != CHANGES || t->nodes[i].proofs);
    return all;
}

/* Of partitions and metadata, on whichever nodes are there. */
static bool all_asleep(const sim *t) {
    for (int i = 0; i < t->count; i++) {
        const cnk_partition *p;
        if (!alive(&t->nodes[i])) continue;
        if (!cnk_publisher_replica(t->nodes[i].broker->publisher)->asleep) return false;
        for (partition_walk it = {0}; (p = partition_next(&t->nodes[i], &it)) != NULL;)
            if (p->replica && !p->replica->asleep) return false;
    }
    return true;
}

void cluster_until_asleep(sim *t, const char *what) {
    const uint64_t until = t->step + HEALING_STEPS;
    for (bool done = false; !done && !t->failed;) {
        cluster_step(t);
        done = all_asleep(t);
        for (int l = 0; l < LANES; l++) done = done && cluster_leader_of(t, &t->lanes[l]) >= 0;
        if (t->step > until) violation(t, "%s: the partitions do not fall asleep, each with a leader", what);
    }
}

/* A node dies, or is cut off from another one, while all sleep. Nobody asks for anything: the nodes find out by themselves. */
static void doze(sim *t) {
    node *n = &t->nodes[any_node(t)];
    t->quiet_until = UINT64_MAX;
    cluster_until_asleep(t, "in the quiet");
    if (t->failed) return;
    for (int i = 0; i < LANES; i++) cluster_totals.woken += cluster_leader_of(t, &t->lanes[i]) == n->index;
    trace(t, "all sleep, and node %d dies", n->index + 1);
    cluster_shut(t, n, SIM_CRASH_POWER);
    n->back_at = UINT64_MAX;
    cluster_until_asleep(t, "without a node");
    n->back_at = 0;
    t->quiet_until = 0;
    if (!t->failed) cluster_until_well(t, -1, "after the quiet");
}

static void hang(sim *t) {
    node *n = &t->nodes[any_node(t)];
    trace(t, "node %d: its disk hangs until all clients are answered", n->index + 1);
    n->hung_until = UINT64_MAX;
    cluster_until_well(t, n->index, "with a disk that hangs");
    n->hung_until = 0;
    cluster_until_well(t, -1, "after a disk has hung");
}

/* A leader's APPENDs stay in its queues until another leader has replaced their entries. */
static void hold_appends(sim *t) {
    const int leader = cluster_leader_of(t, &t->lanes[0]);
    if (leader < 0) return;
    trace(t, "node %d sends nothing for a while", leader + 1);
    for (int i = 0; i < t->count; i++) t->cut[leader][i] = true;
    cluster_steps(t, 500);
    memset(t->cut, 0, sizeof t->cut);
    cluster_until_well(t, -1, "after a node has sent nothing");
}

static bool has_unstarted_copy(const node *n) {
    const cnk_partition *p;
    for (partition_walk it = {0}; (p = partition_next(n, &it)) != NULL;)
        if (p->replica && p->replica->safe_at != 0) return true;
    return false;
}

/* Old records are deleted while one node is away. It comes back when another one has gone, and may die while a copy replaces its replica. */
static void away_for_long(sim *t) {
    node *away = &t->nodes[any_node(t)], *gone = &t->nodes[((uint64_t)away->index + 1 + below(t, 2)) % REPLICAS];
    if (gone == away) return;
    trace(t, "node %d is away for long, and then node %d goes", away->index + 1, gone->index + 1);
    cluster_shut(t, away, SIM_CRASH_POWER);
    away->back_at = UINT64_MAX;
    cluster_until_well(t, away->index, "while a node is away");
    for (int i = 0; i < 300 && !t->failed; i++) {
        cluster_step(t);
        cluster_cut(t);
    }
    cluster_shut(t, gone, SIM_CRASH_POWER);
    gone->back_at = UINT64_MAX;
    away->back_at = 0;
    for (int i = 0, crashes = (int)below(t, 3); i < 3000 && crashes > 0 && !t->failed; i++) {
        cluster_step(t);
        if (!alive(away) || away->doomed || !has_unstarted_copy(away)) continue;
        sim_world_crash_in(away->world, 1 + below(t, 30));
        away->doomed = true;
        crashes--;
    }
    cluster_until_well(t, gone->index, "with a node that was away for long, and without another");
    for (int l = 0; l < LANES && !t->failed; l++) cluster_read_all(t, &t->lanes[l]);
    if (away->world) sim_world_crash_in(away->world, 0);
    gone->back_at = 0;
    cluster_until_well(t, -1, "after a node was away for long");
}

static bool all_in_sync(const sim *t) {
    for (int i = 0; i < t->count * LANES; i++) {
        const node *n = &t->nodes[i / LANES];
        const lane *l = &t->lanes[i % LANES];
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(shard_of(n)), cluster_topics[l->topic],
                                                             strlen(cluster_topics[l->topic]));
        for (int r = 0; r < REPLICAS; r++)
            if (!cnk_broker_in_sync(n->broker, &topic->partitions[l->partition],
                                    topic->partitions[l->partition].replicas[r]))
                return false;
    }
    return true;
}

/* The uploader has passed over entries without records, and this replica still counts on them. */
static bool wants_gap(const cnk_partition *p) {
    const cnk_manifest *m = p->manifest;
    const cnk_pack_section *x = m && m->count > 0 && m->segments[0].entry == 0 ? &m->segments[0].segment.section : NULL;
    return x && x->first_offset <= cnk_log_start(cnk_replica_log(p->replica)) &&
           x->first_index > cnk_replica_first_index(p->replica);
}

/* All replicas begin at the same record, and none has what was said to be deleted. */
static bool all_cut_alike(const sim *t) {
    for (const lane *l = t->lanes; l < t->lanes + PARTITIONS; l++) {
        int64_t start = -1;
        for (int i = 0; i < t->count; i++) {
            const cnk_shard *shard = shard_of(&t->nodes[i]);
            const cnk_meta_topic *topic =
                cnk_meta_topic_by_name(shard->image, cluster_topics[0], strlen(cluster_topics[0]));
            const cnk_partition *p = partition_in(shard->broker, topic->partitions[l->partition].stream);
            if (p == NULL || p->replica == NULL) continue;
            const int64_t here = cnk_log_start(cnk_replica_log(p->replica));
            if (here < l->acked[l->cut_acked] || (start >= 0 && here != start) || wants_gap(p)) return false;
            start = here;
        }
    }
    return true;
}

/* On followers, too. */
static bool all_compacted(const sim *t) {
    for (int i = 0; i < t->count * PARTITIONS; i++) {
        const cnk_shard *shard = shard_of(&t->nodes[i / PARTITIONS]);
        const cnk_meta_topic *topic =
            cnk_meta_topic_by_name(shard->image, cluster_topics[1], strlen(cluster_topics[1]));
        const cnk_partition *p = partition_in(shard->broker, topic->partitions[i % PARTITIONS].stream);
        if (p && p->replica &&
            cnk_replica_dirt(p->replica, cnk_log_cold_end(cnk_replica_log(p->replica))).dirty_bytes > 0)
            return false;
    }
    return true;
}

static void until_compacted(sim *t) {
    const uint64_t until = t->step + HEALING_STEPS;
    t->quiet_until = UINT64_MAX;
    while (!t->failed && !all_compacted(t)) {
        cluster_step(t);
        if (t->step > until) violation(t, "a replica is not compacted");
    }
}

void cluster_heal(sim *t) {
    cluster_calm(t);
    cluster_until_well(t, -1, "at the end");
    if (t->racks) {
        if (!t->failed) cluster_racks_end(t);
        return;
    }
    if (t->queues) {
        cluster_queues_end(t);
        return;
    }
    if (t->consumers) {
        if (!t->failed) cluster_consumers_end(t);
        return;
    }
    if (!t->failed && t->senders) cluster_senders_end(t);
    /* Damage that nobody has found yet is a failure already, and the cluster bears no second one. */
    const bool rots = t->nodes[0].rots;
    if (!t->failed && rots) cluster_false_tear(t);
    if (!t->failed && !rots && t->run->seed % 8 == 3) hold_appends(t);
    if (!t->failed && !rots) hang(t);
    if (!t->failed && !rots && t->cutting.so) away_for_long(t);
    if (!t->failed && !rots && !t->replaced.done && t->run->seed % 7 < 3) cluster_pair(t);
    if (!t->failed && !rots && t->admits) cluster_admission_scenes(t);
    if (!t->failed && t->fills) cluster_fill(t);
    for (int i = 0; i < t->count && !t->failed; i++) {
        trace(t, "without node %d", i + 1);
        cluster_shut(t, &t->nodes[i], SIM_CRASH_POWER);
        t->nodes[i].back_at = UINT64_MAX;
        const bool bears = !rots || i == 0;
        if (bears) cluster_until_well(t, i, "without a node");
        for (int l = 0; bears && l < LANES && !t->failed; l++) cluster_read_all(t, &t->lanes[l]);
        t->nodes[i].back_at = 0;
        cluster_until_well(t, -1, "with a node that came back");
    }
    const uint64_t until = t->step + HEALING_STEPS;
    while (!t->failed && !at_home(t)) {
        cluster_step(t);
        if (t->step > until) violation(t, "leaders do not go home");
    }
    for (int l = 0; rots && l < LANES && !t->failed; l++) cluster_read_all(t, &t->lanes[l]);
    if (rots) cluster_until_well(t, -1, "after damage");
    while (!t->failed && !all_in_sync(t)) {
        cluster_step(t);
        if (t->step > until) violation(t, "replicas are said to be out of sync");
    }
    while (!t->failed && !all_cut_alike(t)) {
        cluster_step(t);
        if (t->step > until) cluster_tell_state(t, (int32_t[LANES]){0});
        if (t->step > until) violation(t, "replicas begin at different records");
    }
    while (!t->failed && !all_prove(t)) {
        cluster_step(t);
        if (t->step > until) violation(t, "not all nodes want proofs");
    }
    while (!t->failed && !cluster_metadata_is_alike(t)) {
        cluster_step(t);
        if (t->step > until) violation(t, "the metadata is not repaired, or nodes have different ones");
    }
    if (t->groups) cluster_groups_until_served(t);
    if (t->txns) end_transactions(t);
#ifdef CNK_TEST_HOOKS
    cnk_snapshot_shift = 0; /* the keys move with a pause after each answer */
#endif
    if (t->keys) cluster_keys_end(t);
    if (!t->failed && t->readers) cluster_readers_end(t);
    if (!rots) until_compacted(t);
    if (!t->failed && !rots) doze(t);
    if (!t->failed && !rots && !t->grows.so && t->run->seed % 11 < 4) cluster_unclean(t);
}
