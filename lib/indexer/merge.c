/* Merges neighbouring splits of like size, so that a search opens few. Only splits that have a file here are merged.
 *
 * The new file is written as every split is (files.c), and then covers what its parts did. A crash in between leaves both; the next start
 * takes the larger. The job runs on the lane COMPUTE: it writes, and a thread of the lane IDLE could stand still with a lock of the file system.
 * It has work only after idle time has made splits. */
#include "indexer/merge.h"

#include "base/mem.h"
#include "indexer/coverage.h"
#include "indexer/files.h"
#include "indexer/gaps.h"
#include "indexer/indexer.h"
#include "indexer/work.h"

enum {
    MERGE_LEAST = 8,
    TAILS_BYTES_MAX = 2 << 20, /* of the parts' directories, which bounds the number of runs, too */
    RECORD_BYTES_LEAST = 16
};

struct index_merge {
    index_work work;
    index_view *view; /* keeps the parts' files */
    size_t count;
    index_split *parts[CNK_MERGE_MAX];
    index_reader readers[CNK_MERGE_MAX];
    cnk_merge *merge;
    chronik_file *file;
};

static uint64_t records_max(const index_split *s) {
    const uint64_t offsets = (uint64_t)(s->place.offsets.to - s->place.offsets.from);
    return offsets < s->place.text / RECORD_BYTES_LEAST ? offsets : s->place.text / RECORD_BYTES_LEAST;
}

/* The parts from view->at[first] on. The largest is a third of them at most, so no byte is merged often. False: there are too few. */
static bool choose_from(const index_part *part, size_t first, uint64_t bytes_max, struct index_merge *m) {
    const index_view *view = part->view;
    uint64_t sum = 0, bytes = 0, tails = 0, records = 0, largest = 0;
    size_t count = 0;
    m->count = 0;
    for (size_t i = first; i < view->count && count < CNK_MERGE_MAX; i++) {
        index_split *s = view->at[i];
        const bool follows = i == first || view->at[i - 1]->place.offsets.to == s->place.offsets.from;
        if ((!follows && !INDEX_BUG(OVER_GAP)) || s->scanned || s->outdated || atomic_load(&s->damaged)) break;
        if (cnk_indexer_is_claimed(part, s->place.offsets)) break;
        if (s->bytes == 0) continue; /* no records */
        bytes += s->bytes;
        tails += s->tail;
        records += records_max(s);
        if (tails > TAILS_BYTES_MAX || records > CNK_SPLIT_DOCUMENTS_MAX) break;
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
    return rc ? rc : cnk_indexer_create(x, m->work.split->number, &m->file);
}

/* 1: more follows. */
static int write_more(cnk_indexer *x, struct index_merge *m) {
    cnk_text bytes;
    const int more = cnk_merge_next(m->merge, &bytes);
    const size_t failed = cnk_merge_failed(m->merge);
    if (more < 0) return failed < m->count ? cnk_indexer_blame(m->parts[failed], more) : more;
    const int rc = cnk_indexer_append(x, m->file, m->work.split, bytes, !more);
    m->work.split->place = *cnk_merge_place(m->merge);
    return rc ? rc : more;
}

static int64_t merge_step(chronik_job *job) {
    struct index_merge *m = CNK_CONTAINER(job, struct index_merge, work.job);
    cnk_indexer *x = m->work.index;
    int rc = atomic_load(&x->stopped) ? CHRONIK_ESHUTDOWN : m->merge ? 0 : open_all(x, m);
    if (!rc) rc = write_more(x, m);
    if (rc == 1) return x->pause_ns;
    m->work.error = cnk_indexer_publish(x, m->work.split->number, m->file, rc);
    m->work.split->local = !m->work.error;
    cnk_merge_free(m->merge);
    for (size_t i = 0; i < m->count; i++) cnk_indexer_reader_close(&m->readers[i]);
    return CHRONIK_JOB_DONE;
}

/* A part may have left the view meanwhile, and its words must not come back. */
static void apply(index_work *work) {
    struct index_merge *m = CNK_CONTAINER(work, struct index_merge, work);
    cnk_indexer *x = work->index;
    bool damaged = false, wanted = true;
    for (size_t i = 0; i < m->count; i++) {
        damaged |= atomic_load(&m->parts[i]->damaged);
        wanted &= cnk_indexer_same(work->part, m->parts[i]) != NULL;
    }
    if (damaged) cnk_counter_add(&x->damaged, 1);
    if (cnk_indexer_work_cover(work, wanted)) cnk_counter_add(&x->merges, 1);
    cnk_indexer_view_free(x, m->view);
    cnk_free(m);
}

bool cnk_indexer_merge(cnk_indexer *x) {
    index_view *view = x->now->view;
    struct index_merge m = {.view = view};
    const uint64_t bytes_max = x->bytes_max ? x->bytes_max / 4 : UINT64_MAX; /* the budget drops whole files */
    size_t first = 0;
    while (view && first < view->count && !choose_from(x->now, first, bytes_max, &m)) first++;
    if (m.count == 0) return false;
    struct index_merge *merge = cnk_memdup(&m, sizeof m);
    index_split *split = merge ? cnk_calloc(1, sizeof *split) : NULL;
    if (!split) {
        cnk_free(merge);
        return false;
    }
    const cnk_offsets offsets = {m.parts[0]->place.offsets.from, m.parts[m.count - 1]->place.offsets.to};
    view->refs++;
    cnk_indexer_work_begin(x, &merge->work, offsets, apply);
    merge->work.split = split;
    split->number = merge->work.number;
    cnk_indexer_work_job(&merge->work, CHRONIK_LANE_COMPUTE, merge_step, cnk_indexer_work_end);
    return true;
}
