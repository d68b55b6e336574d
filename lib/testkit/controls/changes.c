/* See changes.h. This is the only file that sets `by_test`. */
#include "testkit/controls/changes.h"

#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "testkit/controls/survey.h"

static const cnk_context this_node = {0};

void cnk_testkit_offset_put(cnk_writer *to, cnk_text topic, int32_t partition, int64_t offset) {
    cnk_json_object(to, NULL);
    cnk_json_text(to, "topic", topic);
    cnk_json_int(to, "partition", partition);
    cnk_json_int(to, "offset", offset);
    cnk_json_object_end(to);
}

/* ---- trimming ------------------------------------------------------------------------------------------------------- */

typedef struct trim_job {
    testkit_job job;
    cnk_delete_records op;
} trim_job;

/* The caller looks at the partitions' starts, so the errors of followers do not matter. */
static void on_trimmed(cnk_service_task *task) { cnk_testkit_job_end(CNK_CONTAINER(task, testkit_job, task), 0); }

static void trim(testkit_job *job) {
    cnk_delete_records *op = &((trim_job *)job)->op;
    const cnk_json_value *offsets = cnk_json_member(job->asked, "offsets");

    *op = (cnk_delete_records){.context = &this_node, .by_test = true};
    if (offsets) op->parts = cnk_copier_array(&(cnk_copier){&job->arena, 0}, offsets->count, sizeof *op->parts);
    if (!op->parts) {
        cnk_testkit_job_end(job, CHRONIK_ENOMEM);
        return;
    }

    for (const cnk_json_value *o = offsets->first; o; o = o->next)
        op->parts[op->part_count++] = (cnk_delete_records_part){
            .route = {.topic = cnk_api_text(o, "topic"), .partition = (int32_t)cnk_api_number(o, "partition")},
            .offset = cnk_api_number(o, "offset")};
    cnk_service_delete_records(&job->task, op, on_trimmed);
}

const testkit_job_kind cnk_testkit_trim_job = {sizeof(trim_job), trim};

/* ---- groups --------------------------------------------------------------------------------------------------------- */

typedef struct group_job {
    testkit_job job;
    cnk_group_call op;
    testkit_leave leave;
} group_job;

/* Share and streams groups have no LeaveGroup, so the call is the member's last heartbeat. */
cnk_group_call cnk_testkit_leave_call(const cnk_context *context, cnk_group_type type, cnk_text group,
                                      testkit_leave *leave) {
    const bool has_leave = type == CNK_GROUP_CLASSIC || type == CNK_GROUP_CONSUMER;
    cnk_group_call op =
        cnk_testkit_group_call(context, has_leave ? CNK_GROUP_LEAVE : CNK_GROUP_MEMBER_HEARTBEAT, group);

    if (has_leave) {
        op.call.members = &leave->member;
        op.call.member_count = 1;
    } else {
        op.call.type = type;
        op.call.member_id = leave->member.id;
        op.call.generation = CNK_MEMBER_LEAVES;
        op.call.rebalance_timeout_ms = -1;
        op.call.more = type == CNK_GROUP_STREAMS ? &leave->streams : NULL;
    }
    return op;
}

static void on_changed(cnk_service_task *task) {
    group_job *g = CNK_CONTAINER(task, group_job, job.task);
    int error = task->error;

    for (size_t i = 0; !error && i < g->op.call.topic_count; i++) error = g->op.call.topics[i].offsets->error;
    cnk_broker_group_end(&g->op);

    cnk_json_int(&g->job.response, "error", -error);
    cnk_testkit_job_end(&g->job, 0);
}

static int take_offsets(testkit_job *job, const cnk_json_value *list, cnk_group_request *call) {
    cnk_copier memory = {&job->arena, 0};
    cnk_coord_offset *offset = cnk_copier_array(&memory, list->count, sizeof *offset);
    call->topics = cnk_copier_array(&memory, list->count, sizeof *call->topics);

    for (const cnk_json_value *o = list->first; o && !memory.error; o = o->next) {
        const cnk_text name = cnk_api_text(o, "topic");
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(job->kit->shard), name.p, name.len);
        if (!topic) continue; /* it has just been deleted */

        *offset = (cnk_coord_offset){.partition = (int32_t)cnk_api_number(o, "partition"),
                                     .offset = cnk_api_number(o, "offset"),
                                     .leader_epoch = -1,
                                     .timestamp_ms = -1,
                                     .metadata = {"", 0}};
        call->topics[call->topic_count++] = (cnk_coord_topic){name, topic->id, offset++, 1};
    }
    return memory.error;
}

static void change_group(testkit_job *job) {
    cnk_group_call *op = &((group_job *)job)->op;
    const cnk_json_value *offsets = cnk_json_member(job->asked, "offsets");
    const cnk_group_kind kind = offsets ? CNK_GROUP_OFFSET_COMMIT : CNK_GROUP_HEARTBEAT;

    *op = cnk_testkit_group_call(&this_node, kind, cnk_api_text(job->asked, "group"));
    op->call.by_test = true;

    testkit_leave *leave = &((group_job *)job)->leave;
    const int64_t type = cnk_api_number(job->asked, "type");
    leave->member.id = cnk_api_text(job->asked, "leaver");
    if (leave->member.id.p && type >= 0 && type < CNK_GROUP_TYPES)
        *op = cnk_testkit_leave_call(&this_node, (cnk_group_type)type, op->call.head.key, leave);

    const int rc = offsets ? take_offsets(job, offsets, &op->call) : 0;
    if (rc)
        cnk_testkit_job_end(job, rc);
    else
        cnk_testkit_group_ask(&job->task, op, on_changed);
}

const testkit_job_kind cnk_testkit_group_job = {sizeof(group_job), change_group};

int cnk_testkit_group_job_error(const testkit_relay *relay) {
    int error = CHRONIK_ECOORDINATORUNAVAILABLE;

    for (size_t i = 0; i < relay->count && error; i++) {
        const int of_node =
            relay->replies[i].response ? (int)-cnk_api_number(relay->replies[i].response, "error") : error;
        if (of_node != CHRONIK_ENOTCOORDINATOR) error = of_node;
    }
    return error;
}
