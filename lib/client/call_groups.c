/* How far a group is, and which groups there are: a GROUP event.
 *
 *   one group: its state ─► what it has committed ─► the ends of these partitions
 *   all: their names and states, from each partition of the coordinators' topic, one after the other */
#include <stdlib.h>
#include <string.h>

#include "client/call.h"

static void ask(client_call *call, int kind, int32_t partition);

static void finish(client_call *call, int error) {
    cnk_call_answer(call, call->canceled && error ? CHRONIK_ESHUTDOWN : error, NULL);
}

static int value_add(client_call *call, cnk_text name, const char *value) {
    if (call->value_count == call->u.group.room) { /* the older ones stay in the arena */
        const size_t room = call->u.group.room ? 2 * call->u.group.room : 16;
        client_value *more = cnk_arena_alloc(&call->arena, room * sizeof *more);
        if (!more) return CHRONIK_ENOMEM;
        if (call->value_count) memcpy(more, call->values, call->value_count * sizeof *more);
        call->values = more;
        call->u.group.room = room;
    }
    const char *text = cnk_call_text(call, name.p, name.len);
    if (!text) return CHRONIK_ENOMEM;
    call->values[call->value_count++] = (client_value){text, value};
    return 0;
}

/* ---- the ends ------------------------------------------------------------------------------------------------------ */

static void listed(cnk_list_offsets *op) {
    client_call *call = op->arg;
    for (size_t i = 0; i < op->part_count; i++) {
        call->rows[i].error = op->parts[i].error;
        if (op->parts[i].error) continue;
        call->rows[i].start = op->parts[i].start;
        call->rows[i].end = op->parts[i].offset;
    }
    finish(call, 0);
}

static int row_order(const void *a, const void *b) {
    const client_row *x = a, *y = b;
    const int c = strcmp(x->topic, y->topic);
    return c ? c : x->partition < y->partition ? -1 : x->partition > y->partition;
}

/* The committed offsets as rows; the parts of the question for their ends. */
static int take_offsets(client_call *call, const cnk_group_request *from) {
    size_t count = 0;
    for (size_t t = 0; t < from->topic_count; t++) count += from->topics[t].offset_count;
    client_row *rows = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *rows);
    cnk_list_offsets_part *parts = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *parts);
    if (!rows || !parts) return CHRONIK_ENOMEM;
    size_t n = 0;
    for (size_t t = 0; t < from->topic_count; t++) {
        const cnk_coord_topic *topic = &from->topics[t];
        const char *name = cnk_call_text(call, topic->name.p, topic->name.len);
        if (!name) return CHRONIK_ENOMEM;
        for (size_t i = 0; i < topic->offset_count; i++) {
            if (topic->offsets[i].offset < 0) continue;
            rows[n] = CLIENT_ROW(name, topic->offsets[i].partition);
            rows[n++].offset = topic->offsets[i].offset;
        }
    }
    if (n > 1) qsort(rows, n, sizeof *rows, row_order);
    for (size_t i = 0; i < n; i++)
        parts[i] = (cnk_list_offsets_part){.route.topic = {rows[i].topic, strlen(rows[i].topic)},
                                           .route.partition = rows[i].partition,
                                           .leader_epoch = -1,
                                           .timestamp = CNK_OFFSET_BOUNDS};
    call->rows = rows;
    call->row_count = n;
    call->u.group.ends =
        (cnk_list_offsets){.context = &call->context, .parts = parts, .part_count = n, .done = listed, .arg = call};
    return 0;
}

/* ---- the coordinators' answers ------------------------------------------------------------------------------------- */

static void described(cnk_group_call *op) {
    client_call *call = op->arg;
    const cnk_group_request *from = &op->call;
    int rc = from->head.error;
    if (!rc) rc = value_add(call, (cnk_text){call->topic, strlen(call->topic)}, cnk_coord_state_names[from->ret_state]);
    cnk_broker_group_end(op);
    if (rc)
        finish(call, rc);
    else
        ask(call, CNK_GROUP_OFFSET_FETCH, -1);
}

static void fetched(cnk_group_call *op) {
    client_call *call = op->arg;
    int rc = op->call.head.error;
    if (!rc) rc = take_offsets(call, &op->call);
    cnk_broker_group_end(op);
    if (!rc && call->canceled) rc = CHRONIK_ESHUTDOWN;
    if (rc) {
        finish(call, rc);
        return;
    }
    CNK_CALL_STARTED(call, cnk_broker_list_offsets(call->shard->broker, &call->u.group.ends), listed,
                     &call->u.group.ends);
}

static void one_listed(cnk_group_call *op) {
    client_call *call = op->arg;
    const cnk_group_request *from = &op->call;
    int rc = from->head.error == CHRONIK_ENOTCOORDINATOR ? 0 : from->head.error;
    for (size_t i = 0; i < from->ret_group_count && !from->head.error && !rc; i++)
        rc = value_add(call, from->ret_groups[i].id, cnk_coord_state_names[from->ret_groups[i].state]);
    const int32_t next = op->partition + 1;
    cnk_broker_group_end(op);
    if (!rc && call->canceled) rc = CHRONIK_ESHUTDOWN;
    if (rc || next >= cnk_broker_group_partitions(call->shard->broker))
        finish(call, rc);
    else
        ask(call, CNK_GROUP_LIST, next);
}

static void ask(client_call *call, int kind, int32_t partition) {
    cnk_group_call *op = &call->u.group.op;
    *op = (cnk_group_call){.context = &call->context, .partition = partition, .arg = call};
    op->done = kind == CNK_GROUP_LIST ? one_listed : kind == CNK_GROUP_DESCRIBE ? described : fetched;
    op->call.head.kind = kind;
    op->call.head.key = (cnk_text){call->topic, strlen(call->topic)};
    op->call.version = 7;
    op->call.generation = -1;
    op->call.all_topics = kind == CNK_GROUP_OFFSET_FETCH;
    const int rc = cnk_broker_group(call->shard->broker, op);
    if (rc < 0) op->call.head.error = rc;
    if (rc != CNK_PENDING) op->done(op);
}

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (!cnk_call_begin(call)) return;
    const bool none = cnk_broker_group_partitions(call->shard->broker) == 0; /* there has never been a group */
    if (none)
        finish(call, call->topic[0] ? CHRONIK_EGROUPNOTFOUND : 0);
    else if (call->topic[0])
        ask(call, CNK_GROUP_DESCRIBE, -1);
    else
        ask(call, CNK_GROUP_LIST, 0);
}

static void cancel(client_call *call) { cnk_broker_group_cancel(&call->u.group.op); }

int chronik_group_describe(chronik_node *node, const char *group, chronik_queue *queue, void *opaque) {
    if (group && !group[0]) return CHRONIK_EINVALIDGROUP;
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_GROUP, group, -1, queue, opaque, &call);
    if (rc) return rc;
    call->cancel = cancel;
    return cnk_call_send(call, run);
}
