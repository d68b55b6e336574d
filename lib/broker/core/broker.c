/* Opening, stopping and freeing the broker.
 *
 * Order of opening
 *  1. Open a port for each shard.
 *  2. Recover the metadata (stream 1).
 *  3. Give each recovered stream to its partition. Drop streams that the metadata does not know.
 *  4. Make the missing streams of partitions that were being created.
 *  5. Begin a new term in every stream, in one block of the log (R13).
 *
 * Order of stopping
 *  1. Refuse new operations, and answer fetches that wait for data.
 *  2. Let appended batches finish, and drain every port.
 *  3. Call `stopped`.
 *
 * Threads: the opening thread until the loops run; then each shard's own. */
#include <string.h>

#include "broker/shard/look.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "broker/core/backlogs.h"
#include "broker/core/broker.h"
#include "broker/core/events.h"
#include "broker/core/partition.h"
#include "broker/core/group_owners.h"
#include "broker/core/ordered_topics.h"
#include "broker/core/remote.h"
#include "broker/controller/bulletin.h"
#include "broker/controller/controller.h"
#include "broker/controller/manual_moves.h"
#include "broker/controller/disk_health.h"
#include "broker/controller/metadata_repair.h"
#include "broker/controller/reassignment.h"
#include "broker/controller/repair.h"
#include "broker/shard/scrub.h"
#include "broker/delivery/forward.h"
#include "broker/housekeeping/archive.h"
#include "broker/housekeeping/backup.h"
#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/compaction.h"
#include "broker/housekeeping/purger.h"
#include "broker/housekeeping/retention.h"
#include "broker/housekeeping/store_watch.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/stream_names.h"
#include "broker/request/fetch.h"
#include "broker/request/link_events.h"
#include "broker/shard/damage.h"
#include "broker/schedule/scheduler.h"
#include "broker/shard/features.h"
#include "broker/shard/problems.h"
#include "broker/shard/publish.h"
#include "broker/shard/query_replica.h"
#include "broker/shard/throttle.h"
#include "storage/wal/recovered.h"

typedef struct place { /* a partition that the metadata knows, by its stream */
    const cnk_meta_topic *topic;
    int32_t number;
    bool found;
} place;

static int check_options(const cnk_broker_options *o, chronik_error *err);
static int open_nodes(cnk_broker *broker, chronik_error *err);
static int recover_metadata(cnk_broker *broker, chronik_error *err);
static int drop_left_over(cnk_broker *broker, bool of_metadata, chronik_error *err);
static int recover_partitions(cnk_broker *broker, size_t *ret_starting, chronik_error *err);
static int index_partitions(const cnk_meta_image *image, place *places, cnk_map *map);
static int recover_stream(cnk_broker *broker, cnk_wal_stream *stream, place *where, chronik_error *err);
static int complete_partitions(cnk_broker *broker, place *places, size_t count, size_t *ret_starting,
                               chronik_error *err);

static int64_t majority_ms(cnk_shard *shard) {
    cnk_clock_doubt doubt;
    return cnk_housekeeping_clock_judge(shard, INT64_MAX, &doubt);
}

int64_t cnk_broker_schedule_ms(cnk_shard *shard) { return cnk_housekeeping_clock_schedule_ms(shard, NULL); }

/* A deletion would lose the backlog of a link. New partitions would reorder that of a queue. */
static void check_backlogs(cnk_admin *admin, void (*next)(cnk_admin *admin)) {
    if (admin->kind == CNK_ADMIN_GROW)
        cnk_broker_ordered_topics_check(admin, next);
    else
        cnk_broker_backlogs_check(admin, next);
}

static const cnk_shard_hooks hooks = {.partition_events = &cnk_partition_events,
                                      .partition_leave = cnk_partition_leave,
                                      .partition_made = cnk_partition_made,
                                      .partition_renew = cnk_partition_renew,
                                      .leadership_answered = cnk_partition_leadership_answered,
                                      .image_apply = cnk_shard_image_apply,
                                      .signalled = cnk_controller_signalled,
                                      .metadata_changed = cnk_controller_metadata_changed,
                                      .read_index_answered = cnk_controller_confirm,
                                      .check_groups = cnk_core_check_groups,
                                      .forward_admin = cnk_remote_forward_admin,
                                      .check_moves = cnk_controller_manual_moves_check,
                                      .check_backlogs = check_backlogs,
                                      .share_row = &cnk_delivery_row,
                                      .schedule_row = &cnk_schedule_row,
                                      .schedule_admit = cnk_schedule_admit,
                                      .majority_ms = majority_ms,
                                      .serve_rpc = cnk_remote_serve};

/* The records and the groups' offsets stay as the backup has them. */
static void stop_housekeeping(cnk_broker_options *o) {
    o->backup_ms = o->retention_check_ms = 0;
    o->compaction = o->auto_create_topics = o->graces = false;
    o->groups.offsets_retention_ms = -1;
}

int cnk_broker_open(const chronik_io *io, cnk_wal *wal, const cnk_broker_options *options, chronik_error *err,
                    cnk_broker **ret_broker) {
    size_t starting = 0;
    cnk_broker *broker = NULL;
    int rc = check_options(options, err);
    if (rc != 0) return rc;
    broker = cnk_calloc(1, sizeof *broker);
    if (broker) broker->shards = cnk_calloc(options->shard_count, sizeof *broker->shards);
    if (broker == NULL || broker->shards == NULL) {
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory for the broker");
        goto out;
    }
    broker->io = io;
    broker->wal = wal;
    broker->hooks = &hooks;
    broker->options = *options;
    if (cnk_backup_is_read_only(options->store)) stop_housekeeping(&broker->options);
    if (cnk_broker_only_looks(broker)) {
        broker->options.backup_ms = broker->options.producer_expiration_ms = 0;
        broker->options.compaction = false;
    }
    broker->shard_count = options->shard_count;
    broker->opened_ns = broker->rules_recorded_ns = options->loops[0]->ops->now_ns(options->loops[0]->self);
    rc = cnk_publisher_new(broker, err);
    if (rc == 0 && (rc = cnk_shard_features_new(broker)) != 0) cnk_error(err, rc, 0, "out of memory for the broker");
    for (size_t i = 0; rc == 0 && i < broker->shard_count; i++) {
        rc = cnk_shard_open(broker, i, err);
        broker->shards_open += rc == 0;
    }
    if (rc == 0 && (rc = cnk_housekeeping_backup_new(broker)) != 0)
        cnk_error(err, rc, 0, "out of memory for the broker");
    if (rc == 0 && (rc = cnk_housekeeping_store_watch_new(broker)) != 0)
        cnk_error(err, rc, 0, "out of memory for the broker");
    if (rc == 0 && (rc = cnk_housekeeping_purger_new(broker)) != 0)
        cnk_error(err, rc, 0, "out of memory for the broker");
    if (rc == 0 && (rc = cnk_shard_scrub_open(broker)) != 0) cnk_error(err, rc, 0, "out of memory for the broker");
    if (rc == 0) rc = open_nodes(broker, err);
    if (rc == 0) rc = recover_metadata(broker, err);
    if (rc == 0) cnk_controller_begin(broker);
    if (rc == 0) rc = recover_partitions(broker, &starting, err);
    if (rc == 0) rc = cnk_publisher_start(broker, starting, err);
    for (size_t i = 0; rc == 0 && i < broker->shard_count; i++) {
        cnk_housekeeping_clock_start(&broker->shards[i]);
        cnk_housekeeping_retention_start(&broker->shards[i]);
        cnk_housekeeping_compaction_start(&broker->shards[i]);
        cnk_housekeeping_archive_start(&broker->shards[i]);
        cnk_housekeeping_purger_wake(&broker->shards[i]);
    }
    if (rc == 0) cnk_housekeeping_backup_tell(broker);
    if (rc == 0) cnk_housekeeping_backup_start(broker);
    if (rc == CHRONIK_EFENCED) {
        chronik_error why;
        cnk_wal_fenced_by(wal, &why);
        cnk_error(err, rc, 0, "the write-ahead log failed while the broker was starting: %s", why.text);
    }
    if (rc != 0) goto out;
    *ret_broker = broker;
    broker = NULL;
out:
    cnk_broker_free(broker);
    return rc;
}

static int open_nodes(cnk_broker *broker, chronik_error *err) {
    const int rc = cnk_controller_new(broker, err);
    if (rc != 0 || broker->nodes == NULL) return rc;
    for (size_t i = 0; i < broker->shard_count; i++) {
        cnk_nodes *nodes = broker->shards[i].nodes;
        cnk_controller_reassign_open(nodes);
        cnk_controller_disk_watch(nodes);
        cnk_controller_repair_open(nodes);
    }
    cnk_controller_meta_repair_open(broker);
    return 0;
}

/* Jobs read other options meanwhile, so these are taken one by one. */
static void take_cluster(cnk_broker_options *o, const cnk_broker_options *from) {
    o->nodes = from->nodes;
    o->founding_number = from->founding_number;
    o->secrets = from->secrets;
    o->proofs = from->proofs;
    o->proved = from->proved;
    o->claim = from->claim;
    o->keyring = from->keyring;
    o->self = from->self;
    o->addresses = from->addresses;
    o->default_replication_factor = from->default_replication_factor;
    o->replication_implied = from->replication_implied;
}

int cnk_broker_grow(cnk_broker *broker, const cnk_broker_options *options, chronik_error *err) {
    const cnk_broker_options before = broker->options;
    CNK_ASSERT(broker->nodes == NULL && options->nodes.count == 1);
    take_cluster(&broker->options, options);
    const int rc = open_nodes(broker, err);
    if (rc != 0) {
        take_cluster(&broker->options, &before);
        return rc;
    }
    cnk_controller_grown(broker);
    cnk_publisher_grown(broker->publisher);
    return 0;
}

void cnk_broker_free(cnk_broker *broker) {
    if (broker == NULL) return;
    for (size_t i = 0; i < broker->shards_open; i++) cnk_fetch_keep(&broker->shards[i]);
    for (size_t i = 0; i < broker->shards_open; i++) cnk_shard_close(&broker->shards[i]);
    cnk_controller_free(broker);
    cnk_housekeeping_backup_free(broker);
    cnk_housekeeping_store_watch_free(broker);
    cnk_housekeeping_purger_free(broker);
    cnk_free(broker->overdue);
    cnk_publisher_free(broker->publisher);
    cnk_shard_scrub_free(broker);
    cnk_shard_features_free(broker);
    cnk_shard_throttle_free(broker);
    for (size_t i = 0; i < broker->shard_count; i++) cnk_shard_free(&broker->shards[i]);
    cnk_free(broker->shards);
    cnk_tallies_free(&broker->share_sessions);
    cnk_tallies_free(&broker->share_groups);
    cnk_free(broker);
}

size_t cnk_broker_shard_count(const cnk_broker *broker) { return broker->shard_count; }
cnk_shard *cnk_broker_shard(cnk_broker *broker, size_t i) { return &broker->shards[i]; }
const cnk_broker_options *cnk_broker_settings(const cnk_broker *broker) { return &broker->options; }

void cnk_broker_stop(cnk_broker *broker, void (*stopped)(void *arg, int code), void *arg) {
    CNK_ASSERT(!broker->stop_begun);
    broker->stop_begun = true;
    broker->stopped = stopped;
    broker->stopped_arg = arg;
    broker->shards_draining = broker->shard_count;
    cnk_housekeeping_backup_stop(broker);
    for (size_t i = 0; i < broker->shard_count; i++) cnk_shard_stop(&broker->shards[i]);
}

static int check_options(const cnk_broker_options *o, chronik_error *err) {
    for (size_t i = 1; i < o->config_count; i++) CNK_ASSERT(strcmp(o->configs[i - 1].name, o->configs[i].name) < 0);

    if (o->shard_count == 0 || o->shard_count > CNK_BROKER_SHARDS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the number of shards must be from 1 to %d", CNK_BROKER_SHARDS_MAX);
    if (o->node_id < 0 || o->num_partitions < 1 || o->num_partitions > CNK_TOPIC_PARTITIONS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the node id must not be negative, and num.partitions must be from 1 to %d",
                         CNK_TOPIC_PARTITIONS_MAX);
    return 0;
}

/* Without its metadata every stream would look like nobody's: never drop data because the metadata is gone. */
static int recover_metadata(cnk_broker *broker, chronik_error *err) {
    cnk_wal_stream *stream, *found = NULL;
    size_t others = 0;
    int rc = drop_left_over(broker, true, err);
    if (rc != 0) return rc;
    for (size_t it = 0; (stream = cnk_wal_recovered_next(broker->wal, &it)) != NULL;) {
        if (CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id) == CNK_META_STREAM)
            found = stream;
        else
            others++;
    }
    if (found == NULL && others > 0)
        return cnk_error(err, CHRONIK_ECORRUPT, 0,
                         "the WAL holds %zu streams but not the metadata's: nothing is touched; "
                         "see chronikd fsck",
                         others);
    cnk_tier_stats tier = {0};
    if (broker->options.tier) cnk_tier_stats_get(broker->options.tier, &tier);
    if (found == NULL && tier.packs > 0)
        return cnk_error(err, CHRONIK_ECORRUPT, 0,
                         "there are %llu packs, but the WAL holds no metadata: nothing is touched; restore the WAL's "
                         "directory, or move the packs' directory away to begin without them",
                         (unsigned long long)tier.packs);
    chronik_error why = CHRONIK_ERROR_INIT;
    rc = found && cnk_wal_stream_state(found)->damaged
             ? cnk_error(&why, CHRONIK_ECORRUPT, 0, "the metadata's stream is damaged; see chronikd fsck")
             : cnk_publisher_recover(broker, found, &why);
    if (rc != 0 && (rc != CHRONIK_ECORRUPT || found == NULL || broker->nodes == NULL)) {
        char text[CNK_META_NAMED_BYTES];
        if (rc != CHRONIK_ECORRUPT) return cnk_error_because(err, rc, &why);
        return cnk_error(err, rc, 0, "%s", cnk_meta_name_streams(NULL, 0, why.text, text));
    }
    if (rc != 0) cnk_controller_meta_repair_begin(broker, found);
    if (rc == 0 && broker->nodes) cnk_controller_meta_repair_find_gaps(broker);
    cnk_meta_image *image = cnk_meta_image_now(cnk_publisher_meta(broker->publisher));
    for (size_t i = 0; i < broker->shard_count; i++) broker->shards[i].image = cnk_meta_image_ref(image);
    return 0;
}

/* Before the others are recovered, since streams of one group share its segments in the tier. */
static int drop_left_over(cnk_broker *broker, bool of_metadata, chronik_error *err) {
    cnk_wal_stream *stream;
    cnk_map copies = {0};
    int rc = cnk_replica_copies_find(broker->wal, &copies);
    for (size_t it = 0; rc == 0 && (stream = cnk_wal_recovered_next(broker->wal, &it)) != NULL;) {
        const uint64_t group = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
        if ((group == CNK_META_STREAM) == of_metadata && cnk_replica_is_left_over(&copies, stream))
            rc = cnk_replica_drop_stream(cnk_shard_owner(broker, group)->replicas, stream);
    }
    cnk_map_free(&copies);
    return rc == 0 ? 0 : cnk_error(err, rc, 0, "cannot drop a stream that is left over from installing a snapshot");
}

static int recover_partitions(cnk_broker *broker, size_t *ret_starting, chronik_error *err) {
    const cnk_meta_image *image = broker->shards[0].image;
    cnk_wal_stream *stream;
    cnk_map map = {0};
    place *places = cnk_calloc(image->partition_count ? image->partition_count : 1, sizeof *places);
    int rc = places ? index_partitions(image, places, &map) : CHRONIK_ENOMEM;
    if (rc != 0) cnk_error(err, rc, 0, "out of memory for %zu partitions", image->partition_count);
    if (rc == 0) rc = drop_left_over(broker, false, err);
    for (size_t it = 0; rc == 0 && (stream = cnk_wal_recovered_next(broker->wal, &it)) != NULL;) {
        uint64_t id = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
        if (id != CNK_META_STREAM) rc = recover_stream(broker, stream, cnk_map_get(&map, id), err);
    }
    if (rc == 0) rc = complete_partitions(broker, places, image->partition_count, ret_starting, err);
    cnk_map_free(&map);
    cnk_free(places);
    return rc;
}

static int index_partitions(const cnk_meta_image *image, place *places, cnk_map *map) {
    size_t n = 0;
    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++, n++) {
            places[n] = (place){image->by_id[t], i, false};
            if (cnk_map_put(map, image->by_id[t]->partitions[i].stream, &places[n]) != 0) return CHRONIK_ENOMEM;
        }
    return 0;
}

/* After a recovery from the object store. A partition with other members is younger
 * than the recovery, or has leapt already. A read-only node gives out no offsets. */
static int leap(cnk_partition *p, const cnk_meta_topic *topic, chronik_error *err) {
    const uint32_t recoveries = p->shard->broker->options.recoveries;
    if (cnk_backup_is_read_only(p->shard->broker->options.store)) return 0;
    if (recoveries == 0 || cnk_request_link_refetches(p, topic) || !cnk_meta_offsets_are_public(topic, p->number) ||
        cnk_replica_role_of(p->replica) == CNK_ROLE_OFFLINE)
        return 0;
    const cnk_replica_config *members = cnk_replica_config_of(p->replica);
    if (members->old.count + members->new_.count + members->learners.count != 1) return 0;
    const int rc = cnk_replica_leap_restored(p->replica, recoveries);
    if (rc == 0) return 0;
    return cnk_error(err, rc, 0, "partition %d of topic %s cannot skip the offsets that were lost: %s", (int)p->number,
                     topic->name, chronik_strerror(rc));
}

/* Only the whole metadata proves that no topic has the stream. */
static int drop_unknown(cnk_broker *broker, cnk_wal_stream *stream, chronik_error *err) {
    const uint64_t id = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
    const cnk_replica *meta = cnk_publisher_replica(broker->publisher);
    if (cnk_replica_commit_index(meta) < cnk_wal_stream_state(cnk_replica_stream(meta))->last_index)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the metadata has other voters than this node and directory; check that the WAL and the "
                         "identity file belong together");

    const int rc = cnk_replica_drop_stream(cnk_shard_owner(broker, id)->replicas, stream);
    if (rc != 0)
        return cnk_error(err, rc, 0, "stream %llu has no metadata and cannot be dropped", (unsigned long long)id);

    if (broker->options.dropped) broker->options.dropped(broker->options.hook_arg, id);
    return 0;
}

static int recover_stream(cnk_broker *broker, cnk_wal_stream *stream, place *where, chronik_error *err) {
    uint64_t id = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
    cnk_shard *shard = cnk_shard_owner(broker, id);
    cnk_partition *p = NULL;
    if (where == NULL && broker->nodes) {
        const int rc = cnk_controller_park(broker, stream);
        return rc == 0 ? 0 : cnk_error(err, rc, 0, "out of memory for the partitions");
    } /* it may be newer than what was recovered of the metadata */
    if (where == NULL) return drop_unknown(broker, stream, err);
    where->found = true;
    int rc = cnk_partition_new(shard, where->topic, where->number, &p);
    if (rc != 0) return cnk_error(err, rc, 0, "out of memory for the partitions");
    chronik_error why = CHRONIK_ERROR_INIT;
    rc = cnk_wal_stream_state(stream)->damaged
             ? CHRONIK_ECORRUPT
             : cnk_replica_recover(shard->replicas, stream, &cnk_partition_events, p, &why, &p->replica);
    if (rc == 0) cnk_partition_made(p);
    if (rc == CHRONIK_ENOMEM) return cnk_error_because(err, rc, &why);
    if (rc == CHRONIK_EIO && cnk_wal_recovered_disk_fails(broker->wal))
        return cnk_error(err, rc, 0, "the disk fails to read the write-ahead log. %s", why.text);

    if (rc != 0) { /* S6: exactly this stream is offline */
        char text[CNK_META_NAMED_BYTES];
        cnk_replica_leave(shard->replicas, stream);
        if (rc == CHRONIK_ECORRUPT) cnk_shard_damage_offline(broker, stream);
        if (cnk_wal_stream_state(stream)->damaged) cnk_counter_add(&shard->stats.damaged_places, 1);

        const char *cause =
            why.text[0] ? cnk_meta_name_streams(shard->image, id, why.text, text) : "synced entries are corrupt";
        if (broker->nodes)
            cnk_shard_notice(shard, rc, "partition %d of topic %s is offline: %s%s", (int)where->number,
                             where->topic->name, cause,
                             why.text[0] ? "" : "; another replica replaces it, if there is one");
        else
            cnk_shard_problem(shard, CNK_PROBLEM_DATA_DAMAGED, where->topic->name,
                              "partition %d of topic %s is offline: %s", (int)where->number, where->topic->name, cause);
    }
    return rc == 0 ? leap(p, where->topic, err) : 0;
}

static int complete_partitions(cnk_broker *broker, place *places, size_t count, size_t *ret_starting,
                               chronik_error *err) {
    for (size_t i = 0; i < count; i++) {
        const cnk_meta_topic *topic = places[i].topic;
        cnk_shard *shard = cnk_shard_owner(broker, topic->partitions[places[i].number].stream);
        if (!places[i].found && !cnk_shard_has(shard, &topic->partitions[places[i].number]) &&
            !cnk_shard_query_holds(shard, topic, places[i].number))
            continue;
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[places[i].number].stream);
        if (p == NULL && cnk_partition_new(shard, topic, places[i].number, &p) != 0)
            return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory for the partitions");
        bool fresh = !places[i].found || (p->replica && cnk_replica_is_new(p->replica));
        const bool online = topic->partitions[places[i].number].state == CNK_PARTITION_ONLINE;
        /* R4: a lost replica; never made empty. In a cluster the log has never had it: this node was away when the others founded it. */
        if (online && fresh && broker->nodes == NULL) {
            cnk_counter_add(&shard->stats.damaged_places, 1);
            cnk_shard_problem(shard, CNK_PROBLEM_DATA_DAMAGED, topic->name,
                              "partition %d of topic %s is lost: its stream is not in the WAL", (int)places[i].number,
                              topic->name);
            if (broker->options.tier) cnk_tier_stream_keep(broker->options.tier, p->stream);
            continue;
        }
        if (!places[i].found)
            cnk_partition_create(p);
        else if (p->life == CNK_LIFE_STARTING)
            cnk_partition_begin(p);
        /* No replica: the log has failed since it was opened, and nothing can be made in it. */
        bool will_lead = (cnk_list_linked(&p->starting_node) && broker->nodes == NULL) ||
                         (p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_ELECTED);
        *ret_starting += online && will_lead;
    }
    return 0;
}
