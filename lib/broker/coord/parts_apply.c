/* Turns the records of consumer, share and streams groups into state.
 *
 * The state depends only on the newest record of each key. So the order of the records does not matter, and neither do
 * those that compaction removes during a load. A group may have several parts on the way; the last one written counts.
 *
 * Owner: the instance's shard. */
#include "broker/coord/consumer.h"
#include "broker/coord/share.h"
#include "broker/coord/streams.h"

#define RECORD_CHUNK_BYTES 128

static const cnk_part_kind *const kinds[CNK_GROUP_TYPES] = {
    [CNK_GROUP_CONSUMER] = &cnk_consumer_kind,
    [CNK_GROUP_SHARE] = &cnk_share_kind,
    [CNK_GROUP_STREAMS] = &cnk_streams_kind,
};

const cnk_part_kind *cnk_part_kind_of(cnk_group_type type) { return kinds[type]; }

/* ---- memory ----------------------------------------------------------------------------------------------------- */

static void record_free(cnk_part_record *record) {
    if (record) cnk_arena_free(&record->arena);
    cnk_free(record);
}

static int record_new(const cnk_part_record *key, const cnk_record *from, cnk_part_record **ret_record) {
    cnk_part_record *record = cnk_calloc(1, sizeof *record);
    if (record == NULL) return CHRONIK_ENOMEM;
    cnk_arena_init(&record->arena, RECORD_CHUNK_BYTES, 0);
    record->memory.arena = &record->arena;
    record->type = key->type;
    record->role = key->role;
    record->name = cnk_copier_text(&record->memory, key->name);
    record->value = cnk_copier_text(&record->memory, (cnk_text){(const char *)from->value, (size_t)from->value_len});
    cnk_reader r = cnk_reader_of(record->value.p, record->value.len);
    if (cnk_read_be16(&r) != 0) cnk_reader_fail(&r);
    kinds[key->type]->read(record, &r);
    const int rc = record->memory.error ? CHRONIK_ENOMEM : r.error ? CHRONIK_ECORRUPT : 0;
    if (rc == 0)
        *ret_record = record;
    else
        record_free(record);
    return rc;
}

static cnk_part_member *member_make(cnk_part *part, cnk_text id) {
    cnk_part_member *member = cnk_part_member_of(part, id);
    if (member) return member;
    member = cnk_calloc(1, part->kind->member_size + id.len);
    if (member == NULL) return NULL;
    member->part = part;
    member->id = (cnk_text){memcpy((char *)member + part->kind->member_size, id.p, id.len), id.len};
    if (cnk_map_put_bytes(&part->by_id, member->id.p, id.len, member) != 0) {
        cnk_free(member);
        return NULL;
    }
    cnk_list_push_back(&part->members, &member->node);
    part->id_bytes += id.len;
    cnk_counter_add(&part->group->groups->shard->members, 1);
    return member;
}

static void member_free(cnk_part_member *member) {
    cnk_part *part = member->part;
    cnk_coord_shard *shard = part->group->groups->shard;
    if (part->kind->member_free) part->kind->member_free(member);
    cnk_coord_timer_clear(shard, &member->session.timer);
    cnk_coord_timer_clear(shard, &member->rebalance.timer);
    cnk_counter_sub(&shard->members, 1);
    part->id_bytes -= member->id.len;
    cnk_map_remove_bytes(&part->by_id, member->id.p, member->id.len);
    cnk_list_remove(&member->node);
    cnk_free(member);
}

static cnk_part *part_make(cnk_groups *m, cnk_text group, cnk_group_type type) {
    cnk_group *g;
    if (cnk_groups_make(m, group, &g) != 0) return NULL;
    if (g->parts[type] == NULL) {
        cnk_part *part = cnk_calloc(1, kinds[type]->part_size);
        if (part == NULL) return NULL;
        part->kind = kinds[type];
        part->group = g;
        cnk_list_init(&part->members);
        g->parts[type] = part;
        cnk_counter_add(&m->shard->parts[type], 1);
    }
    g->part = g->parts[type];
    return g->part;
}

static void part_free(cnk_part *part) {
    cnk_group *g = part->group;
    cnk_part_record *record;
    cnk_part_job_abandon(part->assigning);
    cnk_part_job_abandon(part->matching);
    CNK_LIST_EACH (node, &part->members) member_free(CNK_CONTAINER(node, cnk_part_member, node));
    if (part->kind->free) part->kind->free(part);
    for (size_t role = 0; role < CNK_PART_ROLES; role++) {
        for (size_t it = 0; (record = cnk_map_next(&part->records[role], &it)) != NULL;) record_free(record);
        cnk_map_free(&part->records[role]);
    }
    cnk_part_names_free(&part->topics);
    cnk_map_free(&part->owners);
    cnk_map_free(&part->by_id);
    cnk_map_free(&part->by_instance);
    g->parts[part->kind->type] = NULL;
    cnk_counter_sub(&g->groups->shard->parts[part->kind->type], 1);
    if (g->part == part) {
        g->part = NULL;
        cnk_group_state_set(g, g->by_id.count > 0 ? CNK_COORD_STABLE : CNK_COORD_EMPTY);
    }
    cnk_free(part);
}

void cnk_parts_free(cnk_group *g) {
    for (size_t type = 0; type < CNK_GROUP_TYPES; type++)
        if (g->parts[type]) part_free(g->parts[type]);
}

/* ---- derived state ---------------------------------------------------------------------------------------------- */

static bool is_settled(const cnk_part_member *member) {
    const cnk_member_current *current = &member->current;
    return current->state == CNK_MEMBER_STABLE && current->epoch > 0 && current->epoch == member->part->target_epoch;
}

static cnk_coord_state state_of(const cnk_part *part) {
    if (part->by_id.count == 0) return CNK_COORD_EMPTY;
    if (part->kind->type == CNK_GROUP_SHARE) return CNK_COORD_STABLE;
    if (part->kind->not_ready && part->kind->not_ready(part)) return CNK_COORD_NOT_READY;
    if (part->epoch != part->target_epoch) return CNK_COORD_ASSIGNING;
    return part->settled < part->by_id.count ? CNK_COORD_RECONCILING : CNK_COORD_STABLE;
}

void cnk_part_state_update(cnk_part *part) {
    if (part->group->part == part) cnk_group_state_set(part->group, state_of(part));
}

/* The map borrows its key from the newest member's record. */
static int instance_note(cnk_part_member *member) {
    const cnk_text id = member->info.instance_id;
    if (id.p == NULL) return 0;
    cnk_map_remove_bytes(&member->part->by_instance, id.p, id.len);
    return cnk_map_put_bytes(&member->part->by_instance, id.p, id.len, member);
}

static int info_set(cnk_part_member *member, const cnk_member_info *info) {
    cnk_part *part = member->part;
    const cnk_member_info old = member->info;
    if (cnk_part_instance(part, old.instance_id) == member)
        cnk_map_remove_bytes(&part->by_instance, old.instance_id.p, old.instance_id.len);
    member->info = *info;
    part->classic += info->protocol_count > 0;
    part->classic -= old.protocol_count > 0;
    int rc = cnk_part_subscribe(part, info->topics, 1);
    if (rc == 0) rc = cnk_part_subscribe(part, old.topics, -1);
    return rc ? rc : instance_note(member);
}

static int owners_count(const cnk_part_member *member, int change) {
    if (member->part->kind->type == CNK_GROUP_SHARE) return 0;
    const int rc = cnk_part_own(member->part, member->current.assigned, change);
    return rc ? rc : cnk_part_own(member->part, member->current.revoking, change);
}

static int current_set(cnk_part_member *member, const cnk_member_current *current) {
    cnk_part *part = member->part;
    const int rc = owners_count(member, -1);
    part->settled -= is_settled(member);
    member->current = *current;
    part->settled += is_settled(member);
    if (member->info.protocol_count == 0) cnk_coord_timer_clear(part->group->groups->shard, &member->rebalance.timer);
    return rc ? rc : owners_count(member, 1);
}

static int member_set(cnk_part_member *member, cnk_part_role role, const cnk_part_record *record) {
    if (role == CNK_PART_MEMBER) return info_set(member, &record->as.info);
    if (role == CNK_PART_CURRENT) return current_set(member, &record->as.current);
    member->target = record->as.target;
    return 0;
}

static void epoch_set(cnk_part *part, cnk_part_role role, const cnk_part_record *record) {
    const cnk_groups *m = part->group->groups;
    if (role == CNK_PART_EPOCH) {
        if (m->serving && part->epoch > 0 && record->as.epoch.number > part->epoch)
            cnk_counter_add(&m->shard->rebalances, 1);
        part->epoch = record->as.epoch.number;
        part->epoch_ms = record->as.epoch.written_ms;
        part->topics_hash = record->as.epoch.topics_hash;
        part->checked_version = 0;
    } else if (role == CNK_PART_TARGET_EPOCH) {
        part->target_epoch = record->as.epoch.number;
        part->target_ms = record->as.epoch.written_ms;
        part->settled = 0;
        CNK_LIST_EACH (node, &part->members) part->settled += is_settled(CNK_CONTAINER(node, cnk_part_member, node));
    }
}

/* Frees a member, a part and a group that have no record left. */
static void tidy(cnk_part *part, cnk_part_member *member) {
    cnk_group *g = part->group;
    size_t of_part = 0, of_member = 0;
    for (cnk_part_role role = CNK_PART_EPOCH; role < CNK_PART_ROLES; role++) {
        of_part += part->records[role].count;
        of_member += member && role >= CNK_PART_MEMBER && cnk_part_record_of(part, role, member->id);
    }
    if (member && of_member == 0)
        member_free(member);
    else if (member && g->groups->serving)
        cnk_members_timeouts_update(member);
    cnk_part_state_update(part);
    if (of_part > 0) return;
    part_free(part);
    cnk_groups_tidy(g);
}

/* Takes the record, which is NULL for a tombstone. After ENOMEM the part is only fit to be freed. */
static int replace(cnk_part *part, const cnk_part_record *key, cnk_part_record *record) {
    static const cnk_part_record none;
    cnk_map *records = &part->records[key->role];
    cnk_part_member *member = key->role >= CNK_PART_MEMBER ? member_make(part, key->name) : NULL;
    cnk_part_record *old = cnk_map_remove_bytes(records, key->name.p, key->name.len);
    int rc = key->role >= CNK_PART_MEMBER && member == NULL ? CHRONIK_ENOMEM : 0;
    if (rc == 0 && record) rc = cnk_map_put_bytes(records, record->name.p, record->name.len, record);
    if (rc != 0)
        record_free(record);
    else if (member)
        rc = member_set(member, key->role, record ? record : &none);
    else
        epoch_set(part, key->role, record ? record : &none);
    if (rc == 0 && part->kind->applied) rc = part->kind->applied(part, member, old, record);
    record_free(old);
    if (rc == 0) tidy(part, member);
    return rc;
}

static bool key_find(uint16_t number, cnk_part_record *key) {
    for (key->type = CNK_GROUP_CONSUMER; key->type < CNK_GROUP_TYPES; key->type++)
        for (key->role = CNK_PART_EPOCH; kinds[key->type] && key->role < CNK_PART_ROLES; key->role++)
            if (kinds[key->type]->keys[key->role] == number) return true;
    return false;
}

int cnk_parts_apply(cnk_groups *m, const cnk_record *record) {
    cnk_reader r = cnk_reader_of(record->key, (size_t)record->key_len);
    cnk_part_record key = {.name = {"", 0}}, *value = NULL;
    if (!key_find(cnk_read_be16(&r), &key)) return CHRONIK_ECORRUPT;
    const cnk_text group = cnk_coord_text_read(&r);
    if (cnk_part_key_has_name(key.type, key.role)) key.name = cnk_coord_text_read(&r);
    if (group.p == NULL || key.name.p == NULL) return CHRONIK_ECORRUPT;
    cnk_part *part = cnk_part_find(m, group, key.type);
    if (record->value == NULL)
        return part && cnk_part_record_of(part, key.role, key.name) ? replace(part, &key, NULL) : 0;
    const int rc = record_new(&key, record, &value);
    if (rc != 0) return rc;
    part = part_make(m, group, key.type);
    if (part) return replace(part, &key, value);
    record_free(value);
    return CHRONIK_ENOMEM;
}

/* Two parts are left only if a tombstone was damaged. */
int cnk_parts_loaded(cnk_group *g, cnk_coord_out *out) {
    int rc = g->part && g->record ? cnk_classic_tombstone(g, out) : 0;
    for (size_t type = 0; type < CNK_GROUP_TYPES && rc == 0; type++)
        if (g->parts[type] && g->parts[type] != g->part) rc = cnk_part_tombstones(g->parts[type], out);
    if (g->part == NULL) return rc;
    CNK_LIST_EACH (node, &g->part->members) {
        cnk_part_member *member = CNK_CONTAINER(node, cnk_part_member, node);
        if (rc == 0) rc = instance_note(member);
        cnk_members_loaded(member);
    }
    return rc == 0 && g->part->kind->loaded ? g->part->kind->loaded(g->part, out) : rc;
}
