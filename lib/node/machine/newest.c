/* See newest.h. It asks the leader for the partition's end, and reads the last record's key (piece.h). */
#include "node/machine/newest.h"

static void ask(machine_op *op);

static void on_last_piece(machine_op *op) {
    machine_newest *newest = CNK_CONTAINER(op, machine_newest, op);
    cnk_reader batches = cnk_reader_of(op->data.iov_base, op->error ? 0 : op->data.iov_len);
    machine_piece piece = {0};
    if (op->error == CHRONIK_EOFFSETRANGE || (op->error == 0 && op->data.iov_len == 0)) {
        cnk_machine_op_pause(op, ask); /* a newer snapshot has trimmed it, or the leader is new */
        return;
    }
    if (op->error == 0) op->error = cnk_machine_piece_read(&batches, &piece);
    newest->snapshot = piece.newest;
    newest->found(op);
}

static void on_bounds(machine_op *op) {
    machine_newest *newest = CNK_CONTAINER(op, machine_newest, op);
    newest->snapshot = (machine_snapshot){0};
    newest->end = op->part.bounds.offset;
    if (op->error != 0 || newest->end == op->part.bounds.start)
        newest->found(op);
    else
        cnk_machine_op_fetch(op, CNK_MACHINE_SNAPSHOTS, newest->end - 1, MACHINE_FROM_LEADER, on_last_piece);
}

static void ask(machine_op *op) { cnk_machine_op_bounds(op, CNK_MACHINE_SNAPSHOTS, on_bounds); }

void cnk_machine_newest_find(machine_newest *newest, machine_then *found) {
    newest->found = found;
    ask(&newest->op);
}
