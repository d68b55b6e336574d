/* See group_list.h. A call that is under way has the list as its `arg`. */
#include "broker/request/group_list.h"

static void answered(cnk_group_call *op) {
    cnk_group_list *list = op->arg;
    op->arg = NULL;
    if (op->call.head.error) op->call.ret_group_count = 0;
    if (--list->open == 0) list->done(list);
}

int cnk_request_group_list(cnk_shard *shard, const cnk_context *context, cnk_arena *arena, cnk_group_list *list) {
    const size_t count = (size_t)cnk_broker_group_partitions(shard);
    list->calls = cnk_arena_alloc(arena, (count + 1) * sizeof *list->calls);
    if (!list->calls) return CHRONIK_ENOMEM;
    list->count = count;
    list->open = count + 1;
    for (size_t i = 0; i < count; i++) {
        cnk_group_call *op = &list->calls[i];
        *op = (cnk_group_call){.context = context, .partition = (int32_t)i, .done = answered, .arg = list};
        op->call.head.kind = CNK_GROUP_LIST;
        op->call.head.key = cnk_text_of("");
        op->call.topics = list->chosen_by;
        op->call.topic_count = list->chosen_by != NULL;
        op->call.type = list->workers_ms > 0 ? CNK_GROUP_SHARE : CNK_GROUP_CLASSIC;
        op->call.retention_ms = list->workers_ms;
        const int rc = cnk_broker_group(shard, op);
        if (rc < 0) op->call.head.error = rc;
        if (rc != CNK_PENDING) answered(op);
    }
    if (--list->open == 0) list->done(list);
    return 0;
}

void cnk_request_group_list_cancel(cnk_group_list *list) {
    for (size_t i = 0; i < list->count; i++)
        if (list->calls[i].arg) cnk_broker_group_cancel(&list->calls[i]);
}

void cnk_request_group_list_end(cnk_group_list *list) {
    for (size_t i = 0; i < list->count; i++) cnk_broker_group_end(&list->calls[i]);
}
