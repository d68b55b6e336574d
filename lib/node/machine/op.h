/* The broker's operations on a machine's topic, in one form. Each ends by calling `then` in a later turn of the machine,
 * also if it could not begin. Once the machine has failed, `then` is not called. For the machine's shard. */
#ifndef CNK_MACHINE_OP_H
#define CNK_MACHINE_OP_H

#include <chronik/machine.h>

#include "broker/core/broker.h"
#include "broker/service/task.h"
#include "replication/meta/machine_topic.h"

typedef struct machine_op machine_op;
typedef void machine_then(machine_op *op);

struct machine_op {
    chronik_machine *machine;
    uint64_t deadline_ns; /* 0: each operation gets the machine's timeout */
    /* answered */
    int error;
    const char *text;  /* of the error; may be NULL or empty */
    struct iovec data; /* fetched batches; freed when the next operation begins */
    union {
        cnk_produce_part produce;
        cnk_service_scan fetch;
        cnk_list_offsets_part bounds;
        cnk_delete_records_part trim;
        cnk_ensure_topic create;
        cnk_reassign_part reassign[CNK_MACHINE_PARTITIONS];
    } part;
    /* op.c's */
    cnk_service_task task;
    machine_then *then;
    cnk_list link;
    cnk_context context;
    union {
        cnk_produce produce;
        cnk_list_offsets bounds;
        cnk_delete_records trim;
        cnk_reassign reassign;
    } u;
};

typedef enum machine_source { MACHINE_FROM_LEADER, MACHINE_FROM_HERE } machine_source;

/* Borrows the batch. expected: the offset that it must get, or -1. */
void cnk_machine_op_produce(machine_op *op, int32_t partition, const cnk_writer *batch, int64_t expected,
                            machine_then *then);
/* May end without an error and without data. */
void cnk_machine_op_fetch(machine_op *op, int32_t partition, int64_t offset, machine_source source, machine_then *then);
/* The partition's start and committed end, from a leader that a majority has confirmed. */
void cnk_machine_op_bounds(machine_op *op, int32_t partition, machine_then *then);
void cnk_machine_op_trim(machine_op *op, int32_t partition, int64_t offset, machine_then *then);
/* A topic that exists is no error. */
void cnk_machine_op_create(machine_op *op, const cnk_create_topic *topic, machine_then *then);
void cnk_machine_op_reassign(machine_op *op, const cnk_meta_list *nodes, machine_then *then);
/* Waits for the next tick, MACHINE_PAUSE_MS at most. */
void cnk_machine_op_pause(machine_op *op, machine_then *then);

void cnk_machine_ops_continue(chronik_machine *m); /* calls `then` of those that have ended */
void cnk_machine_ops_resume(chronik_machine *m);   /* ends the pauses */
void cnk_machine_ops_cancel(chronik_machine *m);

#endif
