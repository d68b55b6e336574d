/* A spool that fits into one run stays in memory. If a larger one finds no room on the disk, half of its windows try again. */
#include "sql/view/pass.h"

#include "sql/executor/scratch.h"
#include "sql/view/round.h"

enum { RUN_BYTES = 8 << 20, MIN_SAVED_OFFSETS = 10000 };

static int write_file(void *runner, uint64_t at, const void *p, size_t len, chronik_error *err) {
    view_runner *r = runner;
    return cnk_executor_kept_write(&r->task.execution, &r->pass.file, at, p, len, err);
}

static int read_file(void *runner, uint64_t at, void *p, size_t len, chronik_error *err) {
    view_runner *r = runner;
    return cnk_executor_scratch_read(r->task.execution.run, r->pass.file, at, p, len, err);
}

/* It blocks if there is a file. */
static void drop_spool(view_runner *r) {
    view_pass *p = &r->pass;
    if (p->file) cnk_executor_kept_close(r->views->executor, p->file);
    cnk_view_spool_free(&p->spool);
    p->file = NULL;
    p->filling = p->ready = false;
    p->end_ms = -VIEW_NEVER;
}

void cnk_view_pass_init(view_runner *r) {
    const int64_t run_bytes = cnk_view_min(RUN_BYTES, (int64_t)(r->task.rt->budget.sql.limit / 4));
    cnk_view_spool_init(&r->pass.spool, (view_spool_file){write_file, read_file, r}, (size_t)run_bytes);
}

bool cnk_view_pass_plan(view_runner *r) {
    view_pass *p = &r->pass;
    if (r->state.rules.kind != VIEW_WINDOWS || cnk_view_round_next_end(&r->state) <= p->end_ms) return false;
    drop_spool(r);
    p->windows = p->windows_max;
    p->filling = cnk_view_round_share(&r->state, MIN_SAVED_OFFSETS, &p->windows, &p->end_ms);
    return p->filling;
}

view_input *cnk_view_pass_unread(const view_runner *r) {
    for (view_input *in = r->state.inputs; in < r->state.inputs + r->state.input_count; in++)
        if (in->unspooled.from < in->unspooled.to) return in;
    return NULL;
}

int cnk_view_pass_add(view_runner *r, const cnk_record *record, int64_t ms) {
    const view_state *s = &r->state;
    if (ms >= r->pass.end_ms || (ms < s->closed_ms && ms < cnk_view_start_of(&s->rules, s->closed_ms + 1))) return 0;
    return cnk_view_spool_add(&r->pass.spool, cnk_sql_grid_floor(cnk_view_grid(&s->rules), ms), r->reading, record);
}

static int seal(cnk_execution *x, chronik_error *err) {
    view_runner *r = CNK_CONTAINER(x, view_runner, task.execution);
    view_pass *p = &r->pass;
    (void)err;
    const int rc = cnk_view_spool_seal(&p->spool);
    p->filling = cnk_view_pass_unread(r) != NULL;
    p->ready = !p->filling;
    if (rc != 0 || p->ready || cnk_view_spool_flush(&p->spool, &(chronik_error)CHRONIK_ERROR_INIT) == 0) return rc;
    p->windows_max = p->windows / 2;
    drop_spool(r);
    return 0;
}

void cnk_view_pass_seal(view_runner *r, view_step *next) {
    r->task.execution = (cnk_execution){.caller = &r->owner, .for_view = true, .work = seal};
    cnk_view_task_execute(&r->task, r->views->executor, next);
}

static int drop_in_job(view_task *t) {
    drop_spool(cnk_view_runner_of(t));
    return 0;
}

bool cnk_view_pass_end(view_runner *r, view_step *next) {
    r->pass.windows_max = SIZE_MAX;
    if (r->pass.file) {
        cnk_view_task_compute(&r->task, drop_in_job, next);
        return true;
    }
    drop_spool(r);
    return false;
}
