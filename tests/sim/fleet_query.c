/* Query replicas in sim_fleet. The scenes have nodes 1 to 3 that store, the query node 4, and one compacted partition. */
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/snapshot_fetch.h"
#include "broker/shard/isr.h"
#include "sim/fleet.h"
#include "storage/log/batch_reader.h"

enum { STORING = 3, RECORDS_MAX = 4096, PAUSE_MS = 3000 };

static cnk_replica *replica_of(const fleet_node *n, int32_t partition) {
    const cnk_meta_topic *topic = fleet_serves(n) ? fleet_topic(n, 0) : NULL;
    return topic ? cnk_controller_replica(n->sim.broker->nodes, topic->partitions[partition].stream) : NULL;
}

const char *fleet_check_query_replicas(const fleet_node *n, size_t *ret_held) {
    const cnk_meta_topic *topic = fleet_topic(n, 0);
    *ret_held = 0;
    for (int32_t i = 0; topic && i < topic->partition_count; i++) {
        const cnk_voter *query = cnk_meta_query_node(fleet_image(n), topic, i);
        const cnk_replica *r = replica_of(n, i);
        *ret_held += query && query->node == n->id;
        if (query && query->node == n->id && r == NULL) return "a query node lacks a replica";
        if (n->fleet->compacts) continue; /* the scenes below look for the harm itself */
        if (cnk_shard_query_searcher(fleet_shard(n), topic, i) != (query ? query->node : -1))
            return "a node does not know the query replica";
        if (r && cnk_replica_config_of(r)->learners.count != (query != NULL)) return "a group has the wrong learners";
    }
    return NULL;
}

/* ---- a slow query node ---- */

static int32_t searcher_of(const fleet_node *n) {
    return cnk_shard_query_searcher(fleet_shard(n), fleet_topic(n, 0), 0);
}

static bool is_compacted_to(const fleet_node *n, int64_t offset) {
    return cnk_replica_dirt(replica_of(n, 0), INT64_MAX).clean_to >= offset;
}

static bool may_stop(const fleet_node *n) {
    return cnk_shard_isr_without_self(n->sim.broker->nodes, replica_of(n, 0)) == CNK_QUORUM_KEPT;
}

void fleet_slow_query_node(fleet *f) {
    fleet_node *query = f->nodes[STORING], *gone = f->nodes[fleet_below(f, STORING)];
    fleet_steps(f, 500);
    query->cut_off = fleet_below(f, 2);
    sim_world_hang(query->sim.world, !query->cut_off);
    fleet_steps(f, CNK_CLUSTER_SILENCE_MS + 500);
    int64_t end = f->lanes[0].end;
    for (int i = 0; i < STORING; i++) {
        FLEET_UNTIL(f, may_stop(f->nodes[i]), "a query node holds up a stop");
        FLEET_UNTIL(f, is_compacted_to(f->nodes[i], end), "a query node holds up compaction");
        FLEET_UNTIL(f, searcher_of(f->nodes[i]) < 0, "searches go to a query node that is behind");
    }
    fleet_kill(gone, UINT64_MAX);
    end = f->lanes[0].end + 10;
    FLEET_UNTIL(f, f->lanes[0].end >= end, "a query node holds up acknowledgements");
    query->cut_off = false;
    sim_world_hang(query->sim.world, false);
    FLEET_UNTIL(f,
                replica_of(query, 0) && cnk_log_end(cnk_replica_log(replica_of(query, 0))) >= end &&
                    searcher_of(query) == query->id,
                "a query replica does not catch up");
    for (int i = 0; i < STORING && !f->failed; i++) {
        if (f->nodes[i] == gone) continue;
        if (may_stop(f->nodes[i])) FLEET_WRONG(f, "a query replica counts for a stop");
        if (!cnk_replica_leads(replica_of(f->nodes[i], 0))) fleet_kill(f->nodes[i], UINT64_MAX);
    }
    end = f->lanes[0].end + 1; /* one batch may be under way */
    fleet_steps(f, 500);
    if (f->lanes[0].end > end) FLEET_WRONG(f, "a query replica counts for acknowledgements");
}

/* ---- a slow copy ---- */

static struct reading {
    cnk_fetch op;
    cnk_fetch_part part;
    int64_t next;
    bool busy, there[RECORDS_MAX];
} reading; /* a failed run leaves its fetch to the end of the node */

static void on_fetched(cnk_fetch *op) {
    cnk_log_batch_reader batches = {0};
    cnk_log_batch_reader_set(&batches, reading.part.slices, reading.part.slice_count, reading.next, INT64_MAX);
    reading.next = cnk_log_batch_reader_next_offset(&batches);
    while (cnk_log_batch_reader_batch(&batches) == 1)
        reading.there[batches.batch.base_sequence] = batches.batch.count > 0;
    cnk_log_batch_reader_free(&batches);
    cnk_broker_fetch_end(op);
    reading.busy = false;
}

static void run_fetch(void *arg) {
    reading.part = (cnk_fetch_part){.route.topic = {FLEET_TOPIC, sizeof FLEET_TOPIC - 1},
                                    .leader_epoch = -1,
                                    .offset = reading.next,
                                    .bytes_max = 1 << 20};
    reading.op = (cnk_fetch){
        .any_replica = true, .bytes_max = 1 << 20, .parts = &reading.part, .part_count = 1, .done = on_fetched};
    const int rc = cnk_broker_fetch(fleet_shard(arg), &reading.op);
    reading.busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_fetched(&reading.op);
}

static bool has_read(fleet_node *n, int64_t end) {
    if (!reading.busy && reading.next < end) sim_world_on(n->sim.world, 0, run_fetch, n);
    return !reading.busy && reading.next >= end;
}

/* The query node does not compact here, so the reads fit together. */
static void check_tombstones(fleet_node *n) {
    const int64_t end = cnk_log_high_watermark(cnk_replica_log(replica_of(n, 0)));
    reading = (struct reading){.next = 0};
    FLEET_UNTIL(n->fleet, has_read(n, end), "a query replica cannot be read");
    for (int64_t offset = 0; offset + FLEET_TOMBSTONE_LAG < end; offset += 2)
        if (reading.there[offset] && !reading.there[offset + FLEET_TOMBSTONE_LAG])
            FLEET_WRONG(n->fleet, "a deleted key is back in a query replica");
}

/* As a throttle does. False: no node has sent entries yet. */
static bool pause_copy(const fleet *f) {
    for (int i = 0; i < STORING; i++) {
        _Atomic uint64_t *free_ns = &cnk_controller_shared(f->nodes[i]->sim.broker->nodes)->copies_free_ns;
        if (*free_ns == 0) continue;
        *free_ns += PAUSE_MS * SIM_MILLISECOND;
        return true;
    }
    return false;
}

static void shrink_answers(unsigned bits) {
#ifdef CNK_TEST_HOOKS
    cnk_snapshot_shift = bits;
#else
    (void)bits;
#endif
}

void fleet_slow_query_copy(fleet *f) {
    fleet_node *query = f->nodes[STORING];
    fleet_lose_disk(query);
    fleet_steps(f, 50);
    for (int i = 0; i < STORING; i++) cnk_controller_shared(f->nodes[i]->sim.broker->nodes)->copies_free_ns = 0;
    shrink_answers(6);
    FLEET_UNTIL(f, pause_copy(f), "a query node does not begin its copy");
    shrink_answers(0);
    FLEET_UNTIL(f, replica_of(query, 0), "a query node does not end its copy");
    if (!f->failed) check_tombstones(query);
}
