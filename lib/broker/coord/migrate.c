/* Converts a group with members from classic to consumer, and back. Either way is one batch, and the offsets stay.
 *
 * Up: the generation becomes the epoch. A member owns its last assignment. It also has to give up the other partitions
 * that its subscription lists as owned.
 *
 * Down: once only classic members are left, and all have the same epoch. That becomes the generation, so none of them
 * loses a commit. The record names no leader, which makes the group rebalance, also after a crash.
 *
 * Owner: the instance's shard. */
#include "broker/coord/classic_protocol.h"
#include "broker/coord/consumer.h"

#define CHUNK_BYTES 4096

static void put_member(cnk_part_writer *w, cnk_classic_codec *codec, const cnk_member *m, int32_t epoch) {
    cnk_text bytes = cnk_member_metadata(m, cnk_text_of(m->group->protocol));
    if (bytes.p == NULL && m->protocol_count > 0) bytes = m->protocols[0].metadata;
    const cnk_classic_subscription subscription = cnk_classic_subscription_read(codec, bytes);
    const cnk_member_info info = {.instance_id = m->instance_id,
                                  .rack = subscription.rack,
                                  .client_id = m->client_id,
                                  .client_host = m->client_host,
                                  .topics = subscription.topics,
                                  .rebalance_timeout_ms = m->rebalance_timeout_ms,
                                  .session_timeout_ms = m->session_timeout_ms,
                                  .protocols = m->protocols,
                                  .protocol_count = m->protocol_count};
    cnk_member_current current = {.epoch = epoch, .previous_epoch = epoch, .revoking.at = subscription.owned.at};
    current.assigned = cnk_classic_assignment_read(codec, (cnk_text){(const char *)m->assignment, m->assignment_len});
    for (size_t i = 0; i < current.assigned.count; i++) current.assigned.at[i].epoch = epoch;
    for (size_t i = 0; i < subscription.owned.count; i++) {
        if (cnk_assignment_find(current.assigned, &subscription.owned.at[i])) continue;
        subscription.owned.at[i].epoch = epoch;
        current.revoking.at[current.revoking.count++] = subscription.owned.at[i];
        current.state = CNK_MEMBER_UNREVOKED;
    }
    cnk_part_info_write(cnk_part_value(w), CNK_GROUP_CONSUMER, &info);
    cnk_part_put(w, CNK_PART_MEMBER, m->id);
    cnk_part_target_write(cnk_part_value(w), current.assigned);
    cnk_part_put(w, CNK_PART_TARGET, m->id);
    cnk_part_current_write(cnk_part_value(w), CNK_GROUP_CONSUMER, &current);
    cnk_part_put(w, CNK_PART_CURRENT, m->id);
}

/* If the append fails, the members are as if their connections had closed. */
static void answer_waiting(cnk_group *g, cnk_coord_out *out) {
    CNK_LIST_EACH (node, &g->members) {
        cnk_member *m = CNK_CONTAINER(node, cnk_member, node);
        if (m->join) cnk_coord_out_answer(out, &m->join->head, CHRONIK_EREBALANCE);
        if (m->sync) cnk_coord_out_answer(out, &m->sync->head, CHRONIK_EREBALANCE);
        m->join = m->sync = NULL;
    }
}

static int refuse(cnk_group_request *call, cnk_coord_out *out, const char *why) {
    cnk_coord_out_discard(out);
    return cnk_members_refuse(call, out, CHRONIK_EGROUPNOTFOUND,
                              "The group has classic members and cannot be converted: %s. Stop them first.", why);
}

int cnk_migrate_up(cnk_group *g, cnk_group_request *call, cnk_coord_out *out) {
    cnk_groups *m = g->groups;
    cnk_classic_codec codec = {.image = cnk_coord_image(m->instance), .memory.arena = &call->head.arena};
    cnk_part_writer w = {.kind = m->kind_of(CNK_GROUP_CONSUMER), .group = call->head.key, .out = out};
    const int32_t epoch = g->generation > 0 ? g->generation : CNK_PART_FIRST_EPOCH;
    if (!(cnk_meta_group_settings(codec.image, w.group).migration & CNK_MIGRATE_UP))
        return refuse(call, out, "group.consumer.migration.policy forbids it");
    if (!cnk_text_is(cnk_text_of(g->protocol_type), "consumer")) return refuse(call, out, "they are not consumers");
    w.error = cnk_classic_tombstone(g, out);
    cnk_part_put_epoch(&w, NULL, epoch, 0); /* the hash differs, so a new target follows */
    cnk_part_put_target_epoch(&w, epoch);
    CNK_LIST_EACH (node, &g->members) {
        const cnk_member *member = CNK_CONTAINER(node, cnk_member, node);
        if (!member->is_new) put_member(&w, &codec, member, epoch); /* a new one owns nothing, and joins again */
    }
    if (codec.memory.error || (codec.left_out && !cnk_coord_image_current(m->instance)))
        return cnk_members_continue(call, out, CHRONIK_EAGAIN);
    if (codec.unreadable) return refuse(call, out, "their assignor has data of its own");
    if (w.error == CHRONIK_ETOOLARGE) return refuse(call, out, "its records exceed 8 MiB");
    answer_waiting(g, out);
    return cnk_members_continue(call, out, w.error);
}

static bool all_at(const cnk_part *part, int32_t epoch) {
    CNK_LIST_EACH (node, &part->members) {
        const cnk_member_current *current = &CNK_CONTAINER(node, cnk_part_member, node)->current;
        if (current->epoch != epoch || current->revoking.count > 0) return false;
    }
    return epoch > 0;
}

static int put_classic(const cnk_part *part, const cnk_coord_group_value *group, cnk_classic_codec *codec,
                       cnk_coord_out *out) {
    cnk_writer key, value;
    cnk_writer_growing(&key, 0);
    cnk_coord_group_key_write(&key, cnk_group_id(part->group));
    cnk_writer_growing(&value, CNK_COORD_BATCH_BYTES_MAX);
    cnk_coord_group_value_write(&value, group);
    CNK_LIST_EACH (node, &part->members) {
        const cnk_part_member *member = CNK_CONTAINER(node, cnk_part_member, node);
        const cnk_member_info *info = &member->info;
        const cnk_text subscription = cnk_mixed_metadata(info, group->protocol);
        const cnk_coord_member_value stored = {
            member->id,
            info->instance_id,
            info->client_id,
            info->client_host,
            info->rebalance_timeout_ms,
            info->session_timeout_ms,
            subscription,
            cnk_classic_assignment_write(codec, member->current.assigned, subscription)};
        cnk_coord_member_value_write(&value, &stored);
    }
    const int rc = codec->memory.error ? codec->memory.error : cnk_coord_out_record(out, &key, &value);
    cnk_writer_free(&key);
    cnk_writer_free(&value);
    return rc;
}

int cnk_migrate_down(const cnk_part *part, cnk_coord_out *out) {
    const cnk_groups *m = part->group->groups;
    cnk_arena arena;
    cnk_classic_codec codec = {.image = cnk_part_image(part), .memory.arena = &arena};
    if (part->classic == 0 || part->classic < part->by_id.count ||
        part->classic > (size_t)m->shard->settings.members_max)
        return 0;
    if (!(cnk_meta_group_settings(codec.image, cnk_group_id(part->group)).migration & CNK_MIGRATE_DOWN)) return 0;
    const cnk_part_member *first = CNK_CONTAINER(part->members.next, cnk_part_member, node);
    const cnk_coord_group_value group = {
        .protocol_type = cnk_text_of("consumer"),
        .protocol = cnk_mixed_protocol(part, first->info.protocols, first->info.protocol_count),
        .generation = first->current.epoch,
        .state_ms = out->now_ms,
        .member_count = (int32_t)part->classic};
    if (group.protocol.p == NULL || !all_at(part, group.generation)) return 0;
    cnk_arena_init(&arena, CHUNK_BYTES, 0);
    int rc = put_classic(part, &group, &codec, out);
    cnk_arena_free(&arena);
    if (rc == 0 && codec.left_out && !cnk_coord_image_current(m->instance)) rc = CHRONIK_EAGAIN;
    return rc ? rc : cnk_part_tombstones(part, out);
}
