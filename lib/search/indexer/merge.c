/* Merges the splits that merge_policy.c chooses, so that a search opens few. Only splits that have a file here are merged.
 *
 * The new file is written as every split is (files.c), and then covers what its parts did. A crash in between leaves both; the next start
 * takes the larger. The job runs on the lane COMPUTE: it writes, and a thread of the lane IDLE could stand still with a lock of the file system.
 * It has work only after idle time has made splits. */
#include "search/indexer/merge.h"

#include "platform/base/mem.h"
#include "search/indexer/coverage.h"
#include "search/indexer/files.h"
#include "search/indexer/budget.h"
#include "search/indexer/merge_policy.h"
#include "search/indexer/indexer.h"
#include "search/indexer/work.h"

struct index_merge {
    index_work work;
    index_view *view; /* keeps the parts' files */
    merge_choice choice;
    index_reader readers[CNK_MERGE_MAX];
    cnk_merge *merge;
    chronik_file *file;
};

static int open_all(cnk_indexer *x, struct index_merge *m) {
    cnk_merge_input inputs[CNK_MERGE_MAX];
    for (size_t i = 0; i < m->choice.count; i++) {
        const int rc = cnk_indexer_reader_open(x, m->choice.parts[i], &m->readers[i]);
        if (rc) return cnk_indexer_blame(m->choice.parts[i], rc);
        inputs[i] = (cnk_merge_input){&m->readers[i].directory, cnk_indexer_read, &m->readers[i]};
    }
    const int rc = cnk_merge_new(inputs, m->choice.count, &m->merge);
    return rc ? rc : cnk_indexer_create(x, m->work.split->number, &m->file);
}

/* 1: more follows. */
static int write_more(cnk_indexer *x, struct index_merge *m) {
    cnk_text bytes;
    const int more = cnk_merge_next(m->merge, &bytes);
    const size_t failed = cnk_merge_failed(m->merge);
    if (more < 0) return failed < m->choice.count ? cnk_indexer_blame(m->choice.parts[failed], more) : more;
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
    m->work.error = cnk_indexer_publish(x, m->work.split, m->file, rc);
    cnk_merge_free(m->merge);
    for (size_t i = 0; i < m->choice.count; i++) cnk_indexer_reader_close(&m->readers[i]);
    return CHRONIK_JOB_DONE;
}

/* A part may have left the view meanwhile, and its words must not come back. */
static void apply(index_work *work) {
    struct index_merge *m = CNK_CONTAINER(work, struct index_merge, work);
    cnk_indexer *x = work->index;
    bool damaged = false, wanted = true;
    for (size_t i = 0; i < m->choice.count; i++) {
        damaged |= atomic_load(&m->choice.parts[i]->damaged);
        wanted &= cnk_indexer_same(work->part, m->choice.parts[i]) != NULL;
    }
    if (damaged) cnk_counter_add(&x->damaged, 1);
    if (cnk_indexer_work_cover(work, wanted)) cnk_counter_add(&x->merges, 1);
    x->disk.promised -= m->choice.bytes;
    cnk_indexer_view_free(x, m->view);
    cnk_free(m);
}

static merge_limits limits_of(const cnk_indexer *x, const index_part *part) {
    const cnk_meta_topic *topic = cnk_indexer_topic(x, &part->key);
    const bool has_news = cnk_indexer_now_ns(x) - part->news_ns < cnk_indexer_visit_ms() * 1000000u;
    return (merge_limits){.bytes_max = cnk_indexer_budget_file_max(x),
                          .retention_ms = topic ? topic->settings.retention_ms : -1,
                          .now_ms = cnk_indexer_wall_ms(x),
                          .quiet = !has_news && cnk_indexer_uncovered(part->view, part->records) == 0};
}

bool cnk_indexer_merge(cnk_indexer *x) {
    index_view *view = x->now->view;
    struct index_merge m = {.view = view};
    const merge_limits limits = limits_of(x, x->now);
    if (!cnk_indexer_merge_choose(x->now, &limits, &m.choice)) return false;
    struct index_merge *merge = cnk_memdup(&m, sizeof m);
    index_split *split = merge ? cnk_calloc(1, sizeof *split) : NULL;
    if (!split) {
        cnk_free(merge);
        return false;
    }
    const cnk_offsets offsets = {m.choice.parts[0]->place.offsets.from,
                                 m.choice.parts[m.choice.count - 1]->place.offsets.to};
    view->refs++;
    x->disk.promised += m.choice.bytes;
    cnk_indexer_work_begin(x, &merge->work, offsets, apply);
    merge->work.split = split;
    split->number = merge->work.number;
    cnk_indexer_work_job(&merge->work, CHRONIK_LANE_COMPUTE, merge_step, cnk_indexer_work_end);
    return true;
}
