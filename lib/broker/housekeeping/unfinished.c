/* See unfinished.h. Only a group's committed start proves that records are finished, and that their dead letters are
 * written (J6). A reset moves it back, so each deletion reads it again. The rounds of retention wait for no call: a
 * coordinator that is down must not keep topics with a chosen retention from freeing the disk.
 *
 *     list the workers, unless the last list is fresh ─► read each group's start in turn ─► allowed */
#include "broker/housekeeping/unfinished.h"

#include <stdio.h>

#include "broker/request/op_share_state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/retention_group.h"

#define WORKERS_MS INT64_C(604800000)
#define LIST_FRESH_NS UINT64_C(1000000000) /* the partitions of one round share a list */

enum { BLOCKER_BYTES = 128 };

typedef struct check {
    cnk_share_state_call op;
    cnk_list node; /* in cnk_workers.waiting */
    cnk_unfinished *owner;
    cnk_shard *shard;
    uint64_t stream;
    cnk_uuid topic_id;
    int32_t partition;
    cnk_log_keeper deletion;
    bool has_keeper;   /* the first group is the topic's retention.group */
    cnk_writer groups; /* their ids, each behind its length */
    cnk_reader unread; /* of `groups` */
    int64_t finished_end;
    char blocker[BLOCKER_BYTES];
} check;

bool cnk_housekeeping_age_waits_for_workers(const cnk_shard *shard, const cnk_meta_topic *topic) {
    return topic->settings.has_default_age && !topic->internal && shard->image->features[CNK_FEATURE_SHARE_GROUPS] > 0;
}

static bool needs_workers(const cnk_partition *p, const cnk_meta_topic *topic, const cnk_log_keeper *deletion) {
    return deletion->keep.since_ms > 0 && cnk_housekeeping_age_waits_for_workers(p->shard, topic);
}

bool cnk_housekeeping_may_be_unfinished(const cnk_partition *p, const cnk_meta_topic *topic,
                                        const cnk_log_keeper *deletion) {
    if (deletion->start <= cnk_log_start(cnk_replica_log(p->replica))) return false;
    return cnk_meta_retention_group(topic) || needs_workers(p, topic, deletion);
}

/* ---- the groups' starts ----------------------------------------------------------------------------------------- */

static void add_group(check *c, cnk_text group) {
    cnk_write_le32(&c->groups, (uint32_t)group.len);
    cnk_write_bytes(&c->groups, group.p, group.len);
}

static void limit_deletion(check *c, cnk_partition *p, const cnk_meta_topic *topic) {
    const int64_t log_start = cnk_log_start(cnk_replica_log(p->replica));
    const int64_t finished_end = c->finished_end > log_start ? c->finished_end : log_start;
    cnk_log_keeper *k = &c->deletion;

    const bool is_blocked = finished_end < k->start;
    if (is_blocked) {
        const double part = (double)(finished_end - log_start) / (double)(k->start - log_start);
        k->freed = (uint64_t)((double)k->freed * part); /* an estimate, for the metrics */
        k->start = finished_end;
    }

    CNK_ASSERT(k->start <= finished_end);
    c->owner->allowed(p, topic, k, is_blocked ? c->blocker : NULL);
}

/* The topic may have got another retention.group meanwhile. */
static bool has_same_keeper(const check *c, const cnk_meta_topic *topic) {
    const char *keeper = cnk_meta_retention_group(topic);
    cnk_reader groups = cnk_reader_of(c->groups.data, c->groups.len);
    if (!keeper || !c->has_keeper) return !keeper;

    const size_t len = cnk_read_le32(&groups);
    return cnk_text_is((cnk_text){(const char *)groups.p, len}, keeper);
}

static void finish(check *c) {
    cnk_partition *p = cnk_shard_partition(c->shard, c->stream);
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(c->shard->image, &c->topic_id);

    const bool runs = !c->shard->stopping && !c->shard->fenced && !c->groups.error;
    const bool leads = cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER;
    if (runs && leads && topic && has_same_keeper(c, topic)) limit_deletion(c, p, topic);

    cnk_map_remove(&c->owner->calls, c->stream);
    cnk_shard_release(c->shard);
    cnk_writer_free(&c->groups);
    cnk_free(c);
}

static void note_start(check *c, int64_t start) {
    const cnk_text group = c->op.call.head.key;
    if (start >= c->finished_end) return;

    c->finished_end = start;
    snprintf(c->blocker, sizeof c->blocker, "%.*s", (int)group.len, group.p);
}

static void take_answer(check *c) {
    note_start(c, c->op.call.head.error == 0 ? c->op.call.ret.start : -1);
    cnk_broker_share_state_end(&c->op);
}

static void read_starts(check *c);

static void on_read(cnk_share_state_call *op) {
    check *c = CNK_CONTAINER(op, check, op);
    take_answer(c);
    read_starts(c);
}

static void read_starts(check *c) {
    while (!c->groups.error && c->finished_end >= 0 && cnk_reader_left(&c->unread) > 0) {
        const size_t len = cnk_read_le32(&c->unread);
        const cnk_text group = {(const char *)cnk_read_bytes(&c->unread, len), len};
        c->op = (cnk_share_state_call){.call = {.head = {.kind = CNK_SHARE_STATE_READ, .key = group},
                                                .topic_id = c->topic_id,
                                                .partition = c->partition},
                                       .done = on_read};

        const int rc = cnk_broker_share_state(c->shard, &c->op);
        if (rc == CNK_PENDING) return;

        if (rc < 0)
            note_start(c, -1);
        else
            take_answer(c);
    }
    finish(c);
}

static void begin_reading(check *c) {
    c->unread = cnk_reader_of(c->groups.data, c->groups.len);
    read_starts(c);
}

/* ---- the workers ------------------------------------------------------------------------------------------------ */

/* A node of 0.1.6 lists all its groups, without their topics. */
static void add_workers(check *c, const cnk_group_list *list) {
    if (list->calls == NULL) c->finished_end = -1;

    for (size_t i = 0; list->calls && i < list->count; i++) {
        const cnk_group_request *call = &list->calls[i].call;
        if (call->head.error) c->finished_end = -1;

        for (size_t n = 0; n < call->ret_group_count; n++) {
            const cnk_coord_listed *g = &call->ret_groups[n];
            if (g->type == CNK_GROUP_SHARE && !cnk_coord_other_topic(&c->topic_id, &g->topic)) add_group(c, g->id);
        }
    }
    begin_reading(c);
}

static void on_listed(cnk_group_list *list) {
    cnk_workers *w = list->arg;
    w->is_asking = false;

    for (cnk_list *node; (node = cnk_list_pop_front(&w->waiting));) add_workers(CNK_CONTAINER(node, check, node), list);
}

void cnk_housekeeping_workers_free(cnk_workers *w) {
    CNK_ASSERT(!w->is_asking);
    if (w->list.calls) cnk_request_group_list_end(&w->list);

    cnk_arena_free(&w->arena);
    *w = (cnk_workers){0};
}

static void find_workers(check *c, cnk_workers *w) {
    const uint64_t now_ns = cnk_shard_now_ns(c->shard);
    if (w->is_asking) {
        cnk_list_push_back(&w->waiting, &c->node);
        return;
    }
    if (w->list.calls && now_ns - w->asked_ns < LIST_FRESH_NS) {
        add_workers(c, &w->list);
        return;
    }

    cnk_housekeeping_workers_free(w);
    *w = (cnk_workers){.list = {.done = on_listed, .arg = w, .workers_ms = WORKERS_MS},
                       .context.anywhere = CNK_ANYWHERE_BROKER,
                       .is_asking = true,
                       .asked_ns = now_ns};
    cnk_arena_init(&w->arena, 4096, 0);
    cnk_list_init(&w->waiting);
    cnk_list_push_back(&w->waiting, &c->node);
    if (cnk_request_group_list(c->shard, &w->context, &w->arena, &w->list) != 0) on_listed(&w->list);
}

void cnk_housekeeping_unfinished_check(cnk_unfinished *u, cnk_partition *p, const cnk_meta_topic *topic,
                                       const cnk_log_keeper *deletion) {
    if (cnk_map_get(&u->calls, p->stream)) return;

    check *c = cnk_malloc(sizeof *c);
    if (c == NULL || cnk_map_put(&u->calls, p->stream, c) != 0) {
        cnk_free(c);
        return;
    }

    const char *keeper = cnk_meta_retention_group(topic);
    *c = (check){.owner = u,
                 .shard = p->shard,
                 .stream = p->stream,
                 .topic_id = p->topic_id,
                 .partition = p->number,
                 .deletion = *deletion,
                 .has_keeper = keeper != NULL,
                 .finished_end = INT64_MAX};
    cnk_writer_growing(&c->groups, 0);
    if (keeper) add_group(c, cnk_text_of(keeper));

    cnk_shard_hold(p->shard);
    if (needs_workers(p, topic, deletion))
        find_workers(c, u->workers);
    else
        begin_reading(c);
}
