/* See owners.h. */
#include "broker/coord/owners.h"

#include "broker/coord/readers.h"
#include "broker/coord/share_orders.h"

/* The coordinator refuses a commit with a generation unless a member sends it. */
static bool is_of_member(const cnk_group_request *call) { return call->generation >= 0; }

/* The offset of an earlier topic of the name does not count. */
static const cnk_group_offset *offset_of(const cnk_group *g, const cnk_coord_topic *topic, int32_t partition) {
    const cnk_group_topic *t = g ? cnk_map_get_bytes(&g->topics, topic->name.p, topic->name.len) : NULL;
    const cnk_group_offset *o = t ? cnk_map_get(&t->offsets, (uint32_t)partition) : NULL;
    return o && !cnk_coord_other_topic(&topic->id, &o->topic_id) ? o : NULL;
}

bool cnk_owners_is_of_others(const cnk_group *g, const cnk_group_request *call) {
    const cnk_group_topic *t;
    const cnk_group_offset *o;
    if (!g || !call->is_restricted) return false;
    if (g->parts[CNK_GROUP_SHARE]) return cnk_share_group_of(g->parts[CNK_GROUP_SHARE])->topics.maker != call->user;

    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;) {
        if (cnk_coord_reader_is_note((cnk_text){t->name, t->name_len})) continue;

        for (size_t at = 0; (o = cnk_map_next(&t->offsets, &at)) != NULL;)
            if (o->owner != call->user) return true;
    }
    return false;
}

/* A consumer that assigns its partitions itself commits as a reset does. So it may take over an offset without an owner. */
static bool names_offset_of_others(const cnk_group *g, const cnk_group_request *call) {
    const bool commits = call->head.kind == CNK_GROUP_OFFSET_COMMIT;

    for (const cnk_coord_topic *topic = call->topics; topic && topic < call->topics + call->topic_count; topic++)
        for (size_t i = 0; i < topic->offset_count; i++) {
            const cnk_group_offset *o = offset_of(g, topic, topic->offsets[i].partition);
            if (o && o->owner != call->user && !(commits && o->owner == 0)) return true;
        }
    return false;
}

bool cnk_owners_refuse(const cnk_group *g, const cnk_group_request *call) {
    if (!g || !call->is_restricted) return false;

    switch (call->head.kind) {
    case CNK_GROUP_OFFSET_COMMIT: return !is_of_member(call) && names_offset_of_others(g, call);
    case CNK_GROUP_OFFSET_DELETE: return names_offset_of_others(g, call);
    case CNK_GROUP_DELETE:
    case CNK_GROUP_SHARE_RESET:
    case CNK_GROUP_SHARE_FORGET: return cnk_owners_is_of_others(g, call);
    default: return false;
    }
}

uint64_t cnk_owners_after_commit(const cnk_group *g, const cnk_group_request *call, const cnk_coord_topic *topic,
                                 int32_t partition) {
    const cnk_group_offset *o = is_of_member(call) ? NULL : offset_of(g, topic, partition);
    return o && o->owner != 0 ? o->owner : call->user;
}
