/* Brings a caller's batches to their partition's leader, once each and in order. README.md has the rules (E9 to E13).
 *
 *   add ─► waiting ─┬─ this node leads ─► local ───► answered
 *             ▲     └─ another leads ───► flights ─► answered
 *             └── certainly not in the log ──┘
 *
 * Invariants
 *  - `local` or `flights` is empty, and both are older than `waiting`. So a batch never passes an undecided one.
 *  - All local parts are for one leader epoch.
 *  - The flights have consecutive sequences of one epoch. So if one is not in the log, none behind it is.
 *  - A batch with its caller's own producer id is the only flight.
 *
 * Batches with an idempotency key have a queue of their own. Their flights need no sequence, and do not depend on each
 * other, so the last two invariants do not apply to them (K15).
 *
 * Events only mark a queue as due. It advances at the shard's flush, so batches that come together can be joined.
 *
 * A queue is found by the topic's name, since this node may not know the topic yet. All queues of a shard share one
 * producer id, and take their epochs from one counter. So an idle queue can be freed.
 *
 * Owner: the caller's shard. */
#include "broker/request/produce_queue.h"

#include "broker/request/op_producer_ids.h"
#include "broker/request/produce.h"
#include "broker/request/produce_flight.h"
#include "broker/request/state.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/view.h"
#include "platform/base/assert.h"
#include "replication/meta/schedule_topic.h"
#include "storage/record/forwarded.h"

enum { PLACE_WAITING, PLACE_LOCAL, PLACE_RETURNED /* in `local`, and not in the log */, PLACE_FLIGHT };
enum { KEY_BYTES_MAX = sizeof(int32_t) + 1 + CNK_TOPIC_NAME_MAX }; /* partition; flags; a name or an id */
enum { BY_NAME = 1, KEYED = 4, KEYED_FLIGHTS_MAX = 256 };

typedef struct cnk_produce_queue {
    cnk_shard *shard;
    cnk_route route; /* its leader is the one that was asked last */
    cnk_list waiting, local, flights;
    size_t local_open, local_returned, flight_count, flights_busy;
    int64_t producer_id; /* -1: the next flight begins an epoch */
    int16_t epoch;
    int32_t sequence; /* of the next flight */
    int cause;        /* of the last failed try; 0 after a success */
    bool failed;      /* a try has failed: nothing is sent until all have landed */
    bool resends;     /* the flights are to be tried again */
    bool gives_up;    /* a part of a flight has a stop code */
    bool paused;
    bool keyed; /* its batches have idempotency keys */
    cnk_forward_pause pause, new_leader;
    cnk_deadline idle;
    cnk_list due_node;
    size_t key_len;
    char key[];
} queue;

typedef struct cnk_produce_queues {
    cnk_map by_key;
    cnk_list due;
    cnk_init_producer init;
    bool asking;
    int64_t producer_id; /* -1: none */
    int16_t next_epoch;
} queues;

static void advance(queue *q);

/* ---- events ----------------------------------------------------------------------------------------------------- */

static void make_due(queue *q) {
    if (cnk_list_linked(&q->due_node)) return;
    cnk_list_push_back(&q->shard->request->produce.queues->due, &q->due_node);
    cnk_shard_flush(q->shard);
}

static void pause_begin(queue *q) {
    q->paused = cnk_request_forward_pause(q->shard, &q->pause, &q->route) == 0;
    if (!q->paused) make_due(q);
}

static void on_pause_over(cnk_forward_pause *pause) {
    queue *q = CNK_CONTAINER(pause, queue, pause);
    q->paused = false;
    make_due(q);
}

static void wake_all(const queues *all) {
    queue *q;
    for (size_t it = 0; (q = cnk_map_next(&all->by_key, &it)) != NULL;) {
        cnk_request_forward_pause_clear(&q->pause);
        on_pause_over(&q->pause);
    }
}

static void cancel_tries(queue *q) {
    CNK_LIST_EACH (node, &q->flights) {
        cnk_flight *flight = CNK_CONTAINER(node, cnk_flight, node);
        if (flight->busy) cnk_request_forward_cancel(&flight->call);
    }
    q->failed |= q->flights_busy > 0;
}

/* The old leader may never answer. */
static void on_new_leader(cnk_forward_pause *pause) { cancel_tries(CNK_CONTAINER(pause, queue, new_leader)); }

/* A storage error is worth another try only if another leader may come. */
static bool is_refused_for_good(const queue *q, const cnk_flight *flight) {
    return flight->error == CHRONIK_ELEADERUNAVAILABLE && flight->cause == CHRONIK_ESTORAGE && !flight->uncertain &&
           cnk_shard_route_is_unwritable(q->shard, &q->route);
}

static void on_landed(cnk_flight *flight) {
    queue *q = flight->queue;
    if (is_refused_for_good(q, flight)) flight->error = CHRONIK_ESTORAGE;

    if (--q->flights_busy == 0) cnk_request_forward_pause_clear(&q->new_leader);
    q->failed |= flight->error != 0;
    make_due(q);
}

static void on_idle(cnk_deadline *idle) {
    queue *q = CNK_CONTAINER(idle, queue, idle);
    q->producer_id = -1;
    make_due(q);
}

static void on_producer_id(cnk_init_producer *op) {
    queues *all = CNK_CONTAINER(op, queues, init);
    all->asking = false;
    if (op->error != 0) return; /* each queue asks again after its pause */
    all->producer_id = cnk_forwarded_producer_id(op->ret_producer_id);
    all->next_epoch = 0;
    wake_all(all);
}

/* ---- the queues of a shard -------------------------------------------------------------------------------------- */

static queues *queues_of(cnk_shard *shard) {
    if (shard->request->produce.queues) return shard->request->produce.queues;
    queues *all = cnk_calloc(1, sizeof *all);
    if (all == NULL) return NULL;
    cnk_list_init(&all->due);
    all->producer_id = -1;
    return shard->request->produce.queues = all;
}

/* Finds or makes the route's queue. Returns NULL without memory. */
static queue *queue_of(cnk_shard *shard, const cnk_route *route, bool keyed) {
    queues *all = queues_of(shard);
    if (all == NULL) return NULL;
    const size_t name_at = sizeof route->partition + 1;
    const cnk_text name =
        route->topic.p ? route->topic : (cnk_text){(const char *)route->topic_id.bytes, sizeof route->topic_id.bytes};
    char key[KEY_BYTES_MAX];
    memcpy(key, &route->partition, sizeof route->partition);
    key[name_at - 1] = (char)((route->topic.p ? BY_NAME : 0) | (keyed ? KEYED : 0));
    memcpy(key + name_at, name.p, name.len);
    const size_t len = name_at + name.len;
    queue *q = cnk_map_get_bytes(&all->by_key, key, len);
    if (q || (q = cnk_malloc(sizeof *q + len)) == NULL) return q;
    *q = (queue){.shard = shard,
                 .route = {.topic_id = route->topic_id, .partition = route->partition, .leader = {-1, -1}},
                 .producer_id = -1,
                 .keyed = keyed,
                 .pause.over = on_pause_over,
                 .new_leader.over = on_new_leader,
                 .idle.fire = on_idle,
                 .key_len = len};
    memcpy(q->key, key, len);
    if (route->topic.p) q->route.topic = (cnk_text){q->key + name_at, name.len};
    cnk_list_init(&q->waiting);
    cnk_list_init(&q->local);
    cnk_list_init(&q->flights);
    if (cnk_map_put_bytes(&all->by_key, q->key, len, q) == 0) return q;
    cnk_free(q);
    return NULL;
}

static void queue_free(queue *q) {
    cnk_request_forward_pause_clear(&q->pause);
    cnk_shard_deadline_clear(q->shard, &q->idle);
    cnk_list_remove(&q->due_node);
    cnk_free(q);
}

/* The queue is empty. It stays for a while if it has an epoch, since epochs run out. */
static void rest(queue *q) {
    cnk_shard *shard = q->shard;
    if (q->producer_id >= 0 && !shard->stopping) {
        const uint64_t at_ns = cnk_shard_now_ns(shard) + CNK_PRODUCE_QUEUE_IDLE_MS * UINT64_C(1000000);
        cnk_shard_deadline_clear(shard, &q->idle);
        if (cnk_shard_deadline_set(shard, &q->idle, at_ns) == 0) return;
    }
    cnk_map_remove_bytes(&shard->request->produce.queues->by_key, q->key, q->key_len);
    queue_free(q);
}

void cnk_produce_queues_flush(cnk_shard *shard) {
    cnk_list due;
    cnk_list_move(&shard->request->produce.queues->due, &due);
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;) advance(CNK_CONTAINER(node, queue, due_node));
}

void cnk_produce_queues_stop(cnk_shard *shard) {
    if (shard->request->produce.queues) wake_all(shard->request->produce.queues);
}

void cnk_produce_queues_free(cnk_shard *shard) {
    queues *all = shard->request->produce.queues;
    queue *q;
    if (all == NULL) return;
    for (size_t it = 0; (q = cnk_map_next(&all->by_key, &it)) != NULL;) queue_free(q);
    cnk_map_free(&all->by_key);
    cnk_free(all);
    shard->request->produce.queues = NULL;
}

/* ---- parts ------------------------------------------------------------------------------------------------------ */

/* A leader's text reaches only the callers that list faults. A scheduling topic that is no mirror has two policies, and one rule for times. */
static void explain_schedule(cnk_produce_part *part, int error) {
    if (part->error_text || (error != CHRONIK_EPOLICY && error != CHRONIK_EINVALIDTIMESTAMP)) return;

    const cnk_view view = cnk_shard_view_of(part->op->shard, NULL);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, part->route.topic, &part->route.topic_id);
    if (!topic || !topic->settings.schedules || topic->settings.link == CNK_TOPIC_FOLLOWING) return;

    const char *obstacle = cnk_meta_schedule_obstacle(view.image, topic);
    part->error_text = error != CHRONIK_EPOLICY ? CNK_SCHEDULE_TIME_WHY : obstacle ? obstacle : CNK_SCHEDULE_FULL_WHY;
}

static void finish(cnk_produce_part *part, int error) {
    explain_schedule(part, error);
    cnk_list_remove(&part->queue_node);
    part->route.leader = part->queue->route.leader;
    part->queue = NULL;
    if (cnk_shard_route_is_halted(part->op->shard, &part->route, error)) part->error_text = CNK_HALTED_WHY;
    cnk_produce_close(part, error);
}

/* Why the part may not be tried again; 0: it may. */
static int stop_code_of(const cnk_produce_part *part) {
    return part->op->shard->stopping ? CHRONIK_ESHUTDOWN : part->op->stop_code;
}

/* Ends a part that has a stop code, and is certainly not in the log. */
static void finish_stopped(cnk_produce_part *part) {
    const int code = stop_code_of(part), cause = part->queue->cause;
    finish(part, code != CHRONIK_ETIMEDOUT ? code : cause == CHRONIK_ESTORAGE ? cause : CHRONIK_ELEADERUNAVAILABLE);
}

/* Returns 0 if the part may go to a leader. Its route has an owner if that leader is this node. */
static int check(cnk_produce_part *part) {
    cnk_shard *shard = part->op->shard;
    int rc = cnk_produce_check(part);
    part->joins &= rc == 0;
    if (rc != 0 || part->route.leader.id != shard->broker->options.node_id) part->route.owner = NULL;
    if (rc != CHRONIK_EUNKNOWNTOPIC && rc != CHRONIK_EUNKNOWNTOPICID) return rc;
    /* This node's metadata may be behind (E6). The leader validates the batch. */
    if (part->route.topic.len > CNK_TOPIC_NAME_MAX || part->route.partition < 0 || part->data == NULL) return rc;
    return cnk_batch_parse(part->data, part->len, &part->batch) == 0 && part->batch.count > 0 ? 0 : rc;
}

/* Puts parts that are certainly not in the log before all waiting ones. */
static void wait_again(queue *q, cnk_list *parts) {
    CNK_LIST_EACH (node, parts) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, queue_node);
        part->place = PLACE_WAITING;
        if (stop_code_of(part) != 0) finish_stopped(part);
    }
    while (!cnk_list_empty(parts)) {
        cnk_list *last = parts->prev;
        cnk_list_remove(last);
        cnk_list_push_front(&q->waiting, last);
    }
}

void cnk_produce_queue_give_up(cnk_produce_part *part) {
    queue *q = part->queue;
    if (part->place == PLACE_LOCAL) return;
    if (part->place == PLACE_RETURNED) q->local_returned--;
    if (part->place == PLACE_FLIGHT)
        q->gives_up = true;
    else
        finish_stopped(part);
    make_due(q);
}

/* ---- this node leads (E9) --------------------------------------------------------------------------------------- */

static bool may_append_here(const queue *q, cnk_leader leader) {
    if (q->flight_count > 0) return false;
    return q->local_returned == 0 && (q->local_open == 0 || leader.epoch == q->route.leader.epoch);
}

static void append_here(queue *q, cnk_produce_part *part) {
    q->route.leader = part->route.leader;
    q->local_open++;
    cnk_list_remove(&part->queue_node);
    cnk_list_push_back(&q->local, &part->queue_node);
    part->place = PLACE_LOCAL;
    part->pinned = true;
    part->leader_epoch = part->route.leader.epoch;
    cnk_produce_append(part);
}

void cnk_produce_queue_add(cnk_produce_part *part) {
    part->joins = part->op->joinable && !part->compares && part->op->key == 0;
    const int rc = check(part);
    queue *q = rc == 0 ? queue_of(part->op->shard, &part->route, part->op->key != 0) : NULL;
    if (q == NULL) {
        part->route.owner = NULL;
        cnk_produce_close(part, rc != 0 ? rc : CHRONIK_ENOMEM);
        return;
    }
    cnk_shard_deadline_clear(q->shard, &q->idle);
    part->queue = q;
    cnk_list_init(&part->queue_node);
    if (part->route.owner && cnk_list_empty(&q->waiting) && may_append_here(q, part->route.leader)) {
        append_here(q, part);
        return;
    }
    part->route.owner = NULL;
    part->place = PLACE_WAITING;
    cnk_list_push_back(&q->waiting, &part->queue_node);
    make_due(q);
}

/* The leader has taken a batch after it refused earlier ones. Another try would put those out of order. */
static void refuse_passed(queue *q, const cnk_produce_part *taken) {
    CNK_LIST_EACH (node, &q->local) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, queue_node);
        if (part == taken) break;
        if (part->place != PLACE_RETURNED) continue;
        q->local_returned--;
        finish(part, CHRONIK_ELEADERUNAVAILABLE);
    }
}

bool cnk_produce_queue_take_back(cnk_produce_part *part) {
    queue *q = part->queue;
    CNK_ASSERT(part->place == PLACE_LOCAL);
    if (--q->local_open == 0) make_due(q);
    if (part->error == CHRONIK_ENOTLEADER && part->op->stop_code == 0) {
        part->error = check(part); /* a conversion has replaced its batch */
        part->route.owner = NULL;
        if (part->error == 0) {
            part->place = PLACE_RETURNED;
            q->local_returned++;
            return true;
        }
    }
    if (part->error == CHRONIK_ENOTLEADER) part->error = CHRONIK_ELEADERUNAVAILABLE;
    if (part->error == 0 && q->local_returned > 0) refuse_passed(q, part);
    cnk_list_remove(&part->queue_node);
    part->queue = NULL;
    return false;
}

/* ---- another node leads (E10 to E12) ---------------------------------------------------------------------------- */

static cnk_flight *oldest(const queue *q) {
    return q->flight_count > 0 ? CNK_CONTAINER(q->flights.next, cnk_flight, node) : NULL;
}

static void try_flight(queue *q, cnk_flight *flight) {
    cnk_produce_flight_send(q->shard, flight);
    if (q->flights_busy++ == 0) {
        q->route.leader = flight->route.leader;
        if (q->route.leader.id >= 0) (void)cnk_request_forward_await_leader(q->shard, &q->new_leader, &q->route);
    }
    if (!flight->busy) on_landed(flight);
}

/* Returns false if the shard has no producer id yet. */
static bool begin_epoch(queue *q) {
    queues *all = q->shard->request->produce.queues;
    if (all->producer_id < 0 && !all->asking) {
        all->init = (cnk_init_producer){.producer_id = -1, .producer_epoch = -1, .done = on_producer_id};
        const int rc = cnk_broker_init_producer(q->shard, &all->init);
        all->asking = rc == CNK_PENDING;
        if (rc == CNK_DONE) on_producer_id(&all->init);
    }
    if (all->producer_id < 0) return false;
    q->producer_id = all->producer_id;
    q->epoch = all->next_epoch++;
    q->sequence = 0;
    if (all->next_epoch == INT16_MAX) all->producer_id = -1;
    return true;
}

/* The link keeps the order of one tenant's calls only. */
static bool may_fly(const queue *q, const cnk_produce_part *part) {
    const cnk_flight *first = oldest(q);
    if (!cnk_list_empty(&q->local)) return false;
    if (first == NULL) return true;
    if (q->keyed) return q->flight_count < KEYED_FLIGHTS_MAX;
    if (q->flight_count >= CNK_LOG_PRODUCER_BATCHES) return false;
    return first->args.sequenced && part->batch.producer_id < 0 && q->producer_id >= 0 &&
           cnk_produce_first(&first->parts)->op->context->tenant == part->op->context->tenant;
}

/* Sends or ends the first waiting part. Returns false if it has to wait for a producer id. */
static bool take_off(queue *q, cnk_produce_part *first) {
    const bool sequenced = first->batch.producer_id < 0 && !q->keyed;
    if (sequenced && q->producer_id < 0 && !begin_epoch(q)) {
        if (cnk_shard_route_is_unwritable(q->shard, &q->route)) { /* ids need a write, too */
            finish(first, CHRONIK_ESTORAGE);
            return true;
        }

        pause_begin(q);
        return false;
    }
    cnk_flight *flight = cnk_produce_flight_new(&q->waiting);
    if (flight == NULL) {
        finish(first, CHRONIK_ENOMEM);
        return true;
    }
    CNK_LIST_EACH (node, &flight->parts) CNK_CONTAINER(node, cnk_produce_part, queue_node)->place = PLACE_FLIGHT;
    if (sequenced) {
        cnk_produce_flight_sequence(flight, q->producer_id, q->epoch, q->sequence);
        if (flight->batch.count > INT32_MAX - q->sequence)
            q->producer_id = -1; /* sequence 0 must stay the mark of an epoch's first batch */
        else
            q->sequence += flight->batch.count;
    }
    flight->queue = q;
    flight->landed = on_landed;
    cnk_list_push_back(&q->flights, &flight->node);
    q->flight_count++;
    cnk_shard_hold(q->shard);
    try_flight(q, flight);
    return true;
}

static void drop(queue *q, cnk_flight *flight) {
    cnk_list_remove(&flight->node);
    q->flight_count--;
    cnk_produce_flight_free(flight);
    cnk_shard_release(q->shard);
}

/* Gives the parts the leader's answer. */
static void deliver(queue *q, cnk_flight *flight) {
    cnk_produce_flight_report(flight);
    for (cnk_produce_part *part; (part = cnk_produce_first(&flight->parts)) != NULL;) finish(part, flight->error);
    drop(q, flight);
}

static void leave_open(queue *q, cnk_flight *flight) {
    for (cnk_produce_part *part; (part = cnk_produce_first(&flight->parts)) != NULL;) {
        const int code = stop_code_of(part);
        const bool stopped = code != 0 && code != CHRONIK_ETIMEDOUT;
        part->may_be_stored = true;
        if (!stopped) part->error_text = "The leader did not confirm the batch, so it may be in the log or not";
        finish(part, stopped ? code : cnk_produce_open_outcome(part));
    }
    drop(q, flight);
}

/* No flight is in the log, or can get there. Their parts start again in a new epoch. */
static void end_epoch(queue *q) {
    while (q->flight_count > 0) {
        cnk_flight *last = CNK_CONTAINER(q->flights.prev, cnk_flight, node);
        wait_again(q, &last->parts);
        drop(q, last);
    }
    q->producer_id = -1;
    q->resends = false;
}

static void abandon(queue *q) {
    for (cnk_flight *flight; (flight = oldest(q)) != NULL && (flight->error == 0 || flight->uncertain);) {
        if (flight->error == 0)
            deliver(q, flight);
        else
            leave_open(q, flight);
    }
    end_epoch(q);
}

static bool may_pass(const cnk_flight *flight) {
    switch (flight->error) {
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ECANCELED:
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_EAGAIN:
    case CHRONIK_ENOMEM: return true;
    case CHRONIK_ENOTENOUGHREPLICAS: return flight->uncertain; /* waiting may still bring a clear answer */
    default: return false;
    }
}

static bool is_of_sequence(int error) {
    return error == CHRONIK_EUNKNOWNPRODUCER || error == CHRONIK_EOUTOFORDER || error == CHRONIK_EPRODUCEREPOCH;
}

static bool is_of_records(int error) {
    return error == CHRONIK_EMESSAGETOOLARGE || error == CHRONIK_EINVALIDRECORD || error == CHRONIK_EINVALIDTIMESTAMP;
}

/* All tries have landed, and the oldest flight has failed. The errors of the others follow from that (E11). */
static void recover(queue *q, cnk_flight *flight) {
    if (may_pass(flight)) {
        q->cause = flight->cause;
        q->resends = true;
        pause_begin(q);
    } else if (flight->uncertain) {
        abandon(q);
    } else if (flight->args.sequenced && is_of_sequence(flight->error)) {
        end_epoch(q);
        pause_begin(q);
    } else if (flight->joined.len > 0 && is_of_records(flight->error)) { /* the topic's options have changed */
        CNK_LIST_EACH (node, &flight->parts) CNK_CONTAINER(node, cnk_produce_part, queue_node)->joins = false;
        end_epoch(q);
    } else {
        deliver(q, flight);
        end_epoch(q);
    }
}

static bool has_stopped_part(const queue *q) {
    for (const cnk_list *f = q->flights.next; f != &q->flights; f = f->next) {
        const cnk_list *parts = &CNK_CONTAINER(f, cnk_flight, node)->parts;
        for (const cnk_list *p = parts->next; p != parts; p = p->next)
            if (stop_code_of(CNK_CONTAINER(p, cnk_produce_part, queue_node)) != 0) return true;
    }
    return false;
}

static void settle_flights(queue *q) {
    cnk_flight *flight;
    while ((flight = oldest(q)) != NULL && !flight->busy && flight->error == 0) {
        deliver(q, flight);
        q->pause.last_ms = 0;
        q->cause = 0;
    }
    q->gives_up = (q->gives_up || q->shard->stopping) && has_stopped_part(q);
    if (q->gives_up) cancel_tries(q);
    if (q->flights_busy > 0) return;
    if (q->gives_up)
        abandon(q);
    else if (q->failed && flight)
        recover(q, flight);
    q->failed = q->gives_up = false;
}

/* Ends each keyed flight that needs no further try. The others are sent again together, once all have landed. */
static void settle_keyed_flights(queue *q) {
    CNK_LIST_EACH (node, &q->flights) {
        cnk_flight *flight = CNK_CONTAINER(node, cnk_flight, node);
        const bool stopped = stop_code_of(cnk_produce_first(&flight->parts)) != 0;
        if (flight->busy) {
            if (stopped) cnk_request_forward_cancel(&flight->call);
        } else if (flight->error == 0) {
            deliver(q, flight);
            q->pause.last_ms = 0;
            q->cause = 0;
        } else if (may_pass(flight) && !stopped) {
            q->cause = flight->cause;
        } else if (flight->uncertain) {
            leave_open(q, flight);
        } else if (may_pass(flight)) {
            wait_again(q, &flight->parts);
            drop(q, flight);
        } else {
            deliver(q, flight);
        }
    }
    if (q->flights_busy > 0) return;
    if (q->failed && q->flight_count > 0) recover(q, oldest(q));
    q->failed = false;
}

static void resend(queue *q) {
    q->resends = false;
    CNK_LIST_EACH (node, &q->flights) {
        cnk_flight *flight = CNK_CONTAINER(node, cnk_flight, node);
        if (flight->error != 0) try_flight(q, flight);
    }
}

/* ---- a queue's turn --------------------------------------------------------------------------------------------- */

static cnk_leader leader_of(const queue *q) {
    const cnk_view view = cnk_shard_view_of(q->shard, NULL);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, q->route.topic, &q->route.topic_id);
    if (topic == NULL || q->route.partition >= topic->partition_count) return (cnk_leader){-1, -1};
    return cnk_leader_of(topic->partitions[q->route.partition].leader);
}

/* Returns false if the first waiting part has to wait on. */
static bool dispatch(queue *q, cnk_produce_part *part) {
    const cnk_leader leader = leader_of(q);
    if (leader.id != q->shard->broker->options.node_id) {
        if (!may_fly(q, part)) return false;
        if (q->flight_count == 0) q->route.leader = leader;
        return take_off(q, part);
    }
    if (!may_append_here(q, leader)) return false;
    const int rc = check(part); /* rights hold at each try (E8) */
    if (rc != 0) {
        finish(part, rc);
    } else if (part->route.owner && may_append_here(q, part->route.leader)) {
        append_here(q, part);
    } else { /* the partition's shard has just changed the leader */
        part->route.owner = NULL;
        pause_begin(q);
        return false;
    }
    return true;
}

static void advance(queue *q) {
    cnk_produce_part *part;
    if (q->keyed)
        settle_keyed_flights(q);
    else
        settle_flights(q);
    if (q->local_open == 0 && q->local_returned > 0) {
        q->local_returned = 0;
        wait_again(q, &q->local);
        pause_begin(q);
    }
    while (q->shard->stopping && (part = cnk_produce_first(&q->waiting)) != NULL) finish_stopped(part);
    if (q->resends && !q->paused) resend(q);
    while (!q->paused && !q->failed && (part = cnk_produce_first(&q->waiting)) != NULL)
        if (!dispatch(q, part)) break;
    if (cnk_list_empty(&q->waiting) && cnk_list_empty(&q->local) && q->flight_count == 0) rest(q);
}
