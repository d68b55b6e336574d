/* Groups as administrators see them: described, listed, deleted.
 *
 * Owner: the instance's shard. */
#include "broker/coord/classic_protocol.h"
#include "broker/coord/members.h"
#include "broker/coord/owners.h"
#include "broker/coord/share.h"

static int copy(cnk_group_request *call, cnk_text from, cnk_text *to) {
    char *p = cnk_arena_alloc(&call->head.arena, from.len + 1);
    if (p == NULL) return CHRONIK_ENOMEM;
    if (from.len > 0) memcpy(p, from.p, from.len);
    *to = (cnk_text){from.p ? p : NULL, from.len};
    return 0;
}

static cnk_text text_of(const char *s) { return (cnk_text){s ? s : "", s ? strlen(s) : 0}; }

static int describe_member(const cnk_group *g, const cnk_member *m, cnk_group_request *call, cnk_coord_member *to) {
    bool stable = g->state == CNK_COORD_STABLE; /* else what it has may be about to change */
    cnk_text none = {"", 0};
    *to = (cnk_coord_member){.error = 0};
    int rc = copy(call, m->id, &to->id);
    if (rc == 0) rc = copy(call, m->instance_id, &to->instance_id);
    if (rc == 0) rc = copy(call, m->client_id, &to->client_id);
    if (rc == 0) rc = copy(call, m->client_host, &to->client_host);
    if (rc == 0) rc = copy(call, stable ? cnk_member_metadata(m, text_of(g->protocol)) : none, &to->metadata);
    if (rc == 0) rc = copy(call, (cnk_text){(const char *)m->assignment, m->assignment_len}, &to->assignment);
    return rc;
}

static int describe(const cnk_group *g, cnk_group_request *call) {
    call->ret_state = g->state;
    call->members = cnk_arena_alloc(&call->head.arena, (g->by_id.count + 1) * sizeof *call->members);
    if (call->members == NULL) return CHRONIK_ENOMEM;
    int rc = copy(call, text_of(g->protocol_type), &call->protocol_type);
    if (rc == 0) rc = copy(call, text_of(g->state == CNK_COORD_STABLE ? g->protocol : NULL), &call->protocol_name);
    CNK_LIST_EACH (node, &g->members) {
        if (rc != 0) break;
        rc = describe_member(g, CNK_CONTAINER(node, cnk_member, node), call, &call->members[call->member_count++]);
    }
    return rc;
}

static cnk_assignment partitions_of(const cnk_part *part, cnk_assignment set, cnk_copier *memory) {
    return part->kind->partitions ? part->kind->partitions(part, set, memory) : cnk_copier_assignment(memory, set);
}

static void describe_part_member(const cnk_part_member *member, cnk_copier *memory, cnk_member_description *to) {
    const cnk_member_info *info = &member->info;
    to->id = cnk_copier_text(memory, member->id);
    to->classic = info->protocol_count > 0;
    to->info.instance_id = cnk_copier_text(memory, info->instance_id);
    to->info.rack = cnk_copier_text(memory, info->rack);
    to->info.regex = cnk_copier_text(memory, info->regex);
    to->info.client_id = cnk_copier_text(memory, info->client_id.p ? info->client_id : text_of(""));
    to->info.client_host = cnk_copier_text(memory, info->client_host.p ? info->client_host : text_of(""));
    to->info.topics = cnk_copier_names(memory, info->topics);
    to->current = member->current;
    to->current.assigned = partitions_of(member->part, member->current.assigned, memory);
    to->current.revoking = partitions_of(member->part, member->current.revoking, memory);
    to->target = partitions_of(member->part, member->target, memory);
}

static int describe_part(const cnk_part *part, cnk_group_request *call) {
    cnk_group_description *to = &call->ret_description;
    cnk_copier memory = {&call->head.arena, 0};
    const char *assignor = NULL;
    if (part->kind->assignor) (void)part->kind->assignor(part, &assignor);
    call->type = part->kind->type;
    call->ret_state = part->group->state;
    *to = (cnk_group_description){
        .epoch = part->epoch, .target_epoch = part->target_epoch, .assignor = text_of(assignor)};
    if (call->type != CNK_GROUP_SHARE && part->by_id.count == 0) to->target_epoch = part->epoch; /* nothing to assign */
    to->members = cnk_copier_array(&memory, part->by_id.count, sizeof *to->members);
    if (to->members == NULL) return CHRONIK_ENOMEM;
    CNK_LIST_EACH (node, &part->members)
        describe_part_member(CNK_CONTAINER(node, cnk_part_member, node), &memory, &to->members[to->member_count++]);
    return memory.error;
}

/* The members also come in the classic form, for callers that treat all groups alike. */
static int describe_both_ways(const cnk_part *part, cnk_group_request *call) {
    cnk_classic_codec codec = {.image = cnk_part_image(part), .memory = {&call->head.arena, describe_part(part, call)}};
    call->protocol_type = text_of(cnk_group_type_names[part->kind->type]);
    call->protocol_name = call->ret_description.assignor;
    call->members = cnk_copier_array(&codec.memory, part->by_id.count, sizeof *call->members);
    for (size_t i = 0; call->members && i < call->ret_description.member_count; i++) {
        const cnk_member_description *from = &call->ret_description.members[i];
        cnk_coord_member *to = &call->members[call->member_count++];
        *to = (cnk_coord_member){.id = from->id,
                                 .instance_id = from->info.instance_id,
                                 .client_id = from->info.client_id,
                                 .client_host = from->info.client_host};
        to->metadata = cnk_classic_subscription_write(&codec, from->info.topics);
        to->assignment = cnk_classic_assignment_write(&codec, from->current.assigned, to->metadata);
    }
    return codec.memory.error;
}

int cnk_groups_describe_members(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = cnk_part_find(m, call->head.key, call->type);
    if (part == NULL || cnk_offsets_hide_group(part->group)) return cnk_members_no_group(m, call, out);
    out->clean = true;
    cnk_coord_out_answer(out, &call->head, 0);
    return describe_part(part, call);
}

int cnk_groups_describe(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_group *g = cnk_groups_find(m, call->head.key);
    if (g && cnk_offsets_hide_group(g)) g = NULL;
    out->clean = true;
    call->member_count = 0;
    call->ret_state = CNK_COORD_DEAD;
    call->ret_is_of_others = cnk_owners_is_of_others(g, call);
    call->protocol_type = call->protocol_name = (cnk_text){"", 0};
    call->type = CNK_GROUP_CLASSIC;
    int rc = g == NULL ? CHRONIK_EGROUPNOTFOUND : g->part ? describe_both_ways(g->part, call) : describe(g, call);
    cnk_coord_out_answer(out, &call->head, rc);
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

/* With an id, a topic chooses the groups whose readers may have begun without its offsets. Without, it chooses those whose
 * members read the name. The members of a share group hold no position, so they do not count. */
static bool is_chosen(const cnk_group *g, const cnk_coord_topic *topic) {
    if (!cnk_uuid_is_zero(&topic->id))
        return !cnk_coord_group_is_reserved(cnk_group_id(g)) && cnk_offsets_bypassed(g, topic);
    return !(g->part && g->part->kind->type == CNK_GROUP_SHARE) && cnk_group_subscribed(g, topic->name);
}

/* Lists the groups of this partition, or those that the call's topic chooses. The caller checks the rights. */
int cnk_groups_list(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    if (call->type == CNK_GROUP_SHARE) return cnk_share_list_workers(m, call, out);

    int rc = 0;
    out->clean = true;
    call->ret_group_count = 0;
    call->ret_groups = cnk_arena_alloc(&call->head.arena, (m->groups.count + 1) * sizeof *call->ret_groups);
    if (call->ret_groups == NULL) rc = CHRONIK_ENOMEM;
    CNK_LIST_EACH (node, &m->order) {
        if (rc != 0) break;
        const cnk_group *g = CNK_CONTAINER(node, cnk_group, node);
        if (!call->all_topics && !cnk_coord_group_is_listed(cnk_group_id(g))) continue;
        if (call->topic_count > 0 ? !is_chosen(g, call->topics) : cnk_offsets_hide_group(g)) continue;
        cnk_coord_listed *to = &call->ret_groups[call->ret_group_count++];
        to->topic = (cnk_uuid){0};
        to->state = g->state;
        to->type = g->part ? g->part->kind->type : CNK_GROUP_CLASSIC;
        rc = copy(call, cnk_group_id(g), &to->id);
        if (rc == 0)
            rc = copy(call, text_of(g->part ? cnk_group_type_names[to->type] : g->protocol_type), &to->protocol_type);
    }
    cnk_coord_out_answer(out, &call->head, rc);
    return rc;
}

int cnk_groups_delete(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_group *g = cnk_groups_find(m, call->head.key);
    out->clean = true;
    int rc = g == NULL ? CHRONIK_EGROUPNOTFOUND : g->state != CNK_COORD_EMPTY ? CHRONIK_ENONEMPTYGROUP : 0;
    cnk_coord_out_answer(out, &call->head, rc);
    if (rc != 0) return 0;
    rc = cnk_offsets_tombstones(g, out);
    return rc ? rc : cnk_groups_tombstone(g, out);
}
