/* The heartbeat of consumer and share groups. Each one moves its member towards the target (KIP-848):
 *
 *   the member                           next
 *   has partitions outside its target    UNREVOKED: it keeps its epoch, and is told the rest
 *   has given them up                    they are free; see the next row
 *   has nothing to give up               it takes the target's epoch, and the free partitions of its target.
 *                                        UNRELEASED while others own some, else STABLE
 *
 * Invariant: a partition is given out only while it has no owner. A member that has to give it up still owns it.
 * Members of a share group own nothing, so they get their target at once.
 *
 * Owner: the instance's shard. */
#include "broker/coord/heartbeat.h"

#include "broker/coord/target.h"

#define MEMBER_BYTES_MAX (CNK_COORD_BATCH_BYTES_MAX / 3) /* a successor's three records make one batch */

/* An expression that is not resolved yet raises the epoch later, with its topics. */
static bool changes_target(const cnk_part *part, const cnk_member_info *old, const cnk_member_info *info) {
    if (!cnk_names_equal(old->topics, info->topics) || !cnk_text_equal(old->assignor, info->assignor)) return true;
    if (cnk_names_compare(old->regex, info->regex) == 0) return false;
    return old->regex.len > 0 || cnk_part_record_of(part, CNK_PART_EXTRA, info->regex) != NULL;
}

int cnk_heartbeat_store(const cnk_part *part, cnk_text id, const cnk_member_info *info, cnk_coord_out *out) {
    static const cnk_member_info none;
    const cnk_part_record *old = cnk_part_record_of(part, CNK_PART_MEMBER, id);
    cnk_part_writer w = cnk_part_writer_of(part, out);
    cnk_part_info_write(cnk_part_value(&w), part->kind->type, info);
    if (!cnk_members_put_info(&w, part, id, MEMBER_BYTES_MAX)) return w.error;
    if (changes_target(part, old ? &old->as.info : &none, info)) cnk_part_put_next_epoch(&w, part);
    return w.error;
}

static int store(const cnk_part *part, const cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_group_heartbeat *h = &call->heartbeat;
    const bool tells = call->generation == CNK_MEMBER_JOINS || h->has_topics || h->rack.p || h->regex.p ||
                       h->assignor.p || call->rebalance_timeout_ms != -1;
    cnk_member_info info = cnk_members_info(member, call);
    if (!tells && info.protocol_count == 0) return 0;
    info.protocol_count = 0;
    if (h->has_topics) info.topics = h->topics;
    if (h->regex.p) info.regex = h->regex;
    if (h->assignor.p) info.assignor = h->assignor;
    const int rc = info.topics.count > CNK_GROUP_TOPICS_MAX
                       ? CHRONIK_ETOOLARGE
                       : cnk_heartbeat_store(part, call->ret_member_id, &info, out);
    if (rc != CHRONIK_ETOOLARGE) return rc;
    return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST,
                              "A member may subscribe to %d topics, with names of up to %d bytes.",
                              CNK_GROUP_TOPICS_MAX, CNK_TOPIC_NAME_MAX);
}

static bool may_own(const cnk_assignment *owned, cnk_assignment set) {
    return owned ? cnk_assignment_common(*owned, set) > 0 : set.count > 0;
}

static void give_up(const cnk_part_member *member, cnk_member_current *next) {
    const cnk_assignment has = member->current.assigned;
    next->epoch = member->current.epoch;
    next->state = CNK_MEMBER_UNREVOKED;
    for (size_t i = 0; i < has.count; i++) {
        cnk_assignment *to = cnk_assignment_find(member->target, &has.at[i]) ? &next->assigned : &next->revoking;
        to->at[to->count++] = has.at[i];
    }
}

bool cnk_heartbeat_may_describe(const cnk_meta_image *image, cnk_heartbeat_user user, cnk_text topic) {
    if (user.principal.p == NULL) return true;
    const cnk_acl question = {.resource = CNK_RESOURCE_TOPIC,
                              .right = CNK_RIGHT_DESCRIBE,
                              .name = topic,
                              .principal = user.principal,
                              .host = user.host};
    const cnk_verdict verdict = cnk_meta_acls_ask(image->acls, &question);
    return verdict == CNK_VERDICT_ALLOWED || (verdict == CNK_VERDICT_NONE && user.open);
}

/* The member's expression may have been matched before its user was known. A client cannot look such a topic up,
 * so it would never report that it has given the partition up again. */
static bool is_hidden(const cnk_part_member *member, const cnk_group_heartbeat *h, const cnk_assigned *p) {
    if (member->info.regex.len == 0 || h->principal.p == NULL) return false;
    const cnk_meta_image *image = cnk_part_image(member->part);
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(image, &p->topic);
    const cnk_heartbeat_user user = {h->principal, h->host, h->open};
    return topic == NULL || !cnk_heartbeat_may_describe(image, user, (cnk_text){topic->name, topic->name_len});
}

static void take_free(const cnk_part_member *member, const cnk_group_heartbeat *h, cnk_member_current *next) {
    next->epoch = member->part->target_epoch;
    next->state = CNK_MEMBER_STABLE;
    next->assigned.count = next->revoking.count = 0;
    for (size_t i = 0; i < member->target.count; i++) {
        const cnk_assigned *p = &member->target.at[i], *had = cnk_assignment_find(member->current.assigned, p);
        const size_t just_freed = cnk_assignment_find(member->current.revoking, p) != NULL;
        if (had || (cnk_part_owners(member->part, p) <= just_freed && !is_hidden(member, h, p)))
            next->assigned.at[next->assigned.count++] =
                had ? *had : (cnk_assigned){p->topic, p->partition, next->epoch};
        else
            next->state = CNK_MEMBER_UNRELEASED;
    }
}

int cnk_heartbeat_reconcile(const cnk_part_member *member, cnk_group_request *call, const cnk_assignment *owned,
                            cnk_coord_out *out, cnk_member_current *ret_next) {
    const cnk_member_current *now = &member->current;
    cnk_copier memory = {&call->head.arena, 0};
    *ret_next = *now;
    if (now->state == CNK_MEMBER_STABLE && now->epoch == member->part->target_epoch) return 0;
    if (may_own(owned, now->revoking)) return 0;
    /* The caller's epoch stays valid until an answer reaches it. */
    cnk_member_current next = {.previous_epoch = call->head.kind == CNK_GROUP_JOIN ? now->epoch : call->generation};
    next.assigned.at = cnk_copier_array(&memory, member->target.count, sizeof(cnk_assigned));
    next.revoking.at = cnk_copier_array(&memory, now->assigned.count, sizeof(cnk_assigned));
    if (memory.error) return memory.error;
    give_up(member, &next);
    if (!may_own(owned, next.revoking)) take_free(member, &call->heartbeat, &next);
    if (next.epoch == now->epoch && next.state == now->state && cnk_assignment_equal(next.assigned, now->assigned))
        return 0;
    cnk_part_writer w = cnk_part_writer_of(member->part, out);
    cnk_part_current_write(cnk_part_value(&w), w.kind->type, &next);
    cnk_part_put(&w, CNK_PART_CURRENT, member->id);
    *ret_next = next;
    return w.error;
}

/* After any failure a client sends all of its fields, since it may have missed an assignment. */
static bool is_full(const cnk_group_request *call) {
    const cnk_group_heartbeat *h = &call->heartbeat;
    if (call->type == CNK_GROUP_SHARE) return h->has_topics;
    return call->rebalance_timeout_ms != -1 && (h->has_topics || h->regex.p) && h->has_owned;
}

static int answer(cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out) {
    static const cnk_assignment nothing;
    const cnk_part *part = member->part;
    cnk_group_heartbeat *h = &call->heartbeat;
    cnk_copier memory = {&call->head.arena, 0};
    cnk_member_current next;
    const bool joins = call->generation == CNK_MEMBER_JOINS, shares = call->type == CNK_GROUP_SHARE;
    memory.error = cnk_heartbeat_reconcile(member, call,
                                           joins || shares ? &nothing
                                           : h->has_owned  ? &h->owned
                                                           : NULL,
                                           out, &next);
    h->ret_has_assignment = joins || is_full(call) || call->generation != member->current.epoch ||
                            !cnk_assignment_equal(next.assigned, member->current.assigned);
    if (h->ret_has_assignment) h->ret_assignment = cnk_copier_assignment(&memory, next.assigned);
    const bool waits = next.state == CNK_MEMBER_UNRELEASED ||
                       (next.assigned.count == 0 && (shares || part->matching || part->epoch != part->target_epoch));
    cnk_members_answer(member, call, next.epoch, waits, h->ret_has_assignment, out);
    return memory.error;
}

int cnk_heartbeat_step(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_part *part = NULL;
    cnk_part_member *member = NULL;
    cnk_names_sort(&call->heartbeat.topics);
    cnk_assignment_sort(&call->heartbeat.owned);
    int rc = cnk_members_enter(m, call, cnk_members_owns_more, out, &part, &member);
    if (cnk_members_go_on(rc, call, out)) rc = store(part, member, call, out);
    if (cnk_members_go_on(rc, call, out) && part->kind->prepare) rc = part->kind->prepare(member, call, out);
    if (cnk_members_go_on(rc, call, out)) rc = cnk_target_advance(part, out);
    if (member && cnk_members_go_on(rc, call, out)) return answer(member, call, out);
    if (member && !call->head.answered) cnk_members_session_start(member); /* it is alive, even if the append fails */
    return cnk_members_continue(call, out, rc);
}
