/* A shard's services: time, messages, completions, deadlines, notices, and the holds that a stop waits for.
 * All parts of the broker call them. They call none of these parts.
 *
 * Completions: a finished operation goes on a list and asks for a flush. The flush runs after the current events, or at
 * the end of a WAL completion. So the operations that one sync commits are answered together, and no `done` runs inside
 * a starting call.
 *
 * Deadlines: a binary heap over one timer, which is set only when the earliest deadline changes.
 *
 * Owner: the shard's thread. */
#include <stdarg.h>
#include <stdio.h>

#include "storage/backup/backup.h"
#include "broker/testing/hooks.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "broker/shard/shard.h"
#include "replication/replica/ranges.h"
#include "replication/replica/stages.h"

static void on_timer(void *arg);
static void heap_up(cnk_shard *shard, size_t slot);
static void heap_down(cnk_shard *shard, size_t slot);
static void timer_update(cnk_shard *shard);

/* Makes room for one more deadline, besides the reserved ones. */
static inline int heap_reserve(cnk_shard *shard) {
    return cnk_array_reserve((void **)&shard->deadlines.heap, &shard->deadlines.capacity,
                             shard->deadlines.count + 2 + CNK_DEADLINES_RESERVED, sizeof *shard->deadlines.heap);
}

int cnk_shard_services_open(cnk_shard *shard, void (*on_retry)(void *shard)) {
    const chronik_loop *loop = shard->loop;
    if (heap_reserve(shard) != 0 || cnk_shard_pauses_open(shard) != 0) return CHRONIK_ENOMEM;
    const int rc = loop->ops->timer_new(loop->self, on_timer, shard, &shard->deadlines.timer);
    return rc ? rc : loop->ops->timer_new(loop->self, on_retry, shard, &shard->retry);
}

void cnk_shard_services_close(cnk_shard *shard) {
    const chronik_loop *loop = shard->loop;
    loop->ops->timer_free(loop->self, shard->deadlines.timer);
    loop->ops->timer_free(loop->self, shard->retry);
    cnk_run_clock_close(&shard->pauses.clock);
    cnk_free(shard->deadlines.heap);
}

void cnk_shard_hold(cnk_shard *shard) { atomic_fetch_add_explicit(&shard->stop.holds, 1, memory_order_relaxed); }

void cnk_shard_release(cnk_shard *shard) {
    const chronik_loop *first = shard->broker->shards[0].loop;
    if (atomic_fetch_sub_explicit(&shard->stop.holds, 1, memory_order_relaxed) > 1 || !shard->stop.drained) return;
    shard->stop.drained = false;
    first->ops->post(first->self, &shard->stop.post);
}

void cnk_shard_retry_later(cnk_shard *shard) {
    if (shard->retry_set || shard->stopping) return;
    shard->retry_set = true;
    uint64_t at = cnk_shard_now_ns(shard) + CNK_RETRY_MS * UINT64_C(1000000);
    shard->loop->ops->timer_set(shard->loop->self, shard->retry, at);
}

void cnk_shard_flush(cnk_shard *shard) {
    if (shard->flush_waiting) return;
    shard->flush_waiting = true;
    cnk_stages_defer(cnk_shard_stages(shard), CNK_STAGE_FINISH, &shard->flush);
}

void cnk_op_begin(cnk_op *op, cnk_shard *home, void (*finish)(cnk_op *op)) {
    *op = (cnk_op){.home = home, .open = 1, .finish = finish};
    cnk_list_init(&op->node);
    cnk_list_init(&op->forwarded);
}

int cnk_op_begun(cnk_op *op) { return --op->open == 0 ? CNK_DONE : CNK_PENDING; }

void cnk_op_part_home(cnk_op *op) {
    if (--op->open > 0) return;
    cnk_list_push_back(&op->home->finished, &op->node);
    cnk_shard_flush(op->home);
}

void cnk_ops_flush(cnk_shard *shard) {
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->finished)) != NULL;) {
        cnk_op *op = CNK_CONTAINER(node, cnk_op, node);
        op->finish(op);
    }
}

uint64_t cnk_shard_now_ns(const cnk_shard *shard) { return shard->loop->ops->now_ns(shard->loop->self); }
int64_t cnk_shard_wall_ms(const cnk_shard *shard) { return shard->loop->ops->wall_ms(shard->loop->self); }

cnk_shard *cnk_shard_owner(const cnk_broker *broker, uint64_t stream) {
    if (broker->shard_count == 1) return broker->shards; /* saves a hash and a division */
    if (broker->options.by_range) return &broker->shards[cnk_range_owner(stream, broker->shard_count)];
    return &broker->shards[cnk_replica_shard_of(stream, broker->shard_count)];
}

const chronik_loop *cnk_shard_loop(const cnk_shard *shard) { return shard->loop; }
size_t cnk_shard_index(const cnk_shard *shard) { return shard->index; }
cnk_broker *cnk_shard_broker(const cnk_shard *shard) { return shard->broker; }
cnk_wal_port *cnk_shard_port(const cnk_shard *shard) { return cnk_replica_shard_port(shard->replicas); }
cnk_stages *cnk_shard_stages(const cnk_shard *shard) { return cnk_replica_shard_stages(shard->replicas); }
cnk_meta_image *cnk_shard_image(const cnk_shard *shard) { return shard->image; }

uint64_t cnk_broker_connect(cnk_shard *shard, const chronik_address *peer) {
    (void)peer;
    cnk_counter_add(&shard->stats.connections, 1);
    cnk_run_clock_watch(&shard->pauses.clock, CNK_PAUSE_LONG_MS);
    return ++shard->next_connection * shard->broker->shard_count + shard->index;
}

void cnk_broker_disconnect(cnk_shard *shard, uint64_t connection) {
    const cnk_test_hooks *test = shard->broker->test;
    if (test) test->disconnected(test->kit, connection);
    cnk_counter_sub(&shard->stats.connections, 1);
}

void cnk_shard_notice(cnk_shard *shard, int code, const char *format, ...) {
    char text[CNK_NOTICE_TEXT];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (shard->broker->options.notice) shard->broker->options.notice(shard->broker->options.hook_arg, code, text);
}

/* ---- deadlines -------------------------------------------------------------------------------------------------- */

static inline void heap_push(cnk_shard *shard, cnk_deadline *deadline, uint64_t at_ns) {
    CNK_ASSERT(deadline->slot == 0);
    deadline->at_ns = at_ns;
    deadline->slot = ++shard->deadlines.count;
    shard->deadlines.heap[deadline->slot] = deadline;
    heap_up(shard, deadline->slot);
    if (deadline->slot == 1) timer_update(shard);
}

int cnk_shard_deadline_set(cnk_shard *shard, cnk_deadline *deadline, uint64_t at_ns) {
    if (heap_reserve(shard) != 0) return CHRONIK_ENOMEM;
    heap_push(shard, deadline, at_ns);
    return 0;
}

void cnk_shard_deadline_set_reserved(cnk_shard *shard, cnk_deadline *deadline, uint64_t at_ns) {
    CNK_ASSERT(shard->deadlines.count + 2 <= shard->deadlines.capacity);
    heap_push(shard, deadline, at_ns);
}

/* The timer is left as it is: at worst it fires once for nothing. */
void cnk_shard_deadline_clear(cnk_shard *shard, cnk_deadline *deadline) {
    size_t slot = deadline->slot;
    if (slot == 0) return;
    deadline->slot = 0;
    cnk_deadline *last = shard->deadlines.heap[shard->deadlines.count--];
    if (last == deadline) return;
    shard->deadlines.heap[slot] = last;
    last->slot = slot;
    heap_up(shard, slot);
    heap_down(shard, last->slot);
}

static void on_timer(void *arg) {
    cnk_shard *shard = arg;
    uint64_t now = cnk_shard_now_ns(shard);
    while (shard->deadlines.count > 0 && shard->deadlines.heap[1]->at_ns <= now) {
        cnk_deadline *deadline = shard->deadlines.heap[1];
        cnk_shard_deadline_clear(shard, deadline);
        deadline->fire(deadline);
    }
    timer_update(shard);
}

static void timer_update(cnk_shard *shard) {
    uint64_t at = shard->deadlines.count > 0 ? shard->deadlines.heap[1]->at_ns : UINT64_MAX;
    shard->loop->ops->timer_set(shard->loop->self, shard->deadlines.timer, at);
}

static void heap_up(cnk_shard *shard, size_t slot) {
    cnk_deadline *d = shard->deadlines.heap[slot];
    for (; slot > 1 && shard->deadlines.heap[slot / 2]->at_ns > d->at_ns; slot /= 2) {
        shard->deadlines.heap[slot] = shard->deadlines.heap[slot / 2];
        shard->deadlines.heap[slot]->slot = slot;
    }
    shard->deadlines.heap[slot] = d;
    d->slot = slot;
}

static void heap_down(cnk_shard *shard, size_t slot) {
    cnk_deadline *d = shard->deadlines.heap[slot];
    for (size_t child; (child = slot * 2) <= shard->deadlines.count; slot = child) {
        if (child < shard->deadlines.count &&
            shard->deadlines.heap[child + 1]->at_ns < shard->deadlines.heap[child]->at_ns)
            child++;
        if (shard->deadlines.heap[child]->at_ns >= d->at_ns) break;
        shard->deadlines.heap[slot] = shard->deadlines.heap[child];
        shard->deadlines.heap[slot]->slot = slot;
    }
    shard->deadlines.heap[slot] = d;
    d->slot = slot;
}

bool cnk_shard_has(const cnk_shard *shard, const cnk_meta_partition *p) {
    if (shard->broker->nodes == NULL) return true;
    for (unsigned n = 0; n < p->replica_count; n++)
        if (p->replicas[n] == shard->broker->options.node_id) return true;
    return false;
}

/* ---- new logs, epochs and producer ids --------------------------------------------------------------------------- */

bool cnk_shard_may_bootstrap(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number) {
    const cnk_voter self = {broker->options.node_id, broker->options.directory_id};
    return broker->nodes == NULL || cnk_meta_may_found(topic, number, &self);
}

bool cnk_shard_bootstraps(const cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    return topic == NULL || cnk_shard_may_bootstrap(p->shard->broker, topic, p->number);
}

uint32_t cnk_shard_epoch_floor(const cnk_broker *broker) { return broker->options.recoveries << CNK_LOG_RESTORE_BITS; }

uint32_t cnk_shard_recovery_term(const cnk_broker *broker, const cnk_meta_image *head) {
    const cnk_meta_image *image = broker->shards[0].image;
    const uint32_t restored = cnk_shard_epoch_floor(broker);
    int64_t greatest = head->epoch_floor > restored ? head->epoch_floor : restored;

    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const int32_t epoch = cnk_leader_of(image->by_id[t]->partitions[i].leader).epoch;
            if (epoch > greatest) greatest = epoch;
        }

    return greatest < INT32_MAX - CNK_LOG_RECOVERY_TERMS ? (uint32_t)greatest + CNK_LOG_RECOVERY_TERMS : INT32_MAX;
}

int64_t cnk_shard_producer_floor(const cnk_broker *broker) {
    return (int64_t)broker->options.recoveries << CNK_BACKUP_PRODUCER_BITS;
}

const struct cnk_test_hooks *cnk_shard_test_hooks(const cnk_shard *shard) { return shard->broker->test; }

void cnk_broker_test_hooks_set(cnk_broker *broker, const struct cnk_test_hooks *hooks) {
    CNK_ASSERT(broker->shard_count == 1);
    broker->test = hooks;
}
