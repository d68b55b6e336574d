/* Proves a cluster: three whole brokers, each in a simulated world with its disk, log and packs, and between them connections that delay, take little,
 * stand still one way, and break. Nodes are killed, lose their power, stand still, and come back; one may lose its disk. In every other seed there are
 * four, and partitions move between them. In some seeds a single node lets the others in while it serves.
 *
 *     sim_cluster [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Clients make topics at any node, and write to whichever leads; what was not answered they send again, with the same sequence. Checked:
 *  - while it runs: no node finds its log damaged, and nobody is told that an acknowledged batch is missing, or lies behind the end;
 *  - a copy that has taken part in its group outlives a crash;
 *  - when nothing is in the way: within a bounded time every topic is there, every partition has one leader, and every client is answered;
 *  - a copy that replaces a replica has its vote, and one of the two outlives a crash;
 *  - clients are answered while one node's disk hangs, and while one is gone and another lacks deleted records;
 *  - records that are damaged on one node's disk reach no reader, and its replicas are replaced;
 *  - damage that looks like a torn end, or like an earlier one, loses nothing that another node has;
 *  - damaged metadata is replaced by a copy of the leader's state, and in the end all nodes have the same;
 *  - in the end all nodes say that all replicas are in sync, and all replicas of the compacted topic are compacted;
 *  - where old records are deleted, all replicas begin at the same one in the end;
 *  - in the end each partition is led by its first replica;
 *  - a cluster without a secret that gets one, node by node, wants proofs of all in the end;
 *  - where nobody asks for anything, partitions sleep, and whoever dies then is missed all the same;
 *  - each acknowledged batch is at its offset, once, and in order, whichever node is asked: one after the other is taken away, and the next leader read.
 * In half of the seeds there are transactions, too: cluster_txn.c. In some, keys are deleted (cluster_keys.c), disks fill
 * (cluster_full.c), they rot (cluster_damage.c), or a partition has just two replicas (cluster_pair.c). Some end with the loss
 * of a majority (cluster_unclean.c). From seed 2,500,000 to 2,999,999, any node forwards calls to coordinators (cluster_groups.c);
 * those that end in 99 play the scenes of cluster_forward.c.
 * From seed 4,000,000 to 4,999,999, a group has members of both protocols (cluster_consumers.c).
 * From seed 2,250,000 to 2,499,999, producers on every node leave the retries to it (cluster_senders.c). From
 * 2,400,000 on, half of them have idempotency keys, and retry on any node.
 * From seed 2,000,000 to 2,249,999, readers ask any node (cluster_readers.c).
 * From seed 1,900,000 to 1,999,999, the cluster lets nodes in by itself (cluster_admission.c).
 * From seed 6,000,000, readers have racks (cluster_racks.c); from 6,500,000, a leader's disk pauses (cluster_pauses.c); from
 * 6,800,000, lines are slow or long (cluster_distance.c); from 6,900,000, slow nodes get thousands of topics (cluster_crowd.c).
 * From seed 7,000,000 to 7,999,999, a share group works off its queues (cluster_queues.c).
 * From seed 10,000,000 to 20,999,999, nodes have several shards (cluster_shards.c).
 * With --bug a known mistake is put back; the run then succeeds when it is found, and says after how many seeds.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include "sim/bugs.h"
#include "sim/cluster_world.h"

/* ---- other members ------------------------------------------------------------------------------------------------------------ */

static void on_reassigned(cnk_reassign *op) {
    sim *t = the_sim;
    t->move.busy = false;
    cluster_totals.moves += op->parts[0].error == 0;
    trace(t, "topic %.*s, partition %d is to be on %d, %d, %d: %s", (int)op->parts[0].topic.len, op->parts[0].topic.p,
          op->parts[0].partition, t->move.nodes[0], t->move.nodes[1], t->move.nodes[2],
          chronik_error_name(op->parts[0].error));
}

void cluster_run_reassign(void *arg) {
    sim *t = arg;
    t->move.op =
        (cnk_reassign){.timeout_ms = 300, .parts = &t->move.part, .part_count = 1, .done = on_reassigned, .arg = t};
    t->move.busy = cnk_broker_reassign(shard_of(&t->nodes[t->move.at]), &t->move.op) == CNK_PENDING;
}

/* A partition goes to some three nodes, or back to where it comes from. */
static void move(sim *t) {
    const lane *l = &t->lanes[below(t, LANES)];
    node *n = &t->nodes[any_node(t)];
    if (t->move.busy || !awake(t, n) || !n->ready || !t->makers[l->topic].there) return;
    for (int i = 0; i < t->count; i++) t->move.nodes[i] = i + 1;
    for (int i = 0; i < t->count; i++) {
        const uint64_t with = any_node(t);
        const int32_t id = t->move.nodes[i];
        t->move.nodes[i] = t->move.nodes[with];
        t->move.nodes[with] = id;
    }
    t->move.at = n->index;
    const char *name = cluster_topics[t->txns && chance(t, 1, 2) ? TOPICS + l->topic : l->topic];
    const bool keys = t->keys && chance(t, 1, 2);
    if (t->senders && chance(t, 1, 2)) name = SENDERS_TOPIC;
    if (keys) name = KEYS_TOPIC;
    t->move.part = (cnk_reassign_part){.topic = {name, strlen(name)},
                                       .partition = keys ? 0 : l->partition,
                                       .nodes = t->move.nodes,
                                       .node_count = REPLICAS,
                                       .cancel = chance(t, 1, 4)};
    sim_world_on(n->world, n->home, cluster_run_reassign, t);
}

/* A node loses its disk, once: nobody can lose two. It comes back when the others have been told of the new one. */
void cluster_lose_disk(sim *t, node *n) {
    if (!t->replaced.waits && !t->replaced.done && !t->nodes[0].rots && !t->grows.so) cluster_replace_disk(t, n);
}

void cluster_replace_disk(sim *t, node *n) {
    trace(t, "node %d has lost its disk", n->index + 1);
    cluster_shut(t, n, SIM_CRASH_POWER);
    sim_disk_free(n->disk);
    n->disk = sim_disk_new(below(t, UINT64_MAX), NULL);
    n->disks++;
    memset(n->copies, 0, sizeof n->copies);
    n->back_at = UINT64_MAX;
    t->replaced.node = n->index;
    t->replaced.waits = t->replaced.done = true;
    cluster_totals.disks++;
}

static void on_replaced(void *arg, int code, const char *text) {
    sim *t = arg;
    trace(t, "replacing node %d: %s", t->replaced.node + 1, text);
    if (!t->replaced.busy) return; /* who has said it has died since */
    t->replaced.busy = false;
    if (code != 0 && !strstr(text, "has a node with this id already")) return;
    t->replaced.waits = false;
    t->nodes[t->replaced.node].back_at = t->step;
}

static void run_replace(void *arg) {
    sim *t = arg;
    const cnk_broker *broker = t->nodes[t->replaced.at].broker;
    t->replaced.busy = true;
    if (cnk_broker_change_node((cnk_broker *)(uintptr_t)broker, t->grows.so ? CNK_NODE_ADD : CNK_NODE_REPLACE,
                               t->replaced.node + 1, CNK_CHANGE_ACCEPT_LOSS, on_replaced, t) != 0)
        t->replaced.busy = false;
}

static void run_stranger(void *arg) {
    const node *n = arg, *who = &the_sim->nodes[the_sim->replaced.node];
    const cnk_stranger s = {.who = voter(who->index, who->disks), .host = "elsewhere"};
    cnk_cluster_stranger_heard(cnk_broker_cluster(n->broker), &s);
}

static void replace(sim *t) {
    node *at = &t->nodes[any_node(t)];
    if (!t->replaced.waits || t->replaced.busy || !awake(t, at) || !at->ready) return;
    for (int i = 0; i < t->count; i++)
        if (awake(t, &t->nodes[i]) && t->nodes[i].broker)
            sim_world_on(t->nodes[i].world, 0, run_stranger, &t->nodes[i]);
    t->replaced.at = at->index;
    sim_world_on(at->world, 0, run_replace, t);
}

static void grow(sim *t) {
    node *first = &t->nodes[0];
    if (t->step < t->grows.at && !t->calm) return;
    if (!t->grows.begun && awake(t, first) && first->ready) cluster_begin(t, first);
    if (!t->grows.begun || t->replaced.waits || t->grows.nodes == t->count || !chance(t, 1, 100)) return;
    t->replaced.node = t->grows.nodes++;
    t->replaced.waits = t->replaced.done = true;
}

static void members(sim *t) {
    if (t->grows.so) grow(t);
    if (t->count == REPLICAS && !t->replaced.waits) return;
    if (chance(t, 1, 20)) (t->admits && !cluster_admission_needs_command(t) ? cluster_admission_ask : replace)(t);
    if (!t->calm && t->count > REPLICAS && chance(t, 1, 150)) move(t);
}

/* ---- what is done to them -------------------------------------------------------------------------------------------------- */

static void run_hand_over(void *arg) { (void)cnk_broker_hand_over(((node *)arg)->broker); }

static void trouble(sim *t) {
    node *n = &t->nodes[any_node(t)];
    const uint64_t what = below(t, 1500);
    if (what == 0 && alive(n)) {
        const bool power = chance(t, 1, 2);
        trace(t, "node %d: %s", n->index + 1, power ? "power cut" : "killed");
        cluster_shut(t, n, power ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        n->back_at = t->step + below(t, 1000);
    } else if (what == 1 && alive(n)) {
        sim_world_crash_in(n->world, 1 + below(t, 60));
    } else if (what == 10 && awake(t, n) && n->ready) { /* a stop begins so; here it may not follow */
        sim_world_on(n->world, 0, run_hand_over, n);
    } else if (what == 11 && chance(t, 1, 2)) {
        cluster_lose_disk(t, n);
    } else if (what == 14) {
        trace(t, "node %d: its disk hangs", n->index + 1);
        n->hung_until = t->step + below(t, 800);
    } else if (what >= 15 && what < 20 && t->nodes[0].rots) {
        cluster_flip_a_bit(t, &t->nodes[0], t->renews && chance(t, 1, 2));
    } else if (what >= 20 && what < 23 && t->renews && awake(t, n) && n->broker) {
        cluster_doubt_metadata(t, n);
    } else if (what == 2) {
        n->still_until = t->step + below(t, 600);
    } else if (what < 6) {
        t->cut[any_node(t)][any_node(t)] = chance(t, 1, 2);
    } else if (what < 9) {
        memset(t->cut, 0, sizeof t->cut);
    } else if ((what == 12 || what == 13) && t->naps) {
        t->quiet_until = t->step + below(t, 1500);
    } else if (what == 9 && chance(t, 1, 4)) { /* the lights go out */
        for (int i = 0; i < t->count; i++) {
            cluster_shut(t, &t->nodes[i], SIM_CRASH_POWER);
            if (t->nodes[i].back_at != UINT64_MAX) t->nodes[i].back_at = t->step + below(t, 100);
        }
    }
}

void cluster_step(sim *t) {
    t->step++;
    for (int i = 0; i < t->count && !t->failed; i++) {
        node *n = &t->nodes[i];
        if (n->world && sim_world_dead(n->world)) {
            trace(t, "node %d died in %s", i + 1, sim_world_crash_point(n->world));
            t->run->crashes++;
            cluster_shut(t, n, chance(t, 1, 2) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
            n->back_at = t->step + below(t, 500);
        }
        if (n->world == NULL && t->step >= n->back_at) cluster_boot(t, n);
        if (t->failed) return;
        if (n->still_until == t->step) cluster_clients_woken(t, n);
        if (n->still_until == t->step && t->queues) queue_model_fetch_at(t->queues, i);
        if (n->world) sim_world_hang(n->world, n->hung_until > t->step);
        if (awake(t, n)) sim_world_run(n->world, STEP_US * SIM_MICROSECOND);
        if (awake(t, n)) cluster_check_votes(t, n);
    }
    if (t->failed) return;
    if (t->step % 2) cluster_clients(t); /* messages may come in the same turn of a loop as proposals */
    cluster_connections(t);
    if (t->step % 2 == 0) cluster_clients(t);
    if (t->queues) queue_model_step(t->queues);
    members(t);
    if (!t->calm) trouble(t);
}

void cluster_steps(sim *t, uint64_t count) {
    while (count-- > 0 && !t->failed) cluster_step(t);
}

/* ---- the end ---------------------------------------------------------------------------------------------------------------- */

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

static void heal(sim *t) {
    t->calm = true;
    t->quiet_until = 0;
    memset(t->cut, 0, sizeof t->cut);
    for (int i = 0; i < t->count; i++) {
        t->nodes[i].still_until = t->nodes[i].hung_until = 0;
        if (t->nodes[i].back_at != UINT64_MAX) t->nodes[i].back_at = 0; /* else it waits to be let in */
        if (t->nodes[i].world) sim_world_crash_in(t->nodes[i].world, 0);
    }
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
    cnk_snapshot_shift = 0; /* the keys move with a pause after each answer */
    if (t->keys) cluster_keys_end(t);
    if (!t->failed && t->readers) cluster_readers_end(t);
    if (!rots) until_compacted(t);
    if (!t->failed && !rots) doze(t);
    if (!t->failed && !rots && !t->grows.so && t->run->seed % 11 < 4) cluster_unclean(t);
}

/* `make hunt` takes its seeds from the clock, in microseconds. Half of those forward, and some others have readers. */
static void choose_forwarding(sim *t, uint64_t seed) {
    const bool hunted = seed >= UINT64_C(1000000000000000);
    t->forwards = hunted ? seed % 17 < 8 : seed >= FORWARDING_SEEDS_FROM && seed < FORWARDING_SEEDS_END;
    if (hunted ? seed % 17 >= 14 : t->forwards && seed < SENDER_SEEDS_FROM) cluster_readers_new(t);
    if (t->forwards && (hunted ? seed % 17 < 4 : seed >= COORDINATOR_SEEDS_FROM)) cluster_groups_new(t);
    if (t->forwards && !t->groups && seed >= SENDER_SEEDS_FROM)
        cluster_senders_new(t, hunted ? seed % 17 == 7 : seed >= KEYED_SEEDS_FROM);
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    t->run = run;
    const uint64_t seed = run->seed;
    run->seed = cluster_shards_choose(t, seed);
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 31);
    t->count = run->seed % 2 ? NODES : REPLICAS;
    if (run->seed % 3 == 1) { /* all nodes have an object store */
        t->store = sim_store_new(run->seed);
        t->local_bytes = run->seed / 3 % 2 ? 1 : 50000;
        t->segment_bytes = run->seed / 6 % 2 ? 1000 : 20000;
    }
    for (int i = 0; i < t->count; i++) {
        t->nodes[i].index = i;
        t->nodes[i].disk = sim_disk_new(below(t, UINT64_MAX), NULL);
        for (int j = 0; j < t->count; j++)
            for (int c = 0; c < CNK_LINK_CLASSES && i != j; c++) {
                connection *k = &t->connections[t->connection_count++];
                *k = (connection){.from = i, .to = j, .class_ = (cnk_link_class)c};
                k->there.end = &k->there.first;
                k->back.end = &k->back.first;
            }
    }
    cnk_snapshot_shift = sim_seed_is_paced(run->seed) ? 7 : 0;
    choose_forwarding(t, run->seed);
    t->admits = run->seed >= ADMISSION_SEEDS_FROM && run->seed < FORWARDING_SEEDS_FROM;
    t->secrets = run->seed / 2 % 3;
    if (run->seed >= QUEUE_SEEDS_FROM && run->seed < QUEUE_SEEDS_END) cluster_queues_new(t);
    if (run->seed >= RACK_SEEDS_FROM && run->seed < PAUSE_SEEDS_FROM) cluster_racks_new(t);
    t->nodes[0].rots = run->seed % 5 == 0;
    if (run->seed / 2 % 2) cluster_txns_new(t);
    if (run->seed % 4 == 1 || run->seed % 16 == 12) cluster_keys_new(t);
    t->fills = run->seed % 8 == 6 && !t->nodes[0].rots;
    if (t->fills)
        t->segment_bytes = 200000; /* the entries that record hundreds of small ones would use up the reserve */
    t->small = chance(t, 1, 2);
    t->sleep_ticks = (uint16_t)(5 + below(t, 60));
    t->naps = chance(t, 1, 3);
    t->renews = run->seed % 13 < 4;
    t->cutting.so = run->seed / 4 % 3 == 2;
    t->scrub_ms = run->seed / 5 % 2 ? 500 : 0;
    if (t->count == REPLICAS && !t->nodes[0].rots && run->seed / 2 % 7 < 2) {
        t->grows.so = true;
        if (t->secrets == CHANGES) t->secrets = SECRET; /* no earlier release begins so */
        t->grows.at = below(t, CHAOS_STEPS / 2);
        t->grows.nodes = 1;
        for (int i = 1; i < t->count; i++) t->nodes[i].back_at = UINT64_MAX;
    }
    for (int i = 0; i < LANES; i++) {
        t->lanes[i].topic = i / PARTITIONS;
        t->lanes[i].partition = i % PARTITIONS;
        cnk_writer_growing(&t->lanes[i].bytes, 0);
    }
    if (t->shards && cluster_shards_scene(t)) {
        for (int l = 0; l < LANES && !t->failed; l++) cluster_read_all(t, &t->lanes[l]);
    } else if (t->groups && !t->shards && run->seed % 100 == 99) { /* four nodes, with transactions */
        cluster_forward_scenes(t);
    } else if (run->seed >= LINE_SEEDS_FROM && run->seed < CROWD_SEEDS_FROM) {
        cluster_distance(t);
    } else if (run->seed >= PAUSE_SEEDS_FROM && run->seed < QUEUE_SEEDS_FROM) {
        (run->seed < CROWD_SEEDS_FROM ? cluster_pauses : cluster_crowd)(t);
    } else if (sim_seed_is_paced(run->seed) && run->seed % 12 == 9 && t->keys &&
               !t->shards) { /* four nodes without a store */
        cluster_resume_scenes(t);
        cnk_snapshot_shift = 0;
        cluster_keys_end(t);
    } else if (sim_consumers_wanted(run->seed)) {
        cluster_consumers_begin(t);
        heal(t);
    } else if (t->senders && run->seed / 1000 % 2) {
        cluster_senders_storm(t);
    } else {
        cluster_steps(t, below(t, CHAOS_STEPS));
        heal(t);
    }
    const bool ok = !t->failed;
    t->failed = true; /* nothing more is said */
    for (int i = 0; i < t->count; i++) {
        cluster_shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
        sim_disk_free(t->nodes[i].disk);
    }
    for (int i = 0; i < LANES; i++) cnk_writer_free(&t->lanes[i].bytes);
    queue_model_free(t->queues);
    cluster_senders_free(t);
    cluster_txns_free(t);
    cluster_keys_free(t);
    free(t->consumers);
    free(t->racks);
    free(t->groups);
    free(t->readers);
    free(t->shards);
    run->seed = seed;
    sim_store_free(t->store);
    free(t);
    return ok;
}

/* ---- the program -------------------------------------------------------------------------------------------------------------- */

static const sim_bug bugs[] = {{"sure", .broker = CNK_BROKER_BUG_SURE},
                               {"drops-early", .broker = CNK_BROKER_BUG_DROPS_EARLY},
                               {"hangs-on", .broker = CNK_BROKER_BUG_HANGS_ON},
                               {"marker-dropped", .broker = CNK_BROKER_BUG_MARKER_DROPPED},
                               {"old-image", .coord = CNK_COORD_BUG_OLD_IMAGE},
                               {"marker-early", .coord = CNK_COORD_BUG_MARKER_EARLY},
                               {"answers-deposed", .coord = CNK_COORD_BUG_ANSWERS_DEPOSED},
                               {"deposed-fences", .coord = CNK_COORD_BUG_DEPOSED_FENCES},
                               {"says-unsynced", .replica = CNK_REPLICA_BUG_SAYS_UNSYNCED},
                               {"commits-unsynced", .replica = CNK_REPLICA_BUG_COMMITS_UNSYNCED},
                               {"sleeps-on", .replica = CNK_REPLICA_BUG_SLEEPS_ON},
                               {"packs-uncommitted", .replica = CNK_REPLICA_BUG_PACKS_UNCOMMITTED},
                               {"all-wait", .replica = CNK_REPLICA_BUG_ALL_WAIT},
                               {"waits-on", .replica = CNK_REPLICA_BUG_WAITS_ON},
                               {"fills-late", .replica = CNK_REPLICA_BUG_FILLS_LATE},
                               {"same-name", .replica = CNK_REPLICA_BUG_SAME_NAME},
                               {"copy-early", .replica = CNK_REPLICA_BUG_COPY_EARLY},
                               {"succeeds-early", .replica = CNK_REPLICA_BUG_SUCCEEDS_EARLY},
                               {"forgets-vote", .replica = CNK_REPLICA_BUG_FORGETS_VOTE},
                               {"torn-votes", .replica = CNK_REPLICA_BUG_TORN_VOTES},
                               {"sure-by-shard", .replica = CNK_REPLICA_BUG_SURE_BY_SHARD},
                               {"pair-untold", .replica = CNK_REPLICA_BUG_PAIR_UNTOLD},
                               {"pair-trusted", .replica = CNK_REPLICA_BUG_PAIR_TRUSTED},
                               {"keeps-count", .replica = CNK_REPLICA_BUG_KEEPS_COUNT},
                               {"confirms-old", .broker = CNK_BROKER_BUG_CONFIRMS_OLD},
                               {"first-port", .broker = CNK_BROKER_BUG_FIRST_PORT},
                               {"end-unnoted", .wal = CNK_WAL_BUG_END_UNNOTED},
                               {"gives-undecided", .replica = CNK_REPLICA_BUG_GIVES_UNDECIDED},
                               {"full-no-ticks", .replica = CNK_REPLICA_BUG_FULL_NO_TICKS},
                               {"full-never-stands", .replica = CNK_REPLICA_BUG_FULL_NEVER_STANDS},
                               {"goes-alone", .broker = CNK_BROKER_BUG_GOES_ALONE},
                               {"replaces-any", .broker = CNK_BROKER_BUG_REPLACES_ANY},
                               {"replaces-gone", .broker = CNK_BROKER_BUG_REPLACES_GONE},
                               {"resumes-compacted", .broker = CNK_BROKER_BUG_RESUMES_COMPACTED},
                               {"resumes-old-state", .broker = CNK_BROKER_BUG_RESUMES_OLD_STATE},
                               {"wants-gap", .broker = CNK_BROKER_BUG_WANTS_GAP},
                               {"by-target", .broker = CNK_BROKER_BUG_BY_TARGET},
                               {"votes-at-once", .broker = CNK_BROKER_BUG_VOTES_AT_ONCE},
                               {"refounds", .broker = CNK_BROKER_BUG_REFOUNDS},
                               {"tells-late", .replica = CNK_REPLICA_BUG_TELLS_LATE},
                               {"trim-at-append", .replica = CNK_REPLICA_BUG_TRIMS_EARLY},
                               {"forward-overtakes", .broker = CNK_BROKER_BUG_FORWARD_OVERTAKES},
                               {"two-queues", .broker = CNK_BROKER_BUG_TWO_QUEUES},
                               {"local-overtakes", .broker = CNK_BROKER_BUG_LOCAL_OVERTAKES},
                               {"any-first", .broker = CNK_BROKER_BUG_ANY_FIRST},
                               {"wide-window", .broker = CNK_BROKER_BUG_WIDE_WINDOW},
                               {"refuses-open", .broker = CNK_BROKER_BUG_REFUSES_OPEN},
                               {"certain-times-out", .broker = CNK_BROKER_BUG_CERTAIN_TIMES_OUT},
                               {"conflicts-itself", .broker = CNK_BROKER_BUG_CONFLICTS_ITSELF},
                               {"conflicts-early", .broker = CNK_BROKER_BUG_CONFLICTS_EARLY},
                               {"keys-uncut", .log = CNK_LOG_BUG_KEYS_UNCUT},
                               {"keys-unwritten", .log = CNK_LOG_BUG_KEYS_UNWRITTEN},
                               {"takes-data", .broker = CNK_BROKER_BUG_TAKES_DATA},
                               {"sends-data", .replica = CNK_REPLICA_BUG_SENDS_DATA},
                               {"keeps-deleted", .broker = CNK_BROKER_BUG_KEEPS_DELETED},
                               {"spares-nothing", .broker = CNK_BROKER_BUG_SPARES_NOTHING},
                               {"sends-term-0", .broker = CNK_BROKER_BUG_SENDS_TERM_0},
                               {"two-voters", .broker = CNK_BROKER_BUG_TWO_VOTERS},
                               {"reads-early", .broker = CNK_BROKER_BUG_READS_EARLY},
                               {"acks-for-ever", .broker = CNK_BROKER_BUG_ACKS_FOR_EVER},
                               {"counts-unsynced", .broker = CNK_BROKER_BUG_COUNTS_UNSYNCED},
                               {"follower-resets", .broker = CNK_BROKER_BUG_FOLLOWER_RESETS},
                               {"stale-serves", .broker = CNK_BROKER_BUG_STALE_SERVES},
                               {"names-earlier", .broker = CNK_BROKER_BUG_NAMES_EARLIER},
                               {"ticks-on", .replica = CNK_REPLICA_BUG_TICKS_ON},
                               {"repeats", .replica = CNK_REPLICA_BUG_REPEATS},
                               {"counts-entries", .replica = CNK_REPLICA_BUG_COUNTS_ENTRIES},
                               {"trims-needed", .replica = CNK_REPLICA_BUG_TRIMS_NEEDED},
                               {"fixed-timeout", .replica = CNK_REPLICA_BUG_FIXED_TIMEOUT},
                               {"any-epoch", .broker = CNK_BROKER_BUG_ANY_EPOCH},
                               {"any-image", .broker = CNK_BROKER_BUG_ANY_IMAGE},
                               {"trusts-caller", .broker = CNK_BROKER_BUG_TRUSTS_CALLER},
                               {"stop-is-final", .broker = CNK_BROKER_BUG_STOP_IS_FINAL},
                               {"unknown-early", .broker = CNK_BROKER_BUG_UNKNOWN_EARLY},
                               {"ends-unasked", .broker = CNK_BROKER_BUG_ENDS_UNASKED},
                               {"lost-return", .broker = CNK_BROKER_BUG_LOST_RETURN},
                               {"any-wins", .broker = CNK_BROKER_BUG_ANY_WINS},
                               {"deposed-delivers", .delivery = CNK_DELIVERY_BUG_DEPOSED_DELIVERS},
                               {"watch-reserves", .broker = CNK_BROKER_BUG_WATCH_RESERVES},
                               {"watch-lost", .broker = CNK_BROKER_BUG_WATCH_LOST},
                               {"aborted-untold", .broker = CNK_BROKER_BUG_ABORTED_UNTOLD},
                               {"no-gap", .broker = CNK_BROKER_BUG_NO_GAP},
                               {"leaves-open", .broker = CNK_BROKER_BUG_LEAVES_OPEN},
                               {.name = NULL}};

static void print_totals(void) {
    printf("%llu batches acknowledged, %llu of them sent again; %llu stops, %llu broken connections, "
           "%llu bytes from packs, %llu moves, %llu lost disks, %llu leaders died in their sleep, %llu replicas "
           "repaired, %llu transactions, %llu times two full disks, %llu recoveries",
           (unsigned long long)cluster_totals.acked, (unsigned long long)cluster_totals.repeated,
           (unsigned long long)cluster_totals.kills, (unsigned long long)cluster_totals.resets,
           (unsigned long long)cluster_totals.refilled, (unsigned long long)cluster_totals.moves,
           (unsigned long long)cluster_totals.disks, (unsigned long long)cluster_totals.woken,
           (unsigned long long)cluster_totals.repaired, (unsigned long long)cluster_totals.transactions,
           (unsigned long long)cluster_totals.filled, (unsigned long long)cluster_totals.recovered);
}

int main(int argc, char **argv) {
    return sim_main_of_broker(&(sim_program){"sim_cluster", 20, .run = run_seed, .print_totals = print_totals}, bugs,
                              argc, argv);
}
