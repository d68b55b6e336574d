/* The machine of groups: records to state and back, and which file answers which call.
 *
 * Owner: the instance's shard. */
#include "broker/coord/ids.h"
#include "broker/coord/members.h"
#include "broker/coord/owners.h"
#include "broker/coord/share.h"
#include "replication/meta/group_settings.h"

static int new_(cnk_coord_shard *shard, void *instance, void **ret_machine) {
    cnk_groups *m = cnk_calloc(1, sizeof *m);
    if (m == NULL) return CHRONIK_ENOMEM;
    m->shard = shard;
    m->instance = instance;
    m->kind_of = cnk_part_kind_of;
    cnk_list_init(&m->order);
    *ret_machine = m;
    return 0;
}

static void free_(void *machine) {
    cnk_groups *m = machine;
    cnk_coord_timer_clear(m->shard, &m->expiry);
    CNK_LIST_EACH (node, &m->order) cnk_parts_free(CNK_CONTAINER(node, cnk_group, node));
    while (!cnk_list_empty(&m->order)) cnk_groups_remove(m, CNK_CONTAINER(m->order.next, cnk_group, node));
    cnk_map_free(&m->groups);
    cnk_pending_free(m);
    cnk_free(m);
}

static int apply_group(cnk_groups *m, const cnk_coord_key *key, const cnk_record *record) {
    cnk_group *g = cnk_groups_find(m, key->group);
    int rc = 0;
    if (record->value == NULL) {
        if (g == NULL) return 0;
        cnk_classic_clear(g);
        if (g->part == NULL) cnk_group_state_set(g, CNK_COORD_EMPTY);
        cnk_groups_tidy(g);
        return 0;
    }
    if (g == NULL) rc = cnk_groups_make(m, key->group, &g);
    if (rc == CHRONIK_EAGAIN) rc = CHRONIK_ENOMEM; /* more groups than are allowed were made before */
    if (rc == 0) rc = cnk_classic_apply(m, g, record);
    if (rc != 0) return rc;
    uint8_t *copy = cnk_memdup(record->value, (size_t)record->value_len);
    if (copy == NULL) return CHRONIK_ENOMEM;
    cnk_free(g->record);
    g->record = copy;
    g->record_len = (size_t)record->value_len;
    return 0;
}

/* Each group as its last record says, which may be behind what it is in memory, and its offsets. */
static int save(void *machine, cnk_coord_saver *saver) {
    cnk_groups *m = machine;
    cnk_writer key;
    int rc = 0;
    cnk_writer_growing(&key, 0);
    CNK_LIST_EACH (node, &m->order) {
        const cnk_group *g = CNK_CONTAINER(node, cnk_group, node);
        key.len = 0;
        cnk_coord_group_key_write(&key, cnk_group_id(g));
        if (g->record) cnk_coord_save(saver, &key, g->record, g->record_len, -1, -1);
        cnk_parts_save(g, saver);
        rc = cnk_offsets_save(g, saver);
        if (rc != 0 || saver->out.error) break;
    }
    cnk_writer_free(&key);
    if (rc == 0) cnk_pending_save(m, saver);
    return rc;
}

static int ended(void *machine, int64_t producer_id, bool commit) {
    ((cnk_groups *)machine)->creator = CNK_HOLDER_ANYBODY;
    return cnk_pending_end(machine, producer_id, commit ? cnk_offsets_settle : NULL);
}

static bool undecided(const void *machine) { return ((const cnk_groups *)machine)->pending_by_key.count > 0; }

static int apply(void *machine, const cnk_record *record, int64_t producer_id) {
    cnk_coord_key key;
    if (record->key == NULL) return CHRONIK_ECORRUPT;
    int rc = cnk_coord_key_read(record->key, (size_t)record->key_len, &key);
    if (rc != 0) return rc;
    if (key.kind == CNK_COORD_KEY_OFFSET) return cnk_offsets_apply(machine, &key, record, producer_id);
    if (key.kind == CNK_COORD_KEY_GROUP) return apply_group(machine, &key, record);
    return cnk_parts_apply(machine, record);
}

static int loaded(void *machine, cnk_coord_out *out) {
    cnk_groups *m = machine;
    m->serving = true;
    cnk_offsets_expiry_start(m);
    CNK_LIST_EACH (node, &m->order) {
        cnk_group *g = CNK_CONTAINER(node, cnk_group, node);
        cnk_offsets_loaded(g);
        int rc = cnk_parts_loaded(g, out);
        if (rc == 0 && g->part == NULL) rc = cnk_classic_loaded(g, out);
        if (rc != 0) return rc;
    }
    return 0;
}

static int step_of_type(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part_kind *kind = cnk_part_kind_of(call->type);
    if (kind == NULL) return cnk_members_no_group(m, call, out);
    return (call->head.kind == CNK_GROUP_MEMBER_HEARTBEAT ? kind->heartbeat : kind->describe)(m, call, out);
}

/* Returns whether a tenant's call would create its missing group, and no option limits that instead of the share. */
static bool needs_share(const cnk_groups *m, const cnk_group_request *call) {
    if (!cnk_holder_is_tenant(call->head.holder)) return false;

    switch (call->head.kind) {
    case CNK_GROUP_OFFSET_COMMIT:
    case CNK_GROUP_JOIN: return true;
    case CNK_GROUP_MEMBER_HEARTBEAT:
    case CNK_GROUP_SHARE_RESET:
        return call->type != CNK_GROUP_SHARE ||
               cnk_meta_group_settings(cnk_coord_image(m->instance), call->head.key).share_groups_per_user == INT32_MAX;
    default: return false;
    }
}

static int step(void *machine, cnk_coord_call *head, cnk_coord_out *out) {
    static const cnk_group_step steps[CNK_GROUP_KINDS] = {
        [CNK_GROUP_OFFSET_COMMIT] = cnk_offsets_commit,
        [CNK_GROUP_OFFSET_FETCH] = cnk_offsets_fetch,
        [CNK_GROUP_OFFSET_DELETE] = cnk_offsets_delete,
        [CNK_GROUP_JOIN] = cnk_classic_join,
        [CNK_GROUP_SYNC] = cnk_classic_sync,
        [CNK_GROUP_HEARTBEAT] = cnk_classic_heartbeat,
        [CNK_GROUP_LEAVE] = cnk_classic_leave,
        [CNK_GROUP_DESCRIBE] = cnk_groups_describe,
        [CNK_GROUP_LIST] = cnk_groups_list,
        [CNK_GROUP_DELETE] = cnk_groups_delete,
        [CNK_GROUP_MEMBER_HEARTBEAT] = step_of_type,
        [CNK_GROUP_MEMBER_DESCRIBE] = step_of_type,
        [CNK_GROUP_SHARE_TOPICS] = cnk_share_list_topics,
        [CNK_GROUP_SHARE_RESET] = cnk_share_reset,
        [CNK_GROUP_SHARE_FORGET] = cnk_share_forget,
    };
    cnk_group_request *call = CNK_CONTAINER(head, cnk_group_request, head);
    const cnk_group *g = head->key.len > 0 ? cnk_groups_find(machine, head->key) : NULL;
    const cnk_group_step own = g && g->part ? g->part->kind->steps[head->kind] : NULL;
    if (head->steps == 1) call->ret_member_id = call->member_id;
    if (cnk_owners_refuse(g, call)) return cnk_members_refuse(call, out, CHRONIK_EGROUPAUTH, CNK_GROUP_OF_OTHERS);

    cnk_groups *m = machine;
    m->creator = CNK_HOLDER_ANYBODY;
    if (!g && needs_share(m, call)) {
        if (cnk_coord_id_exceeds(m->shard, head))
            return cnk_members_refuse(call, out, CHRONIK_EGROUPFULL,
                                      CNK_SHARE_USED_UP("the groups") "; delete unused ones");
        m->creator = head->holder;
    }

    return (own ? own : steps[head->kind])(machine, call, out);
}

/* The member stays what it is: it has joined, though nobody is there to be told. */
static void cancel(void *machine, cnk_coord_call *head) {
    const cnk_group_request *call = CNK_CONTAINER(head, cnk_group_request, head);
    cnk_group *g = cnk_groups_find(machine, head->key);
    if (g == NULL) return;
    cnk_share_cancel(machine, call);
    CNK_LIST_EACH (node, &g->members) {
        cnk_member *m = CNK_CONTAINER(node, cnk_member, node);
        if (m->join == call) m->join = NULL;
        if (m->sync == call) m->sync = NULL;
    }
}

static int topic_deleted(void *machine, cnk_text name, const cnk_uuid *id, cnk_coord_out *out) {
    return cnk_offsets_topic_deleted(machine, name, id, out);
}

const cnk_coord_machine cnk_groups_machine = {.topic = CNK_COORD_GROUPS_TOPIC,
                                              .new_ = new_,
                                              .free = free_,
                                              .apply = apply,
                                              .ended = ended,
                                              .undecided = undecided,
                                              .loaded = loaded,
                                              .save = save,
                                              .step = step,
                                              .cancel = cancel,
                                              .topic_deleted = topic_deleted};
