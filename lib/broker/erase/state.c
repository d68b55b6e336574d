/* What the steps of an erasure share: the list of remains, their progress, jobs and tours. */
#include "broker/erase/state.h"

#include <stdarg.h>
#include <stdio.h>

#define TICK_NS UINT64_C(50000000)

void cnk_erase_tick_soon(cnk_eraser *e) {
    const chronik_loop *loop = cnk_erase_shard(e)->loop;
    loop->ops->timer_set(loop->self, e->timer, loop->ops->now_ns(loop->self) + TICK_NS);
}

void cnk_erase_begin(cnk_eraser *e, uint64_t id, const cnk_erase_keys *keys) {
    e->id = id;
    e->keys = *keys;
    e->begins = true;
    cnk_erase_tick_soon(e);
}

void cnk_erase_remain_write(cnk_writer *w, int32_t node, const char *kind, const char *detail) {
    cnk_write_le32(w, (uint32_t)node);
    cnk_write_text(w, cnk_text_of(kind));
    cnk_write_text(w, cnk_text_of(detail));
}

void cnk_erase_remain(cnk_eraser *e, int32_t node, const char *kind, const char *format, ...) {
    char detail[ERASE_TEXT_BYTES];
    va_list args;
    erase_run *r = &e->run;
    va_start(args, format);
    vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    if (r->remains.len > 0 && memmem(r->remains.data, r->remains.len, detail, strlen(detail)) &&
        node == ERASE_ALL_NODES)
        return; /* another partition of the topic has said it */
    if (r->remain_count++ < ERASE_REMAINS_MAX)
        cnk_erase_remain_write(&r->remains, node, kind, detail);
    else
        r->unlisted++;
}

void cnk_erase_warn(cnk_eraser *e, const char *detail) {
    erase_run *r = &e->run;
    if (r->warning_count == ERASE_REMAINS_MAX) detail = "Further warnings are left out.";
    if (r->warning_count++ <= ERASE_REMAINS_MAX)
        cnk_erase_remain_write(&r->warnings, ERASE_ALL_NODES, ERASE_WARNING, detail);
}

uint64_t cnk_erase_wait(cnk_eraser *e, uint64_t left, const char *format, ...) {
    erase_run *r = &e->run;
    const uint64_t now_ns = cnk_shard_now_ns(cnk_erase_shard(e));
    va_list args;
    va_start(args, format);
    vsnprintf(r->waits_for, sizeof r->waits_for, format, args);
    va_end(args);
    if (left != r->left || r->progress_ns == 0) r->progress_ns = now_ns;
    r->left = left;
    return (now_ns - r->progress_ns) / 1000000;
}

const char *cnk_erase_job_failure(const cnk_eraser *e) {
    return e->run.error.text[0] ? e->run.error.text : chronik_strerror(e->run.code);
}

static void job_done(chronik_job *job) {
    cnk_eraser *e = CNK_CONTAINER(job, cnk_eraser, job);
    e->busy = false;
    atomic_fetch_sub(e->of.calls_open, 1);
}

bool cnk_erase_job(cnk_eraser *e, unsigned lane, int64_t (*step)(chronik_job *job), unsigned stage) {
    const chronik_io *io = e->broker->io;
    e->busy = true;
    e->run.stage = stage;
    e->run.code = 0;
    e->run.error = (chronik_error)CHRONIK_ERROR_INIT;
    e->job = (chronik_job){.loop = cnk_erase_shard(e)->loop, .step = step, .done = job_done};
    atomic_fetch_add(e->of.calls_open, 1); /* a stop waits for it */
    io->jobs_ops->submit(io->jobs, lane, &e->job);
    return false;
}

static void tour_done(cnk_tour *tour) { CNK_CONTAINER(tour, cnk_eraser, tour)->busy = false; }

bool cnk_erase_tour(cnk_eraser *e, void (*visit)(cnk_tour *tour, cnk_shard *shard), unsigned stage) {
    e->busy = true;
    e->run.stage = stage;
    e->run.replicas.unsettled = 0;
    e->tour = (cnk_tour){.visit = visit, .done = tour_done};
    cnk_shard_tour(cnk_erase_shard(e), &e->tour, 0, e->broker->shard_count);
    return false;
}
