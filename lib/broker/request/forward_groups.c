/* The row of calls to the coordinators of groups (E7), with the rights that Kafka's requests need (E8).
 *
 * A coordinator writes its answer over the question. A retry needs the question unchanged, so the call takes this way
 * even if this node leads. Only the last answer is copied into the caller's struct.
 *
 * Owner: the caller's shard; at the leader, the shard that serves the call. */
#include "broker/request/forward_groups.h"

#include "broker/request/groups.h"

typedef struct group_args {
    cnk_group_call op; /* first: the caller's own struct serves as the question */
    bool outdated;     /* the commit names a topic that has been deleted since; nothing was stored */
} group_args;

typedef struct far_group {
    cnk_forward call;
    cnk_route route;
    cnk_group_call *op;
    group_args answer;
} far_group;

/* ---- rights ----------------------------------------------------------------------------------------------------- */

static const struct {
    cnk_right group, topics;
} rights[CNK_GROUP_KINDS] = {
    [CNK_GROUP_OFFSET_COMMIT] = {CNK_RIGHT_READ, CNK_RIGHT_READ},
    [CNK_GROUP_OFFSET_FETCH] = {CNK_RIGHT_DESCRIBE, CNK_RIGHT_DESCRIBE},
    [CNK_GROUP_OFFSET_DELETE] = {CNK_RIGHT_DELETE, CNK_RIGHT_READ},
    [CNK_GROUP_JOIN] = {CNK_RIGHT_READ, CNK_RIGHT_NONE},
    [CNK_GROUP_SYNC] = {CNK_RIGHT_READ, CNK_RIGHT_NONE},
    [CNK_GROUP_HEARTBEAT] = {CNK_RIGHT_READ, CNK_RIGHT_NONE},
    [CNK_GROUP_LEAVE] = {CNK_RIGHT_READ, CNK_RIGHT_NONE},
    [CNK_GROUP_DESCRIBE] = {CNK_RIGHT_DESCRIBE, CNK_RIGHT_NONE},
    [CNK_GROUP_LIST] = {CNK_RIGHT_NONE, CNK_RIGHT_NONE}, /* see hide */
    [CNK_GROUP_DELETE] = {CNK_RIGHT_DELETE, CNK_RIGHT_NONE},
    [CNK_GROUP_MEMBER_HEARTBEAT] = {CNK_RIGHT_READ, CNK_RIGHT_DESCRIBE},
    [CNK_GROUP_SHARE_TOPICS] = {CNK_RIGHT_DESCRIBE, CNK_RIGHT_NONE},
    [CNK_GROUP_SHARE_RESET] = {CNK_RIGHT_READ, CNK_RIGHT_READ},
    [CNK_GROUP_SHARE_FORGET] = {CNK_RIGHT_DELETE, CNK_RIGHT_READ},
    [CNK_GROUP_MEMBER_DESCRIBE] = {CNK_RIGHT_DESCRIBE, CNK_RIGHT_NONE},
};

static int may(const cnk_context *context, const cnk_meta_topic *topic, const void *args) {
    const cnk_group_call *op = args;
    const cnk_group_request *r = &op->call;
    (void)topic;
    int rc = cnk_request_forward_needs(context, rights[r->head.kind].group, CNK_RESOURCE_GROUP, r->head.key);
    if (rc == 0 && op->claim.transactional_id.p)
        rc = cnk_request_forward_needs(context, CNK_RIGHT_WRITE, CNK_RESOURCE_TXN_ID, op->claim.transactional_id);
    for (size_t i = 0; rc == 0 && i < r->topic_count; i++)
        rc = cnk_request_forward_needs(context, rights[r->head.kind].topics, CNK_RESOURCE_TOPIC, r->topics[i].name);
    for (size_t i = 0; rc == 0 && i < r->heartbeat.topics.count; i++)
        rc = cnk_request_forward_needs(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, r->heartbeat.topics.at[i]);
    return rc;
}

static bool lists_topics(const cnk_group_request *r) {
    return r->head.kind == CNK_GROUP_SHARE_TOPICS || (r->head.kind == CNK_GROUP_OFFSET_FETCH && r->all_topics);
}

/* Removes from an answer the groups and topics that the asker may not describe. */
static void hide(const cnk_context *context, cnk_group_request *r) {
    size_t kept = 0;
    if (lists_topics(r)) {
        for (size_t i = 0; i < r->topic_count; i++)
            if (cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, r->topics[i].name))
                r->topics[kept++] = r->topics[i];
        r->topic_count = kept;
    } else if (r->head.kind == CNK_GROUP_LIST &&
               !cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME))) {
        for (size_t i = 0; i < r->ret_group_count; i++)
            if (cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_GROUP, r->ret_groups[i].id))
                r->ret_groups[kept++] = r->ret_groups[i];
        r->ret_group_count = kept;
    }
}

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

/* The caller's own arrays get the answers for the partitions that it has named. */
static int take_topics(cnk_group_request *to, const cnk_group_request *from) {
    if (lists_topics(to)) {
        to->topics = from->topics;
        to->topic_count = from->topic_count;
        return 0;
    }
    if (from->topic_count != to->topic_count) return CHRONIK_EPROTO;
    for (size_t t = 0; t < to->topic_count; t++) {
        cnk_coord_topic *topic = &to->topics[t];
        if (from->topics[t].offset_count != topic->offset_count) return CHRONIK_EPROTO;
        topic->id = from->topics[t].id;
        for (size_t i = 0; i < topic->offset_count; i++) {
            if (to->head.kind == CNK_GROUP_OFFSET_FETCH) topic->offsets[i] = from->topics[t].offsets[i];
            topic->offsets[i].error = from->topics[t].offsets[i].error;
        }
    }
    return 0;
}

static int take_members(cnk_group_request *to, const cnk_group_request *from) {
    if (to->head.kind == CNK_GROUP_JOIN || to->head.kind == CNK_GROUP_DESCRIBE) {
        to->members = from->members;
        to->member_count = from->member_count;
    } else if (to->head.kind == CNK_GROUP_LEAVE) {
        if (from->member_count != to->member_count) return CHRONIK_EPROTO;
        for (size_t i = 0; i < to->member_count; i++) to->members[i].error = from->members[i].error;
    }
    return 0;
}

static int take(far_group *f) {
    cnk_group_request *to = &f->op->call;
    const cnk_group_request *from = &f->answer.op.call;
    if (f->answer.outdated) return CHRONIK_ECOORDINATORUNAVAILABLE; /* the caller looks the topic up again */
    to->head.arena = cnk_request_forward_take_arena(&f->call);
    to->protocol_type = from->protocol_type;
    to->protocol_name = from->protocol_name;
    to->ret_generation = from->ret_generation;
    to->ret_member_id = from->ret_member_id;
    to->ret_leader = from->ret_leader;
    to->ret_skip_assignment = from->ret_skip_assignment;
    to->ret_assignment = from->ret_assignment;
    to->ret_state = from->ret_state;
    to->ret_is_of_others = from->ret_is_of_others;
    to->type = from->type;
    to->ret_message = from->ret_message;
    to->ret_description = from->ret_description;
    to->heartbeat.ret_has_assignment = from->heartbeat.ret_has_assignment;
    to->heartbeat.ret_interval_ms = from->heartbeat.ret_interval_ms;
    to->heartbeat.ret_assignment = from->heartbeat.ret_assignment;
    to->ret_groups = from->ret_groups;
    to->ret_group_count = from->ret_group_count;
    int rc = f->call.error;
    if (rc == 0) rc = take_topics(to, from);
    return rc != 0 ? rc : take_members(to, from);
}

static void on_answer(cnk_forward *call) {
    far_group *f = CNK_CONTAINER(call, far_group, call);
    cnk_group_call *op = f->op;
    op->call.head.error = call->answered ? take(f) : call->error;
    op->node = f->route.leader.id;
    op->forward = NULL;
    cnk_request_forward_end(call);
    cnk_free(f);
    if (op->call.head.error == 0) hide(op->context, &op->call);
    op->done(op);
}

int cnk_request_forward_group(cnk_shard *shard, cnk_group_call *op) {
    const bool awaits_members = op->call.head.kind == CNK_GROUP_JOIN || op->call.head.kind == CNK_GROUP_SYNC;
    far_group *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    f->op = op;
    f->route = (cnk_route){.topic = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .partition = op->trip.partition};
    f->call = (cnk_forward){.row = &cnk_request_group_row,
                            .context = op->context,
                            .route = &f->route,
                            .question = op,
                            .answer = &f->answer,
                            .done = on_answer};
    if (awaits_members && op->context->deadline_ns == 0) f->call.deadline_ns = CNK_FORWARD_NEVER;
    const int rc = cnk_request_forward(shard, &f->call);
    if (rc != 0) {
        cnk_free(f);
        return rc;
    }
    op->forward = &f->call;
    return CNK_PENDING;
}

/* ---- the leader's end ------------------------------------------------------------------------------------------- */

static void served(cnk_group_call *op) {
    cnk_group_request *r = &op->call;
    if (r->head.error != 0) r->topic_count = r->ret_group_count = 0;
    if (r->head.error != 0 || r->head.kind == CNK_GROUP_SYNC) r->member_count = 0;
    hide(op->context, r);
    cnk_request_forward_answer(op->arg, r->head.error, NULL, 0);
}

static void serve(cnk_forwarded *call) {
    group_args *a = call->args;
    a->op.context = &call->context;
    a->op.partition = call->route.partition;
    a->op.done = served;
    a->op.arg = call;
    a->outdated = cnk_request_group_outdated(call->shard, &a->op);
    const int rc = a->outdated ? CNK_DONE : cnk_broker_group(call->shard, &a->op);
    if (rc < 0) a->op.call.head.error = rc;
    if (rc != CNK_PENDING) served(&a->op);
}

static void cancel(cnk_forwarded *call) { cnk_broker_group_cancel(call->args); }
static void end(cnk_forwarded *call) { cnk_broker_group_end(call->args); }

/* ---- the row ---------------------------------------------------------------------------------------------------- */

static const cnk_field offset_fields[] = {
    {CNK_FIELD(1, INT, cnk_coord_offset, partition)}, {CNK_FIELD(2, INT, cnk_coord_offset, leader_epoch)},
    {CNK_FIELD(3, INT, cnk_coord_offset, offset)},    {CNK_FIELD(4, INT, cnk_coord_offset, timestamp_ms)},
    {CNK_FIELD(5, TEXT, cnk_coord_offset, metadata)}, {CNK_FIELD(6, UUID, cnk_coord_offset, topic_id)},
    {CNK_FIELD(7, ERROR, cnk_coord_offset, error)},   {0},
};

static const cnk_field topic_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_coord_topic, name)},
    {CNK_FIELD(2, UUID, cnk_coord_topic, id)},
    {CNK_FIELD_ITEMS(3, cnk_coord_topic, offsets, offset_count, offset_fields)},
    {0},
};

static const cnk_field protocol_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_coord_protocol, name)},
    {CNK_FIELD(2, TEXT, cnk_coord_protocol, metadata)},
    {0},
};

static const cnk_field member_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_coord_member, id)},        {CNK_FIELD(2, TEXT, cnk_coord_member, instance_id)},
    {CNK_FIELD(3, TEXT, cnk_coord_member, client_id)}, {CNK_FIELD(4, TEXT, cnk_coord_member, client_host)},
    {CNK_FIELD(5, TEXT, cnk_coord_member, metadata)},  {CNK_FIELD(6, TEXT, cnk_coord_member, assignment)},
    {CNK_FIELD(7, ERROR, cnk_coord_member, error)},    {0},
};

static const cnk_field listed_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_coord_listed, id)},
    {CNK_FIELD(2, TEXT, cnk_coord_listed, protocol_type)},
    {CNK_FIELD(3, UINT, cnk_coord_listed, state), .limit = CNK_COORD_STATES},
    {CNK_FIELD(4, UINT, cnk_coord_listed, type), .limit = CNK_GROUP_TYPES},
    {CNK_FIELD(5, UUID, cnk_coord_listed, topic)},
    {0},
};

static const cnk_field name_fields[] = {{.tag = 1, .type = CNK_FIELD_TEXT, .size = sizeof(cnk_text)}, {0}};

static const cnk_field assigned_fields[] = {
    {CNK_FIELD(1, UUID, cnk_assigned, topic)},
    {CNK_FIELD(2, INT, cnk_assigned, partition)},
    {0},
};

static const cnk_field description_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_member_description, id)},
    {CNK_FIELD(2, BOOL, cnk_member_description, classic)},
    {CNK_FIELD(3, TEXT, cnk_member_description, info.instance_id)},
    {CNK_FIELD(4, TEXT, cnk_member_description, info.rack)},
    {CNK_FIELD(5, TEXT, cnk_member_description, info.regex)},
    {CNK_FIELD(6, TEXT, cnk_member_description, info.client_id)},
    {CNK_FIELD(7, TEXT, cnk_member_description, info.client_host)},
    {CNK_FIELD_ITEMS(8, cnk_member_description, info.topics.at, info.topics.count, name_fields)},
    {CNK_FIELD(9, INT, cnk_member_description, current.epoch)},
    {CNK_FIELD(10, UINT, cnk_member_description, current.state), .limit = CNK_MEMBER_UNRELEASED + 1},
    {CNK_FIELD_ITEMS(11, cnk_member_description, current.assigned.at, current.assigned.count, assigned_fields)},
    {CNK_FIELD_ITEMS(12, cnk_member_description, current.revoking.at, current.revoking.count, assigned_fields)},
    {CNK_FIELD_ITEMS(13, cnk_member_description, target.at, target.count, assigned_fields)},
    {0},
};

static const cnk_field asked[] = {
    {CNK_FIELD(1, UINT, cnk_group_call, call.head.kind), .limit = CNK_GROUP_KINDS},
    {CNK_FIELD(2, TEXT, cnk_group_call, call.head.key)},
    {CNK_FIELD(3, INT, cnk_group_call, call.version)},
    {CNK_FIELD(4, TEXT, cnk_group_call, call.member_id)},
    {CNK_FIELD(5, TEXT, cnk_group_call, call.instance_id)},
    {CNK_FIELD(6, INT, cnk_group_call, call.generation)},
    {CNK_FIELD_ITEMS(7, cnk_group_call, call.topics, call.topic_count, topic_fields)},
    {CNK_FIELD(8, BOOL, cnk_group_call, call.all_topics)},
    {CNK_FIELD(9, BOOL, cnk_group_call, call.stable)},
    {CNK_FIELD(10, BOOL, cnk_group_call, call.transactional)},
    {CNK_FIELD(11, INT, cnk_group_call, call.producer_id)},
    {CNK_FIELD(12, INT, cnk_group_call, call.producer_epoch)},
    {CNK_FIELD(13, INT, cnk_group_call, call.retention_ms)},
    {CNK_FIELD(14, TEXT, cnk_group_call, call.client_id)},
    {CNK_FIELD(15, TEXT, cnk_group_call, call.client_host)},
    {CNK_FIELD(16, INT, cnk_group_call, call.session_timeout_ms)},
    {CNK_FIELD(17, INT, cnk_group_call, call.rebalance_timeout_ms)},
    {CNK_FIELD(18, TEXT, cnk_group_call, call.protocol_type)},
    {CNK_FIELD(19, TEXT, cnk_group_call, call.protocol_name)},
    {CNK_FIELD_ITEMS(20, cnk_group_call, call.protocols, call.protocol_count, protocol_fields)},
    {CNK_FIELD_ITEMS(21, cnk_group_call, call.members, call.member_count, member_fields)},
    {CNK_FIELD(22, TEXT, cnk_group_call, claim.transactional_id)},
    {CNK_FIELD(23, INT, cnk_group_call, claim.producer_id)},
    {CNK_FIELD(24, INT, cnk_group_call, claim.producer_epoch)},
    {CNK_FIELD(25, BOOL, cnk_group_call, claim.add)},
    {CNK_FIELD(26, UINT, cnk_group_call, image_version)},
    {CNK_FIELD(27, BOOL, cnk_group_call, by_owner)},
    {CNK_FIELD(28, UINT, cnk_group_call, call.type), .limit = CNK_GROUP_TYPES},
    {CNK_FIELD(29, TEXT, cnk_group_call, call.heartbeat.rack)},
    {CNK_FIELD(30, TEXT, cnk_group_call, call.heartbeat.regex)},
    {CNK_FIELD(31, TEXT, cnk_group_call, call.heartbeat.assignor)},
    {CNK_FIELD(32, BOOL, cnk_group_call, call.heartbeat.has_topics)},
    {CNK_FIELD(33, BOOL, cnk_group_call, call.heartbeat.has_owned)},
    {CNK_FIELD_ITEMS(34, cnk_group_call, call.heartbeat.topics.at, call.heartbeat.topics.count, name_fields)},
    {CNK_FIELD_ITEMS(35, cnk_group_call, call.heartbeat.owned.at, call.heartbeat.owned.count, assigned_fields)},
    {0},
};

static const cnk_field answered[] = {
    {CNK_FIELD_ITEMS(1, group_args, op.call.topics, op.call.topic_count, topic_fields)},
    {CNK_FIELD_ITEMS(2, group_args, op.call.members, op.call.member_count, member_fields)},
    {CNK_FIELD(3, TEXT, group_args, op.call.protocol_type)},
    {CNK_FIELD(4, TEXT, group_args, op.call.protocol_name)},
    {CNK_FIELD(5, INT, group_args, op.call.ret_generation)},
    {CNK_FIELD(6, TEXT, group_args, op.call.ret_member_id)},
    {CNK_FIELD(7, TEXT, group_args, op.call.ret_leader)},
    {CNK_FIELD(8, BOOL, group_args, op.call.ret_skip_assignment)},
    {CNK_FIELD(9, TEXT, group_args, op.call.ret_assignment)},
    {CNK_FIELD(10, UINT, group_args, op.call.ret_state), .limit = CNK_COORD_STATES},
    {CNK_FIELD_ITEMS(11, group_args, op.call.ret_groups, op.call.ret_group_count, listed_fields)},
    {CNK_FIELD(12, BOOL, group_args, outdated)},
    {CNK_FIELD(13, UINT, group_args, op.call.type), .limit = CNK_GROUP_TYPES},
    {CNK_FIELD(14, TEXT, group_args, op.call.ret_message)},
    {CNK_FIELD(15, BOOL, group_args, op.call.heartbeat.ret_has_assignment)},
    {CNK_FIELD(16, INT, group_args, op.call.heartbeat.ret_interval_ms)},
    {CNK_FIELD_ITEMS(17, group_args, op.call.heartbeat.ret_assignment.at, op.call.heartbeat.ret_assignment.count,
                     assigned_fields)},
    {CNK_FIELD(18, INT, group_args, op.call.ret_description.epoch)},
    {CNK_FIELD(19, INT, group_args, op.call.ret_description.target_epoch)},
    {CNK_FIELD(20, TEXT, group_args, op.call.ret_description.assignor)},
    {CNK_FIELD_ITEMS(21, group_args, op.call.ret_description.members, op.call.ret_description.member_count,
                     description_fields)},
    {CNK_FIELD(22, BOOL, group_args, op.call.ret_is_of_others)},
    {0},
};

const cnk_forward_row cnk_request_group_row = {.kind = CNK_FORWARD_GROUP,
                                               .asked = asked,
                                               .answered = answered,
                                               .args_size = sizeof(group_args),
                                               .coordinator = true,
                                               .repeats = true,
                                               .may = may,
                                               .serve = serve,
                                               .cancel = cancel,
                                               .end = end};
