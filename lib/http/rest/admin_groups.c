/* DELETE /admin/groups/{group}, and POST /admin/groups/{group}/offsets, which moves a group:
 *
 *     the partitions' bounds ─► the group's type ─► a commit, or a share group's reset
 *
 * An offset outside its partition is refused, since the consumer would jump by its auto.offset.reset. The coordinator
 * refuses both changes while the group has members, except a commit with a member's own `member` and `generation`.
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/dispatch/access.h"
#include "node/dispatch/types.h"
#include "platform/http/text.h"

enum { OFFSETS_MAX = 10000 };

typedef struct group_change {
    cnk_api_call call;
    cnk_list_offsets bounds;
    cnk_coord_offset *offsets; /* one for each part of `bounds` */
    cnk_coord_topic *topics;
    size_t topic_count;
    cnk_text member; /* p NULL: the change comes from outside the group */
    cnk_group_call op;
} group_change;

static void ask(group_change *c, cnk_group_kind kind, cnk_service_step *done) {
    c->op = (cnk_group_call){.context = cnk_api_context(&c->call, CNK_API_CHANGE_MS), .partition = -1};
    c->op.call = (cnk_group_request){.head = {.kind = (int)kind, .key = cnk_text_of(c->call.name)},
                                     .version = 7,
                                     .member_id = cnk_text_of(""),
                                     .generation = -1,
                                     .retention_ms = -1};
    if (c->member.p) {
        c->op.call.member_id = c->member;
        c->op.call.generation = (int32_t)cnk_api_number(c->call.asked, "generation");
    }
    if (kind != CNK_GROUP_DESCRIBE) {
        c->op.call.topics = c->topics;
        c->op.call.topic_count = c->topic_count;
    }
    if (cnk_broker_group_partitions(c->call.task.shard)) {
        cnk_service_group(&c->call.task, &c->op, done);
    } else {
        c->op.call.head.error = CHRONIK_EGROUPNOTFOUND;
        done(&c->call.task);
    }
}

static void changed(cnk_service_task *task) {
    group_change *c = cnk_api_call_of(task);
    cnk_group_call *op = &c->op;
    int error = op->call.head.error;
    for (size_t t = 0; t < op->call.topic_count && !error; t++)
        for (size_t i = 0; i < op->call.topics[t].offset_count && !error; i++)
            error = op->call.topics[t].offsets[i].error;
    cnk_broker_group_end(op);
    if (error == CHRONIK_EGROUPAUTH && cnk_shard_is_restricted(&c->call.caller.context))
        cnk_api_refuse(&c->call, 403, CNK_GROUP_OF_OTHERS);
    else if (c->member.p && (error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_EGENERATION))
        cnk_api_refuse(&c->call, 409, "the group has no such member in this generation");
    else if (error == CHRONIK_ENONEMPTYGROUP || error == CHRONIK_EUNKNOWNMEMBER)
        cnk_api_refuse(&c->call, 409, "the group has members; stop its consumers first");
    else
        cnk_api_end(&c->call, error, op->node);
}

static int delete_begin(cnk_api_call *call, cnk_http_request *r) {
    (void)r;
    ask((group_change *)call, CNK_GROUP_DELETE, changed);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_group_delete = {.size = sizeof(group_change), .run = delete_begin};

/* ---- offsets -------------------------------------------------------------------------------------------------------- */

static void described(cnk_service_task *task) {
    group_change *c = cnk_api_call_of(task);
    cnk_group_call *op = &c->op;
    const cnk_json_value *create = cnk_json_member(c->call.asked, "create");
    const bool is_new = op->call.head.error == CHRONIK_EGROUPNOTFOUND && create && create->type == CNK_JSON_TRUE;
    if (op->call.head.error && !is_new) {
        changed(task);
        return;
    }
    cnk_broker_group_end(op);
    ask(c, op->call.type == CNK_GROUP_SHARE ? CNK_GROUP_SHARE_RESET : CNK_GROUP_OFFSET_COMMIT, changed);
}

static void bounded(cnk_service_task *task) {
    group_change *c = cnk_api_call_of(task);
    const cnk_list_offsets *op = &c->bounds;
    char why[CNK_TOPIC_NAME_MAX + 128];
    for (size_t i = 0; i < op->part_count; i++) {
        const cnk_list_offsets_part *p = &op->parts[i];
        if (p->error) {
            cnk_api_end(&c->call, p->error, task->refused ? -1 : p->route.leader.id);
            return;
        }
        if (c->offsets[i].offset >= p->start && c->offsets[i].offset <= p->offset) continue;
        snprintf(why, sizeof why, "the offset in %s/%d must be from %" PRId64 " to %" PRId64, p->route.topic.p,
                 p->route.partition, p->start, p->offset);
        cnk_api_refuse(&c->call, 400, "%s", why);
        return;
    }
    if (c->member.p)
        ask(c, CNK_GROUP_OFFSET_COMMIT, changed);
    else
        ask(c, CNK_GROUP_DESCRIBE, described);
}

/* Returns 200, or the status of the refusal. */
static int add_offset(group_change *c, const cnk_http_request *r, const cnk_json_value *v) {
    const cnk_route route = {.topic = cnk_api_text(v, "topic"), .partition = (int32_t)cnk_api_number(v, "partition")};
    const cnk_meta_topic *topic =
        strlen(route.topic.p) == route.topic.len ? cnk_api_topic(&c->call, route.topic.p) : NULL;
    const size_t i = c->bounds.part_count++;
    if (!cnk_api_authorize(r, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, route.topic.p)) return 403;
    if (!topic || route.partition >= topic->partition_count)
        return cnk_http_refuse(r, 404, "there is no such topic or partition");
    c->bounds.parts[i] = (cnk_list_offsets_part){.route = route, .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
    c->offsets[i] = (cnk_coord_offset){.partition = route.partition,
                                       .leader_epoch = -1,
                                       .offset = cnk_api_number(v, "offset"),
                                       .timestamp_ms = -1,
                                       .metadata = cnk_text_of("")};
    if (cnk_api_text(v, "metadata").p) c->offsets[i].metadata = cnk_api_text(v, "metadata");
    if (i == 0 || !cnk_text_equal(c->topics[c->topic_count - 1].name, route.topic))
        c->topics[c->topic_count++] = (cnk_coord_topic){route.topic, topic->id, &c->offsets[i], 0};
    c->topics[c->topic_count - 1].offset_count++;
    return 200;
}

static int offsets_begin(cnk_api_call *call, cnk_http_request *r) {
    group_change *c = (group_change *)call;
    const cnk_json_value *list = cnk_json_member(call->asked, "offsets");
    if (list->count == 0 || list->count > OFFSETS_MAX) return cnk_http_refuse(r, 400, "give 1 to 10,000 offsets");

    c->member = cnk_api_text(call->asked, "member");
    if ((c->member.p != NULL) != (cnk_api_number(call->asked, "generation") >= 0))
        return cnk_http_refuse(r, 400, "give both member and generation, or neither");

    c->bounds = (cnk_list_offsets){.context = cnk_api_context(call, CNK_API_CHANGE_MS), .current = true};
    c->bounds.parts = cnk_api_array(call, list->count, sizeof *c->bounds.parts);
    c->offsets = cnk_api_array(call, list->count, sizeof *c->offsets);
    c->topics = cnk_api_array(call, list->count, sizeof *c->topics);
    if (!c->bounds.parts || !c->offsets || !c->topics) return cnk_http_refuse(r, 503, "out of memory");
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        const int status = add_offset(c, r, v);
        if (status != 200) return status;
    }
    cnk_service_list_offsets(&call->task, &c->bounds, bounded);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_group_offsets_post = {.size = sizeof(group_change), .run = offsets_begin};
