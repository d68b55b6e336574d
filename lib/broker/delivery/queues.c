/* See queues.h. A queue does its own work after the events at hand, so the changes of many requests share one WRITE.
 * Its timer is always set, so moving it needs no memory. */
#include "broker/delivery/queues.h"

#include "broker/delivery/dead_letters.h"
#include "broker/delivery/keys.h"
#include "broker/delivery/persist.h"
#include "broker/delivery/trouble.h"
#include "platform/base/mem.h"

static int set_timer(cnk_share_queue *q, int64_t at_ms) {
    const uint64_t at_ns = (uint64_t)at_ms * 1000000;
    if (q->timer.slot != 0 && q->timer.at_ns <= at_ns) return 0;
    cnk_shard_deadline_clear(q->shard, &q->timer);
    return cnk_shard_deadline_set(q->shard, &q->timer, at_ns);
}

static bool is_idle(const cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    if (q->refs > 1 || w->now_ms < q->used_ms + CNK_DELIVERY_IDLE_MS) return false;
    return !q->loaded || (w->totals.locked == 0 && w->totals.archiving == 0 && q->state.committed == w->version);
}

static void on_timer(cnk_deadline *timer) {
    cnk_share_queue *q = CNK_CONTAINER(timer, cnk_share_queue, timer);
    cnk_delivery_refresh(q);
    (void)set_timer(q, q->window.now_ms + CNK_DELIVERY_IDLE_MS);
    cnk_delivery_wake_all(&q->blocked); /* the end of a delay may complete their min_bytes */
    if (is_idle(q))
        cnk_delivery_drop(q);
    else
        cnk_delivery_work_soon(q);
}

static void work(cnk_share_queue *q) {
    cnk_delivery_window *w = &q->window;
    cnk_delivery_refresh(q);
    const int64_t now_ms = w->now_ms;
    if (q->loaded && w->totals.due_ms <= now_ms) {
        cnk_delivery_window_expire(w);
        cnk_delivery_changed(q);
    }
    cnk_delivery_keys_skip_deleted(q);
    const int64_t keep_ms = cnk_delivery_keep_review(q);
    const int64_t log_ms = cnk_delivery_trouble_log(q), check_ms = cnk_delivery_check_ms(q);
    const int64_t raise_ms = cnk_delivery_trouble_raise(q);
    const int64_t times[] = {
        w->totals.due_ms,       keep_ms,         log_ms, raise_ms, check_ms, q->state.retry.at_ms, q->read.retry.at_ms,
        q->letters.retry.at_ms, q->scan.retry_ms};
    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        if (times[i] > now_ms && times[i] != CNK_WINDOW_NEVER) (void)set_timer(q, times[i]);
    if (w->totals.locked > 0) cnk_run_clock_watch(cnk_shard_run_clock(q->shard), (uint64_t)w->rules.lock_ms);
    cnk_delivery_gauge(q);
    cnk_delivery_wake_next(q);
    if (q->ready) cnk_delivery_letters_send(q);
    cnk_delivery_persist(q);
    if (q->p) cnk_delivery_letters_pin(q);
}

static void on_work(chronik_post *post) {
    cnk_share_queue *q = CNK_CONTAINER(post, cnk_share_queue, work);
    q->work_due = false;
    if (q->p) {
        work(q);
    } else {
        if (q->state.calling) cnk_broker_share_state_cancel(&q->state.op);
        cnk_delivery_letters_cancel(q);
    }
    (void)cnk_delivery_unref(q);
}

int cnk_delivery_queue_new(cnk_partition *p, cnk_text group, uint64_t tenant, cnk_share_queue **ret_queue) {
    cnk_shard *shard = p->shard;
    const uint64_t group_key = cnk_delivery_group_key(group);
    if (cnk_delivery_memory_full(shard, tenant, group_key, CNK_DELIVERY_BYTES_MAX)) {
        cnk_delivery_trouble_refused(shard, group);
        return CHRONIK_EAGAIN;
    }
    cnk_share_queue *q = cnk_malloc(sizeof *q + group.len);
    if (q == NULL) return CHRONIK_ENOMEM;
    *q = (cnk_share_queue){.shard = shard,
                           .p = p,
                           .group = {memcpy(q + 1, group.p, group.len), group.len},
                           .refs = 1,
                           .tenant = tenant,
                           .group_key = group_key,
                           .work.run = on_work,
                           .timer.fire = on_timer,
                           .window.stats = shard->delivery->stats};
    cnk_list_init(&q->waiting);
    cnk_list_init(&q->blocked);
    cnk_list_init(&q->committing);
    cnk_delivery_refresh(q);
    if (set_timer(q, q->window.now_ms + CNK_DELIVERY_IDLE_MS) != 0 ||
        cnk_map_put_bytes(&p->queues, q->group.p, group.len, q) != 0) {
        cnk_shard_deadline_clear(shard, &q->timer);
        cnk_free(q);
        return CHRONIK_ENOMEM;
    }
    cnk_list_push_back(&shard->delivery->queues, &q->node);
    cnk_shard_hold(shard);
    cnk_delivery_changed(q);
    *ret_queue = q;
    return 0;
}

void cnk_delivery_moved(const cnk_partition *p) {
    cnk_share_queue *q;
    for (size_t it = 0; (q = cnk_map_next(&p->queues, &it)) != NULL;) {
        cnk_delivery_gauge(q);
        cnk_delivery_wake_all(&q->blocked);
        cnk_delivery_wake_next(q);
    }
}

void cnk_delivery_options_changed(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->delivery->queues) cnk_delivery_work_soon(CNK_CONTAINER(node, cnk_share_queue, node));
}

void cnk_delivery_resign(cnk_partition *p) {
    while (p->queues.count > 0) cnk_delivery_drop(cnk_map_next(&p->queues, &(size_t){0}));
}

void cnk_delivery_stop(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->delivery->queues) cnk_delivery_drop(CNK_CONTAINER(node, cnk_share_queue, node));
}

int cnk_delivery_open(cnk_shard *shard) {
    shard->delivery = cnk_calloc(1, sizeof *shard->delivery);
    if (shard->delivery == NULL) return CHRONIK_ENOMEM;

    cnk_list_init(&shard->delivery->queues);
    cnk_list_init(&shard->delivery->blocks);
    cnk_list_init(&shard->delivery->cached);
    return 0;
}

void cnk_delivery_stats(const cnk_shard *shard, cnk_shard_stats *ret) {
    for (int i = 0; i < CNK_QUEUE_STATS; i++) ret->queues[i] = cnk_counter_get(&shard->delivery->stats[i]);
}

void cnk_delivery_close(cnk_shard *shard) { cnk_delivery_blocks_close(shard); }
