/* See ordered_topics.h. The metadata knows no subscriptions, so the coordinator of each ordered group is asked in turn. A group
 * that gets its order or its state meanwhile is like one that gets it after the new partitions.
 *
 * Owner: shard 0. */
#include "broker/core/ordered_topics.h"

#include "broker/request/op_groups.h"
#include "replication/meta/group_config.h"
#include "replication/meta/retention_group.h"

#define ASK_NS UINT64_C(5000000000) /* for each group */

enum { SHOWN_BYTES = 64 }; /* of a group's id, so that the remedy fits */

typedef struct check { /* in the admin's arena */
    cnk_admin *admin;
    void (*next)(cnk_admin *admin);
    cnk_shard *shard;
    cnk_meta_image *image; /* the head, when the check began */
    size_t next_group;
    cnk_context context;
    cnk_group_call op;
} check;

static int shown(cnk_text group) { return group.len < SHOWN_BYTES ? (int)group.len : SHOWN_BYTES; }

/* Returns NULL if the item is refused already, or will be for another reason. */
static const cnk_meta_topic *growing(const check *c, const cnk_admin_item *item) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(c->image, item->name.p, item->name.len);
    return item->error == 0 && topic && item->partitions > topic->partition_total ? topic : NULL;
}

static bool has_growing(const check *c) {
    for (size_t i = 0; i < c->admin->item_count; i++)
        if (growing(c, &c->admin->items[i])) return true;
    return false;
}

static void refuse(cnk_admin_item *item, cnk_text group) {
    cnk_admin_refuse(item, CHRONIK_EPOLICY,
                     "New partitions would move keys, and break their order in the share group %.*s. Drain the queue, "
                     "unset the group's " CNK_GROUP_ORDER ", add the partitions, and set it again.",
                     shown(group), group.p);
}

static void refuse_unread(const check *c, cnk_text group, int error) {
    for (cnk_admin_item *item = c->admin->items; item < c->admin->items + c->admin->item_count; item++)
        if (growing(c, item))
            cnk_admin_refuse(item, CHRONIK_EPOLICY,
                             "New partitions may break the order of keys in the share group %.*s, whose state cannot "
                             "be read (%s). Try again.",
                             shown(group), group.p, chronik_strerror(error));
}

static void take_answer(check *c) {
    const cnk_group_request *call = &c->op.call;
    const int error = call->head.error;
    if (error != 0 && error != CHRONIK_EGROUPNOTFOUND) refuse_unread(c, call->head.key, error);

    for (cnk_admin_item *item = c->admin->items; error == 0 && item < c->admin->items + c->admin->item_count; item++) {
        const cnk_meta_topic *topic = growing(c, item);
        for (size_t t = 0; topic && t < call->topic_count; t++)
            if (cnk_uuid_equal(&call->topics[t].id, &topic->id)) refuse(item, call->head.key);
    }
    cnk_broker_group_end(&c->op);
}

static void ask_next(check *c);

static void on_answer(cnk_group_call *op) {
    take_answer(op->arg);
    ask_next(op->arg);
}

static void ask_next(check *c) {
    const cnk_meta_groups *groups = c->image->groups;
    const bool has_states = cnk_meta_topic_any(c->image, CNK_COORD_GROUPS_TOPIC, strlen(CNK_COORD_GROUPS_TOPIC));

    while (groups && has_states && c->next_group < groups->count) {
        const cnk_text id = groups->at[c->next_group++]->id;
        if (!cnk_meta_group_settings(c->image, id).ordered) continue;
        if (!has_growing(c)) break;

        c->context = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER, .deadline_ns = cnk_shard_now_ns(c->shard) + ASK_NS};
        c->op = (cnk_group_call){.context = &c->context,
                                 .call = {.head = {.kind = CNK_GROUP_SHARE_TOPICS, .key = id}, .all_topics = true},
                                 .partition = -1,
                                 .done = on_answer,
                                 .arg = c};
        const int rc = cnk_broker_group(c->shard, &c->op);
        if (rc == CNK_PENDING) return;

        if (rc < 0)
            refuse_unread(c, id, rc);
        else
            take_answer(c);
    }

    cnk_shard *shard = c->shard;
    cnk_meta_image_unref(c->image);
    c->next(c->admin);
    cnk_shard_release(shard);
}

void cnk_broker_ordered_topics_check(cnk_admin *admin, void (*next)(cnk_admin *admin)) {
    cnk_broker *broker = admin->home->broker;
    check *c = cnk_arena_alloc(&admin->arena, sizeof *c);
    if (c == NULL) {
        cnk_admin_home_everywhere(admin, CHRONIK_ENOMEM);
        return;
    }

    *c = (check){.admin = admin,
                 .next = next,
                 .shard = &broker->shards[0],
                 .image = cnk_meta_image_ref(cnk_meta_image_head(cnk_publisher_meta(broker->publisher)))};
    for (cnk_admin_item *item = admin->items; item < admin->items + admin->item_count; item++) {
        const cnk_meta_topic *topic = growing(c, item);
        if (topic == NULL || !cnk_meta_topic_is_ordered_queue(c->image, topic)) continue;

        const bool is_namesake = cnk_meta_group_settings(c->image, item->name).ordered;
        refuse(item, is_namesake ? item->name : cnk_text_of(cnk_meta_retention_group(topic)));
    }

    cnk_shard_hold(c->shard);
    ask_next(c);
}
