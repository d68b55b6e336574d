/* Reads a forwarded partition's committed records, and makes chunks of them on the lane COMPUTE.
 *
 * A reading has copies of all that its job needs, and counts in `calls_open`. So a worker can let go of it at any time,
 * and it frees itself. Owner: the partition's shard. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "links/link/forward.h"
#include "storage/log/leap.h"

enum { READ_BYTES = 2 * CNK_FORWARD_CHUNK_BYTES };
enum { LENGTH_AT = 8, LENGTH_END = 12, LAST_DELTA_AT = 23 }; /* in a batch's header */

typedef struct cnk_forward_reading {
    cnk_service_task task;
    cnk_forward *owner; /* NULL: it has let go */
    const cnk_link *link;
    uint64_t reserved;
    int64_t goal;
    bool seeks_gaps, seeks_leaps; /* only a repair explains them */
    bool at_leap;
    int64_t gap_end; /* the read begins in such a gap or leap; 0: it does not */
    cnk_service_scan scan;
    cnk_forward_build build;
    int64_t offsets[]; /* the build's two lists */
} reading;

void cnk_forward_release(cnk_forward *f, cnk_forward_chunk *chunk) {
    cnk_link_buffer_give(f->link, chunk->reserved);
    cnk_forward_chunk_free(chunk);
}

void cnk_forward_rewind(cnk_forward *f) {
    reading *r = f->reading;
    CNK_LIST_EACH (l, &f->ready) cnk_forward_release(f, CNK_CONTAINER(l, cnk_forward_chunk, node));
    f->next = f->state.confirmed;
    f->reading = NULL;
    if (!r) return;
    r->owner = NULL;
    cnk_service_task_cancel(&r->task);
}

static void hand_over(reading *r, cnk_forward *f) {
    for (cnk_list *l; (l = cnk_list_pop_front(&r->build.chunks)) != NULL;) {
        cnk_forward_chunk *chunk = CNK_CONTAINER(l, cnk_forward_chunk, node);
        const uint64_t bytes = chunk->bytes + chunk->records * sizeof(int64_t);
        chunk->reserved = bytes < r->reserved ? bytes : r->reserved;
        r->reserved -= chunk->reserved;
        cnk_list_push_back(&f->ready, l);
        f->next = chunk->to;
    }
}

/* The records before the trouble are confirmed first. A stored batch that is damaged may be repaired, so errors=skip
 * passes only over one that a producer has sent malformed. */
static void read_failed(const reading *r, cnk_forward *f, int error) {
    const int64_t damaged_end = r->build.damaged_end ? r->build.damaged_end : r->scan.part.damage_end;
    if (f->round.open || f->next > f->state.confirmed) {
        f->goal = f->next;
    } else if (error == CHRONIK_ENOMEM || damaged_end <= f->next) {
        cnk_forward_fail(
            f, error == CHRONIK_ECORRUPT || error == CHRONIK_ECORRUPTMESSAGE ? CNK_LINK_DAMAGED : CNK_LINK_WAITING,
            "offset %" PRId64 " cannot be read here: %s", f->next, chronik_strerror(error));
    } else if (error == CHRONIK_EPOLICY && r->build.refusal == CNK_FORWARD_EXPIRED) {
        cnk_forward_refuse_expired(f, damaged_end);
    } else if (error == CHRONIK_EPOLICY && r->build.refusal == CNK_FORWARD_SCHEMA_ID) {
        cnk_forward_fail(
            f, CNK_LINK_REFUSED,
            "the record at offset %" PRId64 " has a schema id of this cluster's registry, which may name another "
            "schema at the target. Use the target's registry (schema.registry.url). If both registries have "
            "the same ids, set the link's accept=schemas:ids",
            f->next);
    } else if (f->skips && r->build.damaged_end) {
        cnk_forward_lose(f, damaged_end,
                         error == CHRONIK_EPOLICY ? "they have come back in a circle, and the link has errors=skip"
                                                  : "their batch cannot be opened, and the link has errors=skip");
    } else if (error == CHRONIK_EPOLICY) {
        f->stuck_end = damaged_end;
        cnk_forward_fail(f, CNK_LINK_REFUSED,
                         "offsets %" PRId64 " to %" PRId64 " have come back in a circle: their header chronik.origin "
                         "names this topic. Correct the links; 'chronik-ctl link skip' or errors=skip leaves them out",
                         f->next, damaged_end - 1);
    } else {
        f->stuck_end = damaged_end;
        cnk_forward_fail(f, CNK_LINK_DAMAGED,
                         "offsets %" PRId64 " to %" PRId64
                         " cannot be read here: %s. 'chronik-ctl link skip' leaves them out",
                         f->next, damaged_end - 1, chronik_strerror(error));
    }
}

/* The records before the gap are confirmed first. */
static void pass_gap(const reading *r, cnk_forward *f) {
    if (f->round.open || f->next > f->state.confirmed)
        f->goal = f->next;
    else if (r->at_leap)
        cnk_forward_pass_leap(f, r->gap_end);
    else
        cnk_forward_lose(f, r->gap_end, "this log lacks them, as after a repair by 'chronikd fsck'");
}

static void finish(cnk_service_task *task) {
    reading *r = CNK_CONTAINER(task, reading, task);
    cnk_forward *f = r->owner;
    if (f) {
        f->reading = NULL;
        cnk_forward_wake(f);
        if (r->gap_end)
            pass_gap(r, f);
        else if (!cnk_list_empty(&r->build.chunks))
            hand_over(r, f);
        else if (!r->scan.deleted)
            read_failed(r, f, task->error ? task->error : CHRONIK_EAGAIN);
    }
    cnk_forward_chunks_free(&r->build.chunks);
    cnk_service_scan_end(&r->scan);
    cnk_link_buffer_give(r->link, r->reserved);
    atomic_fetch_sub(r->link->calls_open, 1);
    cnk_free(r);
}

/* Ends the read before its first gap, or notes that it begins in one. A fetch shows a gap at the log's end by a filler
 * for the last offset. */
static void find_gap(reading *r) {
    cnk_log_batch_reader *batches = &r->scan.batches;
    uint8_t head[CNK_BATCH_HEADER_BYTES];
    int64_t next = batches->wanted;
    for (cnk_slices at = batches->at; at.left >= sizeof head && next < r->goal;) {
        cnk_slices_copy(&at, head, sizeof head);
        const int64_t base = (int64_t)cnk_load_be64(head), end = base + cnk_load_be32(head + LAST_DELTA_AT) + 1;
        const uint64_t rest = (uint64_t)cnk_load_be32(head + LENGTH_AT) + LENGTH_END - sizeof head;
        if (rest > at.left) return;
        cnk_slices_copy(&at, NULL, (size_t)rest);

        int64_t gap_end = 0;
        if (r->seeks_gaps) gap_end = rest == 0 && end == base + 1 ? end : base;
        r->at_leap = gap_end <= next && r->seeks_leaps && cnk_log_is_leap(head);
        if (r->at_leap) gap_end = end;
        if (gap_end > next) {
            batches->limit = next;
            if (next == batches->wanted) r->gap_end = gap_end < r->goal ? gap_end : r->goal;
            return;
        }

        if (end > next) next = end;
    }
}

static int build(cnk_service_task *task) {
    reading *r = CNK_CONTAINER(task, reading, task);
    r->scan.batches.limit = r->goal;
    find_gap(r);
    return r->gap_end ? 0 : cnk_forward_chunks_build(&r->build, &r->scan.batches);
}

static void on_read(cnk_service_task *task) {
    const reading *r = CNK_CONTAINER(task, reading, task);
    if (r->owner && !task->error)
        cnk_service_compute(task, r->link->io, build, finish);
    else
        finish(task);
}

static void plan_build(const cnk_forward *f, reading *r, uint32_t bytes) {
    cnk_forward_build *b = &r->build;
    char id[CNK_UUID_TEXT_SIZE];
    *b = (cnk_forward_build){.partitions = f->target_count,
                             .home =
                                 cnk_forward_home_partition(&f->worker->topic_id, f->worker->number, f->target_count),
                             .by_key = f->by_key,
                             .transactional = f->exactly_once,
                             .refuses_schema_ids = cnk_forward_refuses_schema_ids(f),
                             .expired_before_ms = cnk_forward_expired_before_ms(f),
                             .codec = f->codec,
                             .chunk_bytes = bytes < CNK_FORWARD_CHUNK_BYTES ? bytes : CNK_FORWARD_CHUNK_BYTES,
                             .batch_bytes = f->next >= f->narrow_from ? f->batch_bytes : f->earlier_bytes,
                             .left_out = r->offsets + f->target_count,
                             .left_out_count = f->skips ? f->refused_count : 0,
                             .acknowledged = f->exactly_once && !f->state.annex.moved_end ? NULL : r->offsets};
    cnk_list_init(&b->chunks);
    memcpy(r->offsets, f->acknowledged, (size_t)f->target_count * sizeof *r->offsets);
    if (b->left_out_count) memcpy(r->offsets + f->target_count, f->refused, b->left_out_count * sizeof *r->offsets);
    cnk_uuid_format(&f->worker->topic_id, id);
    b->topic_len = (size_t)snprintf(b->origin, sizeof b->origin, "%s/%s/", f->edge, id);
    snprintf(b->origin + b->topic_len, sizeof b->origin - b->topic_len, "%d/", (int)f->worker->number);
}

bool cnk_forward_read(cnk_forward *f) {
    const uint64_t rate = f->link->settings.bytes_per_second;
    uint64_t bytes = f->pace.bytes < READ_BYTES ? f->pace.bytes : READ_BYTES;
    if (rate && rate < bytes) bytes = rate;
    if (!cnk_link_buffer_take(f->link, 2 * bytes)) return false;
    reading *r = cnk_calloc(1, sizeof *r + ((size_t)f->target_count + f->refused_count) * sizeof *r->offsets);
    if (!r) {
        cnk_link_buffer_give(f->link, 2 * bytes);
        return false;
    }
    r->task = cnk_service_task_inner(f->link->shard);
    r->owner = f;
    r->link = f->link;
    r->reserved = 2 * bytes;
    r->goal = f->goal;
    r->scan = (cnk_service_scan){.context = f->link->context,
                                 .route = {.topic_id = f->worker->topic_id, .partition = f->worker->number},
                                 .offset = f->next,
                                 .local_end = INT64_MAX,
                                 .bytes = (uint32_t)bytes,
                                 .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                 .uncounted = true};

    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_shard_image(f->link->shard), &f->worker->topic_id);
    r->seeks_gaps = topic && !topic->settings.compact;
    r->seeks_leaps = f->next < f->repaired_end && (!f->state.recoveries || f->next >= f->state.recovered_end);
    plan_build(f, r, (uint32_t)bytes);

    atomic_fetch_add(f->link->calls_open, 1);
    f->reading = r;
    cnk_service_read(&r->task, &r->scan, on_read);
    return true;
}
