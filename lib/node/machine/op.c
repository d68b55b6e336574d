/* See op.h. An operation is in one of the machine's lists: `busy` or `paused`, then `landed`.
 *
 * Operations name the topic by its id. So a handle never continues in a later machine of the same name. */
#include "node/machine/op.h"

#include "node/machine/state.h"

enum { FETCH_BYTES = 1 << 20, FETCH_WAIT_MS = 250, TIMEOUT_MIN_MS = 5000 };

static void begin(machine_op *op, cnk_list *list, machine_then *then) {
    chronik_machine *m = op->machine;
    const int32_t timeout_ms = m->timeout_ms > TIMEOUT_MIN_MS ? m->timeout_ms : TIMEOUT_MIN_MS;
    cnk_free(op->data.iov_base);
    op->data = (struct iovec){0};
    op->task = cnk_service_task_inner(m->shard);
    op->then = then;
    op->context = m->call->context;
    op->context.deadline_ns = op->deadline_ns ? op->deadline_ns : cnk_machine_time_ns(m, timeout_ms);
    cnk_list_push_back(list, &op->link);
}

static void land(machine_op *op, int error, const char *text) {
    op->error = error;
    op->text = text;
    cnk_list_remove(&op->link);
    cnk_list_push_back(&op->machine->landed, &op->link);
    cnk_machine_schedule(op->machine);
}

static void on_ended(cnk_service_task *t) { land(CNK_CONTAINER(t, machine_op, task), t->error, t->text); }

static int32_t left_ms(const machine_op *op) {
    const uint64_t now_ns = cnk_machine_time_ns(op->machine, 0), end_ns = op->context.deadline_ns;
    return end_ns > now_ns + 1000000 ? (int32_t)((end_ns - now_ns) / 1000000) : 1;
}

static cnk_route route_of(const machine_op *op, int32_t partition) {
    return (cnk_route){.topic_id = op->machine->topic_id, .partition = partition};
}

void cnk_machine_op_produce(machine_op *op, int32_t partition, const cnk_writer *batch, int64_t expected,
                            machine_then *then) {
    begin(op, &op->machine->busy, then);
    op->part.produce = (cnk_produce_part){.route = route_of(op, partition),
                                          .data = batch->data,
                                          .len = (uint32_t)batch->len,
                                          .compares = expected >= 0,
                                          .expected_end = expected};
    op->u.produce = (cnk_produce){.context = &op->context,
                                  .acks = -1,
                                  .timeout_ms = left_ms(op),
                                  .version = CNK_PRODUCE_VERSION_INTERNAL,
                                  .joinable = true,
                                  .parts = &op->part.produce,
                                  .part_count = 1};
    cnk_service_produce(&op->task, &op->u.produce, on_ended);
}

/* The data is copied, so that a slow host holds none of the log's memory. */
static void on_fetched(cnk_service_task *t) {
    machine_op *op = CNK_CONTAINER(t, machine_op, task);
    const cnk_fetch_part *part = &op->part.fetch.part;
    int error = t->error;
    if (error == 0 && part->bytes > 0) {
        cnk_slices all = {part->slices, 0, part->bytes};
        op->data = (struct iovec){cnk_malloc(part->bytes), part->bytes};
        if (op->data.iov_base)
            cnk_slices_copy(&all, op->data.iov_base, part->bytes);
        else
            error = CHRONIK_ENOMEM;
    }
    cnk_service_scan_end(&op->part.fetch);
    land(op, error, NULL);
}

void cnk_machine_op_fetch(machine_op *op, int32_t partition, int64_t offset, machine_source source,
                          machine_then *then) {
    begin(op, &op->machine->busy, then);
    op->part.fetch = (cnk_service_scan){.context = op->context,
                                        .route = route_of(op, partition),
                                        .offset = offset,
                                        .local_end = source == MACHINE_FROM_HERE ? INT64_MAX : INT64_MIN,
                                        .bytes = FETCH_BYTES,
                                        .wait_ms = FETCH_WAIT_MS,
                                        .deadline_ns = op->context.deadline_ns,
                                        .uncommitted = true,
                                        .uncounted = true};
    cnk_service_read(&op->task, &op->part.fetch, on_fetched);
}

void cnk_machine_op_bounds(machine_op *op, int32_t partition, machine_then *then) {
    begin(op, &op->machine->busy, then);
    op->part.bounds =
        (cnk_list_offsets_part){.route = route_of(op, partition), .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
    op->u.bounds =
        (cnk_list_offsets){.context = &op->context, .current = true, .parts = &op->part.bounds, .part_count = 1};
    cnk_service_list_offsets(&op->task, &op->u.bounds, on_ended);
}

void cnk_machine_op_trim(machine_op *op, int32_t partition, int64_t offset, machine_then *then) {
    begin(op, &op->machine->busy, then);
    op->part.trim = (cnk_delete_records_part){.route = route_of(op, partition), .offset = offset};
    op->u.trim = (cnk_delete_records){.context = &op->context, .parts = &op->part.trim, .part_count = 1};
    cnk_service_delete_records(&op->task, &op->u.trim, on_ended);
}

void cnk_machine_op_create(machine_op *op, const cnk_create_topic *topic, machine_then *then) {
    begin(op, &op->machine->busy, then);
    op->part.create = (cnk_ensure_topic){
        .context = &op->context, .purpose = CNK_FOR_INTERNAL, .topic = *topic, .timeout_ms = left_ms(op)};
    cnk_service_ensure_topic(&op->task, &op->part.create, on_ended);
}

void cnk_machine_op_reassign(machine_op *op, const cnk_meta_list *nodes, machine_then *then) {
    const char *topic = op->machine->call->topic;
    begin(op, &op->machine->busy, then);
    for (int32_t i = 0; i < CNK_MACHINE_PARTITIONS; i++)
        op->part.reassign[i] = (cnk_reassign_part){
            .topic = {topic, strlen(topic)}, .partition = i, .nodes = nodes->node, .node_count = nodes->count};
    op->u.reassign = (cnk_reassign){.context = &op->context,
                                    .timeout_ms = left_ms(op),
                                    .parts = op->part.reassign,
                                    .part_count = CNK_MACHINE_PARTITIONS};
    cnk_service_reassign(&op->task, &op->u.reassign, on_ended);
}

void cnk_machine_op_pause(machine_op *op, machine_then *then) {
    if (cnk_list_empty(&op->machine->paused)) cnk_machine_tick_in(op->machine, MACHINE_PAUSE_MS);
    begin(op, &op->machine->paused, then);
}

void cnk_machine_ops_continue(chronik_machine *m) {
    cnk_list due;
    cnk_list_move(&m->landed, &due);
    for (cnk_list *link; (link = cnk_list_pop_front(&due));) {
        machine_op *op = CNK_CONTAINER(link, machine_op, link);
        if (op->error == CHRONIK_EUNKNOWNTOPICID) cnk_machine_fail(m, CHRONIK_EUNKNOWNTOPIC, "it was deleted");
        if (m->failure.code == 0) op->then(op);
    }
}

void cnk_machine_ops_resume(chronik_machine *m) {
    CNK_LIST_EACH (link, &m->paused) land(CNK_CONTAINER(link, machine_op, link), 0, NULL);
}

void cnk_machine_ops_cancel(chronik_machine *m) {
    cnk_list rest;
    cnk_list_move(&m->busy, &rest);
    for (cnk_list *link; (link = cnk_list_turn(&rest, &m->busy));)
        cnk_service_task_cancel(&CNK_CONTAINER(link, machine_op, link)->task);
    cnk_machine_ops_resume(m);
}
