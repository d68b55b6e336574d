/* See restore.h. A snapshot is committed before its commands are trimmed, so the newest one covers every trimmed command.
 * If a newer snapshot trims the pieces that are being read, the restore begins again. */
#include "node/machine/restore.h"

#include "node/machine/deliver.h"
#include "node/machine/state.h"
#include "platform/base/crc32c.h"

static void read_on(machine_op *op);

static void begin_again(machine_op *op) { cnk_machine_restore(op->machine); }

static void fail(chronik_machine *m, int error) {
    cnk_machine_fail(
        m, error,
        error == CHRONIK_EUNSUPPORTED
            ? "a later release wrote its snapshot. Upgrade this program"
            : "a command is lost, and no intact snapshot covers it. Store a snapshot from a host that has the state");
}

static int take_pieces(machine_restore *r, struct iovec data) {
    cnk_reader batches = cnk_reader_of(data.iov_base, data.iov_len);
    for (; r->offset < r->newest.snapshot.end && cnk_reader_left(&batches) > 0; r->offset++) {
        machine_piece piece;
        const int rc = cnk_machine_piece_read(&batches, &piece);
        if (rc != 0) return rc;
        if (piece.offset != r->offset || piece.len > r->newest.snapshot.size - r->len) return CHRONIK_ECORRUPT;
        r->crc = cnk_crc32c_copy(r->crc, r->state + r->len, piece.data, piece.len);
        r->len += (uint32_t)piece.len;
    }
    return 0;
}

static void on_pieces(machine_op *op) {
    if (op->error != 0 || op->data.iov_len == 0) {
        cnk_machine_op_pause(op, op->error == CHRONIK_EOFFSETRANGE ? begin_again : read_on);
        return;
    }
    const int rc = take_pieces(&op->machine->restore, op->data);
    if (rc == 0)
        read_on(op);
    else
        fail(op->machine, rc);
}

static void read_on(machine_op *op) {
    chronik_machine *m = op->machine;
    machine_restore *r = &m->restore;
    const machine_snapshot *s = &r->newest.snapshot;
    if (r->offset < s->end)
        cnk_machine_op_fetch(op, CNK_MACHINE_SNAPSHOTS, r->offset, MACHINE_FROM_LEADER, on_pieces);
    else if (r->len != s->size || r->crc != s->crc)
        fail(m, CHRONIK_ECORRUPT);
    else if (cnk_machine_deliver(m, CHRONIK_EVENT_RESTORE, (struct iovec){r->state, r->len}, s->next) == 0)
        r->state = NULL;
    else
        cnk_machine_op_pause(op, read_on);
}

static void on_found(machine_op *op) {
    chronik_machine *m = op->machine;
    machine_restore *r = &m->restore;
    const machine_snapshot *s = &r->newest.snapshot;
    const int error = op->error == 0 && s->next <= m->delivered ? CHRONIK_ECORRUPT : op->error;
    r->offset = s->first;
    r->len = r->crc = 0;
    if (error == CHRONIK_ECORRUPT || error == CHRONIK_EUNSUPPORTED)
        fail(m, error);
    else if (error != 0 || !(r->state = cnk_malloc((size_t)s->size + 1)))
        cnk_machine_op_pause(op, begin_again);
    else
        read_on(op);
}

void cnk_machine_restore(chronik_machine *m) {
    cnk_free(m->restore.state);
    m->restore.state = NULL;
    cnk_machine_newest_find(&m->restore.newest, on_found);
}
