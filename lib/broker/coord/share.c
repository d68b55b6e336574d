/* Share groups. heartbeat.c runs their members. This file decides which partitions need a state, and where it starts.
 * Only partitions that have one are assigned.
 *
 * A reset or a deletion has two steps: the first writes its orders and sets call->stamp, the second waits for them.
 *
 * Owner: the instance's shard. */
#include "broker/coord/share.h"

#include <stdio.h>

#include "broker/coord/heartbeat.h"
#include "broker/coord/runtime.h"
#include "broker/coord/share_orders.h"
#include "platform/base/tally.h"
#include "replication/meta/retention_group.h"

/* ---- the group's record ----------------------------------------------------------------------------------------- */

static void read_record(cnk_part_record *record, cnk_reader *r) {
    if (record->role != CNK_PART_EXTRA) {
        cnk_part_record_read(record, r);
        return;
    }
    cnk_share_topics *topics = record->more = cnk_copier_array(&record->memory, 1, sizeof *topics);
    if (topics) *topics = cnk_share_topics_read(r, &record->memory);
}

/* Returns the tenant's groups at this node's coordinators. */
static int64_t count_made(const cnk_groups *m, uint64_t tenant, int32_t change) {
    cnk_tallies *all = m->shard->settings.share_groups;
    return all && tenant != 0 ? cnk_tallies_add(all, tenant, change) : 0;
}

static int applied(cnk_part *part, cnk_part_member *member, const cnk_part_record *old, const cnk_part_record *record) {
    cnk_share_group *g = cnk_share_group_of(part);
    (void)member;
    if ((record ? record : old)->role != CNK_PART_EXTRA) return 0;
    const uint64_t old_maker = g->topics.maker;
    g->topics = record ? *(const cnk_share_topics *)record->more : (cnk_share_topics){0};
    (void)count_made(part->group->groups, g->topics.maker, 1);
    (void)count_made(part->group->groups, old_maker, -1);
    g->prepared_version = part->checked_version = 0;
    if (part->group->groups->serving) cnk_share_orders_wake(g);
    return 0;
}

static int loaded(cnk_part *part, cnk_coord_out *out) {
    (void)out;
    cnk_share_orders_wake(cnk_share_group_of(part));
    return 0;
}

static void free_group(cnk_part *part) {
    cnk_share_group *g = cnk_share_group_of(part);
    (void)count_made(part->group->groups, g->topics.maker, -1);
    cnk_share_orders_free(g);
}

/* A share group never expires, so its maker is stored with it. */
static bool make_group(cnk_groups *m, cnk_group_request *call, cnk_part_writer *w) {
    const int32_t most = cnk_meta_group_settings(cnk_coord_image(m->instance), call->head.key).share_groups_per_user;
    if (call->tenant == 0 || (most == INT32_MAX && !call->is_restricted)) return true;
    if (count_made(m, call->tenant, 0) >= most) {
        w->error =
            cnk_members_refuse(call, w->out, CHRONIK_EGROUPFULL,
                               "This user has made the %d share groups that group.share.max.groups.per.principal "
                               "allows. Delete unused ones.",
                               (int)most);
        return false;
    }
    cnk_share_topics_write(cnk_part_value(w), (cnk_share_topics){.maker = call->tenant});
    cnk_part_put(w, CNK_PART_EXTRA, cnk_text_of(""));
    return true;
}

/* ---- heartbeats ------------------------------------------------------------------------------------------------- */

static bool starts_at_end(const cnk_meta_image *image, const cnk_group_request *call) {
    return cnk_meta_group_settings(image, call->head.key).reset == CNK_SHARE_RESET_LATEST;
}

/* Orders a state for each partition that lacks one. A partition that was added to a known topic starts at 0, since all
 * its records are new to the group. With `latest`, so does a topic that is created again. An INIT may replace an open
 * DELETE: its stamp is higher. */
static cnk_share_topic *initialize(cnk_share_draft *draft, const cnk_meta_topic *meta, bool latest) {
    const cnk_text name = {meta->name, meta->name_len};
    const bool from_start =
        latest && !cnk_share_topics_find(draft->topics, &meta->id) && cnk_share_topics_know(draft->topics, name);

    cnk_share_topic *topic = cnk_share_topics_add(&draft->topics, &meta->id, name);
    if (topic->deleting) topic->partitions = 0;
    topic->deleting = false;
    draft->changed |= topic->partitions < meta->partition_count;
    const cnk_share_order order = {draft->stamp, topic->partitions > 0 || from_start ? 0 : -1};
    cnk_share_topic_grow(topic, meta->partition_count, order, &draft->memory);
    return topic;
}

static int prepare(cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = member->part;
    const cnk_meta_image *image = cnk_part_image(part);
    cnk_share_group *g = cnk_share_group_of(part);
    cnk_part_topic *subscribed;
    cnk_share_draft draft;
    if (g->prepared_version == image->version && g->prepared_epoch == part->epoch) return 0;
    const bool latest = starts_at_end(image, call);
    const bool copied = cnk_share_draft_begin(g, part->topics.count, out, &draft);
    for (size_t it = 0; copied && (subscribed = cnk_map_next(&part->topics, &it));) {
        const cnk_meta_topic *meta = cnk_meta_topic_by_name(image, subscribed->name.p, subscribed->name.len);
        if (meta) (void)initialize(&draft, meta, latest);
    }
    g->prepared_version = copied && !draft.changed ? image->version : 0;
    g->prepared_epoch = part->epoch;
    return cnk_share_draft_end(g, &draft, out);
}

static int32_t assignable(const cnk_part *part, const cnk_meta_topic *meta) {
    const cnk_share_topic *topic = cnk_share_topics_find(cnk_share_group_of(part)->topics, &meta->id);
    return topic && !topic->deleting ? cnk_share_topic_done(topic) : 0;
}

static cnk_assignor assignor(const cnk_part *part, const char **ret_name) {
    (void)part;
    *ret_name = "simple";
    return cnk_assign_simple;
}

/* ---- administrators --------------------------------------------------------------------------------------------- */

int cnk_share_list_topics(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = cnk_part_find(m, call->head.key, CNK_GROUP_SHARE);
    cnk_copier memory = {&call->head.arena, 0};
    out->clean = true;
    call->topic_count = 0;
    if (part == NULL) return cnk_members_no_group(m, call, out);
    const cnk_share_topics topics = cnk_share_group_of(part)->topics;
    cnk_coord_out_answer(out, &call->head, 0);
    call->topics = cnk_copier_array(&memory, topics.count, sizeof *call->topics);
    for (size_t t = 0; t < topics.count && memory.error == 0; t++) {
        const cnk_share_topic *topic = &topics.at[t];
        if (topic->deleting) continue;
        cnk_coord_offset *offsets = cnk_copier_array(&memory, (size_t)topic->partitions, sizeof *offsets);
        for (int32_t p = 0; offsets && p < topic->partitions; p++) offsets[p].partition = p;
        call->topics[call->topic_count++] =
            (cnk_coord_topic){cnk_copier_text(&memory, topic->name), topic->id, offsets, (size_t)topic->partitions};
    }
    return memory.error;
}

/* The last member's leave has written the epoch's record, so that time survives a restart. */
static cnk_share_topics worked_topics(const cnk_group *g, int64_t since_ms) {
    const cnk_part *part = g->parts[CNK_GROUP_SHARE];
    const bool is_active = part && (part->by_id.count > 0 || part->epoch_ms >= since_ms);
    return is_active ? cnk_share_group_of(part)->topics : (cnk_share_topics){0};
}

int cnk_share_list_workers(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const int64_t since_ms = out->now_ms - call->retention_ms;
    cnk_copier memory = {&call->head.arena, 0};
    size_t most = 0;
    CNK_LIST_EACH (node, &m->order) most += worked_topics(CNK_CONTAINER(node, cnk_group, node), since_ms).count;

    out->clean = true;
    call->ret_group_count = 0;
    call->ret_groups = cnk_copier_array(&memory, most, sizeof *call->ret_groups);
    CNK_LIST_EACH (node, &m->order) {
        const cnk_group *g = CNK_CONTAINER(node, cnk_group, node);
        const cnk_share_topics topics = worked_topics(g, since_ms);
        for (size_t t = 0; t < topics.count && memory.error == 0; t++)
            if (!topics.at[t].deleting)
                call->ret_groups[call->ret_group_count++] = (cnk_coord_listed){
                    .id = cnk_copier_text(&memory, cnk_group_id(g)), .type = CNK_GROUP_SHARE, .topic = topics.at[t].id};
    }

    cnk_coord_out_answer(out, &call->head, memory.error);
    return memory.error;
}

/* The topic of a job queue names its group. */
static void warn_of_jobs(const cnk_groups *m, const cnk_meta_image *image, cnk_text group,
                         const cnk_share_draft *draft) {
    const cnk_coord *c = m->instance;
    for (size_t t = 0; t < draft->topics.count; t++) {
        const cnk_share_topic *own = &draft->topics.at[t];
        const cnk_meta_topic *topic = own->deleting ? cnk_meta_topic_by_id(image, &own->id) : NULL;
        const char *keeper = topic ? cnk_meta_retention_group(topic) : NULL;
        if (!keeper || !cnk_text_is(group, keeper)) continue;

        char text[512];
        snprintf(text, sizeof text,
                 "the progress of queue %.249s is deleted, and its jobs stay. With share.auto.offset.reset=earliest, "
                 "its next worker runs finished jobs again. With latest, it skips the unfinished ones",
                 topic->name);
        c->host.notice(c->host.arg, CHRONIK_EGROUPNOTFOUND, text);
    }
}

typedef void change(const cnk_meta_image *image, cnk_group_request *call, cnk_share_draft *draft);

static int change_state(cnk_groups *m, cnk_group_request *call, change *make, cnk_coord_out *out) {
    cnk_share_group *g = cnk_share_group_of(cnk_part_find(m, call->head.key, CNK_GROUP_SHARE));
    cnk_share_draft draft;
    out->clean = true;
    if (call->head.key.len == 0 || call->head.key.len > INT16_MAX)
        return cnk_members_refuse(call, out, CHRONIK_EINVALIDGROUP, "A group's id has 1 to 32,767 bytes.");
    if (g == NULL && call->head.kind == CNK_GROUP_SHARE_RESET) return cnk_members_make_group(m, call, out);
    if (g == NULL) return cnk_members_no_group(m, call, out);
    if (call->stamp == 0) {
        if (!cnk_list_empty(&g->part.members))
            return cnk_members_refuse(call, out, CHRONIK_ENONEMPTYGROUP, "The group has members. Stop them first.");
        if (cnk_share_draft_begin(g, call->topic_count, out, &draft)) make(cnk_part_image(&g->part), call, &draft);
        call->stamp = draft.stamp;
        if (draft.memory.error == 0 && draft.changed) warn_of_jobs(m, cnk_part_image(&g->part), call->head.key, &draft);
        const int rc = cnk_share_draft_end(g, &draft, out);
        if (rc != 0 || draft.changed) return cnk_members_continue(call, out, rc);
    }
    cnk_share_orders_await(g, call, out);
    return 0;
}

static const cnk_meta_topic *topic_of(const cnk_meta_image *image, const cnk_coord_topic *asked) {
    const cnk_meta_topic *meta = cnk_meta_topic_by_name(image, asked->name.p, asked->name.len);
    return meta && !cnk_coord_other_topic(&asked->id, &meta->id) ? meta : NULL;
}

static void set_starts(const cnk_meta_image *image, cnk_group_request *call, cnk_share_draft *draft) {
    for (size_t t = 0; t < call->topic_count; t++) {
        const cnk_meta_topic *meta = topic_of(image, &call->topics[t]);
        for (size_t i = 0; i < call->topics[t].offset_count; i++) {
            cnk_coord_offset *o = &call->topics[t].offsets[i];
            const bool exists = meta && o->partition >= 0 && o->partition < meta->partition_count;
            o->error = !exists ? CHRONIK_EUNKNOWNTOPIC : o->offset < -1 ? CHRONIK_EINVALIDREQUEST : 0;
            if (o->error != 0) continue;
            const cnk_share_topic *topic = initialize(draft, meta, starts_at_end(image, call));
            if (draft->memory.error != 0) return;
            topic->orders[o->partition] = (cnk_share_order){draft->stamp, o->offset};
            draft->changed = true;
        }
    }
}

int cnk_share_reset(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    return change_state(m, call, set_starts, out);
}

static void order_deletion(cnk_share_draft *draft, cnk_share_topic *topic) {
    topic->deleting = draft->changed = true;
    cnk_share_topics_forget(&draft->topics, topic->name);
    for (int32_t p = 0; p < topic->partitions; p++) topic->orders[p] = (cnk_share_order){.stamp = draft->stamp};
}

static void delete_named(const cnk_meta_image *image, cnk_group_request *call, cnk_share_draft *draft) {
    for (size_t t = 0; t < call->topic_count; t++) {
        const cnk_meta_topic *meta = topic_of(image, &call->topics[t]);
        cnk_share_topic *topic = meta ? cnk_share_topics_find(draft->topics, &meta->id) : NULL;
        if (topic) order_deletion(draft, topic);
        if (call->topics[t].offset_count > 0) call->topics[t].offsets[0].error = topic ? 0 : CHRONIK_EUNKNOWNTOPIC;
    }
}

int cnk_share_forget(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    return change_state(m, call, delete_named, out);
}

static void delete_all(const cnk_meta_image *image, cnk_group_request *call, cnk_share_draft *draft) {
    (void)image;
    (void)call;
    for (size_t t = 0; t < draft->topics.count; t++) order_deletion(draft, &draft->topics.at[t]);
}

static int delete_group(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    return change_state(m, call, delete_all, out);
}

void cnk_share_cancel(const cnk_groups *m, const cnk_group_request *call) {
    const cnk_part *part = cnk_part_find(m, call->head.key, CNK_GROUP_SHARE);
    if (part) cnk_share_orders_cancel(cnk_share_group_of(part), call);
}

const cnk_part_kind cnk_share_kind = {
    .type = CNK_GROUP_SHARE,
    .keys = {[CNK_PART_MEMBER] = 10,
             [CNK_PART_EPOCH] = 11,
             [CNK_PART_TARGET_EPOCH] = 12,
             [CNK_PART_TARGET] = 13,
             [CNK_PART_CURRENT] = 14,
             [CNK_PART_EXTRA] = 15},
    .part_size = sizeof(cnk_share_group),
    .member_size = sizeof(cnk_part_member),
    .read = read_record,
    .heartbeat = cnk_heartbeat_step,
    .describe = cnk_groups_describe_members,
    .steps = {[CNK_GROUP_DELETE] = delete_group},
    .applied = applied,
    .loaded = loaded,
    .make = make_group,
    .free = free_group,
    .assignor = assignor,
    .assignable = assignable,
    .prepare = prepare,
};
