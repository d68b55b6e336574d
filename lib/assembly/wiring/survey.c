/* See survey.h. A survey runs every ten seconds, and before the list is shown. It raises the problems that it finds, and its sweep
 * ends the others. While the node stops, it only looks for stalled jobs. */
#include "assembly/wiring/survey.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/core/first_shard.h"
#include "broker/core/undo.h"
#include "broker/oauth/oauth.h"
#include "links/link/commands.h"
#include "node/runtime/disk_status.h"
#include "node/runtime/placement.h"
#include "node/telemetry/group_lag.h"
#include "node/transport/foreign_cluster.h"
#include "node/transport/peer_security.h"
#include "assembly/wiring/node.h"
#include "assembly/wiring/restarts.h"
#include "platform/io/file_system.h"
#include "platform/io/posix.h"
#include "platform/io/stalls.h"
#include "platform/net/certificates.h"
#include "platform/problem/list.h"
#include "replication/cluster/cluster.h"
#include "replication/meta/view_topic.h"
#include "storage/tier/space.h"

#define SECOND_NS UINT64_C(1000000000)
#define PERIOD_NS (10 * SECOND_NS)
#define STALL_NS (15 * SECOND_NS)
#define LOW_BYTES_MAX (UINT64_C(50) << 30) /* a disk is low below a tenth of its size, and below this */

/* A backup is old when it is overdue by ten intervals, within these bounds. */
enum { OVERDUE_MS_MIN = 30000, OVERDUE_MS_MAX = 900000 };
enum { FSYNCS_JUDGED_MIN = 3, NOTED_BYTES_MIN = 1000000 };
enum { PURGES_SHARE = 4 }; /* of the disk; with less free, deleted topics may be purged early */

static uint64_t now_ns(const chronik_node *node) { return node->loops[0]->ops->now_ns(node->loops[0]->self); }

/* ---- disks and stores ------------------------------------------------------------------------------------------- */

static int64_t measure_space(chronik_job *job) {
    chronik_node *node = CNK_CONTAINER(job, chronik_node, survey.job);
    const chronik_io *io = node->rt.io;

    node->survey.reclaim_bytes = cnk_tier_space_account(node->rt.tier).expected_bytes;
    if (io->disk_ops->space(io->disk, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), NULL, &node->survey.space))
        node->survey.space = (chronik_disk_space){0};
    return CHRONIK_JOB_DONE;
}

/* Space that the tier will reclaim prevents the warning. Only free space ends it: a quarter more, since the log's files come and go. */
static void judge_space(chronik_node *node) {
    cnk_runtime *rt = &node->rt;
    const uint64_t total = rt->surveyed.space.total_bytes, usable = rt->surveyed.space.usable_bytes;
    const uint64_t low = total / 10 < LOW_BYTES_MAX ? total / 10 : LOW_BYTES_MAX;
    const bool was_low = cnk_problem_count(rt->problems, CNK_PROBLEM_DISK_LOW) > 0;
    char account[CNK_ACCOUNT_TEXT_BYTES];

    if (was_low ? usable < low + low / 4 : usable + node->survey.judged_reclaim_bytes < low)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_DISK_LOW, "",
                          "the disk has only %" PRIu64 " of %" PRIu64 " MB free; %s", usable / 1000000, total / 1000000,
                          cnk_runtime_account_text(rt, account));
    else
        cnk_problem_clear(rt->problems, CNK_PROBLEM_DISK_LOW, "");
}

static void on_space_measured(chronik_job *job) {
    chronik_node *node = CNK_CONTAINER(job, chronik_node, survey.job);

    node->survey.is_measuring = false;
    node->rt.surveyed.space = node->survey.space;
    node->survey.judged_reclaim_bytes = node->survey.reclaim_bytes;
    cnk_tier_space_report(node->rt.tier, &node->survey.space);
    judge_space(node);

    /* Other programs may fill the disk of an idle node. */
    if (node->survey.space.usable_bytes < node->survey.space.total_bytes / PURGES_SHARE)
        cnk_broker_undo_room_wanted(node->rt.shards[0].broker);
    cnk_broker_first_release(node->rt.shards[0].broker);
}

static void survey_account(cnk_runtime *rt) {
    const cnk_space_account account = cnk_tier_space_account(rt->tier);
    char text[CNK_ACCOUNT_TEXT_BYTES];

    if (account.reclaimable_bytes + account.held_bytes >= NOTED_BYTES_MIN)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_DISK_RECLAIMABLE, "", "%s", cnk_runtime_account_text(rt, text));
}

/* In a job, since a hung disk may block the call. */
static void survey_space(chronik_node *node) {
    judge_space(node);
    survey_account(&node->rt);
    cnk_runtime_full_update(&node->rt);
    (void)cnk_runtime_check_full(&node->rt);
    if (node->survey.is_measuring || now_ns(node) - node->survey.measured_ns < SECOND_NS) return;
    if (!cnk_broker_first_hold(node->rt.shards[0].broker)) return;

    node->survey.is_measuring = true;
    node->survey.measured_ns = now_ns(node);
    node->survey.job = (chronik_job){.loop = node->loops[0], .step = measure_space, .done = on_space_measured};
    node->rt.io->jobs_ops->submit(node->rt.io->jobs, CHRONIK_LANE_READ, &node->survey.job);
}

/* One slow fsync may have met a pause of the process, so it takes several. */
static void survey_fsyncs(chronik_node *node) {
    cnk_wal_stats wal;
    uint64_t all = 0, slow = 0;
    cnk_wal_stats_get(node->rt.wal, &wal);
    for (size_t i = 0; i < CNK_LATENCY_BUCKETS; i++) {
        all += wal.sync_latency.buckets[i];
        if (i > 0 && cnk_latency_bounds_ns[i - 1] >= SECOND_NS) slow += wal.sync_latency.buckets[i];
    }

    const uint64_t count = all - node->survey.fsyncs, slow_count = slow - node->survey.slow_fsyncs;
    if (count < FSYNCS_JUDGED_MIN) return;

    node->survey.fsyncs = all;
    node->survey.slow_fsyncs = slow;
    if (slow_count > count / 2)
        cnk_problem_raise(node->rt.problems, CNK_PROBLEM_DISK_SLOW, "",
                          "the disk is slow: %" PRIu64 " of the last %" PRIu64 " fsyncs took over a second", slow_count,
                          count);
}

/* The WAL watches its own writer (wal/hang.h). The lane IDLE only computes. */
static void survey_jobs(chronik_node *node) {
    static const struct {
        unsigned lane;
        cnk_problem_kind kind;
        const char *subject, *work;
    } lanes[] = {
        {CHRONIK_LANE_READ, CNK_PROBLEM_DISK_STALLED, "read", "reads files"},
        {CHRONIK_LANE_BACKGROUND, CNK_PROBLEM_DISK_STALLED, "background", "writes or deletes files"},
        {CNK_LANE_PACKS, CNK_PROBLEM_DISK_STALLED, "packs", "writes packs"},
        {CHRONIK_LANE_COMPUTE, CNK_PROBLEM_DISK_STALLED, "compute", "searches or converts records"},
        {CHRONIK_LANE_QUERY, CNK_PROBLEM_DISK_STALLED, "query", "uses files for an SQL statement"},
        {CHRONIK_LANE_REMOTE, CNK_PROBLEM_STORE_STALLED, "", "waits for the object store or another machine"},
    };

    for (size_t i = 0; i < sizeof lanes / sizeof *lanes; i++) {
        const uint64_t age_ns = cnk_jobs_oldest_ns(cnk_io_gate_inner(node->world), lanes[i].lane, PERIOD_NS);
        if (age_ns >= STALL_NS)
            cnk_problem_raise(node->rt.problems, lanes[i].kind, lanes[i].subject,
                              "a job that %s has made no progress for %" PRIu64 " s", lanes[i].work,
                              age_ns / SECOND_NS);
        else
            cnk_problem_clear(node->rt.problems, lanes[i].kind, lanes[i].subject);
    }
}

/* By the monotonic clock, so a jump of the other one ages no backup. */
static void survey_backup(chronik_node *node) {
    const int64_t interval_ms = cnk_broker_settings(node->rt.broker)->backup_ms;
    const int64_t made_ms = cnk_broker_copied_ms(node->rt.broker);
    if (!node->rt.store.ops || interval_ms == 0) return;

    cnk_store_options store;
    cnk_store_options_of(node->rt.conf, &store);
    cnk_broker_backup_rate_survey(node->rt.broker, store.upload_bytes_per_s);

    if (made_ms != node->survey.backup_ms || node->survey.backup_seen_ns == 0)
        node->survey.backup_seen_ns = now_ns(node);
    node->survey.backup_ms = made_ms;

    int64_t overdue_ms = 10 * interval_ms;
    if (overdue_ms < OVERDUE_MS_MIN) overdue_ms = OVERDUE_MS_MIN;
    if (overdue_ms > OVERDUE_MS_MAX) overdue_ms = OVERDUE_MS_MAX;

    const int64_t age_ms = (int64_t)((now_ns(node) - node->survey.backup_seen_ns) / 1000000);
    if (age_ms > interval_ms + overdue_ms)
        cnk_problem_raise(node->rt.problems, CNK_PROBLEM_BACKUP_OLD, "",
                          "no backup has been completed for %" PRId64 " s", age_ms / 1000);
}

/* ---- nodes and topics ------------------------------------------------------------------------------------------- */

static void survey_nodes(cnk_runtime *rt, const cnk_meta_nodes *nodes) {
    const cnk_cluster *cluster = cnk_broker_cluster(rt->broker);
    cnk_members_stats members;
    char obstacle[CNK_UPGRADE_OBSTACLE_BYTES];
    int refuser = -1;

    const bool is_blocked = cnk_broker_upgrade_obstacle(rt->broker, obstacle);
    if (is_blocked) cnk_problem_raise(rt->problems, CNK_PROBLEM_UPGRADE_BLOCKED, "", "%s", obstacle);
    if (!cluster || !nodes) return;

    for (size_t i = 0; i < nodes->count; i++) {
        const int id = nodes->at[i].who.node;
        char subject[16];
        snprintf(subject, sizeof subject, "%d", id);

        if (!cnk_broker_node_up(rt->broker, id)) {
            cnk_problem_raise(rt->problems, CNK_PROBLEM_NODE_DOWN, subject, "node %d cannot be reached", id);
            if (refuser < 0 && cnk_cluster_answers(cluster, id)) refuser = id;
        } else if (cnk_cluster_condition(cluster, id).doubts & CNK_DOUBT_OLDER) {
            cnk_problem_raise(rt->problems, CNK_PROBLEM_NODE_HALTED, subject,
                              "node %d has lost synced data: was it started on an older copy of its directory? The "
                              "partitions whose only replica is there are halted",
                              id);
        }
    }

    cnk_broker_members_get(rt->broker, &members);
    if (members.damaged > 0)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_REPLICA_DAMAGED, "",
                          "damaged replicas on this node, which wait for a snapshot: %" PRIu64, members.damaged);

    if (is_blocked || cnk_broker_controller(rt->broker) >= 0 || members.voters_up * 2 > members.voters) return;
    if (refuser >= 0)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_NODE_REFUSED, "",
                          "this node reaches no majority. Node %d runs, but refuses it", refuser);
    else
        cnk_problem_raise(rt->problems, CNK_PROBLEM_NO_MAJORITY, "", "this node reaches no majority");
}

static void survey_channels(chronik_node *node, const cnk_meta_nodes *nodes) {
    cnk_runtime *rt = &node->rt;
    const cnk_cluster *cluster = cnk_broker_cluster(rt->broker);
    char fingerprint[CNK_UUID_TEXT_SIZE], subject[16];
    if (!cluster || node->transport.claim.choice == CNK_CHANNEL_CLEAR) return;

    cnk_uuid_format(&node->transport.claim.key, fingerprint);
    if (cnk_transport_key_is_lost(&node->transport) && atomic_load(&rt->state) != CNK_RUNTIME_READY)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_KEY_UNKNOWN, "",
                          "node %d has the new key %s, which its cluster has not recorded", (int)rt->identity.node_id,
                          fingerprint);

    for (size_t i = 0; nodes && i < nodes->count; i++) {
        const int id = nodes->at[i].who.node;
        snprintf(subject, sizeof subject, "%d", id);
        if (cnk_cluster_speaks_clear_text(cluster, id))
            cnk_problem_raise(rt->problems, CNK_PROBLEM_CLEAR_TEXT, subject,
                              "the traffic with node %d is in clear text, since that node runs 0.1.6", id);
    }
}

/* Only a replica knows its segments. */
static void survey_segments(cnk_runtime *rt, const cnk_meta_topic *topic) {
    int count = 0;
    for (int32_t i = 0; i < topic->partition_count; i++)
        count += cnk_tier_group_has_segments(rt->tier, topic->partitions[i].stream);

    if (count > 0)
        cnk_problem_raise(
            rt->problems, CNK_PROBLEM_COMPACTION_PARTIAL, topic->name,
            "topic %s is compacted, but %d of its partitions have older records in the object store. These "
            "stay uncompacted, also those of deleted keys",
            topic->name, count);
}

static bool blocks_election(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t node) {
    if (!cnk_cluster_condition(cnk_broker_cluster(broker), node).unwritable) return false;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const cnk_meta_list replicas = cnk_meta_replicas_of(&topic->partitions[i]);
        if (cnk_meta_list_has(&replicas, node) && cnk_placement_leader(broker, &topic->partitions[i]) < 0) return true;
    }
    return false;
}

static void raise_leaderless(cnk_runtime *rt, const cnk_meta_nodes *nodes, const cnk_meta_topic *topic,
                             unsigned count) {
    char cause[160] = "";
    size_t len = 0;
    for (size_t i = 0; nodes && cnk_broker_cluster(rt->broker) && i < nodes->count && len < sizeof cause; i++)
        if (blocks_election(rt->broker, topic, nodes->at[i].who.node))
            len += (size_t)snprintf(cause + len, sizeof cause - len, "%s node %d",
                                    len ? "," : ". An election must write to most disks, so free disk space on",
                                    (int)nodes->at[i].who.node);

    cnk_problem_raise(rt->problems, CNK_PROBLEM_LEADERLESS, topic->name,
                      "partitions of topic %s without a leader: %u of %d%s", topic->name, count,
                      (int)topic->partition_count, cause);
}

/* Partitions that are being created do not count. */
static void survey_topics(cnk_runtime *rt, const cnk_meta_image *image) {
    size_t under_replicated = 0;
    rt->surveyed.leaderless = 0;

    for (size_t t = 0; t < image->topic_count; t++) {
        const cnk_meta_topic *topic = image->by_name[t];
        unsigned leaderless = 0;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (topic->partitions[i].state != CNK_PARTITION_ONLINE) continue;

            if (cnk_placement_leader(rt->broker, &topic->partitions[i]) < 0)
                leaderless++;
            else if (rt->peer_count > 0 && !cnk_placement_is_whole(rt->broker, topic, i))
                under_replicated++;
        }

        rt->surveyed.leaderless += leaderless;
        if (leaderless > 0) raise_leaderless(rt, image->nodes, topic, leaderless);
        if (topic->settings.view && cnk_meta_topic_config(topic, CNK_VIEW_PAUSED))
            cnk_problem_raise(rt->problems, CNK_PROBLEM_VIEW_PAUSED, topic->name, "view %s is paused", topic->name);
        if (topic->settings.compact && rt->tier && image->features[CNK_FEATURE_SEGMENTS] > 0)
            survey_segments(rt, topic);
    }

    if (under_replicated > 0)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_UNDER_REPLICATED, "", "partitions with a replica out of sync: %zu",
                          under_replicated);
}

/* A deleted topic that can be restored would bring its damage back. */
static bool has_topic(const void *arg, const char *name) {
    const cnk_meta_image *image = arg;
    for (size_t t = 0; t < image->held_count; t++)
        if (strcmp(image->by_id[t]->name, name) == 0) return true;
    return false;
}

/* ---- all of it -------------------------------------------------------------------------------------------------- */

static void survey_token_keys(const chronik_node *node) {
    const int64_t now_ms = node->loops[0]->ops->wall_ms(node->loops[0]->self);

    for (size_t i = 0; i < node->transport.provider_count; i++)
        if (cnk_oauth_stats_get(node->transport.providers[i], now_ms).keys == 0)
            cnk_problem_raise(node->rt.problems, CNK_PROBLEM_TOKEN_KEYS, "",
                              "OAuth tokens cannot be verified, since their issuer's keys are missing");
}

static void survey_memory(chronik_node *node) {
    const uint64_t refusals = cnk_budget_refusals(&node->rt.budget);
    if (refusals == node->survey.refusals) return;

    node->survey.refusals = refusals;
    cnk_problem_raise(node->rt.problems, CNK_PROBLEM_MEMORY_REFUSED, "",
                      "requests refused for lack of memory since the start: %" PRIu64, refusals);
}

static void survey(chronik_node *node, bool is_asked) {
    cnk_runtime *rt = &node->rt;
    const cnk_meta_image *image = cnk_shard_image(rt->shards[0].broker);
    const int state = atomic_load(&rt->state);

    survey_jobs(node);
    if (state > CNK_RUNTIME_READY) return;

    survey_channels(node, image->nodes);
    survey_nodes(rt, image->nodes);
    cnk_net_certificates_survey(node->transport.certificates);
    cnk_node_restarts_survey(node);
    if (!is_asked) cnk_transport_foreign_cluster_probe(&node->transport);
    if (state == CNK_RUNTIME_READY) {
        survey_space(node);
        survey_fsyncs(node);
        survey_memory(node);
        survey_backup(node);
        survey_topics(rt, image);
        survey_token_keys(node);
        cnk_broker_first_survey(rt->shards[0].broker);
        cnk_links_survey(rt->links, rt->problems);
        cnk_runtime_guards_survey(rt, node->transport.users);
        cnk_telemetry_group_lag_survey(&node->telemetry, is_asked);
    }
    cnk_problems_sweep(rt->problems, has_topic, image);
}

void cnk_node_survey(cnk_runtime *rt) { survey(cnk_runtime_node(rt), true); }

static void schedule(const chronik_node *node) {
    node->loops[0]->ops->timer_set(node->loops[0]->self, node->survey.timer, now_ns(node) + PERIOD_NS);
}

static void on_timer(void *arg) {
    survey(arg, false);
    schedule(arg);
}

int cnk_node_survey_open(chronik_node *node) {
    (void)measure_space(&node->survey.job);
    node->survey.measured_ns = now_ns(node);
    node->rt.surveyed.space = node->survey.space;
    node->survey.judged_reclaim_bytes = node->survey.reclaim_bytes;
    if (node->own_io) node->rt.surveyed.file_system_doubt = cnk_file_system_doubt(node->data_dir);

    cnk_node_restarts_count(node);

    const int rc = node->loops[0]->ops->timer_new(node->loops[0]->self, on_timer, node, &node->survey.timer);
    if (!rc) schedule(node);
    return rc;
}

void cnk_node_survey_close(chronik_node *node) {
    if (node->survey.timer) node->loops[0]->ops->timer_free(node->loops[0]->self, node->survey.timer);
    node->survey.timer = NULL;
}
