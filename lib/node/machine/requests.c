/* See requests.h. */
#include "node/machine/requests.h"

#include "node/machine/job.h"

static void refuse(machine_op *op, const cnk_route *route) {
    char why[CNK_FORWARD_WHY_BYTES];
    const bool unserved = op->error == CHRONIK_ELEADERUNAVAILABLE;
    cnk_machine_job_finish(cnk_machine_job_of(op), op->error,
                           unserved ? cnk_broker_forward_why(op->error, route->leader.id, why) : op->text);
}

/* ---- commands --------------------------------------------------------------------------------------------------- */

static void on_produced(machine_op *op) {
    machine_job *job = cnk_machine_job_of(op);
    const cnk_produce_part *part = &op->part.produce;
    if (op->error == 0) {
        job->offset = part->base_offset;
        job->stride = 1;
        cnk_machine_job_await(job, part->base_offset + part->batch.count);
    } else if (op->error == CHRONIK_ECONFLICT) {
        job->error = op->error;
        job->offset = part->end_offset;
        cnk_machine_job_await(job, part->end_offset);
    } else {
        refuse(op, &part->route);
    }
}

void cnk_machine_propose_start(machine_op *op) {
    machine_job *job = cnk_machine_job_of(op);
    const int rc = cnk_batch_builder_finish(&job->builder, &job->batch);
    if (rc == 0)
        cnk_machine_op_produce(op, CNK_MACHINE_COMMANDS, &job->batch, job->expected, on_produced);
    else
        cnk_machine_job_finish(job, rc, NULL);
}

/* ---- reads: Raft's ReadIndex (dissertation, section 6.4) -------------------------------------------------------- */

static void on_bounds(machine_op *op) {
    machine_job *job = cnk_machine_job_of(op);
    if (op->error != 0) {
        refuse(op, &op->part.bounds.route);
        return;
    }
    job->offset = op->part.bounds.offset;
    cnk_machine_job_await(job, job->offset);
}

void cnk_machine_read_start(machine_op *op) { cnk_machine_op_bounds(op, CNK_MACHINE_COMMANDS, on_bounds); }

/* ---- members ---------------------------------------------------------------------------------------------------- */

static void try_later(machine_op *op, machine_then *then) {
    if (cnk_machine_time_ns(op->machine, 0) < op->deadline_ns)
        cnk_machine_op_pause(op, then);
    else
        cnk_machine_job_finish(cnk_machine_job_of(op), CHRONIK_ETIMEDOUT,
                               "the replicas have not moved within timeout.ms. See 'chronikd cluster status'");
}

static void await_move(machine_op *op) {
    const cnk_meta_topic *topic = cnk_machine_topic(op->machine);
    bool moved = topic != NULL;
    for (int32_t i = 0; moved && i < CNK_MACHINE_PARTITIONS; i++)
        moved = cnk_meta_move_begin(topic, i).previous.count == 0;
    if (moved)
        cnk_machine_job_finish(cnk_machine_job_of(op), 0, NULL);
    else
        try_later(op, await_move);
}

static void on_reassigned(machine_op *op) {
    if (op->error == 0)
        await_move(op);
    else if (op->error == CHRONIK_ENOTCONTROLLER || op->error == CHRONIK_ENOTLEADER || op->error == CHRONIK_ESHUTDOWN)
        try_later(op, cnk_machine_members_start); /* the metadata gets another leader */
    else
        cnk_machine_job_finish(cnk_machine_job_of(op), op->error, op->text);
}

/* A reassignment goes by the topic's name, which a later machine may have. */
void cnk_machine_members_start(machine_op *op) {
    if (cnk_machine_topic(op->machine))
        cnk_machine_op_reassign(op, &cnk_machine_job_of(op)->nodes, on_reassigned);
    else
        try_later(op, cnk_machine_members_start);
}
