/* The events of a shard. Each is one function here, which calls every part of the broker that has to know. The order of
 * these calls matters, and differs between events.
 *
 * Order of a shard's stop
 *  1. New operations are refused. Fetches that wait for data are answered. Batches that are not in the WAL yet get
 *     ESHUTDOWN.
 *  2. The port is drained: appended batches become durable, then they are answered.
 *  3. The shard waits for the jobs and reads that hold it (cnk_shard_hold).
 *  4. It tells shard 0, which ends the stop after the last shard.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "broker/admin/admin.h"
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/observers.h"
#include "broker/controller/unclean.h"
#include "broker/core/broker.h"
#include "broker/core/events.h"
#include "broker/core/partition.h"
#include "broker/delivery/queues.h"
#include "broker/housekeeping/archive.h"
#include "broker/housekeeping/backup.h"
#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/expiry_log.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/housekeeping.h"
#include "broker/housekeeping/producer_expiry.h"
#include "broker/housekeeping/purger.h"
#include "broker/request/coordinators.h"
#include "broker/request/delete_records.h"
#include "broker/request/fetch.h"
#include "broker/request/forward_events.h"
#include "broker/request/link_events.h"
#include "broker/request/list_offsets.h"
#include "broker/request/markers.h"
#include "broker/request/produce.h"
#include "broker/request/produce_queue.h"
#include "broker/request/producer_ids.h"
#include "broker/request/read_cache.h"
#include "broker/request/request.h"
#include "broker/request/txn_verify.h"
#include "broker/request/watch.h"
#include "broker/schedule/scheduler.h"
#include "broker/shard/damage.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

static void on_send(void *arg, cnk_replica *replica, const chronik_raft_message *message);
static void on_behind(void *arg, cnk_replica *replica, uint64_t member);
static void on_answered(void *arg, cnk_replica *replica, const chronik_raft_message *reply);
static void on_observed(void *arg, cnk_replica *replica, const chronik_raft_message *reply);
static void on_woken(void *arg, cnk_replica *replica);
static void on_impatient(void *arg);
static void on_gave_up(void *arg, cnk_replica *replica, uint64_t committed, int64_t end_offset);
static void on_differs(void *arg, cnk_replica *replica, cnk_replica_difference what, const chronik_raft_message *m);
static bool saves_tags(void *arg);
static void run_flush(chronik_post *post);
static void on_retry(void *arg);
static void on_fenced(void *arg, const chronik_error *why);
static void on_writable(void *arg);
static void on_committed_end(void *arg);
static void on_sealed(void *arg, uint32_t file_seq);
static void run_stop(chronik_post *post);
static void on_drained(void *arg, int code);
static void shard_stopped(chronik_post *post);

/* ---- open and close --------------------------------------------------------------------------------------------- */

static cnk_limit_verdict judge_expiry(void *shard, cnk_limit which, int64_t limit) {
    return cnk_housekeeping_grace_of_node(shard, which, limit);
}

static int64_t keys_trusted_ms(void *shard) {
    return cnk_housekeeping_clock_trusted_ms(shard, CNK_LOG_KEY_KEPT_S * INT64_C(1000));
}

int64_t cnk_broker_keys_kept_since_ms(cnk_shard *shard) {
    return keys_trusted_ms(shard) - (CNK_LOG_KEY_KEPT_S + 1) * INT64_C(1000);
}

static void report_expiry(void *shard, cnk_limit which, cnk_text id, const cnk_limit_verdict *held_by) {
    if (held_by)
        cnk_housekeeping_expiry_log_held(shard, which, NULL, 1, held_by);
    else
        cnk_housekeeping_expiry_log_gone(shard, which, id, 1);
}

static void close_parts(cnk_shard *shard) {
    cnk_request_link_close(shard);
    cnk_coord_shard_free(shard->coord_shard);
    cnk_housekeeping_close(shard);
    cnk_replica_shard_close(shard->replicas);
    cnk_shard_services_close(shard);
    cnk_request_close(shard);
}

int cnk_shard_open(cnk_broker *broker, size_t index, chronik_error *err) {
    cnk_shard *shard = &broker->shards[index];
    shard->broker = broker;
    shard->index = index;
    shard->loop = broker->options.loops[index];
    shard->flush.run = run_flush;
    cnk_list_init(&shard->starting);
    cnk_list_init(&shard->moved);
    cnk_list_init(&shard->finished);
    cnk_list_init(&shard->early_ack.held);

    int rc = cnk_shard_services_open(shard, on_retry);
    if (rc == 0) rc = cnk_request_open(shard);
    if (rc == 0) rc = cnk_admin_open(shard);
    if (rc == 0) rc = cnk_delivery_open(shard);
    if (rc == 0) rc = cnk_schedule_open(shard);

    cnk_coord_settings groups = broker->options.groups;
    groups.share_groups = &broker->share_groups;
    groups.clock = cnk_shard_run_clock(shard);
    groups.expiry = (cnk_coord_expiry){judge_expiry, report_expiry, shard};
    if (rc == 0) rc = cnk_coord_shard_new(broker->io, shard->loop, &groups, &shard->coord_shard);
    const size_t keys = CNK_LOG_NODE_KEYS_MAX / broker->shard_count;
    cnk_replica_shard_options o = {.io = broker->io,
                                   .loop = shard->loop,
                                   .wal = broker->wal,
                                   .tier = broker->options.tier,
                                   .self = {broker->options.node_id, broker->options.directory_id},
                                   .log = {.cold = broker->options.cold,
                                           .producers_per_log_max = broker->options.producers_per_partition_max,
                                           .producers_max = broker->options.producers_max,
                                           .keys_max = keys < CNK_LOG_SHARD_KEYS_MAX ? keys : CNK_LOG_SHARD_KEYS_MAX,
                                           .keys_gauge = &shard->stats.keys,
                                           .keys_evicted = &shard->stats.keys_evicted,
                                           .trusted_ms = keys_trusted_ms,
                                           .trusted_arg = shard},
                                   .fenced = on_fenced,
                                   .writable = on_writable,
                                   .committed_end = on_committed_end,
                                   .sealed = on_sealed,
                                   .send = on_send,
                                   .joins = broker->options.nodes.count > 0,
                                   .behind = on_behind,
                                   .may_spare = cnk_controller_catch_up_may_spare,
                                   .answered = on_answered,
                                   .observed = on_observed,
                                   .impatient = on_impatient,
                                   .woken = on_woken,
                                   .gave_up = on_gave_up,
                                   .differs = on_differs,
                                   .saves_tags = saves_tags,
                                   .clock = cnk_shard_run_clock(shard),
                                   .tick_ms = broker->options.tick_ms,
                                   .sleep_ticks = broker->options.sleep_ticks,
                                   .arg = shard};
    if (rc == 0) rc = cnk_request_link_open(shard);
    if (rc == 0) rc = cnk_housekeeping_open(shard);
    if (rc == 0) rc = cnk_replica_shard_open(&o, &shard->replicas);
    if (rc == 0) return 0;
    close_parts(shard);
    return cnk_error(err, rc, 0, "shard %zu cannot be opened", index);
}

void cnk_shard_close(cnk_shard *shard) {
    cnk_partition *p;
    shard->closing = true;
    cnk_admin_close(shard);
    cnk_delivery_close(shard);
    cnk_schedule_close(shard);
    cnk_fetch_close(shard);
    cnk_cold_close(shard);
    cnk_produce_queues_free(shard);
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) cnk_partition_free(p);
    cnk_map_free(&shard->partitions);
    close_parts(shard);
    cnk_meta_image_unref(shard->image);
}

void cnk_shard_free(cnk_shard *shard) {
    cnk_free(shard->request);
    cnk_free(shard->admin);
    cnk_free(shard->delivery);
    cnk_free(shard->housekeeping);
    cnk_free(shard->schedule);
}

void cnk_shard_stats_get(cnk_shard *shard, cnk_shard_stats *ret) {
    *ret = (cnk_shard_stats){.partitions = cnk_counter_get(&shard->stats.partitions),
                             .connections = cnk_counter_get(&shard->stats.connections),
                             .stored_records = cnk_counter_get(&shard->stats.stored_records),
                             .early_acks = cnk_counter_get(&shard->stats.early_acks),
                             .keys = cnk_counter_get(&shard->stats.keys),
                             .keys_evicted = cnk_counter_get(&shard->stats.keys_evicted),
                             .damaged_places = cnk_counter_get(&shard->stats.damaged_places)};
    cnk_request_stats(shard, ret);
    cnk_delivery_stats(shard, ret);
    cnk_housekeeping_stats(shard, ret);
    cnk_schedule_stats(shard, ret);
    cnk_coord_stats_get(shard->coord_shard, &ret->groups);
}

/* ---- while it runs ---------------------------------------------------------------------------------------------- */

/* Every `done` that is due is called. */
static void flush_now(cnk_shard *shard) {
    cnk_produce_flush(shard);
    cnk_ops_flush(shard);
    cnk_fetch_flush(shard);
    cnk_watch_flush(shard);
    cnk_expiry_watch(shard);
}

static void run_flush(chronik_post *post) {
    cnk_shard *shard = CNK_CONTAINER(post, cnk_shard, flush);
    if (shard->broker->nodes) cnk_partitions_moved(shard); /* a follower's answer commits without a WAL completion */
    shard->flush_waiting = false;
    flush_now(shard);
}

/* At the end of a WAL completion: everything that it has committed is answered together. */
static void on_committed_end(void *arg) {
    cnk_shard *shard = arg;
    cnk_delete_records_durable(shard);
    cnk_shard_early_ack_release(shard);
    cnk_partitions_moved(shard);
    flush_now(shard);
}

static void retry(cnk_shard *shard) {
    bool again = !shard->fenced && cnk_partitions_retry(shard);
    again |= cnk_request_markers_retry(shard);
    cnk_request_link_retry(shard);
    cnk_schedule_retry(shard);
    cnk_housekeeping_purger_unblock_markers(shard);
    cnk_housekeeping_purger_wake(shard);
    cnk_housekeeping_archive_start(shard);
    if (shard->index == 0) cnk_housekeeping_backup_start(shard->broker);
    if (shard->index == 0 && !shard->fenced) again |= cnk_publisher_retry(shard->broker->publisher);
    if (shard->index == 0 && !shard->fenced) again |= cnk_controller_retry(shard->broker);
    if (again) cnk_shard_retry_later(shard);
}

static void on_retry(void *arg) {
    cnk_shard *shard = arg;
    shard->retry_set = false;
    retry(shard);
}

static void on_writable(void *arg) {
    cnk_shard *shard = arg;
    retry(shard);
    cnk_produce_writable(shard);
    cnk_request_coordinators_writable(shard);
    cnk_shard_peers_writable(shard);
    if (shard->broker->options.writable) shard->broker->options.writable(shard->broker->options.hook_arg, shard);
}

static void on_sealed(void *arg, uint32_t file_seq) {
    const cnk_broker_options *o = &((cnk_shard *)arg)->broker->options;
    if (o->sealed) o->sealed(o->hook_arg, file_seq);
    cnk_housekeeping_purger_wake(arg);
}

static void on_send(void *arg, cnk_replica *replica, const chronik_raft_message *message) {
    cnk_shard_peers_send(arg, replica, message);
}

static void on_answered(void *arg, cnk_replica *replica, const chronik_raft_message *reply) {
    cnk_controller_catch_up_answered(((cnk_shard *)arg)->broker, replica, reply);
}

static void on_observed(void *arg, cnk_replica *replica, const chronik_raft_message *reply) {
    if (cnk_replica_stream_id(replica) == CNK_META_STREAM)
        cnk_controller_observers_reply(((cnk_shard *)arg)->broker->nodes, reply);
}

static void on_woken(void *arg, cnk_replica *replica) {
    cnk_controller_rounds_watch(cnk_shard_partition(arg, cnk_replica_stream_id(replica)));
}

static void on_impatient(void *arg) {
    cnk_shard *shard = arg;
    if (!shard->impatient)
        cnk_shard_notice(
            shard, CHRONIK_ETIMEDOUT,
            "some nodes are still down after a minute; this node may lack entries, but now helps to elect leaders");
    shard->impatient = true;
}

static void on_gave_up(void *arg, cnk_replica *replica, uint64_t committed, int64_t end_offset) {
    cnk_shard_damage_truncated(arg, replica, committed, end_offset);
}

static void on_differs(void *arg, cnk_replica *replica, cnk_replica_difference what, const chronik_raft_message *m) {
    cnk_shard_damage_diverged(arg, replica, what, m);
}

static bool saves_tags(void *arg) {
    const cnk_shard *shard = arg;
    return shard->image && shard->image->features[CNK_FEATURE_CLUSTER] >= 3;
}

static void on_behind(void *arg, cnk_replica *replica, uint64_t member) {
    cnk_controller_catch_up_begin(((cnk_shard *)arg)->broker, replica, member);
}

/* ---- the end ---------------------------------------------------------------------------------------------------- */

/* Nothing will be durable any more: whoever waits for that gets a code that clients retry elsewhere. */
static void give_up(cnk_shard *shard) {
    cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) {
        cnk_produce_gone(p, CHRONIK_ESTORAGE);
        cnk_delete_records_gone(p, CHRONIK_ESTORAGE);
        cnk_request_verify_gone(p, CHRONIK_ESTORAGE);
        cnk_request_markers_gone(p, CHRONIK_ESTORAGE);
        cnk_list_offsets_retry(p);
    }
    cnk_delete_records_fail(shard, CHRONIK_ESTORAGE);
}

static void on_fenced(void *arg, const chronik_error *why) {
    cnk_shard *shard = arg;
    shard->fenced = true;
    cnk_request_link_stop(shard);
    cnk_delivery_stop(shard);
    cnk_schedule_stop(shard);
    cnk_request_coordinators_stop(shard);
    give_up(shard);
    if (shard->index == 0) cnk_publisher_fail(shard->broker->publisher, CHRONIK_ESTORAGE);
    if (shard->broker->options.fenced) shard->broker->options.fenced(shard->broker->options.hook_arg, why);
}

void cnk_shard_stop(cnk_shard *shard) {
    shard->stop.post.run = run_stop;
    shard->loop->ops->post(shard->loop->self, &shard->stop.post);
}

static void run_stop(chronik_post *post) {
    cnk_shard *shard = CNK_CONTAINER(post, cnk_shard, stop.post);
    shard->stopping = true;
    cnk_housekeeping_expiry_log_flush(shard);
    cnk_request_link_stop(shard);
    cnk_delivery_stop(shard);
    cnk_schedule_stop(shard);
    cnk_request_forward_stop(shard);
    cnk_request_coordinators_stop(shard);
    cnk_shard_early_ack_release(shard);
    cnk_fetch_stop(shard);
    cnk_cold_stop(shard);
    cnk_produce_stop(shard);
    cnk_request_markers_stop(shard);
    if (shard->index == 0) cnk_controller_unclean_stop(shard->broker);
    cnk_controller_stop(shard);
    cnk_producers_stop(shard);
    cnk_admin_stop(shard);
    cnk_shard_flush(shard);
    cnk_shard_hold(shard); /* until it is drained */
    cnk_replica_shard_drain(shard->replicas, on_drained, shard);
}

static void on_drained(void *arg, int code) {
    cnk_shard *shard = arg;
    /* The disk is full; or what waits for other nodes to commit it would wait for ever, for they may be out of reach. */
    if (code != 0 || shard->broker->nodes) give_up(shard);
    shard->stop.code = code;
    shard->stop.post.run = shard_stopped;
    shard->stop.drained = true;
    cnk_shard_release(shard);
}

static void shard_stopped(chronik_post *post) {
    cnk_broker *broker = CNK_CONTAINER(post, cnk_shard, stop.post)->broker;
    int code = 0;
    if (--broker->shards_draining > 0) return;
    cnk_publisher_fail(broker->publisher, CHRONIK_ESHUTDOWN);
    for (size_t i = 0; i < broker->shard_count; i++) code = code ? code : broker->shards[i].stop.code;
    broker->stopped(broker->stopped_arg, code);
}
