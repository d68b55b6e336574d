/* See cursor.h. While the query thread works on one read, shard 0 fetches the next. */
#include "sql/executor/cursor.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "schemas/decode/evolution.h"
#include "search/match/decoded.h"
#include "sql/engine/usage.h"
#include "search/match/values.h"
#include "sql/executor/decoding.h"
#include "sql/executor/field_types.h"
#include "sql/executor/plan.h"
#include "sql/executor/read.h"
#include "sql/executor/transactions.h"
#include "storage/log/sample.h"

enum {
    READ_BYTES_MIN = 4 << 10,
    READ_BYTES_FIRST = 64 << 10, /* a LIMIT may need no more */
    READ_BYTES_MAX = 1 << 20,
    RECORD_BYTES_FIRST = 1024, /* until a read has told */
    SAMPLE_BYTES_MAX = 8 << 20,
    CHECK_BYTES = 64 << 10, /* of records, between two looks at the deadline */
    /* The pushed query costs more than it saves where over one record in FILTER_SHARE passes. It is tried again in each period. */
    FILTER_SHARE = 6,
    FILTER_TRIAL = 512,
    FILTER_PERIOD = 1 << 16
};

typedef struct executor_cursor {
    executor_plan plan;
    cnk_sql_reader *reader;
    executor_field_types told;
    bool has_rows; /* since the last piece */
    void *stock;   /* the reader of the execution's own records; NULL: it reads the log */
    executor_read reads[2];
    executor_read *read, *ahead; /* NULL: none. Shard 0 has `ahead` */
    int plan_error;              /* told when the rows before it are used up */
    chronik_error plan_err;
    uint64_t record_bytes, read_bytes, held_bytes, unchecked_bytes;
    cnk_scan batch;
    cnk_matcher matcher;
    bool batch_open;
    uint64_t seen, passed; /* records of this period */
} executor_cursor;

/* Counts the cursor's buffers. Returns 0, ETOOLARGE or EBUSY. */
static int hold(executor_cursor *c, uint64_t bytes) {
    executor_run *run = c->plan.run;
    const uint64_t all = run->buffer_bytes - c->held_bytes + bytes;
    if (all > run->batches_max) return CHRONIK_ETOOLARGE;
    if (!cnk_executor_run_reserve(run, (int64_t)bytes - (int64_t)c->held_bytes)) return CHRONIK_EBUSY;

    run->buffer_bytes = all;
    c->held_bytes = bytes;
    return 0;
}

/* ---- reads ---------------------------------------------------------------------------------------------------------- */

static void read_ahead(executor_cursor *c) {
    executor_plan *p = &c->plan;
    int64_t count = 0;
    if (p->scan->sample && c->read_bytes >= SAMPLE_BYTES_MAX) return;
    const int rc = cnk_executor_plan_next(p, &c->plan_err, &count);
    if (rc < 0) c->plan_error = rc;
    if (rc != 1) return;
    uint64_t bytes = READ_BYTES_FIRST + 4 * c->read_bytes;
    if (bytes > READ_BYTES_MAX) bytes = READ_BYTES_MAX;
    if ((uint64_t)count < bytes / c->record_bytes) bytes = (uint64_t)count * c->record_bytes + READ_BYTES_MIN;
    c->ahead = &c->reads[c->read == &c->reads[0]];
    c->ahead->topic = p->topic;
    c->ahead->partition = p->partition;
    c->ahead->offsets = p->left;
    c->ahead->skips_expired = p->scan->sample || !p->run->x->for_view; /* a view must learn of a loss */
    cnk_executor_read_send(p->run, c->ahead, (uint32_t)bytes, c->read ? c->read->fetch.idle : 0);
}

static void reads_free(executor_cursor *c) {
    if (c->ahead) (void)cnk_executor_call_wait(&c->ahead->call, NULL);
    c->read = c->ahead = NULL;
    cnk_executor_read_free(&c->reads[0]);
    cnk_executor_read_free(&c->reads[1]);
    if (c->held_bytes > 0) (void)hold(c, 0);
}

/* 1: `read` has the next batches; 0: the end. */
static int read_next(executor_cursor *c, chronik_error *err) {
    executor_read *r = c->read = c->ahead;
    c->ahead = NULL;
    if (!r) {
        reads_free(c);
        return c->plan_error ? cnk_error_because(err, c->plan_error, &c->plan_err) : 0;
    }
    int rc = cnk_executor_read_wait(r, err);
    if (!rc && r->fetch.deleted && !c->plan.scan->sample) rc = cnk_executor_read_note_expired(c->plan.topic, err);
    if (rc) return rc;
    if (r->fetch.next > r->offsets.from && !r->fetch.deleted)
        c->record_bytes = r->bytes.len / (uint64_t)(r->fetch.next - r->offsets.from) + 1;
    c->read_bytes += r->bytes.len;
    if (c->plan.scan->sample) {
        const int64_t from = cnk_log_sample_from(&r->batches, r->topic->bounds[r->partition].start);
        if (from < r->offsets.from) r->offsets.to = from; /* this read yields nothing, and the next begins there */
    }
    c->plan.left.from = r->offsets.to;
    if (!c->plan.scan->sample && !r->fetch.deleted)
        atomic_fetch_add(&c->plan.run->executor->records, (uint64_t)(r->offsets.to - r->offsets.from));
    read_ahead(c);
    return 1;
}

/* ---- records -------------------------------------------------------------------------------------------------------- */

static bool wants_field(const void *cursor, cnk_text name, bool nested) {
    const executor_cursor *c = cursor;
    const cnk_query *query = c->plan.scan->query;
    return cnk_sql_reader_wants(c->reader, name) || (query && cnk_decode_query_wants(query, name, nested));
}

static const char *path_at(void *cursor, unsigned part, size_t n, char room[CNK_DECODE_PATH_BYTES]) {
    executor_cursor *c = cursor;
    (void)room;

    const int rc = cnk_executor_run_check(c->plan.run, &c->plan_err); /* each path costs a walk over two schemas */
    if (rc) c->plan_error = rc;
    return rc ? NULL : cnk_sql_reader_path(c->reader, part == CNK_DECODE_KEY, n);
}

/* A sample reads all fields, so it says nothing about those of the statement. */
static int note_versions(executor_cursor *c, chronik_error *err) {
    cnk_decode_schemas *schemas = &c->plan.decoder.schemas;
    char **note = &c->plan.topic->version_note;
    if (c->plan.scan->sample || *note) return 0;

    if (cnk_decode_evolution_note(schemas)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!schemas->version_note[0]) return 0;
    if (schemas->is_unfit && !c->plan.run->x->is_pinned)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s", schemas->version_note);

    *note = cnk_strdup(schemas->version_note);
    return *note ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}

static void decoding_begin(executor_cursor *c) {
    executor_topic *topic = c->plan.topic;
    cnk_execution *x = c->plan.run->x;
    cnk_decoder_begin(&c->plan.decoder, &topic->session, topic->meta->name,
                      cnk_meta_topic_config(topic->meta, CNK_DECODE_OPTION), cnk_sql_reader_decodes(c->reader));
    c->plan.decoder.schemas.has_all_types = cnk_decode_has_all_types(topic->meta, x->is_pinned);
    c->plan.decoder.schemas.reads_envelopes = !x->is_pinned;
    c->plan.decoder.schemas.paths = c->plan.scan->sample ? NULL : path_at;
    c->plan.decoder.schemas.paths_arg = c;
    c->plan.decoder.schemas.has_foreign_ids = cnk_decode_has_foreign_ids(c->plan.run->image, topic->meta);
    if (x->resolves ? x->resolves(x, topic->meta->name) : cnk_decode_reads_latest(topic->meta))
        c->plan.decoder.schemas.evolution = CNK_DECODE_RESOLVES;
    else if (!c->plan.scan->sample)
        c->plan.decoder.schemas.evolution = CNK_DECODE_COMPARES;
    if (x->for_view) c->plan.decoder.schemas.followed_path = cnk_sql_reader_named_path;
    c->plan.decoder.schemas.followed_arg = c->reader;
    c->plan.decoder.is_for_search = cnk_sql_reader_searches(c->reader);
    c->plan.decoder.wants = wants_field;
    c->plan.decoder.wants_arg = c;
}

/* 1; 0: the read has no more. */
static int batch_open(executor_cursor *c) {
    executor_read *r = c->read;
    const cnk_batch *b = &r->batches.batch;
    int rc = cnk_log_batch_reader_batch(&r->batches);
    if (rc != 1 || b->base_offset >= r->offsets.to) return rc < 0 ? rc : 0;
    c->plan.run->reads_transactions |= cnk_batch_transactional(b) && !c->plan.scan->sample;
    if (c->seen >= FILTER_PERIOD) c->seen = c->passed = 0;
    /* The run of a view has no sample, so its first batch shows the format of the keys. */
    const bool shows_keys = c->seen == 0 && c->plan.run->x->for_view && cnk_sql_reader_compares_keys(c->reader);
    /* Without needles, the query would parse each record, and the reader does that faster. */
    const bool has_needles = c->plan.scan->query && c->plan.scan->query->needle_count > 0;
    const bool filters = has_needles && !shows_keys && (c->seen < FILTER_TRIAL || c->passed * FILTER_SHARE <= c->seen);
    const cnk_search_place place = {{r->topic->meta->name, r->topic->meta->name_len}, r->partition};
    rc = cnk_scan_open(&c->batch, filters ? c->plan.scan->query : NULL, &c->matcher, &place, b, r->offsets.from,
                       r->offsets.to, c->plan.run->batches_max);
    if (rc) return rc;
    cnk_decode_scan_attach(&c->batch, &c->plan.decoder);
    c->batch_open = true;
    c->seen += (uint64_t)b->count;
    const uint64_t bytes = 2 * r->bytes.len + (uint64_t)(c->batch.records.end - c->batch.records.p);
    if (bytes > c->held_bytes) rc = hold(c, bytes);
    return rc ? rc : 1;
}

static void batch_close(executor_cursor *c) {
    if (c->batch_open) cnk_scan_close(&c->batch);
    c->batch_open = false;
}

static bool is_wanted(const executor_cursor *c, const cnk_record *record) {
    const cnk_sql_scan *scan = c->plan.scan;
    cnk_execution *x = c->plan.run->x;
    if (record->offset < c->batch.from || record->offset >= c->batch.to) return false;
    if (scan->sample) return true;
    if (record->timestamp < scan->timestamp_min || record->timestamp > scan->timestamp_max) return false;
    return !x->skips || !x->skips(x, scan->table, c->read->partition, record->offset);
}

/* `begin` is the record's place, unless a query has found it and its schemas. */
static int add_row(executor_cursor *c, const cnk_record *record, const uint8_t *begin) {
    cnk_decoder *decoder = &c->plan.decoder;
    if (!decoder->wanted && !cnk_search_has_envelope(record))
        return cnk_sql_reader_add(c->reader, c->read->partition, record, record);

    const int rc = c->batch.query ? 0 : cnk_decoder_find(decoder, record);
    if (rc == CHRONIK_EAGAIN) cnk_scan_take_back(&c->batch, begin);
    if (rc) return rc;
    const cnk_record *decoded = cnk_decoder_read(decoder, record);
    if (decoded && c->plan.scan->take_type) cnk_executor_field_types_tell(&c->told, decoder, c->plan.scan);
    return decoded ? cnk_sql_reader_add(c->reader, c->read->partition, record, decoded) : CHRONIK_ENOMEM;
}

/* Gives the reader some records of the open batch. 1; EAGAIN: a schema is missing; or an error. */
static int batch_step(executor_cursor *c) {
    cnk_records *records = &c->batch.records;
    const uint8_t *begin = records->p;
    cnk_record record;
    int rc = 1;
    c->plan.decoder.work = 0;
    while (rc > 0 && records->p - begin < CHECK_BYTES && c->plan.decoder.work < CHECK_BYTES) {
        const uint8_t *at = records->p;
        rc = c->batch.query ? cnk_scan_next(&c->batch, &record) : cnk_records_next(records, &record);
        if (rc != (c->batch.query ? CNK_SCAN_FOUND : 1) || !is_wanted(c, &record)) continue;
        const int error = add_row(c, &record, at);
        if (error) return error;
        c->passed++;
        c->has_rows = true;
    }
    c->unchecked_bytes += (uint64_t)(records->p - begin) + c->plan.decoder.work;
    if (rc == 0) batch_close(c);
    return rc < 0 ? rc : 1;
}

/* Goes on until the read is used up, or a piece is full. */
static int fill(executor_cursor *c, chronik_error *err) {
    const executor_read *r = c->read;
    while (!c->has_rows || cnk_sql_reader_bytes(c->reader) < CNK_SQL_PIECE_BYTES) {
        int rc = c->batch_open ? batch_step(c) : batch_open(c);
        if (rc == 0) break;
        if (rc == CHRONIK_EAGAIN && (rc = cnk_executor_schemas_wait(c->plan.run, &c->plan.decoder.schemas, err)))
            return rc;
        if (rc < 0) return cnk_executor_read_error(r->topic, r->partition, r->batches.batch.base_offset, rc, err);
        if (c->unchecked_bytes < CHECK_BYTES) continue;
        c->unchecked_bytes = 0;
        rc = cnk_executor_run_check(c->plan.run, err);
        if (rc) return rc;
    }
    return 0;
}

static int add_stocked(executor_cursor *c, int32_t partition, const cnk_record *record, chronik_error *err) {
    cnk_decoder *decoder = &c->plan.decoder;
    const cnk_record *decoded = record;
    int rc = 0;
    while ((rc = cnk_decoder_decode(decoder, record, &decoded)) == CHRONIK_EAGAIN)
        if ((rc = cnk_executor_schemas_wait(c->plan.run, &decoder->schemas, err)) != 0) return rc;
    if (rc == 0) rc = cnk_sql_reader_add(c->reader, partition, record, decoded);
    return rc ? cnk_error(err, rc, 0, "%s", chronik_strerror(rc)) : 0;
}

/* Reads the stock until the deadline is due for a look. */
static int fill_from_stock(executor_cursor *c, chronik_error *err) {
    c->plan.decoder.work = 0;
    for (size_t bytes = 0; bytes + c->plan.decoder.work < CHECK_BYTES;) {
        cnk_record record;
        int32_t partition;
        int rc = c->plan.run->x->stock->next(c->stock, err, &partition, &record);
        if (rc != 1) return rc;
        if ((rc = add_stocked(c, partition, &record, err)) != 0) return rc;
        bytes += sizeof record + (record.value ? (size_t)record.value_len : 0);
        c->has_rows = true;
    }
    return 0;
}

/* ---- the host's members --------------------------------------------------------------------------------------------- */

int cnk_executor_cursor_open(void *run, const cnk_sql_scan *scan, chronik_error *err, void **ret_cursor) {
    executor_cursor *c = cnk_calloc(1, sizeof *c);
    if (!c) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    int rc = cnk_executor_plan_begin(&c->plan, run, scan, err);
    cnk_execution *x = ((executor_run *)run)->x;
    if (!rc && (cnk_sql_reader_new(scan, &c->reader) || (x->stock && x->stock->open(x, scan->table, &c->stock))))
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (rc) {
        cnk_executor_cursor_close(run, c);
        return rc;
    }
    c->plan_err = (chronik_error)CHRONIK_ERROR_INIT;
    c->record_bytes = RECORD_BYTES_FIRST;
    decoding_begin(c);
    if (!c->stock) read_ahead(c);
    *ret_cursor = c;
    return 0;
}

int cnk_executor_cursor_next(void *run, void *cursor, chronik_error *err, cnk_sql_piece **ret_piece) {
    executor_cursor *c = cursor;
    for (c->has_rows = false;;) {
        int rc = c->stock ? fill_from_stock(c, err) : c->read ? fill(c, err) : 0;
        if (!rc) rc = cnk_executor_schemas_note(c->plan.topic, &c->plan.decoder.schemas, err);
        if (!rc) rc = note_versions(c, err);
        if (!rc) rc = cnk_executor_transactions_check(run, err);
        if (rc) return rc;
        if (c->has_rows) break;
        rc = read_next(c, err);
        if (rc != 1) return rc;
    }
    return cnk_sql_reader_take(c->reader, ret_piece) ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory") : 1;
}

void cnk_executor_cursor_close(void *run, void *cursor) {
    executor_cursor *c = cursor;
    (void)run;
    if (c->stock) c->plan.run->x->stock->close(c->stock);
    batch_close(c);
    reads_free(c);
    cnk_matcher_free(&c->matcher);
    cnk_sql_reader_free(c->reader);
    cnk_executor_plan_free(&c->plan);
    cnk_free(c);
}
