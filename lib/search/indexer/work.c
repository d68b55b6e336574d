/* A work makes one split: it is a build, a merge or a copy. Several run at a time, also in one partition.
 *
 *     a turn begins it, and it claims its offsets ─► its jobs ─► ended ─► between two turns its split covers the offsets
 *
 * So a view changes only by its partition's turn or between turns. The view may have changed since the work began; then the split is dropped.
 * Owner: shard 0's thread. A job has its work's split and error, and of the indexer only constants and atomics. */
#include "search/indexer/work.h"

#include "search/indexer/coverage.h"
#include "search/indexer/jobs.h"

bool cnk_indexer_has_thread(const cnk_indexer *x) { return x->work_count < (x->pause_ns > 0 ? 1 : x->threads); }

void cnk_indexer_work_begin(cnk_indexer *x, index_work *work, cnk_offsets offsets, void (*apply)(index_work *work)) {
    *work = (index_work){.index = x, .part = x->now, .offsets = offsets, .number = x->next_number++, .apply = apply};
    cnk_list_push_back(&x->now->works, &work->claim);
    x->work_count++;
    cnk_indexer_part_end(x, true);
}

static void job_done(chronik_job *job) {
    index_work *work = CNK_CONTAINER(job, index_work, job);
    if (atomic_load(&work->index->stopped) && !work->error) work->error = CHRONIK_ESHUTDOWN;
    work->after(work);
}

void cnk_indexer_work_job(index_work *work, unsigned lane, int64_t (*step)(chronik_job *job),
                          void (*then)(index_work *work)) {
    const chronik_io *io = work->index->rt->io;
    cnk_indexer_pace(work->index);
    work->after = then;
    work->job = (chronik_job){.loop = cnk_indexer_loop(work->index), .step = step, .done = job_done};
    io->jobs_ops->submit(io->jobs, lane, &work->job);
}

void cnk_indexer_work_end(index_work *work) {
    cnk_list_push_back(&work->index->ended, &work->link);
    cnk_indexer_wake(work->index);
}

void cnk_indexer_works_apply(cnk_indexer *x) {
    for (cnk_list *l; (l = cnk_list_pop_front(&x->ended));) {
        index_work *work = CNK_CONTAINER(l, index_work, link);
        cnk_list_remove(&work->claim);
        x->work_count--;
        x->disk.due = true;
        work->apply(work);
    }
}

bool cnk_indexer_work_cover(index_work *work, bool wanted) {
    cnk_indexer *x = work->index;
    index_part *part = work->part;
    wanted = wanted && work->split && !work->error;
    const bool covers = wanted && cnk_indexer_cover(x, part, work->split);
    if (work->split && !covers) cnk_list_push_back(&x->dead, &work->split->link);
    x->crowded |= work->error == CHRONIK_ENOSPC;
    if (work->error || wanted != covers) { /* the next look tries again */
        cnk_list_remove(&part->link);
        part->looked = false;
    } else if (!cnk_list_linked(&part->link)) {
        cnk_list_push_back(&x->due, &part->link);
    }
    return covers;
}
