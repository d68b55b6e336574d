/* A consumer's partitions that other nodes lead (E14, E15). Each has a reader, which outlives the polls.
 *
 *     DUE ── its turn ──► FETCHING ── records, or an error ──► READY ── polls take it
 *      ▲                     │ nothing yet, or no leader
 *      └────── WATCHING ◄────┘
 *
 * A reader serves one position. When the program has passed its answer, or a seek, pause or revocation voids it, the
 * reader is dropped, and a new one joins the end of the queue. So partitions take turns.
 *
 * A reader holds the consumer, and the node's stop, until it is freed. Owner: the consumer's shard. */
#include "node/client/consumer_parts.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"

enum {
    ANSWERS_MAX = 4, /* FETCHING or READY at a time */
    TICK_MS = 250
};

typedef enum reader_stage { DUE, FETCHING, READY, WATCHING } reader_stage;

typedef struct client_remote {
    chronik_consumer *consumer;
    client_slot *slot; /* NULL: dropped, and waiting for the end of its fetch or watch */
    cnk_list node;     /* in consumer->remote.due or .ready */
    reader_stage stage;
    uint32_t epoch; /* the slot's */
    cnk_uuid topic_id;
    int64_t position; /* the slot's, at the last update */
    int64_t end;      /* READY: positions below it are served from the answer */
    uint64_t asked_ns;
    client_outage outage;
    cnk_fetch op;
    cnk_fetch_part part;
    cnk_leader_watch watch;
} client_remote;

static void start_due(chronik_consumer *c);

static void move_to(client_remote *r, reader_stage to) {
    static const unsigned from[] = {
        [DUE] = 1u << DUE | 1u << WATCHING, /* a new reader is DUE */
        [FETCHING] = 1u << DUE,
        [READY] = 1u << FETCHING,
        [WATCHING] = 1u << FETCHING,
    };
    CNK_ASSERT(from[to] >> r->stage & 1);
    r->stage = to;
}

static void reader_free(client_remote *r) {
    chronik_consumer *c = r->consumer;
    cnk_runtime *rt = c->rt;
    cnk_broker_fetch_end(&r->op);
    cnk_free(r);
    cnk_client_consumer_unref(c);
    atomic_fetch_sub(&rt->calls_open, 1);
}

static void drop(client_remote *r) {
    r->slot->remote = NULL;
    r->slot = NULL;
    r->consumer->remote.answers -= r->stage == FETCHING || r->stage == READY;
    cnk_list_remove(&r->node);
    if (r->stage == FETCHING)
        cnk_broker_fetch_cancel(&r->op);
    else if (cnk_broker_watch_cancel(&r->watch))
        reader_free(r);
}

static void drop_all(cnk_list *readers) {
    for (cnk_list *l; (l = cnk_list_pop_front(readers));) drop(CNK_CONTAINER(l, client_remote, node));
}

static void make_due(client_remote *r) {
    move_to(r, DUE);
    cnk_list_push_back(&r->consumer->remote.due, &r->node);
}

static void on_watch(cnk_leader_watch *watch) {
    client_remote *r = CNK_CONTAINER(watch, client_remote, watch);
    if (!r->slot) {
        reader_free(r);
        return;
    }
    make_due(r);
    start_due(r->consumer);
}

/* A later position can be served from the same answer, unless the list of aborted transactions would have to be cut. */
static void make_ready(client_remote *r) {
    const cnk_fetch_part *p = &r->part;
    cnk_log_batch_reader batches = {0};
    cnk_log_batch_reader_set(&batches, p->slices, p->slice_count, p->offset, INT64_MAX);
    if (p->slice_count == 1 && p->aborted_count == 0) r->end = cnk_log_batch_reader_next_offset(&batches);
    move_to(r, READY);
    cnk_list_push_back(&r->consumer->remote.ready, &r->node);
    cnk_client_consumer_wake(r->consumer);
}

static void on_fetch(cnk_fetch *op) {
    client_remote *r = CNK_CONTAINER(op, client_remote, op);
    chronik_consumer *c = r->consumer;
    if (!r->slot) {
        reader_free(r);
        return;
    }
    const bool leaderless = cnk_client_leader_passes(r->part.error);
    cnk_client_outage_note(&r->outage, leaderless ? r->part.error : 0, r->asked_ns);
    if (r->part.bytes > 0 || (r->part.error && !leaderless)) {
        make_ready(r);
        return;
    }
    cnk_broker_fetch_end(op);
    const int rc = cnk_broker_watch(c->shard->broker, &r->watch, &r->part);
    if (rc != 0) {
        r->part.error = rc;
        make_ready(r);
        return;
    }
    move_to(r, WATCHING);
    c->remote.answers--;
    if (c->call && cnk_client_outage_is_long(&r->outage, cnk_client_consumer_now(c))) cnk_client_consumer_wake(c);
    start_due(c);
}

static void fetch(client_remote *r) {
    chronik_consumer *c = r->consumer;
    move_to(r, FETCHING);
    r->asked_ns = cnk_client_consumer_now(c);
    c->remote.answers++;
    r->op = (cnk_fetch){.context = &c->context,
                        .read_committed = !r->consumer->uncommitted,
                        .one_try = true,
                        .bytes_max = c->bytes_max,
                        .parts = &r->part,
                        .part_count = 1,
                        .done = on_fetch};
    const int rc = cnk_broker_fetch(c->shard->broker, &r->op);
    if (rc < 0) r->part.error = rc;
    if (rc != CNK_PENDING) on_fetch(&r->op);
}

static void start_due(chronik_consumer *c) {
    if (c->remote.starting || c->gone) return;
    c->remote.starting = true;
    while (c->remote.answers < ANSWERS_MAX && !cnk_list_empty(&c->remote.due))
        fetch(CNK_CONTAINER(cnk_list_pop_front(&c->remote.due), client_remote, node));
    c->remote.starting = false;
}

/* ---- following the slots; with the mutex ------------------------------------------------------------------------ */

static cnk_route route_of(const client_slot *slot) {
    return (cnk_route){.topic = {slot->topic, strlen(slot->topic)}, .partition = slot->partition};
}

static int reader_new(chronik_consumer *c, client_slot *slot) {
    client_remote *r = cnk_calloc(1, sizeof *r);
    if (!r) return CHRONIK_ENOMEM;
    cnk_client_consumer_ref(c);
    atomic_fetch_add(&c->rt->calls_open, 1);
    r->consumer = c;
    r->slot = slot;
    r->epoch = slot->epoch;
    r->topic_id = slot->topic_id;
    r->position = slot->position;
    r->part = (cnk_fetch_part){.route = route_of(slot), .offset = slot->position, .bytes_max = c->bytes_max};
    r->watch = (cnk_leader_watch){.context = &c->context, .done = on_watch};
    slot->remote = r;
    slot->lead_lost = false;
    make_due(r);
    return 0;
}

static bool is_led_here(const chronik_consumer *c, const client_slot *slot) {
    const cnk_route route = route_of(slot);
    return !slot->lead_lost && cnk_broker_is_led_here(c->shard->broker, &route);
}

static bool serves(const client_remote *r, const client_slot *slot) {
    const bool within =
        slot->position == r->part.offset || (slot->position > r->part.offset && slot->position < r->end);
    const bool idle = r->stage == WATCHING && r->outage.error == 0;
    return cnk_client_slot_is_read(r->consumer, slot) && within && r->epoch == slot->epoch &&
           cnk_uuid_equal(&r->topic_id, &slot->topic_id) && !(idle && is_led_here(r->consumer, slot));
}

/* ---- the poll's side -------------------------------------------------------------------------------------------- */

/* Readers are dropped without the mutex, since the memory that they give back may complete other polls. */
static void drop_void(chronik_consumer *c) {
    cnk_list dropped;
    cnk_list_init(&dropped);
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) {
        const client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        client_remote *r = slot->remote;
        if (!r) continue;
        r->position = slot->position;
        if (!c->gone && serves(r, slot)) continue;
        cnk_list_remove(&r->node);
        cnk_list_push_back(&dropped, &r->node);
    }
    pthread_mutex_unlock(&c->mutex);
    drop_all(&dropped);
}

int cnk_client_remote_update(chronik_consumer *c) {
    if (!cnk_client_consumer_in_cluster(c)) return 0;
    const uint64_t now = cnk_client_consumer_now(c);
    int rc = 0;
    drop_void(c);
    c->remote.failed = NULL;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (slot->remote && cnk_client_outage_is_long(&slot->remote->outage, now)) c->remote.failed = slot;
        if (!rc && !slot->remote && cnk_client_slot_is_read(c, slot) && !is_led_here(c, slot)) rc = reader_new(c, slot);
    }
    pthread_mutex_unlock(&c->mutex);
    start_due(c);
    return rc;
}

bool cnk_client_remote_ready(const chronik_consumer *c) {
    return c->remote.failed || !cnk_list_empty(&c->remote.ready);
}

/* The slice without the batches that end before the offset. */
static struct iovec batches_from(struct iovec slice, int64_t offset) {
    while (slice.iov_len >= CNK_BATCH_HEADER_BYTES) {
        uint8_t *data = slice.iov_base;
        const size_t len = 12 + (size_t)cnk_load_be32(data + 8);
        cnk_batch batch;
        if (len > slice.iov_len || cnk_batch_parse(data, len, &batch) != 0) break;
        if (batch.base_offset + batch.last_offset_delta >= offset) break;
        slice = (struct iovec){data + len, slice.iov_len - len};
    }
    return slice;
}

client_slot *cnk_client_remote_take(chronik_consumer *c, client_call *call) {
    client_remote *r =
        c->remote.failed ? c->remote.failed->remote : CNK_CONTAINER(c->remote.ready.next, client_remote, node);
    client_slot *slot = r->slot;
    cnk_fetch_part *part = &call->u.fetch.part;
    c->remote.failed = NULL;
    *part = r->part;
    if (r->stage != READY) part->error = r->outage.error ? r->outage.error : CHRONIK_ELEADERUNAVAILABLE;
    if (part->error) {
        drop(r);
        return slot;
    }
    if (r->position > part->offset) {
        call->u.fetch.rest = batches_from(part->slices[0], r->position);
        part->slices = &call->u.fetch.rest;
        part->bytes = (uint32_t)call->u.fetch.rest.iov_len;
        part->offset = r->position;
    }
    cnk_broker_fetch_share(&r->op, &call->u.fetch.op);
    call->u.fetch.begun = true;
    cnk_list_remove(&r->node);
    cnk_list_push_back(&c->remote.ready, &r->node);
    return slot;
}

void cnk_client_remote_tick(chronik_consumer *c) {
    const bool idle = c->call ? c->stage == POLL_PARKED
                              : cnk_shard_run_ns(c->shard->broker) - c->member.polled_ns >= TICK_MS * UINT64_C(1000000);
    if (!idle || cnk_list_empty(&c->remote.ready) || !cnk_broker_fetches_lack_memory(c->shard->broker)) return;
    drop_all(&c->remote.due);
    drop_all(&c->remote.ready);
}

uint64_t cnk_client_remote_due(const chronik_consumer *c) {
    return cnk_list_empty(&c->remote.ready) ? UINT64_MAX : cnk_client_consumer_now(c) + TICK_MS * UINT64_C(1000000);
}

void cnk_client_remote_end(chronik_consumer *c) { drop_void(c); }
