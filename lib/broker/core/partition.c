/* The partitions of a shard. They are made and dropped as the metadata says. Each connects its replica with the
 * operations that wait for it.
 *
 *     new ─► OFFLINE ─► CREATING ─► STARTING ◄─► RUNNING ◄─► RENEWING          each of them ─► DROPPING ─► freed
 *               └──── recovered ───────▲
 *
 * A partition that stays OFFLINE has a lost or damaged replica. A RUNNING one starts again if its term has to rise. The copy that
 * ends RENEWING gets a new partition. CREATING, STARTING, RENEWING and DROPPING wait in shard->starting for their next try.
 * `deleted` and `damaged` are independent of all this.
 *
 * Invariants
 *  - The map holds every partition of the shard's image whose stream belongs to the shard. If memory is short, some are
 *    missing for a time (`image_incomplete`).
 *  - The map also holds deleted partitions whose stream could not be dropped yet, because the WAL is fenced or memory
 *    is short.
 *  - A partition without a replica is lost (R4), damaged, or still without a stream. It answers with storage errors. A
 *    lost one is never replaced by an empty one.
 *
 * Owner: the shard's thread; the opening thread before the loop runs. */
#include "broker/controller/controller.h"
#include "broker/controller/snapshot_receive.h"
#include "broker/core/partition.h"
#include "broker/delivery/queues.h"
#include "broker/housekeeping/archive.h"
#include "broker/housekeeping/compaction.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/housekeeping.h"
#include "broker/housekeeping/producer_expiry.h"
#include "broker/housekeeping/purger.h"
#include "broker/housekeeping/retention.h"
#include "broker/housekeeping/store_watch.h"
#include "broker/housekeeping/txn_watchdog.h"
#include "broker/request/coordinators.h"
#include "broker/request/delete_records.h"
#include "broker/request/fetch.h"
#include "broker/request/forward_events.h"
#include "broker/request/link_events.h"
#include "broker/request/list_offsets.h"
#include "broker/request/markers.h"
#include "broker/request/produce.h"
#include "broker/request/producer_ids.h"
#include "broker/request/rack_reads.h"
#include "broker/request/request.h"
#include "broker/request/txn_verify.h"
#include "broker/schedule/scheduler.h"
#include "broker/shard/configs.h"
#include "broker/shard/damage.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/query_replica.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/machine_topic.h"
#include "replication/replica/term.h"

static void on_committed(void *arg, cnk_replica *replica, uint64_t commit_index);
static void on_truncated(void *arg, cnk_replica *replica, uint64_t last_index_kept);
static void on_role(void *arg, cnk_replica *replica, cnk_replica_role role, uint32_t term);
static void on_blocked(void *arg, cnk_replica *replica);
static void topic_added(cnk_shard *shard, const cnk_meta_topic *topic);
static void topic_removed(cnk_shard *shard, const cnk_meta_topic *topic);
static void topic_deleted(cnk_shard *shard, const cnk_meta_topic *topic);
static void topic_restored(cnk_shard *shard, const cnk_meta_topic *topic);
static void partition_gone(cnk_partition *p, int code);
static void end_waits(cnk_partition *p, int code);
static bool partition_drop(cnk_partition *p);
static void partition_remove(cnk_partition *p);

#define TO(life) (1u << CNK_LIFE_##life)

static void move_to(cnk_partition *p, cnk_life next) {
    static const uint8_t allowed[] = {
        [CNK_LIFE_OFFLINE] = TO(CREATING) | TO(STARTING) | TO(DROPPING),
        [CNK_LIFE_CREATING] = TO(STARTING) | TO(DROPPING),
        [CNK_LIFE_STARTING] = TO(RUNNING) | TO(RENEWING) | TO(DROPPING),
        [CNK_LIFE_RUNNING] = TO(STARTING) | TO(RENEWING) | TO(DROPPING),
        [CNK_LIFE_RENEWING] = TO(RUNNING) | TO(DROPPING),
        [CNK_LIFE_DROPPING] = TO(DROPPING),
    };
    CNK_ASSERT(allowed[p->life] & 1u << next);
    p->life = next;
    CNK_ASSERT(next == CNK_LIFE_DROPPING || cnk_partition_has_replica(p) == (p->replica != NULL));
}

/* Nothing may wait for a partition that is freed, or that has no replica to end the wait. */
static void check_no_waiters(const cnk_partition *p) {
    cnk_request_check_no_waiters(p);
    CNK_ASSERT(p->queues.count == 0 && !p->scheduler);
}

/* Test builds check this after each try to start a partition, and when its readers hear of a commit. */
void cnk_partition_check(const cnk_partition *p) {
    CNK_ASSERT(cnk_map_get(&p->shard->partitions, p->stream) == p);
    CNK_ASSERT(cnk_shard_owner(p->shard->broker, p->stream) == p->shard);
    if (p->replica == NULL) {
        check_no_waiters(p);
        return;
    }

    CNK_ASSERT(cnk_replica_stream_id(p->replica) == p->stream);
    CNK_ASSERT(p->life >= CNK_LIFE_STARTING);

    /* Work that waits has a retry or a response that will do it. */
    CNK_ASSERT(p->life != CNK_LIFE_RENEWING || cnk_list_linked(&p->starting_node));
    CNK_ASSERT(p->life != CNK_LIFE_RUNNING || !cnk_list_linked(&p->starting_node));
    CNK_ASSERT(cnk_list_empty(&p->produce.fifo) || cnk_list_linked(&p->produce.blocked_node));
}

/* A coordinator's partition has nothing in the object store. */
static int on_snapshot(void *arg, cnk_writer *out) {
    const cnk_partition *p = arg;
    return p->coordinator ? cnk_request_coordinator_snapshot(arg, out)
                          : cnk_replica_manifest_snapshot(p->manifest, out);
}

static int on_restore(void *arg, const uint8_t *state, size_t len, uint64_t applied_index) {
    cnk_partition *p = arg;
    return cnk_replica_manifest_is(state, len)
               ? cnk_replica_manifest_restore(&p->manifest, p->shard->broker->options.tier, p->stream, state, len)
               : cnk_request_coordinator_restore(arg, state, len, applied_index);
}

const cnk_replica_events cnk_partition_events = {.committed = on_committed,
                                                 .truncated = on_truncated,
                                                 .role = on_role,
                                                 .apply = cnk_housekeeping_archive_apply,
                                                 .received = cnk_housekeeping_archive_received,
                                                 .taken_back = cnk_housekeeping_archive_taken_back,
                                                 .snapshot = on_snapshot,
                                                 .restore = on_restore,
                                                 .has_readers = cnk_request_follower_has_readers,
                                                 .blocked = on_blocked};

void cnk_partition_leadership_answered(cnk_partition *p) {
    cnk_delivery_moved(p);
    cnk_fetch_moved(p);
    cnk_list_offsets_retry(p);
    cnk_produce_retry(p);
    cnk_shard_flush(p->shard);
}

/* One zeroed block holds the partition and the modules' parts. Each has pointers, so its size keeps the next aligned. */
static cnk_partition *allocate(void) {
    cnk_partition *p = cnk_calloc(1, sizeof *p + cnk_request_partition_bytes + cnk_housekeeping_partition_bytes +
                                         cnk_controller_partition_bytes);
    if (p == NULL) return NULL;

    p->request = (void *)(p + 1);
    p->housekeeping = (void *)((char *)p->request + cnk_request_partition_bytes);
    p->controller = (void *)((char *)p->housekeeping + cnk_housekeeping_partition_bytes);
    return p;
}

int cnk_partition_new(cnk_shard *shard, const cnk_meta_topic *topic, int32_t number, cnk_partition **ret_partition) {
    cnk_partition *p = allocate();
    if (p == NULL) return CHRONIK_ENOMEM;
    p->up = cnk_calloc(1, sizeof *p->up);
    if (p->up == NULL) {
        cnk_free(p);
        return CHRONIK_ENOMEM;
    }
    p->shard = shard;
    p->stream = topic->partitions[number].stream;
    p->leader = topic->partitions[number].leader;
    p->leaders = topic->leaders;
    p->epoch_floor = topic->epoch_floor;
    p->deleted = topic->deleted != NULL;
    p->schedules = topic->settings.schedules;
    p->has_commands = cnk_meta_is_machine(topic) && number == CNK_MACHINE_COMMANDS;
    p->up->broker = shard->broker;
    p->up->topic_id = topic->id;
    p->up->online = topic->partitions[number].state == CNK_PARTITION_ONLINE;
    p->up->post.run = cnk_publisher_partition_up;
    p->topic_id = topic->id;
    p->number = number;
    cnk_request_partition_init(p);
    cnk_controller_partition_init(p);
    if (cnk_request_link_new(p, topic) != 0 || cnk_request_coordinator_new(p, topic) != 0 ||
        cnk_map_put(&shard->partitions, p->stream, p) != 0) {
        cnk_request_link_free(p);
        cnk_request_coordinator_free(p);
        cnk_free(p->up);
        cnk_free(p);
        return CHRONIK_ENOMEM;
    }
    cnk_housekeeping_partition_init(p);
    cnk_meta_leaders_ref(p->leaders);
    cnk_counter_add(&shard->stats.partitions, 1);
    *ret_partition = p;
    return 0;
}

void cnk_partition_free(cnk_partition *p) {
    cnk_request_coordinator_free(p);
    cnk_replica_manifest_free(p->manifest);
    cnk_list_remove(&p->produce.blocked_node);
    cnk_list_remove(&p->starting_node);
    cnk_list_remove(&p->moved_node);
    cnk_list_remove(&p->confirm.question.node);
    cnk_request_link_free(p);
    cnk_meta_leaders_unref(p->leaders);
    cnk_free(p->up);
    cnk_controller_partition_close(p);
    cnk_housekeeping_partition_close(p);
    cnk_free(p);
}

/* In a cluster: a new stream begins with the same entry on each of its nodes. */
static int found(const cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    cnk_voters founders;
    return topic && cnk_meta_founders(topic, p->number, &founders)
               ? cnk_replica_found(p->replica, &founders, p->epoch_floor + 1)
               : 0;
}

/* This node has it, or is to have it. A founder counts until all know that it does not, wherever the partition is to be by now. */
static bool belongs_here(const cnk_shard *shard, const cnk_meta_topic *topic, int32_t number) {
    return cnk_shard_has(shard, &topic->partitions[number]) || cnk_shard_query_holds(shard, topic, number) ||
           cnk_controller_parked(shard->broker, topic->partitions[number].stream) ||
           cnk_controller_snapshot_renews(shard->broker, topic->partitions[number].stream) ||
           (cnk_meta_move_of(topic, number) && cnk_shard_may_bootstrap(shard->broker, topic, number));
}

static void begin_later(cnk_partition *p) {
    cnk_list_push_back(&p->shard->starting, &p->starting_node);
    cnk_shard_retry_later(p->shard);
}

/* A copy may end while its partition waits to be dropped. */
void cnk_partition_made(cnk_partition *p) {
    if (p->life != CNK_LIFE_DROPPING && p->life != CNK_LIFE_STARTING) move_to(p, CNK_LIFE_STARTING);
}

/* A replica whose start has failed for good is replaced, too. */
bool cnk_partition_renew(cnk_partition *p) {
    if (cnk_list_linked(&p->starting_node)) return false;

    move_to(p, CNK_LIFE_RENEWING);
    begin_later(p);
    return true;
}

static void add_again(cnk_shard *shard, cnk_uuid topic_id) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(shard->image, &topic_id);
    if (topic) topic_added(shard, topic);
}

/* Nothing that waited for the old replica may see the copy, whose entries at the same indexes may be others. So it gets a new partition. */
static void retire(cnk_partition *p) {
    cnk_shard *shard = p->shard;
    const cnk_uuid topic_id = p->topic_id;
    end_waits(p, CHRONIK_ENOTLEADER);
    cnk_replica_retire(p->replica);
    partition_remove(p);

    if (!cnk_list_empty(&shard->starting)) cnk_shard_retry_later(shard);
    add_again(shard, topic_id);
}

static void renew(cnk_partition *p) {
    const int rc = cnk_controller_snapshot_renew(p);
    if (rc == 0)
        retire(p);
    else if (rc == CHRONIK_EAGAIN)
        begin_later(p);
    else
        move_to(p, CNK_LIFE_RUNNING);
}

/* Clients ignore a leader whose epoch is below one that they have seen under the topic's name. */
static int pass_name_floor(const cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(p->shard->image, &p->topic_id);
    const uint32_t floor = topic ? topic->name_floor : 0;
    return floor > 0 ? cnk_replica_raise_term(p->replica, floor + 1) : 0;
}

void cnk_partition_create(cnk_partition *p) {
    move_to(p, CNK_LIFE_CREATING);
    cnk_partition_begin(p);
}

void cnk_partition_begin(cnk_partition *p) {
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = 0;
    cnk_controller_rounds_watch(p);
    if (p->life == CNK_LIFE_CREATING && cnk_controller_snapshot_renews(p->shard->broker, p->stream)) {
        rc = cnk_controller_snapshot_install(p);
    } else if (p->life == CNK_LIFE_CREATING) {
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
        rc = cnk_controller_unpark(p);
        if (rc == CHRONIK_ENOTFOUND && !cnk_shard_peers_confirmed(p->shard))
            rc = CHRONIK_EAGAIN; /* it may have been deleted: the metadata is an old one */
        else if (rc == CHRONIK_ENOTFOUND && topic && !belongs_here(p->shard, topic, p->number)) {
            partition_gone(p, CHRONIK_ENOTLEADER); /* it is to be elsewhere by now */
            return;
        } else if (rc == CHRONIK_ENOTFOUND && !cnk_shard_bootstraps(p))
            rc = cnk_controller_snapshot_install(p);
        else if (rc == CHRONIK_ENOTFOUND)
            rc = cnk_replica_create(p->shard->replicas, p->stream, &cnk_partition_events, p, &err, &p->replica);
        else if (rc == 0 && p->replica == NULL)
            return; /* damaged: it has been told */
    }
    if (rc == 0) {
        cnk_partition_made(p);
        rc = cnk_request_coordinator_begin(p);
    }
    if (rc == 0) rc = cnk_controller_snapshot_succeed(p);
    if (rc == 0) rc = found(p);
    if (rc == 0) {
        const uint32_t floor = cnk_shard_epoch_floor(p->shard->broker);
        cnk_controller_halt_if_due(p);
        rc = cnk_replica_start(p->replica, floor > p->epoch_floor ? floor : p->epoch_floor, &err);
        if (rc == CHRONIK_ECORRUPT)
            cnk_shard_damage_found(p->shard->broker, p->stream); /* in a cluster it is replaced */
    }
    if (rc == 0) rc = pass_name_floor(p);
    if (rc == 0) {
        move_to(p, CNK_LIFE_RUNNING);
        p->counted_to = cnk_log_high_watermark(cnk_replica_log(p->replica));
        cnk_housekeeping_compaction_forget_aborted(p);
    }
    cnk_list_remove(&p->starting_node);
    if (rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC || rc == CHRONIK_ENOMEM)
        begin_later(p);
    else if (rc != 0 && rc != CHRONIK_ESHUTDOWN) /* the next start goes on where this one stopped */
        cnk_shard_notice(p->shard, rc, "%s", err.text[0] ? err.text : chronik_strerror(rc));
    CNK_INVARIANTS(cnk_partition_check(p));
}

bool cnk_partitions_retry(cnk_shard *shard) {
    cnk_list due; /* each once, also those that go back to the list */
    cnk_list_init(&due);
    while (!cnk_list_empty(&shard->starting)) cnk_list_push_back(&due, cnk_list_pop_front(&shard->starting));
    while (!cnk_list_empty(&due)) {
        cnk_partition *p = CNK_CONTAINER(cnk_list_pop_front(&due), cnk_partition, starting_node);
        if (p->life == CNK_LIFE_RENEWING)
            renew(p);
        else if (p->life != CNK_LIFE_DROPPING)
            cnk_partition_begin(p);
        else if (!partition_drop(p))
            cnk_list_push_back(&shard->starting, &p->starting_node);
    }
    if (shard->image_incomplete) {
        shard->image_incomplete = false;
        for (size_t i = 0; i < shard->image->held_count; i++)
            if (!cnk_meta_topic_whole(shard->image->by_id[i])) topic_added(shard, shard->image->by_id[i]);
    }
    return shard->image_incomplete || !cnk_list_empty(&shard->starting);
}

void cnk_partitions_moved(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->moved) {
        cnk_partition *p = CNK_CONTAINER(node, cnk_partition, moved_node);
        CNK_INVARIANTS(cnk_partition_check(p));
        cnk_list_remove(&p->moved_node);
        cnk_fetch_moved(p);
        if (p->queues.count > 0) cnk_delivery_moved(p);
        if (p->scheduler) cnk_schedule_moved(p);
        if (p->link == NULL) continue;
        cnk_request_link_moved(p);
        cnk_housekeeping_retention_check_backlog(p);
    }
}

static bool same_retention(const cnk_topic_settings *a, const cnk_topic_settings *b) {
    return a->delete_ == b->delete_ && a->retention_ms == b->retention_ms && a->retention_bytes == b->retention_bytes &&
           a->frees_space == b->frees_space;
}

static void follow_limits(cnk_shard *shard, const cnk_meta_topic *old, const cnk_meta_topic *topic,
                          bool has_new_rules) {
    const bool has_other_holds = cnk_housekeeping_grace_differs(old, topic, CNK_LIMIT_AGE) ||
                                 cnk_housekeeping_grace_differs(old, topic, CNK_LIMIT_BYTES);
    const bool is_same = same_retention(&old->settings, &topic->settings) && old->expires == topic->expires;

    cnk_housekeeping_grace_changed(shard, topic);
    if (has_other_holds || !is_same) cnk_housekeeping_retention_changed(shard, topic, is_same && has_new_rules);
    if (cnk_housekeeping_grace_differs(old, topic, CNK_LIMIT_LAG)) cnk_housekeeping_compaction_warn(shard, topic);
}

/* A shard may skip images, and so may miss a deletion and a restore together. */
static void follow_deletion(cnk_shard *shard, const cnk_meta_topic *old, const cnk_meta_topic *topic) {
    if (topic->deleted && !old->deleted) topic_deleted(shard, topic);
    if (!topic->deleted && (old->deleted || old->restored_ms != topic->restored_ms)) {
        topic_restored(shard, topic);
        cnk_housekeeping_retention_changed(shard, topic, false);
    }
}

static void follow_link(cnk_shard *shard, const cnk_meta_topic *old, const cnk_meta_topic *topic) {
    cnk_request_link_topic_changed(shard, old, topic);
    if (old->settings.link == CNK_TOPIC_FOLLOWING && topic->settings.link != CNK_TOPIC_FOLLOWING)
        cnk_producer_ids_discard(shard);
    if (old->settings.link != topic->settings.link) cnk_housekeeping_retention_changed(shard, topic, false);
}

/* What changed between two images is found by walking both in the order of ids: topics are shared, so those that did
 * not change are the same pointer. */
void cnk_shard_image_apply(cnk_shard *shard, cnk_meta_image *image) {
    cnk_meta_image *old = shard->image;
    size_t i = 0, j = 0, old_count = old ? old->held_count : 0;
    const int64_t backoff_ms = old ? cnk_shard_option(shard, "log.cleaner.backoff.ms", -1) : -1;
    shard->image = image;
    const cnk_link_hooks *links = shard->broker->links;
    if (links && links->metadata) links->metadata(links->arg, shard);
    const bool queries = cnk_shard_is_query_node(shard);
    while (i < old_count || j < image->held_count) {
        if (!queries && i < old_count && j < image->held_count && old->by_id[i] == image->by_id[j]) {
            i++, j++;
            continue;
        }
        int c = i == old_count           ? 1
                : j == image->held_count ? -1
                : old->by_id[i] == image->by_id[j]
                    ? 0
                    : memcmp(old->by_id[i]->id.bytes, image->by_id[j]->id.bytes, sizeof image->by_id[j]->id.bytes);
        if (c < 0)
            topic_removed(shard, old->by_id[i]);
        else if (c > 0 || old->by_id[i]->partition_total < image->by_id[j]->partition_total ||
                 (old->by_id[i] != image->by_id[j] && (queries || image->by_id[j]->move_count > 0)) ||
                 (queries && old->nodes != image->nodes))
            topic_added(shard, image->by_id[j]);
        if (c == 0 && old->by_id[i] != image->by_id[j]) follow_deletion(shard, old->by_id[i], image->by_id[j]);
        if (c == 0 && old->by_id[i] != image->by_id[j]) follow_link(shard, old->by_id[i], image->by_id[j]);
        if (c > 0) cnk_housekeeping_retention_added(shard, image->by_id[j]);
        if (c == 0 && old->by_id[i] != image->by_id[j])
            follow_limits(shard, old->by_id[i], image->by_id[j], old->rules != image->rules);
        i += c <= 0;
        j += c >= 0;
    }
    if (old && memcmp(old->features, image->features, sizeof old->features) != 0)
        cnk_housekeeping_retention_soon(shard);
    if (old && backoff_ms != cnk_shard_option(shard, "log.cleaner.backoff.ms", -1))
        cnk_housekeeping_compaction_start(shard);
    if (old && old->groups != image->groups) cnk_delivery_options_changed(shard);
    cnk_housekeeping_store_watch_start(shard);
    cnk_schedule_metadata_changed(shard);
    cnk_housekeeping_purger_wake(shard);
    cnk_meta_image_unref(old);
}

/* The topic, or partitions of it, are new. */
static void topic_added(cnk_shard *shard, const cnk_meta_topic *topic) {
    for (int32_t i = 0; i < topic->partition_total; i++) {
        cnk_partition *p = NULL;
        uint64_t stream = topic->partitions[i].stream;
        if (topic->move_count > 0) cnk_controller_rounds_watch(cnk_shard_partition(shard, stream));
        if (cnk_shard_owner(shard->broker, stream) != shard || cnk_map_get(&shard->partitions, stream) ||
            !belongs_here(shard, topic, i))
            continue; /* what it has counts until its leader says that it does not */
        if (cnk_partition_new(shard, topic, i, &p) != 0) {
            shard->image_incomplete = true;
            cnk_shard_retry_later(shard);
            return;
        }
        cnk_partition_create(p);
    }
}

static void topic_removed(cnk_shard *shard, const cnk_meta_topic *topic) {
    cnk_request_coordinators_topic_removed(shard, topic);
    for (int32_t i = 0; i < topic->partition_total; i++) {
        cnk_partition *p = cnk_map_get(&shard->partitions, topic->partitions[i].stream);
        if (p == NULL) {
            cnk_meta_leader *leader = topic->partitions[i].leader; /* of another node */
            if (shard->nodes && cnk_nodes_owns(shard->nodes, topic->partitions[i].stream))
                cnk_leader_set(leader, (cnk_leader){-1, cnk_leader_of(leader).epoch});
            continue;
        }
        cnk_leader_set(p->leader, (cnk_leader){-1, cnk_leader_of(p->leader).epoch});
        partition_gone(p, CHRONIK_EUNKNOWNTOPIC);
    }
}

/* Waiting requests end as at a purge. Entries that are appended already get their true answer, since a restore shows them. */
static void topic_deleted(cnk_shard *shard, const cnk_meta_topic *topic) {
    cnk_request_coordinators_topic_removed(shard, topic);
    for (int32_t i = 0; i < topic->partition_total; i++) {
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        if (p == NULL || p->life == CNK_LIFE_DROPPING) continue;
        p->deleted = true;
        cnk_schedule_update(p);
        cnk_delivery_resign(p);
        cnk_request_verify_gone(p, CHRONIK_EUNKNOWNTOPIC);
        cnk_produce_refuse_waiting(p, CHRONIK_EUNKNOWNTOPIC);
        cnk_fetch_moved(p);
        cnk_list_offsets_retry(p);
    }
    cnk_shard_flush(shard);
}

static void topic_restored(cnk_shard *shard, const cnk_meta_topic *topic) {
    for (int32_t i = 0; i < topic->partition_total; i++) {
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        if (p == NULL || p->life == CNK_LIFE_DROPPING) continue;
        p->deleted = false;
        cnk_schedule_update(p);
        const bool started =
            p->replica && cnk_replica_role_of(p->replica) != CNK_ROLE_OFFLINE && !cnk_list_linked(&p->starting_node);
        if (!started || pass_name_floor(p) == 0) continue;

        if (p->life == CNK_LIFE_RUNNING) move_to(p, CNK_LIFE_STARTING);
        begin_later(p);
    }
}

/* Whoever waits for it is told the code. */
static void end_waits(cnk_partition *p, int code) {
    move_to(p, CNK_LIFE_DROPPING);
    cnk_request_link_update(p);
    cnk_schedule_update(p);
    cnk_delivery_resign(p);
    cnk_request_coordinator_free(p);
    cnk_request_verify_gone(p, code);
    cnk_request_markers_gone(p, code == CHRONIK_EUNKNOWNTOPIC ? 0 : code);
    cnk_produce_gone(p, code);
    cnk_delete_records_gone(p, code);
    cnk_fetch_moved(p);
    cnk_list_offsets_retry(p);
    cnk_shard_flush(p->shard);
}

static void partition_gone(cnk_partition *p, int code) {
    cnk_shard *shard = p->shard;
    end_waits(p, code);
    if (!partition_drop(p) && !cnk_list_linked(&p->starting_node))
        cnk_list_push_back(&shard->starting, &p->starting_node);
    if (!cnk_list_empty(&shard->starting)) cnk_shard_retry_later(shard);
}

void cnk_partition_leave(cnk_partition *p) {
    cnk_shard *shard = p->shard;
    const cnk_uuid id = p->topic_id;
    partition_gone(p, CHRONIK_ENOTLEADER);
    add_again(shard, id);
}

/* A fenced WAL takes no DROP: the next start finds a stream without metadata and drops it. */
static bool partition_drop(cnk_partition *p) {
    if (cnk_controller_snapshot_forget(p) != 0 || (p->replica && cnk_replica_drop(p->replica) != 0)) return false;

    partition_remove(p);
    return true;
}

static void partition_remove(cnk_partition *p) {
    cnk_shard *shard = p->shard;
    CNK_INVARIANTS(check_no_waiters(p));
    if (shard->broker->options.dropped) shard->broker->options.dropped(shard->broker->options.hook_arg, p->stream);
    cnk_map_remove(&shard->partitions, p->stream);
    cnk_counter_sub(&shard->stats.partitions, 1);
    cnk_partition_free(p);
}

static void on_committed(void *arg, cnk_replica *replica, uint64_t commit_index) {
    cnk_partition *p = arg;
    int64_t high_watermark = cnk_log_high_watermark(cnk_replica_log(replica));
    cnk_counter_add(&p->shard->stats.stored_records, (uint64_t)(high_watermark - p->counted_to));
    p->counted_to = high_watermark;
    atomic_store_explicit(&p->leader->high_watermark, high_watermark, memory_order_relaxed);
    cnk_housekeeping_watchdog_moved(p); /* here, since a flush comes only where a reader waits */
    cnk_produce_committed(p, commit_index);
    cnk_request_coordinator_committed(p, commit_index);
    cnk_request_markers_committed(p, commit_index);
    cnk_delete_records_committed(p, commit_index);
    if (!cnk_list_linked(&p->moved_node)) cnk_list_push_back(&p->shard->moved, &p->moved_node);
    if (p->shard->broker->nodes && !(cnk_list_empty(&p->fetch.waiting) && cnk_list_empty(&p->watch.armed) &&
                                     p->queues.count == 0 && !p->scheduler && !p->link))
        cnk_shard_flush(p->shard);
    cnk_produce_retry(p);
}

static void on_truncated(void *arg, cnk_replica *replica, uint64_t last_index_kept) {
    cnk_partition *p = arg;
    (void)replica;
    cnk_request_verify_gone(p, CHRONIK_ENOTLEADER);
    cnk_produce_truncated(p, last_index_kept);
    cnk_request_markers_truncated(p, last_index_kept);
    cnk_delete_records_gone(p, CHRONIK_ENOTLEADER);
    cnk_request_coordinator_resign(p);
}

/* Another node leads from now on. What has been appended here may still be committed, or is truncated: then its producers are told. */
static void deposed(cnk_partition *p) {
    const cnk_leader told = cnk_leader_of(p->leader);
    if (told.id == p->shard->broker->options.node_id) cnk_leader_set(p->leader, (cnk_leader){-1, told.epoch});
    cnk_request_coordinator_resign(p);
    cnk_request_verify_gone(p, CHRONIK_ENOTLEADER);
    cnk_produce_retry(p); /* what waits for room is refused */
    cnk_list_offsets_retry(p);
    cnk_shard_flush(p->shard);
}

/* R13: who leads is told to all by two atomics, and the first time to shard 0, which waits for it. */
static void on_role(void *arg, cnk_replica *replica, cnk_replica_role role, uint32_t term) {
    cnk_partition *p = arg;
    cnk_delivery_resign(p); /* a queue lasts one term */
    cnk_request_link_update(p);
    cnk_schedule_update(p);
    if (role != CNK_ROLE_LEADER) cnk_fetch_moved(p);
    if (role == CNK_ROLE_FOLLOWER) deposed(p);
    if (role != CNK_ROLE_LEADER || p->life == CNK_LIFE_DROPPING) return;
    if (cnk_replica_config_of(replica)->new_.count > 1) atomic_fetch_add(&p->shard->broker->elections, 1);
    cnk_expiry_led(p);
    cnk_housekeeping_retention_led(p);
    cnk_housekeeping_watchdog_moved(p);
    cnk_request_coordinator_lead(p);
    cnk_leader_set(p->leader, (cnk_leader){cnk_replica_leader(replica), (int32_t)term});
    cnk_request_forward_wake(p->shard);
    cnk_shard_peers_lead(p->shard, p->stream, (int32_t)term);
    cnk_publisher_tell_up(p);
}

/* A new leader is announced with its first commit. This one gets there only after a trim, so clients must find it before. */
static void on_blocked(void *arg, cnk_replica *replica) {
    cnk_partition *p = arg;
    if (cnk_replica_role_of(replica) != CNK_ROLE_ELECTED || p->life == CNK_LIFE_DROPPING) return;

    const int32_t term = (int32_t)cnk_replica_term(replica);
    cnk_housekeeping_retention_led(p);
    cnk_leader_set(p->leader, (cnk_leader){cnk_replica_leader(replica), term});
    cnk_request_forward_wake(p->shard);
    cnk_shard_peers_lead(p->shard, p->stream, term);
}
