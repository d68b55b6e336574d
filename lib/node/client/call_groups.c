/* How far a group is, and which groups there are: a GROUP event.
 *
 *   one group: its state ─► service/lag_survey.h
 *   all: their names and states, from each partition of the coordinators' topic */
#include "node/client/call_groups.h"

#include <stdio.h>
#include <string.h>

#include "node/client/description.h"
#include "node/client/letter_warnings.h"
#include "node/client/proxy.h"
#include "node/client/stalled_members.h"

enum { VALUES_MAX = 6 + CNK_QUEUE_FIGURES }; /* of one group */

static void finish(client_call *call, int error) {
    cnk_call_answer(call, call->canceled && (error || call->missing) ? CHRONIK_ESHUTDOWN : error, NULL);
}

/* The call to the group's coordinator has failed. */
static void fail(client_call *call, int error, int32_t node) {
    char why[CNK_FORWARD_WHY_BYTES], text[CNK_FORWARD_WHY_BYTES + CNK_TOPIC_NAME_MAX + 40];
    if (call->canceled || error == CHRONIK_EGROUPNOTFOUND || !cnk_broker_cluster(call->rt->broker)) {
        finish(call, error);
        return;
    }
    snprintf(text, sizeof text, "the coordinator of group %s: %s", call->topic,
             cnk_broker_forward_why(error, node, why));
    cnk_call_answer(call, error, text);
}

static int values_new(client_call *call, size_t count) {
    cnk_group_details *details = cnk_arena_alloc(&call->arena, sizeof *details + (count + 1) * sizeof *call->values);
    cnk_group_type *types = cnk_arena_alloc(&call->arena, (count + 1) * sizeof *types);
    if (!details || !types) return CHRONIK_ENOMEM;
    *details = (cnk_group_details){.types = types};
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

/* ---- one group ----------------------------------------------------------------------------------------------------- */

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

static int take_rows(client_call *call, const cnk_lag_survey *lag) {
    const cnk_group_lag *rows = lag->rows;
    call->rows = cnk_arena_alloc(&call->arena, (lag->count + 1) * sizeof *call->rows);
    if (!call->rows) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < lag->count; i++) {
        client_row *row = &call->rows[call->row_count++];
        *row = CLIENT_ROW(rows[i].topic.p, rows[i].partition);
        row->offset = rows[i].commit;
        row->start = rows[i].error || rows[i].queue ? -1 : rows[i].start;
        row->end = rows[i].end;
        cnk_client_description_lacks(call, row, rows[i].error, rows[i].node);
    }
    return 0;
}

static int take_queue(client_call *call, cnk_lag_survey *lag) {
    cnk_queue_survey *queue = &lag->queue;
    int rc = cnk_client_stalled_members_add(queue);
    if (!rc) rc = cnk_client_letter_warnings_add(queue);
    if (!rc) rc = take_rows(call, lag);

    for (size_t which = 0; which < cnk_service_queue_figure_count(queue) && !rc && !call->missing; which++) {
        int64_t sum = 0;
        for (size_t i = 0; i < queue->count; i++) sum += cnk_service_queue_figure(&queue->rows[i].counts, which);
        rc = number_add(call, cnk_service_queue_figure_names[which], sum);
    }
    return rc ? rc : trouble_add(call, queue);
}

static void measured(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    finish(call, task->error ? task->error : take_rows(call, cnk_client_group_details(call)->lag));
}

static void surveyed(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const cnk_group_details *details = cnk_client_group_details(call);

    if (task->error || call->canceled)
        fail(call, task->error ? task->error : CHRONIK_ESHUTDOWN, details->lag->coordinator);
    else if (details->types[0] == CNK_GROUP_SHARE)
        finish(call, take_queue(call, details->lag));
    else
        cnk_service_lag_measure(task, details->lag, measured);
}

static int survey_new(client_call *call, const cnk_group_call *described) {
    cnk_lag_survey *lag = cnk_client_group_details(call)->lag = cnk_arena_alloc(&call->arena, sizeof *lag);
    if (!lag) return CHRONIK_ENOMEM;

    *lag = (cnk_lag_survey){.context = &call->context,
                            .patience_ms = call->patience_ms,
                            .arena = &call->arena,
                            .queue = {.arena = &call->arena, .counts_behind = true},
                            .coordinator = described->node};
    if (described->call.type != CNK_GROUP_SHARE) return 0;
    return cnk_client_stalled_members_note(&lag->queue, &described->call.ret_description);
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

static void described(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_group_call *op = call->u.group;
    const cnk_group_request *from = &op->call;
    int rc = from->head.error;
    if (!rc) rc = call->canceled ? CHRONIK_ESHUTDOWN : take_description(call, from);
    if (!rc) rc = survey_new(call, op);
    cnk_broker_group_end(op);
    if (rc) {
        fail(call, rc, op->node);
        return;
    }

    const cnk_group_details *details = cnk_client_group_details(call);
    cnk_service_lag_add_group(task, details->lag, cnk_text_of(call->topic), details->types[0], surveyed);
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

static void all_listed(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    cnk_group_list *list = &call->u.groups;
    if (task->error) {
        finish(call, task->error);
        return;
    }

    size_t groups = 0;
    for (size_t i = 0; i < list->count; i++) groups += list->calls[i].call.ret_group_count;
    call->rows = cnk_arena_alloc(&call->arena, (list->count + 1) * sizeof *call->rows);
    int rc = call->rows ? values_new(call, groups) : CHRONIK_ENOMEM;
    for (size_t i = 0; i < list->count && !rc; i++) rc = take_groups(call, &list->calls[i]);
    cnk_request_group_list_end(list);
    finish(call, rc);
}

static void list_all(client_call *call) {
    cnk_client_description_step(call);
    cnk_service_list_groups(&call->task, &call->context, &call->arena, &call->u.groups, all_listed);
}

static void describe(client_call *call) {
    cnk_group_call *op = call->u.group = cnk_arena_alloc(&call->arena, sizeof *op);
    if (!op) {
        finish(call, CHRONIK_ENOMEM);
        return;
    }

    *op = (cnk_group_call){.context = &call->context, .partition = -1};
    op->call.head.kind = CNK_GROUP_DESCRIBE;
    op->call.head.key = (cnk_text){call->topic, strlen(call->topic)};
    op->call.version = 7;
    op->call.generation = -1;
    cnk_client_description_step(call);
    cnk_service_group(&call->task, op, described);
}

static void run(cnk_service_task *task) {
    client_call *call = cnk_call_of_task(task);
    const bool none = cnk_broker_group_partitions(task->shard) == 0; /* there has never been a group */
    if (none)
        finish(call, call->topic[0] ? CHRONIK_EGROUPNOTFOUND : 0);
    else if (call->topic[0])
        describe(call);
    else
        list_all(call);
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
    return rc ? rc : cnk_client_description_send(call, user, patience_ms, run);
}
