/* Reads all replicas of this node now and then, so that damage is found while other nodes still have the records.
 *
 *     wait ─► the partition with the next higher stream ─► its packs, a piece at a time ─► … ─► no partition is left: wait
 *
 * Nobody else reads a follower's old records. What is found is noted for repair.c. Records in the object store are left out: all replicas
 * share those. Nothing is written down, so the first pass after a start comes at a random time within the interval.
 *
 * Owner: the shard's thread; the job reads. */
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/scrub.h"
#include "broker/shard/damage.h"
#include "broker/shard/peers.h"

#define MS UINT64_C(1000000)
#define PIECE_BYTES (1u << 20)
#define PAUSE_TICKS 1u /* after each piece, for each shard: 20 MiB/s at most */

static void on_due(cnk_deadline *deadline);

static void wait_ms(cnk_nodes *n, uint64_t ms) {
    cnk_shard *shard = cnk_nodes_shard(n);
    cnk_shard_deadline_set_reserved(shard, &n->controller->scrub.due, cnk_shard_now_ns(shard) + ms * MS);
}

void cnk_controller_scrub_open(cnk_nodes *n) {
    const chronik_io *io = n->broker->io;
    uint64_t any;
    if (n->broker->options.scrub_ms <= 0 || n->broker->options.tier == NULL) return;
    io->entropy(io->entropy_self, &any, sizeof any);
    n->controller->scrub.due.fire = on_due;
    wait_ms(n, any % (uint64_t)n->broker->options.scrub_ms);
}

/* From `index` on: the first entry that is in a pack of this node. 0: there is none, or no other replica could help. */
static uint64_t packed_from(const cnk_nodes *n, const cnk_partition *p, uint64_t index) {
    if (p == NULL || p->gone || p->damaged || p->replica == NULL || cnk_replica_config_of(p->replica)->new_.count < 2)
        return 0;
    if (index < cnk_replica_first_index(p->replica)) index = cnk_replica_first_index(p->replica);
    if (index > cnk_replica_released_index(p->replica)) return 0;
    index = cnk_tier_unstored_index(n->broker->options.tier, p->stream, index);
    return index <= cnk_replica_released_index(p->replica) ? index : 0;
}

static const cnk_partition *partition_after(const cnk_nodes *n, uint64_t stream) {
    const cnk_partition *p, *next = NULL;
    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;)
        if (p->stream > stream && (next == NULL || p->stream < next->stream) && packed_from(n, p, 1) != 0) next = p;
    return next;
}

static int64_t read_step(chronik_job *job) {
    cnk_nodes *n = &CNK_CONTAINER(job, cnk_controller, scrub.job)->nodes;
    cnk_tier_entries entries = {0};
    n->controller->scrub.code =
        cnk_tier_entries_left(n->broker->options.tier, n->controller->scrub.stream, n->controller->scrub.next,
                              n->controller->scrub.last, PIECE_BYTES, &entries, &n->controller->scrub.next, NULL);
    n->controller->scrub.read_bytes = entries.bytes.len;
    cnk_tier_entries_free(&entries);
    return CHRONIK_JOB_DONE;
}

/* The replica may have been deleted during a read. So a failure counts when the next read fails, too. */
static void read_done(chronik_job *job) {
    cnk_nodes *n = &CNK_CONTAINER(job, cnk_controller, scrub.job)->nodes;
    cnk_shard *shard = cnk_nodes_shard(n);
    const cnk_replica *r = shard->stopping ? NULL : cnk_controller_replica(n, n->controller->scrub.stream);
    const bool twice = n->controller->scrub.code != 0 && n->controller->scrub.failed;
    n->controller->scrub.failed = n->controller->scrub.code != 0 && !twice;
    n->scrubbed += n->controller->scrub.read_bytes;
    if (twice && r) (void)cnk_shard_damage_of_entries(n, r, n->controller->scrub.next, n->controller->scrub.code);
    if (twice) n->controller->scrub.next = UINT64_MAX;
    if (!shard->stopping)
        cnk_shard_peers_after(n, &n->controller->scrub.due, PAUSE_TICKS * (uint32_t)n->broker->shard_count);
    cnk_shard_release(shard);
}

static void on_due(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, scrub.due)->nodes;
    cnk_shard *shard = cnk_nodes_shard(n);
    if (shard->stopping) return;
    const cnk_partition *p = cnk_shard_partition(shard, n->controller->scrub.stream);
    n->controller->scrub.next = packed_from(n, p, n->controller->scrub.next);
    if (n->controller->scrub.next == 0 ||
        n->controller->scrub.next > n->controller->scrub.last) { /* what has come since waits for the next pass */
        p = partition_after(n, n->controller->scrub.stream);
        n->controller->scrub.stream = p ? p->stream : 0;
        n->controller->scrub.next = packed_from(n, p, 1);
        n->controller->scrub.last = p ? cnk_replica_released_index(p->replica) : 0;
        n->controller->scrub.failed = false;
    }
    if (p == NULL) {
        wait_ms(n, (uint64_t)n->broker->options.scrub_ms);
        return;
    }
    n->controller->scrub.job = (chronik_job){.loop = shard->loop, .step = read_step, .done = read_done};
    cnk_shard_hold(shard);
    n->broker->io->jobs_ops->submit(n->broker->io->jobs, CHRONIK_LANE_READ, &n->controller->scrub.job);
}
