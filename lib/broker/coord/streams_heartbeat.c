/* The heartbeat of streams groups. Its steps store the topology and the member, make the target, and move the member.
 * The answer is a step of its own, so that its endpoints include that move.
 *
 * Owner: the instance's shard. */
#include <stdio.h>

#include "broker/coord/streams.h"

#define MEMBER_BYTES_MAX (256u << 10)

/* ---- the request ------------------------------------------------------------------------------------------------ */

/* NULL: the request is well-formed. */
static const char *flaw_of(const cnk_group_request *call, const cnk_streams_heartbeat *h) {
    const char *flaw = cnk_members_flaw(call, true);
    size_t lists = 0, tasks = 0;
    if (flaw) return flaw;
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) {
        lists += h->owned[role].at != NULL;
        tasks += h->owned[role].count;
    }
    if (lists > 0 && lists < CNK_TASK_ROLES) return "Send all three lists of tasks, or none.";
    if (call->generation != CNK_MEMBER_JOINS) return h->topology.p ? "Only a join may have a Topology." : NULL;
    if (lists == 0 || tasks > 0) return "A join needs three empty lists of tasks.";
    return h->topology.p ? NULL : "A join needs a Topology.";
}

static int decode(cnk_group_request *call, cnk_streams_heartbeat *h, cnk_coord_out *out) {
    cnk_copier memory = {&call->head.arena, 0};
    h->decoded = cnk_topology_read(h->topology, &memory);
    if (memory.error) return memory.error;
    if (h->decoded == NULL)
        return cnk_members_refuse(call, out, CHRONIK_ETOPOLOGY,
                                  "The topology has a negative epoch, a repeated id or a wrong index, or it exceeds %u "
                                  "bytes, %d subtopologies or %d topics.",
                                  CNK_TOPOLOGY_BYTES_MAX, CNK_TOPOLOGY_SUBTOPOLOGIES_MAX, CNK_GROUP_TOPICS_MAX);
    if (h->decoded->has_expression)
        return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST,
                                  "A source is a regular expression. Name its topics, or use group.protocol=classic.");
    return cnk_topology_validate(h->decoded)
               ? 0
               : cnk_members_refuse(call, out, CHRONIK_ETOPOLOGY, "%s", h->decoded->detail);
}

static int begin(cnk_group_request *call, cnk_streams_heartbeat *h, cnk_coord_out *out) {
    const char *flaw = flaw_of(call, h);
    h->ret = (struct cnk_streams_answer){0};
    h->decoded = NULL;
    h->moved = call->heartbeat.ret_has_assignment = false;
    if (flaw) return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST, "%s", flaw);
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) cnk_assignment_sort(&h->owned[role]);
    return h->topology.p ? decode(call, h, out) : 0;
}

/* A member with an older topology joins, and is told so. */
static bool is_new(const cnk_topology *sent, const cnk_topology *stored) {
    return sent && stored && sent->epoch >= stored->epoch && !cnk_topology_equal(sent, stored);
}

/* Only an empty group takes a new topology. This comes first, so that a refused static member replaces nobody. */
static int check_topology(const cnk_part *part, cnk_group_request *call, const cnk_topology *sent, cnk_coord_out *out) {
    if (part == NULL || part->by_id.count == 0 || !is_new(sent, cnk_streams_group_of(part)->topology)) return 0;
    return cnk_members_refuse(
        call, out, CHRONIK_EINVALIDREQUEST,
        "The group's members run another topology. Stop them all, and wait until the group is empty.");
}

/* A standby may have become active with the answer that was lost. */
static bool owns_more(const cnk_part_member *member, const cnk_group_request *call) {
    const cnk_streams_heartbeat *h = call->more;
    const cnk_assignment *assigned = cnk_streams_member_at(&member->node)->current.assigned;
    for (size_t role = 0; !h->moved && role < CNK_TASK_ROLES; role++) {
        size_t allowed = cnk_assignment_common(h->owned[role], assigned[role]);
        if (role == CNK_TASK_STANDBY) allowed += cnk_assignment_common(h->owned[role], assigned[CNK_TASK_ACTIVE]);
        if (h->owned[role].at == NULL || allowed < h->owned[role].count) return true;
    }
    return false;
}

/* A member may still have a task of a topic that was replaced by a smaller one. */
static bool owns_unknown(const cnk_topology *t, const cnk_streams_member *member, const cnk_streams_heartbeat *h) {
    for (size_t role = 0; t->status == CNK_STREAMS_READY && role < CNK_TASK_ROLES; role++)
        for (size_t i = 0; i < h->owned[role].count; i++) {
            const cnk_assigned *task = &h->owned[role].at[i];
            const cnk_subtopology *s = cnk_topology_find(t, &task->topic);
            if (s && task->partition >= 0 && task->partition < s->tasks) continue;
            if (!cnk_streams_tasks_have(member->current.assigned, task) &&
                !cnk_streams_tasks_have(member->current.revoking, task))
                return true;
        }
    return false;
}

/* ---- storing ---------------------------------------------------------------------------------------------------- */

static int store_topology(const cnk_part *part, cnk_group_request *call, cnk_text topology, cnk_coord_out *out) {
    if (topology.p == NULL)
        return cnk_members_refuse(call, out, CHRONIK_EFENCEDMEMBER, "The group has no topology. Join again.");
    cnk_part_writer w = cnk_part_writer_of(part, out);
    cnk_write_bytes(cnk_part_value(&w), topology.p, topology.len);
    cnk_part_put(&w, CNK_PART_EXTRA, (cnk_text){0});
    return w.error;
}

static cnk_streams_process process_of(const cnk_streams_member *member, const cnk_streams_heartbeat *h) {
    cnk_streams_process process = member && h->decoded == NULL ? member->process : (cnk_streams_process){.id = {"", 0}};
    if (h->decoded) process.topology_epoch = h->decoded->epoch;
    if (h->process.id.p) process.id = h->process.id;
    if (h->process.tags.at) process.tags = h->process.tags;
    if (h->process.host.p) {
        process.host = h->process.host;
        process.port = h->process.port;
    }
    return process;
}

/* The target depends only on the members and their processes. A member that moves into a process with one of its tasks
 * is removed, and so joins as a new one. */
static int store_member(const cnk_part *part, const cnk_streams_member *member, cnk_group_request *call,
                        cnk_coord_out *out) {
    const cnk_streams_heartbeat *h = call->more;
    if (call->rebalance_timeout_ms == -1 && !call->heartbeat.rack.p && !h->process.id.p && !h->process.host.p &&
        !h->process.tags.at)
        return 0;
    const cnk_streams_process process = process_of(member, h);
    const bool arrives = member == NULL || !cnk_text_equal(member->process.id, process.id);
    cnk_part_writer w = cnk_part_writer_of(part, out);
    if (member && arrives && cnk_streams_tasks_clash(member, process.id)) {
        cnk_members_put_removal(&w, &member->head);
    } else {
        const cnk_member_info info = cnk_members_info(member ? &member->head : NULL, call);
        cnk_streams_info_write(cnk_part_value(&w), &info, &process);
        (void)cnk_members_put_info(&w, part, call->ret_member_id, MEMBER_BYTES_MAX);
    }
    if (arrives) cnk_part_put_next_epoch(&w, part);
    if (w.error != CHRONIK_ETOOLARGE) return w.error;
    return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST, "A member's ids and tags may have %u bytes.",
                              MEMBER_BYTES_MAX);
}

static int store(cnk_streams_group *group, const cnk_streams_member *member, cnk_group_request *call,
                 cnk_coord_out *out) {
    const cnk_streams_heartbeat *h = call->more;
    if (group->topology == NULL || is_new(h->decoded, group->topology))
        return store_topology(&group->part, call, h->topology, out);
    if (group->part.by_id.count == 0) {
        const int32_t delay_ms = cnk_meta_group_settings(cnk_part_image(&group->part), call->head.key).initial_delay_ms;
        group->delayed_until_ns = out->now_ns + (uint64_t)delay_ms * 1000000;
        group->shutdown[0] = '\0';
    }
    return store_member(&group->part, member, call, out);
}

/* They are only hints for the assignor. Without memory, the old ones stay. */
static void note_offsets(cnk_task_offsets *kept, cnk_task_offsets told) {
    cnk_task_offset *copy = told.at ? cnk_calloc(told.count + 1, sizeof *copy) : NULL;
    if (copy == NULL) return;
    cnk_free(kept->at);
    *kept = (cnk_task_offsets){memcpy(copy, told.at, told.count * sizeof *copy), told.count};
}

static void note_shutdown(cnk_streams_group *group, cnk_text id) {
    if (group->shutdown[0] == '\0')
        snprintf(group->shutdown, sizeof group->shutdown, "Member %.*s has asked the whole application to shut down.",
                 id.len < 64 ? (int)id.len : 64, id.p);
}

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static bool lacks_tag(const char *list, cnk_key_values tags) {
    for (list += strspn(list, ", "); *list; list += strspn(list, ", ")) {
        const cnk_text key = {list, strcspn(list, ", ")};
        size_t i = 0;
        while (i < tags.count && !cnk_text_equal(tags.at[i].key, key)) i++;
        if (i == tags.count) return true;
        list += key.len;
    }
    return false;
}

static void status_fill(const cnk_streams_group *group, const cnk_streams_member *member, cnk_group_request *call,
                        cnk_copier *memory) {
    cnk_streams_heartbeat *h = call->more;
    cnk_text *status = h->ret.status;
    const cnk_part *part = &group->part;
    const cnk_topology *t = group->topology;
    if (member->process.topology_epoch < t->epoch)
        status[CNK_STREAMS_STALE_TOPOLOGY] = cnk_text_of("The group has a newer topology. Update this instance.");
    if (t->status != CNK_STREAMS_READY) status[t->status] = cnk_copier_text(memory, cnk_text_of(t->detail));
    if (t->status == CNK_STREAMS_MISSING_INTERNAL) h->ret.incomplete = cnk_streams_describe_topology(group, memory);
    if (group->shutdown[0]) status[CNK_STREAMS_SHUTDOWN] = cnk_copier_text(memory, cnk_text_of(group->shutdown));
    if (part->epoch != part->target_epoch && part->assigning == NULL)
        status[CNK_STREAMS_DELAYED] = cnk_text_of(
            "The assignment waits for streams.initial.rebalance.delay.ms or streams.assignment.interval.ms.");
    if (call->version >= 1 &&
        lacks_tag(cnk_meta_group_settings(cnk_part_image(part), call->head.key).rack_tags, member->process.tags))
        status[CNK_STREAMS_MISSING_TAGS] =
            cnk_text_of("Set client.tag.NAME for each name in streams.rack.aware.assignment.tags.");
}

/* A member that reports other tasks than it should have may have missed an answer, so it gets them again.
 * The endpoint epoch is a hash, so it stays valid when another coordinator takes over. */
static int answer(const cnk_streams_group *group, cnk_streams_member *member, cnk_group_request *call,
                  cnk_coord_out *out) {
    cnk_streams_heartbeat *h = call->more;
    const cnk_member_current *current = &member->head.current;
    cnk_copier memory = {&call->head.arena, 0};
    const bool joins = call->generation == CNK_MEMBER_JOINS;
    const bool differs = h->owned[CNK_TASK_ACTIVE].at && !cnk_streams_tasks_equal(h->owned, member->current.assigned);
    call->heartbeat.ret_has_assignment |= joins || differs;
    if (call->heartbeat.ret_has_assignment)
        cnk_streams_describe_tasks(group->topology, &member->current, &memory, h->ret.tasks);
    if (group->endpoints_hash)
        h->ret.endpoint_epoch = 1 + (int32_t)((group->endpoints_hash + group->part.topics_hash) % INT32_MAX);
    if (h->endpoint_epoch != h->ret.endpoint_epoch) cnk_streams_describe_endpoints(group, &memory, h);
    status_fill(group, member, call, &memory);
    const bool news =
        call->heartbeat.ret_has_assignment || h->ret.endpoints || group->topology->status != CNK_STREAMS_READY;
    const bool waits = current->state == CNK_MEMBER_UNRELEASED || h->ret.incomplete ||
                       (current->assigned.count == 0 && group->part.assigning);
    cnk_members_answer(&member->head, call, current->epoch, waits, news, out);
    return memory.error;
}

/* ---- the steps -------------------------------------------------------------------------------------------------- */

static int move(cnk_streams_group *group, cnk_streams_member *member, cnk_group_request *call, cnk_coord_out *out) {
    cnk_streams_heartbeat *h = call->more;
    for (size_t kind = 0; kind < CNK_TASK_OFFSET_KINDS; kind++) note_offsets(&member->offsets[kind], h->offsets[kind]);
    int rc = cnk_streams_target_advance(group, out);
    if (rc == CHRONIK_ECOORDINATORLOADING)
        return cnk_members_refuse(call, out, rc, "The coordinator is catching up with the topics.");
    if (h->moved || !cnk_members_go_on(rc, call, out)) return rc;
    if (owns_unknown(group->topology, member, h))
        return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST,
                                  "The member reports a task that the topology does not have.");
    rc = cnk_streams_tasks_reconcile(member, call, out);
    h->moved = true;
    return rc;
}

int cnk_streams_heartbeat_step(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_streams_heartbeat *h = call->more;
    cnk_part *part = NULL;
    cnk_part_member *entered = NULL;
    out->clean = out->rebalance = true;
    if (h == NULL) return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST, "This heartbeat cannot be forwarded.");
    int rc = call->head.steps == 1 ? begin(call, h, out) : 0;
    if (h->decoded && cnk_members_go_on(rc, call, out))
        rc = check_topology(cnk_part_find(m, call->head.key, call->type), call, h->decoded, out);
    if (cnk_members_go_on(rc, call, out)) rc = cnk_members_enter(m, call, owns_more, out, &part, &entered);
    if (part == NULL || (call->head.answered && call->head.error)) return cnk_members_continue(call, out, rc);
    cnk_streams_group *group = cnk_streams_group_of(part);
    cnk_streams_member *member = entered ? cnk_streams_member_at(&entered->node) : NULL;
    if (member && h->shutdown) note_shutdown(group, member->head.id);
    if (member && !call->head.answered) cnk_members_session_start(entered); /* it is alive, even if an append fails */
    if (cnk_members_go_on(rc, call, out)) rc = store(group, member, call, out);
    if (member && cnk_members_go_on(rc, call, out)) rc = move(group, member, call, out);
    return member && cnk_members_go_on(rc, call, out) ? answer(group, member, call, out)
                                                      : cnk_members_continue(call, out, rc);
}
