/* Answers a node that copies splits. Nothing is kept between two questions, so a copy fails if its split is merged meanwhile.
 *
 * Owner: shard 0's thread; a job reads the file. */
#include "search/indexer/copy_send.h"

#include "platform/base/mem.h"
#include "search/indexer/copy_wire.h"
#include "search/indexer/coverage.h"
#include "search/indexer/files.h"

enum { READS_MAX = 64 };

typedef struct copy_read {
    chronik_job job;
    cnk_indexer *index;
    cnk_asked asked;
    index_view *view; /* keeps the file */
    index_split *split;
    uint64_t position;
    size_t len;
    int error;
    uint8_t bytes[];
} copy_read;

/* Each replica compacts by itself, so another one may have records that a split of compacted offsets lacks. */
static int64_t uncompacted_from(const cnk_indexer *x, const index_key *key) {
    const cnk_meta_topic *topic = cnk_indexer_topic(x, key);
    if (!topic || topic->settings.compact) return INT64_MAX;
    return x->rt->tier ? cnk_tier_compaction_reach(x->rt->tier, topic->partitions[key->partition].stream) : 0;
}

static void list(const cnk_indexer *x, const cnk_asked *asked, const index_part *part, int64_t below) {
    const int64_t from = uncompacted_from(x, &part->key);
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    for (size_t i = cnk_indexer_before(part->view, below), offers = 0; i-- > 0 && offers < COPY_OFFERS_MAX;) {
        const index_split *s = part->view->at[i];
        if (!s->local || s->outdated || atomic_load(&s->damaged) || s->place.offsets.from < from) continue;
        cnk_indexer_offer_write(s, &w);
        offers++;
    }
    cnk_cluster_answer(cnk_broker_cluster(x->rt->broker), asked, w.error, w.len > 0 ? &w : NULL);
    cnk_writer_free(&w);
}

static int64_t read_step(chronik_job *job) {
    copy_read *r = CNK_CONTAINER(job, copy_read, job);
    index_reader reader = {0};
    int rc = cnk_indexer_file_open(r->index, r->split, &reader);
    if (!rc) rc = cnk_indexer_read(&reader, r->position, r->bytes, r->len);
    r->error = cnk_indexer_blame(r->split, rc);
    cnk_indexer_reader_close(&reader);
    return CHRONIK_JOB_DONE;
}

static void read_done(chronik_job *job) {
    copy_read *r = CNK_CONTAINER(job, copy_read, job);
    cnk_indexer *x = r->index;
    const cnk_writer piece = {.data = r->bytes, .len = r->len};
    r->asked.data = !r->error;
    cnk_cluster_answer(cnk_broker_cluster(x->rt->broker), &r->asked, r->error, r->error ? NULL : &piece);
    cnk_indexer_view_free(x, r->view);
    cnk_free(r);
    x->copy_reads--;
    atomic_fetch_sub(&x->rt->calls_open, 1); /* a stop has waited for it */
}

static int read_begin(cnk_indexer *x, const cnk_asked *asked, const index_part *part, const copy_question *q) {
    index_split *split = cnk_indexer_same(part, &q->offer);
    if (!split || !split->local) return CHRONIK_ENOTFOUND;
    if (x->copy_reads == READS_MAX) return CHRONIK_EAGAIN;
    const size_t len = cnk_indexer_piece_bytes(q);
    copy_read *r = cnk_malloc(sizeof *r + len);
    if (!r) return CHRONIK_ENOMEM;
    *r = (copy_read){.index = x, .asked = *asked, .view = part->view, .split = split, .position = q->at, .len = len};
    r->job = (chronik_job){.loop = cnk_indexer_loop(x), .step = read_step, .done = read_done};
    r->view->refs++;
    x->copy_reads++;
    atomic_fetch_add(&x->rt->calls_open, 1);
    x->rt->io->jobs_ops->submit(x->rt->io->jobs, CHRONIK_LANE_COMPUTE, &r->job);
    return 0;
}

bool cnk_indexer_is_copy_question(cnk_reader question) {
    const uint8_t type = cnk_read_u8(&question);
    return type == COPY_LIST || type == COPY_READ;
}

int cnk_indexer_copy_serve(cnk_indexer *x, const cnk_asked *asked, cnk_reader question) {
    copy_question q;
    if (!x || atomic_load(&x->stopped)) return CHRONIK_ESHUTDOWN;
    if (!cnk_indexer_question_read(&question, &q)) return CHRONIK_EPROTO;
    const index_part *part = cnk_map_get_bytes(&x->parts, &q.key, sizeof q.key);
    if (!part) return CHRONIK_ENOTFOUND;
    if (q.type == COPY_READ) return read_begin(x, asked, part, &q);
    list(x, asked, part, (int64_t)q.at);
    return 0;
}
