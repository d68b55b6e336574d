/* One shard's replicas and its WAL port: hands the port's events to the replicas, and starts writes once for each batch
 * of the loop's events.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "platform/base/assert.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "replication/replica/internal.h"

static void on_durable(void *arg, cnk_wal_stream *stream, uint64_t durable_index);
static void on_durable_end(void *arg);
static void on_fenced(void *arg, const chronik_error *why);
static void on_writable(void *arg);
static void on_sealed(void *arg, uint32_t file_seq);
static int on_snapshot(void *arg, cnk_wal_stream *stream, cnk_writer *out, uint64_t *ret_applied_index);
static void run_kick(chronik_post *post);

#define WINDOW_BYTES (UINT32_C(16) << 20) /* under way to one member: 1 GB/s, if it answers within 16 ms */

static const cnk_wal_port_events port_events = {.durable = on_durable,
                                                .durable_end = on_durable_end,
                                                .fenced = on_fenced,
                                                .writable = on_writable,
                                                .sealed = on_sealed,
                                                .snapshot = on_snapshot};

/* The metadata lives on shard 0; partitions are spread. Not part of anything on disk. */
size_t cnk_replica_shard_of(uint64_t stream, size_t shard_count) {
    return stream == 1 ? 0 : (size_t)(cnk_hash_u64(stream) % shard_count);
}

/* What one message brings must find room in a log of the same size, or it waits for ever. */
static uint32_t message_bytes(cnk_wal *wal, uint32_t most) {
    cnk_wal_stats stats;
    cnk_wal_stats_get(wal, &stats);
    return stats.budget_bytes / 16 < most ? (uint32_t)(stats.budget_bytes / 16) : most;
}

int cnk_replica_shard_open(const cnk_replica_shard_options *options, cnk_replica_shard **ret_shard) {
    cnk_replica_shard *shard = cnk_calloc(1, sizeof *shard);
    if (shard == NULL) return CHRONIK_ENOMEM;
    shard->options = *options;
    shard->options.log.wal = options->wal;
    shard->options.log.producers = 0;
    cnk_stages_init(&shard->stages, options->loop);
    shard->kick.run = run_kick;
    shard->raft = (chronik_raft_settings)CHRONIK_RAFT_SETTINGS_INIT;
    shard->raft.window_bytes_max = WINDOW_BYTES;
    shard->raft.log = cnk_replica_raft_log;
    shard->raft.sleep_ticks = options->sleep_ticks ? options->sleep_ticks : CNK_REPLICA_SLEEP_TICKS;
    shard->raft.message_bytes_max = message_bytes(options->wal, shard->raft.message_bytes_max);
    cnk_list_init(&shard->replicas);
    cnk_list_init(&shard->flushes);
    cnk_list_init(&shard->configs);
    cnk_list_init(&shard->groups);
    cnk_list_init(&shard->sleepers);
    cnk_list_init(&shard->unsynced);
    cnk_list_init(&shard->notices);
    int rc = cnk_wal_port_open(options->wal, options->loop, &port_events, shard, &shard->port);
    if (rc == 0 && options->tier != NULL) {
        rc = cnk_tier_port_open(options->tier, options->loop, shard->port, &shard->tier);
        if (rc != 0) cnk_wal_port_close(shard->port);
    }
    if (rc != 0) {
        cnk_free(shard);
        return rc;
    }
    *ret_shard = shard;
    return 0;
}

void cnk_replica_shard_drain(cnk_replica_shard *shard, void (*drained)(void *arg, int code), void *arg) {
    cnk_wal_drain(shard->port, drained, arg);
}

void cnk_replica_shard_close(cnk_replica_shard *shard) {
    if (shard == NULL) return;
    cnk_tier_port_close(shard->tier);
    cnk_wal_port_close(shard->port);
    CNK_LIST_EACH (node, &shard->replicas) cnk_replica_forget(CNK_CONTAINER(node, cnk_replica, node));
    if (shard->ticks) shard->options.loop->ops->timer_free(shard->options.loop->self, shard->ticks);
    cnk_replica_notices_close(shard);
    cnk_free(shard->congestion.members);
    cnk_free(shard);
}

uint32_t cnk_replica_message_bytes(const cnk_replica_shard *shard) { return shard->raft.message_bytes_max; }
cnk_wal_port *cnk_replica_shard_port(cnk_replica_shard *shard) { return shard->port; }
cnk_stages *cnk_replica_shard_stages(cnk_replica_shard *shard) { return &shard->stages; }

uint32_t cnk_replica_shard_producers(const cnk_replica_shard *shard) { return shard->options.log.producers; }
void cnk_replica_kick(cnk_replica_shard *shard) {
    if (shard->kick_waiting) return;
    shard->kick_waiting = true;
    cnk_stages_defer(&shard->stages, CNK_STAGE_WRITE, &shard->kick);
}

static void run_kick(chronik_post *post) {
    cnk_replica_shard *shard = CNK_CONTAINER(post, cnk_replica_shard, kick);
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->flushes)) != NULL;)
        cnk_replica_raft_flush(CNK_CONTAINER(node, cnk_replica, flush_node));
    shard->kick_waiting = false; /* only now: this kick covers the rows and flushes that those steps have added */
    cnk_wal_kick(shard->port);
}

static void on_durable(void *arg, cnk_wal_stream *stream, uint64_t durable_index) {
    (void)arg;
    cnk_replica *replica = cnk_wal_stream_owner(stream);
    if (replica) cnk_replica_raft_durable(replica, durable_index);
}

/* ---- ticks: only where there are others, and somebody is awake ------------------------------------------------------- */

static void tick_later(cnk_replica_shard *shard) {
    const chronik_loop *loop = shard->options.loop;
    shard->ticking = !cnk_list_empty(&shard->groups);
    if (!shard->ticking) return;

    const uint64_t tick_ns = cnk_replica_tick_ns(shard), next_ns = (cnk_replica_run_ns(shard) / tick_ns + 1) * tick_ns;
    loop->ops->timer_set(loop->self, shard->ticks, cnk_run_clock_due(shard->options.clock, next_ns));
}

static void tick(void *arg) {
    cnk_replica_shard *shard = arg;
    const uint32_t now = cnk_replica_tick_now(shard);
    cnk_list rest, *node;
    cnk_replica_congestion_tick(shard, now);
    cnk_timeouts_shard_tick(shard, now);
    cnk_list_move(&shard->groups, &rest);
    while ((node = cnk_list_turn(&rest, &shard->groups)) != NULL)
        cnk_replica_raft_tick(CNK_CONTAINER(node, cnk_replica, group_node), now);
    tick_later(shard);
}

int cnk_replica_ticks_begin(cnk_replica_shard *shard) {
    const chronik_loop *loop = shard->options.loop;
    const int rc = shard->ticks ? 0 : loop->ops->timer_new(loop->self, tick, shard, &shard->ticks);
    if (rc == 0 && !shard->ticking) tick_later(shard);
    return rc;
}

/* For whoever wakes, no time has passed. */
void cnk_replica_sleeps(cnk_replica *r, bool asleep) {
    cnk_replica_shard *shard = r->shard;
    r->asleep = asleep;
    r->now = r->heard = 0;
    if (asleep) cnk_progress_forget(r);
    cnk_list_remove(&r->group_node);
    cnk_list_push_back(asleep ? &shard->sleepers : &shard->groups, &r->group_node);
    if (!asleep) (void)cnk_replica_ticks_begin(shard); /* the timer is there */
    if (!asleep && shard->options.woken) shard->options.woken(shard->options.arg, r);
}

static void on_durable_end(void *arg) {
    cnk_replica_shard *shard = arg;
    const uint64_t rows = cnk_wal_port_durable(shard->port);
    cnk_list rest, *node;
    cnk_list_move(&shard->unsynced, &rest);
    while ((node = cnk_list_turn(&rest, &shard->unsynced)) != NULL) /* a commit may drop others */
        cnk_replica_raft_synced(cnk_peers_replica(node), rows);
    if (shard->options.committed_end) shard->options.committed_end(shard->options.arg);
}

static void on_fenced(void *arg, const chronik_error *why) {
    cnk_replica_shard *shard = arg;
    shard->fenced = true;
    cnk_list rest, *node;
    cnk_list_move(&shard->replicas, &rest);
    while ((node = cnk_list_turn(&rest, &shard->replicas)) != NULL)
        cnk_replica_raft_disk_failed(CNK_CONTAINER(node, cnk_replica, node));
    if (shard->options.fenced) shard->options.fenced(shard->options.arg, why);
}

void cnk_replica_shard_writable(cnk_replica_shard *shard) {
    if (shard->options.writable) shard->options.writable(shard->options.arg);
}

static void on_writable(void *arg) { cnk_replica_shard_writable(arg); }

static void on_sealed(void *arg, uint32_t file_seq) {
    cnk_replica_shard *shard = arg;
    if (shard->options.sealed) shard->options.sealed(shard->options.arg, file_seq);
}

/* A stream without a replica (damaged, left alone) keeps the state that it had. */
static int on_snapshot(void *arg, cnk_wal_stream *stream, cnk_writer *out, uint64_t *ret_applied_index) {
    (void)arg;
    cnk_replica *replica = cnk_wal_stream_owner(stream);
    if (replica) {
        *ret_applied_index = replica->commit_index;
        return cnk_replica_state_write(replica, out);
    }
    const uint8_t *blob = NULL;
    size_t len = 0;
    cnk_wal_stream_blob(stream, &blob, &len, ret_applied_index);
    cnk_write_bytes(out, blob, len);
    return out->error;
}

const cnk_replica *cnk_replica_shard_next(const cnk_replica_shard *shard, const cnk_replica *after) {
    cnk_list *next = after ? after->node.next : shard->replicas.next;
    return next == &shard->replicas ? NULL : CNK_CONTAINER(next, cnk_replica, node);
}
