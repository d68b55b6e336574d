/* See snapshot.h.
 *
 *     ┌─► find the newest ─┬─ it is older ─► append piece by piece ─► trim commands ─► trim snapshots ─► DONE
 *     │                    └─ it is not: EEXIST ───────┼────────────────▲
 *     └─────────────────── ECONFLICT ◄─────────────────┘
 *
 * Each piece is appended by compare and append (E13), after the one before is committed. So a snapshot's pieces are
 * neighbours, and no snapshot follows a newer one.
 *
 * Hosts often snapshot at the same offset. So a host leaves an unfinished snapshot alone while that grows. */
#include "node/machine/snapshot.h"

#include "node/machine/job.h"
#include "node/runtime/state.h"
#include "platform/base/backoff.h"
#include "platform/base/crc32c.h"
#include "platform/io/system.h"

enum { PATIENCE_FIRST_MS = 1000, PATIENCE_MAX_MS = 32000, TRIM_RETRIES_MAX = 50 };

static void look(machine_op *op);
static void append(machine_op *op);
static void trim(machine_op *op);

static int64_t first_needed(const machine_writer *w) {
    return w->trimming == CNK_MACHINE_COMMANDS ? w->newest.snapshot.next : w->newest.snapshot.first;
}

/* A leader keeps the records that a replica still has to get. The snapshot counts even then, or if a trim fails: the next one
 * trims again. */
static void on_trimmed(machine_op *op) {
    chronik_machine *m = op->machine;
    machine_writer *w = &m->writer;
    if (op->error != 0)
        cnk_runtime_log(m->call->rt, CHRONIK_LOG_WARN, "topic %s keeps its old records until the next snapshot: %s",
                        m->call->topic, chronik_strerror(op->error));
    if (op->error == 0 && op->part.trim.low_watermark < first_needed(w) && w->trims_left-- > 0)
        cnk_machine_op_pause(op, trim);
    else if (++w->trimming < CNK_MACHINE_PARTITIONS)
        trim(op);
    else
        cnk_machine_job_finish(w->job, w->outcome, "the stored snapshot is at least as new");
}

static void trim(machine_op *op) {
    const machine_writer *w = &op->machine->writer;
    cnk_machine_op_trim(op, w->trimming, first_needed(w), on_trimmed);
}

static void trim_both(machine_op *op, int outcome) {
    machine_writer *w = &op->machine->writer;
    w->outcome = outcome;
    w->job->offset = w->newest.snapshot.next;
    w->trimming = CNK_MACHINE_COMMANDS;
    w->trims_left = TRIM_RETRIES_MAX;
    trim(op);
}

static void on_appended(machine_op *op) {
    machine_writer *w = &op->machine->writer;
    if (op->error == CHRONIK_ECONFLICT) {
        /* With a fixed patience, two slow hosts would interrupt each other for ever. */
        w->patience_ms = (int32_t)cnk_backoff((uint64_t)w->patience_ms, 1, PATIENCE_MAX_MS);
        look(op);
    } else if (op->error != 0) {
        cnk_machine_job_finish(w->job, op->error, op->text);
    } else if (w->written.size < w->job->state_len) {
        append(op);
    } else {
        w->newest.snapshot = w->written;
        trim_both(op, 0);
    }
}

/* Puts the next piece into the job's batch. With the mutex. */
static int encode(machine_writer *w) {
    machine_job *job = w->job;
    const size_t left = job->state_len - w->written.size;
    machine_piece piece = {.data = job->state + w->written.size,
                           .len = left < cnk_machine_piece_bytes ? left : cnk_machine_piece_bytes};
    w->written.crc = cnk_crc32c(w->written.crc, piece.data, piece.len);
    w->written.size += (uint32_t)piece.len;
    w->written.end++;
    piece.newest = piece.len == left ? w->written : w->newest.snapshot;
    job->batch.len = 0;
    return cnk_machine_piece_write(&piece, cnk_wall_ms(), &job->batch);
}

static void append(machine_op *op) {
    chronik_machine *m = op->machine;
    machine_writer *w = &m->writer;
    const int64_t expected = w->written.end;
    pthread_mutex_lock(&m->mutex);
    const int rc = m->freed ? CHRONIK_ECANCELED : encode(w);
    pthread_mutex_unlock(&m->mutex);
    if (rc == 0)
        cnk_machine_op_produce(op, CNK_MACHINE_SNAPSHOTS, &w->job->batch, expected, on_appended);
    else
        cnk_machine_job_finish(w->job, rc, NULL);
}

static bool yield_to_rival(chronik_machine *m) {
    machine_writer *w = &m->writer;
    if (w->newest.end == w->newest.snapshot.end) return false;
    if (w->newest.end != w->rival_end) w->take_over_ns = cnk_machine_time_ns(m, w->patience_ms);
    w->rival_end = w->newest.end;
    return cnk_machine_time_ns(m, 0) < w->take_over_ns;
}

/* Each look reads a whole piece, so they are rare. */
static void await_rival(machine_op *op) {
    if (cnk_machine_time_ns(op->machine, 0) < op->machine->writer.look_ns)
        cnk_machine_op_pause(op, await_rival);
    else
        look(op);
}

static void on_found(machine_op *op) {
    machine_writer *w = &op->machine->writer;
    w->written = (machine_snapshot){.next = w->job->next, .first = w->newest.end, .end = w->newest.end};
    w->look_ns = cnk_machine_time_ns(op->machine, MACHINE_TICK_MS);
    if (op->error != 0)
        cnk_machine_job_finish(w->job, op->error, op->text);
    else if (w->newest.snapshot.next >= w->job->next)
        trim_both(op, CHRONIK_EEXIST); /* its writer may have died before the trims */
    else if (yield_to_rival(op->machine))
        await_rival(op);
    else
        append(op);
}

static void look(machine_op *op) { cnk_machine_newest_find(&op->machine->writer.newest, on_found); }

void cnk_machine_snapshot_start(machine_op *op) {
    machine_writer *w = &op->machine->writer;
    w->job = cnk_machine_job_of(op);
    w->patience_ms = PATIENCE_FIRST_MS;
    look(op);
}
