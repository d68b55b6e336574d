/* An instance: loads, runs steps, appends their records, answers when they are committed.
 *
 *   IDLE ──lead──► LOADING ──all that was in the log is applied──► ACTIVE
 *     ▲               ▲  └──────────── a failure ────────────────────┘ │
 *     └──resign───────┴────────────────────────────────────────────────┘
 *
 * A call is in one of these lists: `held` while the machine has it; `waiting`, by index, once it is answered; `stuck`, once it is
 * answered by a batch that the WAL has no room for; `blocked`, behind that one, before its step. It leaves by call_over() alone,
 * which calls `done` once.
 *
 * A commit proves that this node still leads. A `current` call that is answered without an append waits in `confirming`
 * for a majority to say so.
 *
 * A batch that finds no room (EAGAIN) is kept, and appended when there is some; until then nothing else happens here.
 *
 * On a full disk, groups write into the WAL's headroom. Its second half is for rebalances: a clean step, such as a commit, is
 * refused then, since that leaves the instance as it was.
 *
 * Owner: the shard's thread. */
#include <stdio.h>

#include "broker/coord/runtime.h"
#include "platform/base/assert.h"
#include "platform/codec/codec.h"

#define DECOMPRESSED_MAX (UINT64_C(64) << 20) /* of one stored batch; ours are not compressed */

#ifdef CNK_TEST_HOOKS
int16_t cnk_coord_first_epoch;
#endif

typedef int (*step_function)(void *machine, void *arg, cnk_coord_out *out);

static void run(cnk_coord *c, step_function step, void *arg);
static int append(cnk_coord *c, const cnk_writer *bytes, bool *ret_appended);
static void settle(cnk_coord *c, int rc, bool drop, cnk_list *answered, cnk_list *orders);
static void run_orders(cnk_coord *c, uint64_t commit_index);
static int apply_batch(cnk_coord *c, const cnk_batch *batch, int64_t from);
static cnk_coord_call *give_answers(cnk_coord *c, cnk_list *answered, int error);
static void fail(cnk_coord *c, int rc);
static void call_over(cnk_coord_call *call, int error);
static void forget(cnk_coord *c, int error);
static void load_begin(cnk_coord *c);
static void load_go_on(cnk_coord *c);
static void load_later(cnk_coord *c);
static int load_batches(cnk_coord *c, const uint8_t *p, size_t len);
static void on_retry(cnk_coord_timer *timer);

/* ---- shards ----------------------------------------------------------------------------------------------------- */

int cnk_coord_shard_new(const chronik_io *io, const chronik_loop *loop, const cnk_coord_settings *settings,
                        cnk_coord_shard **ret_shard) {
    cnk_coord_shard *shard = cnk_calloc(1, sizeof *shard);
    if (shard == NULL) return CHRONIK_ENOMEM;
    shard->io = io;
    shard->loop = loop;
    shard->settings = *settings;
    shard->timer_at = UINT64_MAX;
    int rc = loop->ops->timer_new(loop->self, cnk_coord_timers_fire, shard, &shard->timer);
    if (rc != 0) {
        cnk_free(shard);
        return rc;
    }
    *ret_shard = shard;
    return 0;
}

void cnk_coord_shard_free(cnk_coord_shard *shard) {
    if (shard == NULL) return;
    shard->loop->ops->timer_free(shard->loop->self, shard->timer);
    cnk_holdings_free(&shard->ids);
    cnk_free(shard);
}

/* ---- instances -------------------------------------------------------------------------------------------------- */

int cnk_coord_new(cnk_coord_shard *shard, const cnk_coord_machine *machine, cnk_replica *replica,
                  const cnk_coord_host *host, cnk_coord **ret_coord) {
    cnk_coord *c = cnk_calloc(1, sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;
    c->shard = shard;
    c->replica = replica;
    c->host = *host;
    c->ops = machine;
    c->retry = (cnk_coord_timer){.fire = on_retry, .arg = c};
    cnk_list_init(&c->waiting);
    cnk_list_init(&c->confirming);
    cnk_list_init(&c->held);
    cnk_list_init(&c->stuck);
    cnk_list_init(&c->blocked);
    cnk_list_init(&c->orders);
    cnk_list_init(&c->stuck_orders);
    *ret_coord = c;
    return 0;
}

void cnk_coord_free(cnk_coord *c) {
    if (c == NULL) return;
    cnk_coord_resign(c);
    cnk_free(c->snapshot);
    cnk_free(c);
}

void cnk_coord_lead(cnk_coord *c) {
    if (c->state != IDLE) return;
    c->image_since = 0;
    c->image_current = false;
    c->state = LOADING;
    load_begin(c);
}

void cnk_coord_resign(cnk_coord *c) {
    c->state = IDLE;
    c->last_index = 0; /* its entry may be truncated */
    cnk_coord_timer_clear(c->shard, &c->retry);
    forget(c, CHRONIK_ENOTCOORDINATOR);
}

void cnk_coord_committed(cnk_coord *c, uint64_t commit_index) {
    while (!cnk_list_empty(&c->waiting)) {
        cnk_coord_call *call = CNK_CONTAINER(c->waiting.next, cnk_coord_call, node);
        if (call->index > commit_index) break;
        call_over(call, call->error);
    }
    run_orders(c, commit_index);
    if (c->saving && c->last_index <= commit_index) cnk_coord_snapshot_take(c);
    if (c->state == LOADING && !c->reading && !c->retry.set) load_go_on(c);
}

static void drop_orders(cnk_list *orders) {
    while (cnk_list_pop_front(orders)) continue;
}

static void forget(cnk_coord *c, int error) {
    for (cnk_list *lists[] = {&c->waiting, &c->confirming, &c->stuck, &c->held, &c->blocked}, **l = lists;
         l < lists + 5; l++)
        while (!cnk_list_empty(*l)) call_over(CNK_CONTAINER((*l)->next, cnk_coord_call, node), error);
    drop_orders(&c->orders);
    drop_orders(&c->stuck_orders);
    if (c->machine) c->ops->free(c->machine);
    c->machine = NULL;
    cnk_writer_free(&c->stuck_batch);
    c->saving = false;
    c->stale = c->reading;
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

static int step_call(void *machine, void *arg, cnk_coord_out *out) {
    cnk_coord_call *call = arg;
    return call->coord->ops->step(machine, call, out);
}

static void call_step(cnk_coord *c, cnk_coord_call *call) {
    call->error = 0;
    call->answered = call->blocked = call->continues = false;
    cnk_list_init(&call->confirm.node);
    cnk_list_push_back(&c->held, &call->node);
    if (c->state == ACTIVE && c->stuck_batch.len == 0 && !c->saving) {
        run(c, step_call, call);
    } else if (c->state == ACTIVE) {
        call->blocked = true;
        cnk_list_remove(&call->node);
        cnk_list_push_back(&c->blocked, &call->node);
    } else {
        call_over(call, c->state == LOADING ? call->while_loading : CHRONIK_ENOTCOORDINATOR);
    }
}

void cnk_coord_call_start(cnk_coord *c, cnk_coord_call *call) {
    call->coord = c;
    call->steps = 1;
    call->index = c->last_index;
    call_step(c, call);
}

void cnk_coord_again(void *instance, cnk_coord_call *call) {
    cnk_list_remove(&call->node);
    cnk_coord_call_start(instance, call);
}

void cnk_coord_call_cancel(cnk_coord_call *call) {
    if (!cnk_list_linked(&call->node)) return;
    if (!call->answered && !call->blocked) call->coord->ops->cancel(call->coord->machine, call);
    call_over(call, CHRONIK_ECANCELED);
}

static void call_over(cnk_coord_call *call, int error) {
    cnk_list_remove(&call->confirm.node);
    cnk_list_remove(&call->node);
    call->answered = true;
    call->error = error;
    call->done(call);
}

typedef struct deleted_topic {
    cnk_coord *coord;
    cnk_text name;
    const cnk_uuid *id;
} deleted_topic;

static int step_deleted(void *machine, void *arg, cnk_coord_out *out) {
    const deleted_topic *t = arg;
    return t->coord->ops->topic_deleted(machine, t->name, t->id, out);
}

void cnk_coord_topic_deleted(cnk_coord *c, cnk_text name, const cnk_uuid *id) {
    deleted_topic t = {c, name, id};
    if (c->state == ACTIVE && c->stuck_batch.len == 0) run(c, step_deleted, &t);
}

int32_t cnk_coord_epoch(const void *instance) {
    return (int32_t)cnk_replica_term(((const cnk_coord *)instance)->replica);
}

struct cnk_meta_image *cnk_coord_image(const void *instance) {
    const cnk_coord *c = instance;
    return c->host.image(c->host.arg);
}

bool cnk_coord_image_current(void *instance) {
    cnk_coord *c = instance;
    if (!c->image_current) c->image_current = c->host.image_current(c->host.arg, &c->image_since);
    return c->image_current;
}

void cnk_coord_job_start(void *instance, cnk_coord_job *job) {
    const cnk_coord *c = instance;
    c->host.job_start(c->host.arg, job);
}

uint64_t cnk_coord_stalled_ns(const void *instance) { return ((const cnk_coord *)instance)->stalled_ns; }

int cnk_coord_mark(void *instance, const cnk_marker *marker, const struct cnk_txn_partition *partitions, size_t count,
                   void (*done)(void *arg, int code), void *arg, cnk_coord_marks **ret_marks) {
    const cnk_coord_host *host = &((const cnk_coord *)instance)->host;
    return host->mark(host->arg, marker, partitions, count, done, arg, ret_marks);
}

int cnk_coord_share_order(void *instance, const struct cnk_share_state_request *order,
                          void (*done)(void *arg, int code), void *arg) {
    const cnk_coord_host *host = &((const cnk_coord *)instance)->host;
    return host->share_order(host->arg, order, done, arg);
}

void cnk_coord_unmark(void *instance, cnk_coord_marks *marks) {
    if (marks == NULL) return;
    const cnk_coord_host *host = &((const cnk_coord *)instance)->host;
    host->unmark(host->arg, marks);
}

int cnk_coord_marker(cnk_coord *c, const cnk_marker *marker, cnk_replica_place *ret_place) {
    if (c->state != ACTIVE || c->stuck_batch.len > 0 || c->saving) return CHRONIK_EAGAIN;
    int rc =
        cnk_replica_propose_marker(c->replica, marker, c->shard->loop->ops->wall_ms(c->shard->loop->self), ret_place);
    if (rc != 0) return rc;
    c->last_index = ret_place->index;
    c->fresh++;
    if (c->ops->ended && c->ops->ended(c->machine, marker->producer_id, marker->commit) != 0) fail(c, CHRONIK_ENOMEM);
    return 0;
}

void cnk_coord_event(void *instance, cnk_coord_timer *timer, step_function step, void *arg) {
    cnk_coord *c = instance;
    CNK_ASSERT(c->state == ACTIVE);
    if (c->stuck_batch.len > 0 || c->saving) {
        uint64_t now = cnk_coord_now_ns(c->shard);
        cnk_coord_timer_set(c->shard, timer, now + CNK_COORD_STUCK_MS * UINT64_C(1000000));
    } else {
        run(c, step, arg);
    }
}

/* All of a list, in order, into another one, which need not be one yet. */
static void move(cnk_list *from, cnk_list *to) {
    cnk_list_init(to);
    while (!cnk_list_empty(from)) cnk_list_push_back(to, cnk_list_pop_front(from));
}

void cnk_coord_writable(cnk_coord *c) {
    bool appended = false;
    if (c->stuck_batch.len == 0) return;
    int rc = append(c, &c->stuck_batch, &appended);
    if (rc == CHRONIK_EAGAIN && !appended) return;
    c->stalled_ns += cnk_coord_now_ns(c->shard) - c->stuck_since_ns;
    cnk_list answered, orders;
    move(&c->stuck, &answered);
    move(&c->stuck_orders, &orders);
    cnk_writer_free(&c->stuck_batch);
    settle(c, rc, rc != 0 && (appended || !c->stuck_clean), &answered, &orders);
    cnk_coord_unblock(c);
}

void cnk_coord_unblock(cnk_coord *c) {
    while (c->state == ACTIVE && c->stuck_batch.len == 0 && !c->saving && !cnk_list_empty(&c->blocked)) {
        cnk_coord_call *call = CNK_CONTAINER(cnk_list_pop_front(&c->blocked), cnk_coord_call, node);
        cnk_coord_call_start(c, call);
    }
}

/* ---- steps ------------------------------------------------------------------------------------------------------ */

int cnk_coord_out_record(cnk_coord_out *out, const cnk_writer *key, const cnk_writer *value) {
    if (key->error) return key->error;
    if (value && value->error) return value->error;
    cnk_record_spec spec = {.timestamp = out->now_ms, .key = key->data, .key_len = key->len};
    if (value) {
        spec.value = value->data;
        spec.value_len = value->len;
    }
    return cnk_batch_builder_add(&out->records, &spec);
}

void cnk_coord_out_discard(cnk_coord_out *out) {
    cnk_batch_builder_free(&out->records);
    cnk_batch_builder_init(&out->records, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, CNK_COORD_BATCH_BYTES_MAX);
}

void cnk_coord_out_transaction(cnk_coord_out *out, int64_t producer_id, int16_t producer_epoch) {
    cnk_batch_builder_producer(&out->records, producer_id, producer_epoch, -1);
    out->records.attributes |= CNK_BATCH_TRANSACTIONAL;
}

int cnk_coord_out_join(const void *instance, cnk_coord_out *out, int64_t producer_id) {
    const cnk_coord *c = instance;
    cnk_log_producer *all = NULL;
    size_t count = 0;
    if (cnk_log_producers_list(cnk_replica_log(c->replica), &all, &count) != 0) return CHRONIK_ENOMEM;

    size_t i = 0;
    while (i < count && (all[i].id != producer_id || all[i].open_offset < 0)) i++;
    if (i < count) cnk_coord_out_transaction(out, producer_id, all[i].epoch);
    cnk_free(all);
    return i < count ? 0 : CHRONIK_EAGAIN;
}

void cnk_coord_out_order(cnk_coord_out *out, cnk_coord_order *order) { cnk_list_push_back(&out->orders, &order->node); }

void cnk_coord_out_answer(cnk_coord_out *out, cnk_coord_call *call, int error) {
    CNK_ASSERT(!call->answered);
    call->answered = true;
    call->error = error;
    cnk_list_remove(&call->node);
    cnk_list_push_back(&out->answered, &call->node);
}

void cnk_coord_out_continue(cnk_coord_out *out, cnk_coord_call *call) {
    call->continues = call->steps++ < CNK_COORD_STEPS_MAX;
    cnk_coord_out_answer(out, call, call->continues ? 0 : CHRONIK_ECOORDINATORUNAVAILABLE);
}

static void run(cnk_coord *c, step_function step, void *arg) {
    cnk_coord_out out = {.now_ns = cnk_coord_now_ns(c->shard),
                         .now_ms = c->shard->loop->ops->wall_ms(c->shard->loop->self),
                         .log_end = cnk_log_end(cnk_replica_log(c->replica))};
    bool appended = false;
    cnk_writer bytes;
    cnk_writer_growing(&bytes, 0);
    cnk_batch_builder_init(&out.records, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, CNK_COORD_BATCH_BYTES_MAX);
    cnk_list_init(&out.answered);
    cnk_list_init(&out.orders);
    int rc = step(c->machine, arg, &out);
    if (rc == 0 && out.records.count > 0) {
        rc = cnk_batch_builder_finish(&out.records, &bytes);
        if (rc == 0 && out.clean && !out.rebalance && cnk_replica_is_nearly_full(c->replica)) rc = CHRONIK_ENOSPC;
        if (rc == 0) rc = append(c, &bytes, &appended);
        if (rc == CHRONIK_EAGAIN && !appended) { /* until cnk_coord_writable */
            c->stuck_batch = bytes;
            c->stuck_clean = out.clean;
            c->stuck_since_ns = out.now_ns;
            cnk_writer_growing(&bytes, 0);
            move(&out.answered, &c->stuck);
            move(&out.orders, &c->stuck_orders);
            rc = 0;
        }
    }
    cnk_batch_builder_free(&out.records);
    cnk_writer_free(&bytes);
    settle(c, rc, rc != 0 && (appended || !out.clean), &out.answered, &out.orders);
}

/* What becomes of the calls of a step; with `drop`, of the instance. */
static void settle(cnk_coord *c, int rc, bool drop, cnk_list *answered, cnk_list *orders) {
    int error = rc == 0                    ? 0
                : drop                     ? CHRONIK_ENOTCOORDINATOR
                : rc == CHRONIK_ETOOLARGE  ? CHRONIK_ECOMMITSIZE
                : rc == CHRONIK_ENOTLEADER ? CHRONIK_ENOTCOORDINATOR
                                           : CHRONIK_ECOORDINATORUNAVAILABLE;
    cnk_coord_call *continues = give_answers(c, answered, error);
    for (cnk_list *node; (node = cnk_list_pop_front(orders)) != NULL;) {
        if (rc != 0) continue;
        CNK_CONTAINER(node, cnk_coord_order, node)->index = c->last_index;
        cnk_list_push_back(&c->orders, node);
    }
    if (drop)
        fail(c, rc);
    else
        run_orders(c, cnk_replica_commit_index(c->replica));
    if (continues)
        call_step(c, continues);
    else if (!drop && c->fresh >= c->shard->settings.snapshot_records && c->state == ACTIVE && c->stuck_batch.len == 0)
        cnk_coord_snapshot_want(c);
}

static void run_orders(cnk_coord *c, uint64_t commit_index) {
    while (!cnk_list_empty(&c->orders)) {
        cnk_coord_order *order = CNK_CONTAINER(c->orders.next, cnk_coord_order, node);
        if (order->index > commit_index) break;
        cnk_list_remove(&order->node);
        order->run(order);
    }
}

static int append(cnk_coord *c, const cnk_writer *bytes, bool *ret_appended) {
    cnk_batch batch;
    cnk_replica_place place = {0, -1, -1};
    int rc = cnk_batch_parse(bytes->data, bytes->len, &batch);
    if (rc == 0) rc = cnk_replica_propose_batch(c->replica, &batch, -1, true, &place);
    if (rc == 0) {
        *ret_appended = true;
        c->last_index = place.index;
        batch.base_offset = place.base_offset;
        rc = apply_batch(c, &batch, 0);
    }
    return rc;
}

/* Records from the offset on. What cannot be read is passed over (README.md). 0 or ENOMEM. */
static int apply_batch(cnk_coord *c, const cnk_batch *batch, int64_t from) {
    cnk_records records;
    cnk_record record;
    const int64_t producer_id = cnk_batch_transactional(batch) ? batch->producer_id : -1;
    cnk_marker marker;
    if (cnk_batch_control(batch))
        return batch->base_offset >= from && c->ops->ended && cnk_marker_read(batch, &marker)
                   ? c->ops->ended(c->machine, marker.producer_id, marker.commit)
                   : 0;
    int rc = cnk_records_open(batch, DECOMPRESSED_MAX, &records);
    if (rc == CHRONIK_ENOMEM) return rc;
    if (rc != 0) {
        c->passed_over += (uint64_t)batch->count;
        return 0;
    }
    while ((rc = cnk_records_next(&records, &record)) > 0) {
        if (record.offset < from) continue;
        rc = c->ops->apply(c->machine, &record, producer_id);
        c->fresh++;
        if (rc == CHRONIK_ENOMEM) break;
        c->passed_over += rc != 0;
    }
    cnk_records_close(&records);
    if (rc == CHRONIK_ENOMEM) return rc;
    c->passed_over += rc != 0;
    return 0;
}

/* When the instance's appends up to now are committed. */
static void answer_committed(cnk_coord *c, cnk_coord_call *call) {
    call->index = c->last_index;
    if (c->last_index > cnk_replica_commit_index(c->replica))
        cnk_list_push_back(&c->waiting, &call->node);
    else
        call_over(call, call->error);
}

static void on_confirmed(cnk_replica_confirm *confirm, int code) {
    cnk_coord_call *call = CNK_CONTAINER(confirm, cnk_coord_call, confirm);
    cnk_list_remove(&call->node);
    if (code == 0)
        answer_committed(call->coord, call);
    else
        call_over(call, CHRONIK_ENOTCOORDINATOR);
}

/* Returns the call that continues, or NULL. */
static cnk_coord_call *give_answers(cnk_coord *c, cnk_list *answered, int error) {
    cnk_coord_call *continues = NULL;
    for (cnk_list *node; (node = cnk_list_pop_front(answered)) != NULL;) {
        cnk_coord_call *call = CNK_CONTAINER(node, cnk_coord_call, node);
        if (error != 0) {
            call_over(call, error);
        } else if (call->continues) {
            continues = call;
        } else if (!call->current || call->index != c->last_index) {
            answer_committed(c, call);
        } else {
            call->confirm.run = on_confirmed;
            cnk_list_push_back(&c->confirming, node);
            cnk_replica_confirm_leader(c->replica, &call->confirm);
        }
    }
    return continues;
}

/* The state is not to be trusted any more: loaded anew. */
static void fail(cnk_coord *c, int rc) {
    char text[96];
    snprintf(text, sizeof text, "a coordinator is loaded anew: %s", chronik_strerror(rc));
    if (rc != CHRONIK_ESHUTDOWN && rc != CHRONIK_ENOTLEADER) c->host.notice(c->host.arg, rc, text);
    forget(c, CHRONIK_ENOTCOORDINATOR);
    c->state = LOADING;
    load_later(c);
}

/* ---- loading ---------------------------------------------------------------------------------------------------- */

static void load_begin(cnk_coord *c) {
    const cnk_log *log = cnk_replica_log(c->replica);
    CNK_ASSERT(c->machine == NULL);
    if (c->reading || c->ops->new_(c->shard, c, &c->machine) != 0) {
        load_later(c);
        return;
    }
    c->load_at = cnk_log_start(log);
    c->load_end = cnk_log_end(log);
    c->passed_over = 0;
    c->fresh = 0;
    if (c->snapshot && cnk_coord_snapshot_load(c) != 0) {
        forget(c, CHRONIK_ECOORDINATORLOADING);
        load_later(c);
        return;
    }
    load_go_on(c);
}

static int step_loaded(void *machine, void *arg, cnk_coord_out *out) {
    return ((const cnk_coord *)arg)->ops->loaded(machine, out);
}

static void load_go_on(cnk_coord *c) {
    CNK_ASSERT(c->state == LOADING && !c->reading);
    if (c->load_at >= c->load_end) {
        char text[96];
        c->state = ACTIVE;
        if (c->passed_over > 0) {
            snprintf(text, sizeof text, "%llu records could not be read and were passed over",
                     (unsigned long long)c->passed_over);
            c->host.notice(c->host.arg, CHRONIK_ECORRUPT, text);
        }
        run(c, step_loaded, c);
        return;
    }
    if (c->load_at >= cnk_log_high_watermark(cnk_replica_log(c->replica))) return; /* a commit goes on */
    c->reading = true;
    if (c->host.read(c->host.arg, c->load_at, CNK_COORD_LOAD_BYTES) != 0) {
        c->reading = false;
        forget(c, CHRONIK_ECOORDINATORLOADING);
        load_later(c);
    }
}

void cnk_coord_read_done(cnk_coord *c, int error, const struct iovec *slices, size_t slice_count) {
    bool stale = c->stale;
    size_t len = 0;
    c->reading = c->stale = false;
    if (c->state != LOADING || stale) return; /* the retry timer is set where it is LOADING */
    for (size_t i = 0; i < slice_count; i++) len += slices[i].iov_len;
    cnk_writer bytes;
    cnk_writer_growing(&bytes, 0);
    if (error == 0) error = cnk_writer_reserve(&bytes, len ? len : 1);
    for (size_t i = 0; i < slice_count; i++) cnk_write_bytes(&bytes, slices[i].iov_base, slices[i].iov_len);
    if (error == 0 && len > 0) error = load_batches(c, bytes.data, len);
    cnk_writer_free(&bytes);
    if (error == 0 && len == 0) { /* a hole, at the end of what there is */
        c->host.notice(c->host.arg, CHRONIK_ECORRUPT, "records are missing in the log");
        c->load_at = cnk_log_high_watermark(cnk_replica_log(c->replica));
    }
    if (error == 0) return;
    forget(c, CHRONIK_ECOORDINATORLOADING);
    load_later(c);
}

void cnk_coord_load_next(cnk_coord *c) {
    if (c->state == LOADING && !c->reading && !c->retry.set) load_go_on(c);
}

static int load_batches(cnk_coord *c, const uint8_t *p, size_t len) {
    cnk_batch batch;
    int64_t before = c->load_at;
    for (size_t at = 0; at < len; at += batch.len) {
        int rc = cnk_batch_parse(p + at, len - at, &batch);
        if (rc != 0) return rc;
        if (batch.base_offset + batch.last_offset_delta < c->load_at) continue;
        rc = apply_batch(c, &batch, c->load_at);
        if (rc != 0) return rc;
        c->load_at = batch.base_offset + batch.last_offset_delta + 1;
    }
    return c->load_at > before ? 0 : CHRONIK_ECORRUPT;
}

static void load_later(cnk_coord *c) {
    uint64_t now = cnk_coord_now_ns(c->shard);
    cnk_coord_timer_set(c->shard, &c->retry, now + CNK_COORD_RETRY_MS * UINT64_C(1000000));
}

static void on_retry(cnk_coord_timer *timer) {
    cnk_coord *c = timer->arg;
    if (c->state == LOADING) load_begin(c);
}
