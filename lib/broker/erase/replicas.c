/* The first two steps: this node learns of all deletions before the erasure, and its replicas give up the deleted entries.
 *
 *     collect the replicas ─► ask the leaders for their starts ─► visit the shards ─► find borders in packs ─► … until all are trimmed
 *
 * A follower may not have heard of a trim yet, so the leader's start counts. Compaction spares a partition's last tombstone,
 * which has its key. So a replica with an overdue one first waits for a round that removes it. */
#include <inttypes.h>

#include "broker/erase/state.h"
#include "broker/housekeeping/compaction.h"
#include "broker/schedule/scheduler.h"
#include "broker/service/metadata.h"
#include "platform/base/mem.h"
#include "replication/replica/erase.h"

enum { COLLECT, COLLECTED, ASK, VISITED, BORDERS_FOUND, TRIMMED };
enum { ASK_PARTS_MAX = 1000, ASK_MS = 3000 };

bool cnk_erase_metadata_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_shard *shard = cnk_erase_shard(e);
    if (!cnk_service_metadata_is_current(shard, &r->metadata_since)) {
        if (cnk_erase_wait(e, 1, "the leader of the metadata") < ERASE_PATIENCE_MS) return false;
        cnk_erase_remain(
            e, cnk_erase_node(e), "node",
            "The node does not reach the leader of the metadata, so it has erased nothing. Erase again when it does.");
        r->step = ERASE_DONE - 1; /* the caller moves on by one */
        return true;
    }
    r->image = cnk_meta_image_ref(shard->image);
    for (size_t i = 0; i < r->image->deleted_count; i++)
        cnk_erase_remain(e, ERASE_ALL_NODES, "restorable-topic",
                         "The deleted topic %s can be restored. Run 'chronik-ctl topic purge %s', and erase again.",
                         r->image->by_deletion[i]->name, r->image->by_deletion[i]->name);
    return true;
}

/* ---- collecting: on each shard ---- */

static bool log_add(erase_run *r, const cnk_partition *p, const cnk_meta_topic *topic) {
    if (cnk_array_reserve((void **)&r->logs, &r->log_capacity, r->log_count + 1, sizeof *r->logs)) return false;
    r->logs[r->log_count++] = (erase_log){.stream = p->stream, .topic = topic, .number = p->number, .start = -1};
    return true;
}

/* A partition of a purged topic is unsettled until its stream is dropped. */
static void collect(cnk_tour *tour, cnk_shard *shard) {
    erase_run *r = &CNK_CONTAINER(tour, cnk_eraser, tour)->run;
    size_t it = 0;
    r->replicas.unsettled += shard->image->version < r->image->version;
    for (const cnk_partition *p; (p = cnk_map_next(&shard->partitions, &it));) {
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(r->image, &p->topic_id);
        if (p->stream >= r->image->next_stream || (topic && topic->deleted)) continue;
        if (topic && (!topic->online || p->number >= topic->partition_count)) continue; /* it has no records yet */
        r->replicas.unsettled += !topic || !log_add(r, p, topic);
    }
}

static bool index_logs(erase_run *r) {
    for (size_t i = 0; i < r->log_count; i++)
        if (cnk_map_put(&r->log_of, r->logs[i].stream, &r->logs[i])) return false;
    return true;
}

static void collected(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_map_free(&r->log_of);
    r->log_of = (cnk_map){0};
    const size_t left = r->replicas.unsettled + !index_logs(r);
    const bool waits =
        left > 0 && cnk_erase_wait(e, left, "partitions of purged topics to be dropped") < ERASE_PATIENCE_MS;
    if (left > 0 && !waits)
        cnk_erase_remain(e, cnk_erase_node(e), "replica",
                         "Partitions of purged topics could not be dropped. See the node's log, and erase again.");
    r->stage = waits ? COLLECT : ASK;
}

/* ---- asking the leaders ---- */

static void take_answers(cnk_eraser *e) {
    erase_run *r = &e->run;
    for (size_t i = 0; i < r->replicas.op.part_count; i++) {
        const cnk_list_offsets_part *part = &r->replicas.op.parts[i];
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(r->image, &part->route.topic_id);
        erase_log *log = cnk_map_get(&r->log_of, topic->partitions[part->route.partition].stream);
        if (!log || part->error) continue;
        log->start = part->start;
        log->end = part->offset;
    }
}

static void answered(cnk_list_offsets *op) {
    cnk_eraser *e = op->arg;
    take_answers(e);
    e->busy = false;
    atomic_fetch_sub(e->of.calls_open, 1);
}

/* Asks about the next logs without a start. Returns false once all have had their turn. */
static bool ask_leaders(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_shard *shard = cnk_erase_shard(e);
    cnk_list_offsets *op = &r->replicas.op;
    if (!op->parts && !(op->parts = cnk_calloc(ASK_PARTS_MAX, sizeof *op->parts))) return false;
    *op = (cnk_list_offsets){
        .context = &r->replicas.context, .current = true, .parts = op->parts, .done = answered, .arg = e};
    while (r->replicas.asked_to < r->log_count && op->part_count < ASK_PARTS_MAX) {
        const erase_log *log = &r->logs[r->replicas.asked_to++];
        if (log->start >= 0 || log->state == LOG_TRIMMED) continue;
        op->parts[op->part_count++] =
            (cnk_list_offsets_part){.route = {.topic_id = log->topic->id, .partition = log->number},
                                    .leader_epoch = -1,
                                    .timestamp = CNK_OFFSET_BOUNDS};
    }
    if (op->part_count == 0) return false;
    r->replicas.context = cnk_erase_context();
    r->replicas.context.deadline_ns = cnk_shard_now_ns(shard) + ASK_MS * UINT64_C(1000000);
    const int rc = cnk_broker_list_offsets(shard, op);
    if (rc == CNK_DONE) take_answers(e);
    e->busy = rc == CNK_PENDING;
    if (e->busy) atomic_fetch_add(e->of.calls_open, 1);
    return true;
}

/* ---- trimming: on each shard ---- */

/* What compaction removes later may stay in packs, so this is noted before they are marked. */
static void note_compaction(erase_log *log, const cnk_partition *p) {
    const cnk_topic_settings *s = &log->topic->settings;
    const cnk_tier_dirt dirt = cnk_replica_dirt(p->replica, log->end);
    log->compacted = s->compact || dirt.clean_to > 0;
    if (!s->compact || s->view || log->topic->internal) return;
    log->uncompacted = dirt.clean_to < log->end && log->start < log->end;
    log->has_tombstones = dirt.tombstones_to > log->start;
    log->tombstones_ms = dirt.has_spared ? cnk_shard_wall_ms(p->shard) : dirt.tombstones_ms;
}

/* Compaction removes them, and a topic that awaits it is listed for that. */
static void note_aborted(erase_log *log, const cnk_partition *p) {
    const cnk_topic_settings *s = &log->topic->settings;
    cnk_log_span *spans = NULL;
    size_t count = 0;
    if (s->compact || s->view || log->topic->internal) return;

    if (cnk_log_spans(cnk_replica_log(p->replica), log->end, &spans, &count) != 0)
        log->aborted_end = log->end;
    else if (count > 0 && spans[count - 1].last > log->start)
        log->aborted_end = spans[count - 1].last + 1;
    cnk_free(spans);
}

static void caught_up(erase_log *log, const cnk_partition *p) {
    const cnk_wal_stream *stream = cnk_replica_stream(p->replica);
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    cnk_wal_place place;
    note_compaction(log, p);
    note_aborted(log, p);
    log->has_dead_jobs = cnk_schedule_has_dead(p);
    log->name = state->id;
    log->state = log->start == 0                       ? LOG_TRIMMED
                 : log->start < state->released_offset ? LOG_NEEDS_BORDER
                                                       : LOG_HAS_BORDER;
    if (log->state == LOG_HAS_BORDER && cnk_wal_find_offset(stream, log->start, &place) == 0) {
        log->border.splits_batch = place.entry.base_offset < log->start;
        log->border.batch_end = place.entry.base_offset + place.entry.count;
    }
}

/* The leader drops the segments before the start, and unfolds a page that the start lies in. Returns false until then. */
static bool check_segments(erase_log *log, const cnk_manifest *m) {
    const cnk_segment *first = m && m->count > 0 ? &m->segments[0].segment : NULL;
    const bool reaches_back = first && first->section.first_offset < log->start;
    log->dropped_to = reaches_back ? first->section.first_offset : log->start;
    return !reaches_back || (!cnk_is_page(first) && first->section.end_offset > log->start);
}

static void trim_log(erase_log *log, cnk_partition *p) {
    if (!p) log->state = LOG_TRIMMED; /* it has been dropped */
    if (log->state == LOG_TRIMMED || log->start < 0 || !p->replica || cnk_replica_is_vacant(p->replica)) return;
    if (cnk_log_start(cnk_replica_log(p->replica)) < log->start) return;

    log->has_spared = log->state == LOG_BEHIND && cnk_housekeeping_compaction_erase_spared(p, log->topic);
    log->loses_last |= log->has_spared && cnk_replica_dirt(p->replica, 0).tombstones_end == log->end;
    if (log->has_spared) return;

    if (log->state == LOG_BEHIND) caught_up(log, p);
    if (log->state == LOG_HAS_BORDER && cnk_replica_erase_deleted(p->replica, log->border.first_index) &&
        check_segments(log, p->manifest))
        log->state = LOG_TRIMMED;
}

static void trim(cnk_tour *tour, cnk_shard *shard) {
    erase_run *r = &CNK_CONTAINER(tour, cnk_eraser, tour)->run;
    for (erase_log *log = r->logs; log && log < r->logs + r->log_count && !shard->stopping; log++)
        if (cnk_shard_owner(shard->broker, log->stream) == shard)
            trim_log(log, cnk_shard_partition(shard, log->stream));
}

/* Without a section at the start, whole sections lie before it, and the ordinary trim covers these. */
static int64_t border_step(chronik_job *job) {
    cnk_eraser *e = CNK_CONTAINER(job, cnk_eraser, job);
    erase_run *r = &e->run;
    while (r->replicas.asked_to < r->log_count && !cnk_erase_stops(e)) {
        erase_log *log = &r->logs[r->replicas.asked_to++];
        if (log->state != LOG_NEEDS_BORDER) continue;
        const int rc = cnk_tier_erase_border(e->broker->options.tier, log->stream, log->start, NULL, &log->border);
        if (rc == 0 || rc == CHRONIK_ENOTFOUND) log->state = LOG_HAS_BORDER;
        return 0;
    }
    return CHRONIK_JOB_DONE;
}

/* ---- the step ---- */

static bool visited(cnk_eraser *e) {
    erase_run *r = &e->run;
    const erase_log *first = NULL;
    size_t left = 0;
    for (const erase_log *log = r->logs; log && log < r->logs + r->log_count; log++)
        if (log->state != LOG_TRIMMED && left++ == 0) first = log;
    r->replicas.asked_to = 0;
    if (first &&
        cnk_erase_wait(e, left, "partition %d of %s", (int)first->number, first->topic->name) < ERASE_PATIENCE_MS)
        return cnk_erase_job(e, CHRONIK_LANE_REMOTE, border_step, BORDERS_FOUND);
    cnk_erase_tell_logs(e);
    r->stage = TRIMMED;
    return cnk_erase_find_moved_keys(e);
}

bool cnk_erase_replicas_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    if (r->stage == TRIMMED) return cnk_erase_find_moved_keys(e);
    if (r->stage == VISITED) return visited(e);
    if (r->stage == COLLECTED) collected(e);
    if (r->stage == COLLECT) {
        r->log_count = 0;
        return cnk_erase_tour(e, collect, COLLECTED);
    }
    if (r->stage == BORDERS_FOUND) r->replicas.asked_to = 0;
    r->stage = ASK;
    return !ask_leaders(e) && cnk_erase_tour(e, trim, VISITED);
}
