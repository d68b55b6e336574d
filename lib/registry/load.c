/* Reads _schemas into the next image (G2). One round runs at a time, and serves the syncs that came before it began.
 *
 *     ask the leader for the end ─► fetch ─► apply, in a job ─► publish
 *                                     ▲───────────┘
 *
 * A round goes on from the last image. It reads the whole topic instead
 *   - under a new leader, whose log may differ after an unclean recovery;
 *   - if offsets are missing, because compaction may have dropped a tombstone that this node never saw.
 * It ends at the end that its last fetch names, since compaction may replace an unread record by a later one.
 * If no leader answers, the round fails. It still reads this node's replica if that is ahead of the image.
 *
 * Owner: the registry's shard. While the job runs, it alone uses the round, except for `step`. */
#include "registry/bugs.h"
#include "registry/records.h"
#include "registry/state.h"

enum { FETCH_BYTES = 1 << 20, FETCH_WAIT_MS = 100, FETCH_TIMEOUT_MS = 10000, IDLE_FETCHES_MAX = 20 };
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
    const bool idle = r->round.step == ROUND_NONE;
    sync->error = r->stopping ? CHRONIK_ESHUTDOWN : 0;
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
    if (r->round.step == ROUND_LISTING)
        cnk_broker_list_offsets_cancel(&r->round.list);
    else if (r->round.step == ROUND_FETCHING)
        cnk_broker_fetch_cancel(&r->round.fetch);
}

/* ---- a round ------------------------------------------------------------------------------------------------------ */

static void finish(cnk_registry *r, int error) {
    if (r->round.leader_error) error = r->round.leader_error;
    if (error) r->load_failures++;
    cnk_registry_image_unref(r->round.draft);
    for (cnk_list *link; (link = cnk_list_pop_front(&r->served));) {
        cnk_registry_sync *sync = CNK_CONTAINER(link, cnk_registry_sync, link);
        sync->error = r->stopping ? CHRONIK_ESHUTDOWN : error;
        sync->done(sync);
    }
    r->round.step = ROUND_NONE;
    if (!cnk_list_empty(&r->waiting)) schedule(r);
    atomic_fetch_sub(r->calls_open, 1);
}

static void on_begin(chronik_post *post) {
    cnk_registry *r = CNK_CONTAINER(post, cnk_registry, round.post);
    r->round = (registry_round){.step = ROUND_WORKING};
    cnk_list_move(&r->waiting, &r->served);
    list(r);
}

static void schedule(cnk_registry *r) {
    atomic_fetch_add(r->calls_open, 1);
    r->round.step = ROUND_WORKING;
    r->round.post.run = on_begin;
    r->loop->ops->post(r->loop->self, &r->round.post);
}

static void on_listed(cnk_list_offsets *op) {
    cnk_registry *r = op->arg;
    registry_round *round = &r->round;
    const int error = round->end.error;
    round->step = ROUND_WORKING;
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
        const bool same_log = r->image && r->epoch == round->end.offset_epoch && r->image->end <= round->end.offset;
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
                                     .part_count = 1,
                                     .done = on_listed,
                                     .arg = r};
    round->step = ROUND_LISTING;
    const int rc = r->stopping ? CHRONIK_ESHUTDOWN : cnk_broker_list_offsets(r->shard, &round->list);
    if (rc < 0) round->end.error = rc;
    if (rc != CNK_PENDING) on_listed(&round->list);
}

static int64_t read_part(cnk_registry_image *draft, const cnk_fetch_part *part) {
    cnk_log_batch_reader reader = {0};
    if (part->error == CHRONIK_EOFFSETRANGE && part->log_start_offset > part->offset) {
        draft->end = part->log_start_offset;
        return 0;
    }
    if (part->error || part->slice_count == 0) return part->error;
    cnk_log_batch_reader_set(&reader, part->slices, part->slice_count, part->offset, INT64_MAX);
    cnk_log_batch_reader_set_aborted(&reader, part->aborted, part->aborted_count);
    const int64_t count = cnk_registry_records_apply(draft, &reader);
    cnk_log_batch_reader_free(&reader);
    return count;
}

static int apply(registry_round *round) {
    if (!round->draft && cnk_registry_draft_new(round->base, &round->draft)) return CHRONIK_ENOMEM;
    const int64_t count = read_part(round->draft, &round->part), end = round->draft->end;
    if (count < 0) return (int)count;
    if (round->base && count != end - round->offset && !REGISTRY_BUG(GAPS_IGNORED)) {
        cnk_registry_image_unref(round->draft);
        round->base = round->draft = NULL;
        round->offset = 0;
        return 0;
    }
    round->idle = end > round->offset ? 0 : round->idle + 1;
    round->offset = end;
    round->whole = end >= round->end.offset && end >= round->part.last_stable_offset;
    if (round->whole) return cnk_registry_draft_finish(round->draft);
    return round->idle > IDLE_FETCHES_MAX ? CHRONIK_ETIMEDOUT : 0;
}

static int64_t on_step(chronik_job *job) {
    registry_round *round = CNK_CONTAINER(job, registry_round, job);
    round->error = apply(round);
    return CHRONIK_JOB_DONE;
}

static void on_applied(chronik_job *job) {
    cnk_registry *r = CNK_CONTAINER(job, cnk_registry, round.job);
    registry_round *round = &r->round;
    cnk_broker_fetch_end(&round->fetch);
    if (!round->error && !round->whole) {
        fetch(r);
        return;
    }
    if (!round->error) {
        round->draft->topic_id = round->end.route.topic_id;
        r->epoch = round->leader_error ? NO_EPOCH : round->end.offset_epoch;
        publish(r, cnk_registry_image_ref(round->draft));
    }
    finish(r, round->error);
}

static void on_fetched(cnk_fetch *op) {
    cnk_registry *r = op->arg;
    r->round.step = ROUND_WORKING;
    r->round.job = (chronik_job){.loop = r->loop, .step = on_step, .done = on_applied};
    r->io->jobs_ops->submit(r->io->jobs, CHRONIK_LANE_COMPUTE, &r->round.job);
}

static void fetch(cnk_registry *r) {
    registry_round *round = &r->round;
    round->context.deadline_ns = cnk_registry_time_ns(r, FETCH_TIMEOUT_MS);
    round->part = (cnk_fetch_part){.route = {.topic_id = round->end.route.topic_id},
                                   .leader_epoch = -1,
                                   .offset = round->offset,
                                   .bytes_max = FETCH_BYTES};
    round->fetch = (cnk_fetch){.context = &round->context,
                               .max_wait_ms = round->end.offset > 0 ? FETCH_WAIT_MS : 0,
                               .min_bytes = 1,
                               .bytes_max = FETCH_BYTES,
                               .read_committed = true,
                               .any_replica = round->leader_error != 0,
                               .parts = &round->part,
                               .part_count = 1,
                               .done = on_fetched,
                               .arg = r};
    const int rc = r->stopping ? CHRONIK_ESHUTDOWN : cnk_broker_fetch(r->shard, &round->fetch);
    if (rc == CNK_PENDING) round->step = ROUND_FETCHING;
    if (rc == CNK_DONE) on_fetched(&round->fetch);
    if (rc < 0) finish(r, rc);
}
