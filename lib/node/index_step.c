/* How the work of the index goes on: step by step, after a job, and at the end of a partition's turn. Owner: shard 0's thread. */
#include "node/index.h"

const cnk_context cnk_index_context = {
    .principal = {"User:ANONYMOUS", 14}, .listener = {"INDEX", 5}, .client_id = {"", 0}};

void cnk_index_then(node_index *x, void (*step)(node_index *x)) {
    x->then = step;
    if (x->going) return;
    x->going = true;
    while (x->then) {
        void (*now)(node_index *) = x->then;
        x->then = NULL;
        now(x);
    }
    x->going = false;
}

static void job_done(chronik_job *job) {
    node_index *x = CNK_CONTAINER(job, node_index, job);
    cnk_index_then(x, x->after);
}

void cnk_index_job(node_index *x, unsigned lane, int64_t (*step)(chronik_job *job), void (*then)(node_index *x)) {
    x->after = then;
    x->job = (chronik_job){.loop = cnk_index_loop(x), .step = step, .done = job_done};
    x->node->io->jobs_ops->submit(x->node->io->jobs, lane, &x->job);
}

void cnk_index_go_on(node_index *x) { cnk_index_then(x, x->turn); }

void cnk_index_part_end(node_index *x, bool again) {
    if (again) cnk_list_push_back(&x->due, &x->now->link);
    cnk_index_then(x, x->turn_over);
}

void cnk_index_part_failed(node_index *x) {
    if (x->now->leads) x->now->looked = false;
    cnk_index_part_end(x, false);
}

void cnk_index_written(node_index *x) {
    index_split *split = x->split;
    x->split = NULL;
    x->crowded |= x->error == CHRONIK_ENOSPC;
    split->local = !x->error;
    if (!x->error && cnk_index_cover(x, x->now, split)) {
        cnk_index_part_end(x, true);
        return;
    }
    cnk_list_push_back(&x->dead, &split->link);
    cnk_index_part_failed(x);
}
