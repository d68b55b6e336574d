/* Reads _schemas into the next image (G2). One round runs at a time, and serves the syncs that came before it began.
 *
 *     ask the leader for the end ─► fetch ─► apply, in a job ─► publish
 *                                     ▲───────────┘
 *
 * A round goes on from the last image. It reads the whole topic instead
 *   - under a new leader, whose log may differ after an unclean recovery;
 *   - after a promotion or a topic's deletion has changed what an archive keeps;
 *   - if offsets are missing, because compaction may have dropped a tombstone that this node never saw.
 * Compaction may also drop a record behind that pass and its tombstone ahead of it. So a round that outlasts the tombstones
 * repeats the pass until it meets no new gap.
 * It ends at the end that its last fetch names, since compaction may replace an unread record by a later one.
 * If no leader answers, the round fails. It still reads this node's replica if that is ahead of the image.
 *
 * Owner: the registry's shard. While the job runs, it alone uses the round, except for `running` and a cancel of `task`. */
#include "schemas/registry/archive.h"
#include "schemas/registry/records.h"
#include "schemas/registry/state.h"

enum { FETCH_BYTES = 1 << 20 };
enum { NO_EPOCH = INT32_MIN };

static void schedule(cnk_registry *r);
static void list(cnk_registry *r);
static void fetch(cnk_registry *r);

static void publish(cnk_registry *r, cnk_registry_image *image) {
    cnk_registry_image *old = r->image;
    pthread_mutex_lock(&r->mutex);
    r->image = image;
    pthread_mutex_unlock(&r->mutex);
    cnk_registry_image_unref(old);
}

/* Also drops the image of a deleted topic. */
static const cnk_meta_topic *find_topic(cnk_registry *r) {
    const cnk_meta_topic *topic = cnk_registry_topic(r);
    if (r->image && !(topic && cnk_uuid_equal(&topic->id, &r->image->topic_id))) publish(r, NULL);
    return topic;
}

int cnk_registry_sync_begin(cnk_registry *r, cnk_registry_sync *sync) {
    const bool idle = !r->round.running;
    sync->error = r->stopping ? CHRONIK_ESHUTDOWN : 0;
    sync->caught_up_ns = UINT64_MAX;
    /* A round may be using the image, so only that round drops it. */
    const bool known = idle ? find_topic(r) != NULL : r->image || cnk_registry_topic(r);
    if (r->stopping || !(known || (sync->confirm && cnk_registry_in_cluster(r)))) return CNK_DONE;
    cnk_list_push_back(&r->waiting, &sync->link);
    if (idle) schedule(r);
    return CNK_PENDING;
}

void cnk_registry_sync_cancel(cnk_registry_sync *sync) { cnk_list_remove(&sync->link); }

void cnk_registry_stop(cnk_registry *r) {
    if (!r) return;
    r->stopping = true;
    cnk_service_task_cancel(&r->round.task);
}

/* ---- a round ------------------------------------------------------------------------------------------------------ */

static uint64_t caught_up_ns(const registry_round *round) {
    const uint64_t behind_ns = (uint64_t)round->end.behind_ms * 1000000;
    return behind_ns == 0 ? UINT64_MAX : round->asked_ns > behind_ns ? round->asked_ns - behind_ns : 0;
}

static void finish(cnk_registry *r, int error) {
    if (r->round.leader_error) error = r->round.leader_error;
    if (error) r->load_failures++;
    cnk_registry_image_unref(r->round.draft);
    cnk_meta_image_unref(r->round.metadata);
    for (cnk_list *link; (link = cnk_list_pop_front(&r->served));) {
        cnk_registry_sync *sync = CNK_CONTAINER(link, cnk_registry_sync, link);
        sync->error = r->stopping ? CHRONIK_ESHUTDOWN : error;
        if (!sync->error) sync->caught_up_ns = caught_up_ns(&r->round);
        sync->done(sync);
    }
    r->round.running = false;
    if (!cnk_list_empty(&r->waiting)) schedule(r);
    atomic_fetch_sub(r->calls_open, 1);
}

static void on_begin(chronik_post *post) {
    cnk_registry *r = CNK_CONTAINER(post, cnk_registry, round.post);
    r->round = (registry_round){.running = true, .task = cnk_service_task_inner(r->shard)};
    cnk_list_move(&r->waiting, &r->served);
    list(r);
}

static void schedule(cnk_registry *r) {
    atomic_fetch_add(r->calls_open, 1);
    r->round.running = true;
    r->round.post.run = on_begin;
    r->loop->ops->post(r->loop->self, &r->round.post);
}

static cnk_registry *registry_of(cnk_service_task *t) { return CNK_CONTAINER(t, cnk_registry, round.task); }

static void on_listed(cnk_service_task *t) {
    cnk_registry *r = registry_of(t);
    registry_round *round = &r->round;
    const int error = round->end.error;
    if (error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID) {
        publish(r, NULL);
        finish(r, 0);
    } else if (round->leader_error && (error || (r->image && r->image->end >= round->end.offset))) {
        finish(r, error);
    } else if (error) {
        round->leader_error = error;
        list(r);
    } else if (round->end.route.topic.p) { /* this node has just heard of the topic */
        list(r);
    } else {
        round->metadata = cnk_meta_image_ref(cnk_shard_image(r->shard));
        round->archive = cnk_registry_archive_of(round->metadata);

        const bool same_log = r->image && r->epoch == round->end.offset_epoch && r->image->end <= round->end.offset &&
                              r->archive_digest == round->archive.digest;
        round->base = same_log ? r->image : NULL;
        round->offset = same_log ? r->image->end : 0;
        if (same_log && round->offset == round->end.offset)
            finish(r, 0);
        else
            fetch(r);
    }
}

static void list(cnk_registry *r) {
    registry_round *round = &r->round;
    const cnk_meta_topic *topic = find_topic(r);
    const cnk_route by_name = {.topic = cnk_text_of(CNK_REGISTRY_TOPIC)};
    round->asked_ns = cnk_registry_time_ns(r, 0);
    round->context = cnk_registry_context(cnk_registry_time_ns(r, CNK_REGISTRY_LEADER_WAIT_MS));
    if (round->leader_error) round->context.anywhere = CNK_ANYWHERE_NO;
    round->end = (cnk_list_offsets_part){.route = topic ? (cnk_route){.topic_id = topic->id} : by_name,
                                         .leader_epoch = -1,
                                         .timestamp = CNK_OFFSET_LATEST};
    round->list = (cnk_list_offsets){.context = &round->context,
                                     .read_committed = true,
                                     .any_replica = round->leader_error != 0,
                                     .current = !round->leader_error && cnk_registry_in_cluster(r),
                                     .parts = &round->end,
                                     .part_count = 1};
    if (r->stopping) {
        round->end.error = CHRONIK_ESHUTDOWN;
        on_listed(&round->task);
    } else {
        cnk_service_list_offsets(&round->task, &round->list, on_listed);
    }
}

static int64_t read_part(cnk_registry_image *draft, cnk_service_scan *fetch, const cnk_registry_archive *archive) {
    if (fetch->deleted) draft->end = fetch->next;
    if (fetch->part.error || fetch->part.slice_count == 0) return fetch->error;
    return cnk_registry_records_apply(draft, &fetch->batches, archive);
}

static int read_anew(registry_round *round) {
    cnk_registry_image_unref(round->draft);
    round->missing_before = round->base ? 0 : round->missing;
    round->base = round->draft = NULL;
    round->offset = round->missing = 0;
    round->whole = false;
    return 0;
}

static int apply(cnk_service_task *t) {
    registry_round *round = &registry_of(t)->round;
    if (!round->draft && cnk_registry_draft_new(round->base, &round->draft)) return CHRONIK_ENOMEM;
    const int64_t count = read_part(round->draft, &round->fetch, &round->archive), end = round->draft->end;
    if (count < 0) return (int)count;

    round->missing += end - round->offset - count;
    if (round->base && round->missing != 0) return read_anew(round);

    round->idle = end > round->offset ? 0 : round->idle + 1;
    round->offset = end;
    round->whole = end >= round->end.offset && end >= round->fetch.part.last_stable_offset;

    const bool is_unsure = !round->base && round->outlasts_tombstones && round->missing != round->missing_before;
    if (round->whole && is_unsure) return read_anew(round);
    if (round->whole) return cnk_registry_draft_finish(round->draft);
    return round->idle > CNK_SERVICE_SCAN_IDLE_MAX ? CHRONIK_ETIMEDOUT : 0;
}

static void on_applied(cnk_service_task *t) {
    cnk_registry *r = registry_of(t);
    registry_round *round = &r->round;
    cnk_service_scan_end(&round->fetch);
    if (!t->error && !round->whole) {
        fetch(r);
        return;
    }
    if (!t->error) {
        round->draft->topic_id = round->end.route.topic_id;
        r->epoch = round->leader_error ? NO_EPOCH : round->end.offset_epoch;
        r->archive_digest = round->archive.digest;
        publish(r, cnk_registry_image_ref(round->draft));
    }
    finish(r, t->error);
}

static void on_fetched(cnk_service_task *t) {
    cnk_registry *r = registry_of(t);
    const cnk_meta_topic *topic = cnk_registry_topic(r);
    const int64_t taken_ms = (int64_t)(cnk_registry_time_ns(r, 0) - r->round.asked_ns) / 1000000;
    r->round.outlasts_tombstones |= topic && taken_ms >= topic->settings.delete_retention_ms;

    if (t->refused)
        finish(r, t->error);
    else
        cnk_service_compute(t, r->io, apply, on_applied);
}

static void fetch(cnk_registry *r) {
    registry_round *round = &r->round;
    round->fetch = (cnk_service_scan){.context = round->context,
                                      .route = {.topic_id = round->end.route.topic_id},
                                      .offset = round->offset,
                                      .local_end = round->leader_error ? INT64_MAX : 0,
                                      .bytes = FETCH_BYTES,
                                      .wait_ms = round->end.offset > 0 ? CNK_SERVICE_SCAN_WAIT_MS : 0,
                                      .uncounted = true};
    if (r->stopping)
        finish(r, CHRONIK_ESHUTDOWN);
    else
        cnk_service_read(&round->task, &round->fetch, on_fetched);
}
