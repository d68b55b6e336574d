/* What scores need to know of the records: how long they are, and how many meet each condition. A sample tells it: the newest SAMPLE_RECORDS
 * offsets, shared out among up to SAMPLE_TARGETS partitions. It does not depend on an index, so neither does a score.
 *
 * Parsing the sample is most of a short search. So each batch's tally is kept (tallies.c), and a search with the same words adds it instead.
 * Every search still reads the batches under its caller's ACLs, and a tally counts only for the same offsets, checksum and schemas. So
 * nothing has to be invalidated, and a score is the same with or without tallies.
 *
 * A partition that cannot be read has failed for the whole search. Owner: shard 0's thread, but for `learn`, which is a job's. */
#include "search/query/sample.h"

#include <string.h>

#include "search/match/score.h"
#include "search/query/decoding.h"
#include "search/query/jobs.h"
#include "search/query/query.h"
#include "search/query/tallies.h"
#include "storage/log/sample.h"

enum { SAMPLE_RECORDS = 1024, SAMPLE_TARGETS = 8, SAMPLE_BYTES = 4 << 20, ROWS_BYTES = 256 << 10 /* of a target */ };

typedef struct batch_row { /* the counts of its tally follow, as uint64_t */
    int64_t from, to;      /* the batch's offsets that are in the sample */
    uint32_t crc, len;
    uint64_t schemas; /* a digest of those that the records were read by; 0: no record names one */
    uint64_t bytes;   /* that they add to the sample */
} batch_row;

static size_t targets_of(const query_search *s) {
    return s->open_count < SAMPLE_TARGETS ? s->open_count : SAMPLE_TARGETS;
}

static search_target *target_of(const query_search *s) {
    return s->open[(s->sample.targets - 1) * s->open_count / targets_of(s)];
}

static uint64_t bytes_max_of(const query_search *s) { return SAMPLE_BYTES / targets_of(s); }

static bool is_full(const query_search *s) { return s->sample.bytes >= bytes_max_of(s); }

static size_t row_bytes_of(const query_search *s) {
    return sizeof(batch_row) + cnk_scorer_tally_count(s->scorer) * sizeof(uint64_t);
}

/* ---- one batch, in a job ------------------------------------------------------------------------------------------------ */

/* Adds the schemas that the decoder has just found for the record. */
static uint64_t digest_add(uint64_t digest, const cnk_decoder *decoder, const cnk_record *r) {
    cnk_decode_frame frames[CNK_DECODE_PARTS];
    if (!decoder->wanted || !(decoder->schemas.option || cnk_decode_frames(r, frames))) return digest;
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
        const cnk_decode_entry *e = decoder->parts[i].entry;
        digest = ((digest << 5 | digest >> 59) ^ (e ? e->fingerprint + 1 : 0)) * UINT64_C(0x9e3779b97f4a7c15);
    }
    return digest | 1;
}

/* Finds the schemas of the row's records, and decodes nothing. EAGAIN, ENOMEM. */
static int find_schemas(query_search *s, batch_row *row) {
    cnk_decoder *decoder = &s->decoding.decoder;
    cnk_records records;
    cnk_record r;
    int rc = 0;
    if (cnk_records_open(&s->sample.fetch.batches.batch, SEARCH_OPENED_BYTES, &records)) return 0;
    while (!rc && cnk_records_next(&records, &r) == 1 && r.offset < row->to) {
        if (r.offset < row->from) continue;
        rc = cnk_decoder_find(decoder, &r);
        if (!rc) row->schemas = digest_add(row->schemas, decoder, &r);
    }
    cnk_records_close(&records);
    return rc;
}

/* Adds an earlier search's tally of these records. 1; 0: there is none that holds; EAGAIN, ENOMEM. */
static int add_kept(query_search *s, batch_row now) {
    search_sample *p = &s->sample;
    batch_row was = {.to = INT64_MIN};
    for (; p->kept_at < p->kept.len; p->kept_at += row_bytes_of(s)) {
        memcpy(&was, p->kept.data + p->kept_at, sizeof was);
        if (was.from >= now.from) break;
    }
    if (was.from != now.from || was.to != now.to || was.crc != now.crc || was.len != now.len) return 0;
    if (p->bytes + was.bytes >= bytes_max_of(s)) return 0;
    const int rc = was.schemas ? find_schemas(s, &now) : 0;
    if (rc || now.schemas != was.schemas) return rc;
    const uint8_t *row = p->kept.data + p->kept_at;
    for (size_t i = 0; i < cnk_scorer_tally_count(s->scorer); i++)
        *cnk_scorer_tally_at(s->scorer, i) += cnk_load_le64(row + sizeof was + i * sizeof(uint64_t));
    p->bytes += was.bytes;
    cnk_write_bytes(&p->rows, row, row_bytes_of(s));
    return 1;
}

/* 1: all of the row's records are learnt; 0: the sample is full, or the batch is unreadable; EAGAIN, ENOMEM. */
static int parse_records(query_search *s, batch_row *row) {
    const search_target *t = target_of(s);
    const cnk_search_place place = {t->topic, t->partition};
    cnk_decoder *decoder = &s->decoding.decoder;
    cnk_records records;
    cnk_record r;
    int rc = 0, got = 0;
    if (cnk_records_open(&s->sample.fetch.batches.batch, SEARCH_OPENED_BYTES, &records)) return 0;
    while (!rc && !is_full(s) && (got = cnk_records_next(&records, &r)) == 1 && r.offset < row->to) {
        if (r.offset < row->from) continue;
        const cnk_record *decoded = &r;
        decoder->work = 0;
        rc = cnk_decoder_decode(decoder, &r, &decoded);
        if (!rc) rc = cnk_scorer_learn(s->scorer, &s->matcher, &place, decoded);
        if (rc) {
            s->sample.at = r.offset;
            break;
        }
        s->sample.bytes += decoder->work + (uint64_t)(r.value_len > 0 ? r.value_len : 0);
        s->sample.parsed++;
        row->schemas = digest_add(row->schemas, decoder, &r);
    }
    cnk_records_close(&records);
    return rc ? rc : got >= 0 && !is_full(s);
}

/* Parses the records, and notes by how much they have raised the scorer's tally. */
static int add_parsed(query_search *s, batch_row row) {
    search_sample *p = &s->sample;
    const size_t count = cnk_scorer_tally_count(s->scorer);
    const uint64_t bytes_before = p->bytes;
    uint64_t before[CNK_SCORER_TALLY_MAX];
    for (size_t i = 0; i < count; i++) before[i] = *cnk_scorer_tally_at(s->scorer, i);
    const int rc = parse_records(s, &row);
    if (rc != 1) return rc;
    row.bytes = p->bytes - bytes_before;
    cnk_write_bytes(&p->rows, &row, sizeof row);
    for (size_t i = 0; i < count; i++) cnk_write_le64(&p->rows, *cnk_scorer_tally_at(s->scorer, i) - before[i]);
    return 1;
}

static void learn_batch(query_search *s) {
    search_sample *p = &s->sample;
    const cnk_batch *b = &p->fetch.batches.batch;
    const int64_t behind = b->base_offset + b->last_offset_delta + 1;
    const batch_row row = {.from = b->base_offset > p->at ? b->base_offset : p->at,
                           .to = behind < p->end ? behind : p->end,
                           .crc = b->crc,
                           .len = b->len};
    cnk_query_decoder_begin(s, target_of(s), &s->decoding.decoder);
    int rc = row.from < row.to ? add_kept(s, row) : 1;
    if (rc == 0) rc = add_parsed(s, row);
    p->again = rc == CHRONIK_EAGAIN;
    cnk_query_job_fail(&p->job, rc < 0 ? rc : 0, &s->decoding.decoder);
}

static int64_t learn(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, sample.job.job);
    const uint64_t until = cnk_query_now_ns(s) + SEARCH_STEP_NS;
    while (!s->sample.job.error && !is_full(s) && !atomic_load(&s->stopped) &&
           (s->sample.again || cnk_log_batch_reader_batch(&s->sample.fetch.batches) == 1)) {
        learn_batch(s);
        if (s->sample.again) break;
        if (cnk_query_now_ns(s) >= until) return 0;
    }
    return CHRONIK_JOB_DONE;
}

/* ---- the targets, on shard 0 -------------------------------------------------------------------------------------------- */

static void learnt(search_job *job) {
    query_search *s = job->search;
    search_sample *p = &s->sample;
    if (p->fetch.error) target_of(s)->error = p->fetch.error;
    p->at = p->fetch.error || is_full(s) ? p->end : p->fetch.next;
    cnk_service_scan_end(&p->fetch);
    cnk_counter_add(&s->service->sampled, p->parsed);
    p->parsed = 0;
    if (p->at >= p->end && !p->fetch.error) cnk_query_tallies_keep(s->service, &p->key, &p->rows);
    cnk_query_go_on(s);
}

static void fetched(cnk_service_scan *f) {
    query_search *s = f->arg;
    const int64_t from = cnk_log_sample_from(&f->batches, target_of(s)->start);
    if (from < f->batches.wanted) { /* this fetch yields nothing, and the next begins there */
        f->next = from;
        cnk_log_batch_reader_set(&f->batches, NULL, 0, from, from);
    }
    cnk_query_job_submit(s, &s->sample.job, learn, learnt);
}

/* The key has all that a tally depends on, beside the batch and its schemas. */
static void key_put(const query_search *s, const search_target *t, cnk_writer *key) {
    cnk_write_le32(key, (uint32_t)t->partition);
    cnk_write_bytes(key, &t->topic_id, sizeof t->topic_id);
    cnk_scorer_describe(s->scorer, key);
    const uint8_t decoding[] = {s->decoding.session.decode != NULL, t->has_all_types, t->value_schema.p != NULL};
    cnk_write_bytes(key, decoding, sizeof decoding);
    if (t->value_schema.p) cnk_write_bytes(key, t->value_schema.p, t->value_schema.len);
}

static void target_begin(query_search *s) {
    search_sample *p = &s->sample;
    const int64_t share = (int64_t)(SAMPLE_RECORDS / targets_of(s));
    p->targets++;
    const search_target *t = target_of(s);
    p->end = t->end;
    p->at = t->end - t->start > share ? t->end - share : t->start;
    p->bytes = p->kept_at = 0;
    cnk_query_sample_free(p);
    cnk_writer_growing(&p->key, ROWS_BYTES);
    cnk_writer_growing(&p->kept, 0);
    cnk_writer_growing(&p->rows, ROWS_BYTES);
    key_put(s, t, &p->key);
    cnk_query_tallies_copy(s->service, &p->key, &p->kept);
}

bool cnk_query_sample(query_search *s) {
    search_sample *p = &s->sample;
    if (p->at >= p->end && p->targets == targets_of(s)) {
        cnk_query_sample_free(p);
        cnk_scorer_settle(s->scorer);
        p->settled = true;
        return false;
    }
    if (p->at >= p->end) target_begin(s);
    cnk_query_fetch_range(s, &p->fetch, target_of(s), (cnk_offsets){p->at, p->end}, fetched);
    return true;
}
