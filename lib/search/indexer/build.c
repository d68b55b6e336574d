/* Makes a split of a range of one partition.
 *
 *     fetch ─► decode and copy (lane COMPUTE) ─► into the run (IDLE) ─► fetch … ─► a split (IDLE) ─► its file (BACKGROUND) ─► covered
 *
 * The log's memory is held while its records are copied, and no longer: the lane IDLE may stand still.
 *
 * A copied record is a `copied` and its key, value and headers. */
#include "search/indexer/build.h"

#include "platform/base/mem.h"
#include "platform/problem/list.h"
#include "schemas/decode/decoder.h"
#include "search/indexer/coverage.h"
#include "search/indexer/files.h"
#include "search/indexer/gaps.h"
#include "search/indexer/indexer.h"
#include "search/indexer/jobs.h"
#include "search/indexer/lookup.h"
#include "search/indexer/work.h"
#include "storage/log/batch_reader.h"

enum { COPIED_RECORD, COPIED_UNKNOWN, COPIED_BATCH };

typedef struct copied {
    int64_t offset, timestamp; /* of a batch: its base offset, its greatest */
    int64_t end;               /* of a batch */
    uint32_t kind, crc;
    int32_t key_len, value_len, header_count;
    uint32_t headers_len;
    bool bare; /* too large to be copied: its lengths alone */
} copied;

typedef struct index_batch {
    int64_t offset, end, newest_ms;
    uint32_t crc;
} index_batch;

typedef struct index_build {
    index_work work;
    bool may_wait;     /* for more records, if these turn out to be few */
    int64_t at;        /* the run has all records below it */
    index_batch batch; /* whose records are taken */
    index_batch last;  /* the last one with records in the run */
    int64_t newest_ms;
    bool full, any;
    cnk_service_scan fetch;
    cnk_writer records;                /* copied */
    size_t taken;                      /* of them */
    int64_t next;                      /* the offset behind them */
    uint64_t run_bytes, records_bytes; /* the limits of `run` and `records` */
    cnk_run *run;
    cnk_text made;
    cnk_decode_session session;
    cnk_decoder decoder;
    char *value_schema;
    bool waits;    /* for a schema, before the record at `next` */
    bool unlisted; /* a record names a schema, and the session decodes nothing */
    uint8_t schemas[CNK_RUN_SCHEMAS_MAX * CNK_SPLIT_SCHEMA_BYTES];
} index_build;

/* ---- a split ---------------------------------------------------------------------------------------------------------------- */

/* False: no memory. */
static bool decoding_begin(index_build *b) {
    const index_work *work = &b->work;
    const cnk_meta_topic *topic = cnk_indexer_topic(work->index, &work->part->key);
    const char *option = topic ? cnk_meta_topic_config(topic, CNK_DECODE_OPTION) : NULL;
    b->value_schema = option ? cnk_strdup(option) : NULL;
    b->unlisted = false;
    cnk_decode_session_begin(&b->session, work->index->rt->decode, false);
    cnk_decoder_begin(&b->decoder, &b->session, work->part->topic, b->value_schema, CNK_DECODE_ALL);
    b->decoder.schemas.has_all_types = cnk_decode_has_all_types(topic, false);
    b->decoder.schemas.reads_envelopes = true;
    b->decoder.is_for_search = true;
    return !option || b->value_schema;
}

static void decoding_end(index_build *b) {
    cnk_decoder_free(&b->decoder);
    cnk_decode_session_end(&b->session);
    cnk_free(b->value_schema);
}

/* Records that cannot be read, and a lack of disk space, are problems of their own. */
static void report_failure(const index_work *work) {
    const bool is_own = work->error == CHRONIK_ENOMEM || (work->error && work->split);
    if (!is_own || work->error == CHRONIK_ESHUTDOWN || work->error == CHRONIK_ENOSPC) return;

    cnk_problem_raise(work->index->rt->problems, CNK_PROBLEM_INDEX_FAILING, work->part->topic,
                      "topic %s cannot be indexed, so its searches get slower: %s", work->part->topic,
                      chronik_strerror(work->error));
}

/* A split from the store may have covered the offsets meanwhile. */
static void apply(index_work *work) {
    index_part *part = work->part;
    const cnk_split_place place = work->split ? work->split->place : (cnk_split_place){0};
    const size_t before = cnk_indexer_before(part->view, place.offsets.to);
    const bool has_file = work->split && work->split->local;
    const bool wanted = before == 0 || part->view->at[before - 1]->place.offsets.to <= place.offsets.from;
    report_failure(work);
    if (cnk_indexer_work_cover(work, wanted) && has_file) {
        part->record_bytes = place.text / (uint64_t)(place.offsets.to - place.offsets.from) + 1;
        part->fresh = false;
        cnk_counter_add(&work->index->text, place.text);
    }
    decoding_end(CNK_CONTAINER(work, index_build, work));
    cnk_list_push_front(&work->index->spare_builds, &work->link);
}

/* What is damaged in the log is scanned, and not tried again before the next start. */
static void fail(index_build *b, int error) {
    index_work *work = &b->work;
    if (error == CHRONIK_ECORRUPT || error == CHRONIK_ECORRUPTMESSAGE) work->split = cnk_calloc(1, sizeof *work->split);
    if (work->split)
        *work->split =
            (index_split){.scanned = true, .place = {.offsets = {b->at, work->offsets.to}, .newest_ms = INT64_MAX}};
    work->error = work->split ? 0 : error;
    cnk_indexer_work_end(work);
}

static int64_t write_step(chronik_job *job) {
    index_build *b = CNK_CONTAINER(job, index_build, work.job);
    b->work.error = cnk_indexer_write(b->work.index, b->work.split, b->made);
    return CHRONIK_JOB_DONE;
}

static int64_t finish_step(chronik_job *job) {
    index_build *b = CNK_CONTAINER(job, index_build, work.job);
    if (atomic_load(&b->work.index->stopped)) return CHRONIK_JOB_DONE;
    return cnk_run_finish(b->run, &b->work.split->place, &b->made) ? CHRONIK_JOB_DONE : b->work.index->pause_ns;
}

static void finished(index_work *work) {
    if (work->error)
        cnk_indexer_work_end(work);
    else
        cnk_indexer_work_job(work, CHRONIK_LANE_BACKGROUND, write_step, cnk_indexer_work_end);
}

/* True: the tail has fewer bytes than had been expected. */
static bool waits_for_more(const index_build *b) {
    index_part *part = b->work.part;
    const uint64_t text = cnk_run_text(b->run), each = text / (uint64_t)(b->at - b->work.offsets.from) + 1;
    const bool waits =
        b->any && b->may_wait && text < part->tail_bytes / 4 && (part->record_bytes == 0 || each < part->record_bytes);
    if (waits) part->record_bytes = each;
    return waits;
}

static void run_end(index_build *b) {
    index_work *work = &b->work;
    const chronik_loop *loop = cnk_indexer_loop(work->index);
    /* The log is recognized by its last batch. */
    const int64_t from = work->offsets.from, to = b->any && b->last.end < b->at ? b->last.end : b->at;
    if (to > from && waits_for_more(b)) {
        cnk_indexer_work_end(work);
        return;
    }
    work->split = to > from ? cnk_calloc(1, sizeof *work->split) : NULL;
    if (!work->split) {
        fail(b, CHRONIK_EAGAIN);
        return;
    }
    work->split->number = work->number;
    work->split->place = (cnk_split_place){.topic = work->part->key.topic,
                                           .partition = work->part->key.partition,
                                           .last_crc = b->last.crc,
                                           .last_offset = b->last.offset,
                                           .offsets = {from, to},
                                           .newest_ms = b->newest_ms,
                                           .made_ms = loop->ops->wall_ms(loop->self),
                                           .text = cnk_run_text(b->run)};
    work->part->empty_offsets = b->any ? 0 : (uint64_t)(to - from);
    if (!b->unlisted) cnk_run_schemas_set(b->run, cnk_decode_split_list(&b->decoder.schemas, b->schemas));
    if (b->any)
        cnk_indexer_work_job(work, cnk_index_lane, finish_step, finished);
    else /* markers, aborted records, or none at all */
        cnk_indexer_work_end(work);
}

/* ---- records into the run --------------------------------------------------------------------------------------------------- */

static void read_more(index_build *b);

/* False: the run is full. */
static bool take(index_build *b, const copied *c, const uint8_t *bytes, index_batch *batch) {
    bool took = true;
    if (c->kind == COPIED_BATCH) {
        *batch = (index_batch){c->offset, c->end, c->timestamp, c->crc};
        return true;
    }
    if (c->kind == COPIED_UNKNOWN) {
        took = cnk_run_add_unknown(b->run, c->offset);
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
        took = cnk_run_text(b->run) < b->run_bytes && cnk_run_add(b->run, &record);
    }
    if (!took) return false;
    b->last = *batch;
    b->any = true;
    if (batch->newest_ms > b->newest_ms) b->newest_ms = batch->newest_ms;
    return true;
}

static int64_t take_step(chronik_job *job) {
    index_build *b = CNK_CONTAINER(job, index_build, work.job);
    const chronik_io *io = b->work.index->rt->io;
    const uint64_t until = io->jobs_ops->now_ns(io->jobs) + INDEX_STEP_NS;
    for (size_t i = 0; b->taken < b->records.len && !atomic_load(&b->work.index->stopped); i++) {
        copied c;
        const uint8_t *p = b->records.data + b->taken;
        memcpy(&c, p, sizeof c);
        if (!take(b, &c, p + sizeof c, &b->batch)) {
            b->full = true;
            b->next = c.offset;
            return CHRONIK_JOB_DONE;
        }
        b->taken += sizeof c;
        if (c.kind == COPIED_RECORD && !c.bare)
            b->taken +=
                (size_t)(c.key_len > 0 ? c.key_len : 0) + (size_t)(c.value_len > 0 ? c.value_len : 0) + c.headers_len;
        if (i % 16 == 0 && io->jobs_ops->now_ns(io->jobs) >= until) return b->work.index->pause_ns;
    }
    return CHRONIK_JOB_DONE;
}

static void schema_found(void *b) { read_more(b); }

static void taken(index_work *work) {
    index_build *b = CNK_CONTAINER(work, index_build, work);
    const bool moved = b->next > b->at;
    if (moved) b->at = b->next < work->offsets.to ? b->next : work->offsets.to;
    if (work->error)
        cnk_indexer_work_end(work);
    else if (b->full || b->at == work->offsets.to || (!moved && !b->waits))
        run_end(b);
    else if (b->waits)
        cnk_decode_schemas_wait(&b->decoder.schemas, schema_found, b);
    else
        read_more(b);
}

/* ---- copying ---------------------------------------------------------------------------------------------------------------- */

static void copy_record(index_build *b, const cnk_record *r) {
    const uint64_t bytes =
        (uint64_t)(r->key_len > 0 ? r->key_len : 0) + (uint64_t)(r->value_len > 0 ? r->value_len : 0) + r->headers_len;
    copied c = {
        .offset = r->offset, .timestamp = r->timestamp, .kind = COPIED_RECORD, .bare = bytes > CNK_RUN_RECORD_MAX};
    c.key_len = r->key_len;
    c.value_len = r->value_len;
    c.header_count = r->header_count;
    c.headers_len = r->headers_len;
    cnk_write_bytes(&b->records, &c, sizeof c);
    if (c.bare) return;
    if (r->key_len > 0) cnk_write_bytes(&b->records, r->key, (size_t)r->key_len);
    if (r->value_len > 0) cnk_write_bytes(&b->records, r->value, (size_t)r->value_len);
    cnk_write_bytes(&b->records, r->headers, r->headers_len);
}

/* Searches tell of what does not open, so they are to come by it. */
static void copy_unknown(index_build *b, int64_t offset) {
    const copied c = {.offset = offset > b->at ? offset : b->at, .kind = COPIED_UNKNOWN};
    cnk_write_bytes(&b->records, &c, sizeof c);
}

/* Every query scans a record whose schema has no room in the split's list. */
static void copy_decoded(index_build *b, const cnk_record *r) {
    cnk_decoder *d = &b->decoder;
    const cnk_record *decoded = r;
    const int rc = cnk_decoder_decode(d, r, &decoded);
    b->waits = rc == CHRONIK_EAGAIN;
    b->next = r->offset + !b->waits;
    if (b->waits) return;
    b->unlisted |= !d->wanted && cnk_decode_frames(r, d->frames);
    if (rc || d->schemas.unavailable)
        b->work.error = rc ? rc : CHRONIK_EAGAIN;
    else if (d->number_max < CNK_DECODE_KEPT_MAX)
        copy_record(b, decoded);
    else
        copy_unknown(b, r->offset);
}

static bool copies_more(const index_build *b) {
    return b->records.len < b->records_bytes && b->decoder.work < CNK_DECODE_JOB_WORK && !b->waits && !b->work.error;
}

/* b->next: behind what has been copied of it. */
static void copy_batch(index_build *b, const cnk_batch *batch) {
    const copied head = {.offset = batch->base_offset,
                         .timestamp = batch->max_timestamp,
                         .end = batch->base_offset + batch->last_offset_delta + 1,
                         .kind = COPIED_BATCH,
                         .crc = batch->crc};
    cnk_records records;
    cnk_record r;
    cnk_write_bytes(&b->records, &head, sizeof head);
    int rc = cnk_records_open(batch, INDEX_OPENED_BYTES, &records);
    if (rc == CHRONIK_ENOMEM) b->work.error = rc;
    if (rc) copy_unknown(b, batch->base_offset);
    if (rc) return;
    while (copies_more(b) && (rc = cnk_records_next(&records, &r)) == 1 && r.offset < b->work.offsets.to)
        if (r.offset >= b->at) copy_decoded(b, &r);
    if (rc < 0) copy_unknown(b, (head.end < b->work.offsets.to ? head.end : b->work.offsets.to) - 1);
    cnk_records_close(&records);
}

static int64_t copy_step(chronik_job *job) {
    index_build *b = CNK_CONTAINER(job, index_build, work.job);
    const int rc = copies_more(b) ? cnk_log_batch_reader_batch(&b->fetch.batches) : 0;
    if (rc == 1 && b->fetch.batches.batch.base_offset < b->work.offsets.to) {
        copy_batch(b, &b->fetch.batches.batch);
        if (!b->work.error && !b->records.error && !atomic_load(&b->work.index->stopped)) return 0;
    }
    if (rc < 0) b->work.error = rc;
    if (b->records.error) b->work.error = b->records.error;
    if (copies_more(b)) b->next = cnk_log_batch_reader_next_offset(&b->fetch.batches);
    return CHRONIK_JOB_DONE;
}

static void copied_all(index_work *work) {
    index_build *b = CNK_CONTAINER(work, index_build, work);
    cnk_service_scan_end(&b->fetch);
    if (work->error)
        fail(b, work->error);
    else
        cnk_indexer_work_job(work, cnk_index_lane, take_step, taken);
}

/* ---- reading ---------------------------------------------------------------------------------------------------------------- */

static void fetched(cnk_service_scan *fetch) {
    index_build *b = CNK_CONTAINER(fetch, index_build, fetch);
    b->work.error = fetch->part.error;
    if (b->work.error) {
        copied_all(&b->work);
        return;
    }
    fetch->batches.limit = b->work.offsets.to;
    b->records.len = b->taken = 0;
    b->records.error = 0;
    b->decoder.work = 0;
    b->waits = false;
    b->next = b->at;
    cnk_indexer_work_job(&b->work, CHRONIK_LANE_COMPUTE, copy_step, copied_all);
}

static void read_more(index_build *b) {
    cnk_indexer_fetch(b->work.index, &b->fetch, &b->work.part->key, b->at, INDEX_READ_BYTES, fetched);
}

/* NULL: no memory. */
static index_build *build_take(cnk_indexer *x) {
    cnk_list *spare = cnk_list_pop_front(&x->spare_builds);
    if (spare) return CNK_CONTAINER(spare, index_build, work.link);
    index_build *b = cnk_calloc(1, sizeof *b);
    if (!b) return NULL;
    cnk_writer_growing(&b->records, 0);
    b->run_bytes = cnk_indexer_scale(x->rt, cnk_index_run_bytes);
    b->records_bytes = cnk_indexer_scale(x->rt, INDEX_RECORDS_BYTES);
    b->run = b->run_bytes < cnk_index_run_bytes ? cnk_run_new_sparse() : cnk_run_new();
    if (b->run) return b;
    cnk_free(b);
    return NULL;
}

void cnk_indexer_build(cnk_indexer *x, cnk_offsets gap) {
    index_build *b = build_take(x);
    if (!b) {
        cnk_indexer_part_failed(x);
        return;
    }
    cnk_run_begin(b->run, gap.from);
    b->may_wait = gap.to == x->end && !cnk_indexer_tail_is_old(x->now);
    b->at = gap.from;
    b->full = b->any = false;
    b->newest_ms = INT64_MIN;
    if (gap.to == x->end) x->now->tail_due_ns = 0;
    cnk_indexer_work_begin(x, &b->work, gap, apply);
    if (decoding_begin(b))
        read_more(b);
    else
        fail(b, CHRONIK_ENOMEM);
}

void cnk_indexer_builds_free(cnk_indexer *x) {
    for (cnk_list *l; (l = cnk_list_pop_front(&x->spare_builds));) {
        index_build *b = CNK_CONTAINER(l, index_build, work.link);
        cnk_run_free(b->run);
        cnk_writer_free(&b->records);
        cnk_free(b);
    }
}
