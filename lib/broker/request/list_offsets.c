/* ListOffsets (K9): the ends of partitions, and offsets by timestamp.
 *
 * The owner answers requests for an end at once, or in a cluster once a majority has confirmed its lead. For a timestamp it
 * finds the batch in the index, by maximum timestamps, and then the first record in the batch.
 * A job does this if the batch is cold, in a file, or compressed.
 *
 *  - Each shard runs at most CNK_TIMESTAMP_JOBS_MAX jobs at a time. Other lookups wait in order.
 *  - A batch may move to a pack or be deleted before it is read. Then the lookup is repeated, LOOKS_MAX times at most.
 *  - Records are searched while they are decompressed, so a job holds little more than the batch as it was sent.
 *  - A batch that cannot be read is logged, and answered with an error.
 *
 * Owner: each part's current shard, by message. */
#include "broker/request/forward_partitions.h"
#include "broker/request/link_events.h"
#include "broker/request/list_offsets.h"
#include "broker/request/op_offsets.h"
#include "broker/request/state.h"
#include "broker/shard/damage.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/route.h"
#include "broker/shard/tiered.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/record/record.h"

#define LOOKS_MAX 16              /* so often what is found may be gone before it is read */
#define BATCH_READ_MAX (1u << 20) /* asked from the cold tier for the one batch; a larger one comes whole */

typedef struct lookup { /* one part's job */
    chronik_job job;
    cnk_shard *owner;
    cnk_list_offsets_part *part;
    cnk_log_piece piece; /* in the WAL; NOWHERE: none */
    const cnk_log_cold *cold;
    int64_t cold_start, cold_end; /* where to look in the cold tier first; equal: nowhere */
    int64_t timestamp;            /* or CNK_OFFSET_MAX_TIMESTAMP, then the batch is known */
    int64_t from, again; /* records from here on; where to go on, for there are none in the batch: -1: nowhere */
    int64_t newest;      /* not -1: it is not, and no timestamp is above this one */
    bool slab_held;
    bool moved; /* what was found is gone from where it was: once more, from the start */
    int error;
    chronik_error why;
    int64_t read_offset; /* of the batch that was read last */
    int64_t offset, record_timestamp;
} lookup;

static void run_at_owner(chronik_post *post);
static void serve(cnk_shard *shard, cnk_partition *p, cnk_list_offsets_part *part);
static void serve_end(cnk_partition *p, cnk_list_offsets_part *part, int64_t offset);
static void serve_stored(cnk_partition *p, cnk_list_offsets_part *part, int64_t end, int64_t add);
static void look_up(cnk_shard *shard, cnk_partition *p, cnk_list_offsets_part *part);
static bool at_once(const cnk_log_piece *piece, cnk_list_offsets_part *part);
static int64_t step(chronik_job *job);
static void job_done(chronik_job *job);
static int find_newest_cold(lookup *l);
static int find_cold(lookup *l);
static int find_in_wal(lookup *l);
static int find_in_batch(lookup *l, int64_t base_offset, const uint8_t *data, size_t len);
static void next_lookups(cnk_shard *shard);
static void answer(cnk_shard *owner, cnk_list_offsets_part *part, int error);
static void run_at_home(chronik_post *post);
static void finish(cnk_op *head);

int cnk_broker_list_offsets(cnk_shard *shard, cnk_list_offsets *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    cnk_op_begin(&op->head, shard, finish);
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_list_offsets_part *part = &op->parts[i];
        const cnk_meta_topic *topic = NULL;
        part->op = op;
        part->from = 0;
        part->barrier.passed = part->timestamp == CNK_OFFSET_EARLIEST;
        part->looks = part->doubt = 0;
        part->behind_ms = part->link_lag = 0;
        part->offset = part->record_timestamp = -1;
        part->offset_epoch = -1;
        cnk_list_init(&part->node);
        part->error = op->any_replica
                          ? cnk_shard_route_find_any(shard, op->context, CNK_RIGHT_DESCRIBE, &part->route, &topic)
                          : cnk_shard_route_find(shard, op->context, CNK_RIGHT_DESCRIBE, &part->route, &topic);
        if (part->error == 0 && op->current && !op->any_replica && cnk_request_forward_timed(shard, op->context))
            part->error = CHRONIK_ENOTLEADER;
        if (part->error != 0) {
            cnk_request_forward_offsets(part);
            continue;
        }
        op->head.open++;
        part->post.run = run_at_owner;
        cnk_shard_post(shard, part->route.owner, &part->post);
    }
    return cnk_op_begun(&op->head);
}

void cnk_broker_list_offsets_cancel(cnk_list_offsets *op) { cnk_request_forward_parts_cancel(&op->head); }

static void finish(cnk_op *head) {
    cnk_list_offsets *op = CNK_CONTAINER(head, cnk_list_offsets, head);
    op->done(op);
}

static void run_at_home(chronik_post *post) {
    cnk_list_offsets_part *part = CNK_CONTAINER(post, cnk_list_offsets_part, post);
    if (part->error != 0) cnk_request_forward_offsets(part);
    cnk_op_part_home(&part->op->head);
}

static void answer(cnk_shard *owner, cnk_list_offsets_part *part, int error) {
    part->error = error;
    if (error != 0) {
        part->offset = part->record_timestamp = -1;
        part->offset_epoch = -1;
    }
    part->post.run = run_at_home;
    cnk_shard_post(owner, part->op->head.home, &part->post);
}

/* Another leader may have acknowledged more. */
static bool raise_doubt(cnk_partition *p, cnk_list_offsets_part *part) {
    return part->op->current && !part->op->any_replica && part->timestamp != CNK_OFFSET_EARLIEST &&
           cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER && cnk_shard_route_raise_doubt(p, &part->doubt);
}

static void run_at_owner(chronik_post *post) {
    cnk_list_offsets_part *part = CNK_CONTAINER(post, cnk_list_offsets_part, post);
    cnk_shard *shard = part->route.owner;
    cnk_partition *p;
    int error = cnk_shard_route_partition(shard, part->route.stream, &p);
    if (error == 0 && !part->op->any_replica) error = cnk_shard_route_leads(p, part->leader_epoch, &part->route.leader);
    if (error == 0 && cnk_shard_early_ack_hold(p, &part->barrier, post)) return;
    part->barrier.passed = true;
    if (error != 0)
        answer(shard, part, error);
    else if (!raise_doubt(p, part))
        serve(shard, p, part);
    else if (p->confirm.busy && !shard->stopping && !shard->fenced)
        cnk_list_push_back(&p->request->list_offsets, &part->node);
    else /* it is handing over */
        answer(shard, part, CHRONIK_ENOTLEADER);
}

void cnk_list_offsets_retry(cnk_partition *p) {
    cnk_list due;
    cnk_list_move(&p->request->list_offsets, &due);
    while (!cnk_list_empty(&due))
        run_at_owner(&CNK_CONTAINER(cnk_list_pop_front(&due), cnk_list_offsets_part, node)->post);
}

static void serve(cnk_shard *shard, cnk_partition *p, cnk_list_offsets_part *part) {
    const cnk_log *log = cnk_replica_log(p->replica);
    bool committed = part->op->read_committed;
    if (p->link) cnk_request_link_describe(p, part);
    switch (part->timestamp) {
    case CNK_OFFSET_LATEST:
        if (!part->op->any_replica && cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER) /* R7 */
            answer(shard, part, CHRONIK_EOFFSETUNAVAILABLE);
        else
            serve_end(p, part, committed ? cnk_log_last_stable(log) : cnk_log_high_watermark(log));
        return;
    case CNK_OFFSET_EARLIEST: serve_end(p, part, cnk_log_start(log)); return;
    case CNK_OFFSET_EARLIEST_LOCAL: serve_end(p, part, cnk_shard_tiered_local_start(p)); return;
    case CNK_OFFSET_BOUNDS:
        if (part->op->current && shard->broker->nodes && cnk_replica_role_of(p->replica) == CNK_ROLE_ELECTED) { /* R7 */
            answer(shard, part, CHRONIK_EOFFSETUNAVAILABLE);
            return;
        }
        part->start = cnk_log_start(log);
        part->record_timestamp = cnk_log_max_timestamp(log, &(int64_t){0});
        serve_end(p, part, cnk_log_high_watermark(log));
        return;
    case CNK_OFFSET_EPOCH_END:
        cnk_log_epoch_end(log, part->asked_epoch, &part->offset_epoch, &part->offset);
        answer(shard, part, 0);
        return;
    case CNK_OFFSET_LATEST_TIERED: serve_stored(p, part, cnk_shard_tiered_stored_end(p), -1); return;
    case CNK_OFFSET_EARLIEST_PENDING_UPLOAD: serve_stored(p, part, cnk_shard_tiered_stored_end(p), 0); return;
    default:
        if (shard->request->lookups.running >= CNK_TIMESTAMP_JOBS_MAX)
            cnk_list_push_back(&shard->request->lookups.waiting, &part->node);
        else
            look_up(shard, p, part);
    }
}

static void serve_end(cnk_partition *p, cnk_list_offsets_part *part, int64_t offset) {
    part->offset = offset;
    part->offset_epoch = cnk_log_epoch_at(cnk_replica_log(p->replica), offset);
    answer(p->shard, part, 0);
}

/* Where nothing is in an object store: -1, no error. */
static void serve_stored(cnk_partition *p, cnk_list_offsets_part *part, int64_t end, int64_t add) {
    if (end < 0)
        answer(p->shard, part, 0);
    else
        serve_end(p, part, end + add);
}

static void look_up(cnk_shard *shard, cnk_partition *p, cnk_list_offsets_part *part) {
    const cnk_log *log = cnk_replica_log(p->replica);
    int64_t end = part->op->read_committed ? cnk_log_last_stable(log) : cnk_log_high_watermark(log);
    cnk_log_piece piece = {.where = CNK_LOG_NOWHERE};
    int64_t cold_start = 0, cold_end = 0, newest = -1, base = -1;
    if (part->from < cnk_log_start(log)) part->from = cnk_log_start(log);
    if (part->timestamp == CNK_OFFSET_MAX_TIMESTAMP) newest = cnk_log_max_timestamp(log, &base);
    if (base >= cnk_log_start(log)) newest = -1;
    if (part->timestamp == CNK_OFFSET_MAX_TIMESTAMP && newest < 0) {
        if (base >= cnk_log_start(log) && base < end) cnk_log_find(log, base, end, BATCH_READ_MAX, &piece);
        cold_start = piece.where == CNK_LOG_COLD ? base : 0;
        cold_end = piece.where == CNK_LOG_COLD ? piece.end_offset : 0;
    } else { /* also where the newest batch has been deleted */
        if (newest >= 0)
            cnk_log_find_newest(log, end, &piece);
        else
            cnk_log_find_timestamp(log, part->timestamp, part->from, end, &piece);
        cold_start = part->from;
        cold_end = shard->broker->options.cold ? cnk_log_cold_end(log) : cold_start;
        cold_end = cold_end < end ? cold_end : end;
    }
    bool no_cold = cold_start >= cold_end;
    if (no_cold && (piece.where == CNK_LOG_NOWHERE || at_once(&piece, part))) {
        if (part->offset >= 0) part->offset_epoch = cnk_log_epoch_at(log, part->offset);
        answer(shard, part, 0);
        return;
    }
    lookup *l = cnk_calloc(1, sizeof *l);
    if (l == NULL) {
        answer(shard, part, CHRONIK_ENOMEM);
        return;
    }
    *l = (lookup){.job = {.loop = shard->loop, .step = step, .done = job_done},
                  .owner = shard,
                  .part = part,
                  .piece = piece,
                  .cold = no_cold ? NULL : shard->broker->options.cold,
                  .cold_start = cold_start,
                  .cold_end = cold_end,
                  .timestamp = part->timestamp,
                  .newest = newest,
                  .from = part->from,
                  .again = -1,
                  .slab_held = piece.where == CNK_LOG_HOT,
                  .offset = -1,
                  .record_timestamp = -1};
    if (l->slab_held) cnk_wal_slab_ref(piece.slab);
    shard->request->lookups.running++;
    const chronik_io *io = shard->broker->io;
    const bool far = l->cold && l->cold->is_far && l->cold->is_far(l->cold->self, part->route.stream, cold_start);
    io->jobs_ops->submit(io->jobs, far ? CHRONIK_LANE_REMOTE : CHRONIK_LANE_COMPUTE, &l->job);
}

/* In memory and not compressed: no job is needed. */
static bool at_once(const cnk_log_piece *piece, cnk_list_offsets_part *part) {
    cnk_batch batch;
    if (piece->where != CNK_LOG_HOT || cnk_batch_parse(piece->data, piece->bytes, &batch) != 0 ||
        cnk_batch_codec(&batch) != 0)
        return false;
    lookup l = {.timestamp = part->timestamp, .piece = *piece, .from = part->from, .again = -1};
    if (find_in_batch(&l, piece->base_offset, piece->data, piece->bytes) != 0) return false;
    part->offset = l.offset;
    part->record_timestamp = l.record_timestamp;
    return true;
}

static int64_t step(chronik_job *job) {
    lookup *l = CNK_CONTAINER(job, lookup, job);
    int rc = l->cold && l->newest >= 0 ? find_newest_cold(l) : 0;
    if (rc == 0) rc = l->cold ? find_cold(l) : CHRONIK_ENOTFOUND;
    if (rc == CHRONIK_ENOTFOUND && l->again < 0 && !l->moved && l->piece.where != CNK_LOG_NOWHERE &&
        l->piece.where != CNK_LOG_COLD)
        rc = find_in_wal(l);
    l->error = rc == CHRONIK_ENOTFOUND ? 0 : rc; /* no such record: -1 without an error */
    return CHRONIK_JOB_DONE;
}

static void job_done(chronik_job *job) {
    lookup *l = CNK_CONTAINER(job, lookup, job);
    cnk_shard *shard = l->owner;
    cnk_list_offsets_part *part = l->part;
    cnk_partition *p = cnk_shard_partition(shard, part->route.stream);
    if (l->slab_held) cnk_wal_slab_unref(l->piece.slab);
    part->offset = l->offset;
    part->record_timestamp = l->record_timestamp;
    if (p == NULL || p->life == CNK_LIFE_DROPPING)
        l->error = CHRONIK_EUNKNOWNTOPIC; /* with its packs, maybe before they were looked at */
    if (l->error == 0 && l->offset >= 0 && p && p->replica)
        part->offset_epoch = cnk_log_epoch_at(cnk_replica_log(p->replica), l->offset);
    if (l->error == 0 && l->moved && ++part->looks >= LOOKS_MAX) l->error = CHRONIK_ESTORAGE;
    const bool once_more = l->error == 0 && (l->moved || l->again >= 0);
    const bool told = l->error == 0 || l->error == CHRONIK_ENOMEM || l->error == CHRONIK_EUNKNOWNTOPIC;
    const int error = told ? l->error
                      : l->error == CHRONIK_ECORRUPT
                          ? cnk_shard_damaged(shard, part->route.stream, l->read_offset, &l->why)
                          : CHRONIK_ESTORAGE;
    if (l->again >= 0) part->from = l->again;
    cnk_free(l);
    shard->request->lookups.running--;
    if (once_more)
        run_at_owner(&part->post);
    else
        answer(shard, part, error);
    next_lookups(shard);
}

static void next_lookups(cnk_shard *shard) {
    while (shard->request->lookups.running < CNK_TIMESTAMP_JOBS_MAX &&
           !cnk_list_empty(&shard->request->lookups.waiting)) {
        cnk_list_offsets_part *part =
            CNK_CONTAINER(cnk_list_pop_front(&shard->request->lookups.waiting), cnk_list_offsets_part, node);
        run_at_owner(&part->post);
    }
}

/* The tier tells the first batch at or after a timestamp: the greatest one for which there is any is between none and
 * l->newest, and is found by halves. Where the WAL has a newer one, the tier is out of it. */
static int find_newest_cold(lookup *l) {
    const cnk_log_cold *cold = l->cold;
    l->read_offset = l->cold_start;
    int64_t low = l->piece.where == CNK_LOG_NOWHERE ? 0 : l->piece.max_timestamp, high = l->newest, base = -1;
    while (low <= high) {
        const int64_t mid = low + (high - low) / 2;
        int64_t found;
        const int rc =
            cold->find_timestamp(cold->self, l->part->route.stream, mid, l->cold_start, l->cold_end, &found, &l->why);
        if (rc != 0 && rc != CHRONIK_ENOTFOUND) return rc;
        if (rc == 0) base = found;
        if (rc == 0)
            low = mid + 1;
        else
            high = mid - 1;
    }
    if (base < 0)
        l->cold = NULL;
    else
        l->cold_start = base;
    return 0;
}

static int find_cold(lookup *l) {
    int64_t base = l->cold_start;
    int rc = 0;
    l->read_offset = base;
    if (l->timestamp != CNK_OFFSET_MAX_TIMESTAMP)
        rc = l->cold->find_timestamp(l->cold->self, l->part->route.stream, l->timestamp, l->cold_start, l->cold_end,
                                     &base, &l->why);
    if (rc != 0) return rc;
    l->read_offset = base;
    cnk_rope rope = CNK_ROPE_INIT(l->owner->request->read_pool);
    cnk_writer whole;
    cnk_writer_growing(&whole, 0);
    rc = l->cold->read(l->cold->self, l->part->route.stream, base, l->cold_end, 1, true, &rope, NULL, &l->why);
    if (rc == 0) rc = rope.len > 0 ? cnk_rope_write(&rope, &whole) : CHRONIK_ENOTFOUND;
    if (rc == 0) rc = find_in_batch(l, base, whole.data, whole.len);
    l->moved |= rc == CHRONIK_ENOTFOUND && rope.len == 0;
    cnk_writer_free(&whole);
    cnk_rope_release(&rope);
    return rc;
}

static int find_in_wal(lookup *l) {
    l->read_offset = l->piece.base_offset;
    if (l->piece.where == CNK_LOG_HOT) return find_in_batch(l, l->piece.base_offset, l->piece.data, l->piece.bytes);
    uint8_t *buf = cnk_malloc(l->piece.bytes);
    if (buf == NULL) return CHRONIK_ENOMEM;
    int rc = cnk_log_piece_read(l->owner->broker->wal, &l->piece, buf, &l->why);
    if (rc == 0)
        rc = find_in_batch(l, l->piece.base_offset, buf, l->piece.bytes);
    else if (rc == CHRONIK_ENOTFOUND)
        l->moved = true; /* to the cold tier */
    cnk_free(buf);
    return rc;
}

/* The batch's records; one that cannot be opened, or whose maxTimestamp is not its records', counts as a whole (K5).
 * Another batch than the one that was found: that has been deleted since. */
static int find_in_batch(lookup *l, int64_t base_offset, const uint8_t *data, size_t len) {
    cnk_batch batch;
    if (cnk_batch_parse(data, len, &batch) != 0)
        return cnk_error(&l->why, CHRONIK_ECORRUPT, 0, "a stored batch is missing");
    l->moved = batch.base_offset != base_offset;
    if (l->moved) return CHRONIK_ENOTFOUND;
    int rc = l->timestamp == CNK_OFFSET_MAX_TIMESTAMP
                 ? cnk_batch_find_max_timestamp(&batch, CNK_BATCH_OPENED_MAX, &l->offset, &l->record_timestamp)
                 : cnk_batch_find_timestamp_from(&batch, l->timestamp, l->from, CNK_BATCH_OPENED_MAX, &l->offset,
                                                 &l->record_timestamp);
    if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    if (rc == CHRONIK_ENOTFOUND && batch.base_offset < l->from) {
        l->again = batch.base_offset + batch.last_offset_delta + 1;
        return rc;
    }
    l->offset = batch.base_offset > l->from || l->timestamp == CNK_OFFSET_MAX_TIMESTAMP ? batch.base_offset : l->from;
    l->record_timestamp = batch.max_timestamp;
    return 0;
}
