/* Classic members of a consumer group. They follow the target like the others, and none of them is a leader.
 *
 *   Heartbeat   REBALANCE_IN_PROGRESS when the member has to move. It has to join within its rebalance timeout
 *   JoinGroup   reports the partitions that it owns, and moves it. The generation is its epoch. It has to sync in time
 *   SyncGroup   tells its assignment
 *
 * They get only the errors of the classic protocol.
 *
 * Owner: the instance's shard. */
#include "broker/coord/classic_protocol.h"
#include "broker/coord/consumer.h"
#include "broker/coord/target.h"

cnk_text cnk_mixed_metadata(const cnk_member_info *info, cnk_text protocol) {
    for (size_t i = 0; i < info->protocol_count; i++)
        if (cnk_text_equal(info->protocols[i].name, protocol)) return info->protocols[i].metadata;
    return (cnk_text){NULL, 0};
}

cnk_text cnk_mixed_protocol(const cnk_part *part, const cnk_coord_protocol *protocols, size_t count) {
    for (size_t i = 0; i < count; i++) {
        size_t speakers = 0;
        CNK_LIST_EACH (node, &part->members)
            speakers +=
                cnk_mixed_metadata(&CNK_CONTAINER(node, cnk_part_member, node)->info, protocols[i].name).p != NULL;
        if (speakers == part->classic) return protocols[i].name;
    }
    return (cnk_text){NULL, 0};
}

static cnk_part *begin(const cnk_groups *m, const cnk_group_request *call, cnk_coord_out *out) {
    out->clean = out->rebalance = true;
    return cnk_part_find(m, call->head.key, CNK_GROUP_CONSUMER);
}

static int answer(cnk_group_request *call, cnk_coord_out *out, int error) {
    if (error != 0) call->protocol_type = call->protocol_name = (cnk_text){NULL, 0};
    cnk_coord_out_answer(out, &call->head, error);
    return 0;
}

static int error_of(const cnk_groups *m, const cnk_classic_codec *codec) {
    if (codec->memory.error || (codec->left_out && !cnk_coord_image_current(m->instance)))
        return CHRONIK_ECOORDINATORUNAVAILABLE;
    return codec->unreadable ? CHRONIK_EGROUPPROTOCOL : 0;
}

/* ---- join ------------------------------------------------------------------------------------------------------- */

static int check_join(const cnk_part *part, cnk_group_request *call) {
    const cnk_groups *m = part->group->groups;
    const bool has_id = call->member_id.len > 0, is_static = call->instance_id.p != NULL;
    const int32_t policy = cnk_meta_group_settings(cnk_part_image(part), call->head.key).migration;
    if (policy == 0 && part->classic == 0) return CHRONIK_EGROUPPROTOCOL;
    if (!cnk_text_is(call->protocol_type, "consumer") ||
        cnk_mixed_protocol(part, call->protocols, call->protocol_count).p == NULL)
        return CHRONIK_EGROUPPROTOCOL;
    if (call->member_id.len > INT16_MAX) return CHRONIK_EUNKNOWNMEMBER;
    if (cnk_members_name(m, call) != 0) return CHRONIK_ECOORDINATORUNAVAILABLE;
    if (is_static && has_id) return cnk_members_check(part, call->member_id, call->instance_id);
    if (cnk_part_member_of(part, call->ret_member_id) || cnk_part_instance(part, call->instance_id)) return 0;
    if (cnk_members_full(part, call->ret_member_id)) return CHRONIK_EGROUPFULL;
    return has_id || is_static || call->version < 4 ? 0 : CHRONIK_EMEMBERIDREQUIRED;
}

/* As in Kafka, a refusal has a member id only if it hands one out. */
static int refuse_join(cnk_group_request *call, cnk_coord_out *out, int error) {
    if (error != CHRONIK_EMEMBERIDREQUIRED) call->ret_member_id = cnk_text_of("");
    return answer(call, out, error);
}

static int store(const cnk_part *part, const cnk_group_request *call, const cnk_classic_subscription *subscription,
                 cnk_coord_out *out) {
    const cnk_part_member *holder = cnk_part_instance(part, call->instance_id);
    if (holder && !cnk_text_equal(holder->id, call->ret_member_id)) {
        cnk_part_writer w = cnk_part_writer_of(part, out);
        cnk_members_put_successor(&w, holder, call->ret_member_id);
        return w.error;
    }
    const cnk_member_info info = {.instance_id = call->instance_id,
                                  .rack = subscription->rack,
                                  .client_id = call->client_id,
                                  .client_host = call->client_host,
                                  .topics = subscription->topics,
                                  .rebalance_timeout_ms = call->rebalance_timeout_ms,
                                  .session_timeout_ms = call->session_timeout_ms,
                                  .protocols = call->protocols,
                                  .protocol_count = call->protocol_count};
    return cnk_heartbeat_store(part, call->ret_member_id, &info, out);
}

int cnk_mixed_join(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_part *part = begin(m, call, out);
    cnk_classic_codec codec = {.image = cnk_part_image(part), .memory.arena = &call->head.arena};
    cnk_member_current next;
    if (part->by_id.count == 0) return cnk_classic_join(m, call, out);
    int rc = cnk_classic_join_begin(m, call);
    if (rc == 0) rc = check_join(part, call);
    if (rc != 0) return refuse_join(call, out, rc);
    cnk_classic_subscription subscription = cnk_classic_subscription_read(&codec, call->protocols[0].metadata);
    rc = error_of(m, &codec);
    if (rc != 0) return refuse_join(call, out, rc);
    rc = store(part, call, &subscription, out);
    if (rc == CHRONIK_ETOOLARGE && out->records.count == 0) return refuse_join(call, out, CHRONIK_EGROUPPROTOCOL);
    if (rc == 0 && out->records.count == 0) rc = cnk_target_advance(part, out);
    if (rc != 0 || out->records.count > 0) return cnk_members_continue(call, out, rc);
    cnk_part_member *member = cnk_part_member_of(part, call->ret_member_id);
    if (member->current.epoch <= 0) subscription.owned.count = 0; /* it has had no assignment under this id */
    rc = cnk_heartbeat_reconcile(member, call, &subscription.owned, out, &next);
    cnk_members_session_start(member);
    cnk_members_rebalance_start(member);
    call->ret_generation = next.epoch;
    call->protocol_name = call->protocols[0].name;
    cnk_coord_out_answer(out, &call->head, 0);
    return rc;
}

/* ---- sync, heartbeat, leave ------------------------------------------------------------------------------------- */

static int check_member(const cnk_part *part, const cnk_group_request *call) {
    const int rc = cnk_members_check(part, call->member_id, call->instance_id);
    if (rc != 0) return rc;
    const cnk_part_member *member = cnk_part_member_of(part, call->member_id);
    if (member->info.protocol_count == 0) return CHRONIK_EUNKNOWNMEMBER;
    return call->generation == member->current.epoch ? 0 : CHRONIK_EGENERATION;
}

int cnk_mixed_sync(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = begin(m, call, out);
    cnk_classic_codec codec = {.image = cnk_part_image(part), .memory.arena = &call->head.arena};
    const int rc = check_member(part, call);
    call->ret_assignment = (cnk_text){"", 0};
    if (rc != 0) return answer(call, out, rc);
    cnk_part_member *member = cnk_part_member_of(part, call->member_id);
    if ((call->protocol_type.p && !cnk_text_is(call->protocol_type, "consumer")) ||
        (call->protocol_name.p && cnk_mixed_metadata(&member->info, call->protocol_name).p == NULL))
        return answer(call, out, CHRONIK_EGROUPPROTOCOL);
    if (member->current.epoch != part->target_epoch && member->current.state != CNK_MEMBER_UNREVOKED)
        return answer(call, out, CHRONIK_EREBALANCE);
    call->ret_assignment =
        cnk_classic_assignment_write(&codec, member->current.assigned, member->info.protocols[0].metadata);
    cnk_coord_timer_clear(m->shard, &member->rebalance.timer);
    cnk_members_session_start(member);
    return answer(call, out, error_of(m, &codec));
}

/* A rebalance interrupts a classic member, so it waits until all its new partitions are free. */
static bool has_to_move(const cnk_part_member *member) {
    if (member->current.epoch != member->part->target_epoch || member->current.state == CNK_MEMBER_UNREVOKED)
        return true;
    if (member->current.state == CNK_MEMBER_STABLE) return false;
    for (size_t i = 0; i < member->target.count; i++) {
        const cnk_assigned *p = &member->target.at[i];
        if (!cnk_assignment_find(member->current.assigned, p) && cnk_part_owners(member->part, p) > 0) return false;
    }
    return true;
}

int cnk_mixed_heartbeat(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_part *part = begin(m, call, out);
    int rc = check_member(part, call);
    if (rc != 0) return answer(call, out, rc);
    cnk_part_member *member = cnk_part_member_of(part, call->member_id);
    cnk_members_session_start(member);
    rc = cnk_target_advance(part, out);
    if (rc != 0 || out->records.count > 0) return cnk_members_continue(call, out, rc);
    if (!has_to_move(member)) return answer(call, out, 0);
    if (!member->rebalance.timer.set) cnk_members_rebalance_start(member);
    return answer(call, out, CHRONIK_EREBALANCE);
}

/* An administrator may remove any member, and a static one by its instance id alone. */
int cnk_mixed_leave(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = begin(m, call, out);
    cnk_part_writer w = cnk_part_writer_of(part, out);
    for (size_t i = 0; i < call->member_count; i++) {
        cnk_coord_member *leaver = &call->members[i];
        const cnk_part_member *holder = cnk_part_instance(part, leaver->instance_id);
        const cnk_text id = holder && leaver->id.len == 0 ? holder->id : leaver->id;
        leaver->error = cnk_members_check(part, id, leaver->instance_id);
        if (leaver->error == 0) cnk_members_put_removal(&w, cnk_part_member_of(part, id));
    }
    if (out->records.count > 0) cnk_part_put_next_epoch(&w, part);
    cnk_coord_out_answer(out, &call->head, 0);
    return w.error;
}
