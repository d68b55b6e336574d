/* Moves blocks of rows from the query thread to a door. Owner: shard 0's thread.
 *
 * One block waits in memory, and later ones wait in a scratch file, each behind its length in 8 bytes. The query thread
 * appends to the file, and a job reads it. When the door has taken everything, the file is used again from its start. */
#include "sql/executor/stream.h"

#include "broker/core/broker.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "sql/executor/run.h"
#include "sql/executor/scratch.h"

enum {
    FILES_MAX = 64, /* of all streams, since the log needs descriptors too */
    FILE_SHARE = 8  /* a stream's file has at most this part of sql.scratch.bytes */
};

#define HOLD_NS UINT64_C(5000000000)
enum { HOLD_BYTES = 64 << 20 };

typedef struct executor_spool {
    cnk_executor *executor;
    cnk_executor_stream *stream;
    cnk_holder holder;
    cnk_list link;
    chronik_timer *timer;
    cnk_writer block;           /* the next one for the door; empty: none. It is the job's while that runs */
    cnk_writer sources;         /* for an execution without its own */
    void *file;                 /* the query thread opens it */
    uint64_t read_at, write_at; /* the file's unread blocks lie between them */
    struct block_offer *parked; /* the query thread waits until the door has taken everything */
    bool is_wanted, counts_file;
    bool is_held; /* the first block waits, by `holds_back` */
    int error;    /* the first one */
    chronik_error err;
    struct {
        chronik_job job;
        bool is_open;
        uint64_t at, end;
        int error;
        chronik_error err;
    } disk;
} executor_spool;

typedef struct block_offer {
    executor_call call;
    executor_spool *spool;
    cnk_writer *rows; /* empty once shard 0 has taken the block */
    bool may_write, was_parked;
    uint64_t at; /* answered: the block's place in the file */
} block_offer;

static void advance(executor_spool *s);

static void wake(const executor_spool *s, uint64_t ns) {
    const chronik_loop *loop = cnk_executor_loop(s->executor);
    loop->ops->timer_set(loop->self, s->timer, loop->ops->now_ns(loop->self) + ns);
}

/* Ends the wait of the first block. */
static void release(const executor_spool *s) {
    if (s->is_held) wake(s, 0);
}

static void fail(executor_spool *s, int error, const chronik_error *why) {
    if (s->error) return;
    s->error = error;
    s->err = *why;
    cnk_executor_cancel(&s->stream->x);
}

static void note_progress(const executor_spool *s) {
    if (s->stream->x.run) s->stream->x.run->timed_since_ns = cnk_executor_now_ns(s->executor);
}

static bool is_empty(const executor_spool *s) {
    return !s->disk.is_open && s->block.len == 0 && s->read_at == s->write_at;
}

/* ---- the file's jobs ------------------------------------------------------------------------------------------------ */

static int read_block(executor_spool *s, chronik_error *err) {
    uint64_t len;
    const uint64_t at = s->disk.at + sizeof len;
    int rc = cnk_executor_kept_read(s->executor, s->file, s->disk.at, &len, sizeof len, err);
    if (rc) return rc;
    if (len == 0 || len > s->disk.end - at) return cnk_error(err, CHRONIK_EIO, 0, "a scratch file is damaged");
    if (cnk_writer_reserve(&s->block, (size_t)len)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    rc = cnk_executor_kept_read(s->executor, s->file, at, s->block.data, (size_t)len, err);
    s->block.len = (size_t)len;
    s->disk.at = at + len;
    return rc;
}

static int64_t read_step(chronik_job *job) {
    executor_spool *s = CNK_CONTAINER(job, executor_spool, disk.job);
    s->disk.error = read_block(s, &s->disk.err);
    return CHRONIK_JOB_DONE;
}

static int64_t delete_step(chronik_job *job) {
    executor_spool *s = CNK_CONTAINER(job, executor_spool, disk.job);
    cnk_executor_kept_close(s->executor, s->file);
    s->file = NULL;
    return CHRONIK_JOB_DONE;
}

static void job_done(chronik_job *job) {
    executor_spool *s = CNK_CONTAINER(job, executor_spool, disk.job);
    s->disk.is_open = false;
    s->read_at = s->disk.at;
    if (s->disk.error) fail(s, s->disk.error, &s->disk.err);
    advance(s);
}

static void job_begin(executor_spool *s, int64_t (*step)(chronik_job *job)) {
    const chronik_io *io = s->executor->rt->io;
    s->disk.is_open = true;
    s->disk.at = s->read_at;
    s->disk.end = s->write_at;
    s->disk.job = (chronik_job){.loop = cnk_executor_loop(s->executor), .step = step, .done = job_done};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &s->disk.job);
}

/* ---- offers, on shard 0's thread ------------------------------------------------------------------------------------ */

static void offer_accept(block_offer *offer) {
    executor_spool *s = offer->spool;
    const cnk_writer emptied = s->block;
    s->block = *offer->rows;
    *offer->rows = emptied;
    s->read_at = s->write_at = 0;
    s->parked = NULL;
    cnk_executor_call_done(&offer->call);
}

static bool may_open_file(const executor_spool *s) {
    size_t own = 0;
    CNK_LIST_EACH (l, &s->executor->streams) {
        const executor_spool *other = CNK_CONTAINER(l, executor_spool, link);
        own += other->counts_file && other->holder == s->holder;
    }
    return cnk_holder_may_take(s->holder, own, s->executor->stream_files, 1, FILES_MAX);
}

static bool file_has_room(const executor_spool *s, size_t len) {
    const cnk_executor *e = s->executor;
    return (s->counts_file || may_open_file(s)) && s->write_at + len <= e->scratch_max / FILE_SHARE;
}

static void offer_begin(executor_call *call) {
    block_offer *offer = CNK_CONTAINER(call, block_offer, call);
    executor_spool *s = offer->spool;
    note_progress(s);
    if (is_empty(s)) {
        if (s->is_held && !s->error) wake(s, HOLD_NS);
        offer_accept(offer);
        advance(s);
    } else if (offer->may_write && file_has_room(s, offer->rows->len)) {
        s->executor->stream_files += !s->counts_file;
        s->counts_file = true;
        offer->at = s->write_at;
        cnk_executor_call_done(call);
    } else {
        offer->was_parked = true;
        s->parked = offer;
        release(s);
    }
}

static void offer_cancel(executor_call *call) {
    CNK_CONTAINER(call, block_offer, call)->spool->parked = NULL;
    cnk_executor_call_done(call);
}

static void offer_written(executor_call *call) {
    block_offer *offer = CNK_CONTAINER(call, block_offer, call);
    offer->spool->write_at = offer->at + sizeof(uint64_t) + offer->rows->len;
    offer->rows->len = 0;
    if (offer->spool->write_at >= HOLD_BYTES) release(offer->spool);
    cnk_executor_call_done(call);
    advance(offer->spool);
}

/* ---- the query thread ----------------------------------------------------------------------------------------------- */

static int offer_send(executor_run *run, block_offer *offer, void (*begin)(executor_call *call), chronik_error *err) {
    cnk_executor_call_send(run, &offer->call, begin, offer_cancel);
    const int rc = cnk_executor_call_wait(&offer->call, err);
    run->deadline_ns = cnk_executor_now_ns(run->executor) + (uint64_t)run->x->timeout_ms * 1000000;
    if (rc != CHRONIK_ETIMEDOUT || !offer->was_parked) return rc;
    return cnk_error(err, rc, 0, "the client has taken no rows for %g s: read faster, or raise the timeout",
                     (double)run->x->timeout_ms / 1000);
}

static bool write_block(cnk_execution *x, const block_offer *offer) {
    chronik_error ignored = CHRONIK_ERROR_INIT;
    const uint64_t len = offer->rows->len;
    void **file = &offer->spool->file;
    return cnk_executor_kept_write(x, file, offer->at, &len, sizeof len, &ignored) == 0 &&
           cnk_executor_kept_write(x, file, offer->at + sizeof len, offer->rows->data, (size_t)len, &ignored) == 0;
}

/* A write that fails, as on a full disk, fails no stream. The block is offered again, and waits for the door. */
int cnk_executor_stream_pass(cnk_executor_stream *stream, cnk_writer *rows, chronik_error *err) {
    if (rows->error) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (rows->len < CNK_EXECUTOR_BLOCK_BYTES) return 0;
    block_offer offer = {.spool = stream->spool, .rows = rows, .may_write = true};
    const int rc = offer_send(stream->x.run, &offer, offer_begin, err);
    if (rc || rows->len == 0) return rc;
    offer.may_write = false;
    return offer_send(stream->x.run, &offer, write_block(&stream->x, &offer) ? offer_written : offer_begin, err);
}

/* ---- the door ------------------------------------------------------------------------------------------------------- */

static void spool_free(executor_spool *s) {
    const chronik_loop *loop = cnk_executor_loop(s->executor);
    s->stream->spool = NULL;
    loop->ops->timer_free(loop->self, s->timer);
    cnk_writer_free(&s->block);
    if (s->stream->x.sources == &s->sources) s->stream->x.sources = NULL;
    cnk_writer_free(&s->sources);
    cnk_free(s);
}

static void finish(executor_spool *s) {
    cnk_executor *e = s->executor;
    cnk_executor_stream *stream = s->stream;
    CNK_ASSERT(!s->parked && !s->file);
    stream->x.error = s->error;
    stream->x.err = s->err;
    cnk_list_remove(&s->link);
    e->stream_count--;
    e->stream_files -= s->counts_file;
    spool_free(s);
    stream->done(stream);
    atomic_fetch_sub(&e->rt->calls_open, 1);
}

static void give_block(executor_spool *s) {
    s->is_wanted = false;
    note_progress(s);
    s->stream->take(s->stream, (cnk_text){(const char *)s->block.data, s->block.len});
    s->block.len = 0;
}

static void check_sources(executor_spool *s) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_executor_check_sources(&s->stream->x, &why);
    if (rc) fail(s, rc, &why);
}

static void advance(executor_spool *s) {
    if (s->disk.is_open) return;
    if (!s->error && s->is_wanted) check_sources(s);
    if (!s->error && s->is_wanted && s->block.len > 0) give_block(s);
    if (s->parked && is_empty(s)) offer_accept(s->parked);
    const bool has_unread = !s->error && s->read_at < s->write_at;
    if (has_unread && s->block.len == 0) job_begin(s, read_step);
    if (has_unread || !s->stream->is_executed) return;
    if (s->file)
        job_begin(s, delete_step);
    else if (s->error || (s->is_wanted && s->block.len == 0))
        finish(s);
}

static void on_wake(void *arg) {
    executor_spool *s = arg;
    s->is_wanted = true;
    s->is_held = false;
    advance(s);
}

static void executed(cnk_execution *x) {
    executor_spool *s = CNK_CONTAINER(x, cnk_executor_stream, x)->spool;
    s->stream->is_executed = true;
    release(s);
    if (x->error) fail(s, x->error, &x->err);
    advance(s);
}

int cnk_executor_stream_begin(cnk_executor *e, cnk_executor_stream *stream) {
    const chronik_loop *loop = cnk_executor_loop(e);
    executor_spool *s = cnk_calloc(1, sizeof *s);
    if (!s || loop->ops->timer_new(loop->self, on_wake, s, &s->timer)) {
        cnk_free(s);
        return stream->x.error = cnk_error(&stream->x.err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    s->executor = e;
    s->stream = stream;
    s->holder = cnk_holder_of(&stream->x.caller->context);
    s->err = s->disk.err = (chronik_error)CHRONIK_ERROR_INIT;
    s->is_held = stream->holds_back;
    s->is_wanted = !s->is_held;
    stream->is_executed = false;
    cnk_list_init(&s->link);
    cnk_writer_growing(&s->block, 0);
    cnk_writer_growing(&s->sources, 0);
    if (!stream->x.sources) stream->x.sources = &s->sources;
    stream->spool = s;
    stream->x.done = executed;
    const int rc = cnk_executor_begin(e, &stream->x);
    if (rc) {
        spool_free(s);
        return rc;
    }
    cnk_list_push_back(&e->streams, &s->link);
    e->stream_count++;
    atomic_fetch_add(&e->rt->calls_open, 1);
    return 0;
}

void cnk_executor_stream_more(cnk_executor_stream *stream, uint64_t pause_ns) {
    if (stream->spool && !stream->spool->error) wake(stream->spool, pause_ns);
}

void cnk_executor_stream_cancel(cnk_executor_stream *stream) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!stream->spool) return;
    fail(stream->spool, cnk_error(&why, CHRONIK_ECANCELED, 0, "the statement was canceled"), &why);
    wake(stream->spool, 0);
}

void cnk_executor_streams_cancel(cnk_executor *e) {
    CNK_LIST_EACH (l, &e->streams) cnk_executor_stream_cancel(CNK_CONTAINER(l, executor_spool, link)->stream);
}
