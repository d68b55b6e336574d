/* Merges neighbouring splits of like size, so that a search opens few. Only splits that have a file here are merged.
 *
 * The new file is written as every split is (files.c), and then covers what its parts did. A crash in between leaves both; the next start
 * takes the larger. The job runs on the lane BACKGROUND, for it reads and writes. It has work only after idle time has made splits. */
#include "indexer/merge.h"

#include "base/mem.h"
#include "indexer/coverage.h"
#include "indexer/files.h"
#include "indexer/indexer.h"
#include "indexer/jobs.h"

enum { MERGE_LEAST = 8 };

struct index_merge {
    index_view *view; /* keeps the parts' files */
    size_t count;
    index_split *parts[CNK_MERGE_MAX];
    index_reader readers[CNK_MERGE_MAX];
    cnk_merge *merge;
    chronik_file *file;
};

/* The parts from view->at[first] on. The largest is a third of them at most, so no byte is merged often. False: there are too few. */
static bool choose_from(const index_view *view, size_t first, uint64_t bytes_max, struct index_merge *m) {
    uint64_t sum = 0, bytes = 0, tails = 0, largest = 0;
    size_t count = 0;
    m->count = 0;
    for (size_t i = first; i < view->count && count < CNK_MERGE_MAX; i++) {
        index_split *s = view->at[i];
        const bool follows = i == first || view->at[i - 1]->place.offsets.to == s->place.offsets.from;
        if ((!follows && !INDEX_BUG(OVER_GAP)) || s->scanned || atomic_load(&s->damaged)) break;
        if (s->bytes == 0) continue; /* no records: the document before it takes its offsets */
        bytes += s->bytes;
        tails += s->tail; /* each document has a byte there at least */
        if (tails > CNK_SPLIT_DOCUMENTS_MAX) break;
        if (!s->local || bytes > bytes_max || sum + s->place.text > cnk_indexer_full_bytes()) break;
        sum += s->place.text;
        if (s->place.text > largest) largest = s->place.text;
        m->parts[count++] = s;
        if (count >= MERGE_LEAST && largest * 3 <= sum) m->count = count;
    }
    return m->count > 0;
}

static int open_all(cnk_indexer *x, struct index_merge *m) {
    cnk_merge_input inputs[CNK_MERGE_MAX];
    for (size_t i = 0; i < m->count; i++) {
        const int rc = cnk_indexer_reader_open(x, m->parts[i], &m->readers[i]);
        if (rc) return cnk_indexer_blame(m->parts[i], rc);
        inputs[i] = (cnk_merge_input){&m->readers[i].directory, cnk_indexer_read, &m->readers[i]};
    }
    const int rc = cnk_merge_new(inputs, m->count, &m->merge);
    return rc ? rc : cnk_indexer_create(x, x->split->number, &m->file);
}

/* 1: more follows. */
static int write_more(cnk_indexer *x, struct index_merge *m) {
    cnk_text bytes;
    const int more = cnk_merge_next(m->merge, &bytes);
    const size_t failed = cnk_merge_failed(m->merge);
    if (more < 0) return failed < m->count ? cnk_indexer_blame(m->parts[failed], more) : more;
    const int rc = cnk_indexer_append(x, m->file, x->split, bytes, !more);
    x->split->place = *cnk_merge_place(m->merge);
    return rc ? rc : more;
}

static int64_t merge_step(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    struct index_merge *m = x->merge;
    int rc = atomic_load(&x->stopped) ? CHRONIK_ESHUTDOWN : m->merge ? 0 : open_all(x, m);
    if (!rc) rc = write_more(x, m);
    if (rc == 1) return x->pause_ns;
    x->error = cnk_indexer_publish(x, x->split->number, m->file, rc);
    cnk_merge_free(m->merge);
    for (size_t i = 0; i < m->count; i++) cnk_indexer_reader_close(&m->readers[i]);
    return CHRONIK_JOB_DONE;
}

static void merged(cnk_indexer *x) {
    struct index_merge *m = x->merge;
    bool damaged = false;
    for (size_t i = 0; i < m->count; i++) damaged |= atomic_load(&m->parts[i]->damaged);
    if (damaged) cnk_counter_add(&x->damaged, 1);
    cnk_indexer_view_free(x, m->view);
    cnk_free(m);
    x->merge = NULL;
    if (!x->error) cnk_counter_add(&x->merges, 1);
    cnk_indexer_written(x);
}

bool cnk_indexer_merge(cnk_indexer *x) {
    index_view *view = x->now->view;
    struct index_merge m = {.view = view};
    const uint64_t bytes_max = x->bytes_max ? x->bytes_max / 4 : UINT64_MAX; /* the budget drops whole files */
    size_t first = 0;
    while (view && first < view->count && !choose_from(view, first, bytes_max, &m)) first++;
    if (m.count == 0) return false;
    x->merge = cnk_memdup(&m, sizeof m);
    x->split = x->merge ? cnk_calloc(1, sizeof *x->split) : NULL;
    if (!x->split) {
        cnk_free(x->merge);
        x->merge = NULL;
        return false;
    }
    view->refs++;
    x->split->number = x->next_number++;
    cnk_indexer_job(x, CHRONIK_LANE_BACKGROUND, merge_step, merged);
    return true;
}
