/* Before forwarded topics are deleted, their leaders are asked for the backlog. Records that come after that answer go with
 * the topic, as in any deletion.
 *
 * Owner: shard 0. */
#include "broker/core/backlogs.h"

#include "broker/request/op_offsets.h"

#define ASK_NS UINT64_C(3000000000)

typedef struct check { /* in the admin's arena */
    cnk_admin *admin;
    void (*next)(cnk_admin *admin);
    cnk_context context;
    cnk_list_offsets op;
    cnk_admin_item **items; /* of each part */
} check;

static const cnk_meta_topic *forwarded(const cnk_admin_item *item) {
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(item->admin->home->broker->publisher));
    const cnk_meta_topic *topic = item->name.p ? cnk_meta_topic_by_name(head, item->name.p, item->name.len)
                                               : cnk_meta_topic_by_id(head, &item->id);
    return topic && topic->settings.link == CNK_TOPIC_FORWARDED ? topic : NULL;
}

static void refuse(cnk_admin_item *item, bool certain) {
    item->error = CHRONIK_EPOLICY;
    item->constant_text = certain ? "The topic has records that its link has not forwarded. Wait until they are sent, "
                                    "or give them up with 'chronik-ctl link remove'."
                                  : "The topic is forwarded, and its backlog cannot be measured. Try again, or give it "
                                    "up with 'chronik-ctl link remove'.";
}

static void answered(cnk_list_offsets *op) {
    const check *c = CNK_CONTAINER(op, check, op);
    cnk_shard *first = &c->admin->home->broker->shards[0];
    for (size_t i = 0; i < op->part_count; i++)
        if (op->parts[i].error != 0 || op->parts[i].link_lag > 0) refuse(c->items[i], op->parts[i].error == 0);
    c->next(c->admin);
    cnk_shard_release(first);
}

/* Returns false if nobody can be asked. */
static bool ask(cnk_admin *admin, size_t count, void (*next)(cnk_admin *admin)) {
    cnk_shard *first = &admin->home->broker->shards[0];
    if (first->stopping || count > CNK_FETCH_PARTS_MAX) return false;
    check *c = cnk_arena_alloc(&admin->arena, sizeof *c);
    cnk_list_offsets_part *parts = cnk_arena_alloc(&admin->arena, count * sizeof *parts);
    cnk_admin_item **items = cnk_arena_alloc(&admin->arena, count * sizeof(cnk_admin_item *));
    if (c == NULL || parts == NULL || items == NULL) return false;
    *c = (check){.admin = admin,
                 .next = next,
                 .items = items,
                 .context = {.anywhere = CNK_ANYWHERE_BROKER, .deadline_ns = cnk_shard_now_ns(first) + ASK_NS},
                 .op = {.context = &c->context, .current = true, .parts = parts, .done = answered}};
    for (cnk_admin_item *item = admin->items; item < admin->items + admin->item_count; item++) {
        const cnk_meta_topic *topic = forwarded(item);
        for (int32_t i = 0; topic && i < topic->partition_count; i++) {
            items[c->op.part_count] = item;
            parts[c->op.part_count++] = (cnk_list_offsets_part){
                .route = {.topic_id = topic->id, .partition = i}, .leader_epoch = -1, .timestamp = CNK_OFFSET_BOUNDS};
        }
    }
    cnk_shard_hold(first);
    if (cnk_broker_list_offsets(first, &c->op) != CNK_PENDING) answered(&c->op);
    return true;
}

void cnk_broker_backlogs_check(cnk_admin *admin, void (*next)(cnk_admin *admin)) {
    size_t count = 0;
    for (size_t i = 0; i < admin->item_count; i++) {
        const cnk_meta_topic *topic = forwarded(&admin->items[i]);
        if (topic) count += (size_t)topic->partition_count;
    }
    if (count > 0 && ask(admin, count, next)) return;
    for (size_t i = 0; count > 0 && i < admin->item_count; i++)
        if (forwarded(&admin->items[i])) refuse(&admin->items[i], false);
    next(admin);
}
