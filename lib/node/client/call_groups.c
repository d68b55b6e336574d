/* How far a group is, and which groups there are: a GROUP event.
 *
 *   one group: its state ─► what it has committed ─► the ends of these partitions
 *   a share group: its state ─► queue_survey.h
 *   all: their names and states, from each partition of the coordinators' topic */
#include "node/client/call_groups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/client/description.h"
#include "node/client/letter_warnings.h"
#include "node/client/proxy.h"
#include "node/client/stalled_members.h"

enum { VALUES_MAX = 6 + CNK_QUEUE_FIGURES }; /* of one group */

static void ask(client_call *call, int kind);

static void finish(client_call *call, int error) {
    cnk_call_answer(call, call->canceled && (error || call->missing) ? CHRONIK_ESHUTDOWN : error, NULL);
}

/* The call to the group's coordinator has failed. */
static void fail(client_call *call, int error) {
    char why[CNK_FORWARD_WHY_BYTES], text[CNK_FORWARD_WHY_BYTES + CNK_TOPIC_NAME_MAX + 40];
    if (call->canceled || error == CHRONIK_EGROUPNOTFOUND || !cnk_broker_cluster(call->rt->broker)) {
        finish(call, error);
        return;
    }
    snprintf(text, sizeof text, "the coordinator of group %s: %s", call->topic,
             cnk_broker_forward_why(error, call->u.group.op.node, why));
    cnk_call_answer(call, error, text);
}

static int values_new(client_call *call, size_t count) {
    cnk_group_details *details = cnk_arena_alloc(&call->arena, sizeof *details + (count + 1) * sizeof *call->values);
    cnk_group_type *types = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *types);
    if (!details || !types) return CHRONIK_ENOMEM;
    details->types = types;
    details->queue = NULL;
    call->values = details->values;
    return 0;
}

static int value_add(client_call *call, cnk_text name, const char *value) {
    const char *text = cnk_call_text(call, name.p, name.len);
    if (!text) return CHRONIK_ENOMEM;
    call->values[call->value_count++] = (client_value){text, value};
    return 0;
}

static int group_add(client_call *call, cnk_text name, cnk_coord_state state, cnk_group_type type) {
    cnk_client_group_details(call)->types[call->value_count] = type;
    return value_add(call, name, cnk_coord_state_names[state]);
}

static int number_add(client_call *call, const char *name, int64_t number) {
    char digits[24];
    const char *text = cnk_call_text(call, digits, (size_t)snprintf(digits, sizeof digits, "%lld", (long long)number));
    return text ? value_add(call, cnk_text_of(name), text) : CHRONIK_ENOMEM;
}

/* ---- a share group ------------------------------------------------------------------------------------------------- */

/* That of the first partition that has some. */
static int trouble_add(client_call *call, const cnk_queue_survey *queue) {
    for (const cnk_queue_row *row = queue->rows; row < queue->rows + queue->count; row++) {
        if (!row->counts.trouble.p) continue;
        const size_t size = row->topic.len + row->counts.trouble.len + sizeof "/-2147483648: ";
        char *text = cnk_arena_alloc(&call->arena, size);
        if (!text) return CHRONIK_ENOMEM;
        snprintf(text, size, "%s/%d: %s", row->topic.p, (int)row->partition, row->counts.trouble.p);
        return value_add(call, cnk_text_of("trouble"), text);
    }
    return 0;
}

static int take_queue(client_call *call, cnk_queue_survey *queue) {
    int rc = cnk_client_stalled_members_add(queue);
    if (!rc) rc = cnk_client_letter_warnings_add(queue);
    if (rc) return rc;
    call->rows = cnk_arena_alloc(&call->arena, (queue->count + 1) * sizeof *call->rows);
    if (!call->rows) return CHRONIK_ENOMEM;
    for (const cnk_queue_row *from = queue->rows; from < queue->rows + queue->count; from++) {
        client_row *row = &call->rows[call->row_count++];
        *row = CLIENT_ROW(from->topic.p, from->partition);
        row->offset = from->counts.start;
        row->end = from->end;
        cnk_client_description_lacks(call, row, from->error, from->node);
    }
    for (size_t which = 0; which < cnk_client_queue_figure_count(queue) && !rc && !call->missing; which++) {
        int64_t sum = 0;
        for (size_t i = 0; i < queue->count; i++) sum += cnk_client_queue_figure(&queue->rows[i].counts, which);
        rc = number_add(call, cnk_client_queue_figure_names[which], sum);
    }
    return rc ? rc : trouble_add(call, queue);
}

static void surveyed(cnk_queue_survey *queue) {
    if (queue->error)
        fail(queue->arg, queue->error);
    else
        finish(queue->arg, take_queue(queue->arg, queue));
}

static int survey_new(client_call *call, const cnk_group_description *group) {
    cnk_queue_survey *queue = cnk_client_group_details(call)->queue = cnk_arena_alloc(&call->arena, sizeof *queue);
    if (!queue) return CHRONIK_ENOMEM;
    *queue = (cnk_queue_survey){.shard = call->shard->broker,
                                .loop = call->shard->loop,
                                .context = &call->context,
                                .patience_ms = call->patience_ms,
                                .arena = &call->arena,
                                .group = cnk_text_of(call->topic),
                                .counts_behind = true,
                                .done = surveyed,
                                .arg = call};
    return cnk_client_stalled_members_note(queue, group);
}

/* ---- the ends ------------------------------------------------------------------------------------------------------ */

static void listed(cnk_list_offsets *op) {
    client_call *call = op->arg;
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_client_description_lacks(call, &call->rows[i], op->parts[i].error, op->parts[i].route.leader.id);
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
        if (!cnk_shard_may_use(&call->context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, topic->name)) continue;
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

static int take_description(client_call *call, const cnk_group_request *from) {
    int rc = values_new(call, VALUES_MAX);
    if (!rc) rc = group_add(call, cnk_text_of(call->topic), from->ret_state, from->type);
    if (rc || from->type == CNK_GROUP_CLASSIC) return rc;
    rc = value_add(call, cnk_text_of("type"), cnk_group_type_names[from->type]);
    if (!rc) rc = number_add(call, "members", (int64_t)from->member_count);
    if (!rc) rc = number_add(call, "epoch", from->ret_description.epoch);
    return rc ? rc : number_add(call, "target_epoch", from->ret_description.target_epoch);
}

static void described(cnk_group_call *op) {
    client_call *call = op->arg;
    const cnk_group_request *from = &op->call;
    int rc = from->head.error;
    if (!rc) rc = call->canceled ? CHRONIK_ESHUTDOWN : take_description(call, from);
    if (!rc && from->type == CNK_GROUP_SHARE) rc = survey_new(call, &from->ret_description);
    cnk_broker_group_end(op);
    if (rc)
        fail(call, rc);
    else if (from->type == CNK_GROUP_SHARE)
        cnk_client_queue_survey(cnk_client_group_details(call)->queue);
    else
        ask(call, CNK_GROUP_OFFSET_FETCH);
}

static void fetched(cnk_group_call *op) {
    client_call *call = op->arg;
    int rc = op->call.head.error;
    if (!rc) rc = take_offsets(call, &op->call);
    cnk_broker_group_end(op);
    if (!rc && call->canceled) rc = CHRONIK_ESHUTDOWN;
    if (rc) {
        fail(call, rc);
        return;
    }
    cnk_client_description_step(call);
    CNK_CALL_STARTED(call, cnk_broker_list_offsets(call->shard->broker, &call->u.group.ends), listed,
                     &call->u.group.ends);
}

static int take_groups(client_call *call, const cnk_group_call *op) {
    int rc = op->call.head.error;
    if (rc == CHRONIK_ENOTCOORDINATOR || (rc && cnk_broker_cluster(call->rt->broker))) {
        client_row *row = &call->rows[call->row_count++];
        *row = CLIENT_ROW(CNK_COORD_GROUPS_TOPIC, op->partition);
        cnk_client_description_lacks(call, row, rc, op->node);
        return 0;
    }
    for (size_t i = 0; i < op->call.ret_group_count && !rc; i++) {
        const cnk_coord_listed *group = &op->call.ret_groups[i];
        if (cnk_shard_may_use(&call->context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_GROUP, group->id))
            rc = group_add(call, group->id, group->state, group->type);
    }
    return rc;
}

static void all_listed(cnk_group_list *list) {
    client_call *call = list->arg;
    size_t groups = 0;
    for (size_t i = 0; i < list->count; i++) groups += list->calls[i].call.ret_group_count;
    call->rows = cnk_arena_alloc(&call->arena, (list->count + 1) * sizeof *call->rows);
    int rc = call->rows ? values_new(call, groups) : CHRONIK_ENOMEM;
    for (size_t i = 0; i < list->count && !rc; i++) rc = take_groups(call, &list->calls[i]);
    cnk_request_group_list_end(list);
    finish(call, rc);
}

static void list_all(client_call *call) {
    call->u.group.list = (cnk_group_list){.done = all_listed, .arg = call};
    cnk_client_description_step(call);
    const int rc = cnk_request_group_list(call->shard->broker, &call->context, &call->arena, &call->u.group.list);
    if (rc) finish(call, rc);
}

static void ask(client_call *call, int kind) {
    cnk_group_call *op = &call->u.group.op;
    *op = (cnk_group_call){.context = &call->context, .partition = -1, .arg = call};
    op->done = kind == CNK_GROUP_DESCRIBE ? described : fetched;
    op->call.head.kind = kind;
    op->call.head.key = (cnk_text){call->topic, strlen(call->topic)};
    op->call.version = 7;
    op->call.generation = -1;
    op->call.all_topics = kind == CNK_GROUP_OFFSET_FETCH;
    cnk_client_description_step(call);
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
        ask(call, CNK_GROUP_DESCRIBE);
    else
        list_all(call);
}

static void cancel(client_call *call) {
    if (!call->topic[0])
        cnk_request_group_list_cancel(&call->u.group.list);
    else if (call->values && cnk_client_group_details(call)->queue)
        cnk_client_queue_survey_cancel(cnk_client_group_details(call)->queue);
    else if (call->u.group.ends.done)
        cnk_broker_list_offsets_cancel(&call->u.group.ends);
    else
        cnk_broker_group_cancel(&call->u.group.op);
}

int chronik_group_describe(chronik_node *node, const char *group, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, GROUP_DESCRIBE, {group});
    return cnk_client_group_describe_for(node, NULL, 0, group, queue, opaque);
}

int cnk_client_group_describe_for(chronik_node *node, const cnk_context *user, uint32_t patience_ms, const char *group,
                                  chronik_queue *queue, void *opaque) {
    if (group && !group[0]) return CHRONIK_EINVALIDGROUP;
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_GROUP, group, -1, queue, opaque, &call);
    if (rc) return rc;
    call->cancel = cancel;
    return cnk_client_description_send(call, user, patience_ms, run);
}
