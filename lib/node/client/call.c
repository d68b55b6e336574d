/* Calls in the process. A call is allocated on the caller's thread, sent to a shard by message, run there as an operation of
 * lib/broker/core, and answered by its own event, so that answering cannot fail.
 *
 *     caller ── message ──► shard: broker operation ── event ──► queue ──► host ── chronik_event_free ──┐
 *                                                                                                      │
 *                           shard: gives a fetch's data back ◄── message, while the shard runs ────────┘
 *
 * rt->holders counts calls that exist (room.h has their bounds), for each has to do with the node's memory until its event
 * is freed; rt->calls_open those that are not answered yet, and messages that take data home. A node stops only when there is
 * none of the latter.
 *
 * It does not wait for events. Data that comes back while the node stops waits in client->returned; data that comes even later, when
 * the broker is gone, belongs to its event alone (cnk_fetch_keep). */
#include "node/client/call.h"

#include <string.h>

#include "node/client/client.h"
#include "node/runtime/caller.h"
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "platform/io/event.h"
#include "storage/wal/hang.h"
#include "storage/wal/refusal.h"
#include "storage/wal/wal.h"

enum { ARENA_CHUNK = 512, KEPT_COPY_BYTES = 1024 };

void cnk_client_init(cnk_client *client) {
    cnk_list_init(&client->returned);
    cnk_room_init(&client->room);
    for (size_t i = 0; i < CNK_BROKER_SHARDS_MAX; i++) {
        cnk_list_init(&client->shards[i].calls);
        cnk_list_init(&client->shards[i].consumers);
        cnk_list_init(&client->shards[i].departing);
        cnk_list_init(&client->shards[i].workers);
    }
}

/* Only a use that falls below its bound can end a wait. */
static inline void give_room(cnk_runtime *rt, int which, uint64_t amount) {
    cnk_room *room = &rt->client->room;
    const uint64_t before = atomic_fetch_sub(&room->used[which], amount);
    if (before >= room->max[which] && before - amount < room->max[which]) cnk_room_announce(rt);
}

static void leave(cnk_runtime *rt) {
    give_room(rt, CHRONIK_ROOM_CALLS, 1);
    cnk_runtime_release(rt, 1);
}

/* Counts a call, and holds the node's memory for it. */
static int enter(cnk_runtime *rt, const chronik_queue *queue) {
    cnk_room *room = &rt->client->room;
    atomic_fetch_add(&rt->holders, 1);
    const int rc = cnk_room_is_spent(room, CHRONIK_ROOM_CALLS) ? cnk_room_wait(rt, CHRONIK_ROOM_CALLS, queue) : 0;
    if (rc)
        cnk_runtime_release(rt, 1);
    else
        atomic_fetch_add(&room->used[CHRONIK_ROOM_CALLS], 1);
    return rc;
}

void cnk_call_free(client_call *call) {
    cnk_runtime *rt = call->rt;
    if (call->free) call->free(call);
    if (call->bytes) give_room(rt, call->room, call->bytes);
    cnk_queue_let_go(call->queue);
    cnk_arena_free(&call->arena);
    cnk_free(call);
    leave(rt);
}

static void release_plain(chronik_event *event) { cnk_call_free(CNK_CONTAINER(event, client_call, event)); }

int cnk_call_new(chronik_node *node, int type, const char *topic, int32_t partition, chronik_queue *queue, void *opaque,
                 client_call **ret_call) {
    cnk_runtime *rt = cnk_runtime_of(node);
    if (!node || !queue) return CHRONIK_EINVAL;
    if (cnk_forked(rt->process) || cnk_queue_forked(queue)) return CHRONIK_EFORKED;
    const size_t len = topic ? strlen(topic) : 0;
    if (len > CNK_TOPIC_NAME_MAX) return CHRONIK_EINVALIDTOPIC;
    const int rc = enter(rt, queue);
    if (rc) return rc;
    client_call *call = cnk_calloc(1, sizeof *call + len + 1);
    if (!call) {
        leave(rt);
        return CHRONIK_ENOMEM;
    }
    if (topic) memcpy(call->topic, topic, len + 1);
    call->event =
        (chronik_event){.type = type, .opaque = opaque, .text = "", .release = release_plain, .a = -1, .b = -1};
    call->rt = rt;
    call->queue = queue;
    cnk_queue_hold(queue);
    call->one = CLIENT_ROW(call->topic, partition);
    call->context.principal = (cnk_text){"User:ANONYMOUS", 14};
    call->context.listener = (cnk_text){"INTERNAL", 8};
    call->context.client_id = (cnk_text){"", 0};
    call->context.anywhere = CNK_ANYWHERE_HOST;
    cnk_arena_init(&call->arena, ARENA_CHUNK, 0);
    const uint64_t hash = cnk_hash_bytes(call->topic, len) + (uint64_t)(uint32_t)partition;
    const bool started = atomic_load(&rt->state) == CNK_RUNTIME_READY; /* the start may lower shard_count */
    call->shard = &rt->shards[started ? hash % rt->shard_count : 0];
    *ret_call = call;
    return 0;
}

int cnk_call_admit(client_call *call, int room) {
    call->room = room;
    if (!cnk_room_is_spent(&call->rt->client->room, room)) return 0;
    const int rc = cnk_room_wait(call->rt, room, call->queue);
    if (rc) cnk_call_free(call);
    return rc;
}

int cnk_call_for_user(client_call *call, const cnk_context *user) {
    if (!user || user->anywhere != CNK_ANYWHERE_USER) return 0;
    cnk_runtime_caller *copy = cnk_arena_alloc(&call->arena, sizeof *copy);
    if (!copy) return CHRONIK_ENOMEM;
    cnk_runtime_caller_init(copy, call->rt, user->asker ? user->principal.p : NULL, user->peer);
    call->context = copy->context;
    call->shard = &call->rt->shards[0]; /* the asker reads that shard's metadata */
    return 0;
}

void cnk_call_post(client_call *call, void (*run)(chronik_post *post)) {
    const chronik_loop *loop = call->shard->loop;
    call->post.run = run;
    if (!call->borrows || !cnk_event_loop_borrow(loop, &call->post)) loop->ops->post(loop->self, &call->post);
}

/* Counted as open before the state is looked at, and the stopping node sets its state before it looks at the count: one of the two
 * sees the other. */
int cnk_call_send(client_call *call, void (*run)(chronik_post *post)) {
    cnk_runtime *rt = call->rt;
    if (rt->proxy) { /* a part that this build lacks */
        cnk_call_free(call);
        return CHRONIK_EUNSUPPORTED;
    }
    atomic_fetch_add(&rt->calls_open, 1);
    int state = atomic_load(&rt->state);
    const bool early = call->early && state < CNK_RUNTIME_READY && atomic_load(&rt->client->running);
    if (state != CNK_RUNTIME_READY && !early) {
        atomic_fetch_sub(&rt->calls_open, 1);
        cnk_call_free(call);
        return state < CNK_RUNTIME_READY ? CHRONIK_EBUSY : CHRONIK_ESHUTDOWN;
    }
    cnk_call_post(call, run);
    return 0;
}

static void cancel_task(client_call *call) { cnk_service_task_cancel(&call->task); }

cnk_service_task *cnk_call_task_init(client_call *call) {
    call->task = cnk_service_task_inner(call->shard->broker);
    call->cancel = cancel_task;
    return &call->task;
}

static void run_first_step(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (cnk_call_begin(call)) call->first_step(cnk_call_task_init(call));
}

int cnk_call_start(client_call *call, cnk_service_step *first) {
    call->first_step = first;
    return cnk_call_send(call, run_first_step);
}

static void refusal_run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    const chronik_error why = call->error;
    if (cnk_call_begin(call)) cnk_call_answer(call, why.code, why.text);
}

int cnk_call_refuse(client_call *call, int error, const char *why) {
    cnk_error(&call->error, error, 0, "%s", why ? why : "");
    return cnk_call_send(call, refusal_run);
}

/* A node without peers loses its leaders and coordinators only through its disk. */
static bool may_come_from_fence(const cnk_runtime *rt, int error) {
    const bool unserved = error == CHRONIK_ENOTLEADER || error == CHRONIK_ELEADERUNAVAILABLE ||
                          error == CHRONIK_ENOTCOORDINATOR || error == CHRONIK_ECOORDINATORUNAVAILABLE ||
                          error == CHRONIK_ECOORDINATORLOADING || error == CHRONIK_ENOTCONTROLLER;
    return error == CHRONIK_ESTORAGE || (unserved && rt->peer_count == 0);
}

/* A coordinator that cannot write is unavailable. A poll is a read, but a worker's poll also reports failed acknowledgements. */
static bool may_come_from_full(const client_call *call, int error, bool has_text) {
    if (error == CHRONIK_ECOORDINATORUNAVAILABLE) return true;
    if (call->event.type == CHRONIK_EVENT_FETCHED) return error == CHRONIK_ETIMEDOUT && has_text;
    return error == CHRONIK_ESTORAGE || error == CHRONIK_ETIMEDOUT;
}

/* A write that was refused, or has waited in vain, while the log cannot make its next file. Returns NULL for any other failure. */
static const char *explain_full(client_call *call, int error, const char *text) {
    cnk_wal *wal = call->rt->wal;
    chronik_error why = CHRONIK_ERROR_INIT;
    const bool has_text = text && text[0];
    if (!may_come_from_full(call, error, has_text) || !wal || !cnk_wal_is_full(wal)) return NULL;
    if (cnk_wal_refusal(wal, CHRONIK_ENOSPC, &why) != CHRONIK_ENOSPC)
        cnk_error(&call->error, error, 0, "this node's log cannot make its next file: %s", why.text);
    else if (!has_text)
        cnk_error(&call->error, error, 0, "%s: this node's disk is full. Free some space", chronik_strerror(error));
    else if (call->event.type == CHRONIK_EVENT_COMMITTED || call->event.type == CHRONIK_EVENT_FETCHED)
        cnk_error(&call->error, error, 0, "this node's disk is full: %s", text);
    else
        return NULL;
    return call->error.text;
}

/* What went wrong, and where: the topic's name comes last, for a long one may be cut. A text about a topic names what it has to. */
static const char *explain(client_call *call, int error, const char *text) {
    const client_row *row = &call->one;
    for (size_t i = call->row_count; i-- > 0;)
        if (call->rows[i].error) row = &call->rows[i];
    const bool own = text && text[0];
    const char *what = own ? text : chronik_strerror(error), *topic = row->topic;
    chronik_error fence = CHRONIK_ERROR_INIT;
    if (may_come_from_fence(call->rt, error) && call->rt->wal) cnk_wal_fenced_by(call->rt->wal, &fence);
    if (fence.code) {
        cnk_error(&call->error, error, 0, "the node takes no writes until a restart: %s", fence.text);
        return call->error.text;
    }
    if (error == CHRONIK_ETIMEDOUT && call->rt->wal && cnk_wal_is_hung(call->rt->wal)) {
        cnk_error(&call->error, error, 0, "this node's disk hangs: %s", what);
        return call->error.text;
    }
    const char *full = explain_full(call, error, text);
    if (full) return full;
    if (!own && (!topic || !topic[0] || error == CHRONIK_ESHUTDOWN || error == CHRONIK_ENOMEM)) return what;
    if (own && row->partition < 0)
        cnk_error(&call->error, error, 0, "%s", what);
    else if (row->partition < 0)
        cnk_error(&call->error, error, 0, "%s: %s %s", what,
                  call->event.type == CHRONIK_EVENT_GROUP ? "group" : "topic", topic);
    else if (error == CHRONIK_ECONFLICT && row->end >= 0)
        cnk_error(&call->error, error, 0, "%s, but at %lld: partition %d of topic %s", what, (long long)row->end,
                  row->partition, topic);
    else if (error == CHRONIK_EOFFSETRANGE && row->end >= 0)
        cnk_error(&call->error, error, 0, "%s: %lld is not within %lld to %lld, of partition %d of topic %s", what,
                  (long long)row->offset, (long long)row->start, (long long)row->end, row->partition, topic);
    else
        cnk_error(&call->error, error, 0, "%s: partition %d of topic %s", what, row->partition, topic);
    return call->error.text;
}

/* The host may not look at its queue for long. Small copies stay with their event, because the thread that made them frees them faster. */
static void drop_records(client_call *call) {
    if (call->bytes > KEPT_COPY_BYTES) {
        call->free(call);
        call->free = NULL;
    }
    give_room(call->rt, CHRONIK_ROOM_RECORDS, call->bytes);
    call->bytes = 0;
}

void cnk_call_deliver(client_call *call) {
    chronik_queue *queue = call->queue;
    call->queue = NULL;
    if (call->room == CHRONIK_ROOM_RECORDS)
        drop_records(call);
    else if (call->room == CHRONIK_ROOM_ANSWERS)
        cnk_call_charge(call, call->arena.total - call->u.request.arena_bytes);
    cnk_queue_push(queue, &call->event);
    cnk_queue_let_go(queue);
}

void cnk_call_answer(client_call *call, int error, const char *text) {
    cnk_runtime *rt = call->rt;
    if (call->outcome) call->outcome(call, error);
    call->lends = call->event.type == CHRONIK_EVENT_FETCHED && call->u.fetch.begun;
    cnk_list_remove(&call->link);
    call->event.error = error;
    if (error) call->event.text = call->one.text = explain(call, error, text);
    cnk_call_deliver(call);
    atomic_fetch_sub(&rt->calls_open, 1); /* the shard's thread runs: the node's memory stays */
}

bool cnk_call_begin(client_call *call) {
    if (call->shard->draining) {
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
        return false;
    }
    cnk_list_push_back(&cnk_client_shard_of(call->shard)->calls, &call->link);
    return true;
}

const char *cnk_call_text(client_call *call, const char *text, size_t len) {
    char *to = cnk_arena_alloc(&call->arena, len + 1);
    if (!to) return NULL;
    memcpy(to, text, len);
    to[len] = 0;
    return to;
}

void cnk_client_calls_cancel(cnk_runtime_shard *s, bool all) {
    cnk_room_announce(s->rt);
    CNK_LIST_EACH (l, &cnk_client_shard_of(s)->calls) {
        client_call *call = CNK_CONTAINER(l, client_call, link);
        if (call->canceled || (!call->waits && !all)) continue;
        call->canceled = true;
        if (call->cancel) call->cancel(call);
    }
}
