/* A fetch of one partition, wherever its leader is (E14, E15).
 *
 *     ┌─► this node leads ─► LOCAL: an ordinary fetch ──────────────────────► DONE
 *     │                        │ the lead has moved                            ▲
 *     ├─► another leads ───► QUEUED for memory ─► ASKING ── records, an error, ┘
 *     │                                             │       or the time is over
 *     └───────────────────── WATCHING ◄─────────────┘ nothing yet, or no leader
 *
 * Only ASKING reserves memory, and DONE keeps as much as the answer has. So idle and leaderless fetches hold none.
 * Together they get half of the budget of cold reads. The rest serves this node's own reads, also those for other nodes.
 *
 * The answer is copied out of its frame, since it may outlive the link and the broker.
 *
 * Owner: the caller's shard. */
#include <string.h>

#include "broker/request/fetch.h"
#include "broker/request/fetch_row.h"
#include "broker/request/state.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

#define MS UINT64_C(1000000)
enum {
    BYTES_MAX = 4 << 20,  /* asked for at a time; a larger batch comes whole */
    QUEUED_MAX_MS = 1000, /* then a fetch whose time is over is answered without records */
    REFUSALS_MS = 1000,   /* with `one_try`, a leader has so long to catch up on the metadata */
    QUEUE_CHECK_MS = 50   /* ordinary fetches give memory back without notice */
};

struct cnk_forwarded_fetch {
    cnk_list node, queue_node; /* in shard->request->fetch.forwarded */
    cnk_shard *shard;          /* NULL: the broker is gone */
    cnk_fetch *op;             /* until DONE */
    enum { LOCAL, QUEUED, ASKING, WATCHING, DONE } stage;
    size_t holders;
    cnk_deadline wait;              /* fires at max_wait_ms */
    uint64_t queued_ns, give_up_ns; /* give_up_ns 0: the leader has answered the last try */
    uint64_t tenant, reserved, counted;
    bool starting, expired, canceled;
    cnk_fetch local;
    cnk_forward call;
    cnk_forward_pause successor; /* ends the call when another leader is announced */
    cnk_forward_fetch_args args;
    cnk_leader_watch watch;
    void *copy; /* the aborted transactions, then the batches */
    struct iovec slice;
};

static void attempt(cnk_forwarded_fetch *f);
static void on_queue(cnk_deadline *deadline);

/* ---- memory ----------------------------------------------------------------------------------------------------- */

/* Without memory for the deadline, the next change of a reservation sets it. */
static int check_queue_in(cnk_shard *shard, uint64_t ms) {
    cnk_deadline *check = &shard->request->fetch.forwarded.check;
    const uint64_t at_ns = cnk_shard_now_ns(shard) + ms * MS;
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (check->slot != 0 && check->at_ns <= at_ns) return 0;
    cnk_shard_deadline_clear(shard, check);
    check->fire = on_queue;
    return cnk_shard_deadline_set(shard, check, at_ns);
}

bool cnk_broker_fetches_lack_memory(const cnk_shard *shard) {
    return !cnk_list_empty(&shard->request->fetch.waiting) || !cnk_list_empty(&shard->request->fetch.forwarded.queue);
}

/* Sets the fetch's reservation. */
static void reserve(cnk_forwarded_fetch *f, uint64_t bytes) {
    cnk_shard *shard = f->shard;
    if (bytes < f->reserved && cnk_broker_fetches_lack_memory(shard)) (void)check_queue_in(shard, 0);
    cnk_cold_unreserve(shard, f->reserved);
    cnk_share_sub(&shard->request->fetch.cold_shares, f->tenant, f->counted);
    shard->request->fetch.forwarded.bytes -= f->reserved;
    f->reserved = bytes;
    shard->request->fetch.forwarded.bytes += bytes;
    f->counted = cnk_share_add(&shard->request->fetch.cold_shares, f->tenant, bytes);
    cnk_cold_reserve(shard, bytes);
}

static uint32_t bytes_asked(const cnk_fetch *op) {
    const uint32_t bytes = op->parts->bytes_max < op->bytes_max ? op->parts->bytes_max : op->bytes_max;
    return bytes < BYTES_MAX ? bytes : BYTES_MAX;
}

static uint64_t budget(const cnk_shard *shard) { return shard->broker->options.fetch_cold_bytes_max / 2; }

static bool has_its_share(const cnk_forwarded_fetch *f) {
    return cnk_share_is_full(&f->shard->request->fetch.cold_shares, f->tenant, 0, budget(f->shard));
}

static bool has_room(const cnk_forwarded_fetch *f) {
    const uint64_t held = f->shard->request->fetch.forwarded.bytes, bytes = bytes_asked(f->op);
    return !has_its_share(f) && (held == 0 || held + bytes <= budget(f->shard)) && cnk_cold_room(f->shard, bytes);
}

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static void finish(cnk_forwarded_fetch *f, int error) {
    cnk_fetch *op = f->op;
    cnk_shard_deadline_clear(f->shard, &f->wait);
    cnk_list_remove(&f->queue_node);
    reserve(f, f->slice.iov_len);
    f->stage = DONE;
    f->op = NULL;
    op->parts->error = error;
    op->bytes = op->parts->bytes;
    op->next = op->first + 1;
    op->ended_ns = cnk_shard_now_ns(f->shard);
    if (!f->starting) op->done(op);
}

static int take_answer(cnk_forwarded_fetch *f) {
    cnk_fetch_part *part = f->op->parts;
    const cnk_forward_fetch_args *a = &f->args;
    const struct iovec batches = f->call.ret_payload;
    if (f->call.error == CHRONIK_ECANCELED) return CHRONIK_ELEADERUNAVAILABLE; /* by on_successor */
    if (f->call.cause == CHRONIK_ESTORAGE) return CHRONIK_ESTORAGE;
    if (!f->call.answered || (f->call.error != 0 && f->call.error != CHRONIK_EOFFSETRANGE)) return f->call.error;
    part->high_watermark = a->high_watermark;
    part->last_stable_offset = a->last_stable_offset;
    part->log_start_offset = a->log_start_offset;
    part->put_off = a->put_off || (a->withheld && a->min_bytes == UINT32_MAX);
    if (f->call.error != 0 || batches.iov_len == 0) return f->call.error;
    const size_t aborted_bytes = a->aborted_count * sizeof *a->aborted;
    f->copy = cnk_malloc(aborted_bytes + batches.iov_len);
    if (!f->copy) return CHRONIK_ENOMEM;
    f->slice = (struct iovec){(uint8_t *)f->copy + aborted_bytes, batches.iov_len};
    if (aborted_bytes > 0) memcpy(f->copy, a->aborted, aborted_bytes);
    memcpy(f->slice.iov_base, batches.iov_base, batches.iov_len);
    part->aborted = aborted_bytes > 0 ? f->copy : NULL;
    part->aborted_count = a->aborted_count;
    part->slices = &f->slice;
    part->slice_count = 1;
    part->bytes = (uint32_t)batches.iov_len;
    return 0;
}

int64_t cnk_broker_fetch_compaction_reach(const cnk_fetch *op) {
    if (op->parts->error != 0 || op->parts->bytes == 0) return 0;
    if (op->forwarded && op->forwarded->copy) return op->forwarded->args.compaction_reach;
    cnk_tier *tier = op->shard->broker->options.tier;
    return tier ? cnk_tier_compaction_reach(tier, op->parts->route.stream) : 0;
}

/* ---- watching --------------------------------------------------------------------------------------------------- */

static void on_watch(cnk_leader_watch *watch) {
    cnk_forwarded_fetch *f = CNK_CONTAINER(watch, cnk_forwarded_fetch, watch);
    const int error = f->op->parts->error;
    if (f->canceled)
        finish(f, CHRONIK_ECANCELED);
    else if (error != 0 ? cnk_shard_now_ns(f->shard) >= f->give_up_ns : f->expired && !f->args.withheld)
        finish(f, error);
    else
        attempt(f);
}

static void watch(cnk_forwarded_fetch *f) {
    f->stage = WATCHING;
    reserve(f, 0);
    const int rc = cnk_broker_watch(f->shard, &f->watch, f->op->parts);
    if (rc != 0) finish(f, rc);
}

/* ---- asking the leader ------------------------------------------------------------------------------------------ */

static void on_answer(cnk_forward *call) {
    cnk_forwarded_fetch *f = CNK_CONTAINER(call, cnk_forwarded_fetch, call);
    cnk_fetch_part *part = f->op->parts;
    part->error = f->canceled ? CHRONIK_ECANCELED : take_answer(f);
    cnk_request_forward_pause_clear(&f->successor);
    cnk_request_forward_end(call);
    if (part->error == 0) f->give_up_ns = 0;
    const bool empty = part->error == 0 && part->bytes == 0;
    if (empty && f->expired && f->args.withheld && !part->put_off)
        attempt(f);
    else if (empty ? !f->expired && f->op->min_bytes > 0 : part->error == CHRONIK_ELEADERUNAVAILABLE && !f->op->one_try)
        watch(f);
    else
        finish(f, part->error);
}

static void on_successor(cnk_forward_pause *pause) {
    cnk_request_forward_cancel(&CNK_CONTAINER(pause, cnk_forwarded_fetch, successor)->call);
}

/* Without room it asks for the watermarks alone. */
static void ask(cnk_forwarded_fetch *f, bool room) {
    const cnk_fetch *op = f->op;
    const uint32_t min_bytes = f->expired ? 0 : op->min_bytes < BYTES_MAX / 2 ? op->min_bytes : BYTES_MAX / 2;
    f->stage = ASKING;
    cnk_list_remove(&f->queue_node);
    if (f->give_up_ns == 0) f->give_up_ns = op->context->deadline_ns;
    if (f->give_up_ns == 0) f->give_up_ns = cnk_shard_now_ns(f->shard) + CNK_FORWARD_TIMEOUT_MS * MS;
    f->args = (cnk_forward_fetch_args){.offset = op->parts->offset,
                                       .bytes_max = room ? bytes_asked(op) : 0,
                                       .min_bytes = room ? min_bytes : UINT32_MAX,
                                       .read_committed = op->read_committed};
    reserve(f, f->args.bytes_max);
    f->call = (cnk_forward){.row = &cnk_request_fetch_row,
                            .context = op->context,
                            .route = &op->parts->route,
                            .question = &f->args,
                            .answer = &f->args,
                            .refusals_ms = op->one_try ? REFUSALS_MS : 0,
                            .deadline_ns = f->give_up_ns,
                            .done = on_answer};
    const int rc = cnk_request_forward(f->shard, &f->call);
    if (rc != 0)
        finish(f, rc);
    else
        (void)cnk_request_forward_await_leader(f->shard, &f->successor, &op->parts->route);
}

/* Fetches get memory in their order. A tenant that holds its share is passed over. */
static void on_queue(cnk_deadline *deadline) {
    cnk_shard *shard = CNK_CONTAINER(deadline, cnk_request_shard, fetch.forwarded.check)->shard;
    const uint64_t now = cnk_shard_now_ns(shard);
    bool full = false;
    cnk_list due;
    cnk_list_move(&shard->request->fetch.forwarded.queue, &due);
    cnk_fetch_admit(shard);
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;) {
        cnk_forwarded_fetch *f = CNK_CONTAINER(node, cnk_forwarded_fetch, queue_node);
        const bool room = !full && has_room(f);
        full |= !room && !has_its_share(f);
        if (room || (f->expired && now - f->queued_ns >= QUEUED_MAX_MS * MS))
            ask(f, room);
        else if (check_queue_in(shard, QUEUE_CHECK_MS) == 0)
            cnk_list_push_back(&shard->request->fetch.forwarded.queue, node);
        else
            finish(f, CHRONIK_ENOMEM);
    }
}

static void forward(cnk_forwarded_fetch *f) {
    cnk_shard *shard = f->shard;
    if (cnk_list_empty(&shard->request->fetch.forwarded.queue) && has_room(f)) {
        ask(f, true);
        return;
    }
    f->stage = QUEUED;
    f->queued_ns = cnk_shard_now_ns(shard);
    cnk_list_push_back(&shard->request->fetch.forwarded.queue, &f->queue_node);
    cnk_counter_add(&shard->request->stats.cold_refused, 1);
    const int rc = check_queue_in(shard, 0);
    if (rc != 0) finish(f, rc);
}

/* ---- this node leads -------------------------------------------------------------------------------------------- */

bool cnk_broker_is_led_here(const cnk_shard *shard, const cnk_route *route) {
    const cnk_meta_topic *topic = route->topic.p
                                      ? cnk_meta_topic_by_name(shard->image, route->topic.p, route->topic.len)
                                      : cnk_meta_topic_by_id(shard->image, &route->topic_id);
    return topic && route->partition >= 0 && route->partition < topic->partition_count &&
           cnk_leader_of(topic->partitions[route->partition].leader).id == shard->broker->options.node_id;
}

static void on_local(cnk_fetch *local) {
    cnk_forwarded_fetch *f = CNK_CONTAINER(local, cnk_forwarded_fetch, local);
    if (f->canceled || local->parts->error == 0 || !cnk_request_forward_mends(local->parts->error)) {
        finish(f, local->parts->error);
        return;
    }
    cnk_broker_fetch_end(local);
    if (cnk_shard_now_ns(f->shard) >= f->give_up_ns) f->give_up_ns = 0; /* it has waited here, as the leader */
    forward(f);
}

static void attempt(cnk_forwarded_fetch *f) {
    if (!cnk_broker_is_led_here(f->shard, &f->op->parts->route)) {
        forward(f);
        return;
    }
    f->stage = LOCAL;
    f->local = *f->op;
    f->local.local = true;
    f->local.done = on_local;
    if (f->expired) f->local.max_wait_ms = 0;
    const int rc = cnk_broker_fetch(f->shard, &f->local);
    if (rc == CNK_DONE) on_local(&f->local);
    if (rc < 0) finish(f, rc);
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

static void on_wait(cnk_deadline *deadline) {
    cnk_request_forward_fetch_hurry(CNK_CONTAINER(deadline, cnk_forwarded_fetch, wait));
}

int cnk_request_forward_fetch(cnk_shard *shard, cnk_fetch *op) {
    cnk_fetch_part *part = op->parts;
    cnk_forwarded_fetch *f = cnk_calloc(1, sizeof *f);
    if (!f) return CHRONIK_ENOMEM;
    f->expired = op->max_wait_ms <= 0;
    f->wait.fire = on_wait;
    if (!f->expired &&
        cnk_shard_deadline_set(shard, &f->wait, cnk_shard_now_ns(shard) + (uint64_t)op->max_wait_ms * MS)) {
        cnk_free(f);
        return CHRONIK_ENOMEM;
    }
    f->shard = shard;
    f->op = op;
    f->holders = 1;
    f->successor.over = on_successor;
    f->tenant = op->context->tenant;
    f->watch = (cnk_leader_watch){.context = op->context, .done = on_watch};
    cnk_list_init(&f->queue_node);
    cnk_list_push_back(&shard->request->fetch.forwarded.open, &f->node);
    *part = (cnk_fetch_part){.route = part->route,
                             .leader_epoch = -1,
                             .offset = part->offset,
                             .bytes_max = part->bytes_max,
                             .high_watermark = -1,
                             .last_stable_offset = -1,
                             .log_start_offset = -1};
    op->shard = shard;
    op->forwarded = f;
    f->starting = true;
    attempt(f);
    f->starting = false;
    return f->stage == DONE ? CNK_DONE : CNK_PENDING;
}

void cnk_request_forward_fetch_cancel(cnk_forwarded_fetch *f) {
    f->canceled = true;
    switch (f->stage) {
    case LOCAL: cnk_broker_fetch_cancel(&f->local); break;
    case QUEUED: finish(f, CHRONIK_ECANCELED); break;
    case ASKING: cnk_request_forward_cancel(&f->call); break;
    case WATCHING:
        if (cnk_broker_watch_cancel(&f->watch)) on_watch(&f->watch);
        break;
    case DONE: break;
    }
}

void cnk_request_forward_fetch_hurry(cnk_forwarded_fetch *f) {
    f->expired = true;
    if (f->stage == LOCAL)
        cnk_broker_fetch_hurry(&f->local);
    else if (f->stage == WATCHING && cnk_broker_watch_cancel(&f->watch))
        on_watch(&f->watch);
}

void cnk_broker_fetch_share(const cnk_fetch *op, cnk_fetch *ret_holder) {
    CNK_ASSERT(op->forwarded && op->forwarded->stage == DONE);
    op->forwarded->holders++;
    *ret_holder = (cnk_fetch){.forwarded = op->forwarded};
}

void cnk_request_forward_fetch_end(cnk_fetch *op) {
    cnk_forwarded_fetch *f = op->forwarded;
    CNK_ASSERT(f->stage == DONE);
    op->forwarded = NULL;
    if (--f->holders > 0) return;
    if (f->shard) reserve(f, 0);
    cnk_list_remove(&f->node);
    cnk_broker_fetch_end(&f->local);
    cnk_free(f->copy);
    cnk_free(f);
}

void cnk_request_forward_fetches_stop(cnk_shard *shard) {
    cnk_shard_deadline_clear(shard, &shard->request->fetch.forwarded.check);
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->request->fetch.forwarded.queue)) != NULL;)
        finish(CNK_CONTAINER(node, cnk_forwarded_fetch, queue_node), CHRONIK_ESHUTDOWN);
}

void cnk_request_forward_fetches_keep(cnk_shard *shard) {
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->request->fetch.forwarded.open)) != NULL;) {
        cnk_forwarded_fetch *f = CNK_CONTAINER(node, cnk_forwarded_fetch, node);
        reserve(f, 0);
        f->shard = NULL;
    }
}
