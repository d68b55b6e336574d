/* See op.h. An operation is in one of the machine's lists: `busy` or `paused`, then `landed`.
 *
 * Operations name the topic by its id. So a handle never continues in a later machine of the same name. */
#include "machine/op.h"

#include "machine/state.h"

enum { FETCH_BYTES = 1 << 20, FETCH_WAIT_MS = 250, TIMEOUT_MIN_MS = 5000 };

static void begin(machine_op *op, unsigned kind, machine_then *then) {
    chronik_machine *m = op->machine;
    const int32_t timeout_ms = m->timeout_ms > TIMEOUT_MIN_MS ? m->timeout_ms : TIMEOUT_MIN_MS;
    cnk_free(op->data.iov_base);
    op->data = (struct iovec){0};
    op->kind = kind;
    op->then = then;
    op->context = m->call->context;
    op->context.deadline_ns = op->deadline_ns ? op->deadline_ns : cnk_machine_time_ns(m, timeout_ms);
    cnk_list_push_back(kind == MACHINE_PAUSE ? &m->paused : &m->busy, &op->link);
}

static void land(machine_op *op, int error, const char *text) {
    op->error = error;
    op->text = text;
    cnk_list_remove(&op->link);
    cnk_list_push_back(&op->machine->landed, &op->link);
    cnk_machine_schedule(op->machine);
}

/* Takes the result of a start. Returns true if the broker has answered already. */
static bool is_done(machine_op *op, int rc) {
    if (rc < 0) land(op, rc, NULL);
    return rc == CNK_DONE;
}

static int32_t left_ms(const machine_op *op) {
    const uint64_t now_ns = cnk_machine_time_ns(op->machine, 0), end_ns = op->context.deadline_ns;
    return end_ns > now_ns + 1000000 ? (int32_t)((end_ns - now_ns) / 1000000) : 1;
}

static cnk_route route_of(const machine_op *op, int32_t partition) {
    return (cnk_route){.topic_id = op->machine->topic_id, .partition = partition};
}

static void on_produced(cnk_produce *u) { land(u->arg, u->parts->error, u->parts->error_text); }

void cnk_machine_op_produce(machine_op *op, int32_t partition, const cnk_writer *batch, int64_t expected,
                            machine_then *then) {
    begin(op, MACHINE_PRODUCE, then);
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
                                  .part_count = 1,
                                  .done = on_produced,
                                  .arg = op};
    if (is_done(op, cnk_broker_produce(op->machine->shard, &op->u.produce))) on_produced(&op->u.produce);
}

/* The data is copied, so that a slow host holds none of the log's memory. */
static void on_fetched(cnk_fetch *u) {
    machine_op *op = u->arg;
    const cnk_fetch_part *part = u->parts;
    int error = part->error;
    if (error == 0 && part->bytes > 0) {
        cnk_slices all = {part->slices, 0, part->bytes};
        op->data = (struct iovec){cnk_malloc(part->bytes), part->bytes};
        if (op->data.iov_base)
            cnk_slices_copy(&all, op->data.iov_base, part->bytes);
        else
            error = CHRONIK_ENOMEM;
    }
    cnk_broker_fetch_end(u);
    land(op, error, NULL);
}

void cnk_machine_op_fetch(machine_op *op, int32_t partition, int64_t offset, machine_source source,
                          machine_then *then) {
    begin(op, MACHINE_FETCH, then);
    op->part.fetch = (cnk_fetch_part){
        .route = route_of(op, partition), .leader_epoch = -1, .offset = offset, .bytes_max = FETCH_BYTES};
    op->u.fetch = (cnk_fetch){.context = &op->context,
                              .max_wait_ms = FETCH_WAIT_MS,
                              .min_bytes = 1,
                              .bytes_max = FETCH_BYTES,
                              .any_replica = source == MACHINE_FROM_HERE,
                              .parts = &op->part.fetch,
                              .part_count = 1,
                              .done = on_fetched,
                              .arg = op};
    if (is_done(op, cnk_broker_fetch(op->machine->shard, &op->u.fetch))) on_fetched(&op->u.fetch);
}

static void on_bounds(cnk_list_offsets *u) { land(u->arg, u->parts->error, NULL); }

void cnk_machine_op_bounds(machine_op *op, int32_t partition, machine_then *then) {
    begin(op, MACHINE_BOUNDS, then);
    op->part.bounds =
        (cnk_list_offsets_part){.route = route_of(op, partition), .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
    op->u.bounds = (cnk_list_offsets){.context = &op->context,
                                      .current = true,
                                      .parts = &op->part.bounds,
                                      .part_count = 1,
                                      .done = on_bounds,
                                      .arg = op};
    if (BROKER_BUG(STALE_READ)) op->u.bounds.any_replica = partition == CNK_MACHINE_COMMANDS;
    if (is_done(op, cnk_broker_list_offsets(op->machine->shard, &op->u.bounds))) on_bounds(&op->u.bounds);
}

static void on_trimmed(cnk_delete_records *u) { land(u->arg, u->parts->error, NULL); }

void cnk_machine_op_trim(machine_op *op, int32_t partition, int64_t offset, machine_then *then) {
    begin(op, MACHINE_TRIM, then);
    op->part.trim = (cnk_delete_records_part){.route = route_of(op, partition), .offset = offset};
    op->u.trim = (cnk_delete_records){
        .context = &op->context, .parts = &op->part.trim, .part_count = 1, .done = on_trimmed, .arg = op};
    if (is_done(op, cnk_broker_delete_records(op->machine->shard, &op->u.trim))) on_trimmed(&op->u.trim);
}

static void on_created(cnk_create_topics *u) { land(u->arg, u->topics->error, u->topics->error_text); }

void cnk_machine_op_create(machine_op *op, const cnk_create_topic *topic, machine_then *then) {
    begin(op, MACHINE_CREATE, then);
    op->part.create = *topic;
    op->u.create = (cnk_create_topics){.context = &op->context,
                                       .timeout_ms = left_ms(op),
                                       .automatic = true,
                                       .coordinator = true,
                                       .topics = &op->part.create,
                                       .topic_count = 1,
                                       .done = on_created,
                                       .arg = op};
    if (is_done(op, cnk_broker_create_topics(op->machine->shard, &op->u.create))) on_created(&op->u.create);
}

static void on_reassigned(cnk_reassign *u) {
    const cnk_reassign_part *part = u->parts[0].error ? &u->parts[0] : &u->parts[1];
    land(u->arg, part->error, part->error_text);
}

void cnk_machine_op_reassign(machine_op *op, const cnk_meta_list *nodes, machine_then *then) {
    const char *topic = op->machine->call->topic;
    begin(op, MACHINE_REASSIGN, then);
    for (int32_t i = 0; i < CNK_MACHINE_PARTITIONS; i++)
        op->part.reassign[i] = (cnk_reassign_part){
            .topic = {topic, strlen(topic)}, .partition = i, .nodes = nodes->node, .node_count = nodes->count};
    op->u.reassign = (cnk_reassign){.context = &op->context,
                                    .timeout_ms = left_ms(op),
                                    .parts = op->part.reassign,
                                    .part_count = CNK_MACHINE_PARTITIONS,
                                    .done = on_reassigned,
                                    .arg = op};
    if (is_done(op, cnk_broker_reassign(op->machine->shard, &op->u.reassign))) on_reassigned(&op->u.reassign);
}

void cnk_machine_op_pause(machine_op *op, machine_then *then) {
    if (cnk_list_empty(&op->machine->paused)) cnk_machine_tick_in(op->machine, MACHINE_PAUSE_MS);
    begin(op, MACHINE_PAUSE, then);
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
    for (cnk_list *link; (link = cnk_list_turn(&rest, &m->busy));) {
        machine_op *op = CNK_CONTAINER(link, machine_op, link);
        switch (op->kind) {
        case MACHINE_PRODUCE: cnk_broker_produce_cancel(&op->u.produce); break;
        case MACHINE_FETCH: cnk_broker_fetch_cancel(&op->u.fetch); break;
        case MACHINE_BOUNDS: cnk_broker_list_offsets_cancel(&op->u.bounds); break;
        case MACHINE_TRIM: cnk_broker_delete_records_cancel(&op->u.trim); break;
        case MACHINE_CREATE: cnk_broker_create_topics_cancel(&op->u.create); break;
        case MACHINE_REASSIGN: cnk_broker_reassign_cancel(&op->u.reassign); break;
        case MACHINE_PAUSE: break;
        }
    }
    cnk_machine_ops_resume(m);
}
