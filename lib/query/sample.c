/* What scores need to know of the records: how long they are, and how many meet each condition. A sample tells it: the newest SAMPLE_RECORDS
 * offsets, shared out among up to SAMPLE_TARGETS partitions. It does not depend on an index, so neither does a score.
 *
 * A partition that cannot be read has failed for the whole search. Owner: shard 0's thread, but for `learn`, which is a job's. */
#include "query/sample.h"

#include "log/batch_reader.h"
#include "query/decoding.h"
#include "query/jobs.h"
#include "query/query.h"

enum { SAMPLE_RECORDS = 1024, SAMPLE_TARGETS = 8, SAMPLE_BYTES = 4 << 20 };

static size_t targets_of(const query_search *s) {
    return s->open_count < SAMPLE_TARGETS ? s->open_count : SAMPLE_TARGETS;
}

static search_target *target_of(const query_search *s) {
    return s->open[(s->sample.targets - 1) * s->open_count / targets_of(s)];
}

static bool is_full(const query_search *s) { return s->sample.bytes >= SAMPLE_BYTES / targets_of(s); }

static void learn_batch(query_search *s) {
    const search_target *t = target_of(s);
    const cnk_search_place place = {t->topic, t->partition};
    cnk_records records;
    cnk_record r;
    cnk_decoder *decoder = &s->decoding.decoder;
    int rc = 0;
    s->sample.again = false;
    cnk_query_decoder_begin(s, t, decoder);
    if (cnk_records_open(&s->sample.fetch.batches.batch, SEARCH_OPENED_BYTES, &records)) return;
    while (!rc && !is_full(s) && cnk_records_next(&records, &r) == 1 && r.offset < s->sample.end) {
        if (r.offset < s->sample.at) continue;
        const cnk_record *decoded = &r;
        decoder->work = 0;
        rc = cnk_decoder_decode(decoder, &r, &decoded);
        if (!rc) rc = cnk_scorer_learn(s->scorer, &s->matcher, &place, decoded);
        if (rc)
            s->sample.at = r.offset;
        else
            s->sample.bytes += decoder->work + (uint64_t)(r.value_len > 0 ? r.value_len : 0);
    }
    s->sample.again = rc == CHRONIK_EAGAIN;
    cnk_query_job_fail(&s->sample.job, rc, decoder);
    cnk_records_close(&records);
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

static void learnt(search_job *job) {
    query_search *s = job->search;
    search_sample *p = &s->sample;
    if (p->fetch.error) target_of(s)->error = p->fetch.error;
    p->at = p->fetch.error || is_full(s) ? p->end : p->fetch.next;
    cnk_service_scan_end(&p->fetch);
    cnk_query_go_on(s);
}

static void fetched(cnk_service_scan *f) {
    query_search *s = f->arg;
    cnk_query_job_submit(s, &s->sample.job, learn, learnt);
}

bool cnk_query_sample(query_search *s) {
    search_sample *p = &s->sample;
    if (p->at >= p->end && p->targets == targets_of(s)) {
        cnk_scorer_settle(s->scorer);
        p->settled = true;
        return false;
    }
    if (p->at >= p->end) {
        const int64_t share = (int64_t)(SAMPLE_RECORDS / targets_of(s));
        p->targets++;
        p->end = target_of(s)->end;
        p->at = p->end - target_of(s)->start > share ? p->end - share : target_of(s)->start;
        p->bytes = 0;
    }
    cnk_query_fetch_range(s, &p->fetch, target_of(s), (cnk_offsets){p->at, p->end}, fetched);
    return true;
}
