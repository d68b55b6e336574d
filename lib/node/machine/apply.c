/* See apply.h. Commands come from this node's replica. They come from the leader if there is no such replica, if it lacks the
 * offset, or if it stands still. Only the leader's answer can lead to a restore or end the machine. */
#include "node/machine/apply.h"

#include "node/machine/deliver.h"
#include "node/machine/restore.h"
#include "node/machine/state.h"

/* Follows the batches from `next` up to the first gap. Returns the offset there, or `next` if the gap comes first. A recovery's
 * batch has no records (log/leap.c). A state within that batch has lost commands, and gets EOFFSETRANGE. */
static int64_t unbroken_end(struct iovec data, int64_t next) {
    cnk_reader r = cnk_reader_of(data.iov_base, data.iov_len);
    cnk_batch batch;
    while (cnk_batch_parse(r.p, cnk_reader_left(&r), &batch) == 0 && batch.base_offset <= next) {
        const int64_t end = batch.base_offset + batch.last_offset_delta + 1;
        if (batch.count == 0 && batch.base_offset < next && next < end) return CHRONIK_EOFFSETRANGE;
        if (end > next) next = end;
        (void)cnk_read_bytes(&r, batch.len);
    }
    return next;
}

static void deliver(machine_op *op, int64_t end) {
    if (cnk_machine_deliver(op->machine, CHRONIK_EVENT_APPLY, op->data, end) == 0)
        op->data = (struct iovec){0};
    else
        cnk_machine_op_pause(op, cnk_machine_apply_next);
}

static bool has_data(const machine_op *op) { return op->error == 0 && op->data.iov_len > 0; }

static void on_leader_fetched(machine_op *op) {
    chronik_machine *m = op->machine;
    const bool outside = op->error == CHRONIK_EOFFSETRANGE;
    const int64_t end = has_data(op) ? unbroken_end(op->data, m->delivered) : m->delivered;
    if (end > m->delivered)
        deliver(op, end);
    else if (end < 0 || (outside && m->delivered >= op->part.fetch.part.log_start_offset))
        cnk_machine_fail_ahead(m);
    else if (outside || has_data(op))
        cnk_machine_restore(m);
    else
        cnk_machine_op_pause(op, cnk_machine_apply_next);
}

static bool is_awaited(chronik_machine *m) {
    pthread_mutex_lock(&m->mutex);
    const bool awaited = !cnk_list_empty(&m->waiting);
    pthread_mutex_unlock(&m->mutex);
    return awaited;
}

static void on_fetched(machine_op *op) {
    chronik_machine *m = op->machine;
    const int64_t end = has_data(op) ? unbroken_end(op->data, m->delivered) : m->delivered;
    if (end > m->delivered)
        deliver(op, end);
    else if (op->error != 0 || op->part.fetch.part.high_watermark != m->delivered || is_awaited(m))
        cnk_machine_op_fetch(op, CNK_MACHINE_COMMANDS, m->delivered, MACHINE_FROM_LEADER, on_leader_fetched);
    else
        cnk_machine_apply_next(op);
}

void cnk_machine_apply_next(machine_op *op) {
    op->machine->reading = true;
    cnk_machine_op_fetch(op, CNK_MACHINE_COMMANDS, op->machine->delivered, MACHINE_FROM_HERE, on_fetched);
}
