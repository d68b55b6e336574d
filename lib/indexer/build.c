/* Makes a split of a range of one partition.
 *
 *     fetch ─► copy (lane COMPUTE) ─► into the run (IDLE) ─► fetch … ─► a split (IDLE) ─► its file (BACKGROUND) ─► covered
 *
 * The log's memory is held while its records are copied, and no longer: the lane IDLE may stand still.
 *
 * A copied record is a `copied` and its key, value and headers. */
#include "indexer/build.h"

#include "base/assert.h"
#include "base/mem.h"
#include "indexer/coverage.h"
#include "indexer/files.h"
#include "indexer/indexer.h"
#include "indexer/jobs.h"
#include "log/batch_reader.h"

enum { COPIED_RECORD, COPIED_UNKNOWN, COPIED_BATCH };

typedef struct copied {
    int64_t offset, timestamp; /* of a batch: its base offset, its greatest */
    int64_t end;               /* of a batch */
    uint32_t kind, crc;
    int32_t key_len, value_len, header_count;
    uint32_t headers_len;
    bool bare; /* too large to be copied: its lengths alone */
} copied;

/* ---- a split ---------------------------------------------------------------------------------------------------------------- */

/* What is damaged in the log is scanned, and not tried again before the next start. */
static void read_failed(cnk_indexer *x, int error) {
    index_split *split = NULL;
    if (error == CHRONIK_ECORRUPT || error == CHRONIK_ECORRUPTMESSAGE) split = cnk_calloc(1, sizeof *split);
    if (split) {
        split->scanned = true;
        split->place.offsets = (cnk_offsets){x->at, x->wanted.to};
        split->place.newest_ms = INT64_MAX;
        if (cnk_indexer_cover(x, x->now, split)) {
            cnk_indexer_part_end(x, true);
            return;
        }
        cnk_free(split);
    }
    cnk_indexer_part_failed(x);
}

static void split_drop(cnk_indexer *x) {
    cnk_list_push_back(&x->dead, &x->split->link);
    x->split = NULL;
}

static void written(cnk_indexer *x) {
    const uint64_t offsets = (uint64_t)(x->split->place.offsets.to - x->split->place.offsets.from);
    if (!x->error) x->now->record_bytes = x->split->place.text / offsets + 1;
    if (!x->error) cnk_counter_add(&x->text, x->split->place.text);
    if (!x->error) x->now->fresh = false;
    cnk_indexer_written(x);
}

static int64_t finish_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    if (atomic_load(&x->stopped)) return CHRONIK_JOB_DONE;
    return cnk_run_finish(x->run, &x->split->place, &x->made) ? CHRONIK_JOB_DONE : x->pause_ns;
}

static void finished(cnk_indexer *x) {
    if (atomic_load(&x->stopped)) {
        cnk_free(x->split);
        x->split = NULL;
        cnk_indexer_part_end(x, false);
        return;
    }
    cnk_indexer_write(x, written);
}

/* x->at: up to there the run has everything. */
static void run_end(cnk_indexer *x) {
    index_part *part = x->now;
    const int64_t to =
        x->any && x->last.end < x->at ? x->last.end : x->at; /* the log is recognized by its last batch */
    const uint64_t text = cnk_run_text(x->run), offsets = (uint64_t)(to - x->wanted.from);
    if (offsets == 0) {
        cnk_indexer_part_failed(x);
        return;
    }
    /* There were fewer bytes than had been expected: it waits for more. */
    const uint64_t each = text / (uint64_t)(x->at - x->wanted.from) + 1;
    if (x->any && x->wanted.to == x->end && text < cnk_index_tail_bytes / 4 &&
        (part->record_bytes == 0 || each < part->record_bytes)) {
        part->record_bytes = each;
        cnk_indexer_part_end(x, true);
        return;
    }
    x->split = cnk_calloc(1, sizeof *x->split);
    if (!x->split) {
        cnk_indexer_part_failed(x);
        return;
    }
    x->split->place = (cnk_split_place){.topic = part->key.topic,
                                        .partition = part->key.partition,
                                        .last_crc = x->last.crc,
                                        .last_offset = x->last.offset,
                                        .offsets = {x->wanted.from, to},
                                        .newest_ms = x->newest_ms,
                                        .made_ms = cnk_indexer_loop(x)->ops->wall_ms(cnk_indexer_loop(x)->self),
                                        .text = text};
    part->empty_offsets = x->any ? 0 : offsets;
    if (x->any) {
        x->split->number = x->next_number++;
        cnk_indexer_job(x, cnk_index_lane, finish_step, finished);
    } else if (cnk_indexer_cover(x, part, x->split)) { /* markers, aborted records, or none at all */
        x->split = NULL;
        cnk_indexer_part_end(x, true);
    } else {
        split_drop(x);
        cnk_indexer_part_failed(x);
    }
}

/* ---- records into the run --------------------------------------------------------------------------------------------------- */

static void read_more(cnk_indexer *x);

/* False: the run is full. */
static bool take(cnk_indexer *x, const copied *c, const uint8_t *bytes, index_batch *batch) {
    bool took = true;
    if (c->kind == COPIED_BATCH) {
        *batch = (index_batch){c->offset, c->end, c->timestamp, c->crc};
        return true;
    }
    if (c->kind == COPIED_UNKNOWN) {
        took = cnk_run_add_unknown(x->run, c->offset);
    } else {
        const uint8_t *value = bytes + (c->key_len > 0 ? c->key_len : 0);
        const cnk_record record = {.offset = c->offset,
                                   .timestamp = c->timestamp,
                                   .key = c->key_len < 0 ? NULL : bytes,
                                   .value = c->value_len < 0 ? NULL : value,
                                   .key_len = c->key_len,
                                   .value_len = c->value_len,
                                   .header_count = c->header_count,
                                   .headers_len = c->headers_len,
                                   .headers = value + (c->value_len > 0 ? c->value_len : 0)};
        took = cnk_run_text(x->run) < cnk_index_run_bytes && cnk_run_add(x->run, &record);
    }
    if (!took) return false;
    x->last = *batch;
    x->any = true;
    if (batch->newest_ms > x->newest_ms) x->newest_ms = batch->newest_ms;
    return true;
}

static int64_t take_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    const chronik_io *io = x->rt->io;
    const uint64_t until = io->jobs_ops->now_ns(io->jobs) + INDEX_STEP_NS;
    for (size_t i = 0; x->taken < x->records.len && !atomic_load(&x->stopped); i++) {
        copied c;
        const uint8_t *p = x->records.data + x->taken;
        memcpy(&c, p, sizeof c);
        if (!take(x, &c, p + sizeof c, &x->batch)) {
            x->full = true;
            x->next = c.offset;
            return CHRONIK_JOB_DONE;
        }
        x->taken += sizeof c;
        if (c.kind == COPIED_RECORD && !c.bare)
            x->taken +=
                (size_t)(c.key_len > 0 ? c.key_len : 0) + (size_t)(c.value_len > 0 ? c.value_len : 0) + c.headers_len;
        if (i % 16 == 0 && io->jobs_ops->now_ns(io->jobs) >= until) return x->pause_ns;
    }
    return CHRONIK_JOB_DONE;
}

static void taken(cnk_indexer *x) {
    const bool moved = x->next > x->at;
    if (moved) x->at = x->next;
    if (atomic_load(&x->stopped))
        cnk_indexer_part_end(x, false);
    else if (x->full || x->at >= x->wanted.to || !moved)
        run_end(x);
    else
        read_more(x);
}

/* ---- copying ---------------------------------------------------------------------------------------------------------------- */

static void copy_record(cnk_indexer *x, const cnk_record *r) {
    const uint64_t bytes =
        (uint64_t)(r->key_len > 0 ? r->key_len : 0) + (uint64_t)(r->value_len > 0 ? r->value_len : 0) + r->headers_len;
    copied c = {
        .offset = r->offset, .timestamp = r->timestamp, .kind = COPIED_RECORD, .bare = bytes > CNK_RUN_RECORD_MAX};
    c.key_len = r->key_len;
    c.value_len = r->value_len;
    c.header_count = r->header_count;
    c.headers_len = r->headers_len;
    cnk_write_bytes(&x->records, &c, sizeof c);
    if (c.bare) return;
    if (r->key_len > 0) cnk_write_bytes(&x->records, r->key, (size_t)r->key_len);
    if (r->value_len > 0) cnk_write_bytes(&x->records, r->value, (size_t)r->value_len);
    cnk_write_bytes(&x->records, r->headers, r->headers_len);
}

/* Searches tell of what does not open, so they are to come by it. */
static void copy_unknown(cnk_indexer *x, int64_t offset) {
    const copied c = {.offset = offset > x->at ? offset : x->at, .kind = COPIED_UNKNOWN};
    cnk_write_bytes(&x->records, &c, sizeof c);
}

/* x->next: behind what has been copied of it. */
static void copy_batch(cnk_indexer *x, const cnk_batch *b) {
    const copied head = {.offset = b->base_offset,
                         .timestamp = b->max_timestamp,
                         .end = b->base_offset + b->last_offset_delta + 1,
                         .kind = COPIED_BATCH,
                         .crc = b->crc};
    cnk_records records;
    cnk_record r;
    cnk_write_bytes(&x->records, &head, sizeof head);
    int rc = cnk_records_open(b, INDEX_OPENED_BYTES, &records);
    if (rc == CHRONIK_ENOMEM) x->error = rc;
    if (rc) copy_unknown(x, b->base_offset);
    if (rc) return;
    while (x->records.len < INDEX_RECORDS_BYTES && (rc = cnk_records_next(&records, &r)) == 1 &&
           r.offset < x->wanted.to) {
        if (r.offset < x->at) continue;
        copy_record(x, &r);
        x->next = r.offset + 1;
    }
    if (rc < 0) copy_unknown(x, (head.end < x->wanted.to ? head.end : x->wanted.to) - 1);
    cnk_records_close(&records);
}

static int64_t copy_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    const int rc = x->records.len < INDEX_RECORDS_BYTES ? cnk_log_batch_reader_batch(&x->fetched) : 0;
    if (rc == 1 && x->fetched.batch.base_offset < x->wanted.to) {
        copy_batch(x, &x->fetched.batch);
        if (!x->error && !x->records.error && !atomic_load(&x->stopped)) return 0;
    }
    if (rc < 0) x->error = rc;
    if (x->records.error) x->error = x->records.error;
    if (x->records.len < INDEX_RECORDS_BYTES) x->next = cnk_log_batch_reader_next_offset(&x->fetched);
    return CHRONIK_JOB_DONE;
}

void cnk_indexer_fetch_end(cnk_indexer *x) {
    cnk_log_batch_reader_free(&x->fetched);
    if (x->fetch_open) cnk_broker_fetch_end(&x->fetch);
}

static void copied_all(cnk_indexer *x) {
    cnk_indexer_fetch_end(x);
    if (atomic_load(&x->stopped))
        cnk_indexer_part_end(x, false);
    else if (x->error)
        read_failed(x, x->error);
    else
        cnk_indexer_job(x, cnk_index_lane, take_step, taken);
}

/* ---- reading ---------------------------------------------------------------------------------------------------------------- */

void cnk_indexer_fetch(cnk_indexer *x, int64_t offset, uint32_t bytes, void (*done)(cnk_fetch *op)) {
    x->fetched = (cnk_log_batch_reader){0};
    x->part = (cnk_fetch_part){.route.topic_id = x->now->key.topic,
                               .route.partition = x->now->key.partition,
                               .leader_epoch = -1,
                               .offset = offset,
                               .bytes_max = bytes};
    x->fetch = (cnk_fetch){.context = &cnk_indexer_context,
                           .read_committed = true,
                           .any_replica = true,
                           .bytes_max = bytes,
                           .parts = &x->part,
                           .part_count = 1,
                           .done = done,
                           .arg = x};
    const int rc = cnk_broker_fetch(x->rt->shards[0].broker, &x->fetch);
    x->fetch_open = rc >= 0;
    if (rc == CNK_PENDING) return;
    if (rc < 0) x->part.error = rc;
    done(&x->fetch);
}

static void fetched(cnk_fetch *op) {
    cnk_indexer *x = op->arg;
    const cnk_fetch_part *p = &x->part;
    if (p->error) {
        const int error = p->error;
        cnk_indexer_fetch_end(x);
        read_failed(x, error);
        return;
    }
    cnk_log_batch_reader_set(&x->fetched, p->slices, p->slice_count, x->at, x->wanted.to);
    cnk_log_batch_reader_set_aborted(&x->fetched, p->aborted, p->aborted_count);
    x->records.len = x->taken = 0;
    x->next = x->at;
    x->error = 0;
    cnk_indexer_job(x, CHRONIK_LANE_COMPUTE, copy_step, copied_all);
}

static void read_more(cnk_indexer *x) { cnk_indexer_fetch(x, x->at, INDEX_READ_BYTES, fetched); }

void cnk_indexer_build(cnk_indexer *x) {
    if (!x->run) x->run = cnk_run_new();
    if (!x->run) {
        cnk_indexer_part_failed(x);
        return;
    }
    cnk_run_begin(x->run, x->wanted.from);
    x->at = x->wanted.from;
    x->full = x->any = false;
    x->newest_ms = INT64_MIN;
    read_more(x);
}
