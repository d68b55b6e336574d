/* What /metrics tells, in Prometheus' text format 0.0.4. chronik_metrics(7) is the list, and a test holds both to each other.
 *
 * All figures are counters that their owners write without locks and any thread may read; what a look costs, it costs
 * here. Each family is there from the start, with its HELP and TYPE, though it may have no sample yet.
 *
 * Limits: one series for each API that has been asked for, CNK_LATENCY_BUCKETS and CNK_SIZES_BUCKETS buckets of a
 * histogram, metrics.topics.max topics; the topics seen are remembered in some 100 bytes each.
 *
 * Owner: shard 0's thread. */
#include "node/telemetry/metrics.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "broker/core/undo.h"
#include "broker/kafka/instances.h"
#include "broker/oauth/oauth.h"
#include "node/runtime/guards.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/runtime/store.h"
#include "node/telemetry/group_lag.h"
#include "node/telemetry/metrics_process.h"
#include "node/telemetry/metrics_topics.h"
#include "node/telemetry/span_export.h"
#include "node/telemetry/telemetry.h"
#include "node/transport/transport.h"
#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/problem/list.h"
#include "replication/meta/tokens.h"
#include "storage/tier/slack.h"
#include "storage/tier/space.h"
#include "storage/tier/written.h"
#include "storage/wal/hang.h"
#include "storage/wal/pace.h"

typedef struct telemetry_metrics {
    metrics_topics topics;
    double started; /* the process, Unix time; 0: not known */
} telemetry_metrics;

enum {
    BUDGET_PRODUCE,
    BUDGET_CONTROL,
    BUDGET_SESSIONS,
    BUDGET_HOT,
    BUDGET_COLD,
    BUDGET_UNSYNCED,
    BUDGET_REQUESTS,
    BUDGET_SQL,
    BUDGETS
};

/* Everything that is a number, from all over the node. */
typedef struct totals {
    cnk_shard_stats broker; /* of all shards; not its budgets */
    cnk_kafka_use budgets[BUDGETS];
    cnk_wal_stats wal;
    cnk_tier_stats tier;
    cnk_members_stats members;
    uint64_t pace, slack_bytes;
    cnk_undo_stats undo;
    uint64_t connections, accepted, received_bytes, sent_bytes, storage_bytes, ready, wal_full, fenced, paused, damaged,
        wal_hung, rights_refused, acls, spans_sent, spans_dropped;
    chronik_disk_space space;
    cnk_space_account account;
    uint64_t leaderless;
    cnk_guard_gaps gaps;
    cnk_oauth_stats oauth;
    cnk_instances_stats clients;
    uint64_t pushes_sent, pushes_dropped, delegation_tokens;
} totals;

typedef struct plain_metric { /* a uint64_t of totals */
    const char *name, *type, *help;
    size_t at;
} plain_metric;

#define COUNTER(name, field, help)                                                                                     \
    { name, "counter", help, offsetof(totals, field) }
#define GAUGE(name, field, help)                                                                                       \
    { name, "gauge", help, offsetof(totals, field) }

static const plain_metric plain[] = {
    GAUGE("chronik_ready", ready, "1 while the node serves."),
    GAUGE("chronik_fenced", fenced, "1 once a write or a sync has failed, until the next start."),
    COUNTER("chronik_damaged_places_total", damaged,
            "Places on the disk, found since the start, that cannot be read; the log names each."),
    GAUGE("chronik_disk_free_bytes", space.usable_bytes, "Free space of the data directory's file system."),
    GAUGE("chronik_disk_size_bytes", space.total_bytes, "Size of that file system; 0: unknown."),
    GAUGE("chronik_disk_live_bytes", account.live_bytes, "Needed bytes of packs and the write-ahead log."),
    GAUGE("chronik_disk_reclaimable_bytes", account.reclaimable_bytes, "Deleted records and padding in packs."),
    GAUGE("chronik_disk_held_bytes", account.held_bytes, "Deleted data that a backup or an upload holds."),
    GAUGE("chronik_partitions_leaderless", leaderless,
          "Partitions of the whole cluster for which this node knows no leader."),
    COUNTER("chronik_elections_total", members.elections,
            "Elections that this node has won, in partitions of several replicas."),
    /* bytes and records, in and out */
    COUNTER("chronik_messages_received_total", broker.produce_records, "Messages received in valid batches."),
    COUNTER("chronik_messages_stored_total", broker.stored_records, "Messages that are durable."),
    COUNTER("chronik_produced_batches_total", broker.produce_parts, "Record batches received."),
    COUNTER("chronik_produced_bytes_total", broker.produce_bytes, "Bytes of record batches received."),
    COUNTER("chronik_fetched_partitions_total", broker.fetch_parts, "Partitions in answered fetches."),
    COUNTER("chronik_fetched_bytes_total", broker.fetch_bytes, "Bytes of record batches served."),
    COUNTER("chronik_fetched_cold_bytes_total", broker.fetch_cold_bytes, "Of these, bytes that were read from files."),
    COUNTER("chronik_fetched_ahead_bytes_total", broker.fetch_ahead_bytes,
            "Of these, bytes that had been read already: ahead, or for another consumer."),
    COUNTER("chronik_fetched_follower_bytes_total", broker.fetch_follower_bytes,
            "Bytes that this node served as a follower, to consumers in its rack."),
    COUNTER("chronik_early_acknowledgements_total", broker.early_acks,
            "Batches that a majority had synced, and that were acknowledged before this node's own sync."),
    COUNTER("chronik_received_bytes_total", received_bytes, "Bytes received from Kafka clients."),
    COUNTER("chronik_sent_bytes_total", sent_bytes, "Bytes sent to Kafka clients."),
    /* connections */
    GAUGE("chronik_active_connections", connections, "Connections of Kafka clients."),
    COUNTER("chronik_accepted_connections_total", accepted, "Connections accepted."),
    COUNTER("chronik_rights_refused_total", rights_refused, "Operations of clients that authorization refused."),
    GAUGE("chronik_acls", acls, "Access control lists."),
    GAUGE("chronik_acls_ignored", gaps.ignored_acls, "ACLs that this node ignores, because it has no authorizer."),
    GAUGE("chronik_passwords_hidden", gaps.hidden_passwords, "Users whose stored password sasl.users hides."),
    GAUGE("chronik_nodes_guarded_differently", gaps.differing_nodes,
          "Other nodes whose options for logins and ACLs differ from this node's."),
    GAUGE("chronik_oauth_keys", oauth.keys, "Keys that verify tokens."),
    COUNTER("chronik_oauth_key_fetches_failed_total", oauth.fetches_failed, "Fetches of these keys that failed."),
    COUNTER("chronik_oauth_tokens_accepted_total", oauth.accepted, "Tokens that were checked and accepted."),
    COUNTER("chronik_oauth_tokens_refused_total", oauth.refused, "Tokens that were refused."),
    COUNTER("chronik_oauth_tokens_undecided_total", oauth.undecided, "Tokens whose keys could not be fetched."),
    GAUGE("chronik_delegation_tokens", delegation_tokens, "Delegation tokens in the metadata."),
    GAUGE("chronik_client_instances", clients.instances, "Clients that push their metrics to this node."),
    COUNTER("chronik_client_pushes_total", clients.pushes, "Pushes of clients' metrics that were accepted."),
    COUNTER("chronik_client_pushes_sent_total", pushes_sent, "Pushes that the collector has taken."),
    COUNTER("chronik_client_pushes_dropped_total", pushes_dropped,
            "Pushes that found no room, or that the collector did not take."),
    COUNTER("chronik_spans_sent_total", spans_sent, "Spans of traces that the collector has taken."),
    COUNTER("chronik_spans_dropped_total", spans_dropped,
            "Spans that found no room, or that the collector did not take."),
    /* what waits */
    GAUGE("chronik_waiting_fetches", broker.waiting_fetches, "Fetches that wait for data."),
    GAUGE("chronik_waiting_produces", broker.waiting_parts,
          "Batches that wait for room in the log, or for a conversion."),
    COUNTER("chronik_refused_produces_total", broker.waiting.refused, "Batches refused since too many waited."),
    /* partitions, producers */
    GAUGE("chronik_partitions", broker.partitions, "Partitions."),
    GAUGE("chronik_deleted_topics", undo.topics, "Deleted topics that can be restored."),
    GAUGE("chronik_deleted_partitions", undo.partitions, "Partitions of these topics."),
    GAUGE("chronik_deleted_bytes", undo.bytes, "Bytes of these topics on this node's disk."),
    COUNTER("chronik_topic_restores_total", undo.restores, "Deleted topics that were restored through this node."),
    GAUGE("chronik_producers", broker.producers, "Idempotent producers remembered."),
    GAUGE("chronik_idempotency_keys", broker.keys, "Idempotency keys remembered."),
    COUNTER("chronik_idempotency_keys_evicted_total", broker.keys_evicted,
            "Idempotency keys forgotten early because there were too many."),
    GAUGE("chronik_schedule_waiting_records", broker.scheduled, "Records that wait in scheduling topics led here."),
    COUNTER("chronik_schedule_copied_records_total", broker.scheduled_copies,
            "Scheduled records that this node has copied to their targets."),
    COUNTER("chronik_idempotency_duplicates_total", broker.key_duplicates,
            "Batches that were not stored again because their idempotency key was known."),
    COUNTER("chronik_forward_calls_total", broker.forward_calls,
            "Calls that this node has forwarded to a leader or coordinator on another node."),
    COUNTER("chronik_forward_retries_total", broker.forward_retries,
            "Tries of forwarded calls that failed for a cause that may pass."),
    COUNTER("chronik_forward_failures_total", broker.forward_failures,
            "Forwarded calls that no leader or coordinator answered in the end."),
    COUNTER("chronik_forward_served_total", broker.forward_served,
            "Forwarded calls that this node has received from other nodes."),
    COUNTER("chronik_queue_delivered_total", broker.queues[CNK_QUEUE_DELIVERED],
            "Records that share groups have acquired, each attempt counted."),
    COUNTER("chronik_queue_accepted_total", broker.queues[CNK_QUEUE_ACCEPTED],
            "Records that share groups have accepted."),
    COUNTER("chronik_queue_released_total", broker.queues[CNK_QUEUE_RELEASED],
            "Records that a member or the end of its session has released."),
    COUNTER("chronik_queue_rejected_total", broker.queues[CNK_QUEUE_REJECTED],
            "Records that share groups have rejected."),
    COUNTER("chronik_queue_expired_total", broker.queues[CNK_QUEUE_EXPIRED], "Records whose lock has expired."),
    COUNTER("chronik_queue_exhausted_total", broker.queues[CNK_QUEUE_EXHAUSTED],
            "Records whose last attempt has failed."),
    COUNTER("chronik_queue_dropped_total", broker.queues[CNK_QUEUE_DROPPED],
            "Records that were given up without a dead letter."),
    COUNTER("chronik_queue_deleted_total", broker.queues[CNK_QUEUE_DELETED],
            "Offsets that were deleted before their share group finished them."),
    COUNTER("chronik_queue_dead_letters_total", broker.queues[CNK_QUEUE_LETTERS], "Dead letters written."),
    COUNTER("chronik_queue_dead_letter_failures_total", broker.queues[CNK_QUEUE_LETTER_FAILURES],
            "Failed tries to write dead letters."),
    COUNTER("chronik_queue_state_writes_total", broker.queues[CNK_QUEUE_WRITES], "Commits of a queue's state."),
    COUNTER(
        "chronik_queue_order_doubts_total", broker.queues[CNK_QUEUE_DOUBTS],
        "Locks in ordered queues that have ended without an acknowledgement, so that a worker may have overlapped."),
    COUNTER("chronik_queue_order_breaks_total", broker.queues[CNK_QUEUE_BREAKS],
            "Jobs of ordered queues that were skipped or deleted, so that their keys went on without them."),
    GAUGE("chronik_queue_waiting_records", broker.queues[CNK_QUEUE_WAITING], "Records that wait for a member."),
    GAUGE("chronik_queue_locked_records", broker.queues[CNK_QUEUE_LOCKED], "Records that members have locked."),
    GAUGE("chronik_queue_delayed_records", broker.queues[CNK_QUEUE_DELAYED],
          "Records that wait for their next attempt."),
    GAUGE("chronik_queue_archiving_records", broker.queues[CNK_QUEUE_ARCHIVING],
          "Records that wait for their dead letters."),
    GAUGE("chronik_queue_stopped_keys", broker.queues[CNK_QUEUE_STOPPED],
          "Keys of ordered queues whose oldest job has failed for good."),
    GAUGE("chronik_queue_sessions", broker.queues[CNK_QUEUE_SESSIONS], "Open share sessions."),
    GAUGE("chronik_queue_memory_bytes", broker.queues[CNK_QUEUE_BYTES], "Memory for the state of queues."),
    COUNTER("chronik_expired_bytes_total", broker.expired_bytes,
            "Bytes of records that retention has deleted, by age or by size."),
    COUNTER("chronik_expired_records_total", broker.expired[CNK_LIMIT_AGE], "Offsets of those records."),
    COUNTER("chronik_expired_commits_total", broker.expired[CNK_LIMIT_OFFSETS], "Committed offsets that have expired."),
    COUNTER("chronik_expired_producers_total", broker.expired[CNK_LIMIT_PRODUCERS],
            "Idle producer ids that have expired, counted for each partition."),
    COUNTER("chronik_expired_transactional_ids_total", broker.expired[CNK_LIMIT_TXN_IDS],
            "Idle transactional ids that have expired."),
    COUNTER("chronik_compactions_total", tier.compactions, "Rounds of compaction, each of one partition."),
    COUNTER("chronik_compacted_bytes_total", tier.compacted_bytes, "Bytes that compaction has read."),
    COUNTER("chronik_compacted_records_total", tier.compacted_records, "Records that compaction has removed."),
    GAUGE("chronik_uncompacted_permille", broker.dirty_permille,
          "The largest uncompacted share of any partition, in thousandths."),
    COUNTER("chronik_producers_evicted_total", broker.producers_evicted,
            "Idempotent producers forgotten early because there were too many."),
    /* the write-ahead log */
    COUNTER("chronik_wal_syncs_total", wal.syncs, "Syncs of the write-ahead log."),
    COUNTER("chronik_wal_blocks_total", wal.blocks, "Blocks made durable."),
    COUNTER("chronik_wal_entries_total", wal.rows, "Entries made durable."),
    COUNTER("chronik_wal_payload_bytes_total", wal.payload_bytes, "Bytes of entries made durable."),
    COUNTER("chronik_wal_written_bytes_total", wal.bytes_written,
            "Bytes written, including the framing of the entries."),
    GAUGE("chronik_wal_queued_entries", wal.queued_rows, "Entries that wait for the writer."),
    GAUGE("chronik_wal_queued_bytes", wal.queued_bytes, "Bytes of entries that wait for the writer."),
    GAUGE("chronik_wal_files", wal.files_live, "Files in use."),
    GAUGE("chronik_wal_spare_files", wal.files_spare, "Files that are prepared, and free."),
    GAUGE("chronik_wal_disk_bytes", wal.bytes_on_disk, "Bytes of all files."),
    GAUGE("chronik_wal_budget_bytes", wal.budget_bytes, "The effective value of wal.budget.bytes."),
    GAUGE("chronik_wal_room_bytes", wal.room_bytes, "Bytes of data that may be accepted before a file is freed."),
    GAUGE("chronik_wal_group_room_bytes", wal.headroom_bytes,
          "Bytes that consumer groups may write before a file is freed."),
    COUNTER("chronik_wal_room_refused_total", wal.room_refused, "How often data found no room, and waited."),
    COUNTER("chronik_wal_checkpoints_total", wal.checkpoints, "Checkpoints taken."),
    GAUGE("chronik_wal_full", wal_full, "1 while the disk has no room for the next file."),
    GAUGE("chronik_wal_hung", wal_hung, "1 while a write has waited five seconds or more for the disk."),
    /* the cluster */
    GAUGE("chronik_nodes", members.nodes, "Nodes of the cluster, this one among them."),
    GAUGE("chronik_nodes_up", members.up, "Of these, nodes that are up, as this one sees it."),
    GAUGE("chronik_nodes_leaving", members.leaving, "Nodes that are being removed. The status says why one waits."),
    GAUGE("chronik_cluster_upgrade_due", members.upgrade_due,
          "1 while the cluster uses only the features of an earlier release."),
    GAUGE("chronik_metadata_voters", members.voters, "Nodes that vote on the metadata. The others observe it."),
    GAUGE("chronik_metadata_voters_up", members.voters_up,
          "Of these, nodes that are up. Changes of the metadata need a majority."),
    GAUGE("chronik_partitions_led", members.led, "Partitions that this node leads."),
    GAUGE("chronik_replicas_missing", members.missing,
          "Replicas of these partitions whose node is down, or that are out of sync."),
    GAUGE("chronik_query_replicas_missing", members.query_missing,
          "Partitions led here whose query node is down or out of sync."),
    GAUGE("chronik_replicas_damaged", members.damaged,
          "Replicas on this node that are damaged, and wait for a snapshot."),
    COUNTER("chronik_replicas_repaired_total", members.repaired, "Damaged replicas that snapshots have replaced."),
    GAUGE("chronik_replicas_unsure", members.unsure,
          "Replicas on this node that may have lost their last write, and have not caught up yet."),
    GAUGE("chronik_partitions_halted", members.halted,
          "Partitions that are halted, because their only replica is on this node, which has lost synced data."),
    COUNTER("chronik_replicas_scrubbed_bytes_total", members.scrubbed, "Bytes that were read only to find damage."),
    COUNTER("chronik_replicas_refilled_bytes_total", members.refilled,
            "Bytes sent from this node's packs to replicas that were far behind."),
    /* packs */
    GAUGE("chronik_packs", tier.packs, "Packs."),
    GAUGE("chronik_packs_open", tier.packs_open, "Packs whose files are open."),
    GAUGE("chronik_packs_bytes", tier.pack_bytes, "Bytes of packs."),
    GAUGE("chronik_packs_live_bytes", tier.live_bytes, "Of these, bytes of topics that still exist."),
    GAUGE("chronik_packs_slack_bytes", slack_bytes,
          "Padding and expired records that packs keep while the disk has space."),
    COUNTER("chronik_packs_written_total", tier.packs_written, "Packs written."),
    COUNTER("chronik_packs_in_place_total", tier.packs_in_place,
            "Packs written that keep the file of the write-ahead log which has their entries."),
    COUNTER("chronik_packs_written_bytes_total", tier.bytes_converted,
            "Bytes moved from the write-ahead log to packs."),
    COUNTER("chronik_packs_rewritten_total", tier.packs_rewritten, "Packs thinned out."),
    COUNTER("chronik_packs_merged_total", tier.packs_merged, "Small packs that have become parts of larger ones."),
    COUNTER("chronik_packs_deleted_total", tier.packs_deleted, "Packs deleted."),
    COUNTER("chronik_packs_catalog_failures_total", tier.catalog_failures,
            "How often the packs' catalog file could not be written."),
    COUNTER("chronik_packs_reads_total", tier.cold_reads, "Reads from packs."),
    COUNTER("chronik_packs_read_bytes_total", tier.cold_bytes, "Bytes read from packs."),
    GAUGE("chronik_packs_waiting_files", tier.files_waiting, "Files of the write-ahead log that are to become packs."),
    GAUGE("chronik_packs_paused", paused, "1 while packs cannot be written."),
    GAUGE("chronik_packs_unsorted", tier.packs_scattered,
          "Packs that kept their file of short batches, and are not sorted. Many stay so until a reader needs them "
          "sorted."),
    GAUGE("chronik_storage_pace_bytes", pace,
          "Bytes that background work may read and write in a second beside producers."),
    GAUGE("chronik_storage_usage_bytes", storage_bytes, "Bytes on disk: write-ahead log and packs."),
    /* the object store */
    GAUGE("chronik_store_segments", tier.segments, "Objects with records of this node's partitions."),
    GAUGE("chronik_store_pages", tier.pages, "Objects that each list up to 1,024 old segments."),
    COUNTER("chronik_store_page_reads_total", tier.page_reads, "Requests for such pages."),
    COUNTER("chronik_store_uploads_total", tier.uploads, "Objects that this node has put into the store."),
    COUNTER("chronik_store_uploaded_bytes_total", tier.uploaded_bytes, "Their bytes."),
    COUNTER("chronik_store_upload_failures_total", tier.upload_failures, "Uploads that failed, and are tried again."),
    COUNTER("chronik_store_evicted_bytes_total", tier.evicted_bytes,
            "Bytes of records that are in the store, and no longer on disk."),
    /* groups */
    GAUGE("chronik_group_members", broker.groups.members, "Members of groups."),
    COUNTER("chronik_group_rebalances_total", broker.groups.rebalances, "Rebalances begun."),
    COUNTER("chronik_group_offset_commits_total", broker.groups.offset_commits, "Offsets that were committed."),
    /* transactions */
    GAUGE("chronik_transactions_open", broker.groups.txns_open, "Transactions that are open, or being ended."),
    COUNTER("chronik_transactions_committed_total", broker.groups.txns_committed, "Transactions that were committed."),
    COUNTER("chronik_transactions_aborted_total", broker.groups.txns_aborted, "Transactions that were aborted."),
    COUNTER("chronik_transactions_timed_out_total", broker.groups.txns_timed_out,
            "Transactions aborted since their producers took too long."),
    COUNTER("chronik_transactions_fenced_total", broker.groups.txns_fenced,
            "Transactions aborted since another producer came with their id."),
};

/* ---- numbers -------------------------------------------------------------------------------------------------------- */

static void add_latency(cnk_latency_counts *to, const cnk_latency_counts *from) {
    for (size_t b = 0; b < CNK_LATENCY_BUCKETS; b++) to->buckets[b] += from->buckets[b];
    to->sum_ns += from->sum_ns;
}

static void add_shard(cnk_shard_stats *to, const cnk_shard_stats *from) {
    to->produce_parts += from->produce_parts;
    to->produce_bytes += from->produce_bytes;
    to->produce_records += from->produce_records;
    to->stored_records += from->stored_records;
    to->fetch_parts += from->fetch_parts;
    to->fetch_bytes += from->fetch_bytes;
    to->fetch_cold_bytes += from->fetch_cold_bytes;
    to->fetch_ahead_bytes += from->fetch_ahead_bytes;
    to->fetch_follower_bytes += from->fetch_follower_bytes;
    to->early_acks += from->early_acks;
    to->partitions += from->partitions;
    to->producers += from->producers;
    to->producers_evicted += from->producers_evicted;
    to->keys += from->keys;
    to->keys_evicted += from->keys_evicted;
    to->key_duplicates += from->key_duplicates;
    to->forward_calls += from->forward_calls;
    to->forward_retries += from->forward_retries;
    to->forward_failures += from->forward_failures;
    to->forward_served += from->forward_served;
    for (int i = 0; i < CNK_GROUP_TYPES; i++) to->groups.types[i] += from->groups.types[i];
    for (int i = 0; i < CNK_QUEUE_STATS; i++) to->queues[i] += from->queues[i];
    to->expired_bytes += from->expired_bytes;
    for (size_t i = 0; i < CNK_LIMITS; i++) to->expired[i] += from->expired[i];
    if (from->dirty_permille > to->dirty_permille) to->dirty_permille = from->dirty_permille;
    to->damaged_places += from->damaged_places;
    to->waiting_fetches += from->waiting_fetches;
    to->waiting_parts += from->waiting_parts;
    to->waiting.refused += from->waiting.refused;
    for (size_t i = 0; i < CNK_COORD_STATES; i++) to->groups.groups[i] += from->groups.groups[i];
    to->groups.members += from->groups.members;
    to->groups.rebalances += from->groups.rebalances;
    to->groups.offset_commits += from->groups.offset_commits;
    to->groups.txns_open += from->groups.txns_open;
    to->groups.txns_committed += from->groups.txns_committed;
    to->groups.txns_aborted += from->groups.txns_aborted;
    to->groups.txns_timed_out += from->groups.txns_timed_out;
    to->groups.txns_fenced += from->groups.txns_fenced;
    to->scheduled += from->scheduled;
    to->scheduled_copies += from->scheduled_copies;
    add_latency(&to->schedule_lateness, &from->schedule_lateness);
    add_latency(&to->produce_latency, &from->produce_latency);
    add_latency(&to->fetch_latency, &from->fetch_latency);
}

static void add_use(cnk_kafka_use *to, uint64_t limit, uint64_t used, uint64_t refused) {
    to->limit += limit;
    to->used += used;
    to->refused += refused;
}

static void add_pool(cnk_kafka_use *to, const cnk_memory_pool *pool) {
    add_use(to, pool->limit, pool->used, pool->waits + pool->refusals);
}

static void add_budgets(cnk_kafka_use *b, const cnk_shard_stats *one, const cnk_kafka *kafka) {
    cnk_kafka_stats k;
    cnk_kafka_stats_get(kafka, &k);
    add_use(&b[BUDGET_PRODUCE], k.produce.limit, k.produce.used, k.produce.refused);
    add_use(&b[BUDGET_CONTROL], k.control.limit, k.control.used, k.control.refused);
    add_use(&b[BUDGET_SESSIONS], k.sessions.limit, k.sessions.used, k.sessions.refused);
    add_use(&b[BUDGET_HOT], one->pinned.limit, one->pinned.used, one->pinned.refused);
    add_use(&b[BUDGET_COLD], one->cold.limit, one->cold.used, one->cold.refused);
}

static void add_tokens(const cnk_telemetry *telemetry, totals *t) {
    const cnk_runtime_shard *shard = telemetry->rt->shards;
    const cnk_meta_tokens *tokens = cnk_shard_image(shard->broker)->tokens;
    t->delegation_tokens = tokens ? tokens->count : 0;
    t->oauth = (cnk_oauth_stats){0};
    for (size_t i = 0; i < telemetry->transport->provider_count; i++) {
        const cnk_oauth_stats s =
            cnk_oauth_stats_get(telemetry->transport->providers[i], shard->loop->ops->wall_ms(shard->loop->self));
        t->oauth.keys += s.keys;
        t->oauth.fetches_failed += s.fetches_failed;
        t->oauth.accepted += s.accepted;
        t->oauth.refused += s.refused;
        t->oauth.undecided += s.undecided;
    }
}

static void add_pushes(const cnk_telemetry *telemetry, totals *t) {
    const chronik_loop *loop = telemetry->rt->shards[0].loop;
    t->clients = cnk_instances_stats_get(telemetry->transport->instances, loop->ops->now_ns(loop->self));
    cnk_telemetry_pushes_count(telemetry, &t->pushes_sent, &t->pushes_dropped);
    t->pushes_dropped += t->clients.dropped;
}

/* The shards count the replicas of deleted topics with the others. */
static void add_deleted(const cnk_telemetry *telemetry, totals *t) {
    cnk_broker_undo_stats_get(telemetry->rt->shards[0].broker, &t->undo);
    t->broker.partitions -= t->undo.replicas < t->broker.partitions ? t->undo.replicas : t->broker.partitions;
}

static void gather(const cnk_telemetry *telemetry, totals *t) {
    *t = (totals){.connections = atomic_load(&telemetry->transport->connections),
                  .ready = atomic_load(&telemetry->rt->state) == CNK_RUNTIME_READY};
    for (size_t i = 0; i < telemetry->rt->shard_count; i++) {
        const cnk_transport_shard *s = &telemetry->transport->shards[i];
        cnk_shard_stats one;
        cnk_shard_stats_get(s->base->broker, &one);
        add_shard(&t->broker, &one);
        add_budgets(t->budgets, &one, s->kafka);
        t->received_bytes += cnk_counter_get(&s->received_bytes);
        t->sent_bytes += cnk_counter_get(&s->sent_bytes);
        t->accepted += cnk_counter_get(&s->accepted);
    }
    cnk_broker_members_get(telemetry->rt->broker, &t->members);
    cnk_wal_stats_get(telemetry->rt->wal, &t->wal);
    cnk_tier_stats_get(telemetry->rt->tier, &t->tier);
    add_use(&t->budgets[BUDGET_UNSYNCED], t->wal.unsynced_bytes_max, t->wal.unsynced_bytes, t->wal.unsynced_refused);
    add_pool(&t->budgets[BUDGET_REQUESTS], &telemetry->rt->budget.requests);
    add_pool(&t->budgets[BUDGET_SQL], &telemetry->rt->budget.sql);
    t->storage_bytes = t->wal.bytes_on_disk + t->tier.pack_bytes;
    t->pace = cnk_wal_pace_rate(telemetry->rt->wal);
    t->slack_bytes = cnk_tier_slack_bytes(telemetry->rt->tier);
    t->wal_full = t->wal.full;
    t->wal_hung = cnk_wal_is_hung(telemetry->rt->wal);
    const cnk_meta_acls *acls = cnk_shard_image(telemetry->rt->shards[0].broker)->acls;
    t->acls = acls ? acls->count : 0;
    t->gaps = cnk_runtime_guards_gaps(telemetry->rt, telemetry->transport->users, NULL, NULL);
    t->rights_refused = atomic_load(&telemetry->rt->rights_refused);
    add_tokens(telemetry, t);
    add_pushes(telemetry, t);
    add_deleted(telemetry, t);
    cnk_telemetry_tracing_count(telemetry, &t->spans_sent, &t->spans_dropped);
    t->account = cnk_tier_space_account(telemetry->rt->tier);
    t->space = telemetry->rt->surveyed.space;
    t->leaderless = telemetry->rt->surveyed.leaderless;
    t->fenced = t->wal.fenced;
    t->paused = t->tier.paused;
    t->damaged = t->broker.damaged_places + atomic_load(&telemetry->rt->disk.damaged);
}

static void put_plain(cnk_writer *w, const totals *t) {
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        uint64_t value;
        memcpy(&value, (const char *)t + plain[i].at, sizeof value);
        cnk_prometheus_one(w, plain[i].name, plain[i].type, plain[i].help, value);
    }
}

static void put_problems(cnk_writer *w, const cnk_problems *problems) {
    cnk_prometheus_head(w, "chronik_problems", "gauge", "Entries in this node's list of problems, by code.");
    for (cnk_problem_kind kind = 0; kind < CNK_PROBLEM_KIND_COUNT; kind++) {
        const cnk_problem p = cnk_problem_of_kind(kind);
        if (p.severity > CNK_SEVERITY_WARNING) continue;

        cnk_putf(w, "chronik_problems{code=\"%s\",severity=\"%s\"}", p.code, cnk_problem_severity_name(p.severity));
        cnk_prometheus_value(w, cnk_problem_count(problems, kind));
    }
}

static void put_histograms(cnk_writer *w, const totals *t) {
    cnk_prometheus_head(w, "chronik_schedule_lateness_seconds", "histogram",
                        "From a scheduled record's due time until its copy is stored.");
    cnk_prometheus_latency(w, "chronik_schedule_lateness_seconds", "", &t->broker.schedule_lateness);
    cnk_prometheus_head(w, "chronik_produce_latency_seconds", "histogram", "From a produce request to its answer.");
    cnk_prometheus_latency(w, "chronik_produce_latency_seconds", "", &t->broker.produce_latency);
    cnk_prometheus_head(w, "chronik_fetch_latency_seconds", "histogram",
                        "From a fetch to its answer, with the time that it waited for data.");
    cnk_prometheus_latency(w, "chronik_fetch_latency_seconds", "", &t->broker.fetch_latency);
    cnk_prometheus_head(w, "chronik_wal_sync_latency_seconds", "histogram",
                        "How long syncs of the write-ahead log took.");
    cnk_prometheus_latency(w, "chronik_wal_sync_latency_seconds", "", &t->wal.sync_latency);
    cnk_prometheus_sizes(w, "chronik_wal_sync_entries", "Entries that one sync has made durable.", &t->wal.sync_rows);
    cnk_prometheus_sizes(w, "chronik_wal_sync_bytes", "Bytes of entries that one sync has made durable.",
                         &t->wal.sync_bytes);
}

static void put_groups(cnk_writer *w, const cnk_coord_stats *groups) {
    cnk_prometheus_head(w, "chronik_groups", "gauge", "Groups, by state.");
    for (size_t i = 0; i < CNK_COORD_STATES; i++) {
        cnk_prometheus_series(w, "chronik_groups", "state", cnk_coord_state_names[i], strlen(cnk_coord_state_names[i]));
        cnk_prometheus_value(w, groups->groups[i]);
    }
    cnk_prometheus_head(w, "chronik_groups_by_type", "gauge", "Groups, by type.");
    for (size_t i = 0; i < CNK_GROUP_TYPES; i++) {
        cnk_prometheus_series(w, "chronik_groups_by_type", "type", cnk_group_type_names[i],
                              strlen(cnk_group_type_names[i]));
        cnk_prometheus_value(w, groups->types[i]);
    }
}

/* ---- requests, connections, memory ---------------------------------------------------------------------------------- */

/* Only what has been asked for: the list stays short, and an old client stands out. */
static void put_requests(cnk_writer *w, const cnk_telemetry *telemetry) {
    char text[256];
    size_t len = 0;
    const char *name;
    cnk_prometheus_head(w, "chronik_requests_total", "counter", "Requests of Kafka clients, by API and version.");
    for (size_t row = 0; (name = cnk_kafka_api_name(row, &len)) != NULL; row++)
        for (int v = 0; v < CNK_KAFKA_VERSIONS_MAX; v++) {
            uint64_t n = 0;
            for (size_t i = 0; i < telemetry->rt->shard_count; i++)
                n += cnk_counter_get(&telemetry->transport->shards[i].counts.requests[row][v]);
            if (n == 0) continue;
            snprintf(text, sizeof text, "chronik_requests_total{api=\"%.*s\",version=\"%d\"} %" PRIu64 "\n", (int)len,
                     name, v, n);
            cnk_put(w, text);
        }
    cnk_prometheus_head(
        w, "chronik_request_latency_seconds", "histogram",
        "From the end of a request's header to its answer, by API; a fetch may wait for data, a member for its group.");
    for (size_t row = 0; (name = cnk_kafka_api_name(row, &len)) != NULL; row++) {
        cnk_latency_counts l = {{0}, 0};
        uint64_t n = 0;
        for (size_t i = 0; i < telemetry->rt->shard_count; i++)
            cnk_latency_read(&telemetry->transport->shards[i].counts.latency[row], &l);
        for (size_t b = 0; b < CNK_LATENCY_BUCKETS; b++) n += l.buckets[b];
        snprintf(text, sizeof text, "api=\"%.*s\",", (int)len, name);
        if (n > 0) cnk_prometheus_latency(w, "chronik_request_latency_seconds", text, &l);
    }
}

static void put_sql_port(cnk_writer *w, const transport_sql *port) {
    cnk_prometheus_one(w, "chronik_sql_port_sessions", "gauge", "Sessions at sql.port.", port->sessions);
    cnk_prometheus_one(w, "chronik_sql_port_logins_total", "counter", "Sessions that have begun at sql.port.",
                       cnk_counter_get(&port->logins));
    cnk_prometheus_one(w, "chronik_sql_port_refused_logins_total", "counter",
                       "Logins that sql.port has refused or ended.", cnk_counter_get(&port->refused_logins));
    cnk_prometheus_one(w, "chronik_sql_port_sent_bytes_total", "counter", "Bytes sent to the clients of sql.port.",
                       cnk_counter_get(&port->sent_bytes));
}

static void put_closed(cnk_writer *w, const cnk_telemetry *telemetry) {
    static const char *const names[TRANSPORT_CLOSE_REASONS] = {
        [TRANSPORT_CLOSE_PEER] = "peer",         [TRANSPORT_CLOSE_PROTOCOL] = "protocol",
        [TRANSPORT_CLOSE_SLOW] = "slow",         [TRANSPORT_CLOSE_MEMORY] = "memory",
        [TRANSPORT_CLOSE_IDLE] = "idle",         [TRANSPORT_CLOSE_SHUTDOWN] = "shutdown",
        [TRANSPORT_CLOSE_LIMIT] = "connections", [TRANSPORT_CLOSE_CUT_OFF] = "cut_off"};
    cnk_prometheus_head(w, "chronik_closed_connections_total", "counter", "Connections closed, by reason.");
    for (size_t why = 0; why < TRANSPORT_CLOSE_REASONS; why++) {
        uint64_t n = 0;
        for (size_t i = 0; i < telemetry->rt->shard_count; i++)
            n += cnk_counter_get(&telemetry->transport->shards[i].closed_for[why]);
        cnk_prometheus_series(w, "chronik_closed_connections_total", "reason", names[why], strlen(names[why]));
        cnk_prometheus_value(w, n);
    }
}

static void put_purges(cnk_writer *w, const cnk_undo_stats *undo) {
    static const char *const names[CNK_PURGE_REASONS] = {
        [CNK_PURGE_ASKED] = "asked", [CNK_PURGE_EXPIRED] = "expired",         [CNK_PURGE_ROOM] = "room",
        [CNK_PURGE_LIMIT] = "limit", [CNK_PURGE_TRANSACTION] = "transaction", [CNK_PURGE_NODE] = "node"};
    cnk_prometheus_head(w, "chronik_topic_purges_total", "counter",
                        "Deleted topics that were purged through this node, by reason.");
    for (size_t why = 0; why < CNK_PURGE_REASONS; why++) {
        cnk_prometheus_series(w, "chronik_topic_purges_total", "reason", names[why], strlen(names[why]));
        cnk_prometheus_value(w, undo->purges[why]);
    }
}

static void put_backends(cnk_writer *w, const cnk_telemetry *telemetry, const totals *t) {
    static const char name[] = "chronik_storage_backend_bytes";
    const char *store = cnk_runtime_store_name(telemetry->rt);
    cnk_prometheus_head(w, name, "gauge", "Bytes on disk, and in the object store.");
    cnk_prometheus_series(w, name, "backend", "disk", 4);
    cnk_prometheus_value(w, t->storage_bytes);
    if (!store) return;
    cnk_prometheus_series(w, name, "backend", store, strlen(store));
    cnk_prometheus_value(w, t->tier.segment_bytes);
}

static void put_written(cnk_writer *w, const cnk_telemetry *telemetry, const totals *t) {
    static const char name[] = "chronik_disk_written_bytes_total";
    cnk_prometheus_head(w, name, "counter",
                        "Bytes written to the write-ahead log, to checkpoints and to packs, by cause.");
    cnk_prometheus_series(w, name, "cause", "wal", 3);
    cnk_prometheus_value(w, t->wal.bytes_written);
    cnk_prometheus_series(w, name, "cause", "checkpoint", strlen("checkpoint"));
    cnk_prometheus_value(w, cnk_wal_checkpoint_bytes(telemetry->rt->wal));

    for (cnk_tier_cause cause = 0; cause < CNK_TIER_CAUSES; cause++) {
        const char *label = cnk_tier_cause_name(cause);
        cnk_prometheus_series(w, name, "cause", label, strlen(label));
        cnk_prometheus_value(w, cnk_tier_written_bytes(telemetry->rt->tier, cause));
    }
}

static void put_store_lacking(cnk_writer *w, const cnk_telemetry *telemetry) {
    static const char name[] = "chronik_store_lacking";
    cnk_prometheus_head(w, name, "gauge",
                        "1: old records are in an object store, and this node has another one or none.");
    cnk_write_bytes(w, name, sizeof name - 1);
    cnk_prometheus_number(w, cnk_broker_lacks_store(telemetry->rt->broker));
}

static void put_backup(cnk_writer *w, const cnk_telemetry *telemetry) {
    static const char name[] = "chronik_backup_timestamp_seconds";
    cnk_prometheus_head(w, name, "gauge", "Unix time of the last backup in the object store; 0: none since the start.");
    cnk_write_bytes(w, name, sizeof name - 1);
    cnk_prometheus_number(w, (double)cnk_broker_copied_ms(telemetry->rt->broker) / 1000);
}

static void put_budgets(cnk_writer *w, const cnk_kafka_use *uses) {
    static const char *const names[BUDGETS] = {[BUDGET_PRODUCE] = "receive_produce", [BUDGET_CONTROL] = "receive_other",
                                               [BUDGET_SESSIONS] = "fetch_sessions", [BUDGET_HOT] = "fetch_memory",
                                               [BUDGET_COLD] = "fetch_files",        [BUDGET_UNSYNCED] = "wal_unsynced",
                                               [BUDGET_REQUESTS] = "requests",       [BUDGET_SQL] = "sql"};
    static const struct {
        const char *name, *type, *help;
        size_t at;
    } rows[] = {
        {"chronik_memory_limit_bytes", "gauge", "Memory that a budget allows, of all shards.",
         offsetof(cnk_kafka_use, limit)},
        {"chronik_memory_used_bytes", "gauge", "Of this, reserved now.", offsetof(cnk_kafka_use, used)},
        {"chronik_memory_refused_total", "counter", "How often a budget had no memory left for a reservation.",
         offsetof(cnk_kafka_use, refused)},
    };
    for (size_t r = 0; r < sizeof rows / sizeof rows[0]; r++) {
        cnk_prometheus_head(w, rows[r].name, rows[r].type, rows[r].help);
        for (size_t i = 0; i < BUDGETS; i++) {
            uint64_t value;
            memcpy(&value, (const char *)&uses[i] + rows[r].at, sizeof value);
            cnk_prometheus_series(w, rows[r].name, "budget", names[i], strlen(names[i]));
            cnk_prometheus_value(w, value);
        }
    }
}

static void put_readers(cnk_writer *to, const cnk_runtime_readers *readers) {
    cnk_prometheus_one(to, "chronik_http_read_records_total", "counter", "Records given to polls and event streams.",
                       readers->records);
    cnk_prometheus_one(to, "chronik_http_read_skipped_offsets_total", "counter",
                       "Offsets that were deleted before a poll or an event stream read them.",
                       readers->offsets_skipped);
    cnk_prometheus_one(to, "chronik_http_event_streams", "gauge", "Open streams of server-sent events.",
                       readers->streams);
}

/* ---- all of it ------------------------------------------------------------------------------------------------------ */

static telemetry_metrics *remembered(cnk_telemetry *telemetry) {
    if (!telemetry->metrics && (telemetry->metrics = cnk_calloc(1, sizeof *telemetry->metrics)) != NULL)
        telemetry->metrics->started = cnk_telemetry_metrics_process_started();
    return telemetry->metrics;
}

void cnk_telemetry_metrics_put(cnk_telemetry *telemetry, cnk_writer *to) {
    telemetry_metrics *m = remembered(telemetry);
    totals t;
    if (!m) {
        to->error = CHRONIK_ENOMEM;
        return;
    }
    telemetry->rt->survey(telemetry->rt);
    gather(telemetry, &t);
    cnk_telemetry_group_lag_count_queues(telemetry, t.broker.queues);
    cnk_prometheus_head(to, "chronik_build_info", "gauge", "1, with the version.");
    cnk_prometheus_series(to, "chronik_build_info", "version", CNK_VERSION, sizeof CNK_VERSION - 1);
    cnk_prometheus_value(to, 1);
    put_plain(to, &t);
    put_problems(to, telemetry->rt->problems);
    put_histograms(to, &t);
    put_requests(to, telemetry);
    put_closed(to, telemetry);
    put_purges(to, &t.undo);
    cnk_http_metrics_put(telemetry->transport->http, to);
    put_groups(to, &t.broker.groups);
    cnk_telemetry_group_lag_put(telemetry, to);
    put_budgets(to, t.budgets);
    cnk_prometheus_one(to, "chronik_memory_budget_bytes", "gauge", "The effective value of memory.bytes; 0: none.",
                       telemetry->rt->budget.bytes);
    put_backends(to, telemetry, &t);
    put_written(to, telemetry, &t);
    put_store_lacking(to, telemetry);
    put_backup(to, telemetry);
    telemetry->put_parts(telemetry->rt, to);
    put_sql_port(to, &telemetry->transport->sql);
    put_readers(to, &telemetry->rt->readers);
    if (cnk_runtime_was_ready(telemetry->rt))
        cnk_telemetry_metrics_topics(to, &m->topics, telemetry->rt->tier,
                                     cnk_shard_image(telemetry->rt->shards[0].broker),
                                     (size_t)cnk_conf_int(telemetry->rt->conf, CNK_CONF_METRICS_TOPICS));
    cnk_telemetry_metrics_process(to, m->started);
}

void cnk_telemetry_metrics_free(cnk_telemetry *telemetry) {
    if (telemetry->metrics) cnk_telemetry_metrics_topics_free(&telemetry->metrics->topics);
    cnk_free(telemetry->metrics);
    telemetry->metrics = NULL;
}
