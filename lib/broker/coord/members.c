/* Members of consumer, share and streams groups: epochs, fencing, sessions.
 *
 * Owner: the instance's shard. */
#include "broker/coord/members.h"

#include <stdarg.h>
#include <stdio.h>

#define MS UINT64_C(1000000)
#define MESSAGE_BYTES 512
#define TARGET_KEYS_BYTES_MAX (3u << 20) /* leaves room in one batch for all partitions that a cluster can have */
#define RECORD_OVERHEAD_BYTES 32

/* The default interval between heartbeats grows with a shard's members. */
enum { INTERVAL_MIN_MS = 1000, INTERVAL_MAX_MS = 5000, HEARTBEATS_PER_MS = 2, HURRY_FACTOR = 10, HURRY_MS = 5000 };

int cnk_members_refuse(cnk_group_request *call, cnk_coord_out *out, int error, const char *format, ...) {
    char *text = cnk_arena_alloc(&call->head.arena, MESSAGE_BYTES);
    va_list args;
    va_start(args, format);
    if (text) vsnprintf(text, MESSAGE_BYTES, format, args);
    va_end(args);
    call->ret_message = cnk_text_of(text);
    out->clean = true;
    cnk_coord_out_answer(out, &call->head, error);
    return 0;
}

int cnk_members_no_group(const cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_text id = call->head.key;
    const cnk_group *g = cnk_groups_find(m, id);
    if (g == NULL || cnk_offsets_hide_group(g))
        return cnk_members_refuse(call, out, CHRONIK_EGROUPNOTFOUND, "Group %.*s not found.", (int)id.len, id.p);
    return cnk_members_refuse(call, out, CHRONIK_EGROUPNOTFOUND, "Group %.*s is not a %s group.", (int)id.len, id.p,
                              cnk_group_type_names[call->type]);
}

int cnk_members_continue(cnk_group_request *call, cnk_coord_out *out, int code) {
    if (!call->head.answered) cnk_coord_out_continue(out, &call->head);
    return code;
}

bool cnk_members_go_on(int rc, const cnk_group_request *call, const cnk_coord_out *out) {
    return rc == 0 && !call->head.answered && out->records.count == 0;
}

int cnk_members_name(const cnk_groups *m, cnk_group_request *call) {
    const chronik_io *io = m->shard->io;
    cnk_copier memory = {&call->head.arena, 0};
    uint8_t entropy[16];
    char text[CNK_UUID_TEXT_SIZE];
    cnk_uuid id;
    if (call->member_id.len > 0) call->ret_member_id = call->member_id;
    if (call->ret_member_id.len > 0) return 0;
    io->entropy(io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &id);
    cnk_uuid_format(&id, text);
    call->ret_member_id = cnk_copier_text(&memory, cnk_text_of(text));
    return memory.error;
}

/* ---- records ---------------------------------------------------------------------------------------------------- */

cnk_member_info cnk_members_info(const cnk_part_member *member, const cnk_group_request *call) {
    cnk_member_info info = member ? member->info : (cnk_member_info){.rebalance_timeout_ms = -1};
    info.client_id = call->client_id;
    info.client_host = call->client_host;
    if (call->instance_id.p) info.instance_id = call->instance_id;
    if (call->rebalance_timeout_ms != -1) info.rebalance_timeout_ms = call->rebalance_timeout_ms;
    if (call->heartbeat.rack.p) info.rack = call->heartbeat.rack;
    return info;
}

bool cnk_members_put_info(cnk_part_writer *w, const cnk_part *part, cnk_text id, size_t bytes_max) {
    const cnk_part_record *old = cnk_part_record_of(part, CNK_PART_MEMBER, id);
    if (w->error == 0) w->error = w->value.len > bytes_max ? CHRONIK_ETOOLARGE : w->value.error;
    if (w->error || (old && cnk_text_equal(old->value, (cnk_text){(const char *)w->value.data, w->value.len}))) {
        cnk_writer_free(&w->value);
        return false;
    }
    cnk_part_put(w, CNK_PART_MEMBER, id);
    return true;
}

void cnk_members_put_removal(cnk_part_writer *w, const cnk_part_member *member) {
    cnk_part_put(w, CNK_PART_CURRENT, member->id);
    cnk_part_put(w, CNK_PART_TARGET, member->id);
    cnk_part_put(w, CNK_PART_MEMBER, member->id);
}

/* Writes the member's record under `id`. In all types, a CURRENT record begins with the epoch. */
static void put_copy(cnk_part_writer *w, const cnk_part_member *member, cnk_part_role role, cnk_text id,
                     int32_t epoch) {
    const cnk_part_record *record = cnk_part_record_of(member->part, role, member->id);
    if (record == NULL) return;
    cnk_writer *value = cnk_part_value(w);
    if (role == CNK_PART_CURRENT) cnk_write_be32(value, (uint32_t)epoch);
    cnk_write_bytes(value, record->value.p + value->len, record->value.len - value->len);
    cnk_part_put(w, role, id);
}

void cnk_members_put_successor(cnk_part_writer *w, const cnk_part_member *member, cnk_text id) {
    cnk_members_put_removal(w, member);
    for (cnk_part_role role = CNK_PART_MEMBER; role < CNK_PART_ROLES; role++)
        put_copy(w, member, role, id, CNK_MEMBER_JOINS);
}

static int remove_member(const cnk_part_member *member, cnk_coord_out *out) {
    cnk_part_writer w = cnk_part_writer_of(member->part, out);
    cnk_members_put_removal(&w, member);
    cnk_part_put_next_epoch(&w, member->part);
    return w.error;
}

/* A static member keeps its assignment. A consumer also frees the partitions that it had to give up. */
static int pause_member(const cnk_part_member *member, cnk_coord_out *out) {
    cnk_part_writer w = cnk_part_writer_of(member->part, out);
    const cnk_member_current paused = {.epoch = CNK_MEMBER_PAUSES, .assigned = member->current.assigned};
    if (w.kind->type == CNK_GROUP_CONSUMER) {
        cnk_part_current_write(cnk_part_value(&w), w.kind->type, &paused);
        cnk_part_put(&w, CNK_PART_CURRENT, member->id);
    } else {
        put_copy(&w, member, CNK_PART_CURRENT, member->id, CNK_MEMBER_PAUSES);
    }
    return w.error;
}

/* ---- the beginning of a heartbeat ------------------------------------------------------------------------------- */

static bool is_blank(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if ((unsigned char)text.p[i] > ' ') return false;
    return true;
}

const char *cnk_members_flaw(const cnk_group_request *call, bool needs_id) {
    const int32_t epoch = call->generation;
    if (needs_id && is_blank(call->member_id)) return "MemberId is empty.";
    if (is_blank(call->head.key)) return "GroupId is empty.";
    if (call->instance_id.p && is_blank(call->instance_id)) return "InstanceId is empty. Send null for none.";
    if (call->heartbeat.rack.p && is_blank(call->heartbeat.rack)) return "RackId is empty. Send null for none.";
    if (epoch < CNK_MEMBER_PAUSES) return "MemberEpoch is below -2.";
    if (epoch == CNK_MEMBER_PAUSES && call->instance_id.p == NULL) return "MemberEpoch -2 needs an InstanceId.";
    return epoch == CNK_MEMBER_JOINS && call->rebalance_timeout_ms == -1 ? "A join needs RebalanceTimeoutMs." : NULL;
}

int cnk_members_make_group(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    cnk_group *g = cnk_groups_find(m, call->head.key);
    const bool stays = g && (g->state != CNK_COORD_EMPTY || g->parts[CNK_GROUP_SHARE] || call->type == CNK_GROUP_SHARE);
    if (stays) return cnk_members_no_group(m, call, out);
    if (g == NULL && m->groups.count >= CNK_GROUPS_MAX)
        return cnk_members_refuse(call, out, CHRONIK_ECOORDINATORUNAVAILABLE,
                                  "This coordinator has %u groups. Delete unused ones.", CNK_GROUPS_MAX);
    cnk_part_writer w = {.kind = m->kind_of(call->type), .group = call->head.key, .out = out};
    if (g) w.error = cnk_groups_tombstone(g, out);
    if (w.kind->make && !w.kind->make(m, call, &w)) return w.error;
    cnk_part_put_epoch(&w, NULL, CNK_PART_FIRST_EPOCH, 0);
    cnk_part_put_target_epoch(&w, CNK_PART_FIRST_EPOCH);
    return cnk_members_continue(call, out, w.error);
}

bool cnk_members_full(const cnk_part *part, cnk_text new_id) {
    const size_t count = part->by_id.count + 1;
    const size_t key_bytes =
        part->id_bytes + new_id.len + count * (size_t)(part->group->id_len + RECORD_OVERHEAD_BYTES);
    return count > (size_t)cnk_part_settings(part).members_max || key_bytes > TARGET_KEYS_BYTES_MAX;
}

static int admit(const cnk_part *part, const cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part_member *holder = cnk_part_instance(part, call->instance_id);
    if (holder == NULL && member == NULL && cnk_members_full(part, call->ret_member_id))
        return cnk_members_refuse(call, out, CHRONIK_EGROUPFULL,
                                  "The group is full, with %zu members. See group.%s.max.size.", part->by_id.count,
                                  cnk_group_type_names[call->type]);
    if (holder == NULL || holder == member) return 0;
    if (member || (holder->current.epoch != CNK_MEMBER_PAUSES && holder->info.protocol_count == 0))
        return cnk_members_refuse(call, out, CHRONIK_EUNRELEASEDINSTANCE,
                                  "Member %.*s has this group.instance.id. Stop it, or wait until its session ends.",
                                  (int)holder->id.len, holder->id.p);
    cnk_part_writer w = cnk_part_writer_of(part, out);
    cnk_members_put_successor(&w, holder, call->ret_member_id);
    return cnk_members_continue(call, out, w.error);
}

int cnk_members_check(const cnk_part *part, cnk_text id, cnk_text instance_id) {
    const cnk_part_member *member = instance_id.p ? cnk_part_instance(part, instance_id) : cnk_part_member_of(part, id);
    return member == NULL ? CHRONIK_EUNKNOWNMEMBER : cnk_text_equal(member->id, id) ? 0 : CHRONIK_EFENCEDINSTANCE;
}

bool cnk_members_owns_more(const cnk_part_member *member, const cnk_group_request *call) {
    const cnk_group_heartbeat *h = &call->heartbeat;
    if (call->type == CNK_GROUP_SHARE) return false;
    return !h->has_owned || cnk_assignment_common(h->owned, member->current.assigned) < h->owned.count;
}

int cnk_members_enter(cnk_groups *m, cnk_group_request *call,
                      bool (*owns_more)(const cnk_part_member *member, const cnk_group_request *call),
                      cnk_coord_out *out, cnk_part **ret_part, cnk_part_member **ret_member) {
    const int32_t epoch = call->generation;
    out->clean = out->rebalance = true;
    if (call->head.key.len == 0 || call->head.key.len > INT16_MAX || call->member_id.len > INT16_MAX)
        return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST, "An id has 1 to 32,767 bytes.");
    cnk_part *part = cnk_part_find(m, call->head.key, call->type);
    if (part == NULL)
        return epoch == CNK_MEMBER_JOINS ? cnk_members_make_group(m, call, out) : cnk_members_no_group(m, call, out);
    int rc = cnk_members_name(m, call);
    if (rc != 0) return cnk_members_continue(call, out, rc);
    cnk_part_member *member = cnk_part_member_of(part, call->ret_member_id);
    *ret_part = part;
    *ret_member = member;
    if (epoch == CNK_MEMBER_JOINS) return admit(part, member, call, out);
    rc = cnk_members_check(part, call->ret_member_id, call->instance_id);
    if (rc == CHRONIK_EFENCEDINSTANCE)
        return cnk_members_refuse(call, out, rc, "Another member has taken over this group.instance.id.");
    if (rc != 0)
        return cnk_members_refuse(call, out, rc, "The group does not know this member. Join again with epoch 0.");
    if (epoch < 0) {
        call->ret_generation = epoch;
        cnk_coord_out_answer(out, &call->head, 0);
        return epoch == CNK_MEMBER_PAUSES && call->instance_id.p ? pause_member(member, out)
                                                                 : remove_member(member, out);
    }
    if (epoch == member->current.epoch) return 0;
    if (epoch == member->current.previous_epoch && member->current.epoch > 0 && !owns_more(member, call))
        return 0; /* an answer was lost */
    return cnk_members_refuse(call, out, CHRONIK_EFENCEDMEMBER,
                              "The member's epoch is %d, not %d. Give up all partitions and join again.",
                              (int)member->current.epoch, (int)epoch);
}

/* ---- the end of a heartbeat ------------------------------------------------------------------------------------- */

static int32_t interval_ms(const cnk_part_member *member, uint64_t now_ns) {
    const cnk_member_settings settings = cnk_part_settings(member->part);
    if (settings.heartbeat_set) return settings.heartbeat_ms;
    const uint64_t by_load = cnk_counter_get(&member->part->group->groups->shard->members) / HEARTBEATS_PER_MS;
    int32_t ms = by_load < INTERVAL_MIN_MS   ? INTERVAL_MIN_MS
                 : by_load > INTERVAL_MAX_MS ? INTERVAL_MAX_MS
                                             : (int32_t)by_load;
    if (ms > settings.session_ms / 3) ms = settings.session_ms / 3;
    return member->waits_since_ns && now_ns - member->waits_since_ns < HURRY_MS * MS ? ms / HURRY_FACTOR : ms;
}

void cnk_members_answer(cnk_part_member *member, cnk_group_request *call, int32_t epoch, bool waits, bool news,
                        cnk_coord_out *out) {
    if (!waits || member->waits_since_ns == 0) member->waits_since_ns = waits ? out->now_ns : 0;
    cnk_members_session_start(member);
    call->ret_generation = epoch;
    call->heartbeat.ret_interval_ms = interval_ms(member, out->now_ns);
    if (!news) call->head.current = false;
    cnk_coord_out_answer(out, &call->head, 0);
}

/* ---- timeouts --------------------------------------------------------------------------------------------------- */

static void on_timeout(cnk_coord_timer *timer);

static void timeout_set(cnk_part_member *member, cnk_part_timeout *timeout, int64_t after_ms) {
    const cnk_groups *m = member->part->group->groups;
    const uint64_t now_ns = cnk_coord_now_ns(m->shard);
    timeout->timer.fire = on_timeout;
    timeout->timer.arg = member;
    timeout->stalled_ns = cnk_coord_stalled_ns(m->instance);
    cnk_coord_session_set(m->shard, &timeout->timer, now_ns + (after_ms > 0 ? (uint64_t)after_ms * MS : 0));
}

/* Time in which the coordinator answered nobody does not count against the member. */
static int step_timeout(void *machine, void *arg, cnk_coord_out *out) {
    const cnk_groups *m = machine;
    cnk_part_timeout *timeout = arg;
    cnk_part_member *member = timeout->timer.arg;
    const int64_t stalled_ms = (int64_t)((cnk_coord_stalled_ns(m->instance) - timeout->stalled_ns) / MS);
    out->clean = out->rebalance = true;
    timeout_set(member, timeout, stalled_ms ? stalled_ms : CNK_COORD_RETRY_MS); /* the append may fail */
    return stalled_ms ? 0 : remove_member(member, out);
}

static void on_timeout(cnk_coord_timer *timer) {
    const cnk_part_member *member = timer->arg;
    cnk_coord_event(member->part->group->groups->instance, timer, step_timeout,
                    CNK_CONTAINER(timer, cnk_part_timeout, timer));
}

void cnk_members_session_start(cnk_part_member *member) {
    const bool classic = member->info.protocol_count > 0;
    timeout_set(member, &member->session,
                classic ? member->info.session_timeout_ms : cnk_part_settings(member->part).session_ms);
}

void cnk_members_rebalance_start(cnk_part_member *member) {
    timeout_set(member, &member->rebalance, member->info.rebalance_timeout_ms);
}

/* A classic member's calls run its rebalance timeout: see mixed.c. */
void cnk_members_timeouts_update(cnk_part_member *member) {
    const bool revokes = member->current.state == CNK_MEMBER_UNREVOKED && member->current.epoch > 0;
    if (!member->session.timer.set) cnk_members_session_start(member);
    if (revokes && member->info.protocol_count == 0 && !member->rebalance.timer.set)
        cnk_members_rebalance_start(member);
}

/* A member without an address lived in a single node's process, and has ended with it. */
void cnk_members_loaded(cnk_part_member *member) {
    if (member->info.client_host.len == 1 && member->info.instance_id.p == NULL)
        timeout_set(member, &member->session, 0);
    cnk_members_timeouts_update(member);
}

/* ---- offsets ---------------------------------------------------------------------------------------------------- */

static const cnk_assigned *owned(const cnk_part_member *member, const cnk_coord_topic *topic, int32_t partition) {
    if (member->part->kind->owned) return member->part->kind->owned(member, topic, partition);
    const cnk_assigned p = {topic->id, partition, 0}, *found = cnk_assignment_find(member->current.assigned, &p);
    return found ? found : cnk_assignment_find(member->current.revoking, &p);
}

/* KIP-1251: an older epoch may commit the partitions that the member has owned ever since. */
static bool owns_all_since(const cnk_part_member *member, const cnk_group_request *call) {
    for (size_t t = 0; t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count; i++) {
            const cnk_assigned *p = owned(member, &call->topics[t], call->topics[t].offsets[i].partition);
            if (p == NULL || p->epoch > call->generation) return false;
        }
    return true;
}

static int check_epoch(const cnk_part_member *member, int32_t epoch) {
    if (member == NULL) return CHRONIK_EUNKNOWNMEMBER;
    return epoch < 0 || epoch > member->current.epoch ? CHRONIK_ESTALEMEMBER : 0;
}

int cnk_members_check_commit(const cnk_part *part, const cnk_group_request *call) {
    const bool anonymous = call->member_id.len == 0 && call->instance_id.p == NULL;
    if (part->kind->type == CNK_GROUP_SHARE) return CHRONIK_EGROUPNOTFOUND;
    if (call->generation < 0 && (part->by_id.count == 0 || (call->transactional && anonymous))) return 0;
    const cnk_part_member *member = cnk_part_member_of(part, call->member_id);
    if (member && member->info.protocol_count == 0 && !call->transactional && call->version < 9)
        return CHRONIK_EUNSUPPORTEDVERSION;
    int rc = check_epoch(member, call->generation);
    if (rc == 0 && call->generation != member->current.epoch && !owns_all_since(member, call))
        rc = CHRONIK_ESTALEMEMBER;
    if (rc != CHRONIK_ESTALEMEMBER) return rc;
    return member->info.protocol_count > 0 || (call->transactional && call->version < 6) ? CHRONIK_EGENERATION : rc;
}

/* Unlike Kafka, an older epoch may read. Some clients take the error for "no offset", and skip records. */
int cnk_members_check_fetch(const cnk_part *part, const cnk_group_request *call) {
    if (part->kind->type == CNK_GROUP_SHARE || (call->member_id.len == 0 && call->generation <= 0)) return 0;
    const cnk_part_member *member = cnk_part_member_of(part, call->member_id);
    return member && member->info.protocol_count > 0 ? 0 : check_epoch(member, call->generation);
}
