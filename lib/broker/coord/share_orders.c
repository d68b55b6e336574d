/* Orders stand in the group's record until they are done, so a new coordinator repeats them.
 *
 *   record with orders ──committed──► a round sends them ──all answered──► record without those that are done ──► …
 *
 * A group has one round at a time. A round outlives its group until its last answer. Owner: the instance's shard. */
#include "broker/coord/share_orders.h"

#include "broker/coord/share_state_request.h"
#include "platform/base/backoff.h"
#include "replication/meta/position.h"

enum {
    ROUND_ORDERS_MAX = 4096,
    UNDER_WAY_MAX = 64,
    RETRY_MIN_MS = 10,
    PATIENCE_MS = 20000 /* then a waiting call is told to ask again; its orders go on */
};
#define NS_OF_MS UINT64_C(1000000)

typedef struct sent {
    struct cnk_share_round *round;
    cnk_uuid topic;
    int32_t partition;
    bool deletes, done;
    cnk_share_order order;
} sent;

typedef struct cnk_share_round {
    cnk_share_group *group; /* NULL: it is gone */
    cnk_text id;
    cnk_coord_order commit;
    size_t count, next, under_way;
    sent at[];
} cnk_share_round;

static void on_timer(cnk_coord_timer *timer);

static cnk_groups *machine_of(const cnk_share_group *g) { return g->part.group->groups; }

static void wake_in(cnk_share_group *g, uint32_t ms) {
    cnk_coord_shard *shard = machine_of(g)->shard;
    g->timer.fire = on_timer;
    g->timer.arg = g;
    cnk_coord_timer_set(shard, &g->timer, cnk_coord_now_ns(shard) + ms * NS_OF_MS);
}

void cnk_share_orders_wake(cnk_share_group *g) {
    g->retry_ms = 0;
    wake_in(g, 0);
}

/* ---- drafts ----------------------------------------------------------------------------------------------------- */

static bool is_deleted(const cnk_share_group *g, const cnk_uuid *id) {
    return cnk_meta_position_is_purged(cnk_part_image(&g->part), id) &&
           cnk_coord_image_current(machine_of(g)->instance);
}

bool cnk_share_draft_begin(const cnk_share_group *g, size_t more, const cnk_coord_out *out, cnk_share_draft *d) {
    *d = (cnk_share_draft){.topics.maker = g->topics.maker, .stamp = out->log_end + 1, .memory.arena = &d->arena};
    cnk_arena_init(&d->arena, 4096, 0);
    d->topics.at = cnk_copier_array(&d->memory, g->topics.count + more, sizeof *d->topics.at);
    d->topics.purged = cnk_copier_array(&d->memory, g->topics.purged_count + g->topics.count, sizeof *d->topics.purged);
    for (size_t i = 0; i < g->topics.purged_count && d->memory.error == 0; i++)
        d->topics.purged[d->topics.purged_count++] = g->topics.purged[i];

    for (size_t t = 0; t < g->topics.count && d->memory.error == 0; t++) {
        cnk_share_topic topic = g->topics.at[t];
        if (is_deleted(g, &topic.id)) {
            cnk_share_topics_forget(&d->topics, topic.name);
            if (!topic.deleting) d->topics.purged[d->topics.purged_count++] = topic.name;
            continue;
        }

        topic.orders = cnk_copier_array(&d->memory, (size_t)topic.partitions, sizeof *topic.orders);
        if (topic.orders == NULL) break;
        memcpy(topic.orders, g->topics.at[t].orders, (size_t)topic.partitions * sizeof *topic.orders);
        d->topics.at[d->topics.count++] = topic;
    }
    d->changed = d->topics.count != g->topics.count;
    return d->memory.error == 0;
}

int cnk_share_draft_end(const cnk_share_group *g, cnk_share_draft *d, cnk_coord_out *out) {
    int rc = d->memory.error;
    if (rc == 0 && d->changed) {
        cnk_part_writer w = cnk_part_writer_of(&g->part, out);
        cnk_share_topics_write(cnk_part_value(&w), d->topics);
        cnk_part_put(&w, CNK_PART_EXTRA, cnk_text_of(""));
        rc = w.error;
    }
    cnk_arena_free(&d->arena);
    return rc;
}

/* ---- rounds ----------------------------------------------------------------------------------------------------- */

static void on_answer(void *arg, int code);

static bool is_over(const cnk_share_round *round) { return round->next == round->count && round->under_way == 0; }

/* The first order creates the state topic, so it goes alone. */
static void send_more(cnk_share_round *round) {
    const cnk_meta_image *image = cnk_part_image(&round->group->part);
    const bool has_topic = cnk_meta_topic_by_name(image, CNK_COORD_SHARE_TOPIC, strlen(CNK_COORD_SHARE_TOPIC)) != NULL;
    while (round->next < round->count && round->under_way < (has_topic ? UNDER_WAY_MAX : 1)) {
        sent *s = &round->at[round->next++];
        const cnk_share_state_request request = {
            .head = {.kind = s->deletes ? CNK_SHARE_STATE_DELETE : CNK_SHARE_STATE_INIT, .key = round->id},
            .topic_id = s->topic,
            .partition = s->partition,
            .stamp = s->order.stamp,
            .start = s->order.start};
        round->under_way += cnk_coord_share_order(machine_of(round->group)->instance, &request, on_answer, s) == 0;
    }
    if (is_over(round)) wake_in(round->group, 0);
}

static void on_answer(void *arg, int code) {
    sent *s = arg;
    cnk_share_round *round = s->round;
    s->done = code == 0;
    round->under_way--;
    if (round->group)
        send_more(round);
    else if (round->under_way == 0)
        cnk_free(round);
}

static void on_commit(cnk_coord_order *commit) { send_more(CNK_CONTAINER(commit, cnk_share_round, commit)); }

/* Copies the open orders into the round, or only counts them. */
static size_t collect(cnk_share_topics topics, cnk_share_round *round) {
    size_t count = 0;
    for (size_t t = 0; t < topics.count; t++) {
        const cnk_share_topic *topic = &topics.at[t];
        for (int32_t p = 0; p < topic->partitions && count < ROUND_ORDERS_MAX; p++) {
            if (topic->orders[p].stamp == 0) continue;
            if (round) round->at[count] = (sent){round, topic->id, p, topic->deleting, false, topic->orders[p]};
            count++;
        }
    }
    return count;
}

static void round_begin(cnk_share_group *g, cnk_coord_out *out) {
    const cnk_text id = cnk_group_id(g->part.group);
    const size_t count = collect(g->topics, NULL);
    cnk_share_round *round = cnk_calloc(1, sizeof *round + count * sizeof(sent) + id.len);
    if (round == NULL) return; /* the timer tries again */
    round->group = g;
    round->id = (cnk_text){memcpy(round->at + count, id.p, id.len), id.len};
    round->count = collect(g->topics, round);
    round->commit.run = on_commit;
    g->round = round;
    cnk_coord_out_order(out, &round->commit);
}

/* An order that a newer one has replaced meanwhile stays open. */
static int round_end(cnk_share_group *g, cnk_coord_out *out) {
    cnk_share_draft draft;
    const bool copied = cnk_share_draft_begin(g, 0, out, &draft);
    for (const sent *s = g->round->at; copied && s < g->round->at + g->round->count; s++) {
        const cnk_share_topic *topic = cnk_share_topics_find(draft.topics, &s->topic);
        if (!s->done || topic == NULL || s->partition >= topic->partitions) continue;
        if (topic->orders[s->partition].stamp != s->order.stamp) continue;
        topic->orders[s->partition].stamp = 0;
        draft.changed = true;
    }
    cnk_free(g->round);
    g->round = NULL;
    g->retry_ms = (uint32_t)cnk_backoff_next(g->retry_ms, RETRY_MIN_MS, CNK_COORD_RETRY_MS);
    wake_in(g, g->retry_ms);
    return cnk_share_draft_end(g, &draft, out);
}

/* ---- calls that wait -------------------------------------------------------------------------------------------- */

void cnk_share_orders_await(cnk_share_group *g, cnk_group_request *call, cnk_coord_out *out) {
    for (struct cnk_share_waiter *w = g->waiters; w < g->waiters + CNK_SHARE_WAITERS_MAX; w++) {
        if (w->call) continue;
        *w = (struct cnk_share_waiter){call, out->now_ns + PATIENCE_MS * NS_OF_MS};
        wake_in(g, 0);
        return;
    }
    cnk_coord_out_answer(out, &call->head, CHRONIK_ECOORDINATORUNAVAILABLE);
}

void cnk_share_orders_cancel(cnk_share_group *g, const cnk_group_request *call) {
    for (size_t i = 0; i < CNK_SHARE_WAITERS_MAX; i++)
        if (g->waiters[i].call == call) g->waiters[i].call = NULL;
}

/* Returns true if the group is to be removed. It has no open order then, so no call is left waiting. */
static bool answer_waiters(cnk_share_group *g, int64_t open_stamp, cnk_coord_out *out) {
    bool removes = false;
    for (struct cnk_share_waiter *w = g->waiters; w < g->waiters + CNK_SHARE_WAITERS_MAX; w++) {
        if (w->call == NULL) continue;
        int code = open_stamp == 0 ? 0 : CHRONIK_ECOORDINATORUNAVAILABLE;
        if (code != 0 && out->now_ns < w->until_ns) continue;
        if (code == 0 && w->call->head.kind == CNK_GROUP_DELETE) {
            removes = g->topics.count == 0 && cnk_list_empty(&g->part.members);
            if (!removes) code = CHRONIK_ENONEMPTYGROUP; /* it was used again meanwhile */
        }
        cnk_coord_out_answer(out, &w->call->head, code);
        w->call = NULL;
    }
    return removes;
}

/* ---- the timer -------------------------------------------------------------------------------------------------- */

static int step_timer(void *machine, void *arg, cnk_coord_out *out) {
    cnk_share_group *g = arg;
    (void)machine;
    out->clean = out->rebalance = true;
    if (g->round && is_over(g->round)) return round_end(g, out);
    const int64_t open_stamp = cnk_share_topics_stamp(g->topics);
    if (answer_waiters(g, open_stamp, out)) return cnk_part_tombstones(&g->part, out);
    if (open_stamp == 0) return 0;
    wake_in(g, CNK_COORD_RETRY_MS);
    if (g->round == NULL) round_begin(g, out);
    return 0;
}

static void on_timer(cnk_coord_timer *timer) {
    cnk_coord_event(machine_of(timer->arg)->instance, timer, step_timer, timer->arg);
}

void cnk_share_orders_free(cnk_share_group *g) {
    cnk_coord_timer_clear(machine_of(g)->shard, &g->timer);
    if (g->round == NULL) return;
    cnk_list_remove(&g->round->commit.node);
    g->round->group = NULL;
    if (g->round->under_way == 0) cnk_free(g->round);
}
